/**
 * Lets only one process at a time write to a backup. It works across hosts, and needs no conditional writes.
 *
 * Each process writes a lock file of its own, and then lists the others. It holds the lock once a listing shows no
 * other live file. If two processes see each other, the one whose file has the greater name withdraws. The holder keeps
 * rewriting its file, because other hosts consider a file dead after `EXPIRY_MS`. They measure that by the store's
 * clock, which their own lock file shows them.
 *
 * A holder can be suspended at any point, and wake up after another process has taken over. So every change of a file
 * first checks the lock. A request that has passed this check can still arrive late. A late manifest would replace the
 * new holder's run, so the lock file reserves each run's number, and the new holder continues after that number.
 */
import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { Backoff } from '../../../base/backoff.js'
import { systemClock } from '../../../base/clock.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { isRunning, thisProcess } from '../../../base/process-mark.js'
import { fromText, toText } from '../../../chain/index.js'
import { guardedStore } from './store-views.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { ProcessMark } from '../../../base/process-mark.js'

const PREFIX = 'in-use-'
const RENEW_MS = 10_000
const EXPIRY_MS = 45_000
/** A holder changes files for this long after a renewal. The rest of `EXPIRY_MS` allows for slow requests. */
const TRUSTED_MS = 25_000
/** S3 accepts the requests of a host whose clock is wrong by up to this much, in ms. */
const SKEW_MS = 15 * 60_000

interface Holder extends Partial<ProcessMark> {
  readonly host?: string
  readonly pidSpace?: string
  readonly isHeld?: boolean
  /** the highest number of a run whose manifest this process, or a former holder, may still be writing */
  readonly run?: number
  /** true if the file only remains to pass `run` on to the next holder */
  readonly isReleased?: boolean
}

type Other = Holder & { readonly key: string, readonly modifiedMs: number, readonly isLive: boolean }

/** A process's own lock file, and a function that returns the time since that file was written, in ms. */
interface OwnFile {
  readonly key: string
  readonly ageMs: () => number
}

/** Locks a backup. @throws {InvalidArgumentError} if another process writes to it; {@link ArchiveUnavailableError} */
export async function lockFolder (store: ObjectStore): Promise<FolderLock> {
  const lock = new FolderLock(store, { host: hostname(), pidSpace: ownPidSpace(), ...await thisProcess() })
  await lock.acquire()

  return lock
}

export class FolderLock {
  /** The backup's files. All changes must go through this store, which refuses them unless the lock is still held. */
  readonly store: ObjectStore
  readonly #unguarded: ObjectStore
  readonly #own: Holder
  readonly #key = `${PREFIX}${systemClock.randomHex(8)}.json`
  readonly #lost = new AbortController()
  /** Renewals run one at a time, and `release` waits for them, so that none writes the file again after the release. */
  #renewing = Promise.resolve()
  #stopRenewing = (): void => {}
  /** returns the time since the last successful renewal began, in ms */
  #ageMs = stopwatch()
  /** the highest run that a former holder may still write. It is 0 once this process has written a later run */
  #formerRun = 0
  #ownRun = 0
  #file: OwnFile = { key: this.#key, ageMs: stopwatch() }

  constructor (store: ObjectStore, own: Holder) {
    this.store = guardedStore(store, async () => await this.#confirm())
    this.#unguarded = store
    this.#own = own
  }

  /** aborts if another process has taken the lock after it expired, for example while this process was suspended */
  get lost (): AbortSignal {
    return this.#lost.signal
  }

  async acquire (): Promise<void> {
    try {
      await this.#write(false)
      const abandoned = await waitUntilAlone(this.#unguarded, this.#file)
      // A process that is visible from here has certainly ended. Any other one may only be suspended.
      this.#formerRun = Math.max(0, ...abandoned.filter(other => !isVisible(other)).map(({ run = 0 }) => run))
      if (this.#formerRun > 0) {
        await this.#write(false) // The number must not get lost if this process is killed now.
      }
      for (const other of abandoned) {
        await this.#unguarded.remove(other.key)
      }
      await this.#extend()
    } catch (err) {
      await this.release()
      throw err
    }
    this.#stopRenewing = systemClock.every(RENEW_MS, () => {
      this.renew().catch(() => {/* `lost` reports a lost lock, and the next renewal may reach the store */})
    })
  }

