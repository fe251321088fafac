import {
  BlockKind,
  encodeDescriptor,
  fillFrame,
  FrameBuilder,
  hashToId,
  idToHash,
  sha256,
  streamIdOf
} from '../../src/chain/index.js'
import { NumberedSalts } from '../salts.js'
import type { Clock } from '../../src/base/clock.js'
import type { Compression, Content, Descriptor, Durability, Frame } from '../../src/chain/index.js'
import type { SegmentHeader, SegmentStore } from '../../src/storage/segment-store.js'

const PEER = '12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf'

export interface SegmentShape {
  readonly number?: number
  readonly baseHeight?: number
  readonly capacity?: number
  /** tells streams apart */
  readonly name?: string
  readonly durability?: Durability
  readonly content?: Content
  readonly erasable?: boolean
  readonly compression?: Compression
}

/** What a segment's file is made from. Without a number: the first segment of a stream. */
export function segmentHeader (
  {
    number = 0,
    baseHeight = 0,
    capacity = 64 * 1024,
    name = 'orders',
    durability = 'sync',
    content,
    erasable,
    compression
  }: SegmentShape = {}
): SegmentHeader {
  const genesis = describe({ number: 0, baseHeight: 0, capacity, name, durability, content, erasable, compression })
  const stream = streamIdOf(genesis.descriptorBytes)
  if (number === 0) {
    return { stream, segment: stream, ...genesis }
  }
  const segment = hashToId(sha256(Buffer.from(`${name} seals ${number - 1}`)))

  return {
    stream,
    segment,
    ...describe({ number, baseHeight, capacity, name, durability, content, erasable, compression, stream })
  }
}

function describe (
  shape: {
    number: number,
    baseHeight: number,
    capacity: number,
    name: string,
    durability: Durability,
    content: Content | undefined,
    erasable: boolean | undefined,
    compression: Compression | undefined,
    stream?: string
  }
): { descriptor: Descriptor, descriptorBytes: Uint8Array } {
  const descriptor: Descriptor = {
    streamId: shape.stream,
    number: shape.number,
    predecessor: shape.stream,
    baseHeight: shape.baseHeight,
    baseTimestamp: 1_000_000,
    firstEpoch: 1,
    capacity: shape.capacity,
    shards: [{ peerId: PEER, incarnation: '00112233445566778899aabbccddeeff', zone: 'a' }],
    master: 0,
    settings: {
      name: shape.name,
      replication: 1,
      segmentBytes: shape.capacity,
      batchBytesMax: 1024 * 1024,
      durability: shape.durability,
      content: shape.content,
      erasable: shape.erasable,
      compression: shape.compression,
      writers: ['*'],
      readers: ['*'],
      admins: []
    }
  }

  return { descriptor, descriptorBytes: encodeDescriptor(descriptor) }
}

/** Where the chain goes on. */
export interface Tip {
  readonly end: number
  readonly lastHash: Uint8Array
  readonly timestamp: number
}

export function tipOf (store: SegmentStore): Tip {
  const last = store.frameAt(store.end - 1)

  return {
    end: store.end,
    lastHash: store.lastHash,
    timestamp: last?.timestamp ?? store.header.descriptor.baseTimestamp
  }
}

export function tipBefore (header: SegmentHeader): Tip {
  return {
    end: header.descriptor.baseHeight,
    lastHash: idToHash(header.segment),
    timestamp: header.descriptor.baseTimestamp
  }
}

/** A frame in its place, ten microseconds after the one before. */
export function frameAfter (
  tip: Tip,
  blocks: ReadonlyArray<string | Uint8Array>,
  kind = BlockKind.data,
  clock: Pick<Clock, 'fillRandom'> = new NumberedSalts()
): Frame {
  const builder = new FrameBuilder({ kind, clock })
  for (const block of blocks) {
    if (!builder.add(typeof block === 'string' ? Buffer.from(block) : block)) {
      throw new Error('the frame is full')
    }
  }
  const frame = builder.finish()
  fillFrame(frame, { height: tip.end, timestamp: tip.timestamp + 10, prevHash: tip.lastHash })

  return frame
}

export function tipAfter (frame: Frame): Tip {
  return { end: frame.end, lastHash: frame.lastHash, timestamp: frame.timestamp }
}

/** Appends a frame to the store's end and returns it. */
export function append (store: SegmentStore, ...blocks: Array<string | Uint8Array>): Frame {
  const frame = frameAfter(tipOf(store), blocks)
  store.append(frame)

  return frame
}

export function appendSeal (store: SegmentStore): Frame {
  const frame = frameAfter(tipOf(store), ['the seal'], BlockKind.seal)
  store.append(frame)

  return frame
}

/** The data of all blocks from a height on, as text. */
export function texts (store: SegmentStore, from?: number): string[] {
  return [...store.frames(from)].flatMap(frame => [...frame.data()].map(data => Buffer.from(data).toString()))
}
