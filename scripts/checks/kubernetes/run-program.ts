import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

const TIMEOUT_MS = 15 * 60_000
const OUTPUT_BYTES_MAX = 256 * 1024 * 1024

/**
 * Runs a program without a shell, and returns its trimmed output. The command is a list of arguments, or a line whose
 * arguments contain no spaces.
 *
 * @throws with the program's standard error, unless it exits with 0
 */
export async function runProgram (
  command: string | readonly string[],
  { input, cwd }: { readonly input?: string, readonly cwd?: string } = {}
): Promise<string> {
  const [file, ...args] = typeof command === 'string' ? command.split(' ') : command
  const running = promisify(execFile)(file!, args, { cwd, timeout: TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX })
  running.child.stdin!.on('error', () => {/* The exit code reports why the program has stopped reading. */}).end(input)

  return (await running).stdout.trim()
}

/** Returns whether a command exits with 0. */
export async function succeeds (...args: Parameters<typeof runProgram>): Promise<boolean> {
  return await runProgram(...args).then(() => true, () => false)
}
