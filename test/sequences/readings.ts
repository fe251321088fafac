/** Every way of reading a stream, compared with its model. */
import { expect } from 'chai'
import { encodeProof, verifyProofFile } from '../../src/chain/index.js'
import { partitionOfKey } from '../../src/chain/records/partitioner.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { envelopesIn } from '../features/http-api/http-client.js'
import { valuesByKey } from './model.js'
import { CHAT_PREFIX, CUSTOMERS, KEYS, ZONES } from './operations.js'
import type { Client, PagedRead, Position, Stream, StreamRecord } from '../../src/api/surface.js'
import type { HttpClient } from '../features/http-api/http-client.js'
import type { KafkaClient } from './kafka-client.js'
import type { Seen, StreamModel, Written } from './model.js'

/** the errors of `fetch` for a record that is gone. A recovery can't tell the token of a segment that no node has */
const FETCH_ERRORS: Readonly<Record<NonNullable<Written['gone']>, readonly string[]>> = {
  trimmed: ['TrimmedError', 'CompactedError'],
  compacted: ['CompactedError', 'TrimmedError'],
  erased: ['ErasedError', 'TrimmedError', 'CompactedError'],
  lost: ['LostRecordsError', 'RecordNotFoundError', 'TrimmedError', 'CompactedError']
}
const RESUME_EVERY = 9
/** an old Kafka consumer, and one that accepts zstd */
const FETCH_VERSIONS = [4, 11]
/** the first version of Fetch that names the consumer's zone */
const RACK_VERSION = 11

export function seenOf (block: StreamRecord): Seen {
  const { key, value } = block.parts()
  const { partition, height, token } = block

  return {
    key: Buffer.from(key!).toString(),
    value: Buffer.from(value ?? []).toString().trimEnd(),
    partition,
    height,
    token
  }
}

export async function readAll (stream: Stream): Promise<Seen[]> {
  return (await collect(stream.stream({ fresh: true }))).map(block => {
    const seen = seenOf(block)
    expect(seen.partition, `the partition of ${seen.key} at ${seen.height}, by the count of its segment`)
      .to.equal(partitionOfKey(block.parts().key!, block.partitions))
    return seen
  })
}

function inPartition (model: StreamModel, index: number): Seen[] {
  return model.live.filter(({ partition }) => partition === index).sort((a, b) => a.height - b.height)
}

export interface KeptProof {
  readonly file: Uint8Array
  /** the id that the auditor was given */
  readonly id: string
  /** the number of recoveries that the auditor knew when it last verified the file */
  verifiedWith?: number
}

/** A stream, and what is needed to read it. */
export interface Reading {
  readonly model: StreamModel
  readonly client: Client
  readonly stream: Stream
  /** all proofs that were made so far, by token */
  readonly proofs: Map<string, KeptProof>
  readonly kafka: KafkaClient
  /** a client of each node's HTTP API */
  readonly http: readonly HttpClient[]
  /** returns a client that has a zone */
  readonly zoned: () => Promise<Client>
}

