/**
 * Uploads a stream's seals and sealed segments to a node, during a recovery or a restore. The client offers the
 * segments, and each answer of the node names the next piece of data that the node needs and can't get from other
 * nodes.
 */
import { retry } from '../../base/retry.js'
import { CatenaryError, StreamUnavailableError } from '../../base/errors.js'
import { concat, decodeGenesis, FRAME_BYTES_MAX, namedBySeal, NONCE_BYTES, packFrames } from '../../chain/index.js'
import { lruCache } from '../../base/lru-cache.js'
import type { CertifiedSeal, Frame, SegmentId, StreamId } from '../../chain/index.js'
import type { CopyRequest } from '../../protocols/copy/service.js'
import type { PeerAddresses, SealsRequest } from '../../protocols/directory/service.js'
import type { OfferedPart, WantedPart } from '../../protocols/recover/service.js'
import type { ClientContext } from '../client-context.js'
import type { SourceSegment, StreamSource } from './stream-source.js'

/** A part of the upload ends with the first frame or seal that takes it beyond this size. */
const PART_BYTES = FRAME_BYTES_MAX / 2
/** how many partly uploaded segments are kept open for reading. A node copies fewer segments than this concurrently */
const COPIES_MAX = 4
const RETRY = { firstMs: 100, maxMs: 2_000 }
const NOTHING: Omit<OfferedPart, 'id'> = { seals: [], frames: new Uint8Array(0) }

export interface OfferedSegments {
  readonly stream: StreamId
  /** the numbers of the segments that the node has to complete: `[from, to)`. All of them are sealed */
  readonly from: number
  readonly to: number
  /** the sources of the segments, in the order in which they are asked */
  readonly sources: readonly StreamSource[]
}

/**
 * Resolves once the node has all offered segments that it should store, as far as the sources have them.
 *
 * @param progressMs - when each node last made progress with any offer of this client, by peer id. A node copies only a
 * few segments at a time, so one offer may have to wait a long time for other offers
 * @throws {StreamUnavailableError} if the node makes no progress within the client's deadline; the errors of sources
 */
export async function offerSegments (
  { connector, router, options: { clock, deadlineMs } }: Pick<ClientContext, 'connector' | 'router' | 'options'>,
  peer: PeerAddresses,
  offered: OfferedSegments,
  progressMs: Map<string, number>,
  signal: AbortSignal
): Promise<void> {
  const { stream, from, to } = offered
  const nonce = clock.randomHex(NONCE_BYTES)
  const server = new PartServer(offered, signal)
  const startMs = clock.nowMs()
  let fewest = Infinity
  let part: OfferedPart | undefined
  let trouble = `${peer.peerId} doesn't have the seals`
  const hasTime = (): boolean => clock.nowMs() - Math.max(startMs, progressMs.get(peer.peerId) ?? startMs) < deadlineMs
  const isFinal = (err: unknown): boolean => err instanceof CatenaryError && !err.retryable
  const onFailure = (err: unknown): void => {
    trouble = (err as Error).message
  }

  try {
    while (hasTime()) {
      const request = { stream, nonce, from, to, part }
      const progress = await retry(
        async () =>
          hasTime()
            ? await router.ask(
              peer,
              async (peer, signal) => await connector.offerSegments(peer, request, signal),
              signal
            )
            : undefined,
        { ...RETRY, clock, signal, isFinal, onFailure }
      )
      if (progress?.missing === 0) {
        return
      }
      if (progress?.missing != null) {
        trouble = `${peer.peerId} could not store ${progress.missing} of its segments, as its log explains`
      }
      const served = server.progress
      part = progress?.wanted == null ? undefined : await server.serve(progress.wanted)
      if ((progress?.missing ?? Infinity) < fewest || server.progress > served) {
        fewest = Math.min(fewest, progress?.missing ?? Infinity)
        progressMs.set(peer.peerId, clock.nowMs())
      }
    }
  } finally {
    await server.close()
  }

  throw new StreamUnavailableError(stream, [peer.peerId], [trouble])
}

