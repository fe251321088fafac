/** A stream in memory, on a real chain, whose shards have real keys: what proofs are made of. */
import {
  BlockKind,
  changesOf,
  encodeDescriptor,
  encodeGenesis,
  encodeProofBlock,
  encodeSeal,
  fillFrame,
  FrameBuilder,
  HashTree,
  hashToId,
  idToHash,
  leafEndAfter,
  leavesBelow,
  SealReason,
  streamIdOf,
  voteBytes
} from '../../src/chain/index.js'
import { genesis, rootOf, sign, signer } from './examples.js'
import { sealByRecovery } from '../../src/chain/log/seal-by-recovery.js'
import type { NumberedSalts } from '../salts.js'
import type {
  Certificate,
  CertifiedSeal,
  DescribedSegment,
  Descriptor,
  Frame,
  Proof,
  Settings,
  Shard,
  Signer
} from '../../src/chain/index.js'
import type { RecoveredSegment, RecoveryRequest } from '../../src/chain/log/seal-by-recovery.js'

export const shardsOf = (indexes: readonly number[]): Shard[] => indexes.map(index => {
  const { peerId, incarnation, zone } = signer(index)
  return { peerId, incarnation, zone }
})

/**
 * What a proof has of the blocks `[from, to)` and of those up to the next leaf, in a segment with these frames, and
 * others before it.
 */
export function runOf (
  frames: readonly Frame[],
  baseHeight: number,
  end: number,
  from: number,
  to: number
): Pick<Proof, 'prevHash' | 'blocksBytes' | 'path'> {
  const until = Math.min(leafEndAfter(Math.max(from, to - 1)), end)
  const tree = new HashTree()
  const blocks: Uint8Array[] = []
  let prevHash: Uint8Array | undefined
  for (const frame of frames.filter(({ height }) => height >= baseHeight && height < end)) {
    tree.append(frame.leaves!)
    for (const cursor = frame.cursor(); cursor.next();) {
      if (cursor.height >= from && cursor.height < until) {
        prevHash ??= Uint8Array.from(frame.hashBefore(cursor.index))
        blocks.push(encodeProofBlock(cursor, frame.kind === BlockKind.data && cursor.height < to))
      }
    }
  }

  return {
    prevHash: prevHash ?? Uint8Array.from(frames.at(-1)!.lastHash),
    blocksBytes: Buffer.concat(blocks),
    path: until < end ? tree.path(leavesBelow(until, baseHeight) - 1) : []
  }
}

/** Returns one of the test keys as a recovery key. */
export function keyOf (index: number): Signer {
  const { peerId, privateKey } = signer(index)

  return { peerId, sign: async bytes => await privateKey.sign(bytes) }
}

export class SignedStream {
  readonly genesisBytes: Uint8Array
  readonly stream: string
  readonly seals: CertifiedSeal[] = []
  readonly segments: DescribedSegment[]
  readonly frames: Frame[] = []
  /** the present segment's shards, as indexes of `signers` */
  signers = [0, 1, 2]
  epoch = 1
  #timestamp = 1_700_000_000_000_002

  constructor (
    capacity = 64 * 1024,
    recoveryKeys?: readonly string[],
    changes: Partial<Settings> = {},
    partition?: { readonly of: string, readonly signers: number[] }
  ) {
    const settings = { ...genesis.descriptor.settings, ...changes }
    const shards = partition == null ? genesis.descriptor.shards : shardsOf(this.signers = partition.signers)
    const descriptor = { ...genesis.descriptor, capacity, recoveryKeys, settings, shards }
    this.genesisBytes = encodeGenesis({ ...genesis, descriptor, partitionOf: partition?.of })
    this.stream = streamIdOf(this.genesisBytes)
    this.segments = [{
      stream: this.stream,
      segment: this.stream,
      descriptor,
      descriptorBytes: encodeDescriptor(descriptor)
    }]
  }

  get segment (): DescribedSegment {
    return this.segments[this.segments.length - 1] as DescribedSegment
  }

  get end (): number {
    return Math.max(this.frames.at(-1)?.end ?? 0, this.segment.descriptor.baseHeight)
  }

  append (texts: readonly string[], salts?: NumberedSalts): Frame {
    const builder = new FrameBuilder({ clock: salts })
    texts.forEach(text => builder.add(Buffer.from(text)))
    return this.#place(builder.finish())
  }

