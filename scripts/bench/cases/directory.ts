/**
 * Measures a node's directory of many streams: its memory, and the time to insert and to look up. Streams that are
 * known only from announcements are stored as columns of numbers, those with local shards as a list of objects. Runs in
 * this process alone, without the network or a disk.
 */
import { randomBytes } from 'node:crypto'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { SegmentList } from '../../../src/actors/sealed/segment-list.js'
import { encodeDescriptor, hashToId } from '../../../src/chain/index.js'
import { resolveSettings } from '../../../src/client/stream-settings.js'
import { TailCache } from '../../../src/directory/cache.js'
import { SELF } from '../harness/figure.js'
import { usedBytes } from '../harness/heap.js'
import type { Descriptor, SegmentId, StreamId } from '../../../src/chain/index.js'
import type { Storage } from '../../../src/storage/segment-store.js'
import type { BenchCase } from '../harness/case.js'

const STREAMS = 500
const SEGMENTS = 100
const REPLICATION = 3
const SEGMENT_BYTES = 64 * 1024 * 1024
const MIB = 2 ** 20

interface Described {
  readonly segment: SegmentId
  readonly descriptor: Descriptor
}

/** One way to know segments. */
interface Knowing {
  learn(stream: StreamId, segments: readonly Described[]): Promise<void> | void
  /** undefined if it isn't known */
  find(segment: SegmentId): unknown
}

const WAYS: ReadonlyArray<readonly [name: string, make: () => Knowing]> = [
  ['heard of', () => {
    const cache = new TailCache()
    return {
      learn: (stream, segments) => {
        segments.forEach(({ segment, descriptor }) => {
          cache.learnSegment(stream, { ...descriptor, segment, sealed: true })
        })
      },
      find: segment => cache.segment(segment)
    }
  }],
  ['with shards here', () => {
    const list = new SegmentList({ putSegmentEntries: async () => {} } as unknown as Storage)
    return {
      learn: async (stream, segments) => {
        await list.learn(
          segments.map(({ segment, descriptor }) => ({
            stream,
            segment,
            number: descriptor.number,
            descriptorBytes: encodeDescriptor(descriptor)
          }))
        )
      },
      find: segment => list.get(segment)
    }
  }]
]

export const directory: BenchCase = {
  name: 'directory',
  summary:
    `what a node knows of ${STREAMS} streams of ${SEGMENTS} segments: its memory, and the time to learn and to find`,

  async run ({ runs, report }) {
    const peers = await Promise.all(
      Array.from({ length: REPLICATION }, async () => peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toString())
    )
    for (const [name, make] of WAYS) {
      const mib: number[] = []
      const learnMs: number[] = []
      const findMicros: number[] = []
      for (let run = 0; run < runs; run++) {
        const measured = await measure(make, peers)
        mib.push(measured.bytes / MIB)
        learnMs.push(measured.learnMs)
        findMicros.push(measured.findMicros)
      }
      const common = {
        case: 'directory',
        setting: `${STREAMS} streams of ${SEGMENTS} segments, ${REPLICATION} shards each, ${name}`,
        subject: SELF
      }
      report.add(
        { ...common, unit: 'MiB', runs: mib },
        { ...common, unit: 'ms to learn', runs: learnMs },
        { ...common, unit: 'µs to find a segment', runs: findMicros }
      )
    }
  }
}

async function measure (
  make: () => Knowing,
  peers: readonly string[]
): Promise<{ bytes: number, learnMs: number, findMicros: number }> {
  const before = usedBytes()
  const knowing = make()
  const sample: SegmentId[] = []
  let learnMs = 0
  for (let number = 0; number < STREAMS; number++) {
    const stream: StreamId = hashToId(randomBytes(32))
    const segments = segmentsOf(stream, `stream-${number}`, peers)
    const startedMs = performance.now()
    await knowing.learn(stream, segments)
    learnMs += performance.now() - startedMs
    // a copy, because in practice the id comes from another process
    sample.push(Buffer.from(segments[number % SEGMENTS]!.segment).toString())
  }
  const bytes = usedBytes() - before

  const startedMs = performance.now()
  for (let round = 0; round < SEGMENTS; round++) {
    for (const segment of sample) {
      if (knowing.find(segment) == null) {
        throw new Error(`segment ${segment} was learned, but is missing`)
      }
    }
  }

  return { bytes, learnMs, findMicros: (performance.now() - startedMs) * 1000 / (SEGMENTS * sample.length) }
}

function segmentsOf (streamId: StreamId, name: string, peers: readonly string[]): Described[] {
  const settings = resolveSettings(name, { replication: REPLICATION, segmentBytes: SEGMENT_BYTES }, peers[0]!)
  let predecessor = streamId as SegmentId

  return Array.from({ length: SEGMENTS }, (_, index) => {
    // each as if it had arrived in a message of its own
    const shards = peers.map(peerId => ({
      peerId: Buffer.from(peerId).toString(),
      incarnation: '0'.repeat(32),
      zone: 'rack'
    }))
    const number = index + 1
    const descriptor = {
      streamId,
      number,
      predecessor,
      baseHeight: number * 1000,
      baseTimestamp: number * 1_000_000,
      firstEpoch: number,
      capacity: SEGMENT_BYTES,
      shards,
      master: 0,
      settings
    }
    predecessor = randomId()

    return { segment: predecessor, descriptor }
  })
}

function randomId (): SegmentId {
  return hashToId(randomBytes(32))
}
