import { join } from 'node:path'
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { systemClock } from '../../src/base/clock.js'
import {
  CompactedError,
  InvalidArgumentError,
  InvalidProofError,
  MalformedRecordError,
  MissedDeletesError,
  NotAllowedError,
  TooLargeError,
  TrimmedError
} from '../../src/base/errors.js'
import {
  BLOCK_BYTES_MAX,
  encodeProof,
  encodeRecord,
  toHex,
  toText,
  verifyProof,
  verifyProofFile
} from '../../src/chain/index.js'
import { eventually } from '../cluster/eventually.js'
import { textsInRun } from '../cluster/run-contents.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { rejection } from '../client/support.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { holdCompaction } from '../../src/features/tables/client/compaction.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { Client, CompactOptions, ReadOptions, Stream, StreamRecord } from '../../src/api/surface.js'

const SMALL = { segmentBytes: 64 * 1024 }

/** Returns a record as `key=value`, and a tombstone as its key. */
function textOf (block: StreamRecord): string {
  const { key, value } = block.parts()

  return `${key == null ? '' : toText(key)}${value == null ? '' : `=${toText(value)}`}`
}

async function all (stream: Stream, options?: ReadOptions): Promise<StreamRecord[]> {
  const blocks = []
  for await (const block of stream.stream(options)) {
    blocks.push(block)
  }

  return blocks
}

async function texts (stream: Stream, options?: ReadOptions): Promise<string[]> {
  return (await all(stream, options)).map(textOf)
}

/** Appends records in the form of `textOf`, and returns their tokens. */
async function write (stream: Stream, ...records: string[]): Promise<string[]> {
  return await Promise.all(records.map(async record => {
    const [key, value] = record.split('=')
    return (await stream.append({ key, value: value ?? null })).token
  }))
}

/** Runs a command that must succeed, and returns its output. */
async function outputOf (cluster: LocalCluster | VirtualCluster, line: string): Promise<string> {
  const { code, stdout, stderr } = await runCommand(cluster, line.split(' '))
  expect(code, `${line}: ${stderr}`).to.equal(0)

  return stdout + stderr
}

