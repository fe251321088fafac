/**
 * Verifies the hash chain of the data that nodes send. It checks the hashes within each frame, the link to the previous
 * frame, and after a seal that the next segment is the one that the seal names.
 *
 * This detects damage, but not forgery, because a malicious node could recompute all hashes. `Confirmation` detects
 * forgery.
 */
import {
  BlockKind,
  bytesEqual,
  concat,
  decodeDescriptor,
  decodeGenesis,
  decodeSeal,
  follows,
  hashToId,
  idToHash,
  parseFrame,
  restOfFrame,
  streamIdOf,
  verifyFrame,
  verifyReadFrame
} from '../../chain/index.js'
import { BrokenChainError } from '../../base/errors.js'
import type { Descriptor, Frame, Height, Seal, SegmentId, StreamId, Timestamp } from '../../chain/index.js'
import type { ReadEvent } from '../../protocols/read/service.js'
import type { VerifiedBatch } from './stream-record.js'

export type SegmentEvent = Extract<ReadEvent, { type: 'segment' }>
export type FramesEvent = Extract<ReadEvent, { type: 'frames' }>

/** The end of the verified chain. */
export interface ChainEnd {
  readonly height: Height
  readonly hash: Uint8Array
  readonly timestamp: Timestamp
}

/**
 * What the reader knows about the block at which a read begins. That block is checked against these values, because the
 * reader has no earlier block whose hash it could compare with the block's `prevHash`.
 */
export interface FirstBlock {
  readonly height: Height
  readonly hash?: Uint8Array
  /**
   * For a read by time: the node must begin with a block that is older than this time. That shows that the node hasn't
   * left out any of the requested blocks.
   */
  readonly time?: Timestamp
}

export interface SealedBy {
  readonly seal: Seal
  /** id of the next segment: the seal block's hash */
  readonly next: SegmentId
  /** the frame with the seal; aliases the received bytes */
  readonly frame: Frame
}

export class ChainVerifier {
  readonly #stream: StreamId
  readonly #genesisDescriptor: Uint8Array | undefined
  #segment: SegmentId | undefined
  #number = 0
  #descriptor: Descriptor | undefined
  #descriptorBytes: Uint8Array | undefined
  #end: ChainEnd | undefined
  #sealedBy: SealedBy | undefined
  #hasProducers = false
  #lastData: Height | undefined

  /** @throws {BrokenChainError} if the genesis doesn't match the stream's id */
  constructor (stream: StreamId, genesisBytes?: Uint8Array) {
    this.#stream = stream
    if (genesisBytes != null) {
      if (streamIdOf(genesisBytes) !== stream) {
        throw new BrokenChainError(`the genesis is not that of ${stream}`, 0)
      }
      this.#genesisDescriptor = decodeGenesis(genesisBytes).descriptorBytes
    }
  }

  /** the current segment, once it is known */
  get segment (): SegmentId | undefined {
    return this.#segment
  }

  get number (): number {
    return this.#number
  }

  /**
   * the segment's descriptor; verified if the segment was reached by a seal, or is the stream's first one and the
   * genesis is known
   */
  get descriptor (): Descriptor | undefined {
    return this.#descriptor
  }

  /** the current segment's encoded descriptor, as it was committed */
  get descriptorBytes (): Uint8Array | undefined {
    return this.#descriptorBytes
  }

  /** height of the block after the last verified one; undefined before the first one */
  get end (): Height | undefined {
    return this.#end?.height
  }

  /** the end of the verified chain, which the next frame must continue; undefined before the first block */
  get last (): ChainEnd | undefined {
    return this.#end
  }

  /** height of the last verified data block; undefined if there is none */
  get lastData (): Height | undefined {
    return this.#lastData
  }

  /** set once the segment's seal has been verified */
  get sealedBy (): SealedBy | undefined {
    return this.#sealedBy
  }

