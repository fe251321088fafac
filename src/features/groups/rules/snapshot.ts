import type { GroupState } from './group-state.js'
import type { EntryRun, GroupSnapshot } from './types.js'

/**
 * If the state has more spans than this, its snapshot is made smaller: it omits which member last held each free block,
 * and rounds the blocks' delays.
 */
const EXACT_SPANS_MAX = 8_192

/**
 * Returns the whole state, for the next coordinator. If there are very many spans, it omits which member last held each
 * free span, and rounds the delays up by at most an eighth. More spans are then alike, and can be stored together.
 */
export function snapshotOf (state: GroupState): GroupSnapshot {
  const { settings, next, leases, failedInRow, suspension, paused, lost, deadLetters, spans, deferred } = state
  const entries: EntryRun[] = []
  for (const { from, to, keys, lease, session, isLeased, failures, most, notBeforeMs } of spans) {
    const delayMs = Math.max(0, Math.ceil(notBeforeMs - state.nowMs))
    const isExact = spans.length <= EXACT_SPANS_MAX || isLeased || lease === 0
    const span = {
      from,
      to,
      keys,
      lease: isExact ? lease : 1,
      session: isExact ? session : '',
      isLeased,
      failures,
      most,
      delayMs: isExact ? delayMs : roundedUp(delayMs)
    }
    const last = entries.at(-1)
    if (
      last?.to === span.from && span.keys == null && last.lease === span.lease && last.session === span.session &&
      last.isLeased === span.isLeased && last.failures === span.failures && last.most === span.most &&
      last.delayMs === span.delayMs
    ) {
      entries[entries.length - 1] = { ...last, to: span.to }
    } else {
      entries.push(span)
    }
  }

  return {
    ...state.leasesAtMove === 0 ? {} : { leasesAtMove: state.leasesAtMove },
    settings,
    next,
    leases,
    failedInRow: [...failedInRow].map(([height, failuresBefore]) => ({ height, failuresBefore })),
    suspension,
    paused,
    entries,
    lost,
    deadLetters: [...deadLetters.values()],
    deferred: [...deferred].map(([key, rest]) => ({ key, ...rest }))
  }
}

/** Rounds up to one of eight values between a power of two and the next. */
function roundedUp (ms: number): number {
  const step = 2 ** Math.max(0, Math.floor(Math.log2(Math.max(1, ms))) - 3)

  return Math.ceil(ms / step) * step
}
