import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { DirectoryStore } from '../../src/features/archive/store/directory-store.js'
import { backup } from '../../src/features/backup/index.js'
import {
  ArchiveDamagedError,
  ArchiveUnavailableError,
  RecordNotFoundError,
  ErasedError,
  TrimmedError
} from '../../src/base/errors.js'
import { decodeProof, toText } from '../../src/chain/index.js'
import { verifyProof, verifySignature } from '../../src/api/index.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { expectFailure } from '../features/archive/expect-failure.js'
import { collect } from '../client/support.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { dataFiles } from '../cluster/data-files.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { AppendResult, Client, Stream, StreamRecord } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
/** Each segment has 8 of them, so that 4 are archived, one more is sealed, and one is open. */
const BLOCKS = 44
const ARCHIVED = 4
const NAMES = ['orders', 'stalled', 'shortened', 'missing'] as const

describe('segments that only the archive has', function () {
  this.timeout(60_000)
  let folder: string
  let archive: string
  let cluster: LocalCluster
  let client: Client
  let ports: number[]
  const streams = {} as Record<typeof NAMES[number], Stream>
  const appended = {} as Record<typeof NAMES[number], AppendResult[]>
  const all = Array.from({ length: BLOCKS }, (_, index) => index)
  let get: PropertyDescriptor

  const indexOf = (block: Pick<StreamRecord, 'text'>): number => Number(/^<(\d+)>/.exec(block.text())![1])
  const indexes = async (blocks: AsyncIterable<StreamRecord>): Promise<number[]> => (await collect(blocks)).map(indexOf)
  const cli = async (...args: string[]): ReturnType<typeof runCommand> =>
    await runCommand(cluster, args, { connect: async () => await Promise.reject(new Error('it has connected')) })
  /** Runs a function before each read of a stream's objects. */
  const intercept = ({ id }: Stream, before: () => Promise<void>): void => {
    DirectoryStore.prototype.get = async function (key, options) {
      if (key.includes(id)) {
        await before()
      }
      return await (get.value as DirectoryStore['get']).call(this, key, options)
    }
  }
  const erase = async (name: typeof NAMES[number], index: number): Promise<void> => {
    const { token } = appended[name][index]!
    await streams[name].erase([token], { delayMs: 0 })
    await eventually(
      'it is hidden',
      async () => await streams[name].fetch(token).then(() => false, err => err instanceof ErasedError)
    )
  }
  const withKafka = async (stream: Stream, use: (kafka: RawClient) => Promise<void>): Promise<void> => {
    const kafka = await RawClient.connect(ports[cluster.indexOf((await stream.info()).master!.peerId)]!)
    try {
      await use(kafka)
    } finally {
      kafka.close()
    }
  }
  /** Returns the indexes of the records at each offset of a topic, or the error code. */
  const fetch = async (
    kafka: RawClient,
    topic: string,
    fetchOffset: number,
    maxWaitMs: number
  ): Promise<number[] | number> => {
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 20_000 }] }]
    const { responses } = await kafka.ask('Fetch', 4, { maxWaitMs, minBytes: 1, maxBytes: 20_000, topics })
    const { errorCode, records } = responses![0]!.partitions![0]!
    const text = Buffer.from(records as unknown as Uint8Array).toString('latin1')

    return errorCode === KAFKA.none ? [...text.matchAll(/<(\d+)>x/g)].map(([, index]) => Number(index)) : errorCode!
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-archive-'))
    archive = join(folder, 'archive')
    ports = await freePorts(2)
    cluster = await LocalCluster.start(2, { archive, kafkaPorts: ports })
    client = await cluster.operator()
    await Promise.all(NAMES.map(async name => {
      streams[name] = await client.createStream(name, {
        content: 'records',
        segmentBytes: SEGMENT_BYTES,
        replication: 2
      })
      appended[name] = []
      for (const index of all) {
        appended[name].push(await streams[name].append({ value: `<${index}>`.padEnd(6_000, 'x') }))
      }
    }))
    await erase('stalled', 20)
    await backup(client, join(folder, 'backup'))
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    for (const { id } of Object.values(streams)) {
      for (const node of [0, 1]) {
        await eventually(
          'no node has the files',
          async () => await dataFiles(cluster.data(node), id, ARCHIVED).then(({ size }) => size === 0, () => false)
        )
      }
    }
    await eventually(
      'the newest sealed segment is uploaded',
      async () =>
        (await readdir(join(archive, 'streams', streams.orders.id))).some(name => /^0+4-.*\.segment$/.test(name))
    )
  })

  beforeEach(() => {
    // Test files that are loaded after this one may replace the method, and their replacement has to stay.
    get = Object.getOwnPropertyDescriptor(DirectoryStore.prototype, 'get')!
  })

  afterEach(() => {
    Object.defineProperty(DirectoryStore.prototype, 'get', get)
  })

  after(async () => {
    await cluster.stop()
    await rm(folder, { recursive: true })
  })

  it('are not needed to prove a new block', async () => {
    intercept(streams.stalled, async () => await Promise.reject(new ArchiveUnavailableError(archive, 'it is down')))
    const stream = await (await cluster.connect()).openStream('stalled')
    const { token } = appended.stalled.at(-1)!

    expect((await verifyProof(await stream.prove(token), verifySignature)).records[0]!.token).to.equal(token)
  })

  it('are read from the start, a height, a token and a time', async () => {
    const stream = await (await cluster.connect()).openStream('orders')
    const { height, token, timestamp } = appended.orders[13]!

    expect(await indexes(stream.stream())).to.deep.equal(all)
    expect(await indexes(stream.stream({ from: height, limit: 5 }))).to.deep.equal([13, 14, 15, 16, 17])
    expect((await stream.poll({ after: token, limit: 2 })).map(indexOf)).to.deep.equal([14, 15])
    expect(await indexes(stream.stream({ last: 40, limit: 1 }))).to.deep.equal([4])
    expect(await stream.heightAt(timestamp)).to.equal(height)
    expect(indexOf(await (await cluster.connect()).fetch(token))).to.equal(13)
    await expectFailure(stream.fetch(`${token.split('.')[0]!}.${stream.id}`), RecordNotFoundError)
  })

  it('are listed, proven and verified', async () => {
    const { token } = appended.orders[9]!
    const { records: blocks } = await verifyProof(await streams.orders.prove(token), verifySignature, {
      stream: streams.orders.id
    })

    expect(blocks.map(({ token }) => token)).to.deep.equal([token])
    expect((await streams.orders.info()).segments.map(({ number }) => number)).to.deep.equal([0, 1, 2, 3, 4, 5])
    expect(await streams.orders.verify()).to.include({ segments: 6, certificates: 5 })
  })

  it('reach a group and a pipeline', async () => {
    const consumed = new Set<number>()
    const ending = new AbortController()
    await streams.orders.group('workers', { from: 'start' }).consume(delivery => {
      if (consumed.add(indexOf(delivery.record)).size === BLOCKS) {
        ending.abort()
      }
    }, { signal: ending.signal })
    const target = await client.createStream('copies', { content: 'records' })
    const piping = new AbortController()
    const piped = streams.orders.pipe(target, { name: 'copy', signal: piping.signal })

    expect(await indexes(target.stream({ follow: true, limit: BLOCKS }))).to.deep.equal(all)
    piping.abort()
    await piped
  })

  it("wake a Kafka consumer's fetch when they are loaded, and never make it wait longer than it asked to", async () => {
    const { promise, resolve } = Promise.withResolvers<void>()
    intercept(streams.stalled, async () => await promise)
    await withKafka(streams.stalled, async kafka => {
      const waiting = fetch(kafka, 'stalled', 0, 600_000)
      await withKafka(streams.stalled, async other => {
        expect(await fetch(other, 'stalled', 0, 0)).to.deep.equal([])
        expect(await fetch(other, 'stalled', 0, 50)).to.deep.equal([])
      })
      resolve()
      expect(await waiting).to.deep.equal([0, 1, 2])
    })
  })

  it("answer Kafka's ListOffsets", async () => {
    const { segments } = await streams.orders.info()
    await withKafka(streams.orders, async kafka => {
      const offsetAt = async (timestamp: number): Promise<number | undefined> =>
        (await kafka.ask('ListOffsets', 9, {
          topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp }] }]
        }))
          .topics![0]!.partitions![0]!.offset
      const { baseHeight } = segments[ARCHIVED]!

      expect([await offsetAt(-2), await offsetAt(1), await offsetAt(-4), await offsetAt(-5)])
        .to.deep.equal([0, 0, baseHeight, baseHeight - 1])
    })
  })

  it('fail readers with an error that names the object, if that is missing', async () => {
    const objects = join(archive, 'streams', streams.missing.id)
    const [name] = (await readdir(objects)).filter(name => name.startsWith('0000000001-'))
    await writeFile(join(objects, name!), 'damaged')
    const read: number[] = []

    await expectFailure(
      (async () => {
        for await (const block of streams.missing.stream()) {
          read.push(indexOf(block))
        }
      })(),
      ArchiveDamagedError,
      name
    )
    expect(read).to.deep.equal(all.slice(0, 8))
    await withKafka(streams.missing, async kafka => {
      expect(await fetch(kafka, 'missing', appended.missing[8]!.height, 60_000)).to.equal(KAFKA.kafkaStorageError)
    })
    const { streams: reports } = await client.cluster.archive.status({ inspect: false })
    expect(reports.flatMap(({ name, damaged }) => damaged.map(({ number }) => [name, number])))
      .to.deep.equal([['missing', 1]])
    // a restore repeats erasures in segments that nodes reject until then
    const { height } = appended.missing[9]!
    await streams.missing.parts.first.erasures.repeat([{ from: height, to: height + 1 }], AbortSignal.timeout(50_000))
  })

  it('lack erased data, whether that was erased before or after their upload', async () => {
    await erase('stalled', 10)

    await eventually('both nodes hide it', async () => (await collect(streams.stalled.stream())).length === BLOCKS - 2)
    expect(await indexes(streams.stalled.stream({ from: appended.stalled[19]!.height, limit: 2 }))).to.deep.equal([
      19,
      21
    ])
  })

  it('count for retention and are trimmed like others', async () => {
    const { shortened: stream } = streams
    const kept = async (): Promise<number[]> => await indexes(stream.stream({ limit: 1 }))
    await stream.trim({ before: appended.shortened[10]!.height })
    expect(await kept()).to.deep.equal([8])
    await expectFailure(stream.fetch(appended.shortened[7]!.token), TrimmedError)

    // the newest 28 blocks have that much
    await stream.alter({ retention: { bytes: 27 * 6_150 } })
    await eventually('it is trimmed', async () => (await kept())[0] === 16)
    await stream.alter({ retention: { segments: 2 } })
    await eventually('it is trimmed', async () => (await kept())[0] === 24)
  })

  describe('and a program without a cluster', () => {
    it('reads, fetches, proves and verifies them', async () => {
      const { token, height } = appended.orders[20]!
      const { id } = streams.orders
      const proof = await cli('prove', id, token, '--archive', archive)
      const verified = await cli('stream', 'verify', 'orders', '--archive', archive, '--json')

      expect(
        (await cli('read', id, '--archive', archive, '--from', `${height}`, '--limit', '2')).stdout.replaceAll('x', '')
      )
        .to.equal('<20>\n<21>\n')
      expect((await cli('fetch', token, '--archive', archive)).stdout.replaceAll('x', '')).to.equal('<20>')
      expect(await verifyProof(decodeProof(Buffer.from(proof.stdout)), verifySignature, { stream: id })).to.include({
        from: height
      })
      expect(JSON.parse(verified.stdout)).to.include({ segments: 5, token: appended.orders[39]!.token })
      expect(await cli('read', id, '--archive', archive, '--last', '1')).to.include({ code: 2 })
    })

    it('begins after the trimmed ones', async () => {
      const read = async (from?: number): Promise<number[]> =>
        await indexes((await (await openArchive(archive)).openStream('shortened')).stream({ from, limit: 1 }))
      await eventually('the last seal is uploaded', async () => (await read().catch(() => []))[0] === 24)

      await expectFailure(read(0), TrimmedError)
    })

    it('reads a backup up to its last block, and reports erased ones', async () => {
      const { height } = appended.stalled[20]!
      const location = join(folder, 'backup')
      const stream = await (await openArchive(location, { acceptErased: true })).openStream('stalled')
      const last = appended.stalled.at(-1)!

      expect(await indexes(stream.stream())).to.deep.equal(all.toSpliced(20, 1))
      expect(await stream.heightAt(last.timestamp)).to.equal(last.height)
      expect(toText((await verifyProof(await stream.prove(last.token), verifySignature)).records[0]!.data)).to.include(
        '<43>'
      )
      expect(await stream.verify()).to.include({ token: last.token, erased: 1 })
      expect(await cli('read', 'stalled', '--archive', location)).to.include({ code: 1 })
      expect((await cli('read', 'stalled', '--archive', location, '--accept-erased')).stderr)
        .to.include(`the record at height ${height} has no data`)
    })
  })
})
