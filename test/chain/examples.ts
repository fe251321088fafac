/** Values that tests of the chain share: the same in every run, keys and signatures too. */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { NumberedSalts } from '../salts.js'
import {
  BlockKind,
  claimBytes,
  fillFrame,
  Frame,
  FrameBuilder,
  HashTree,
  hashToId,
  sha256
} from '../../src/chain/index.js'
import type {
  Descriptor,
  DurableClaim,
  FrameBuilderOptions,
  Genesis,
  Settings,
  Shard,
  ShardSignature
} from '../../src/chain/index.js'
import type { PrivateKey } from '@libp2p/interface'

export { verifySignature } from '../../src/transport/signatures.js'

export interface Signer extends Shard {
  readonly privateKey: PrivateKey
}

const NAMES = ['amber', 'birch', 'cedar', 'delta', 'ember']

/** Shards with keys, each from a seed of its own. */
export const signers: readonly Signer[] = await Promise.all(NAMES.map(async (name, index) => {
  const privateKey = await generateKeyPairFromSeed('Ed25519', sha256(Buffer.from(`catenary test key ${name}`)))

  return {
    privateKey,
    peerId: peerIdFromPrivateKey(privateKey).toString(),
    incarnation: Buffer.alloc(16, index + 1).toString('hex'),
    zone: `zone-${index}`
  }
}))

export function signer (index: number): Signer {
  const found = signers[index]
  if (found == null) {
    throw new RangeError(`there is no signer ${index}`)
  }

  return found
}

export const shards: readonly Shard[] = signers.slice(0, 3).map(({ peerId, incarnation, zone }) => ({
  peerId,
  incarnation,
  zone
}))

export const settings: Settings = {
  name: 'orders',
  replication: 3,
  segmentBytes: 64 * 1024 * 1024,
  batchBytesMax: 1024 * 1024,
  durability: 'sync',
  writers: ['*'],
  readers: ['*'],
  admins: [signer(0).peerId]
}

export const firstDescriptor: Descriptor = {
  number: 0,
  baseHeight: 0,
  baseTimestamp: 1_700_000_000_000_000,
  firstEpoch: 1,
  capacity: 64 * 1024 * 1024,
  shards,
  master: 0,
  settings
}

export const genesis: Omit<Genesis, 'descriptorBytes'> = {
  descriptor: firstDescriptor,
  creator: signer(4).peerId,
  nonce: '000102030405060708090a0b0c0d0e0f',
  createdAt: 1_700_000_000_000_001
}

export const laterDescriptor: Descriptor = {
  streamId: hashToId(sha256(Buffer.from('a stream'))),
  number: 7,
  predecessor: hashToId(sha256(Buffer.from('a segment'))),
  baseHeight: 5_000_000_000,
  baseTimestamp: 1_700_000_100_000_000,
  firstEpoch: 12,
  capacity: 1024 * 1024,
  shards,
  master: 2,
  settings: {
    ...settings,
    durability: 'interval',
    segmentBytes: 1024 * 1024,
    batchBytesMax: 100_000,
    writers: [signer(0).peerId, signer(1).peerId],
    retention: { bytes: 10_000_000_000, ageMs: 86_400_000, segments: 3 }
  },
  firstKept: { number: 2, id: hashToId(sha256(Buffer.from('a kept segment'))), height: 4_000 }
}

export const claim: DurableClaim = {
  stream: hashToId(sha256(Buffer.from('a stream'))),
  segment: hashToId(sha256(Buffer.from('a segment'))),
  epoch: 12,
  end: 5_000_000_003,
  hash: sha256(Buffer.from('a block')),
  root: sha256(Buffer.from('a root'))
}

export async function sign (
  by: Signer,
  signed: DurableClaim = claim,
  incarnation = by.incarnation
): Promise<ShardSignature> {
  return { peerId: by.peerId, incarnation, signature: await by.privateKey.sign(claimBytes(signed, incarnation)) }
}

/** The root that shards sign with the last of these frames: all of a segment, filled or verified. */
export function rootOf (frames: readonly Frame[]): Uint8Array {
  const tree = new HashTree()
  frames.forEach(({ leaves }) => {
    tree.append(leaves!)
  })

  return tree.root()
}

export const place = {
  height: 5_000_000_000,
  timestamp: 1_700_000_100_000_000,
  prevHash: sha256(Buffer.from('a segment'))
}
export const producer = Buffer.from('f0e0d0c0b0a090807060504030201000', 'hex')

export function unplacedFrame (
  blocks: readonly (Uint8Array | readonly [Uint8Array, number])[],
  options?: FrameBuilderOptions
): Frame {
  const [builder, salts] = [new FrameBuilder(options), new NumberedSalts()]
  const isNumbered = options?.clock == null && (options?.kind ?? BlockKind.data) === BlockKind.data
  for (const block of blocks) {
    const [data, sequence] = block instanceof Uint8Array ? [block] : block
    if (!builder.add(data, sequence, isNumbered ? salts.saltFor(data) : undefined)) {
      throw new RangeError(`a block of ${data.length} bytes doesn't fit`)
    }
  }

  return builder.finish()
}

export function filledFrame (...args: Parameters<typeof unplacedFrame>): Frame {
  const frame = unplacedFrame(...args)
  fillFrame(frame, place)

  return frame
}

/** Returns a copy in which the data of these blocks is erased, as `docs/reference/formats.md` describes it. */
export function withErased (frame: Frame, ...indexes: readonly number[]): Frame {
  const bytes = Buffer.from(frame.bytes)
  let at = 128
  for (let index = 0; index < frame.count; index++) {
    const length = bytes.readUInt32LE(at)
    const bodyAt = at + (frame.sequences ? 12 : 4)
    const end = bodyAt + Math.max(16, 32 - length) + length
    if (indexes.includes(index)) {
      const hash = sha256(bytes.subarray(bodyAt, end))
      bytes.writeUInt32LE(length + 0x80000000, at)
      bytes.fill(0, bodyAt, end)
      bytes.set(hash, bodyAt)
    }
    at = end
  }
  bytes[5]! |= 2

  return new Frame(bytes)
}

const texts = ['first', '', 'the third block, of some length'].map(text => Buffer.from(text))

/** A frame of every kind and shape. */
export const frames: Readonly<Record<string, Frame>> = {
  'frame-unplaced': unplacedFrame(texts, { producer, sequence: 41 }),
  'frame-data': filledFrame(texts),
  'frame-data-numbered': filledFrame(texts, { producer, sequence: 41 }),
  'frame-data-sequences': filledFrame(texts.map((data, index) => [data, 41 + index * index * 1_000_000_007]), {
    producer,
    sequences: true
  }),
  'frame-data-erased': withErased(filledFrame(texts, { producer, sequence: 41 }), 0, 1),
  'frame-data-large': filledFrame([Buffer.alloc(5000, 'large')]),
  'frame-seal': filledFrame([Buffer.from('seal')], { kind: BlockKind.seal }),
  'frame-producers': filledFrame(texts, { kind: BlockKind.producers })
}
