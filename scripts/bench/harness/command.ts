/** Runs a program, and returns the CPU time that it took. */
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** the command line */
export const MAIN = fileURLToPath(new URL('../../../src/bin/catenary.js', import.meta.url))
/** reports the process's CPU time at exit: time spent waiting for a processor is not its own cost */
const METER = `data:text/javascript,${
  encodeURIComponent(
    "import { writeSync } from 'node:fs'; process.on('exit', () => { const { user, system } = process.cpuUsage(); writeSync(3, String((user + system) / 1000)) })"
  )
}`

/** @param peers - the cluster of a command, which reads one line from its input */
export async function cpuMsOf (args: readonly string[], peers: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, ['--import', METER, ...args], {
    stdio: ['pipe', 'ignore', 'inherit', 'pipe'],
    env: { ...process.env, CATENARY_PEERS: peers.join() }
  })
  child.stdin!.on('error', () => {/* a command that reads nothing has already exited */})
  child.stdin!.end('one\n')
  let told = ''
  child.stdio[3]!.on('data', chunk => {
    told += String(chunk)
  })
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject)
    child.on('close', resolve)
  })
  if (code !== 0) {
    throw new Error(`${args.join(' ')} ended with ${code}`)
  }

  return Number(told)
}
