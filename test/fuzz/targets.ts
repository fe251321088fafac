/** Every decoder of what comes from elsewhere: a wire, a disk, a person. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import crc32c from 'crc-32/crc32c.js'
import { ArchivedSegment } from '../../src/features/archive/store/archived-segment.js'
import { SegmentFooter } from '../../src/features/archive/store/footer.pb.js'
import { decodeMarker, parseSegmentObject } from '../../src/features/archive/store/layout.js'
import { decodeFooter } from '../../src/features/archive/store/object-format.js'
import { MemoryStore } from '../features/archive/memory-store.js'
import { footerOf, GOLDEN_KEY, goldenObject } from '../features/archive/objects.js'
import {
  decodeCertificate,
  decodeDescriptor,
  decodeGenesis,
  decodeProducers,
  decodeProof,
  decodeRecord,
  decodeSeal,
  decodeToken,
  encodeProof,
  encodeRecord,
  firstSegment,
  FRAME_BYTES_MAX,
  FrameBuilder,
  framesOf,
  hashToId,
  parseFrame,
  parseToken,
  readCommand,
  streamIdOf,
  unpackAll,
  verifyFrame
} from '../../src/chain/index.js'
import { formatCluster, parseCluster } from '../../src/cluster/members.js'
import { decodeState } from '../../src/cluster/state/catalog-state.js'
import { readTailRecord } from '../../src/directory/tail-record.js'
import { APIS } from '../../src/features/kafka/wire/apis.js'
import { parseBatch, toFrames } from '../../src/features/kafka/wire/batch.js'
import { decodeHeader, decodeRequest } from '../../src/features/kafka/wire/codec.js'
import { KafkaError } from '../../src/features/kafka/wire/errors.js'
import { LoginError } from '../../src/features/logins/identity.js'
import { checkLink, signLink } from '../../src/features/logins/signed-link.js'
import { checkPassword, makePassword } from '../../src/features/logins/signed-password.js'
import { hasVersion } from '../../src/features/kafka/wire/schema.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import {
  decodeAppendAnswer,
  decodeAppendRequest,
  encodeAppendAnswer,
  encodeAppendRequest
} from '../../src/protocols/append/codec.js'
import { COPY } from '../../src/protocols/copy/calls.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { decodeOpenProof, encodeOpenProof } from '../../src/protocols/open/codec.js'
import { OPEN } from '../../src/protocols/open/calls.js'
import { READ } from '../../src/protocols/read/calls.js'
import { decodeReplicate, encodeHello, encodeMessage } from '../../src/protocols/replicate/codec.js'
import { RESERVE } from '../../src/protocols/reserve/calls.js'
import { decodeQuestion, decodeReply } from '../../src/protocols/wire/calls.js'
import { decodeError, encodeError } from '../../src/protocols/wire/errors.js'
import { Failed } from '../../src/protocols/wire/failure.pb.js'
import { MessageDecoder } from '../../src/protocols/wire/message-decoder.js'
import { NodeState } from '../../src/storage/database/node-state.js'
import { decodeTally, encodeTally, newTally } from '../../src/storage/database/tally.js'
import { MemoryDisk } from '../storage/memory-disk.js'
import { checkIndex } from '../../src/storage/segments/index-file.js'
import { decodeSegmentHeader } from '../../src/storage/segments/segment-header.js'
import { recoverOpen } from '../../src/storage/segments/segment-recovery.js'
import { InternalError, StorageError, StreamNotFoundError } from '../../src/base/errors.js'
import { genesis } from '../chain/examples.js'
import { withChecksum } from '../chain/packs.js'
import { firstTail, makeNode, record } from '../directory/world.js'
import { SignedStream } from '../chain/signed-stream.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { LIBRDKAFKA_BATCHES } from '../features/kafka/librdkafka-batches.js'
import { MESSAGES } from '../protocols/message-samples.js'
import { someId } from '../protocols/world.js'
import { MapValues } from './map-values.js'
import { PACKS } from './packs.js'
import { indexedNamesOf, indexPairsOf } from '../../src/features/tables/node/keys/index-pairs.js'
import type { Target } from './fuzz.js'

const nodes = [makeNode(), makeNode(), makeNode()]
const FIXTURES = join(import.meta.dirname, '../../../test/fixtures')
const files = new Map(
  readdirSync(FIXTURES).filter(name => name.endsWith('.bin')).map(
    name => [name.slice(0, -4), readFileSync(join(FIXTURES, name))]
  )
)
const CATALOG = streamIdOf(files.get('genesis')!)
const samplesOf = (prefix: string): Buffer[] =>
  [...files].filter(([name]) => name.startsWith(prefix)).map(([, bytes]) => bytes)
const frames = samplesOf('frame-')

type Examples = Record<string, Record<string, { readonly request?: string, readonly answer?: string }>>
const calls = JSON.parse(readFileSync(join(FIXTURES, 'calls.json'), 'utf8')) as Examples

/** A peer may answer that it has failed inside: that is not the reader's fault. */
function readReply (table: typeof ADMIN, call: 'status', bytes: Buffer): unknown {
  try {
    return decodeReply(table, call, bytes, 'a peer')
  } catch (err) {
    if (err instanceof InternalError && Failed.decode(bytes).failure != null) {
      return err
    }
    throw err
  }
}