  /** Extends the lock. @throws {InvalidArgumentError} if it is lost */
  async renew (): Promise<void> {
    const extended = this.#renewing.then(async () => await this.#extend())
    this.#renewing = extended.catch(() => {/* the caller gets the error below */})
    await extended
  }

  /** Returns the number of the next run. @param last - the number of the backup's newest run, if it has one */
  runAfter (last = 0): number {
    return Math.max(last, this.#formerRun) + 1
  }

  /** Reserves a run's number, and calls `write` for its manifest. @throws {InvalidArgumentError} if the lock is lost */
  async addRun (run: number, write: () => Promise<void>): Promise<void> {
    this.#ownRun = run
    await this.renew()
    await write()
    this.#formerRun = 0
    await this.#confirm()
  }

  async release (): Promise<void> {
    this.#stopRenewing()
    await this.#renewing
    try {
      if (this.#formerRun === 0) {
        await this.#unguarded.remove(this.#key)
      } else {
        await this.#put({ run: this.#formerRun, isReleased: true })
      }
    } catch {
      // The file will expire, and the run's own result matters more.
    }
  }

  /** @throws {InvalidArgumentError} if the lock is lost; {@link ArchiveUnavailableError} if that can't be found out */
  async #confirm (): Promise<void> {
    if (this.#ageMs() > TRUSTED_MS) {
      await this.renew()
    }
    this.lost.throwIfAborted()
  }

  async #extend (): Promise<void> {
    this.lost.throwIfAborted()
    let sinceStartMs = await this.#checkOwnFile()
    if (sinceStartMs() > RENEW_MS) {
      sinceStartMs = await this.#checkOwnFile() // The first answer may be outdated.
    }
    await this.#write(true)
    // During a long pause before that write, another process may have taken the lock, and may have released it again.
    if (this.#ageMs() > EXPIRY_MS && sinceStartMs() > RENEW_MS) {
      this.#lose()
    }
    // The other lock files are checked too, because another process may have deleted this process's lock file and taken
    // the lock just before this process rewrote its file. If that file had expired, a process may be about to do so.
    const mayHaveExpired = this.#ageMs() > TRUSTED_MS
    const others = await othersOf(this.#unguarded, this.#file)
    if (others.some(({ isLive, isHeld }) => isLive && (isHeld === true || mayHaveExpired))) {
      this.#lose()
    }
    this.#ageMs = sinceStartMs
  }

  /** Checks that no other process has deleted the lock file. Returns a stopwatch for the answer's age. */
  async #checkOwnFile (): Promise<() => number> {
    const ageMs = stopwatch()
    if (await this.#unguarded.get(this.#key) == null) {
      this.#lose()
    }

    return ageMs
  }

  #lose (): never {
    const { location } = this.#unguarded
    this.#lost.abort(
      new InvalidArgumentError(
        `another process has taken over ${location}, or has deleted its files, or this process was suspended for too long. Run the backup again`
      )
    )
    throw this.lost.reason
  }

  async #write (isHeld: boolean): Promise<void> {
    await this.#put({ ...this.#own, isHeld, run: Math.max(this.#formerRun, this.#ownRun) })
  }

  async #put (holder: Holder): Promise<void> {
    await this.#unguarded.put(this.#key, fromText(`${JSON.stringify(holder)}\n`))
    this.#file = { key: this.#key, ageMs: stopwatch() }
  }
}

/**
 * Returns a function that measures the time since this call, in ms. It reads both clocks, because the monotonic clock
 * stands still while a machine is suspended, and the wall clock can be set back.
 */
function stopwatch (): () => number {
  const startMs = systemClock.nowMs()
  const startMicros = systemClock.nowMicros()

  return () => Math.max(systemClock.nowMs() - startMs, (systemClock.nowMicros() - startMicros) / 1000)
}

