import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { WITHOUT_ADDON } from './snippets.js'
import { expectOutput, stepsOf } from './steps.js'
import type { ChildProcessByStdio } from 'node:child_process'
import type { Readable } from 'node:stream'

const ROOT = join(import.meta.dirname, '../../..')
const HTTP_ADDRESS = 'localhost:4437'
const KAFKA_ADDRESS = '127.0.0.1:9092'

type Shell = ChildProcessByStdio<null, Readable, null>

/** What a page needs besides Catenary. */
export interface OtherTools {
  /** the program that runs for `python3` */
  readonly python?: string
  /** further variables of the environment */
  readonly env?: Readonly<Record<string, string>>
}

/** A temporary project in which Catenary is installed, with one terminal for the testnet and one for all else. */
export class UserProject {
  readonly #folder: string
  readonly #tools: OtherTools
  #testnet: { readonly shell: Shell, readonly closed: Promise<unknown> } | undefined
  readonly #nodeOptions: readonly string[]
  /** differs from the usual address if another test's testnet has that port */
  #httpAddress = HTTP_ADDRESS
  #kafkaAddress = KAFKA_ADDRESS

  static async create (tools: OtherTools = {}): Promise<UserProject> {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-project-'))
    await mkdir(join(folder, 'node_modules'))
    await symlink(ROOT, join(folder, 'node_modules/catenary'))
    for (const name of ['valibot', '@opentelemetry']) {
      await symlink(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name))
    }

    return new UserProject(folder, tools, WITHOUT_ADDON)
  }

  /** Takes over a folder in which npm has installed the package. Its commands hide no warning. */
  static installedIn (folder: string, tools: OtherTools = {}): UserProject {
    return new UserProject(folder, tools, [])
  }

  private constructor (folder: string, tools: OtherTools, nodeOptions: readonly string[]) {
    this.#folder = folder
    this.#tools = tools
    this.#nodeOptions = nodeOptions
  }

  /** Takes all steps of a page, and compares their output. Returns what each run of a program has printed last. */
  async follow (page: string): Promise<Map<string, string>> {
    const programs = new Map<string, string>()
    for (const step of stepsOf(page)) {
      if (step.kind === 'file') {
        await this.save(step.name, step.text)
      } else if (step.kind === 'interrupt') {
        await this.stopTestnet()
      } else {
        expectOutput(step.line, await this.enter(step.line), step.shown)
        if (step.line.startsWith('node ')) {
          programs.set(step.line, step.shown)
        }
      }
    }

    return programs
  }

  async save (name: string, text: string): Promise<void> {
    await writeFile(join(this.#folder, name), text)
  }

  /**
   * Returns what a command line prints to the terminal; for the testnet, until it is ready. Fails unless the command
   * succeeds, or prints an error of Catenary, which the page then has to show.
   */
  async enter (line: string): Promise<string> {
    if (line.startsWith('npx catenary testnet')) {
      const output = await this.#startTestnet(line)
      this.#httpAddress = /http:\/\/([\d.:]+)\/v1/.exec(output)?.[1] ?? HTTP_ADDRESS
      this.#kafkaAddress = /bootstrap\.servers=([\d.:]+)/.exec(output)?.[1] ?? KAFKA_ADDRESS
      return output
    }
    // A broken command may wait forever, and must not outlive the tests.
    const shell = this.#spawn(line, 120_000)
    const [chunks] = await Promise.all([shell.stdout.toArray(), once(shell, 'close')])
    const output = chunks.join('')
    expect(shell.exitCode, `${line}\n${output}`).to.equal(/^catenary: /.test(output) ? 1 : 0)

    return output
  }

  async stopTestnet (): Promise<void> {
    this.#testnet?.shell.kill('SIGINT')
    await this.#testnet?.closed
    this.#testnet = undefined
  }

  async remove (): Promise<void> {
    await this.stopTestnet()
    await rm(this.#folder, { recursive: true })
  }

  async #startTestnet (line: string): Promise<string> {
    const shell = this.#spawn(`exec ${line}`)
    const closed = once(shell, 'close')
    this.#testnet = { shell, closed }
    let output = ''
    await Promise.race([
      closed,
      new Promise<void>(resolve => {
        shell.stdout.on('data', (text: string) => {
          output += text
          if (output.includes('press Ctrl-C\n')) {
            resolve()
          }
        })
      })
    ])

    return output
  }

  /**
   * Starts the package's program without npx, which would take longer than most commands. curl only prints its progress
   * because it has no terminal here.
   */
  #spawn (line: string, timeout?: number): Shell {
    const node = `"${process.execPath}" ${this.#nodeOptions.join(' ')}`
    const { python = 'python3', env } = this.#tools
    const script = line.replace(/^node /, `${node} `)
      .replace(/^curl /, 'curl --no-progress-meter ').replace(HTTP_ADDRESS, this.#httpAddress)
      .replace(/^python3 /, `${python} `).replace(KAFKA_ADDRESS, this.#kafkaAddress)
      .replaceAll('npx catenary ', `${node} node_modules/catenary/dist/src/bin/catenary.js `)
    const shell = spawn('sh', ['-c', `exec 2>&1; ${script}`], {
      cwd: this.#folder,
      env: { ...env, PATH: process.env.PATH, HOME: this.#folder, NODE_COMPILE_CACHE: join(this.#folder, '.cache') },
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout
    })
    shell.stdout.setEncoding('utf8')

    return shell
  }
}
