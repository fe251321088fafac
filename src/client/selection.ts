/** Checks the option `where` of reads, conditions and erasures, and converts it to a selector. */
import { InvalidArgumentError } from '../base/errors.js'
import { custom, shown, text } from '../base/options.js'
import { partitionOfKey } from '../chain/records/partitioner.js'
import { CLAUSE_TERMS_MAX, CLAUSES_MAX, INDEXED_HEADER_LENGTH_MAX } from '../chain/pb/options.pb.js'
import { headerTerm, keyTerm } from '../chain/records/selector.js'
import { recordKey } from './validators.js'
import { pairsOf } from './write/record-input.js'
import type { Selector, Term } from '../chain/records/selector.js'
import type { RecordData } from './write/record-input.js'

/** A key or a header's value, as text or bytes. A list means any of its items, and must not be empty. */
export type WhereValue = NonNullable<RecordData['key']> | ReadonlyArray<NonNullable<RecordData['key']>>

/** Selects the records that have this key and all of these headers. The empty object `{}` selects all records. */
export interface WhereClause {
  readonly key?: WhereValue
  /**
   * The stream's setting `indexedHeaders` must name each of these headers. In a list of pairs, a name may repeat, and a
   * record then needs both values.
   */
  readonly headers?: Readonly<Record<string, WhereValue>> | Iterable<readonly [name: string, value: WhereValue]>
}

/**
 * Selects the records that match one clause, or any clause of a list. A clause may name 8 keys and headers. There may
 * be 64 clauses, and a clause with lists of values counts once for each combination of them.
 */
export type Where = WhereClause | readonly WhereClause[]

/** A `where` after validation. */
export interface Selection {
  readonly selector: Selector
  /** the keys of the clauses; undefined unless every clause has a key */
  readonly keys: readonly Uint8Array[] | undefined
}

/** The key or one header of a clause, with the values that it may have. */
interface Choice {
  readonly header: string | undefined
  readonly values: readonly Uint8Array[]
}

/** checks only the outer form of the option `where`. `selectionOf` checks its content */
export const whereOption = custom<Where>(
  'an object with key or headers, or a list of such objects',
  value => Array.isArray(value) || isPlainObject(value)
)

const oneValue = recordKey.needed
const headerName = text(INDEXED_HEADER_LENGTH_MAX).needed

export function selectionOfKey (key: Uint8Array): Selection {
  return { selector: [[keyTerm(key)]], keys: [key] }
}

/** @param name - the option's name in errors @throws {InvalidArgumentError} */
export function selectionOf (where: unknown, name: string): Selection {
  const clauses = oneOrMore(where, name, choicesOf)
  const count = clauses.reduce((sum, choices) => sum + countCombinations(choices), 0)
  if (count > CLAUSES_MAX) {
    throw new InvalidArgumentError(
      `${name} expands to ${count} clauses, and the maximum is ${CLAUSES_MAX}. Each combination of the values in its lists is one clause, so use fewer values`
    )
  }
  const keys = clauses.flat().filter(({ header }) => header == null)

  return {
    selector: clauses.flatMap(combinationsOf),
    keys: keys.length === clauses.length ? keys.flatMap(({ values }) => values) : undefined
  }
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

function choicesOf (clause: unknown, name: string): Choice[] {
  if (!isPlainObject(clause)) {
    throw new InvalidArgumentError(`${name} is ${shown(clause)}, not a plain object with key or headers`)
  }
  const unknown = Object.keys(clause).find(field => field !== 'key' && field !== 'headers')
  if (unknown != null) {
    throw new InvalidArgumentError(
      `${name} has the unknown field ${unknown}. To select by a header, write { headers: { ${unknown}: value } }`
    )
  }
  const choices: Choice[] = []
  if ('key' in clause) {
    choices.push({ header: undefined, values: valuesOf(clause.key, `${name}: key`) })
  }
  if ('headers' in clause) {
    const pairs = Object(clause.headers) === clause.headers ? pairsOf(clause.headers) : []
    if (pairs.length === 0) {
      throw new InvalidArgumentError(`${name}: headers is ${shown(clause.headers)}, and must name at least one header`)
    }
    for (const [header, value] of pairs) {
      headerName.check(header, `${name}: a header's name`)
      choices.push({ header, values: valuesOf(value, `${name}: header ${header}`) })
    }
  }
  if (choices.length > CLAUSE_TERMS_MAX) {
    throw new InvalidArgumentError(
      `${name} names ${choices.length} keys and headers, and the maximum is ${CLAUSE_TERMS_MAX}`
    )
  }

  return choices
}

function valuesOf (given: unknown, name: string): Uint8Array[] {
  return oneOrMore(given, name, (value, name) => oneValue.check(value, name))
}

function countCombinations (choices: readonly Choice[]): number {
  return choices.reduce((product, { values }) => product * values.length, 1)
}

function combinationsOf (choices: readonly Choice[]): Term[][] {
  let clauses: Term[][] = [[]]
  for (const { header, values } of choices) {
    const terms = values.map(value => header == null ? keyTerm(value) : headerTerm(header, value))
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
