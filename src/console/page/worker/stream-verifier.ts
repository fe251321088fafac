/** Verifies blocks of a stream against the stream's id, and has them confirmed by the nodes that are responsible. */
import {
  bytesEqual,
  decodeSeal,
  firstSegment,
  majority,
  parseFrame,
  SealReason,
  verifyCertificate,
  verifyFrame
} from '../../../chain/index.js'
import { withTimeout } from '../../../base/deadline.js'
import { systemClock } from '../../../base/clock.js'
import { SealWalk } from '../../../protocols/directory/seal-walk.js'
import type { Certificate, Checkpoint, DescribedSegment, Descriptor, Frame } from '../../../chain/index.js'
import type { NodeConnector, Stream, VerifiedBatch } from '../../../client/index.js'
import type { PeerAddresses } from '../../../protocols/directory/service.js'

const ANSWER_TIMEOUT_MS = 5_000
/** how long a node may take to learn that a block is committed, in ms */
const COMMIT_WAIT_MS = 1_000
/** number of a stream's newest segments that are remembered. Their seals are verified again, because they are drawn */
const CHECKPOINTS_MAX = 16

/** Keeps the newest verified segments of streams between visits, the oldest first. */
export interface Checkpoints {
  read(stream: string): Promise<readonly Checkpoint[]>
  write(stream: string, checkpoints: readonly Checkpoint[]): Promise<void>
}

export interface StreamVerifierOptions {
  readonly checkpoints: Checkpoints
  readonly stream: Pick<Stream, 'id' | 'genesis'>
  readonly connector: Pick<NodeConnector, 'certify' | 'read' | 'seals' | 'verify'>
  readonly peers: () => readonly PeerAddresses[]
  /** called for a node that sent other data than the node that the block was read from */
  readonly onInvalidData: (peerId: string, error: Error) => void
}

/** Where the end of a verified batch is. */
type Place = Pick<VerifiedBatch, 'number' | 'segment' | 'descriptorBytes' | 'frames'>

export interface Confirmation {
  /** number of nodes that have confirmed the block */
  readonly nodes: number
  /** number of nodes that the segment's descriptor names */
  readonly of: number
  readonly isMajority: boolean
}

/** A node has presented a segment that isn't part of the stream. */
export class ForeignSegmentError extends Error {}

/**
 * The stream's id is the hash of its genesis, which names the nodes of the first segment. A majority of them has signed
 * the segment's seal, which names the nodes of the next one, and so on. So the page knows by the id alone which nodes
 * are responsible for a block. Each of them is asked for it, over a connection that authenticates the node.
 *
 * Later visits continue from a checkpoint, and reject a history that doesn't contain the segments of earlier visits.
 */
export class StreamVerifier {
  readonly #options: StreamVerifierOptions
  readonly #walk: SealWalk
  /** verified segments, by number. Those between the first one and a checkpoint may be missing */
  readonly #segments: Array<DescribedSegment | undefined>
  /** why each verified seal was written, by the number of its segment */
  readonly #reasons: string[] = []
  #remembered: Promise<readonly Checkpoint[]> | undefined