/**
 * Waits until no other live lock file exists, and returns the abandoned ones.
 *
 * @throws {InvalidArgumentError} if another process holds the lock, or is waiting for it too and has a lock file with a
 *   smaller name
 */
async function waitUntilAlone (store: ObjectStore, own: OwnFile): Promise<Other[]> {
  for (const backoff = new Backoff();; await systemClock.delay(backoff.next())) {
    const others = await othersOf(store, own)
    const first = others.find(other => other.isLive && (other.isHeld !== false || other.key < own.key))
    if (first != null) {
      throw new InvalidArgumentError(
        `${nameOf(first)} is writing to ${store.location}. Wait for it. If it was killed, its lock expires within ${
          EXPIRY_MS / 1000
        } s`
      )
    }
    if (others.every(({ isLive }) => !isLive)) {
      return others
    }
  }
}

/** @throws {InvalidArgumentError} naming the process that is writing to a backup, if there is one */
export async function checkUnlocked (store: ObjectStore): Promise<void> {
  const others = await othersOf(store)
  const holder = others.find(({ isLive }) => isLive) ?? await renewedAmong(store, others)
  if (holder != null) {
    throw new InvalidArgumentError(
      `The cluster can't be restored while ${
        nameOf(holder)
      } is writing to ${store.location}. Stop that catenary backup first. If it was killed, its lock expires within ${
        EXPIRY_MS / 1000
      } s`
    )
  }
}

function nameOf ({ pid, host }: Holder): string {
  return pid == null ? 'another process' : `process ${pid} on ${String(host)}`
}

/**
 * Returns a holder whose lock only seems to have expired, because this host's clock is ahead of the store's. A caller
 * without a lock file can't read the store's clock, so this waits for the next renewal.
 */
async function renewedAmong (store: ObjectStore, expired: readonly Other[]): Promise<Other | undefined> {
  const doubtful = expired.filter(other =>
    !isVisible(other) && other.isReleased !== true && systemClock.nowMicros() / 1000 - other.modifiedMs < SKEW_MS
  )
  if (doubtful.length === 0) {
    return undefined
  }
  await systemClock.delay(1.5 * RENEW_MS)

  return (await othersOf(store)).find(({ key, modifiedMs, isReleased }) =>
    isReleased !== true && doubtful.some(before => before.key === key && before.modifiedMs < modifiedMs)
  )
}

async function othersOf (store: ObjectStore, own?: OwnFile): Promise<Other[]> {
  const ownAgeMs = own?.ageMs() ?? 0
  const listed = await Array.fromAsync(store.list(PREFIX))
  const ownMs = listed.find(({ key }) => key === own?.key)?.modifiedMs
  const nowMs = ownMs == null ? systemClock.nowMicros() / 1000 : ownMs + ownAgeMs
  const others: Other[] = []
  for (const { key, modifiedMs } of listed) {
    const bytes = key === own?.key || !key.endsWith('.json') ? undefined : await store.get(key)
    if (bytes != null) {
      const holder = holderIn(bytes)
      const isLive = isVisible(holder) ? await isRunning(holder as ProcessMark) : nowMs - modifiedMs < EXPIRY_MS
      others.push({ ...holder, key, modifiedMs, isLive: isLive && holder.isReleased !== true })
    }
  }

  return others
}

/** Returns true if a holder's pid means the same process here. Containers and machines can share a host name. */
function isVisible ({ host, pidSpace }: Holder): boolean {
  return host === hostname() && (pidSpace == null || pidSpace === ownPidSpace())
}

/** Identifies the running kernel and this process's namespace of pids; undefined except on Linux. */
function ownPidSpace (): string | undefined {
  try {
    return `${readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()} ${readlinkSync('/proc/self/ns/pid')}`
  } catch {
    return undefined
  }
}

function holderIn (bytes: Uint8Array): Holder {
  try {
    return { ...JSON.parse(toText(bytes)) as Holder }
  } catch {
    return {} // An unreadable file counts as a lock until it expires.
  }
}
