/**
 * Finds a stream's open segment, starting from an older segment, by following the segments' seals, each of which names
 * the next segment. The result is only a hint, and may be false. That is safe, because readers verify what they read.
 */
import { BlockKind, decodeSeal, hashToId, parseFrame, verifyFrame } from '../../chain/index.js'
import { BrokenChainError, NotAllowedError, NotKnownYetError } from '../../base/errors.js'
import type { Descriptor, Height, SegmentId, Shard, StreamId } from '../../chain/index.js'
import type { PeerAddresses, SegmentInfo } from '../../protocols/directory/service.js'
import type { ReadEvent, ReadFrom, ReadRequest } from '../../protocols/read/service.js'
import type { StreamUnavailableError } from '../../base/errors.js'
import type { NodeConnector } from '../ports.js'
import type { NodeHealth, Failures } from './node-health.js'

/** What the walk needs from the `MetadataCache`. */
export interface HolderFinder {
  readonly nodeHealth: NodeHealth
  unavailable(stream: StreamId, failures: Failures, cause: unknown): StreamUnavailableError
  holders(
    stream: StreamId,
    segment: SegmentId | undefined,
    shards: readonly Shard[],
    signal: AbortSignal,
    hasFailed: boolean
  ): Promise<PeerAddresses[]>
}

export interface WalkedSegment {
  readonly segment: SegmentId
  readonly number: number
  readonly shards: readonly Shard[]
  /** index of the master that the descriptor names, 0 if unknown */
  readonly master: number
  /** the stream is locked, and this is its last segment */
  readonly locked: boolean
}

type SealFound = { readonly type: 'open' } | { readonly type: 'locked' } | {
  readonly type: 'next',
  readonly id: SegmentId,
  readonly descriptor: Descriptor
}

export class SegmentWalk {
  readonly #connector: NodeConnector
  readonly #finder: HolderFinder
  readonly #requestTimeoutMs: number

  constructor (connector: NodeConnector, finder: HolderFinder, requestTimeoutMs: number) {
    this.#connector = connector
    this.#finder = finder
    this.#requestTimeoutMs = requestTimeoutMs
  }

  /**
   * Walks from a segment to the open one, or to the last one of a locked stream.
   *
   * @throws {StreamUnavailableError} if no holder of one of the segments answers
   */
  async forward (stream: StreamId, from: SegmentInfo, signal: AbortSignal): Promise<WalkedSegment> {
    let at: WalkedSegment = {
      segment: from.segment,
      number: from.number,
      shards: from.shards,
      master: 0,
      locked: false
    }

    while (true) {
      const seal = await this.#sealOf(stream, at, signal)
      if (seal.type === 'open') {
        return at
      }
      if (seal.type === 'locked') {
        return { ...at, locked: true }
      }

      const { id, descriptor } = seal
      at = {
        segment: id,
        number: descriptor.number,
        shards: descriptor.shards,
        master: descriptor.master,
        locked: false
      }
    }
  }

  async #sealOf (stream: StreamId, at: WalkedSegment, signal: AbortSignal): Promise<SealFound> {
    const failures = new Map<string, unknown>()
    let isOpen = false

    // If the segment's own shards no longer have it, the second round asks for other holders.
    for (const hasFailed of [false, true]) {
      const holders = await this.#finder.holders(stream, at.segment, at.shards, signal, hasFailed)
      for (const holder of holders.filter(({ peerId }) => !failures.has(peerId))) {
        try {
          return await this.#finder.nodeHealth.ask(
            holder,
            this.#requestTimeoutMs,
            signal,
            async signal => this.#readSeal(holder, stream, at, signal)
          )
        } catch (err) {
          signal.throwIfAborted()
          isOpen ||= err instanceof NotKnownYetError
          failures.set(holder.peerId, err)
        }
      }
      if (isOpen) {
        return { type: 'open' } // No reachable node knows of a seal.
      }
    }

    const causes = [...failures.values()]
    throw this.#finder.unavailable(stream, failures, causes.find(err => err instanceof NotAllowedError) ?? causes[0])
  }

  async #readSeal (
    holder: PeerAddresses,
    stream: StreamId,
    at: WalkedSegment,
    signal: AbortSignal
  ): Promise<SealFound> {
    const request = (from: ReadFrom, limit: number): ReadRequest => ({
      stream,
      segment: at.segment,
      from,
      limit,
      waitMs: 0,
      fresh: false
    })

    let end: Height = 0
    let sealed = false
    for await (const event of this.#connector.read(holder, request({ type: 'end' }, 0), signal)) {
      end = event.type === 'segment' ? event.commitEnd : end
      sealed = event.type === 'end' ? event.reason === 'sealed' : sealed
    }
    if (!sealed) {
      return { type: 'open' }
    }

    for await (const event of this.#connector.read(holder, request({ type: 'height', height: end - 1 }, 1), signal)) {
      if (event.type === 'frames') {
        return sealIn(event, end - 1)
      }
    }

    throw new BrokenChainError(`${holder.peerId} reports segment ${at.segment} as sealed, but has no seal`, end - 1)
  }
}

function sealIn (event: Extract<ReadEvent, { type: 'frames' }>, height: Height): SealFound {
  const frame = parseFrame(event.bytes)
  const data = frame.data().next().value
  if (frame.kind !== BlockKind.seal || data == null || !verifyFrame(frame)) {
    throw new BrokenChainError('the last record of a sealed segment is no seal', height)
  }

  const { successor } = decodeSeal(data)

  return successor == null ? { type: 'locked' } : { type: 'next', id: hashToId(frame.lastHash), descriptor: successor }
}
