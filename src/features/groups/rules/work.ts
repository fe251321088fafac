/** The effects of one event on a group, collected while it is processed. */
import { partOf } from './span-list.js'
import type { Height } from '../../../chain/index.js'
import type { GroupState } from './group-state.js'
import type { Span } from './span-list.js'
import type { GroupAnswer, GroupCommand } from './types.js'

/** Rules that a test may break, to check that it detects violations. */
export type GroupRule = 'lost-lease' | 'returned-first' | 'key-order' | 'innocent'

export interface Work {
  readonly state: GroupState
  readonly commands: GroupCommand[]
  readonly answers: GroupAnswer[]
  readonly broken: GroupRule | undefined
}

/** Applies a command to the state, and adds it to the commands that the coordinator will write. */
export function put ({ state, commands }: Work, command: GroupCommand): void {
  state.apply(command)
  commands.push(command)
}

export function heldBy (state: GroupState, session: string): Span[] {
  return state.spans.heldBy(session, state.sessions.get(session)?.held ?? 0)
}

export function groupedBy<T, K> (values: readonly T[], keyOf: (value: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const value of values) {
    const group = groups.get(keyOf(value))
    if (group == null) {
      groups.set(keyOf(value), [value])
    } else {
      group.push(value)
    }
  }

  return groups
}

/** Returns the blocks for which `isWanted` returns true, in as few pieces as possible. */
export function blocksWhere (spans: readonly Span[], isWanted: (span: Span, height: Height) => boolean): Span[] {
  const found: Span[] = []
  for (const span of spans) {
    let from: Height | undefined
    for (let height = span.from; height < span.to; height++) {
      if (isWanted(span, height)) {
        from ??= height
      } else if (from != null) {
        found.push(partOf(span, from, height))
        from = undefined
      }
    }
    if (from != null) {
      found.push(partOf(span, from, span.to))
    }
  }

  return found
}
