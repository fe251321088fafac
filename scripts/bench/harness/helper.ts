/** The far end of a measurement, as a process of its own. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

export interface Helper<Ready> {
  /** what it reported once it could be reached */
  readonly ready: Ready
  readonly pid: number
  stop(): Promise<void>
}

/** `module` is the path, from this folder, of a file that sends one message when it is ready. */
export async function startHelper<Ready> (module: string, ...args: readonly string[]): Promise<Helper<Ready>> {
  const child = fork(fileURLToPath(new URL(module, import.meta.url)), args, {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc']
  })
  const exited = once(child, 'exit')
  const ended = exited.then((): never => {
    throw new Error(`${module} ended before it was ready`)
  })
  const [ready] = await Promise.race([once(child, 'message'), ended]) as [Ready]
  // from now on it runs until it is stopped
  ended.catch(() => {})

  return {
    ready,
    pid: child.pid!,
    async stop () {
      child.kill('SIGKILL')
      await exited
    }
  }
}
