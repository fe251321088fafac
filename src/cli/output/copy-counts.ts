/** Counts the copies of streams for the commands that show them, and describes the results. */
import { systemClock } from '../../base/clock.js'
import { withDeadline } from '../../base/deadline.js'
import { CatenaryError, DeadlineError } from '../../base/errors.js'
import { compareNames } from '../../chain/index.js'
import { formatCount } from '../syntax/sizes.js'
import { wrapped } from './table.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Client, CopyCount } from '../../api/surface.js'
import type { Clock } from '../../base/clock.js'

/**
 * The time limit for counting the copies, in ms. The commands that show the counts are needed most when the cluster is
 * in trouble, so they must not hang.
 */
const COUNT_TIMEOUT_MS = 8_000
/** the maximum number of streams that a report names for each kind of risk */
const NAMED_MAX = 10

/** The `CopyCount` of a stream that has too many of its copies in one zone. */
type Lopsided = CopyCount & { readonly zoneMajority: NonNullable<CopyCount['zoneMajority']> }

/**
 * Counts the copies of streams. Returns the error if that fails, so that a command can still show everything else.
 *
 * @param streams - their ids; undefined for all streams and the catalog
 */
export async function tryToCount (
  client: Pick<Client, 'countCopies'>,
  streams: readonly string[] | undefined,
  signal: AbortSignal,
  clock: Pick<Clock, 'after'> = systemClock
): Promise<CopyCount[] | CatenaryError> {
  const late = (): Error => new DeadlineError(`no node has counted them within ${COUNT_TIMEOUT_MS / 1000} s`)
  try {
    return await withDeadline(
      clock,
      COUNT_TIMEOUT_MS,
      { signal, late },
      async signal => await client.countCopies(onlyGiven({ streams, signal }))
    )
  } catch (err) {
    signal.throwIfAborted()
    if (err instanceof CatenaryError) {
      return err
    }
    throw err
  }
}

/** Returns the streams that lack copies, or that have a majority of their copies in one zone, ordered by name. */
export function streamsAtRisk (counts: readonly CopyCount[]): CopyCount[] {
  return counts.filter(({ shortSegments, zoneMajority }) => shortSegments > 0 || zoneMajority != null)
    .sort((a, b) => compareNames(a.name, b.name))
}

/** Returns true if a stream is only in a backup so far. */
export function isUnrestored ({ awaitsRestore }: CopyCount): boolean {
  return awaitsRestore === true
}

/** Returns true if a stream lacks copies, and doesn't wait for a restore. */
export function isShort (count: CopyCount): boolean {
  return count.shortSegments > 0 && !isUnrestored(count)
}

/** Describes the copies of one stream, such as `1 of 3; 4 of 5 segments have too few`. */
export function describeCopies (count: CopyCount): string {
  const { copies, wanted, segments, shortSegments, archivedSegments, zoneMajority } = count
  const parts = [`${copies} of ${wanted}`]
  if (shortSegments > 0) {
    parts.push(`too few in ${shortSegments} of ${formatCount(segments, 'segment')}`)
  }
  if (zoneMajority != null) {
    parts.push(`${mayBeHalf(count) ? 'at least half' : 'a majority'} in ${zoneWords(zoneMajority.zone)}`)
  }
  if (archivedSegments > 0) {
    parts.push(`${formatCount(archivedSegments, 'segment')} in the archive`)
  }

  return parts.join('; ')
}

/** Returns a paragraph for each kind of risk that these streams have. */
export function describeRisks (counts: readonly CopyCount[]): string[] {
  const atRisk = streamsAtRisk(counts)
  const unrestored = atRisk.filter(isUnrestored)
  const short = atRisk.filter(isShort)
  const lopsided = atRisk.filter((count): count is Lopsided => count.zoneMajority != null)
  const paragraphs = [
    ...unrestored.length === 0 ? [] : [describeUnrestored(unrestored)],
    ...short.length === 0 ? [] : [describeShort(short)]
  ]
  const byZone = Map.groupBy(lopsided, count => JSON.stringify([count.zoneMajority, mayBeHalf(count)]))
  for (const ofZone of byZone.values()) {
    paragraphs.push(describeMajority(ofZone))
  }

  return paragraphs
}

function describeUnrestored (streams: readonly CopyCount[]): string {
  const advice = 'An operator restores them with: catenary restore DIRECTORY'

  return `${wrapped(`These streams are not restored yet: ${namesOf(streams)}.`)}\n${advice}`
}

function describeShort (short: readonly CopyCount[]): string {
  const lines = short.slice(0, NAMED_MAX).map(count => wrapped(`- ${count.name}: ${describeCopies(count)}`))
  if (short.length > NAMED_MAX) {
    lines.push(`- and ${short.length - NAMED_MAX} more, which --json lists`)
  }

  return ['These streams have too few copies on the nodes that are up:', ...lines].join('\n')
}

/** Describes streams that have the same `zoneMajority`, and the same result of `mayBeHalf`. */
function describeMajority (streams: readonly Lopsided[]): string {
  const first = streams[0]!
  const { zone, isAvoidable } = first.zoneMajority
  const names = namesOf(streams)
  const advice = isAvoidable
    ? 'Unless a stream is assigned to its nodes, its copies move once nodes of the other zones are up and have space.'
    : 'To avoid that, use an odd replication and at least three zones, and add nodes to the smaller zones.'
  const copies = `of the copies of ${formatCount(streams.length, 'stream')}`
  const share = mayBeHalf(first) ? `At least half ${copies} are` : `A majority ${copies} is`

  return wrapped(`${share} in ${zoneWords(zone)}: ${names}. The failure of that zone can stop them. ${advice}`)
}

/**
 * Returns true if a stream should have an even number of copies. The zone in its `zoneMajority` may then have exactly
 * half of them, and not a majority.
 */
function mayBeHalf ({ wanted }: CopyCount): boolean {
  return wanted % 2 === 0
}

function namesOf (streams: readonly CopyCount[]): string {
  const names = streams.slice(0, NAMED_MAX).map(({ name }) => name).join(', ')

  return streams.length > NAMED_MAX ? `${names} and more` : names
}

function zoneWords (zone: string): string {
  return zone === '' ? 'the zone without a name' : `zone ${zone}`
}
