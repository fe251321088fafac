/**
 * Builds a released version from git's history, with the dependencies that it has locked. The build is kept in
 * `~/.cache/catenary/releases/`, so only the first call for a version takes long.
 *
 * `scripts/build/release.js` imports this file without compiling it, so it may only import modules of Node.js.
 */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

/** The commit of each released version, oldest first. A line never changes once it is here. */
export const RELEASES: Readonly<Record<string, string>> = {
  '0.4.0': 'aa01b7f2e5d09a0b9fe7b0f861f559afc2c13f5f',
  '0.5.0': '13efd7523c0390f10f1b4cc747bcf07146eac967'
}

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'catenary/releases')

export interface ReleasedBuild {
  /** the built checkout, which other runs share: don't change it */
  readonly folder: string
  /** the path of the program `catenary`, which Node.js runs */
  readonly command: string
  /** the URL of the module `catenary`, for `import()` */
  readonly library: string
}

export interface ReleasedBuildOptions {
  /** a folder in the clone that has the release's commit. @default the folder of this file */
  readonly clone?: string
  /** the folder that keeps the builds. @default `catenary/releases` in the user's cache */
  readonly cache?: string
}

/**
 * Returns the build of a version in {@link RELEASES}. Several processes may call this concurrently.
 *
 * @throws if the version isn't released, if the clone lacks its commit, or with the output of a step that has failed
 */
export async function releasedBuild (version: string, options: ReleasedBuildOptions = {}): Promise<ReleasedBuild> {
  const { clone = import.meta.dirname, cache = CACHE } = options
  if (!Object.hasOwn(RELEASES, version)) {
    throw new Error(`${version} is not a released version. Choose one of ${Object.keys(RELEASES).join(', ')}`)
  }
  const commit = RELEASES[version]!
  const folder = join(cache, `${version}-${commit.slice(0, 12)}-${process.platform}-${process.arch}`)
  if (!existsSync(folder)) {
    const root = await run(clone, 'git', 'rev-parse', '--show-toplevel')
    await checkHistory(root, version, commit)
    await mkdir(cache, { recursive: true })
    await buildCommit(root, commit, folder)
  }

  return {
    folder,
    command: join(folder, 'dist/src/bin/catenary.js'),
    library: pathToFileURL(join(folder, 'dist/src/bin/index.js')).href
  }
}

/** @throws if the clone lacks the commit */
async function checkHistory (root: string, version: string, commit: string): Promise<void> {
  if (await run(root, 'git', 'rev-list', '--no-walk', '--ignore-missing', commit) === commit) {
    return
  }
  const isShallow = await run(root, 'git', 'rev-parse', '--is-shallow-repository') === 'true'
  const remedy = isShallow
    ? 'The clone is shallow. Run git fetch --unshallow, or set fetch-depth: 0 in a workflow'
    : 'Fetch the main branch with its whole history'

  throw new Error(`Catenary ${version} can't be built, because this clone lacks its commit ${commit}. ${remedy}`)
}

/** The folder only appears once its build is complete. */
async function buildCommit (root: string, commit: string, folder: string): Promise<void> {
  const scratch = await mkdtemp(`${folder}-new-`)
  try {
    const archive = join(scratch, 'source.tar')
    await run(root, 'git', 'archive', '--output', archive, commit)
    await run(scratch, 'tar', '-xf', archive)
    await rm(archive)
    // No build needs the install script of a dependency.
    await run(scratch, 'npm', 'ci', '--ignore-scripts', '--include=dev', '--prefer-offline', '--no-audit', '--no-fund')
    await run(scratch, 'npm', 'run', 'build')
    await rename(scratch, folder).catch((err: unknown) => {
      // Another process may have finished the same build first.
      if (!existsSync(folder)) {
        throw err
      }
    })
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}

/** Returns the command's standard output. @throws with all its output, because the compiler doesn't use stderr */
async function run (cwd: string, command: string, ...args: string[]): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)(command, args, { cwd, maxBuffer: Infinity })

    return stdout.trim()
  } catch (err) {
    const { message, stdout = '' } = err as Error & { stdout?: string }
    throw new Error(`${message}${stdout}`, { cause: err })
  }
}
