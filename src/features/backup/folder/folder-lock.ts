/**
 * Lets only one process at a time write to a backup. It works across hosts, and needs no conditional writes.
 *
 * Each process writes a lock file of its own, and then lists the others. It holds the lock once a listing shows no
 * other live file. If two processes see each other, the one whose file has the greater name withdraws. The holder keeps
 * rewriting its file, because other hosts consider a file dead after `EXPIRY_MS`.
 */
import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { Backoff } from '../../../base/backoff.js'
import { systemClock } from '../../../base/clock.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { isRunning, thisProcess } from '../../../base/process-mark.js'
import { fromText, toText } from '../../../chain/index.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { ProcessMark } from '../../../base/process-mark.js'

const PREFIX = 'in-use-'
const RENEW_MS = 10_000
const EXPIRY_MS = 45_000

type Holder = Partial<ProcessMark> & { readonly host?: string, readonly pidSpace?: string, readonly isHeld?: boolean }
type Other = Holder & { readonly key: string, readonly isLive: boolean }

export interface FolderLock {
  /** aborts if another process has taken the lock after it expired, for example while this process was suspended */
  readonly lost: AbortSignal
  /** Extends the lock. @throws {InvalidArgumentError} if it is lost */
  renew(): Promise<void>
  release(): Promise<void>
}

/**
 * Locks a backup. @throws {InvalidArgumentError} if another process is writing to it; {@link ArchiveUnavailableError}
 */
export async function lockFolder (store: ObjectStore): Promise<FolderLock> {
  const key = `${PREFIX}${systemClock.randomHex(8)}.json`
  const own = { host: hostname(), pidSpace: ownPidSpace(), ...await thisProcess() }
  const write = async (isHeld: boolean): Promise<void> => {
    await store.put(key, fromText(`${JSON.stringify({ ...own, isHeld })}\n`))
  }
  const lost = new AbortController()
  const extend = async (): Promise<void> => {
    lost.signal.throwIfAborted()
    const exists = await store.get(key) != null
    if (exists) {
      await write(true)
    }
    // The other lock files are checked too, because another process may have deleted this process's lock file and taken
    // the lock just before this process rewrote its file.
    if (!exists || (await othersOf(store, key)).some(({ isLive, isHeld }) => isLive && isHeld === true)) {
      lost.abort(
        new InvalidArgumentError(
          `another process has taken over ${store.location}, or has deleted its files. Run the backup again after it`
        )
      )
    }
    lost.signal.throwIfAborted()
  }

  try {
    await write(false)
    await waitUntilAlone(store, key)
    await extend()
  } catch (err) {
    await store.remove(key).catch(() => {/* the file will expire */})
    throw err
  }

  // Renewals run one at a time, and `release` waits for them, so that none writes the file again after the release.
  let renewing = Promise.resolve()
  const renew = async (): Promise<void> => {
    const extended = renewing.then(extend)
    renewing = extended.catch(() => {/* the caller gets the error below */})
    await extended
  }
  const stopRenewing = systemClock.every(RENEW_MS, () => {
    renew().catch(() => {/* `lost` reports a lost lock, and the next renewal may reach the store */})
  })

  return {
    lost: lost.signal,
    renew,
    release: async () => {
      stopRenewing()
      await renewing
      await store.remove(key).catch(() => {/* the file will expire, and the run's own result matters more */})
    }
  }
}

/**
 * Waits until no other live lock file exists, and then deletes the abandoned ones.
 *
 * @throws {InvalidArgumentError} if another process holds the lock, or is waiting for it too and has a lock file with a
 *   smaller name
 */
async function waitUntilAlone (store: ObjectStore, key: string): Promise<void> {
  for (const backoff = new Backoff();; await systemClock.delay(backoff.next())) {
    const others = await othersOf(store, key)
    const first = others.find(other => other.isLive && (other.isHeld !== false || other.key < key))
    if (first != null) {
      throw new InvalidArgumentError(
        `${nameOf(first)} is writing to ${store.location}. Wait for it. If it was killed, its lock expires within ${
          EXPIRY_MS / 1000
        } s`
      )
    }
    if (others.every(({ isLive }) => !isLive)) {
      for (const other of others) {
        await store.remove(other.key)
      }
      return
    }
  }
}

/** @throws {InvalidArgumentError} naming the process that is writing to a backup, if there is one */
export async function checkUnlocked (store: ObjectStore): Promise<void> {
  const holder = (await othersOf(store, '')).find(({ isLive }) => isLive)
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

async function othersOf (store: ObjectStore, own: string): Promise<Other[]> {
  const others: Other[] = []
  for await (const { key, modifiedMs } of store.list(PREFIX)) {
    const bytes = key === own || !key.endsWith('.json') ? undefined : await store.get(key)
    if (bytes != null) {
      const holder = holderIn(bytes)
      const isLive = isVisible(holder)
        ? await isRunning(holder as ProcessMark)
        : systemClock.nowMicros() / 1000 - modifiedMs < EXPIRY_MS
      others.push({ ...holder, key, isLive })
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
