/** What the commands `group` and `consume` share. */
import { durationOption, numberOption, positionOption } from '../../syntax/arguments.js'
import { DEAD_LETTERS_FULL } from '../../../features/groups/rules/reasons.js'
import { shell } from '../../../base/shell.js'
import type { From, GroupOptions, GroupReport } from '../../../api/surface.js'
import type { Syntax } from '../../syntax/syntax.js'

interface NewGroup {
  readonly order: 'any' | 'key' | 'strict' | undefined
  readonly maxDeliveries: number | undefined
  readonly sessionTimeout: number | undefined
  readonly from: From | undefined
}

export const maxDeliveriesOption = (min: number, about: string): ReturnType<typeof numberOption> =>
  numberOption(
    { min, max: 1_000, whole: true },
    `deliveries after which a failed record becomes a dead letter${about}`
  )

export const sessionTimeoutOption = (about = ''): ReturnType<typeof numberOption> =>
  durationOption(
    { min: '1s', max: '1d' },
    `time of silence after which the records of a member are redelivered to others${about}`
  )

/** Adds the settings of a new group. */
export const withGroupOptions = <T>(cli: Syntax<T>): Syntax<T & NewGroup> =>
  cli
    .option('order', {
      choices: ['any', 'key', 'strict'] as const,
      describe:
        'order of a new group; any: to any free member; key: the records of each key in order; strict: all records in order [default: any]'
    })
    .option('max-deliveries', maxDeliveriesOption(1, ' [default: no limit]'))
    .option('session-timeout', sessionTimeoutOption(' [default: 30s]'))
    .option('from', positionOption('where a new group starts; needed if the stream already has records'))

export function groupOptionsOf ({ order, maxDeliveries, sessionTimeout, from }: NewGroup): GroupOptions {
  return {
    order,
    maxDeliveries,
    sessionTimeoutMs: sessionTimeout,
    from
  }
}

/** Describes a height, or a position in all partitions. */
export function placeWords (place: number | string): string {
  return `${typeof place === 'number' ? 'height' : 'position'} ${place}`
}

/** A line that explains why no blocks arrive; none if the group delivers them. */
export function whyPaused (
  stream: string,
  group: string,
  { paused, resumesItself }: Pick<GroupReport, 'paused' | 'resumesItself'>
): string[] {
  if (paused === DEAD_LETTERS_FULL) {
    return [`group ${group} is paused (${paused}). It resumes as soon as it has fewer dead letters`]
  }
  const next = resumesItself
    ? 'It tries single records, and resumes once one succeeds'
    : `Resume it with: ${shell`catenary group resume ${stream} ${group}`}`

  return paused === '' ? [] : [`group ${group} is paused (${paused}). ${next}`]
}