class PartServer {
  /**
   * counts the parts of the upload that were served for the first time. It doesn't grow if a node keeps asking for the
   * same part
   */
  progress = 0
  readonly #offered: OfferedSegments
  readonly #signal: AbortSignal
  /** the highest height that was served of each segment, and under `seals` the highest number of a served seal */
  readonly #furthest = new Map<SegmentId | 'seals', number>()
  /** the iterators over the frames of partly uploaded segments, by segment id and the next height to serve */
  readonly #copies = lruCache<string, AsyncIterator<Frame>>(COPIES_MAX, copy => this.#abandoned.push(copy))
  readonly #abandoned: Array<AsyncIterator<Frame>> = []

  constructor (offered: OfferedSegments, signal: AbortSignal) {
    this.#offered = offered
    this.#signal = signal
  }

  async serve ({ id, seals, segment, frames }: WantedPart): Promise<OfferedPart> {
    await this.#endAbandoned()

    return {
      id,
      ...NOTHING,
      ...seals == null ? {} : { seals: await this.#seals(seals) },
      ...segment == null ? {} : { segment: await this.#head(segment) },
      ...frames == null ? {} : { frames: await this.#frames(frames) }
    }
  }

  async close (): Promise<void> {
    this.#abandoned.push(...this.#copies.values())
    await this.#endAbandoned()
  }

  async #seals ({ from, limit }: SealsRequest): Promise<CertifiedSeal[]> {
    if (from >= this.#offered.to) {
      return []
    }
    for (const source of this.#offered.sources) {
      const seals = await source.seals(from, Math.min(limit, this.#offered.to - from), this.#signal)
      if (seals.length > 0) {
        let bytes = 0
        this.#reach('seals', from)
        return seals.filter(({ frameBytes }) => {
          const hasRoom = bytes < PART_BYTES
          bytes += frameBytes.length
          return hasRoom
        })
      }
    }

    return []
  }

  async #head (segment: SegmentId): Promise<OfferedPart['segment']> {
    const { openProof, certificate } = await this.#sealed(segment) ?? {}
    if (openProof == null || certificate == null) {
      return undefined
    }
    const { genesisBytes, sealFrame } = openProof
    const { descriptorBytes } = genesisBytes == null
      ? namedBySeal(this.#offered.stream, sealFrame!)!
      : decodeGenesis(genesisBytes)

    return { descriptorBytes, certificate, openProof }
  }

  async #frames ({ segment, from }: CopyRequest): Promise<Uint8Array> {
    const copy = this.#copies.get(`${segment} ${from}`) ??
      (await this.#sealed(segment))?.frames(from, this.#signal)[Symbol.asyncIterator]()
    this.#copies.delete(`${segment} ${from}`)
    const frames: Frame[] = []
    for (let bytes = 0; bytes < PART_BYTES;) {
      const next = await copy?.next()
      if (next == null || next.done === true) {
        break
      }
      frames.push(next.value)
      bytes += next.value.length
    }
    const end = frames.at(-1)?.end
    if (copy != null && end != null) {
      this.#copies.set(`${segment} ${end}`, copy)
      this.#reach(segment, end)
    }

    // Frames that are stored compressed are compressed again for the upload, so that the node also stores them
    // compressed.
    return concat(
      frames.map(({ bytes, codec }) =>
        (codec == null ? undefined : packFrames(bytes, { content: undefined, codec })?.bytes) ?? bytes
      )
    )
  }

  async #sealed (segment: SegmentId): Promise<SourceSegment | undefined> {
    for (const source of this.#offered.sources) {
      const found = await source.segment(segment, this.#signal)
      if (found?.certificate != null) {
        return found
      }
    }

    return undefined
  }

  #reach (what: SegmentId | 'seals', place: number): void {
    if (place > (this.#furthest.get(what) ?? -1)) {
      this.#furthest.set(what, place)
      this.progress++
    }
  }

  async #endAbandoned (): Promise<void> {
    for (const copy of this.#abandoned.splice(0)) {
      await copy.return?.()
    }
  }
}
