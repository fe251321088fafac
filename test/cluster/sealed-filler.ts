/**
 * Gives stopped nodes many sealed segments, without the syncs and the messages that running nodes need for each. The
 * segments are valid: each has one record, an index, and a seal that a majority of the nodes has signed.
 */
import {
  BlockKind,
  claimBytes,
  decodeDescriptor,
  encodeDescriptor,
  encodeSeal,
  fromText,
  hashToId,
  idToHash,
  majority,
  SealReason,
  totalsAfter
} from '../../src/chain/index.js'
import { controlFrame } from '../../src/chain/log/control-frames.js'
import { LogTable } from '../../src/chain/log/log-table.js'
import { encodeOpenProof } from '../../src/protocols/open/codec.js'
import { systemClock } from '../../src/base/clock.js'
import { encodeIndex } from '../../src/storage/segments/sealed-index.js'
import { encodeSegmentHeader, wholePages } from '../../src/storage/segments/segment-header.js'
import { OpenIndex } from '../../src/storage/segments/segment-index.js'
import type { CertifiedSeal, Descriptor, DurableClaim, Signer, StreamId } from '../../src/chain/index.js'
import type { NodeState } from '../../src/storage/database/node-state.js'
import type { SealPlace, SegmentHeader, ShardRecord } from '../../src/storage/segment-store.js'

/** number of segments whose records share one write to each database */
const BATCH_SEGMENTS = 500

export interface StoppedNodes {
  readonly nodes: ReadonlyArray<{ readonly state: NodeState, readonly signer: Signer }>
  /** Replaces a file in the data directory of every node. @param isSealed - true if the file will never change */
  writeFile(path: string, bytes: Uint8Array, isSealed: boolean): void
}

/** An open segment without blocks. */
interface EmptySegment {
  readonly header: SegmentHeader
  readonly record: ShardRecord
}

interface FilledSegment {
  readonly record: ShardRecord
  readonly place: SealPlace
  readonly seal: CertifiedSeal
  readonly next: EmptySegment
}

/**
 * Seals segments of a stream until it has `count` sealed ones. The record of segment 7 is the text `7`. The stream's
 * open segment must be empty, and have its shards on exactly these nodes.
 */
export async function fillWithSealed (stopped: StoppedNodes, stream: StreamId, count: number): Promise<void> {
  let open = await readOpenSegment(stopped, stream)
  while (open.record.number < count) {
    const batch: FilledSegment[] = []
    while (open.record.number < count && batch.length < BATCH_SEGMENTS) {
      const filled = await fillSegment(stopped, open)
      batch.push(filled)
      open = filled.next
    }
    const { header } = open
    const file = Buffer.concat([encodeSegmentHeader(header)], wholePages(header.descriptor.capacity))
    stopped.writeFile(`${filesPathOf(header)}.data`, file, false)
    await Promise.all(stopped.nodes.map(async ({ state }) => await saveBatch(state, batch)))
  }
}

async function readOpenSegment ({ nodes }: StoppedNodes, stream: StreamId): Promise<EmptySegment> {
  const { state } = nodes[0]!
  const entry = (await state.segmentEntries(stream, 0, Infinity)).at(-1)!
  const record = await state.shard(entry.segment)

  return { header: { ...entry, descriptor: decodeDescriptor(entry.descriptorBytes) }, record: record! }
}

/** Writes the files of a segment with one record and a seal. */
async function fillSegment (stopped: StoppedNodes, { header, record }: EmptySegment): Promise<FilledSegment> {
  const { stream, segment, descriptor } = header
  const { number, baseHeight, baseTimestamp } = descriptor
  const { epoch } = record.hardState
  const log = new LogTable(baseHeight, idToHash(segment), baseTimestamp)
  const data = controlFrame(log, BlockKind.data, fromText(`${number}`), baseTimestamp + 1)
  log.push(data)
  const successor: Descriptor = {
    ...descriptor,
    ...totalsAfter(descriptor, log.bytes, true),
    streamId: stream,
    number: number + 1,
    predecessor: segment,
    baseHeight: log.end + 1,
    baseTimestamp: data.timestamp,
    firstEpoch: epoch + 1
  }
  const successorBytes = encodeDescriptor(successor)
  const seal = controlFrame(
    log,
    BlockKind.seal,
    encodeSeal({ reason: SealReason.full, successorBytes }),
    data.timestamp
  )

  const head = encodeSegmentHeader(header)
  const sealOffset = head.length + data.length
  const { end, lastHash } = seal
  const place = { segment, baseHeight, end, lastHash, sealOffset, endOffset: sealOffset + seal.length }
  const index = new OpenIndex(baseHeight)
  index.add(data, head.length)
  index.add(seal, sealOffset)
  const path = filesPathOf(header)
  stopped.writeFile(`${path}.data`, Buffer.concat([head, data.bytes, seal.bytes], wholePages(place.endOffset)), true)
  stopped.writeFile(`${path}.index`, await encodeIndex(index, place, systemClock), true)

  const certificate = await signByMajority(stopped, {
    stream,
    segment,
    epoch,
    end,
    hash: lastHash,
    root: index.tree.root()
  })
  const openProof = encodeOpenProof({
    sealFrame: seal.bytes,
    certificate,
    producersFrames: [],
    lastData: data.lastHash,
    lastDataSegment: segment
  })
  const ids = { stream, segment: hashToId(lastHash) }
  const hardState = { epoch: successor.firstEpoch, votedFor: successor.master, logEpoch: successor.firstEpoch }

  return {
    record: { ...record, state: 'sealed', certificate },
    place,
    seal: { frameBytes: seal.bytes, certificate },
    next: {
      header: { ...ids, descriptor: successor, descriptorBytes: successorBytes },
      record: { ...ids, number: successor.number, hardState, state: 'opened', openProof }
    }
  }
}

async function signByMajority ({ nodes }: StoppedNodes, claim: DurableClaim): Promise<CertifiedSeal['certificate']> {
  const signatures = []
  for (const { signer, state: { incarnation } } of nodes.slice(0, majority(nodes.length))) {
    signatures.push({
      peerId: signer.peerId,
      incarnation,
      signature: await signer.sign(claimBytes(claim, incarnation))
    })
  }

  return { ...claim, signatures }
}

async function saveBatch (state: NodeState, batch: readonly FilledSegment[]): Promise<void> {
  const { stream, number } = batch[0]!.record
  await Promise.all([
    ...batch.flatMap(({ record, place }) => [state.putShard(record), state.putSeal(place)]),
    state.putShard(batch.at(-1)!.next.record),
    state.putSegmentEntries(batch.map(({ next }) => ({ ...next.header, number: next.record.number }))),
    state.keepSeals(stream, number, batch.map(({ seal }) => seal))
  ])
}

function filesPathOf ({ stream, segment, descriptor: { number } }: SegmentHeader): string {
  const key = Buffer.from(idToHash(segment)).toString('hex', 0, 8)

  return `streams/${stream}/${String(number).padStart(10, '0')}-${key}`
}
