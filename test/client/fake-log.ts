/** An honest log in memory: real frames on a real chain, with seals, as a cluster's shards would all have it. */
import {
  anchorBlocksOf,
  anchorEndOf,
  BlockKind,
  bytesEqual,
  decodeSeal,
  encodeDescriptor,
  encodeGenesis,
  encodeSeal,
  fillFrame,
  FrameBuilder,
  hashToId,
  idToHash,
  majority,
  SaltCollector,
  SealReason,
  streamIdOf
} from '../../src/chain/index.js'
import {
  ProducerForgottenError,
  SequenceGapError,
  StreamLockedError,
  TailMismatchError
} from '../../src/base/errors.js'
import { rootOf } from '../chain/examples.js'
import { runOf } from '../chain/signed-stream.js'
import { fakePeerId, fakeReceipt, fakeSigner, fakeVoted } from './fake-keys.js'
import { sealByRecovery } from '../../src/chain/log/seal-by-recovery.js'
import type {
  Anchor,
  Certificate,
  Descriptor,
  Frame,
  Height,
  Receipt,
  Recovery,
  SegmentId,
  Settings,
  Shard,
  StreamId
} from '../../src/chain/index.js'
import type { AppendAck, AppendRequest } from '../../src/protocols/append/service.js'
import type { SegmentInfo } from '../../src/protocols/directory/service.js'

export interface FakeSegment {
  readonly id: SegmentId
  readonly descriptor: Descriptor
  readonly descriptorBytes: Uint8Array
  readonly frames: Frame[]
  sealed: boolean
  /** of the seal, once there is one */
  certificate?: Certificate
}

interface Producer {
  last: number
  /** acks by the sequence before the frame's first */
  readonly acks: Map<number, AppendAck>
}

export const RECOVERY_KEY = fakePeerId('recovery key')

export class FakeLog {
  readonly stream: StreamId
  readonly genesisBytes: Uint8Array
  readonly settings: Settings
  readonly segments: FakeSegment[] = []
  locked = false
  /** counts frames that were written, repeats left out */
  writes = 0
  clock = 1_700_000_000_000_000
  #forgottenBelow = 0
  readonly #producers = new Map<string, Producer>()
  readonly #waiters = new Set<() => void>()

  constructor (settings: Settings, shards: readonly Shard[], nonce: string, creator: string) {
    const descriptor: Descriptor = {
      number: 0,
      baseHeight: 0,
      baseTimestamp: this.clock,
      firstEpoch: 1,
      capacity: settings.segmentBytes,
      shards,
      master: 0,
      settings,
      recoveryKeys: [RECOVERY_KEY]
    }
    this.settings = settings
    this.genesisBytes = encodeGenesis({ descriptor, creator, nonce, createdAt: this.clock })
    this.stream = streamIdOf(this.genesisBytes)
    this.segments.push({
      id: this.stream,
      descriptor,
      descriptorBytes: encodeDescriptor(descriptor),
      frames: [],
      sealed: false
    })
  }

  get tail (): FakeSegment {
    return this.segments[this.segments.length - 1] as FakeSegment
  }

  get end (): Height {
    return endOf(this.tail)
  }

  get data (): Buffer[] {
    return this.segments.flatMap(segment => segment.frames).filter(frame => frame.kind === BlockKind.data).flatMap(
      frame => [...frame.data()].map(data => Buffer.from(data))
    )
  }

  get lastData (): Uint8Array | undefined {
    return this.segments.flatMap(segment => segment.frames).filter(frame => frame.kind === BlockKind.data).at(-1)
      ?.lastHash
  }

  info (segment: FakeSegment): SegmentInfo {
    const { baseHeight, baseTimestamp, number, shards } = segment.descriptor

    return { segment: segment.id, number, baseHeight, baseTimestamp, shards, sealed: segment.sealed }
  }

