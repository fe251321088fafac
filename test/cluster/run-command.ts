import { PassThrough, Writable } from 'node:stream'
import { run } from '../../src/cli/run.js'
import type { Backend } from '../../src/cli/backend.js'
import type { Terminal } from '../../src/cli/terminal.js'
import type { Client } from '../../src/api/surface.js'
import type { LocalCluster } from './local-cluster.js'

export class Sink extends Writable {
  text = ''

  override _write (chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.text += Buffer.from(chunk).toString()
    done()
  }
}

export interface CommandOptions extends Partial<Terminal> {
  readonly input?: string
  /** returns the client that the command uses and closes @default the operator's */
  readonly connect?: () => Promise<Client>
}

/** Runs a command of `catenary` in this process, by default in the cluster's directory. */
export async function runCommand (
  cluster: LocalCluster,
  args: readonly string[],
  { input = '', connect = async () => await cluster.operator(), ...given }: CommandOptions = {}
): Promise<{ code: number, stdout: string, stderr: string }> {
  const [stdout, stderr] = [new Sink(), new Sink()]
  const terminal: Terminal = {
    stdin: new PassThrough().end(input),
    stdout,
    stderr,
    env: { ...process.env, CATENARY_PEERS: cluster.file.nodes.flatMap(({ addresses }) => addresses).join() },
    cwd: cluster.dir,
    interrupt: new AbortController().signal,
    startedAtMs: Date.now(),
    ...given
  }
  const code = await run([...args], terminal, { connect } as unknown as Backend)

  return { code, stdout: stdout.text, stderr: stderr.text }
}
