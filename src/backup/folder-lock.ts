/**
 * Lets one process at a time write to a backup, also across hosts. A lock is a numbered file that its holder keeps
 * touching. A process that finds only abandoned ones creates the next number, which only one can do.
 */
import { readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { systemClock } from '../base/clock.js'
import { InvalidArgumentError } from '../base/errors.js'
import { isRunning, thisProcess } from '../base/process-mark.js'
import { failedFile } from './failed-file.js'
import type { ProcessMark } from '../base/process-mark.js'

const LOCK_FILE = /^in-use-(\d+)\.json$/
const RENEW_MS = 5_000
const EXPIRY_MS = 45_000

type Holder = Partial<ProcessMark> & { readonly host?: string }

export interface FolderLock {
  /** aborts if the lock has expired, for example while this process was suspended, and another one has taken it */
  readonly lost: AbortSignal
  /** Extends the lock. @throws {InvalidArgumentError} if it is lost */
  renew(): Promise<void>
  release(): Promise<void>
}

/** Locks a directory. @throws {InvalidArgumentError} if another process is writing to it; {@link StorageError} */
export async function lockFolder (folder: string): Promise<FolderLock> {
  const pathOf = (number: number): string => join(folder, `in-use-${number}.json`)
  const abandoned = await abandonedLocks(folder)
  const path = pathOf(Math.max(0, ...abandoned.values()) + 1)
  // the random id tells this lock from a later one with the same number
  const content = `${JSON.stringify({ host: hostname(), ...await thisProcess(), id: systemClock.randomHex(8) })}\n`
  await writeFile(path, content, { flag: 'wx', mode: 0o600 }).catch((err: NodeJS.ErrnoException) => {
    throw err.code === 'EEXIST' ? inUse(folder, {}) : failedFile('write', path, err)
  })

  const lost = new AbortController()
  const isHeld = async (): Promise<boolean> => await readFile(path, 'utf8').catch(unlessMissing(path)) === content
  const renew = async (): Promise<void> => {
    if (!await isHeld()) {
      lost.abort(new InvalidArgumentError(`another process has taken over ${folder}. Run the backup again after it`))
    }
    lost.signal.throwIfAborted()
    const now = systemClock.nowMicros() / 1e6
    await utimes(path, now, now).catch(() => {/* some mounted buckets can't; the lock then expires */})
  }
  const stopRenewing = systemClock.every(RENEW_MS, () => {
    renew().catch(() => {/* `lost` reports it */})
  })
  const release = async (): Promise<void> => {
    stopRenewing()
    if (await isHeld()) {
      await rm(path, { force: true })
    }
  }

  try {
    // numbers start again after a release, so another process may have created a different one meanwhile
    for (const other of (await abandonedLocks(folder, path)).keys()) {
      await rm(other, { force: true })
    }
  } catch (err) {
    await release()
    throw err
  }

  return { lost: lost.signal, renew, release }
}

/** Returns the number of each lock by its path. @throws {InvalidArgumentError} if one is in use */
async function abandonedLocks (folder: string, own?: string): Promise<Map<string, number>> {
  const locks = new Map<string, number>()
  for (const name of await readdir(folder).catch(unlessMissing(folder)) ?? []) {
    const [, number] = LOCK_FILE.exec(name) ?? []
    const path = join(folder, name)
    if (number == null || path === own) {
      continue
    }
    const holder = holderIn(await readFile(path, 'utf8').catch(unlessMissing(path)))
    const { mtimeMs = 0 } = await stat(path).catch(unlessMissing(path)) ?? {}
    const isLive = holder.host === hostname()
      ? await isRunning(holder as ProcessMark)
      : systemClock.nowMicros() / 1000 - mtimeMs < EXPIRY_MS
    if (isLive) {
      throw inUse(folder, holder)
    }
    locks.set(path, Number(number))
  }

  return locks
}

function holderIn (text: string | undefined): Holder {
  try {
    return { ...JSON.parse(text ?? '') as Holder }
  } catch {
    return {} // it is still being written
  }
}

function inUse (folder: string, { pid, host }: Holder): InvalidArgumentError {
  const holder = pid == null ? 'another process' : `process ${pid} on ${String(host)}`

  return new InvalidArgumentError(
    `${holder} is writing to ${folder}. Wait for it. If it was killed, its lock expires within ${EXPIRY_MS / 1000} s`
  )
}

function unlessMissing (path: string): (err: NodeJS.ErrnoException) => undefined {
  return err => {
    if (err.code !== 'ENOENT') {
      throw failedFile('read', path, err)
    }
    return undefined
  }
}
