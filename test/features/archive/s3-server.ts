/** Real S3 servers on loopback, for tests, checks and benchmarks. `test/needs.ts` says how to install them. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { AwsClient } from 'aws4fetch'
import { openStore } from '../../../src/features/archive/store/open-store.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { lacks } from '../../needs.js'
import type { ChildProcess } from 'node:child_process'
import type { ObjectStore } from '../../../src/features/archive/store/object-store.js'

const PROGRAMS = { SeaweedFS: 'weed', rclone: 'rclone' }
const [ACCESS_KEY, SECRET_KEY] = ['test-access-key', 'test/secret+key']
const START_MS = 180_000
const LOOK_EVERY_MS = 100
const OUTPUT_LENGTH_MAX = 4_000

export type S3ServerKind = keyof typeof PROGRAMS

export class S3Server {
  /** a bucket that exists from the start */
  static readonly BUCKET = 'logs'
  /** SeaweedFS lets anyone read and list this bucket, once it is created */
  static readonly PUBLIC_BUCKET = 'public'

  readonly kind: S3ServerKind
  /** such as `http://127.0.0.1:20123` */
  readonly endpoint: string
  /** the variables with which a process or `openStore` reaches this server */
  readonly env: Readonly<Record<string, string>>
  readonly #folder: string
  readonly #ports: readonly number[]
  #process: ChildProcess | undefined

  private constructor (kind: S3ServerKind, folder: string, ports: readonly number[]) {
    this.kind = kind
    this.#folder = folder
    this.#ports = ports
    this.endpoint = `http://127.0.0.1:${ports[0]}`
    this.env = {
      AWS_ENDPOINT_URL_S3: this.endpoint,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: ACCESS_KEY,
      AWS_SECRET_ACCESS_KEY: SECRET_KEY,
      NO_PROXY: '127.0.0.1',
      ...kind === 'rclone' ? { CATENARY_BUCKET_RULES: 'harmless' } : {}
    }
  }

  static isInstalled (kind: S3ServerKind): boolean {
    return programOf(kind) != null
  }

  /** Starts a server with a temporary folder, and resolves when `BUCKET` can be written. */
  static async start (kind: S3ServerKind): Promise<S3Server> {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-s3-'))
    await mkdir(join(folder, 'data'))
    const server = new S3Server(kind, folder, await freePorts(kind === 'rclone' ? 1 : 8))
    await server.resume().catch(async (err: unknown) => {
      await server.close()
      throw err
    })

    return server
  }

  /** undefined while it is stopped */
  get pid (): number | undefined {
    return this.#process?.pid
  }

  /** Returns the store at `s3://<path>`. */
  open (path: string): ObjectStore {
    return openStore(`s3://${path}`, { env: this.env })
  }

  /** Sends a signed request, such as `PUT` of `/name` to create a bucket. Returns the body of a successful answer. */
  async request (
    method: string,
    path: string,
    init: { body?: string, headers?: Record<string, string> } = {}
  ): Promise<string> {
    const client = new AwsClient({
      accessKeyId: ACCESS_KEY,
      secretAccessKey: SECRET_KEY,
      service: 's3',
      region: 'us-east-1',
      retries: 0
    })
    const response = await client.fetch(this.endpoint + path, { method, ...init })
    const text = await response.text()
    if (!response.ok) {
      throw new Error(`${method} ${path} failed with status ${response.status}: ${text}`)
    }

    return text
  }

  /** Kills the server. Its objects stay. */
  async stop (): Promise<void> {
    const child = this.#process
    this.#process = undefined
    if (child?.exitCode === null && child.kill('SIGKILL')) {
      await once(child, 'close')
    }
  }

  /** Starts a stopped server again, on the same port and with the same objects. */
  async resume (): Promise<void> {
    const child = spawn(programOf(this.kind)!, await this.#arguments(), {
      cwd: this.#folder,
      env: { HOME: this.#folder },
      stdio: ['ignore', 'ignore', 'pipe']
    })
    this.#process = child
    let output = ''
    child.stderr.on('data', (chunk: Buffer) => {
      output = (output + chunk.toString()).slice(-OUTPUT_LENGTH_MAX)
    })

    for (const endMs = performance.now() + START_MS;; await pause(LOOK_EVERY_MS)) {
      try {
        await this.request('HEAD', `/${S3Server.BUCKET}`).catch(async () =>
          await this.request('PUT', `/${S3Server.BUCKET}`)
        )
        await this.request('PUT', `/${S3Server.BUCKET}/ready`, { body: 'ready' })
        await this.request('DELETE', `/${S3Server.BUCKET}/ready`)
        return
      } catch (err) {
        if (child.exitCode != null || performance.now() > endMs) {
          throw new Error(`${this.kind} did not start:\n${output}`, { cause: err })
        }
      }
    }
  }

  /** Stops the server, and deletes its objects. */
  async close (): Promise<void> {
    await this.stop()
    await rm(this.#folder, { recursive: true, force: true })
  }

  async #arguments (): Promise<string[]> {
    if (this.kind === 'rclone') {
      const address = `127.0.0.1:${this.#ports[0]}`
      return ['serve', 's3', 'data', '--addr', address, '--auth-key', `${ACCESS_KEY},${SECRET_KEY}`, '--config', '']
    }
    const identities = [
      {
        name: 'test',
        credentials: [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }],
        actions: ['Admin', 'Read', 'Write', 'List']
      },
      { name: 'anonymous', actions: ['Read', 'List'].map(action => `${action}:${S3Server.PUBLIC_BUCKET}`) }
    ]
    await writeFile(join(this.#folder, 's3.json'), JSON.stringify({ identities }))
    const ports = ['s3', 'master', 'volume', 'filer'].flatMap((part, index) => [
      `-${part}.port=${this.#ports[2 * index]}`,
      `-${part}.port.grpc=${this.#ports[2 * index + 1]}`
    ])

    return [
      ...'server -dir=data -ip=127.0.0.1 -ip.bind=127.0.0.1 -s3 -s3.config=s3.json -s3.port.iceberg=0'.split(' '),
      ...'-master.peers=none -master.telemetry=false -master.volumeSizeLimitMB=1024'.split(' '),
      ...'-volume.max=200 -volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3.localSocket=s3.sock'.split(' '),
      ...ports
    ]
  }
}

/** Starts a server for the current suite, from its `before` hook. Skips the suite if the program isn't installed. */
export async function startOrSkip (running: Mocha.Context, kind: S3ServerKind): Promise<S3Server> {
  if (!S3Server.isInstalled(kind)) {
    lacks(running, kind)
  }

  return await S3Server.start(kind)
}

function programOf (kind: S3ServerKind): string | undefined {
  const folders = [join(homedir(), '.cache/catenary/s3/bin'), ...(process.env.PATH ?? '').split(delimiter)]

  return folders.map(folder => join(folder, PROGRAMS[kind])).find(path => existsSync(path))
}
