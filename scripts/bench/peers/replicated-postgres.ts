/**
 * PostgreSQL with Catenary's promises: three copies, of which two have synced each commit, and TLS on all connections.
 * It only listens on loopback.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { eventually } from '../../../test/cluster/eventually.js'
import type { ChildProcess } from 'node:child_process'
import type { PostgresInstallation } from '../../../test/faults/postgres.js'

const PRIMARY_SETTINGS = [
  'listen_addresses=127.0.0.1',
  'unix_socket_directories=',
  'ssl=on',
  'synchronous_standby_names=ANY 1 (*)'
]
const STANDBYS = ['first-standby', 'second-standby']

export class ReplicatedPostgres {
  readonly #installation: PostgresInstallation
  readonly #port: number
  readonly #dir = mkdtempSync(join(tmpdir(), 'catenary-postgres-'))
  /** libpq looks for certificates in `HOME`, and fails if it may not read that directory */
  readonly #options: PostgresInstallation['user'] & { readonly cwd: string, readonly env: NodeJS.ProcessEnv }
  readonly #servers: ChildProcess[] = []

  private constructor (installation: PostgresInstallation, port: number) {
    this.#installation = installation
    this.#port = port
    this.#options = { ...installation.user, cwd: this.#dir, env: { ...process.env, HOME: this.#dir } }
  }

  /** Resolves once both standbys follow the primary. It needs `openssl`. */
  static async start (installation: PostgresInstallation): Promise<ReplicatedPostgres> {
    const [port] = await freePorts(1)
    const postgres = new ReplicatedPostgres(installation, port!)
    try {
      await postgres.#start()
    } catch (err) {
      await postgres.stop()
      throw err
    }

    return postgres
  }

  /** The certificate is self-signed, so the client doesn't verify it. */
  get connectionString (): string {
    return `postgresql://test@127.0.0.1:${this.#port}/postgres?sslmode=no-verify`
  }

  async stop (): Promise<void> {
    const running = this.#servers.filter(({ exitCode, signalCode }) => exitCode == null && signalCode == null)
    await Promise.all(running.map(async server => {
      const ended = once(server, 'exit')
      server.kill('SIGQUIT')
      await ended
    }))
    rmSync(this.#dir, { recursive: true, force: true })
  }

  async #start (): Promise<void> {
    const { bin, user: { uid, gid } } = this.#installation
    if (uid != null && gid != null) {
      chownSync(this.#dir, uid, gid)
    }
    const primary = `host=127.0.0.1 port=${this.#port} user=test dbname=postgres sslmode=require`
    const query = async (sql: string): Promise<string> => await this.#run(join(bin, 'psql'), [primary, '-qAtXc', sql])

    await this.#run(join(bin, 'initdb'), ['-D', 'primary', '-A', 'trust', '-U', 'test', '--no-sync'])
    const certificate = 'req -x509 -nodes -newkey rsa:2048 -subj /CN=localhost -keyout primary/server.key'
    await this.#run('openssl', [...certificate.split(' '), '-out', 'primary/server.crt'])
    this.#serve('primary', PRIMARY_SETTINGS)
    await eventually('PostgreSQL answers', async () => await query('SELECT 1').then(() => true, () => false))
    for (const standby of STANDBYS) {
      await this.#run(join(bin, 'pg_basebackup'), ['-D', standby, '-R', '-c', 'fast', '-d', primary])
      // A standby only listens on a socket in its own directory, so it can have the same port.
      this.#serve(standby, ['listen_addresses=', `unix_socket_directories=${join(this.#dir, standby)}`])
    }
    const following = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
    await eventually('both standbys follow', async () => Number(await query(following)) === STANDBYS.length)
  }

  #serve (name: string, settings: readonly string[]): void {
    const args = ['-D', name, '-p', String(this.#port), ...settings.flatMap(setting => ['-c', setting])]
    this.#servers.push(spawn(join(this.#installation.bin, 'postgres'), args, { ...this.#options, stdio: 'ignore' }))
  }

  async #run (program: string, args: readonly string[]): Promise<string> {
    return (await promisify(execFile)(program, args, this.#options)).stdout
  }
}