export const READINGS: Readonly<Record<string, (reading: Reading) => Promise<void>>> = {
  async 'its settings' ({ model: { shape }, stream }) {
    const { partitions } = await stream.info()
    expect(partitions.map(({ locked, settings }) => [locked, settings.keyIndex === true, settings.compact != null]))
      .to.deep.equal(
        Array.from({ length: shape.partitions }, () => [shape.isLocked, shape.isIndexed, shape.isCompacted])
      )
  },

  async 'a read of each partition' ({ model, stream }) {
    for (const [index, partition] of stream.partitions.entries()) {
      expect(await readAll(partition)).to.deep.equal(inPartition(model, index))
    }
  },

  async 'a read that is resumed' ({ model, stream }) {
    const read: Seen[] = []
    const limit = Math.max(RESUME_EVERY, Math.ceil(model.live.length / 4))
    let from = await stream.positionOf('start')
    for (let count = -1; count < read.length && read.length <= model.records.length;) {
      count = read.length
      const part = stream.stream({ from, limit, fresh: true })
      read.push(...(await collect(part)).map(seenOf))
      from = part.position!
    }
    expect(valuesByKey(read)).to.deep.equal(valuesByKey(model.live))
  },

  async 'a Kafka consumer' ({ model, stream, kafka }) {
    const version = FETCH_VERSIONS[model.records.length % FETCH_VERSIONS.length]!
    for (const index of stream.partitions.keys()) {
      expect(await kafka.read(stream.name, index, version))
        .to.deep.equal(inPartition(model, index).map(({ height, key, value }) => ({ offset: height, key, value })))
    }
  },

  /** Each request goes to another node, and continues at the offset of the previous one. */
  async 'reads over HTTP' ({ model, stream, http }) {
    const limit = Math.max(RESUME_EVERY, Math.ceil(model.live.length / 4))
    for (const partition of stream.partitions.keys()) {
      const read: Seen[] = []
      let offset = '-1'
      for (let turn = 0, isUpToDate = false; !isUpToDate; turn++) {
        const answer = await http[turn % http.length]!.get(
          `records/${stream.name}%2F${partition}?limit=${limit}&offset=${offset}`
        )
        for (const { key, value = '', height, token } of envelopesIn(answer)) {
          read.push({ key: key!, value: value.trimEnd(), partition, height, token })
        }
        offset = answer.offset
        isUpToDate = answer.headers['stream-up-to-date'] === 'true'
      }
      expect(read).to.deep.equal(inPartition(model, partition))
      expect(envelopesIn(await http[0]!.get(`records/${stream.name}%2F${partition}?offset=${offset}`))).to.deep.equal(
        []
      )
    }
  },

  async 'reads of keys at their own paths' ({ model, stream, http }) {
    for (const number of model.shape.hasIndexedHeaders ? [0, 1] : []) {
      const key = `${CHAT_PREFIX}${number}`
      const answer = await http[number % http.length]!.get(`records/${stream.name}/${key}`)
      const tokens = answer.status === 404 ? [] : envelopesIn(answer).map(({ token }) => token)
      expect(tokens).to.deep.equal(model.live.filter(seen => seen.key === key).map(({ token }) => token))
    }
  },

  async 'a fetch by token' ({ model, stream }) {
    for (const gone of [undefined, 'trimmed', 'compacted', 'erased', 'lost'] as const) {
      const records = model.records.filter(record => record.gone === gone && record.seen != null)
      for (const { seen, mayBeLost } of new Set([...records.slice(0, 1), ...records.slice(-1)])) {
        if (gone == null) {
          expect(seenOf(await stream.fetch(seen!.token))).to.deep.equal(seen)
        } else {
          const { name, message } = await failureOf(stream.fetch(seen!.token))
          expect(name, `a record that is ${gone}: ${message}`).to.be.oneOf([
            ...FETCH_ERRORS[gone],
            ...mayBeLost === true ? FETCH_ERRORS.lost : []
          ])
        }
      }
    }
  },

  async 'its table' ({ model, stream }) {
    if (!model.shape.isIndexed) {
      return
    }
    const [table, expected] = [stream.table(), model.table]
    const keys = Array.from({ length: KEYS }, (_, key) => `key-${key}`)
    expect((await table.getMany(keys)).map(block => block && seenOf(block))).to.deep.equal(
      keys.map(key => expected.get(key))
    )
    expect(await table.keys()).to.deep.equal([...expected.keys()].sort())
    const view = await table.view()
    const viewed = new Map([...view].map(([key, block]) => [key, seenOf(block)]))
    await view.close()
    expect(viewed).to.deep.equal(expected)
    expect((await collect(stream.stream({ key: keys[0]!, fresh: true }))).map(seenOf))
      .to.deep.equal(model.live.filter(({ key }) => key === keys[0]))
  },

  async 'reads by a header' ({ model, stream }) {
    if (!model.shape.hasIndexedHeaders) {
      return
    }
    await Promise.all(CUSTOMERS.map(async customer => {
      const read = await collect(stream.stream({ where: { headers: { customer } }, fresh: true }))
      expect(valuesByKey(read.map(seenOf)), customer).to.deep.equal(valuesByKey(model.ofCustomer(customer)))
    }))
  },

  async 'pages backward by own times' ({ model, stream }) {
    if (!model.shape.hasIndexedHeaders) {
      return
    }
    const last = Math.max(RESUME_EVERY, Math.ceil(model.live.length / 4))
    const read: Seen[] = []
    for (let until: Position | undefined = 'end'; until != null;) {
      const page: PagedRead<StreamRecord> = stream.stream({ where: { time: { from: 1 } }, last, until, fresh: true })
      read.unshift(...(await collect(page)).map(seenOf))
      until = page.previous
    }
    for (const index of stream.partitions.keys()) {
      expect(read.filter(({ partition }) => partition === index)).to.deep.equal(inPartition(model, index))
    }
  },

  async 'a verification' ({ stream }) {
    await stream.verify()
  },

  /** The auditor knows the stream's id, and one value for its recoveries. */
  async 'its proofs' ({ model: { live, records, mayLackLastShards }, client, stream, proofs }) {
    for (const { token, partition } of [...live.slice(0, 1), ...live.slice(-1)]) {
      // Without its shards, a locked partition 0 can't confirm the others: see docs/reference/proofs.md.
      const { id } = stream.partitions[mayLackLastShards ? partition : 0]!
      proofs.set(token, { file: encodeProof(await stream.prove(token)), id })
    }
    const recoveries = (await client.recoveriesOf(stream.name)).map(({ id }) => id)
    const unverified = [...proofs].filter(([, { verifiedWith }]) => verifiedWith !== recoveries.length)
    for (const [token, proof] of unverified) {
      proof.verifiedWith = recoveries.length
      const { height, key } = records.find(({ seen }) => seen?.token === token)!.seen!
      const { records: blocks, isStreamConfirmed } = await verifyProofFile(proof.file, verifySignature, {
        stream: proof.id,
        recoveries
      })
      expect([isStreamConfirmed, blocks.map(block => block.height)], key).to.deep.equal([true, [height]])
    }
  },

  async 'reads in a zone' ({ model, stream, kafka, zoned }) {
    const zone = ZONES[model.records.length % ZONES.length]!
    const { partitions } = await (await zoned()).openStream(stream.name)
    for (const [index, partition] of partitions.entries()) {
      const expected = inPartition(model, index)
      expect(await readAll(partition)).to.deep.equal(expected)
      expect(await kafka.read(stream.name, index, RACK_VERSION, zone))
        .to.deep.equal(expected.map(({ height, key, value }) => ({ offset: height, key, value })))
    }
  }
}

/**
 * Reads an archive or a backup without a cluster. It has no record that the model lacks, and the first `count` of those
 * that the model has.
 */
export async function readOffline (location: string, model: StreamModel, stream: Stream, count: number): Promise<void> {
  // only an archive has the statements of erasures
  await using archive = await openArchive(location, { acceptErased: location.endsWith('backup') })
  const needed = new Set(model.records.slice(0, count).map(({ seen }) => seen))
  for (const [index, { id }] of stream.partitions.entries()) {
    const expected = inPartition(model, index)
    const least = expected.findLastIndex(seen => needed.has(seen)) + 1
    if (least > 0) {
      const read = (await collect((await archive.openStream(id)).stream())).map(seenOf)
      expect(read, `partition ${index} in ${location}`).to.deep.equal(expected.slice(0, Math.max(least, read.length)))
    }
  }
}
