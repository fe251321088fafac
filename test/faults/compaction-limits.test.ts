/** Compactions at the limits of disks and quotas, and together with erasures, groups and published logs. */
import { join } from 'node:path'
import { expect } from 'chai'
import { CompactionError, InvalidArgumentError, QuotaError, TrimmedError } from '../../src/base/errors.js'
import { BLOCK_BYTES_MAX, FIRST_SEGMENT_BYTES } from '../../src/chain/index.js'
import { CATALOG_SEGMENT_BYTES } from '../../src/node/start/cluster-file.js'
import { folder, proveInLog, publish } from '../../src/features/publish/index.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

const KIB = 1024
const MIB = 1024 * KIB
const SEGMENT_BYTES = 64 * KIB

describe('a compaction', () => {
  let cluster: VirtualCluster
  let client: Client
  let logged: string[]

  const create = async (name: string, settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(name, { compact: { tombstoneMs: 0 }, segmentBytes: SEGMENT_BYTES, ...settings })
  const valuesOf = async (stream: Stream): Promise<string[]> =>
    (await collect(stream.stream())).map(block => block.text())
  const catenary = async (line: string): Promise<void> => {
    const { code, stderr } = await runCommand(cluster, line.split(' '))
    expect(code, `${line}: ${stderr}`).to.equal(0)
  }
  /** Writes records of 1 KiB. */
  const fill = async (stream: Stream, count: number, keyOf: (index: number) => number): Promise<void> => {
    const writer = stream.writer({ deadlineMs: 1_000, inFlightBytes: 16 * KIB })
    for (let index = 0; index < count; index++) {
      if (!writer.write({ key: `${keyOf(index)}`, value: `${index}`.padEnd(KIB) })) {
        await writer.drained()
      }
    }
    await writer.close()
  }

  beforeEach(async () => {
    logged = []
    cluster = await VirtualCluster.start(1, { closed: true, onLog: ({ message }) => logged.push(message) })
    client = await cluster.operator()
  })
  afterEach(async () => {
    await cluster.stop()
  })

  it('is not stopped by a quota, and lets its writers continue, unless the survivors use it up', async () => {
    const alice = await cluster.connect()
    const quota = { diskSpaceBytes: 5 * SEGMENT_BYTES }
    for (const [name, keyOf] of [['few', (index: number) => index % 3], ['many', (index: number) => index]] as const) {
      await client.access.grant({ subject: alice.peerId, rights: ['create'], streams: `${name}*`, quota })
      const stream = await alice.createStream(name, { compact: true, segmentBytes: SEGMENT_BYTES, replication: 1 })
      await fill(stream, 200, keyOf)
      await stream.compact()
      const more = fill(stream, name === 'few' ? 1_000 : 150, keyOf)
      expect(await failureOf(more), name).to.be.instanceOf(QuotaError).that.includes({ what: 'disk space' })
    }

    const few = await alice.openStream('few')
    expect((await few.compact()).records).to.equal(3)
    await fill(few, 150, () => 0)
  })

  it("doesn't begin without space for its survivors, and changes nothing", async () => {
    const diskSpaceBytes = CATALOG_SEGMENT_BYTES + FIRST_SEGMENT_BYTES + 6 * MIB
    await cluster.stopNode(0)
    await cluster.startNode(0, { diskSpaceBytes })
    const stream = await create('large', { segmentBytes: MIB })
    await fill(stream, 3_000, index => index)

    expect(await failureOf(stream.compact())).to.be.instanceOf(CompactionError)
      .with.property('message').that.matches(/the survivors need 3\d{6} bytes of free disk space/)
    expect([await stream.compaction(), (await valuesOf(stream)).length]).to.deep.equal([undefined, 3_000])
    await cluster.stopNode(0)
    await cluster.startNode(0, { diskSpaceBytes: 2 * diskSpaceBytes })
    expect((await stream.compact()).records).to.equal(3_000)
  })

  it('keeps a record whose survivor is larger than any frame of its stream', async () => {
    const stream = await client.createStream('older', { content: 'records' })
    await stream.append({ key: 'a', value: new Uint8Array(BLOCK_BYTES_MAX - 16) })
    await stream.alter({ compact: true })

    expect((await stream.compact()).records).to.equal(1)
    expect((await valuesOf(stream)).map(({ length }) => length)).to.deep.equal([BLOCK_BYTES_MAX - 16])
  })

  it('keeps the proofs in a published log, and stops a publisher that it has overtaken', async () => {
    const stream = await create('published')
    const log = join(cluster.dir, 'log')
    const options = { origin: 'example.com/log', keyFile: join(cluster.dir, 'key'), once: true, to: folder(log) }
    await stream.append({ key: 'a', value: 'old' })
    const { token } = await stream.append({ key: 'a', value: 'new' })
    expect(await failureOf(publish(stream, options))).to.be.instanceOf(InvalidArgumentError)
      .with.property('message').that.contains('--min-lag 1h')

    await stream.alter({ compact: { minLagMs: 3_600_000 } })
    await publish(stream, options)
    await stream.append({ key: 'b', value: 'unpublished' })
    await stream.compact()
    expect(Buffer.from((await proveInLog(stream, token, { log })).data).toString()).to.contain('new')
    expect(await failureOf(publish(stream, options))).to.be.instanceOf(TrimmedError)
  })

  it("doesn't hide a pipeline's copies from an erasure", async () => {
    const [source, target] = [await create('source'), await create('target')]
    await source.append({ key: 'ada', value: 'secret' })
    await source.append({ key: 'alan', value: 'public' })
    const stop = new AbortController()
    const piping = source.pipe(target, { name: 'copy', signal: stop.signal })
    await eventually('both are copied', async () => (await valuesOf(target)).length === 2)
    stop.abort()
    await piping
    await Promise.all([source.compact(), target.compact()])

    await catenary('stream erase source --record-key ada --now --no-tombstone')
    await erasedInCluster(source)
    expect([await valuesOf(source), await valuesOf(target)]).to.deep.equal([['public'], ['public']])
  })

  it('is reported by a group that has missed a delete, and not by one that began after it', async () => {
    const stream = await create('consumed', { segmentBytes: MIB })
    const consume = async (name: string, isDone: (height: number) => boolean): Promise<void> => {
      const stop = new AbortController()
      await stream.group(name, { from: 'start' }).consume(({ record: block }) => {
        if (isDone(block.height)) {
          stop.abort()
        }
      }, { signal: stop.signal, concurrency: 1 })
    }
    const reports = (): number => logged.filter(line => line.includes('may have missed deletes')).length
    await stream.append({ key: 'deleted', value: 'x' })
    await consume('early', () => true)
    await fill(stream, 8_000, index => index >> 1)
    await stream.append({ key: 'deleted' })
    const { height: last } = await stream.append({ key: 'last', value: 'x' })
    await stream.compact()
    await stream.compact()

    await consume('late', () => true)
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await consume('late', height => height === last)
    expect(reports()).to.equal(0)
    await consume('early', height => height === last)
    expect(reports()).to.equal(1)
  })
})
