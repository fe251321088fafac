import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { eventually } from '../cluster/eventually.js'
import type { ChildProcess } from 'node:child_process'

const run = promisify(execFile)
const DEBIAN = '/usr/lib/postgresql'

interface User {
  readonly uid?: number
  readonly gid?: number
}

export interface PostgresInstallation {
  /** the directory of its programs */
  readonly bin: string
  /** it refuses to run as root */
  readonly user: User
}

/** Returns undefined where PostgreSQL isn't installed as Debian does. */
export async function findPostgres (): Promise<PostgresInstallation | undefined> {
  let version: string | undefined
  try {
    version = readdirSync(DEBIAN).sort().at(-1)
  } catch {
    return undefined
  }
  const id = async (what: string): Promise<number> => Number((await run('id', [what, 'postgres'])).stdout)

  return {
    bin: join(DEBIAN, version!, 'bin'),
    user: process.getuid?.() === 0 ? { uid: await id('-u'), gid: await id('-g') } : {}
  }
}

/** A PostgreSQL server with a database of its own, which listens only on a socket in its directory. */
export class Postgres {
  readonly #bin: string
  readonly #dir = mkdtempSync(join(tmpdir(), 'catenary-postgres-'))
  readonly #user: User
  #server: ChildProcess | undefined

  private constructor (bin: string, user: User) {
    this.#bin = bin
    this.#user = user
  }

  /** undefined where it isn't installed as Debian does */
  static async start (): Promise<Postgres | undefined> {
    const installation = await findPostgres()
    if (installation == null) {
      return undefined
    }
    const postgres = new Postgres(installation.bin, installation.user)
    await postgres.#start()

    return postgres
  }

  /** variables by which clients find the database */
  get env (): Record<string, string> {
    return { PGHOST: this.#dir, PGUSER: 'test', PGDATABASE: 'postgres' }
  }

  async #start (): Promise<void> {
    const { uid, gid } = this.#user
    if (uid != null && gid != null) {
      chownSync(this.#dir, uid, gid)
    }
    const data = join(this.#dir, 'data')
    await run(join(this.#bin, 'initdb'), ['-D', data, '-A', 'trust', '-U', 'test', '--no-sync'], {
      ...this.#user,
      cwd: this.#dir
    })
    this.#server = spawn(join(this.#bin, 'postgres'), ['-D', data, '-k', this.#dir, '-c', 'listen_addresses='], {
      ...this.#user,
      cwd: this.#dir,
      stdio: 'ignore'
    })
    await eventually('PostgreSQL answers', async () => await this.query('SELECT 1').then(() => true, () => false))
  }

  async query (sql: string, variables: Readonly<Record<string, string>> = {}): Promise<string> {
    const named = Object.entries(variables).flatMap(([name, value]) => ['-v', `${name}=${value}`])
    const asking = run(join(this.#bin, 'psql'), [
      '-h',
      this.#dir,
      '-U',
      'test',
      '-d',
      'postgres',
      '-qAtX',
      '-v',
      'ON_ERROR_STOP=1',
      ...named
    ])
    // it isn't read before the server has started
    asking.child.stdin?.on('error', () => {})
    asking.child.stdin?.end(sql)

    return (await asking).stdout.trim()
  }

  async stop (): Promise<void> {
    if (this.#server != null) {
      const ended = once(this.#server, 'exit')
      this.#server.kill('SIGINT')
      await ended
    }
    rmSync(this.#dir, { recursive: true, force: true })
  }
}
