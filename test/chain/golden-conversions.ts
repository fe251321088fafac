/** What each conversion makes of fixed input. `fixtures/conversions.json` has the results of the addon of 0.5.0. */
import { Codec, encodeRecord, keysOf, packFrames, parseFrame, withoutData } from '../../src/chain/index.js'
import { batchOfSurvivors, emptyBatch, toBatches } from '../../src/features/kafka/wire/batch.js'
import { indexedNamesOf, indexPairsOf } from '../../src/features/tables/node/keys/index-pairs.js'
import { producer, unplacedFrame } from './examples.js'
import { eventsOf, partsOfPack, placed, TIME_MS, unplaced } from './packs.js'
import type { Content, Pack, Survivor } from '../../src/chain/index.js'

const timed = eventsOf(70, index => TIME_MS + (index * 7_919) % 20_000 - 9_000)
const texts = [0, 1, 15, 16, 63, 64, 127, 128, 300].map(length => Buffer.alloc(length, 'text'))
const manyHeaders = encodeRecord({ headers: Array.from({ length: 70 }, () => ({ name: 'trace' })) })

/** one frame each */
export const FRAMES: Record<string, readonly [Content, Uint8Array]> = {
  'own times': ['records', placed(unplaced(timed, { producer, sequence: 5 }))],
  'no own times': ['records', placed(unplaced([...eventsOf(9), manyHeaders]))],
  'times far apart': ['records', placed(unplaced(eventsOf(9, index => index % 5 * 2 ** 30)))],
  erased: ['records', withoutData(placed(unplaced(timed.slice(0, 9))), [{ from: 1_000, to: 1_002 }])],
  'own sequences': ['bytes', placed(unplaced(texts, { producer, sequences: true }))],
  bytes: ['bytes', placed(unplaced(texts))]
}

export const PACKED: Record<string, readonly [Content, Uint8Array]> = {
  ...FRAMES,
  merged: ['records', placed(unplaced(eventsOf(7), { producer, sequence: 5 }), unplaced(timed.slice(0, 6)))],
  'salts without a seed': ['bytes', placed(unplacedFrame(texts.slice(3)), unplaced(texts.slice(0, 3)))]
}

export function packOf (name: string): Pack {
  const [content, frames] = PACKED[name]!

  return packFrames(frames, { content, codec: Codec.zstd })!
}

/** Returns what doesn't depend on the version of libzstd. */
export function sectionsOf (pack: Pack): Buffer {
  const { side, batchHeader, records } = partsOfPack(pack)

  return Buffer.concat([side, batchHeader.subarray(0, 8), batchHeader.subarray(21), records])
}

export function conversions (): Record<string, Uint8Array> {
  const frame = parseFrame(FRAMES['own times']![1])
  const names = indexedNamesOf({ indexedHeaders: ['trace'] })
  const pairs = [frame, parseFrame(FRAMES['no own times']![1])]
    .map(each => indexPairsOf([each], { baseHeight: 990, settings: { name: 'shop' } }, names))
  const survivors = timed.slice(0, 9)
    .map((data, index) =>
      ({ data, height: 2 ** 33 + index ** 9, timestamp: 1000 * (TIME_MS + (index >> 2)) }) as Survivor
    )

  return {
    ...Object.fromEntries(
      Object.entries(FRAMES).map((
        [name, [content, bytes]]
      ) => [`batches, ${name}`, toBatches(parseFrame(bytes), content)])
    ),
    survivors: batchOfSurvivors(survivors, 1, false).batch,
    'survivors with append time': batchOfSurvivors(survivors, 1, true).batch,
    'empty batch': emptyBatch({ from: 7, to: 9, timeMs: -1 }, true),
    keys: new Uint8Array(keysOf(frame).buffer),
    'pairs of a key index': Buffer.concat(pairs.map(({ buffer }) => new Uint8Array(buffer)))
  }
}
