import { PassThrough, Writable } from 'node:stream'
import { systemClock } from '../../src/base/clock.js'
import { run } from '../../src/cli/run.js'
import type { Backend } from '../../src/cli/backend.js'
import type { Terminal } from '../../src/cli/output/terminal.js'
import type { Client } from '../../src/api/surface.js'
import type { LocalCluster } from './local-cluster.js'
import type { VirtualCluster } from './virtual-cluster.js'

export class Sink extends Writable {
  text = ''

  override _write (chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.text += Buffer.from(chunk).toString()
    done()
  }
}

export interface CommandOptions extends Partial<Terminal> {
  readonly input?: string | Uint8Array
  /** returns the client that the command uses and closes @default the operator's */
  readonly connect?: () => Promise<Client>
}

/** Runs a command of `catenary` in this process, by default in the cluster's directory. */
export async function runCommand (
  cluster: LocalCluster | VirtualCluster,
  args: readonly string[],
  { input = '', connect = async () => await cluster.operator(), ...given }: CommandOptions = {}
): Promise<{ code: number, stdout: string, stderr: string }> {
  const [stdout, stderr] = [new Sink(), new Sink()]
  // `connect` ignores them, but a command needs some peers, and simulated nodes have no addresses
  const peers = cluster.file.nodes.map(({ peerId, addresses }) => addresses[0] ?? `/ip4/127.0.0.1/tcp/1/p2p/${peerId}`)
  const terminal: Terminal = {
    stdin: new PassThrough().end(input),
    stdout,
    stderr,
    env: { ...process.env, CATENARY_PEERS: peers.join() },
    cwd: cluster.dir,
    interrupt: new AbortController().signal,
    startedAtMs: Math.floor(systemClock.nowMicros() / 1000),
    ...given
  }
  const code = await run([...args], terminal, { connect } as unknown as Backend)

  return { code, stdout: stdout.text, stderr: stderr.text }
}