  /** @throws {Error} if no node has returned the genesis, or it isn't the stream's */
  constructor (options: StreamVerifierOptions) {
    const { stream: { id, genesis }, connector, peers } = options
    const first = genesis == null ? undefined : firstSegment(genesis)
    if (first?.stream !== id) {
      throw new Error(`No node has the genesis of stream ${id}, so nothing of it can be verified`)
    }
    this.#options = options
    this.#segments = [first]
    this.#walk = new SealWalk({
      clock: systemClock,
      verify: connector.verify,
      peers: () => peers().map(({ peerId }) => peerId),
      ask: async (peerId, request, signal) =>
        await connector.seals(peers().find(peer => peer.peerId === peerId)!, request, signal)
    })
  }

  /** number of seals that were verified on this visit or an earlier one, each signed by a majority */
  get seals (): number {
    return this.#segments.length - 1
  }

  /** Returns a segment as the seal before it describes it; undefined if that wasn't verified yet. */
  segmentAt (number: number): { readonly descriptor: Descriptor, readonly seal: string | undefined } | undefined {
    const { descriptor } = this.#segments[number] ?? {}

    return descriptor == null ? undefined : { descriptor, seal: this.#reasons[number] }
  }

  /**
   * Asks all nodes of a segment for the last block of a verified batch. Resolves as soon as a majority has the same
   * block, or all have answered. Then everything before it on the same chain is confirmed, too.
   *
   * @throws {ForeignSegmentError} if the batch belongs to another history than the stream's
   */
  async confirm (place: Place, signal: AbortSignal): Promise<Confirmation> {
    const known = await this.#known(place, signal)
    const { frames } = place
    const nodes = known.descriptor.shards.map(({ peerId }) => peerId)
    let count = 0
    const done = Promise.withResolvers<void>()
    const asked = nodes.map(async peerId => {
      if (await this.#hasSame(peerId, known, frames.at(-1)!, signal) && ++count >= majority(nodes.length)) {
        done.resolve()
      }
    })
    void Promise.all(asked).then(() => {
      done.resolve()
    })
    await done.promise

    return { nodes: count, of: nodes.length, isMajority: count >= majority(nodes.length) }
  }

  /**
   * Returns the signatures of a majority up to a height that includes the end of a verified batch. Nodes sign once per
   * second for all readers.
   *
   * @param master - the node that is asked first: only the master has signatures for an open segment
   * @throws {ForeignSegmentError} if the batch belongs to another history than the stream's
   * @throws {Error} if no node has valid signatures
   */
  async certify (
    place: Place,
    master: string | undefined,
    signal: AbortSignal
  ): Promise<{ readonly certificate: Certificate, readonly of: number }> {
    const { connector, peers } = this.#options
    const { stream, segment, descriptor: { shards } } = await this.#known(place, signal)
    const height = place.frames.at(-1)!.end - 1
    const nodes = shards.map(({ peerId }) => peerId).sort((a, b) => Number(b === master) - Number(a === master))
    let failure: unknown
    for (const peerId of nodes) {
      try {
        const peer = peers().find(peer => peer.peerId === peerId) ?? { peerId, addresses: [] }
        const { receipt } = await withTimeout(
          systemClock,
          ANSWER_TIMEOUT_MS,
          signal,
          async signal => await connector.certify(peer, { stream, segment, height }, signal)
        )
        if (receipt.stream === stream && receipt.segment === segment && receipt.end > height) {
          await verifyCertificate(receipt, shards, connector.verify)
          return { certificate: receipt, of: shards.length }
        }
      } catch (err) {
        signal.throwIfAborted()
        failure = err
      }
    }

    throw new Error(`No node has signatures for height ${height}`, { cause: failure })
  }

  /** Returns the peer ids of a segment's nodes. */
  async nodesOf (number: number, signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#segment(number, signal)).descriptor.shards.map(({ peerId }) => peerId)
  }

  async #known ({ number, segment, descriptorBytes }: Place, signal: AbortSignal): Promise<DescribedSegment> {
    const known = await this.#segment(number, signal)
    if (known.segment !== segment || descriptorBytes == null || !bytesEqual(known.descriptorBytes, descriptorBytes)) {
      throw new ForeignSegmentError(`segment ${number} is not the one that the stream's seals name`)
    }

    return known
  }

  async #segment (number: number, signal: AbortSignal): Promise<DescribedSegment> {
    const { stream: { id }, checkpoints } = this.#options
    const remembered = await (this.#remembered ??= checkpoints.read(id))
    const [start] = remembered
    if (start != null && start.number <= number && this.#segments[start.number] == null) {
      // if no node has it, the walk from the genesis finds out why
      this.#segments[start.number] = await this.#walk.at(id, start, signal).catch(() => this.#segments[start.number])
    }
    while (this.#segments[number] == null) {
      // concurrent calls may get the same seals
      const first = this.#segments.findLastIndex((segment, at) => segment != null && at < number)
      const seals = await this.#walk.next(this.#segments[first]!, signal)
      const other = remembered.find(({ number, segment }) => {
        const checked = seals[number - first - 1]
        return checked != null && checked.next?.segment !== segment
      })
      if (other != null) {
        throw new ForeignSegmentError(`segment ${other.number} is not the one that this browser has verified earlier`)
      }
      for (const [at, { seal, next }] of seals.entries()) {
        const [data] = parseFrame(seal.frameBytes).data()
        this.#reasons[first + at] = SealReason[decodeSeal(data!).reason]
        if (next != null) {
          this.#segments[first + at + 1] = next
        }
      }
      if (seals[0]?.next == null) {
        throw new Error(`the stream ends before segment ${number}`)
      }
      if (this.seals > (remembered.at(-1)?.number ?? 0)) {
        const newest = this.#segments.slice(Math.max(1, this.#segments.length - CHECKPOINTS_MAX))
        void checkpoints.write(
          id,
          newest.flatMap(known => known == null ? [] : [{ number: known.descriptor.number, segment: known.segment }])
        )
      }
    }

    return this.#segments[number]
  }

  /**
   * Returns true if the node has this frame committed. A node that doesn't answer in time hasn't confirmed anything.
   */
  async #hasSame (
    peerId: string,
    { stream, segment }: DescribedSegment,
    frame: Frame,
    signal: AbortSignal
  ): Promise<boolean> {
    const { connector, onInvalidData, peers } = this.#options
    const peer = peers().find(peer => peer.peerId === peerId) ?? { peerId, addresses: [] }
    const request = {
      stream,
      segment,
      from: { type: 'height', height: frame.end - 1 },
      limit: 1,
      waitMs: COMMIT_WAIT_MS,
      fresh: false
    } as const

    try {
      return await withTimeout(systemClock, ANSWER_TIMEOUT_MS, signal, async signal => {
        for await (const event of connector.read(peer, request, signal)) {
          if (event.type === 'frames') {
            const reason = difference(event.bytes, frame)
            if (reason != null) {
              onInvalidData(peerId, new Error(reason))
            }
            return reason == null
          }
        }
        return false
      })
    } catch {
      // it is unreachable, or doesn't have the block yet
      return false
    }
  }
}

/** Returns why these bytes don't begin with the same blocks as the verified frame; undefined if they do. */
function difference (bytes: Uint8Array, frame: Frame): string | undefined {
  const where = frame.count === 1 ? `block ${frame.height}` : `blocks ${frame.height} to ${frame.end - 1}`
  try {
    const other = parseFrame(bytes)
    if (!verifyFrame(other)) {
      return `${where}: the data doesn't match its hash`
    }
    return other.end === frame.end && bytesEqual(other.lastHash, frame.lastHash)
      ? undefined
      : `${where}: other blocks than on the node that was read from`
  } catch (err) {
    return `${where}: ${(err as Error).message}`
  }
}