function ofCalls (): Target[] {
  return Object.entries({ admin: ADMIN, directory: DIRECTORY, open: OPEN, reserve: RESERVE }).flatMap(
    ([protocol, table]) => {
      const examples = Object.entries(calls[protocol]!)
      const hex = (texts: ReadonlyArray<string | undefined>): Buffer[] =>
        texts.filter(text => text != null).map(text => Buffer.from(text, 'hex'))

      return [
        {
          name: `questions of ${protocol}/1`,
          samples: hex(examples.map(([, { request }]) => request)),
          read: (bytes: Buffer) => decodeQuestion(table as typeof ADMIN, bytes)
        },
        ...examples.filter(([, { answer }]) => answer != null).map(([call, { answer }]): Target => ({
          name: `answers to ${call}`,
          samples: hex([answer]),
          read: bytes => readReply(table as typeof ADMIN, call as 'status', bytes)
        }))
      ]
    }
  )
}

/** Reads all of a frame that is read lazily. */
function readFrame (bytes: Buffer): void {
  const frame = parseFrame(bytes)
  const { lastSequence } = frame
  if (verifyFrame(frame) && lastSequence >= 0) {
    for (const { data, hash } of frame.blocks()) {
      data.at(0)
      hash.at(0)
    }
  }
}

/**
 * a request of each kind with empty fields, in its first and last version: flexible versions have the length plus one
 */
const kafkaRequests = [...APIS.values()].flatMap(({ key, versions: { min, max }, flexible }) =>
  [min, max].map(version =>
    Buffer.concat([
      Buffer.of(0, key, 0, version, 0, 0, 0, 1, 0, 1, 97),
      Buffer.alloc(200, hasVersion(flexible, version) ? 1 : 0)
    ])
  )
)

function readKafkaRequest (bytes: Buffer): void {
  const { key, version } = decodeHeader(bytes)
  const api = APIS.get(key)
  if (api != null && hasVersion(api.versions, version)) {
    decodeRequest(api, version, bytes)
  }
}

/** Reads a batch whose checksum fits. A `KafkaError` is what the client gets. */
function readKafkaBatch (bytes: Buffer): void {
  if (bytes.length > 61) {
    bytes.writeInt32BE(bytes.length - 12, 8)
    bytes.writeUInt32BE(crc32c.buf(bytes.subarray(21)) >>> 0, 17)
  }
  try {
    toFrames(parseBatch(bytes), { content: 'records', batchBytesMax: 1024 * 1024, sequence: 0 })
  } catch (err) {
    if (!(err instanceof KafkaError)) {
      throw err
    }
  }
}

async function proof (): Promise<Uint8Array> {
  const stream = new SignedStream()
  stream.append(['a', 'b', 'c'])
  await stream.seal([1, 2, 3])
  stream.append(['d', 'e'])

  return encodeProof(await stream.proof(1, 2))
}

const openProof = encodeOpenProof({
  genesisBytes: files.get('genesis'),
  producersFrames: [frames[0]!],
  lastData: Buffer.alloc(32, 4),
  lastDataSegment: someId(5)
})

