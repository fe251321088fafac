/** Calls the handlers of a group's members, and settles the blocks according to the result. */
import { warn } from '../../../base/warn.js'
import { LeaseLostError } from '../../../base/errors.js'
import { isIn } from '../../../chain/heights.js'
import { toldReason } from './delivery.js'
import { describeThrown } from '../../../base/describe-thrown.js'
import type { Delivery, Holder } from './delivery.js'
import type { ConsumeOptions } from './group-options.js'
import type { Supply } from './group-membership.js'

/**
 * Runs `work`, which calls a handler. If it succeeds, the blocks that the handler hasn't settled itself are
 * acknowledged. If it throws, they are reported as failed, and will be delivered again. The caller can handle the next
 * blocks while the acknowledgement is still in progress.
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

/** Groups deliveries by the member that has delivered them, because a batch may have blocks of several partitions. */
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
 * Acknowledges blocks whose handler has returned, without waiting for the result. Calls `onError` with the blocks whose
 * acknowledgement the group rejects because it came too late.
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
  // A handler whose signal has aborted may have returned without finishing, so its block isn't acknowledged.
  const isStopped = ({ isAborted, isSettled }: Delivery): boolean => isAborted && !isSettled
  const stopped = taken.some(isStopped) ? taken.filter(isStopped) : []
  const done = stopped.length === 0 ? taken : taken.filter(delivery => !stopped.includes(delivery))
  member.settle(done, 'done').then(({ lost }) => {
    const refused = lost.length === 0 ? [] : done.filter(({ record: { height } }) => isIn(lost, height))
    if (refused.length > 0) {
      onError(refused[0]!.lossReason, refused) // Another member has these blocks now.
    }
  }).catch(() => {/* the group is unreachable, and will deliver the blocks again; `onError` must not throw */})
  if (stopped.length > 0) {
    void member.settle(stopped, 'returned')
    onError(stopped[0]!.lossReason, stopped)
  }
}

export function isOpen ({ isSettled, isLost }: Delivery): boolean {
  return !isSettled && !isLost
}

/**
 * Calls the handler with a batch. If the handler throws, it gets the first half of the batch and then the second, and
 * so on, until the block that fails is alone. Only that block counts as failed.
 */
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
    // If a block has failed, the group has also taken back the later blocks of its key, so these are left out. The time
    // limit `maxHandleMs` restarts for the remaining blocks.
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

/**
 * Returns the default `onError`. It logs one warning for the first handler that fails, and one for the first handler
 * that takes too long.
 */
export function warnOnce (group: string): NonNullable<ConsumeOptions['onError']> {
  const reported = new Set<string>()

  return err => {
    const isLate = err instanceof LeaseLostError
    const what = isLate
      ? `a handler of group ${group} ended too late, and its records are delivered again`
      : `a handler of group ${group} failed, and its records are handed out again`
    if (!reported.has(what)) {
      reported.add(what)
      const stack = !isLate && err instanceof Error && err.message !== '' ? err.stack : undefined
      warn(`${what}: ${stack ?? describeThrown(err)}`, 'CATENARY_HANDLER_FAILED')
    }
  }
}

function reasonOf (err: unknown): string | undefined {
  return toldReason(describeThrown(err))
}
