/** Runs a user's command in the system's shell: `/bin/sh`, or `cmd.exe` on Windows. */
import { spawn } from 'node:child_process'
import { InvalidArgumentError } from '../../base/errors.js'
import { IS_WINDOWS } from '../../base/platform.js'
import type { ChildProcess, SpawnOptions } from 'node:child_process'

/** The shell itself could not be started, so trying the command again is pointless. */
export class NoShellError extends InvalidArgumentError {
  constructor (cause: Error) {
    super(`could not run the command, because the shell did not start: ${cause.message}`, { cause })
  }
}

export interface ShellOptions extends Pick<SpawnOptions, 'cwd' | 'env' | 'stdio'> {
  /** true for a separate process group, which the terminal's Ctrl-C doesn't reach; not on Windows @default false */
  readonly isSeparate?: boolean
}

export class ShellCommand {
  readonly child: ChildProcess
  readonly #isGroup: boolean

  constructor (command: string, { isSeparate = false, ...options }: ShellOptions) {
    // on Windows, a detached shell has no console, so each program that it starts would open a window
    this.#isGroup = isSeparate && !IS_WINDOWS
    this.child = spawn(command, { ...options, shell: true, detached: this.#isGroup })
  }

  /** Sends a signal to the shell, or to its separate group. On Windows, it kills the shell and all that it started. */
  kill (signal: 'SIGTERM' | 'SIGKILL'): void {
    const { child } = this
    if (child.pid == null) {
      return
    }
    if (this.#isGroup) {
      try {
        process.kill(-child.pid, signal)
      } catch { /* it has ended */ }
    } else if (!IS_WINDOWS) {
      child.kill(signal)
    } else if (child.exitCode == null) {
      spawn('taskkill', ['/T', '/F', '/PID', String(child.pid)], { stdio: 'ignore', windowsHide: true })
        .on('error', () => {/* `close` follows */})
        .once('close', () => child.kill(signal))
    }
  }
}
