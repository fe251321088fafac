import { InvalidArgumentError } from '../../base/errors.js'
import { sha256, toHex, wholeNameOf, whyNotIndexedHeaders } from '../../chain/index.js'
import { shell } from '../../base/shell.js'
import type { Settings } from '../../chain/index.js'
import type { Selector } from '../../chain/records/selector.js'
import type { FindAnswer } from './find.pb.js'

export type { FindAnswer, FindRequest, FoundRecord } from './find.pb.js'

/** Returns a text that is the same for two answers if, and only if, they have the same records. */
export function fingerprintOf ({ records, hasMore }: Pick<FindAnswer, 'records' | 'hasMore'>): string {
  return `${records.map(({ height, survivor }) => `${height}:${toHex(sha256(survivor))}`).join()} ${hasMore}`
}

/** Returns the size of an answer's records. */
export function bytesOfFound ({ records }: Pick<FindAnswer, 'records'>): number {
  return records.reduce((sum, { survivor }) => sum + survivor.length, 0)
}

/**
 * @param mayGetOne - whether `alter` would add a key index; undefined if that is unknown
 * @param selector - what the caller wants to find. The remedy also indexes its headers
 * @throws {InvalidArgumentError} with the remedy, unless the stream has a key index
 */
export function checkKeyIndex (settings: Settings, mayGetOne?: () => boolean, selector: Selector = []): void {
  if (settings.keyIndex === true) {
    return
  }
  const names = [...new Set(selector.flat().flatMap(({ header }) => header ?? []))]
  const mayIndexAll = names.length > 0 && whyNotIndexedHeaders({ indexedHeaders: names, keyIndex: true }) == null
  const flag = mayIndexAll ? ['--indexed-headers', names.join()] : ['--key-index']

  throw new InvalidArgumentError(
    `Stream ${wholeNameOf(settings)} has no key index. ${howToGet(flag, settings, mayGetOne?.())}`
  )
}

/** Returns an error with the remedy if a selector has a header that the stream doesn't index; undefined otherwise. */
export function whyNotIndexed (selector: Selector, settings: Settings): InvalidArgumentError | undefined {
  const { indexedHeaders = [], compact } = settings
  const term = selector.flat().find(({ header }) => header != null && !indexedHeaders.includes(header))
  if (term == null) {
    return undefined
  }
  const name = wholeNameOf(settings)
  const names = [...indexedHeaders, term.header!]
  const obstacle = whyNotIndexedHeaders({ indexedHeaders: names, keyIndex: true, compact })
  const remedy = obstacle == null
    ? `To index it: ${shell`catenary stream alter ${name} --indexed-headers ${names.join()}`}`
    : `It can't be added: ${obstacle}`

  return new InvalidArgumentError(`Stream ${name} doesn't index the header ${JSON.stringify(term.header)}. ${remedy}`)
}

/** @throws {InvalidArgumentError} with the remedy, if the records of a key may be in any partition */
export function checkPlacedKeys (partitions: ReadonlyArray<{ readonly settings: Settings }>): void {
  if (
    partitions.length > 1 &&
    partitions.some(({ settings }) => settings.keyIndex === true && settings.placedKeys !== true)
  ) {
    const name = wholeNameOf(partitions[0]!.settings)
    throw new InvalidArgumentError(
      `The table ${name} can only be viewed and watched, because its writers may put a key into any partition. To check its keys, and refuse misplaced ones from now on: ${shell`catenary stream alter ${name} --key-index`}`
    )
  }
}

/** Returns the remedy for a missing setting. @param mayAlter - whether `alter` would accept it; undefined if unknown */
export function howToGet (flag: readonly string[], settings: Settings, mayAlter?: boolean): string {
  const name = wholeNameOf(settings)
  const alter = shell`catenary stream alter ${name} ${flag}`
  const copy = `${shell`catenary stream create NEW ${flag}`}, and then ${shell`catenary pipe ${name} NEW --name copy`}`

  if (settings.content !== 'records') {
    return `It holds bytes, which have no keys. Create a stream for records: ${shell`catenary stream create NEW ${flag}`}`
  }
  if (mayAlter == null) {
    const obstacles = flag[0] === '--compact'
      ? 'has archived segments, has added partitions or requires signatures'
      : 'has added partitions'
    return `Copy it into a stream with the setting: ${copy}. Unless it ${obstacles}, it can also get the setting itself: ${alter}`
  }

  return mayAlter
    ? `To add the setting: ${alter}`
    : `Copy it into a stream with the setting: ${copy}`
}
