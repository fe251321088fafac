/** Installs the packages for Python and Go as a user would, and runs their own linters and tests. */
import { strictEqual } from 'node:assert'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ReaderProgram } from './reader-program.js'

export const CHECKOUT = join(import.meta.dirname, '../../../..')
const PYTHON_PACKAGE = join(CHECKOUT, 'clients/python')
const GO_MODULE = join(CHECKOUT, 'clients/go')
const TOOL_MS_MAX = 600_000

export interface InstalledPackages {
  /** a Python that has the package */
  readonly python: string
  readonly readers: readonly ReaderProgram[]
}

/** Returns a program's output. @throws {Error} with that output, unless its exit code is 0 */
export async function outputOfTool (cwd: string, program: string, ...args: string[]): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { cwd, timeout: TOOL_MS_MAX })).stdout
  } catch (err) {
    const { message, stdout = '' } = err as Error & { stdout?: string }
    throw new Error(`${message}\n${stdout}`)
  }
}

export async function installPackages (folder: string, passed: (step: string) => void): Promise<InstalledPackages> {
  const python = join(folder, 'venv/bin/python')
  const follow = join(folder, 'follow')
  // Python then compiles only the files that it imports, and each of them once.
  delete process.env.PYTHONDONTWRITEBYTECODE

  async function installPython (): Promise<void> {
    const run = async (...args: string[]): Promise<string> => await outputOfTool(PYTHON_PACKAGE, python, '-m', ...args)
    await outputOfTool(CHECKOUT, 'python3', '-m', 'venv', join(folder, 'venv'))
    await run('pip', 'install', '--quiet', '--no-compile', '.', '--group', 'dev')
    await run('ruff', 'check', '--no-cache')
    await run('ruff', 'format', '--check', '--no-cache')
    await run('mypy', '--cache-dir', join(folder, 'mypy'))
    await run('pytest', '--quiet', '-p', 'no:cacheprovider')
    passed('Python: pip, ruff, mypy and pytest')
  }

  async function installGo (): Promise<void> {
    strictEqual(await outputOfTool(GO_MODULE, 'gofmt', '-l', '.'), '', 'Run gofmt -w in clients/go')
    await outputOfTool(GO_MODULE, 'go', 'vet', './...')
    await outputOfTool(GO_MODULE, 'go', 'test', '-count=1', './...')
    await outputOfTool(GO_MODULE, 'go', 'build', '-o', follow, './examples/follow')
    passed('Go: gofmt, vet and test')
  }

  const installations = [installPython(), installGo()]
  await Promise.allSettled(installations)
  await Promise.all(installations)

  return {
    python,
    readers: [
      new ReaderProgram('Python', [python, join(PYTHON_PACKAGE, 'examples/follow.py')], (option, seconds) => [
        `--${option}-seconds=${seconds}`
      ]),
      new ReaderProgram('Go', [follow], (option, seconds) => [`--${option}=${seconds}s`])
    ]
  }
}