/** What a node's database has of two shards: any value of it may be changed, under any key. */
async function database (): Promise<Target[]> {
  const values = new MapValues()
  await NodeState.init(values, '0'.repeat(32))
  const state = await NodeState.open(values)
  const [stream, segment] = [someId(1), someId(2)]
  await state!.putShard({
    stream,
    segment,
    number: 3,
    state: 'sealed',
    hardState: { epoch: 4, votedFor: 1, logEpoch: 4, doubt: 2 },
    openProof,
    certificate: decodeCertificate(files.get('receipt')!)
  })
  await state!.putMarks(new Map([[segment, 7]]), new Map([[segment, 6]]), true)
  await state!.putSeal({
    segment,
    baseHeight: 1,
    end: 9,
    endOffset: 4096,
    sealOffset: 4000,
    lastHash: Buffer.alloc(32, 3)
  })
  await state!.putSegmentEntries([{ stream, segment, number: 3, descriptorBytes: files.get('descriptor-later')! }])

  return (await values.list('')).map(([key, value]): Target => ({
    name: `the database's ${key.replaceAll(/[a-z2-7]{52}/g, '…')}`,
    samples: [value],
    read: async bytes => {
      const changed = values.with(key, bytes)
      const opened = await NodeState.open(changed)
      await opened?.shards()
      await opened?.shard(segment)
      await opened?.mark(segment)
      await opened?.decided(segment)
      await opened?.seal(segment)
      await opened?.segmentEntries(stream, 0, 10)
    }
  }))
}

async function onDisk (path: string, bytes: Buffer): Promise<MemoryDisk> {
  const disk = new MemoryDisk()
  const file = await disk.open(path, 'make')
  await file.write([bytes], 0)
  await file.close()

  return disk
}

const data = files.get('segment-data')!
const { segment } = decodeSegmentHeader(data, 'the sample')
const index = files.get('segment-index')!
const clusterFile = formatCluster({
  cluster: CATALOG,
  genesisBytes: files.get('genesis')!,
  genesis: decodeGenesis(files.get('genesis')!),
  nodes: genesis.descriptor.shards.map(({ peerId, incarnation, zone }) => ({
    peerId,
    incarnation,
    zone,
    addresses: [`/ip4/127.0.0.1/tcp/4001/p2p/${peerId}`]
  }))
})
const unplaced = {
  stream: someId(1),
  frame: parseFrame(files.get('frame-unplaced')!),
  ack: 'all',
  follows: 3,
  producerName: 'p',
  expectTail: Buffer.alloc(32, 1),
  ackTimeoutMs: 9,
  proof: true
} as const
const appended = {
  segment: someId(2),
  height: 3,
  timestamp: 4,
  prevHash: Buffer.alloc(32),
  lastHash: Buffer.alloc(32, 1),
  receipt: decodeCertificate(files.get('receipt')!)
}

const object = goldenObject()
const footer = footerOf(object)

/** Lets a key index read any bytes as a record. */
function indexRecord (bytes: Buffer): void {
  const builder = new FrameBuilder({ largeBytesMax: Infinity })
  builder.add(bytes)
  indexPairsOf(
    [builder.finish()],
    { baseHeight: 0, settings: { name: 'shop' } },
    indexedNamesOf({ indexedHeaders: ['a'] })
  )
}