  /**
   * Handles a node's announcement of the segment that it sends. Returns the segment's descriptor.
   *
   * @throws {BrokenChainError} if it isn't the requested segment, or contradicts the previous seal
   */
  begin (event: SegmentEvent): Descriptor {
    const at = event.height
    if (this.#segment != null && event.segment !== this.#segment) {
      throw new BrokenChainError(`segment ${event.segment} was sent instead of ${this.#segment}`, at)
    }
    if (this.#end != null && event.height !== this.#end.height) {
      throw new BrokenChainError(`the read goes on at ${event.height}, not at ${this.#end.height}`, at)
    }

    const expected = this.#descriptorBytes ?? (event.segment === this.#stream ? this.#genesisDescriptor : undefined)
    if (expected != null && !bytesEqual(expected, event.descriptorBytes)) {
      throw new BrokenChainError(`the descriptor of segment ${event.segment} does not match the chain`, at)
    }

    const descriptor = decodeDescriptor(event.descriptorBytes)
    if (
      descriptor.number !== event.number || (descriptor.streamId ?? this.#stream) !== this.#stream ||
      event.height < descriptor.baseHeight
    ) {
      throw new BrokenChainError(`the descriptor of segment ${event.segment} doesn't describe it`, at)
    }
    if ((descriptor.number === 0) !== (event.segment === this.#stream)) {
      throw new BrokenChainError(`segment ${event.segment} can't be number ${descriptor.number} of ${this.#stream}`, at)
    }

    this.#segment = event.segment
    this.#number = event.number
    this.#descriptor = descriptor
    this.#descriptorBytes = event.descriptorBytes

    return descriptor
  }

  /**
   * Removes the blocks that are already verified from the first frames that a node sends. This happens if the previous
   * node's answer ended in the middle of this node's frame.
   *
   * @throws {BrokenChainError} if the first frame can't be parsed
   */
  withoutVerified (event: FramesEvent): FramesEvent {
    const { end } = this
    const frame = end == null ? undefined : event.ahead?.frames[0] ?? parsedAt(event.bytes, end)
    if (end == null || frame == null || frame.height >= end || frame.end <= end || !verifyFrame(frame)) {
      return event
    }
    const bytes = concat([restOfFrame(frame, end).bytes, event.bytes.subarray(frame.length)])

    return { ...event, bytes, ahead: undefined }
  }

  /**
   * Parses and verifies consecutive frames, which alias `bytes`. If a frame is invalid, it returns the valid frames
   * before it, together with the error.
   *
   * @param parsed - the frames at the start of `bytes` that are already parsed
   */
  take (
    bytes: Uint8Array,
    first: FirstBlock,
    parsed: readonly Frame[] = []
  ): { readonly frames: Frame[], readonly error?: Error } {
    const frames: Frame[] = []

    try {
      for (let at = 0; at < bytes.length;) {
        const frame = parsed[frames.length] ??
          parsedAt(at === 0 ? bytes : bytes.subarray(at), this.#end?.height ?? this.#descriptor?.baseHeight ?? 0)
        this.#check(frame, first)
        this.#accept(frame)
        frames.push(frame)
        at += frame.length
      }
    } catch (err) {
      return { frames, error: err as Error }
    }

    return { frames }
  }

  /**
   * Forgets what a node has announced about the segment, unless a block was verified already. Call this when that node
   * has failed, because its announcement may have been false.
   */
  forget (): void {
    if (this.#end == null) {
      this.#segment = undefined
      this.#descriptor = undefined
      this.#descriptorBytes = undefined
    }
  }

  /** Continues after a batch that another verifier has checked. Returns false if the stream is locked there. */
  goOn ({ segment, number, descriptorBytes, frames }: VerifiedBatch): boolean {
    this.#segment = segment
    this.#number = number
    this.#descriptor = descriptorBytes == null ? undefined : decodeDescriptor(descriptorBytes)
    this.#descriptorBytes = descriptorBytes
    const data = frames.findLast(({ kind }) => kind === BlockKind.data)
    this.#lastData = data == null ? undefined : data.end - 1
    this.#accept(frames.at(-1)!)

    return this.#sealedBy == null || this.enterNext()
  }

  /** Continues with the segment that the seal names. Returns false if the stream is locked here. */
  enterNext (): boolean {
    const sealedBy = this.#sealedBy
    const { successor, successorBytes } = sealedBy?.seal ?? {}
    if (sealedBy == null || successor == null) {
      return false
    }

    this.#segment = sealedBy.next
    this.#number = successor.number
    this.#descriptor = successor
    this.#descriptorBytes = successorBytes
    this.#end = { ...endOf(sealedBy.frame), height: successor.baseHeight }
    this.#sealedBy = undefined
    this.#hasProducers = false

    return true
  }

  #check (frame: Frame, first: FirstBlock): void {
    const { height } = frame
    const broken = (reason: string): BrokenChainError => new BrokenChainError(reason, height)
    const segment = this.#segment
    const descriptor = this.#descriptor
    if (segment == null || descriptor == null) {
      throw broken('batches came before their segment')
    }
    if (this.#sealedBy != null) {
      throw broken('a record comes after the seal')
    }
    if (this.#hasProducers && frame.kind !== BlockKind.producers && frame.kind !== BlockKind.seal) {
      throw broken('data comes after the table of producers')
    }

    const end = this.#end ?? (height === descriptor.baseHeight
      ? { height, hash: idToHash(segment), timestamp: descriptor.baseTimestamp }
      : undefined)
    const reason = end == null ? undefined : follows(frame, end.height, end.hash, end.timestamp)
    if (reason != null) {
      throw broken(reason)
    }
    if (end == null && frame.timestamp < descriptor.baseTimestamp) {
      throw broken(`time ${frame.timestamp} is before that of its segment`)
    }
    if (!verifyReadFrame(frame)) {
      throw broken('the hashes of the records do not match the batch')
    }
    if (this.#end == null) {
      if (first.height < height || first.height >= frame.end) {
        throw broken(`height ${first.height} is not in the first batch`)
      }
      if (first.hash != null && !bytesEqual(frame.hashOf(first.height - height), first.hash)) {
        throw broken('the record has another hash than its token')
      }
      if (first.time != null && frame.timestamp >= first.time) {
        throw broken(`the read begins at time ${frame.timestamp}, not before the ${first.time} asked for`)
      }
    }
  }

  #accept (frame: Frame): void {
    if (frame.kind === BlockKind.seal) {
      this.#acceptSeal(frame)
    }

    this.#hasProducers ||= frame.kind === BlockKind.producers
    this.#lastData = frame.kind === BlockKind.data ? frame.end - 1 : this.#lastData
    this.#end = endOf(frame)
  }

  #acceptSeal (frame: Frame): void {
    const data = frame.data().next().value
    if (frame.count !== 1 || data == null) {
      throw new BrokenChainError('a seal is not alone in its batch', frame.height)
    }

    const seal = decodeSeal(data)
    const { successor } = seal
    if (
      successor != null && (
        successor.streamId !== this.#stream || successor.predecessor !== this.#segment ||
        successor.number !== this.#number + 1 ||
        (seal.recovery == null ? successor.baseHeight !== frame.end : successor.baseHeight <= frame.end)
      )
    ) {
      throw new BrokenChainError("the seal's successor doesn't follow on its segment", frame.height)
    }
    this.#sealedBy = { seal, next: hashToId(frame.lastHash), frame }
  }
}

export function endOf ({ end, lastHash, timestamp }: Frame): ChainEnd {
  return { height: end, hash: lastHash, timestamp }
}

/** Parses the first frame in `bytes`. @throws {BrokenChainError} naming the height at which it was expected */
export function parsedAt (bytes: Uint8Array, height: Height): Frame {
  try {
    return parseFrame(bytes)
  } catch (err) {
    throw new BrokenChainError((err as Error).message, height)
  }
}
