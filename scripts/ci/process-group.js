// Runs a command in a process group of its own, so that everything that it has started can be stopped.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'

/** how long processes may take to clean up after SIGTERM, before they get SIGKILL */
export const GRACE_MS = 10_000
const LOOK_EVERY_MS = 100

/**
 * Runs a line of Bash until it ends or the signal is aborted. A command that was stopped has never passed, whatever its
 * exit code is.
 *
 * @param {string} command
 * @param {{ signal: AbortSignal, env?: NodeJS.ProcessEnv, graceMs?: number }} options
 * @returns {Promise<'passed' | 'failed' | 'stopped'>}
 */
export async function runInGroup (command, { signal, env, graceMs = GRACE_MS }) {
  if (signal.aborted) {
    return 'stopped'
  }
  const child = spawn('bash', ['-c', command], { detached: true, env, stdio: ['ignore', 'inherit', 'inherit'] })
  try {
    const [code] = await once(child, 'exit', { signal })

    return code === 0 ? 'passed' : 'failed'
  } catch (err) {
    if (!signal.aborted || child.pid == null) {
      throw err
    }
    await stop(child.pid, graceMs)

    return 'stopped'
  }
}

/**
 * @param {number} leader
 * @param {number} graceMs
 */
async function stop (leader, graceMs) {
  const endMs = performance.now() + graceMs
  let groups = signalGroups(withDescendants([leader]), 'SIGTERM')
  while (groups.length > 0 && performance.now() < endMs) {
    await pause(LOOK_EVERY_MS)
    groups = signalGroups(groups, 0)
  }
  signalGroups(withDescendants(groups), 'SIGKILL')
}

/**
 * Returns these process groups, and those that their processes have started, as Chromium's driver and the nemesis do.
 * Without the program `ps`, it finds no further groups.
 *
 * @param {readonly number[]} groups
 */
function withDescendants (groups) {
  const table = spawnSync('ps', ['-A', '-o', 'pid=', '-o', 'ppid=', '-o', 'pgid='], { encoding: 'utf8' }).stdout ?? ''
  const processes = Array.from(
    table.matchAll(/(\d+) +(\d+) +(\d+)/g),
    ([, id, parent, group]) => ({ id: Number(id), parent: Number(parent), group: Number(group) })
  )
  const found = new Set(groups)
  for (const group of found) {
    const members = new Set(processes.filter(one => one.group === group).map(({ id }) => id))
    for (const child of processes.filter(({ parent }) => members.has(parent))) {
      found.add(child.group)
    }
  }

  return [...found]
}

/**
 * Sends a signal to process groups, and returns those that still exist.
 *
 * @param {readonly number[]} groups
 * @param {NodeJS.Signals | 0} signal
 */
function signalGroups (groups, signal) {
  return groups.filter(group => {
    try {
      return process.kill(-group, signal)
    } catch (err) {
      // macOS reports EPERM for a group whose processes have all ended, until their parents have noticed.
      if (!['ESRCH', 'EPERM'].includes(/** @type {NodeJS.ErrnoException} */ (err).code ?? '')) {
        throw err
      }

      return false
    }
  })
}