export const TARGETS: readonly Target[] = [
  { name: 'frames', samples: frames, read: readFrame },
  { name: 'frames side by side', samples: [Buffer.concat(frames), ...frames], read: bytes => [...framesOf(bytes)] },
  ...PACKS.length === 0 ? [] : [{
    name: 'packs',
    samples: PACKS.map(({ bytes }) => bytes),
    read: (bytes: Buffer) => [...framesOf(unpackAll(withChecksum(bytes), FRAME_BYTES_MAX))]
  }],
  { name: 'descriptors', samples: samplesOf('descriptor-'), read: decodeDescriptor },
  { name: 'geneses', samples: samplesOf('genesis'), read: decodeGenesis },
  { name: 'seals', samples: samplesOf('seal-'), read: decodeSeal },
  { name: 'producers', samples: samplesOf('producers'), read: decodeProducers },
  { name: 'receipts', samples: samplesOf('receipt'), read: decodeCertificate },
  { name: 'tokens', samples: [Buffer.concat([Buffer.alloc(32, 1), Buffer.alloc(32, 2)])], read: decodeToken },
  {
    name: 'tokens as text',
    samples: [Buffer.from(`${hashToId(Buffer.alloc(32, 1))}.${hashToId(Buffer.alloc(32, 2))}`)],
    read: bytes => parseToken(bytes.toString())
  },
  { name: 'proofs', samples: [await proof()], read: decodeProof },
  {
    name: 'records',
    samples: [
      encodeRecord({
        key: Buffer.from('key'),
        headers: [{ name: 'a', value: Buffer.from('b') }],
        value: Buffer.from('value')
      })
    ],
    read: decodeRecord
  },
  {
    name: 'records in the key index',
    samples: [encodeRecord({ key: Buffer.from('key'), headers: [{ name: 'a', value: Buffer.from('b') }] })],
    read: indexRecord
  },
  {
    name: 'commands of the catalog',
    samples: [...samplesOf('catalog-granted'), ...samplesOf('catalog-stream')],
    read: async bytes => await readCommand(bytes, CATALOG, async () => true)
  },
  { name: 'states of the catalog', samples: samplesOf('catalog-state'), read: decodeState },
  ...ofCalls(),
  ...MESSAGES.filter(({ codec }) => /(Call|Result|Message)$/.test(codec.name)).map(({ codec, samples, encode }) => ({
    name: `any ${codec.name}`,
    samples: samples.map(encode),
    read: codec.decode
  })),
  {
    name: 'requests of append/1',
    samples: [Buffer.concat(encodeAppendRequest(7, unplaced))],
    read: decodeAppendRequest
  },
  {
    name: 'answers of append/1',
    samples: [encodeAppendAnswer({ id: 7, ack: appended, credit: 9 })],
    read: decodeAppendAnswer
  },
  {
    name: 'messages of replicate/1',
    samples: [
      encodeHello({
        cluster: someId(1),
        incarnation: '11'.repeat(16),
        startId: 'start',
        generations: [{ startId: 'before', age: 7 }, { startId: 'start', age: 2 }]
      }),
      Buffer.concat(
        encodeMessage(someId(1), {
          type: 'append',
          epoch: 3,
          start: 1,
          prev: 2,
          prevHash: Buffer.alloc(32),
          commitEnd: 2,
          round: 4,
          frames: frames.slice(0, 2).map(bytes => bytes)
        })
      ),
      Buffer.concat(encodeMessage(someId(1), { type: 'vote', epoch: 5, logEpoch: 4, end: 300 }))
    ],
    read: decodeReplicate
  },
  {
    name: 'requests of read/1',
    samples: [
      READ.encodeRequest({
        stream: someId(1),
        segment: someId(2),
        from: { type: 'height', height: 7 },
        until: 9,
        limit: 3,
        waitMs: 5,
        fresh: true
      })
    ],
    read: READ.decodeRequest
  },
  {
    name: 'answers of read/1',
    samples: [
      Buffer.concat(READ.encodeEvent({ type: 'frames', bytes: frames[0]!, commitEnd: 3 })),
      Buffer.concat(READ.encodeEvent({
        type: 'frames',
        bytes: frames[0]!,
        commitEnd: 3,
        anchor: { blocksBytes: Buffer.alloc(67), path: [Buffer.alloc(32)] }
      })),
      Buffer.concat(READ.encodeEvent({
        type: 'segment',
        segment: someId(2),
        number: 1,
        descriptorBytes: Buffer.alloc(8),
        height: 2,
        commitEnd: 3,
        certificate: appended.receipt
      })),
      Buffer.concat(READ.encodeEvent({ type: 'hashes', bytes: Buffer.alloc(40) })),
      Buffer.concat(READ.encodeEvent({ type: 'end', reason: 'sealed' }))
    ],
    read: READ.decodeAnswer
  },
  { name: 'credit', samples: [READ.encodeCredit(300)], read: READ.decodeCredit },
  {
    name: 'requests of copy/1',
    samples: [COPY.encodeRequest({ segment: someId(1), from: 3 })],
    read: COPY.decodeRequest
  },
  {
    name: 'answers of copy/1',
    samples: [Buffer.concat(COPY.encodeEvent({ type: 'frames', bytes: frames[0]! }))],
    read: COPY.decodeAnswer
  },
  { name: 'openings', samples: [openProof], read: decodeOpenProof },
  { name: 'failures', samples: [encodeError(new StreamNotFoundError('orders'))], read: decodeError },
  {
    name: 'messages on a stream',
    samples: [Buffer.concat([Buffer.of(3, 1, 2, 3), Buffer.of(0), Buffer.of(0x80, 1), Buffer.alloc(128, 7)])],
    read: bytes => {
      const decoder = new MessageDecoder(1024)
      for (let at = 0; at < bytes.length; at += 7) {
        decoder.feed(bytes.subarray(at, at + 7), () => {})
      }
    }
  },
  { name: 'requests of Kafka clients', samples: kafkaRequests, read: readKafkaRequest },
  {
    name: "Kafka's record batches",
    samples: Object.values(LIBRDKAFKA_BATCHES).map(hex => Buffer.from(hex, 'hex')),
    read: readKafkaBatch
  },
  {
    name: 'logins of Kafka clients',
    samples: [Buffer.from(`${nodes[0]!.peerId} ${await makePassword(nodes[0]!, CATALOG, 60_000)}`)],
    read: async bytes => {
      const [user = '', password = ''] = bytes.toString().split(' ')
      await checkPassword(user, password, { cluster: CATALOG, verify: verifySignature, nowMs: 0 })
    }
  },
  {
    name: 'links',
    samples: [
      Buffer.from(await signLink(nodes[0]!, { stream: CATALOG, key: 'key', offset: '0_a_k0', untilMs: 60_000 }))
    ],
    read: async bytes => {
      await checkLink(bytes.toString(), 'key', { verify: verifySignature, nowMs: 1 }).catch((err: unknown) => {
        if (!(err instanceof LoginError)) {
          throw err
        }
      })
    }
  },
  { name: 'tail records', samples: [await record(firstTail(nodes), nodes)], read: readTailRecord },
  { name: 'headers of segments', samples: [data], read: bytes => decodeSegmentHeader(bytes, 'the input') },
  {
    name: 'files of segments',
    samples: [data],
    read: async bytes => {
      await recoverOpen(await onDisk('segment.data', bytes), 'segment', segment, 0, async () => {})
    }
  },
  {
    name: 'indexes of segments',
    samples: [index],
    read: async bytes =>
      await checkIndex(await onDisk('segment.index', bytes), 'segment.index', {
        segment,
        baseHeight: 0,
        end: 5,
        endOffset: data.length,
        sealOffset: 4096,
        lastHash: Buffer.alloc(32)
      })
  },
  {
    name: 'objects of segments',
    samples: [object],
    read: async bytes => {
      const store = new MemoryStore()
      await store.put(GOLDEN_KEY, bytes)
      const listed = parseSegmentObject({ key: GOLDEN_KEY, bytes: bytes.length, modifiedMs: 0 })!
      const first = firstSegment(await ArchivedSegment.genesisIn(store, listed))
      const archived = await ArchivedSegment.open(store, listed, first, () => true)
      await archived.chunksWith(archived.seal.certificate.hash)
      archived.pathOf(1, archived.seal.certificate, await archived.readChunks(0, 1))
      await archived.verify()
    }
  },
  {
    name: 'footers of objects',
    samples: [footer],
    read: bytes => decodeFooter(bytes, firstSegment(SegmentFooter.decode(footer).genesisBytes))
  },
  {
    name: 'catenary.json',
    samples: [Buffer.from(JSON.stringify({ format: 'archive', version: 3, cluster: CATALOG }))],
    read: bytes => decodeMarker(bytes, 'the input')
  },
  { name: "the cluster's file", samples: [Buffer.from(clusterFile)], read: bytes => parseCluster(bytes.toString()) },
  {
    name: 'tallies',
    samples: [encodeTally(newTally())],
    read: bytes => {
      try {
        decodeTally(bytes)
      } catch (err) {
        // the code that opens the database specifies which one it is
        throw (err as Error).message.startsWith('damaged') ? new StorageError((err as Error).message) : err
      }
    }
  },
  ...await database()
]
