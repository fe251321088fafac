/** Checks the option `where` of reads, conditions and erasures, and converts it to a selector. */
import { InvalidArgumentError } from '../base/errors.js'
import { custom, shown, text } from '../base/options.js'
import { parsePast, TIME_WORDS } from '../base/times.js'
import { partitionOfKey } from '../chain/records/partitioner.js'
import { CLAUSE_TERMS_MAX, CLAUSES_MAX, INDEXED_HEADER_LENGTH_MAX } from '../chain/pb/options.pb.js'
import { hasTimes, headerTerm, keyTerm } from '../chain/records/selector.js'
import { TIME_END } from '../chain/records/records.js'
import { recordKey } from './validators.js'
import { pairsOf } from './write/record-input.js'
import type { Selector, Term, TimeRange } from '../chain/records/selector.js'
import type { RecordData } from './write/record-input.js'

/** A key or a header's value, as text or bytes. A list means any of its items, and must not be empty. */
export type WhereValue = NonNullable<RecordData['key']> | ReadonlyArray<NonNullable<RecordData['key']>>

/**
 * A range of own times. A record's own time is its `recordTime`, or else the time at which it was written. Each end is
 * a `Date`, milliseconds since 1970, or text such as `2030-01-31`, `2030-01-31T12:00Z` or `24h`. Text without an offset
 * is in the local zone. At least one end is required.
 */
export interface WhereTime {
  /** the earliest time that is selected */
  readonly from?: Date | number | string
  /** the time to stop before */
  readonly until?: Date | number | string
}

/**
 * Selects the records that have this key, all of these headers, and an own time in this range. The empty object `{}`
 * selects all records.
 */
export interface WhereClause {
  readonly key?: WhereValue
  /**
   * The stream's setting `indexedHeaders` must name each of these headers. In a list of pairs, a name may repeat, and a
   * record then needs both values.
   */
  readonly headers?: Readonly<Record<string, WhereValue>> | Iterable<readonly [name: string, value: WhereValue]>
  /** Only reads accept it, and they need a cluster at level 4. */
  readonly time?: WhereTime
}

/**
 * Selects the records that match one clause, or any clause of a list. A clause may name 8 keys, headers and times.
 * There may be 64 clauses, and a clause with lists of values counts once for each combination of them.
 */
export type Where = WhereClause | readonly WhereClause[]

/** A `where` after validation. */
export interface Selection {
  readonly selector: Selector
  /** the keys of the clauses; undefined unless every clause has a key */
  readonly keys: readonly Uint8Array[] | undefined
}

/** The key, one header or the time of a clause. */
interface Choice {
  /** one for each value that it may have */
  readonly terms: readonly Term[]
  /** the values of a key */
  readonly keys?: readonly Uint8Array[]
}

type WithZone = (time: string) => string

const CLAUSE_FIELDS = ['key', 'headers', 'time']

/** checks only the outer form of the option `where`. `selectionOf` checks its content */
export const whereOption = custom<Where>(
  'an object with key, headers or time, or a list of such objects',
  value => Array.isArray(value) || isPlainObject(value)
)

const oneValue = recordKey.needed
const headerName = text(INDEXED_HEADER_LENGTH_MAX).needed

export function selectionOfKey (key: Uint8Array): Selection {
  return { selector: [[keyTerm(key)]], keys: [key] }
}

/**
 * @param name - the option's name in errors
 * @param withZone - adds an offset to a time that has none, which is otherwise local
 * @throws {InvalidArgumentError}
 */
export function selectionOf (where: unknown, name: string, withZone: WithZone = time => time): Selection {
  const clauses = oneOrMore(where, name, (clause, name) => choicesOf(clause, name, withZone))
  const count = clauses.reduce((sum, choices) => sum + countCombinations(choices), 0)
  if (count > CLAUSES_MAX) {
    throw new InvalidArgumentError(
      `${name} expands to ${count} clauses, and the maximum is ${CLAUSES_MAX}. Each combination of the values in its lists is one clause, so use fewer values`
    )
  }
  const ofKeys = clauses.flat().filter(({ keys }) => keys != null)

  return {
    selector: clauses.flatMap(combinationsOf),
    keys: ofKeys.length === clauses.length ? ofKeys.flatMap(({ keys }) => keys!) : undefined
  }
}

/** Parses a `where` that a user has typed. `selectionOf` checks its content. @throws {InvalidArgumentError} */
export function whereOfJson (json: string, name: string): unknown {
  try {
    return JSON.parse(json)
  } catch (cause) {
    throw new InvalidArgumentError(
      `${name} isn't JSON: ${(cause as Error).message}. Write it like {"key":"ada","time":{"from":"2030-01-31"}}`
    )
  }
}