describe('a compacted stream on real nodes', () => {
  let cluster: LocalCluster
  let client: Client
  let kafkaPorts: number[]

  const catenary = async (line: string): Promise<string> => await outputOf(cluster, line)

  before(async () => {
    kafkaPorts = await freePorts(3)
    cluster = await LocalCluster.start(3, { kafkaPorts })
    client = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  describe('with several segments and parts', () => {
    let stream: Stream
    let original: StreamRecord[]
    let survivors: StreamRecord[]
    const fieldsOf = ({ token, height, timestamp, sequence, producer, prevHash, data }: StreamRecord): string =>
      [token, height, timestamp, sequence, ...[producer, prevHash, data].map(toHex)].join()

    before(async () => {
      stream = await client.createStream('large', { compact: true, segmentBytes: 1024 * 1024 })
      const writer = stream.writer()
      for (let index = 0; index < 12_000; index++) {
        writer.write({ key: index % 2 === 0 ? `once-${index}` : `often-${index % 50}`, value: `${index}`.padEnd(200) })
      }
      await writer.close()
      original = await all(stream)
      survivors = [...new Map(original.map(block => [textOf(block).split('=')[0], block])).values()].sort((a, b) =>
        a.height - b.height
      )
      const result = await stream.compact()
      expect(result.records).to.equal(6_025)
      expect(result.bytesAfter).to.be.below(result.bytesBefore)
    })

    it('has the last record of each key, with its height, time, producer and token', async () => {
      const other = await (await cluster.operator()).openStream('large')
      expect((await all(other)).map(fieldsOf)).to.deep.equal(survivors.map(fieldsOf))
      expect((await other.verify()).from).to.equal((await other.compaction())!.horizon)
    })

    it('counts its survivors when it is verified', async () => {
      expect((await stream.verify()).survivors).to.include({ records: 6_025, erased: 0 })
      expect(await catenary('stream verify large')).to.match(/verified their 6,?025 survivors/)
    })

    it('is read from every kind of position', async () => {
      const heights = async (options: ReadOptions): Promise<number[]> =>
        (await all(stream, options)).map(({ height }) => height)
      const between = (from: number, to?: number): number[] => survivors.slice(from, to).map(({ height }) => height)
      const middle = survivors[4000]!
      expect(await heights({ from: middle.height - 1, limit: 3 })).to.deep.equal(between(4000, 4003))
      expect(await heights({ from: middle.token, until: survivors[4002]!.token })).to.deep.equal(between(4000, 4002))
      expect(await heights({ after: middle.token, limit: 2 })).to.deep.equal(between(4001, 4003))
      expect(await heights({ last: 5000 })).to.deep.equal(between(-5000))
      expect(await heights({ from: new Date(0), limit: 1 })).to.deep.equal(between(0, 1))
      expect(await stream.heightAt(middle.timestamp)).to.equal(
        survivors.find(({ timestamp }) => timestamp === middle.timestamp)!.height
      )
      expect(await stream.heightOf('start')).to.equal(0)
      expect((await stream.poll({ limit: 2 })).map(fieldsOf)).to.deep.equal(survivors.slice(0, 2).map(fieldsOf))
      expect((await stream.poll({ after: middle.token, limit: 1 })).map(fieldsOf)).to.deep.equal([
        fieldsOf(survivors[4001]!)
      ])
      expect(fieldsOf(await stream.fetch(survivors[2500]!.token))).to.equal(fieldsOf(survivors[2500]!))
      expect((await stream.tail()).token).to.equal(survivors.at(-1)!.token)
    })

    it('tells a reader whose block is gone where its segment began, and has no frames below the horizon', async () => {
      const gone = original.findLast(block => textOf(block).startsWith('often') && block.height < 6_000)!
      const { height } = original.find(({ segment }) => segment === gone.segment)!
      expect(await rejection(all(stream, { after: gone.token }))).to.be.instanceOf(CompactedError).and.include({
        height
      })
      expect(await rejection(stream.fetch(gone.token))).to.be.instanceOf(CompactedError)
      expect(await rejection(stream.frames({ from: 0 }).next())).to.be.instanceOf(TrimmedError)
    })

    it('proves a survivor offline, and no other block of its companion', async () => {
      const { token, height } = survivors[3000]!
      const proof = await stream.prove(token)
      const got = await stream.table().get((await stream.fetch(token)).parts().key!, { proof: true })
      expect((await verifyProof(got!.proof, verifySignature)).records.map(block => block.token)).to.deep.equal([token])
      const proven = await verifyProofFile(encodeProof(proof), verifySignature, { stream: stream.id })
      expect(proven.records.map(block => [block.token, block.height])).to.deep.equal([[token, height]])
      expect(proven.compactedAt).to.equal((await stream.compaction())!.time)
      const plan = {
        ...await (await client.openStream('large/compacted')).prove({ height: 0 }),
        compacted: proof.compacted
      }
      for (const [wrong, id] of [[plan, stream.id], [proof, proof.receipt.stream]] as const) {
        expect(await rejection(verifyProof(wrong, verifySignature, { stream: id }))).to.be.instanceOf(InvalidProofError)
      }
      expect(await rejection(stream.prove({ height: 1 }))).to.be.instanceOf(CompactedError)
    })

    for (const order of ['any', 'key'] as const) {
      it(`delivers each survivor once to a group with the order ${order}`, async () => {
        const group = stream.group(order, { from: 'start', order })
        const seen: number[] = []
        const stop = new AbortController()
        const consuming = group.consume(({ record: block }) => {
          seen.push(block.height)
        }, { signal: stop.signal, concurrency: 100 })
        await eventually(
          'the group is done',
          async () => seen.length >= survivors.length && (await group.info()).lagRecords === 0
        )
        stop.abort()
        await consuming
        expect(seen.sort((a, b) => a - b)).to.deep.equal(survivors.map(({ height }) => height))
      })
    }

    it('gives Kafka consumers the survivors at their offsets, also from within a gap, up to the end', async () => {
      const kafka = new kafkajs.Kafka({ brokers: [`127.0.0.1:${kafkaPorts[0]}`], logLevel: kafkajs.logLevel.NOTHING })
      const admin = kafka.admin()
      const consumer = kafka.consumer({ groupId: 'reader', maxWaitTimeInMs: 100, maxBytesPerPartition: 300_000 })
      const end = `${survivors.at(-1)!.height + 1}`
      const seen: string[] = []
      try {
        expect(await admin.fetchTopicOffsets('large')).to.deep.equal([{
          partition: 0,
          offset: end,
          high: end,
          low: '0'
        }])
        await consumer.subscribe({ topic: 'large', fromBeginning: true })
        await consumer.run({
          eachBatch: async ({ batch }) => {
            seen.push(...batch.messages.map(({ offset, key, value }) => `${offset} ${String(key)}=${String(value)}`))
          }
        })
        consumer.seek({ topic: 'large', partition: 0, offset: '1' })
        await eventually(
          'the end is committed',
          async () =>
            (await admin.fetchOffsets({ groupId: 'reader', topics: ['large'] }))[0]!.partitions[0]!.offset === end
        )
      } finally {
        await Promise.all([consumer.disconnect(), admin.disconnect()])
      }
      expect(seen).to.deep.equal(survivors.slice(1).map(block => `${block.height} ${textOf(block)}`))
    })

    it('is read from a backup with its survivors and its newer records', async () => {
      await write(stream, 'newer=1')
      await catenary('backup backup')
      await catenary('backup verify backup')
      expect(await catenary('stream verify large --archive backup')).to.match(/verified their 6,?025 survivors/)
      const read = await textsInRun(join(cluster.dir, 'backup'), 'large')
      expect(read).to.deep.equal([...survivors.map(block => block.text()), '1'])
    })

    it('keeps its chain and its survivors in a cluster that is restored from that backup, and is compacted again', async () => {
      const directory = join(cluster.dir, 'backup')
      const restored = await LocalCluster.restore(directory, 1)
      try {
        const { code, stderr } = await runCommand(restored, ['restore', directory, '--stream', 'large', '--yes'])
        expect(code, stderr).to.equal(0)
        const again = await (await restored.operator()).openStream('large')
        expect((await all(again, { limit: survivors.length })).map(fieldsOf)).to.deep.equal(survivors.map(fieldsOf))
        await write(again, 'newer=2')
        await again.compact()
        expect(await texts(again)).to.deep.equal([...survivors.map(textOf), 'newer=2'])
      } finally {
        await restored.stop()
      }
    })
  })
})

describe('a compacted stream', () => {
  let cluster: VirtualCluster
  let client: Client
  let count = 0

  const create = async (compact: true | CompactOptions = true): Promise<Stream> =>
    await client.createStream(`table-${count++}`, { compact, ...SMALL })
  const catenary = async (line: string): Promise<string> => await outputOf(cluster, line)

  before(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  it('keeps a tombstone for its time after the first compaction, and the last record permanently', async () => {
    const [patient, hasty] = [await create(), await create({ tombstoneMs: 0 })]
    for (const stream of [patient, hasty]) {
      await write(stream, 'a=1', 'b=1', 'a', 'c=1', 'c')
      await stream.compact()
      expect(await texts(stream)).to.deep.equal(['b=1', 'a', 'c'])
      await stream.compact()
    }
    expect(await texts(patient)).to.deep.equal(['b=1', 'a', 'c'])
    expect(await texts(hasty)).to.deep.equal(['b=1', 'c'])
  })

  it('stops readers and pipelines that may have missed a delete, and no others', async () => {
    const [stream, target] = [await create({ tombstoneMs: 0 }), await create()]
    const pipeUntil = async (last: string): Promise<void> => {
      const stop = new AbortController()
      const piping = stream.pipe(target, { name: 'copy', signal: stop.signal })
      await Promise.race([
        piping,
        eventually('it is copied', async () => stop.signal.aborted || (await texts(target)).includes(last))
      ]).finally(() => {
        stop.abort()
      })
      await piping
    }
    await write(stream, 'a=1', 'a=2', 'b=1', 'x', 'c=1')
    await stream.compact()
    const { horizon } = await stream.compact()
    await pipeUntil('c=1')
    expect(await texts(target)).to.deep.equal(['a=2', 'b=1', 'c=1'])
    expect(await texts(stream, { from: 2, horizon })).to.deep.equal(['b=1', 'c=1'])
    expect(await rejection(texts(stream, { from: 2 }))).to.be.instanceOf(MissedDeletesError)

    await write(stream, 'a', 'd=1')
    await stream.compact()
    await stream.compact()
    expect(await rejection(texts(stream, { from: 2, horizon }))).to.be.instanceOf(MissedDeletesError)
    expect(await rejection(pipeUntil('d=1'))).to.be.instanceOf(MissedDeletesError)
    expect(await texts(stream)).to.deep.equal(['b=1', 'c=1', 'd=1'])
  })

  it('lets a reader continue in the generation that has replaced its own', async () => {
    const stream = await client.createStream('replaced', { compact: true })
    const keys = Array.from({ length: 40 }, (_, index) => `${index}`)
    await Promise.all(keys.map(async key => await stream.append({ key, value: new Uint8Array(200_000) })))
    await stream.compact()
    const batches = stream.batches({ until: 1 })
    await batches.next()
    await batches.return()
    const other = await (await cluster.operator()).openStream('replaced')
    await write(other, '20=new')
    await other.compact()
    // until the nodes know that the old generation is trimmed, it is a valid older history
    const read = await eventually('the old generation is gone', async () => {
      const blocks = await all(stream, { from: 10 })
      return blocks.length === 30 ? blocks.map(block => toText(block.parts().key!)) : undefined
    })
    expect(read).to.deep.equal([...keys.slice(10).filter(key => key !== '20'), '20'])
  })

  it('has a member acknowledge the leased blocks that a compaction has removed', async () => {
    const stream = await create()
    await write(stream, 'a=1', 'b=1', 'a=2')
    const group = stream.group('slow', { from: 'start' })
    const stop = new AbortController()
    const first = group.consume(async ({ signal }) => {
      stop.abort()
      signal.throwIfAborted()
      throw new Error('not now')
    }, { signal: stop.signal, onError: () => {} })
    await first
    await stream.compact()
    const seen = new Set<string>()
    const again = new AbortController()
    const second = group.consume(({ record: block }) => {
      seen.add(textOf(block))
    }, { signal: again.signal })
    await eventually('the group is done', async () => seen.size >= 2 && Number((await group.info()).floor) >= 3)
    again.abort()
    await second
    expect([...seen].sort()).to.deep.equal(['a=2', 'b=1'])
  })

  it('erases all earlier records of a key with its newest one, in the companion and in compacted files', async () => {
    const stream = await create()
    await write(stream, 'ada=superseded-secret', 'ada=surviving-secret', 'bob=1')
    await stream.compact()
    const [newest] = await write(stream, 'ada=newest-secret', 'eve=1')
    expect(cluster.filesWith('superseded-secret')).not.to.deep.equal([])
    await stream.erase([newest!], { delayMs: 0 })
    await erasedInCluster(stream)
    expect(cluster.filesWith('-secret')).to.deep.equal([])
    expect(await texts(stream)).to.deep.equal(['bob=1', 'eve=1'])
    expect((await stream.compact()).records).to.equal(2)
  })

  it('keeps records without a key from before the setting, and its generation after it', async () => {
    const stream = await client.createStream('later', { content: 'records', ...SMALL })
    await stream.append({ value: 'keyless' })
    await write(stream, 'a=1', 'a=2')
    expect(await rejection(stream.compact())).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .contains('--compact')
    await catenary('stream alter later --compact --keep-tombstones 1h')
    expect(await catenary('stream compact later')).to.contain('to 2 records')
    const { horizon } = (await stream.compaction())!
    expect(await catenary('stream info later')).to.match(
      new RegExp(`compacted +below height ${horizon}\\b.*\\b2 records[^]*stay for 1h`)
    )
    await catenary('stream alter later --no-compact')
    expect(await catenary('read later')).to.match(/keyless\n.*2\n$/)
  })

  it('loses its generation by a trim beyond the horizon, and only then', async () => {
    const stream = await create()
    await write(stream, 'a=1', 'a=2')
    const { horizon } = await stream.compact()
    await write(stream, 'b=1')
    expect(await stream.trim({ before: horizon - 1 })).to.equal(0)
    expect(await texts(stream)).to.deep.equal(['a=2', 'b=1'])
    expect(await stream.trim({ before: horizon })).to.equal(horizon)
    expect(await texts(stream)).to.deep.equal(['b=1'])
    expect(await rejection(texts(stream, { from: 0 }))).to.be.instanceOf(TrimmedError)
    const companion = await client.openStream(`${stream.name}/compacted`)
    await eventually('the companion is empty', async () => (await companion.tail()).token == null)
  })

  it('is not compacted while a backup holds it', async () => {
    const stream = await create()
    const { signal } = new AbortController()
    await write(stream, 'a=1', 'a=2')
    await holdCompaction(stream.parts.first, false, signal)
    await rejection(stream.compact({ signal: systemClock.timeout(300) }))
    expect(await stream.compaction()).to.equal(undefined)
    await holdCompaction(stream.parts.first, true, signal)
    expect((await stream.compact()).records).to.equal(1)
  })

  it('rejects records without a key, those that are too large, and invalid settings', async () => {
    const stream = await client.createStream('strict', { compact: true })
    expect(await rejection(stream.append({ value: 'x' }))).to.be.instanceOf(MalformedRecordError).with.property(
      'message'
    ).that.contains('no key')
    const sized = (bytes: number): { key: string, value: Uint8Array } => ({
      key: '',
      value: new Uint8Array(bytes - encodeRecord({ key: new Uint8Array(), headers: [] }).length)
    })
    expect(await rejection(stream.append(sized(BLOCK_BYTES_MAX + 1)))).to.be.instanceOf(TooLargeError)
    await stream.append(sized(BLOCK_BYTES_MAX))
    expect((await stream.compact()).records).to.equal(1)
    for (
      const settings of [
        { compact: true, content: 'bytes' },
        { compact: true, keyIndex: false },
        { compact: { minLagMs: 1 } },
        { compact: { minLagMs: 300_000, maxLagMs: 200_000 } }
      ] as const
    ) {
      expect(await rejection(client.createStream('invalid', settings))).to.be.instanceOf(InvalidArgumentError).with
        .property('message').that.contains('compact')
    }
    expect(await rejection(client.createStream('a/groups', { compact: true }))).to.be.instanceOf(InvalidArgumentError)
      .with.property('message').that.contains('reserved')
  })

  it('has a companion that clients can only read, and that is removed and restored with it', async () => {
    const stream = await create()
    await write(stream, 'a=1')
    await stream.compact()
    const companion = await client.openStream(`${stream.name}/compacted`)
    for (const change of [
      async () => await client.createStream('other/compacted', { content: 'bytes' }),
      async () => await companion.append('x')
    ]) {
      expect(await rejection(change())).to.be.instanceOf(NotAllowedError)
    }
    for (const change of [
      async () => await companion.trim({ before: 'end' }),
      async () => await companion.alter({ replication: 1 }),
      async () => await companion.lock(),
      async () => await companion.remove()
    ]) {
      expect(String(await rejection(change()))).to.include('it is an internal stream')
    }
    expect(await catenary('stream list')).not.to.contain('/compacted')
    await stream.lock()
    await stream.remove()
    expect((await client.listStreams()).filter(({ name }) => name.startsWith(`${stream.name}/`))).to.deep.equal([])
    expect(await texts(await client.undeleteStream(stream.name))).to.deep.equal(['a=1'])
  })

  describe('with a node that was away', () => {
    it("doesn't get a key back whose tombstone came and went meanwhile", async () => {
      const stream = await create({ tombstoneMs: 0 })
      await stream.append({ key: 'a', value: '1' }, { ack: 'all' })
      const { peerId } = cluster.node(2)
      await cluster.stopNode(2)
      await write(stream, 'a', 'b=1')
      await stream.compact()
      await stream.compact()
      await cluster.startNode(2)
      await cluster.stopNode(0)
      await write(stream, 'c=1')
      await stream.compact()

      expect(await texts(stream, { node: peerId })).to.deep.equal(['b=1', 'c=1'])
    })
  })
})
