/** Objects of a `SignedStream`'s segments. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { SegmentFooter } from '../../../src/features/archive/store/footer.pb.js'
import { ArchivedSegment } from '../../../src/features/archive/store/archived-segment.js'
import { writeSegmentObject } from '../../../src/features/archive/store/write-segment-object.js'
import { systemClock } from '../../../src/base/clock.js'
import { verifySignature } from '../../chain/examples.js'
import type { SegmentObject } from '../../../src/features/archive/store/layout.js'
import type { ObjectStore } from '../../../src/features/archive/store/object-store.js'
import type { WriteSegmentOptions } from '../../../src/features/archive/store/write-segment-object.js'
import type { Frame } from '../../../src/chain/index.js'
import type { SignedStream } from '../../chain/signed-stream.js'

export function framesOfSegment (stream: SignedStream, number: number): Frame[] {
  const { baseHeight } = stream.segments[number]!.descriptor

  return stream.frames.filter(({ height }) => height >= baseHeight && height < stream.seals[number]!.certificate.end)
}

export async function upload (
  store: ObjectStore,
  stream: SignedStream,
  number: number,
  change: Partial<WriteSegmentOptions> = {}
): Promise<SegmentObject> {
  return await writeSegmentObject(store, {
    segment: stream.segments[number]!,
    genesisBytes: stream.genesisBytes,
    certificate: stream.seals[number]!.certificate,
    frames: () => framesOfSegment(stream, number).map(({ bytes }) => bytes),
    clock: systemClock,
    ...change
  })
}

export async function opened (
  store: ObjectStore,
  stream: SignedStream,
  object: SegmentObject
): Promise<ArchivedSegment> {
  return await ArchivedSegment.open(store, object, stream.segments[object.number]!, verifySignature)
}

/** Segment 0 of an erasable stream, with `block 0` to `block 19` and `last`. Blocks 3 and 4 are erased. */
export const GOLDEN_KEY =
  'streams/b23uv35yzi2sjtvl3mmm47aekrugw2psjphp7qqgjlyuaa3xtfq4a/0000000000-73c41f5e00ea69b5-2-0663c171cd35a1a5290699862b924a.segment'
export const GOLDEN_FILE = join(import.meta.dirname, '../../../../test/fixtures/segment-object.bin')

export function goldenObject (): Buffer {
  return readFileSync(GOLDEN_FILE)
}

export function footerOf (object: Uint8Array): Uint8Array {
  return object.subarray(-8 - Buffer.from(object.subarray(-8)).readUint32LE(), -8)
}

/** Returns an object with other values in its footer. */
export function withFooter (object: Uint8Array, change: (footer: SegmentFooter) => Partial<SegmentFooter>): Uint8Array {
  const old = footerOf(object)
  const footer = SegmentFooter.decode(old)
  const encoded = SegmentFooter.encode({ ...footer, ...change(footer) })
  const trailer = Buffer.from(object.subarray(-8))
  trailer.writeUint32LE(encoded.length)

  return Buffer.concat([object.subarray(0, -8 - old.length), encoded, trailer])
}