  /** A receipt of all there is, or up to a frame, by these of the segment's shards. */
  async receipt (
    by: readonly number[] = this.signers.slice(0, 2),
    change: Partial<Certificate> = {}
  ): Promise<Certificate> {
    const last = this.frames[this.frames.length - 1] as Frame
    const claim = {
      stream: this.stream,
      segment: this.segment.segment,
      epoch: this.epoch,
      end: last.end,
      hash: Buffer.from(last.lastHash),
      root: rootOf(this.frames.filter(({ height }) => height >= this.segment.descriptor.baseHeight)),
      ...change
    }
    return { ...claim, signatures: await Promise.all(by.map(async index => sign(signer(index), claim))) }
  }

  /**
   * Seals the segment and goes on on other shards; `undefined` ends the stream. `suffix` has further fields, and
   * `change` returns those of the successor, given the seal's time.
   */
  async seal (
    next: readonly number[] | undefined,
    by?: readonly number[],
    suffix: readonly number[] = [],
    change?: (time: number) => Partial<Descriptor>
  ): Promise<CertifiedSeal> {
    const { segment, descriptor } = this.segment
    const successor: Descriptor | undefined = next == null
      ? undefined
      : {
        ...descriptor,
        streamId: this.stream,
        predecessor: segment,
        number: descriptor.number + 1,
        baseHeight: this.end + 1,
        baseTimestamp: this.#timestamp,
        firstEpoch: this.epoch + 1,
        shards: shardsOf(next),
        ...change?.(this.#timestamp)
      }
    const successorBytes = successor == null ? undefined : encodeDescriptor(successor)
    const builder = new FrameBuilder({ kind: BlockKind.seal })
    const draft = { reason: successor == null ? SealReason.locked : SealReason.full, successor, successorBytes }
    const voters = changesOf(this.segment, draft).length === 0 ? [] : this.signers.map(signer)
    const votes = await Promise.all(voters.map(async ({ peerId, incarnation, privateKey }) => ({
      peerId,
      incarnation,
      signature: await privateKey.sign(voteBytes(segment, draft, incarnation))
    })))
    builder.add(Uint8Array.of(...encodeSeal({ ...draft, votes }), ...suffix))
    const frame = this.#place(builder.finish())
    const seal = { frameBytes: Uint8Array.from(frame.bytes), certificate: await this.receipt(by) }

    this.seals.push(seal)
    if (successor != null && successorBytes != null && next != null) {
      this.segments.push({
        stream: this.stream,
        segment: hashToId(frame.lastHash),
        descriptor: successor,
        descriptorBytes: successorBytes
      })
      this.signers = [...next]
      this.epoch++
    }

    return seal
  }

  /** Returns the request that recovers the present segment with all its frames, signed by key 4. */
  recoveryRequest (change: Partial<RecoveryRequest> = {}): RecoveryRequest {
    const { baseHeight, capacity } = this.segment.descriptor

    return {
      segment: this.segment,
      createdAt: genesis.createdAt,
      producers: [],
      frames: this.frames.filter(({ height }) => height >= baseHeight),
      successor: { shards: shardsOf(this.signers), master: 0, capacity },
      now: this.#timestamp + 1_000_000,
      signer: keyOf(4),
      ...change
    }
  }

  /** Ends the present segment by a recovery, and continues on the same shards. */
  async recover (change: Partial<RecoveryRequest> = {}): Promise<RecoveredSegment> {
    const recovered = await sealByRecovery(this.recoveryRequest(change))
    this.frames.push(...recovered.frames)
    this.seals.push(recovered.seal)
    this.segments.push(recovered.successor)
    this.epoch = recovered.successor.descriptor.firstEpoch
    this.#timestamp = recovered.recovery.timestamp

    return recovered
  }

  /** A proof of blocks of one segment. */
  async proof (from: number, to: number, change: Partial<Proof> = {}): Promise<Proof> {
    const index = this.segments.findLastIndex(({ descriptor }) => descriptor.baseHeight <= from)
    const receipt = change.receipt ??
      (index === this.segments.length - 1 ? await this.receipt() : this.seals[index]!.certificate)

    return {
      genesisBytes: this.genesisBytes,
      seals: this.seals.slice(0, index),
      receipt,
      ...receipt.recovered === true ? { recoveryFrame: this.seals[index]!.frameBytes } : {},
      from,
      to,
      ...runOf(this.frames, this.segments[index]!.descriptor.baseHeight, receipt.end, from, to),
      ...change
    }
  }

  #place (frame: Frame): Frame {
    const prevHash = Buffer.from(this.frames.at(-1)?.lastHash ?? idToHash(this.stream))
    fillFrame(frame, { height: this.end, timestamp: this.#timestamp++, prevHash })
    this.frames.push(frame)
    return frame
  }
}
