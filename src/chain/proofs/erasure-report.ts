/**
 * Joins the nodes' statements into the one report that the library, the commands, the console and the verifiers show.
 * An erasure is done when no place that the cluster knows has the data (`docs/reference/formats.md` has the rules).
 */
import { compareText } from '../../base/compare-text.js'
import type { Height, Timestamp } from '../numbers.js'
import type { ErasureStatement, StatedPlace } from './erasure-statement.js'

/** the states of places, in the order in which a report lists them */
const PLACE_STATES = ['done', 'kept', 'waiting', 'action'] as const
const MISSING = 'its statement is missing. If the node is down, an operator has to start it or remove it'
const NOT_COVERED = 'not covered: what consumers, exports, drills and other clusters have stored'
/** The detail of a place with which a node states that no reported erasure has any record. It leads the report. */
export const NOTHING_FOUND = 'nothing was found: no record has matched the search. Check its key or header'
/** the last second of the year 9999, in microseconds since 1970 */
const LATEST_MICROS = 253_402_300_799e6

/** A place that has, or had, erased data: one line of a report. */
export interface ErasurePlace extends Omit<StatedPlace, 'isOwn'> {
  /** the names of the nodes whose own files or work this is; empty for other places */
  readonly nodes: readonly string[]
}

/**
 * How far erasures are. They are `in progress` while any place is waiting. After that, they need `your action` if a
 * place does, and are `kept` if a lock or a setting keeps data.
 */
export type ReportState = 'in progress' | 'your action' | 'kept' | 'done'

/** What the nodes' statements say together. */
export interface JoinedReport {
  /** the name of the stream */
  readonly name: string
  /** set if the report only covers the erasures with this reference */
  readonly reference?: string | undefined
  readonly state: ReportState
  /** The finished places come first. */
  readonly places: readonly ErasurePlace[]
  /** the consumer groups that read the stream. What their members have stored isn't covered */
  readonly groups: readonly string[]
}

/** Returns the report that these statements make together. They may be of several partitions. */
export function reportOf (statements: readonly ErasureStatement[]): JoinedReport {
  const missing = missingIn(statements).map((name): ErasurePlace => (
    { kind: 'node', name, state: 'waiting', detail: MISSING, since: 0, only: [], nodes: [] }
  ))
  const stated = statements.flatMap(({ peerId, members, places }) => {
    const node = members.find(member => member.peerId === peerId)?.name ?? peerId
    return places.map(({ isOwn, ...place }) => ({ ...place, nodes: isOwn ? [node] : [] }))
  })
  const unfinished = new Set(stated.filter(({ state }) => state !== 'done').map(({ name }) => name))
  // A stream or the archive is only done once every node says so.
  const isDisputed = ({ kind, name }: ErasurePlace): boolean =>
    unfinished.has(name) || (missing.length > 0 && kind !== 'backup')
  const lines = Map.groupBy(
    [...stated.filter(place => place.state !== 'done' || !isDisputed(place)), ...missing],
    ({ name, state, detail, until }) => JSON.stringify([name, state, detail, until])
  )
  const places = [...lines.values()].map(joinedPlace)
    .sort((a, b) => PLACE_STATES.indexOf(a.state) - PLACE_STATES.indexOf(b.state))

  return {
    name: distinct(statements.map(({ name }) => name)).join(', '),
    reference: statements[0]?.reference,
    state: stateOfPlaces(places),
    places,
    groups: distinct(statements.flatMap(({ groups }) => groups))
  }
}

export function stateOfPlaces (places: ReadonlyArray<Pick<StatedPlace, 'state'>>): ReportState {
  const states = new Set(places.map(({ state }) => state))
  if (states.has('waiting')) {
    return 'in progress'
  }
  if (states.has('action')) {
    return 'your action'
  }

  return states.has('kept') ? 'kept' : 'done'
}

/**
 * Returns true if a place is about an erasure, which is given by the heights of its request and of its becoming due.
 */
export function concerns (
  { since, only }: Pick<StatedPlace, 'since' | 'only'>,
  { height, due = -1 }: { readonly height: Height, readonly due?: Height | undefined }
): boolean {
  return only.length > 0 ? only.includes(height) : due >= since
}

/** Returns a report as text: a title, one line for each place, and what no report covers. */
export function reportLines ({ name, reference, state, places, groups }: JoinedReport): string[] {
  const title = reference == null ? `erasures of ${name}` : `erasure ${reference} of ${name}`
  const readers = groups.length === 0 ? '' : `. These groups read ${name}: ${groups.join(', ')}`
  const lines = places.filter(({ detail }) => detail !== NOTHING_FOUND).map(place =>
    `  ${wordsOfState(place).padEnd(11)}  ${describePlace(place)}`
  )

  // A node could otherwise forge whole lines.
  return [...hasFoundNothing({ places }) ? [NOTHING_FOUND] : [], `${title}: ${state}`, ...lines, NOT_COVERED + readers]
    .map(line => line.replaceAll(/\p{Cc}/gu, '?'))
}

/** Returns true if the reported erasures have searched, and have found no record. */
export function hasFoundNothing ({ places }: Pick<JoinedReport, 'places'>): boolean {
  return places.some(({ detail }) => detail === NOTHING_FOUND)
}

/** Returns a place's line of a report, without its state. */
export function describePlace ({ name, nodes, detail, until }: ErasurePlace): string {
  const where = nodes.length === 0 ? name : `${name} on ${nodes.join(', ')}`

  return `${where}: ${detail}${until == null ? '' : `, until ${formatSecond(until)}`}`
}

function wordsOfState ({ state }: ErasurePlace): string {
  return state === 'action' ? 'your action' : state
}

/** Returns the names of the members that any statement lists, and that haven't made one for each partition. */
function missingIn (statements: readonly ErasureStatement[]): string[] {
  return distinct([...Map.groupBy(statements, ({ stream }) => stream).values()].flatMap(ofPartition => {
    const signers = new Set(ofPartition.map(({ peerId }) => peerId))
    return ofPartition.flatMap(({ members }) =>
      members.filter(({ peerId }) => !signers.has(peerId)).map(one => one.name)
    )
  }))
}

/** Joins the entries that have the same line. The result concerns every erasure that one of them concerns. */
function joinedPlace (alike: readonly ErasurePlace[]): ErasurePlace {
  const isExact = alike.every(({ only }) => only.length > 0)

  return {
    ...alike[0]!,
    nodes: distinct(alike.flatMap(({ nodes }) => nodes)),
    since: alike.reduce((first, { since }) => Math.min(first, since), Infinity),
    only: isExact ? [...new Set(alike.flatMap(({ only }) => only))] : []
  }
}

function distinct (texts: readonly string[]): string[] {
  return [...new Set(texts)].sort(compareText)
}

function formatSecond (time: Timestamp): string {
  return `${new Date(Math.min(time, LATEST_MICROS) / 1000).toISOString().slice(0, 19)}Z`
}
