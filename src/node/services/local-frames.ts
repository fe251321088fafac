/**
 * Reads a stream for a component of this node, such as the Kafka gateway. It uses the node's own disk where possible,
 * and otherwise reads from other nodes like a client.
 */
import { NotAllowedError, ProtocolError } from '../../base/errors.js'
import { BlockKind, decodeSealFrame, follows, Frame, headersOf, lastFrameOf } from '../../chain/index.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import { SurvivorBatch } from '../../client/read/survivor-batch.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Height, Pack, StreamId } from '../../chain/index.js'
import type { CoreClient } from '../../client/core-client.js'
import type { LocalReadOptions, NodeReadService } from './read-service.js'

/** how long a read on this node waits for new blocks once it has reached the stream's end, in ms */
const FOLLOW_WAIT_MS = 60_000

export interface LocalReaders {
  /** the node's own client */
  readonly client: CoreClient
  /** `read` reads from this node's own disk, or from the archive */
  readonly services: { readonly read: Pick<NodeReadService, 'read'> }
}

export interface LocalFramesOptions extends Pick<LocalReadOptions, 'archiveWaitMs' | 'roomBytes'> {
  readonly from: Height
  /** @default the read follows the stream until it is locked */
  readonly until?: Height
  /**
   * the peer whose permissions apply. The caller has to count what it sends to that peer, and to apply its quota
   * @default none: the node reads on its own behalf
   */
  readonly reader?: string
  /**
   * whether data from this node's disk is yielded as it is stored, in the field `stored`. That avoids creating an
   * object for each frame
   * @default false
   */
  readonly asStored?: boolean
  /**
   * returns true for a local error that should be thrown, instead of trying other nodes
   * @default only if the reader lacks the permission
   */
  readonly isFinal?: (err: unknown) => boolean
  readonly signal: AbortSignal
}

export interface FramesPart {
  readonly frames: readonly Frame[]
  /** with `asStored`, in place of `frames`: packs and frames, or the bytes of frames. Their checksums were checked */
  readonly stored?: ReadonlyArray<Pack | Frame> | Uint8Array
  /** the height at which the read continues after this part */
  readonly next: Height
  /** height up to which the segment is known to be committed */
  readonly commitEnd: Height
  /** the descriptor of the segment */
  readonly descriptorBytes?: Uint8Array | undefined
  /** set in the compacted part of a stream, which has no frames: the records that have survived */
  readonly survivors?: SurvivorBatch
}

/**
 * Yields frames from this node's own disk. They were verified when they were stored, so this only checks that each
 * frame continues the hash chain of the frame before it. Segments that are missing or damaged here are read from other
 * nodes.
 */
export async function* localFrames (
  { client, services: { read } }: LocalReaders,
  stream: StreamId,
  { from, until, reader, asStored, archiveWaitMs, roomBytes, isFinal, signal }: LocalFramesOptions
): AsyncGenerator<FramesPart, void, undefined> {
  const follow = until == null
  const options = { archiveWaitMs, roomBytes, isCounted: reader == null }
  let at = from
  let last: Frame | undefined
  while (at < (until ?? Infinity) && !isEnd(last)) {
    const before = at
    let isAtTail = false
    let descriptorBytes: Uint8Array | undefined
    try {
      const range = { from: { type: 'height', height: at }, until, limit: 0 } as const
      const request = { stream, ...range, waitMs: follow ? FOLLOW_WAIT_MS : 0, fresh: false, packs: asStored }
      for await (const event of read.read(request, reader ?? client.peerId, signal, options)) {
        if (event.type === 'segment') {
          descriptorBytes = event.descriptorBytes
        } else if (event.type === 'frames' && asStored === true) {
          const part = event.parts?.at(-1) ?? lastFrameOf(event.bytes)
          last = part instanceof Frame ? part : undefined
          at = last == null ? part.end : heightAfter(last)
          yield {
            frames: [],
            stored: event.parts ?? event.bytes,
            next: at,
            commitEnd: event.commitEnd,
            descriptorBytes
          }
        } else if (event.type === 'frames') {
          const frames = [...headersOf(event.bytes)]
          last = frames.reduce(checkFollows, last)!
          at = heightAfter(last)
          yield { frames, next: at, commitEnd: event.commitEnd, descriptorBytes }
        }
        isAtTail = follow && event.type === 'end' && event.reason === 'timeout'
      }
    } catch (err) {
      signal.throwIfAborted()
      if ((reader != null && err instanceof NotAllowedError) || isFinal?.(err) === true) {
        throw err
      }
    }
    if (at > before || isAtTail) {
      continue
    }
    const handle = await client.openPartition(stream, { signal })
    for await (const batch of handle.batches(onlyGiven({ from: at, until, follow, horizon: ANY_HORIZON, signal }))) {
      const part = batch instanceof SurvivorBatch
        ? { frames: [], commitEnd: batch.horizon, survivors: batch }
        : { frames: batch.frames.filter(({ end }) => end > at), commitEnd: batch.commitEnd }
      last = part.frames.at(-1)
      at = last == null ? Math.max(at, batch.to) : heightAfter(last)
      yield { ...part, next: at, descriptorBytes: batch.descriptorBytes }
      if (last?.kind === BlockKind.seal) {
        break // This node may have the next segment, so try its own disk again.
      }
    }
    if (at === before) {
      return // The stream has ended.
    }
  }
}

/**
 * Returns the height of the block that follows a frame. After the seal of a recovery, that height is beyond the heights
 * that the recovery has skipped.
 */
export function heightAfter (frame: Frame): Height {
  return frame.kind === BlockKind.seal
    ? decodeSealFrame(frame).successor?.baseHeight ?? frame.end
    : frame.end
}

/** Returns the frame. @throws {ProtocolError} unless it continues the hash chain of the frame `last` */
function checkFollows (last: Frame | undefined, frame: Frame): Frame {
  const reason = last == null ? undefined : follows(frame, heightAfter(last), last.lastHash, last.timestamp)
  if (reason != null) {
    throw new ProtocolError(`the batch at height ${frame.height}: ${reason}`)
  }

  return frame
}

/** Returns true if the stream is locked with this frame. */
function isEnd (frame: Frame | undefined): boolean {
  return frame?.kind === BlockKind.seal && decodeSealFrame(frame).successor == null
}
