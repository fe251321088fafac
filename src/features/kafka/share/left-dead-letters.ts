/**
 * Moves the dead letters that a partition's leader has left behind in a native group without members. The node that
 * measures the group's lag notices them, so there is no timer and no search for them.
 */
import PQueue from 'p-queue'
import { Cancellation } from '../../../base/abort.js'
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError } from '../../../base/errors.js'
import { SHARE_PREFIX } from '../../../chain/share-prefix.js'
import { messageOf } from '../wire/errors.js'
import { ShareDeadLetters } from './share-dead-letters.js'
import { shareSettingsOf } from './share-settings.js'
import type { StreamId } from '../../../chain/index.js'
import type { UnattendedGroup } from '../../groups/node/dead-letter-guard.js'
import type { GatewayRuntime } from '../runtime.js'

/** the number of native groups whose dead letters are copied concurrently. Each has a batch of copies in memory */
const MOVED_AT_ONCE = 4
/** the time limit for one native group, in ms, so that a used-up quota doesn't hold up the other groups */
const MOVE_TIMEOUT_MS = 30_000
/** the time limit if a deletion or a reset waits for the move, in ms. It is shorter than a client waits for those */
const MOVE_NOW_TIMEOUT_MS = 5_000
/** the pause after a failure, in ms. It is long, because most failures need an operator */
const RETRY_MS = 5 * 60_000

export class LeftDeadLetters {
  readonly #runtime: GatewayRuntime
  readonly #moves = new PQueue({ concurrency: MOVED_AT_ONCE })
  /** the native groups that are in `#moves`, or in the pause after a failure */
  readonly #busy = new Set<StreamId>()
  readonly #stopped = new AbortController()

  constructor (runtime: GatewayRuntime) {
    this.#runtime = runtime
  }

  /** Moves a native group's dead letters, if it belongs to a share group with a topic for them. Never rejects. */
  async move (native: UnattendedGroup): Promise<void> {
    const { catalog, clock, logger } = this.#runtime
    const { signal } = this.#stopped
    const group = native.name.slice(SHARE_PREFIX.length)
    const isWanted = (): boolean =>
      !signal.aborted && shareSettingsOf(catalog, group).deadLetterTopic !== '' &&
      catalog.whyGone(native.stream) == null
    if (!native.name.startsWith(SHARE_PREFIX) || this.#busy.has(native.stream) || !isWanted()) {
      return
    }
    this.#busy.add(native.stream)
    try {
      await this.#moves.add(async () => await this.#flush(native, MOVE_TIMEOUT_MS))
    } catch (err) {
      if (isWanted()) {
        logger('kafka').warn(
          'could not move the dead letters of share group %s on %s, will retry: %s',
          group,
          catalog.byStream(native.source)?.name,
          messageOf(err)
        )
        await clock.delay(RETRY_MS, signal)
      }
    }
    this.#busy.delete(native.stream)
  }

  /** Moves the dead letters of a share group's partition that a deletion or a reset would drop. Never rejects. */
  async moveNow (native: UnattendedGroup): Promise<void> {
    await this.#flush(native, MOVE_NOW_TIMEOUT_MS).catch((err: unknown) => {
      // Only the log gets the cause, which can name topics and logins that the caller may not know of.
      const cause = JSON.stringify(messageOf(err))
      this.#runtime.refusals.count('deletions or resets of share groups with dead letters', cause)
    })
  }

  stop (): void {
    this.#stopped.abort()
  }

  /** @throws {DeadlineError}, or the reason why a dead letter can't be copied */
  async #flush ({ name, stream, source: id }: UnattendedGroup, timeoutMs: number): Promise<void> {
    const { catalogStream, client, clock } = this.#runtime
    const group = name.slice(SHARE_PREFIX.length)
    const ended = new Cancellation(this.#stopped.signal)
    const { signal } = ended
    const late = (): Error => new DeadlineError(`Copying takes over ${timeoutMs} ms`)
    try {
      await withDeadline(clock, timeoutMs, { late, signal }, async () => {
        await catalogStream.catchUp() // A node that has just started may have outdated configs and permissions.
        const source = await client.openPartition(id, { signal })
        await new ShareDeadLetters(this.#runtime, { group, source, stream }, signal).flush()
      })
    } finally {
      ended.abort(new Error('The attempt to move the dead letters has ended'))
      ended.release()
    }
  }
}
