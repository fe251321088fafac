/** Calls the handlers of a group's members, and settles the blocks according to the result. */
import { warn } from '../../../base/warn.js'
import { LeaseLostError } from '../../../base/errors.js'
import { isIn } from '../../../chain/heights.js'
import { toldReason } from './delivery.js'
import type { Delivery, Holder } from './delivery.js'
import type { ConsumeOptions } from './group-options.js'
import type { Supply } from './group-membership.js'

/**
 * Acknowledges the blocks that `work` hasn't settled itself, or returns them for redelivery if it fails. The next
 * blocks are handled while the acknowledgement is in progress.
 */
export async function settleAfter (
  taken: readonly Delivery[],
  work: () => Promise<unknown>,
  onError: NonNullable<ConsumeOptions['onError']>
): Promise<void> {
  try {
    await atHandler(taken, work)
  } catch (err) {
    try {
      onError(err, taken)
    } finally {
      await fail(taken, err)
    }
    return
  }
  settleDone(taken, onError)
}

/** Splits deliveries by the member that has delivered them: a batch may have blocks of several partitions. */
function byHolder (taken: readonly Delivery[]): Iterable<readonly [Holder, readonly Delivery[]]> {
  const first = taken[0]?.holder
  if (first != null && taken.every(({ holder }) => holder === first)) {
    return [[first, taken]]
  }

  return [...new Set(taken.map(({ holder }) => holder))].map(one => [one, taken.filter(({ holder }) => holder === one)])
}

async function fail (taken: readonly Delivery[], err: unknown): Promise<void> {
  await Promise.all([...byHolder(taken)].map(async ([holder, own]) => holder.fail(own, reasonOf(err))))
}

async function atHandler (taken: readonly Delivery[], work: () => Promise<unknown>): Promise<void> {
  const mark = (isAtHandler: boolean): void => {
    taken.forEach(delivery => {
      delivery.isAtHandler = isAtHandler
    })
  }
  mark(true)
  try {
    await work()
  } finally {
    mark(false)
  }
}

/**
 * Acknowledges blocks whose handler has returned, while the next ones are handled. Calls `onError` with those that were
 * rejected.
 */
function settleDone (taken: readonly Delivery[], onError: NonNullable<ConsumeOptions['onError']>): void {
  for (const [holder, own] of byHolder(taken)) {
    settleDoneAt(holder, own, onError)
  }
}

function settleDoneAt (
  member: Holder,
  taken: readonly Delivery[],
  onError: NonNullable<ConsumeOptions['onError']>
): void {
  // a handler that was asked to stop may not have finished
  const isStopped = ({ isAborted, isSettled }: Delivery): boolean => isAborted && !isSettled
  const stopped = taken.some(isStopped) ? taken.filter(isStopped) : []
  const done = stopped.length === 0 ? taken : taken.filter(delivery => !stopped.includes(delivery))
  member.settle(done, 'done').then(({ lost }) => {
    const refused = lost.length === 0 ? [] : done.filter(({ block: { height } }) => isIn(lost, height))
    if (refused.length > 0) {
      onError(refused[0]!.lossReason, refused) // another member has them now
    }
  }).catch(() => {/* the group couldn't be reached, and delivers them again; `onError` must not throw */})
  if (stopped.length > 0) {
    void member.settle(stopped, 'returned')
    onError(stopped[0]!.lossReason, stopped)
  }
}

export function isOpen ({ isSettled, isLost }: Delivery): boolean {
  return !isSettled && !isLost
}

/** Calls the handler with a batch and, if that fails, with smaller and smaller parts of it, in order. */
export async function settleBatch (
  member: Supply,
  batch: readonly Delivery[],
  handler: (deliveries: readonly Delivery[]) => unknown,
  onError: NonNullable<ConsumeOptions['onError']>
): Promise<void> {
  const parts = [batch]
  for (let part = parts.pop(); part != null; part = parts.pop()) {
    let error: unknown
    const isDone = await atHandler(part, async () => handler(part)).then(() => true, (err: unknown) => {
      error = err
      onError(err, part)
      return false
    })
    if (isDone) {
      settleDone(part, onError)
    } else {
      const left = part.filter(isOpen)
      if (left.length > 1) {
        const middle = Math.ceil(left.length / 2)
        parts.push(left.slice(middle), left.slice(0, middle))
      } else {
        await fail(left, error)
      }
    }
    // blocks with the failed key were returned with it; the time limit of the others restarts
    const rest = parts.splice(0).map(other => other.filter(isOpen)).filter(({ length }) => length > 0)
    if (member.isSuspended || member.hasEnded) {
      for (const [holder, own] of byHolder(rest.reverse().flat())) {
        void holder.settle(own, 'returned')
      }
      return
    }
    rest.flat().forEach(delivery => {
      delivery.working()
    })
    parts.push(...rest)
  }
}

/** Logs a warning for the first failed handler and the first one that took too long, for programs without `onError`. */
export function warnOnce (group: string): NonNullable<ConsumeOptions['onError']> {
  const reported = new Set<string>()

  return err => {
    const isLate = err instanceof LeaseLostError
    const what = isLate
      ? `a handler of group ${group} ended too late, and its blocks are delivered again`
      : `a handler of group ${group} failed, and its blocks are handed out again`
    if (!reported.has(what)) {
      reported.add(what)
      warn(
        `${what}: ${isLate ? err.message : (err as Error | undefined)?.stack ?? String(err)}`,
        'CATENARY_HANDLER_FAILED'
      )
    }
  }
}

function reasonOf (err: unknown): string | undefined {
  return toldReason(String((err as Error | undefined)?.message ?? err))
}
