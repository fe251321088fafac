import { PassThrough, Writable } from 'node:stream'
import { Client } from '../../src/api/surface.js'
import { run } from '../../src/cli/run.js'
import { FakeCluster, FakeConnector } from '../client/fake-node.js'
import { patientClock } from '../patient-clock.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Backend } from '../../src/cli/backend.js'
import type { Terminal } from '../../src/cli/output/terminal.js'

export interface Ran {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

class Sink extends Writable {
  text = ''

  override _write (chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.text += Buffer.from(chunk).toString('latin1')
    done()
  }
}

/** A command line over a cluster in memory: nothing is started, no file but those named is touched. */
export class FakeShell {
  readonly cluster = new FakeCluster()
  readonly calls: unknown[] = []
  readonly env: Record<string, string> = {
    CATENARY_PEERS: this.cluster.peers.flatMap(({ addresses }) => addresses).join(),
    CATENARY_KEY: '/nowhere/key'
  }
  cwd = '/nowhere'
  stdin = new PassThrough()
  interrupt = new AbortController()
  peers: readonly string[] = []
  /** with which key and credential it came, the last time */
  came: { readonly keyFile: string | undefined, readonly credential: string | undefined } | undefined

  async run (line: string, input?: string | Uint8Array): Promise<Ran> {
    const stdout = new Sink()
    const stderr = new Sink()
    this.stdin = new PassThrough()
    if (input != null) {
      this.stdin.end(input)
    }
    const terminal: Terminal = {
      stdin: this.stdin,
      stdout,
      stderr,
      env: this.env,
      cwd: this.cwd,
      startedAtMs: Date.now(),
      interrupt: this.interrupt.signal
    }
    const code = await run(line.split(' ').filter(word => word !== ''), terminal, this.#backend())

    return { code, stdout: stdout.text, stderr: stderr.text }
  }

  #backend (): Backend {
    return {
      version: async () => '1.2.3',
      connect: async (peers, keyFile, { timeoutMs = 500, catalog, credential, trustKeys }) => {
        this.peers = peers
        this.came = { keyFile, credential }
        return new Client(
          new FakeConnector(this.cluster),
          onlyGiven({
            clock: patientClock,
            peers,
            catalog,
            trustKeys,
            requestTimeoutMs: 200,
            deadlineMs: timeoutMs,
            backoff: { firstMs: 1, maxMs: 5 }
          })
        )
      },
      testnet: async command => {
        this.calls.push(command)
      },
      initCluster: async command => {
        this.calls.push(command)
      },
      runNode: async command => {
        this.calls.push(command)
      }
    }
  }
}