  append (request: AppendRequest): AppendAck {
    const ack = { ...this.#append(request), segmentNumber: this.tail.descriptor.number }
    if (request.proof !== true) {
      return ack
    }

    const segment = this.segments.find(({ id }) => id === ack.segment)!
    const receipt = this.receipt(segment, {}, request.ack === 'all')

    return { ...ack, receipt, anchor: anchorIn({ ...segment, certificate: receipt }, ack.height + request.frame.count) }
  }

  #append ({ frame, follows, mayBeFrom, expectTail }: AppendRequest): AppendAck {
    const id = Buffer.from(frame.producer).toString('hex')
    const producer = this.#producers.get(id) ?? { last: 0, acks: new Map() }
    const repeat = producer.acks.get(frame.sequence - 1)
    if (repeat != null) {
      const stored = this.segments.flatMap(({ frames }) => frames).find(({ height }) => height === repeat.height)!
      const salts = new SaltCollector()
      for (const cursor = stored.cursor(); cursor.next();) {
        salts.add(cursor)
      }
      return { ...repeat, isRepeat: true, stored: salts.finish() }
    }
    if (this.locked) {
      throw new StreamLockedError(this.stream)
    }
    if (producer.last === 0 && (follows !== 0 || (mayBeFrom ?? Infinity) < this.#forgottenBelow)) {
      throw new ProducerForgottenError(id)
    }
    this.#producers.set(id, producer)
    if (follows !== producer.last || (!frame.sequences && frame.sequence !== follows + 1)) {
      throw new SequenceGapError(producer.last + 1, frame.sequence)
    }
    if (expectTail != null) {
      const tail = this.lastData
      const matches = expectTail === 'empty' ? tail == null : tail != null && bytesEqual(tail, expectTail)
      if (!matches) {
        throw new TailMismatchError(
          expectTail === 'empty' ? '' : hashToId(expectTail),
          tail == null ? '' : hashToId(tail)
        )
      }
    }

    const ack = this.#place(frame)
    producer.last = frame.lastSequence
    producer.acks.set(frame.sequence - 1, ack)
    this.writes++

    return ack
  }

  /** As if more producers had written since than a master remembers. */
  forgetProducers (): void {
    this.#forgottenBelow = this.end
    this.#producers.clear()
  }

  /** What a majority of a segment's shards, or each of them, signed of all that is in it. */
  receipt (segment = this.tail, change: Partial<Certificate> = {}, isByAll = false): Receipt {
    const { id, descriptor: { shards, firstEpoch }, frames } = segment
    const hash = Buffer.from(frames.at(-1)?.lastHash ?? idToHash(id))

    return fakeReceipt({
      stream: this.stream,
      segment: id,
      epoch: firstEpoch,
      end: endOf(segment),
      hash,
      root: rootOf(frames),
      ...change
    }, isByAll ? shards : shards.slice(0, majority(shards.length)))
  }

  /** Appends a frame of data, of no producer. */
  put (blocks: readonly Uint8Array[]): void {
    this.#put(BlockKind.data, blocks)
  }

  /** Appends a control frame's block, as a master would. */
  control (kind: BlockKind, data: Uint8Array): void {
    this.#put(kind, [data])
  }

  /** Seals the open segment and opens the next one on these shards; without, locks the stream. */
  seal (shards?: readonly Shard[], change: Partial<Descriptor> = {}): void {
    const { tail } = this
    const successor: Descriptor | undefined = shards == null
      ? undefined
      : {
        ...tail.descriptor,
        streamId: this.stream,
        number: tail.descriptor.number + 1,
        predecessor: tail.id,
        baseHeight: this.end + 1,
        baseBytes: tail.frames.reduce((sum, { length }) => sum + length, tail.descriptor.baseBytes ?? 0),
        baseTimestamp: this.clock,
        firstEpoch: tail.descriptor.firstEpoch + 1,
        shards,
        ...change
      }
    const successorBytes = successor == null ? undefined : encodeDescriptor(successor)
    const reason = successor == null ? SealReason.locked : SealReason.full
    const sealed = { segment: tail.id, descriptor: tail.descriptor }
    this.control(BlockKind.seal, encodeSeal(fakeVoted(sealed, { reason, successor, successorBytes })))
    tail.sealed = true

    const seal = tail.frames.at(-1) as Frame
    tail.certificate = this.receipt(tail)
    const decoded = decodeSeal([...seal.data()][0] as Uint8Array)
    if (decoded.successor == null || decoded.successorBytes == null) {
      this.locked = true
    } else {
      this.segments.push({
        id: hashToId(seal.lastHash),
        descriptor: decoded.successor,
        descriptorBytes: decoded.successorBytes,
        frames: [],
        sealed: false
      })
    }
    this.wake()
  }

  /**
   * Cuts off all blocks from a height on, which must be between two frames, and continues after a recovery.
   *
   * @param receipt - of the shards, for the seal
   */
  async recover (cut: Height, receipt?: Receipt, key = RECOVERY_KEY): Promise<Recovery> {
    const index = this.segments.findLastIndex(({ descriptor }) => descriptor.baseHeight <= cut)
    const { id, descriptor, descriptorBytes, frames } = this.segments[index]!
    const kept = frames.filter(({ end }) => end <= cut)
    const { recovery, frames: added, seal: { certificate }, successor } = await sealByRecovery({
      segment: { stream: this.stream, segment: id, descriptor },
      createdAt: this.segments[0]!.descriptor.baseTimestamp,
      producers: [],
      frames: kept,
      receipt,
      successor: descriptor,
      now: this.clock += 1_000_000,
      signer: fakeSigner(key),
      isNewKey: true
    })
    this.segments.splice(
      index,
      Infinity,
      { id, descriptor, descriptorBytes, frames: [...kept, ...added], sealed: true, certificate },
      {
        id: successor.segment,
        descriptor: successor.descriptor,
        descriptorBytes: successor.descriptorBytes,
        frames: [],
        sealed: false
      }
    )
    const remaining = this.segments.flatMap(segment => segment.frames)
    for (const [name, producer] of this.#producers) {
      const own = remaining.filter(frame => Buffer.from(frame.producer).toString('hex') === name)
      producer.last = own.at(-1)?.lastSequence ?? 0
      producer.acks.forEach(({ height }, before) => height >= cut && producer.acks.delete(before))
    }
    this.wake()

    return recovery
  }

  /** Resolves when something has been appended, or the signal is aborted. */
  async changed (signal: AbortSignal): Promise<void> {
    await new Promise<void>(resolve => {
      const done = (): void => {
        this.#waiters.delete(done)
        signal.removeEventListener('abort', done)
        resolve()
      }
      this.#waiters.add(done)
      signal.addEventListener('abort', done)
    })
  }

  /** Wakes the readers that wait for more. */
  wake (): void {
    for (const wake of [...this.#waiters]) {
      wake()
    }
  }

  #put (kind: BlockKind, blocks: readonly Uint8Array[]): void {
    const builder = new FrameBuilder({ kind })
    blocks.forEach(data => {
      builder.add(data)
    })
    this.#place(builder.finish())
  }

  #place (frame: Frame): AppendAck {
    const { tail } = this
    const prevHash = Buffer.from(tail.frames.at(-1)?.lastHash ?? idToHash(tail.id))
    const place = { height: this.end, timestamp: this.clock++, prevHash }
    fillFrame(frame, place)
    tail.frames.push(frame)
    this.wake()

    return { segment: tail.id, ...place, lastHash: Buffer.from(frame.lastHash) }
  }
}

export function endOf (segment: FakeSegment): Height {
  return segment.frames.at(-1)?.end ?? segment.descriptor.baseHeight
}

export function anchorIn ({ frames, descriptor, certificate }: FakeSegment, end: Height): Anchor {
  return {
    blocksBytes: anchorBlocksOf(frames.filter(({ height }) => height >= end), anchorEndOf(end, certificate!)),
    path: runOf(frames, descriptor.baseHeight, certificate!.end, end - 1, end).path
  }
}