/** Like `selectionOf`, for a condition or an erasure. @throws {InvalidArgumentError} also for a time */
export function untimedSelectionOf (where: unknown, name: string): Selection {
  const selection = selectionOf(where, name)
  if (hasTimes(selection.selector)) {
    throw new InvalidArgumentError(`${name} has a time, which only reads accept. Select by keys and headers`)
  }

  return selection
}

/** Returns the partitions, among `count`, that the selected keys belong to; undefined if a clause has no key. */
export function partitionsOfKeys ({ keys }: Selection, count: number): ReadonlySet<number> | undefined {
  return keys && new Set(keys.map(key => partitionOfKey(key, count)))
}

function oneOrMore<T> (given: unknown, name: string, check: (item: unknown, name: string) => T): T[] {
  if (!Array.isArray(given)) {
    return [check(given, name)]
  }
  if (given.length === 0) {
    throw new InvalidArgumentError(`${name} is an empty list. Give it at least one item`)
  }

  // Unlike `map`, this visits the holes of a list too.
  return Array.from(given, (item: unknown, index) => check(item, `${name}[${index}]`))
}

function choicesOf (clause: unknown, name: string, withZone: WithZone): Choice[] {
  if (!isPlainObject(clause)) {
    throw new InvalidArgumentError(`${name} is ${shown(clause)}, not a plain object with key, headers or time`)
  }
  const unknown = Object.keys(clause).find(field => !CLAUSE_FIELDS.includes(field))
  if (unknown != null) {
    throw new InvalidArgumentError(
      `${name} has the unknown field ${unknown}. To select by a header, write { headers: { ${unknown}: value } }`
    )
  }
  const choices: Choice[] = []
  if ('key' in clause) {
    const keys = valuesOf(clause.key, `${name}: key`)
    choices.push({ terms: keys.map(keyTerm), keys })
  }
  if ('headers' in clause) {
    const pairs = Object(clause.headers) === clause.headers ? pairsOf(clause.headers) : []
    if (pairs.length === 0) {
      throw new InvalidArgumentError(`${name}: headers is ${shown(clause.headers)}, and must name at least one header`)
    }
    for (const [header, value] of pairs) {
      headerName.check(header, `${name}: a header's name`)
      choices.push({ terms: valuesOf(value, `${name}: header ${header}`).map(one => headerTerm(header, one)) })
    }
  }
  if ('time' in clause) {
    choices.push({ terms: [{ time: timeRangeOf(clause.time, `${name}: time`, withZone) }] })
  }
  if (choices.length > CLAUSE_TERMS_MAX) {
    throw new InvalidArgumentError(
      `${name} names ${choices.length} keys, headers and times, and the maximum is ${CLAUSE_TERMS_MAX}`
    )
  }

  return choices
}

function valuesOf (given: unknown, name: string): Uint8Array[] {
  return oneOrMore(given, name, (value, name) => oneValue.check(value, name))
}

function timeRangeOf (given: unknown, name: string, withZone: WithZone): TimeRange {
  const fields = isPlainObject(given) ? Object.keys(given) : []
  if (fields.length === 0 || fields.some(field => field !== 'from' && field !== 'until')) {
    throw new InvalidArgumentError(
      `${name} must have from, until or both, and no other field: { from: '2030-01-01', until: '2030-02-01' }`
    )
  }
  const ends = given as WhereTime
  const from = 'from' in ends ? timeMsOf(ends.from, `${name}: from`, withZone) : 0
  const until = 'until' in ends ? timeMsOf(ends.until, `${name}: until`, withZone) : TIME_END
  if (until < from) {
    throw new InvalidArgumentError(
      `${name}: until is ${new Date(until).toISOString()}, before from, which is ${new Date(from).toISOString()}`
    )
  }

  return { from, until }
}

function timeMsOf (given: unknown, name: string, withZone: WithZone): number {
  const time = typeof given === 'string' ? parsePast(withZone(given)) : given
  const ms = time instanceof Date ? time.getTime() : time
  if (typeof ms !== 'number' || !Number.isInteger(ms) || ms < 0 || ms > TIME_END) {
    throw new InvalidArgumentError(
      `${name} is ${shown(given)}, and must be whole milliseconds since 1970, an age such as 24h, or ${TIME_WORDS}`
    )
  }

  return ms
}

function countCombinations (choices: readonly Choice[]): number {
  return choices.reduce((product, { terms }) => product * terms.length, 1)
}

function combinationsOf (choices: readonly Choice[]): Term[][] {
  let clauses: Term[][] = [[]]
  for (const { terms } of choices) {
    clauses = clauses.flatMap(clause => terms.map(term => [...clause, term]))
  }

  return clauses
}

/** A promise or a Map has no fields either, and must not be taken for `{}`, which selects all records. */
function isPlainObject (value: unknown): value is object {
  if (typeof value !== 'object' || value === null) {
    return false
  }
  const prototype: unknown = Object.getPrototypeOf(value)

  return prototype === null || Object.getPrototypeOf(prototype) === null
}
