/** Sorts blocks by hash for the index of a sealed segment. There may be millions, so it pauses for other work. */
import { PREFIX_WORDS } from '../../chain/index.js'
import { inSteps } from './in-steps.js'
import type { Clock } from '../../base/clock.js'

const DIGIT_BITS = 11
const DIGITS = 1 << DIGIT_BITS
const DIGIT_MASK = DIGITS - 1

/**
 * Returns the ordinals 0 to n-1 in the order of their prefixes, two words each. Hashes are evenly distributed, so after
 * three passes of a radix sort over the first word, the second rarely matters. The word moves along with its ordinal,
 * so that no pass accesses memory at random.
 */
export async function orderByHash (prefixes: Uint32Array, clock: Pick<Clock, 'defer'>): Promise<Uint32Array> {
  const count = prefixes.length / PREFIX_WORDS
  const unsorted = new Uint32Array(count * 2)
  const sorted = new Uint32Array(count * 2)
  await inSteps(count, clock, (from, to) => {
    for (let ordinal = from; ordinal < to; ordinal++) {
      unsorted[ordinal * 2] = prefixes[ordinal * PREFIX_WORDS] as number
      unsorted[ordinal * 2 + 1] = ordinal
    }
  })
  await sortByDigit(unsorted, sorted, 0, clock)
  await sortByDigit(sorted, unsorted, DIGIT_BITS, clock)
  await sortByDigit(unsorted, sorted, 2 * DIGIT_BITS, clock)

  const order = unsorted.subarray(0, count)
  const second = (ordinal: number): number => prefixes[ordinal * PREFIX_WORDS + 1] as number
  let equalFrom = 0
  await inSteps(count, clock, (from, to) => {
    for (let at = from; at < to; at++) {
      order[at] = sorted[at * 2 + 1] as number
      if (at + 1 < count && sorted[at * 2 + 2] === sorted[at * 2]) {
        continue
      }
      if (at > equalFrom) {
        order.subarray(equalFrom, at + 1).sort((a, b) => second(a) - second(b) || a - b)
      }
      equalFrom = at + 1
    }
  })

  return order
}

/** Copies pairs of a word and an ordinal, in the order of the word's digit that begins at the bit `shift`. */
async function sortByDigit (
  source: Uint32Array,
  target: Uint32Array,
  shift: number,
  clock: Pick<Clock, 'defer'>
): Promise<void> {
  const starts = new Uint32Array(DIGITS)
  await inSteps(source.length / 2, clock, (from, to) => {
    for (let at = from; at < to; at++) {
      starts[(source[at * 2] as number) >>> shift & DIGIT_MASK]!++
    }
  })
  let sum = 0
  for (let digit = 0; digit < DIGITS; digit++) {
    const size = starts[digit] as number
    starts[digit] = sum
    sum += size
  }
  await inSteps(source.length / 2, clock, (from, to) => {
    for (let at = from; at < to; at++) {
      const word = source[at * 2] as number
      const place = starts[word >>> shift & DIGIT_MASK]!++ * 2
      target[place] = word
      target[place + 1] = source[at * 2 + 1] as number
    }
  })
}
