/**
 * Checks both ways to install Catenary: from the tarball of `npm pack`, and from a git repository. It installs a copy
 * of this checkout, with its uncommitted changes, into empty folders. The installed packages must have the same files,
 * and the README's commands must work in both projects without a warning. It also installs the tarball globally.
 *
 *   npm run check -- install
 */
import { deepStrictEqual, doesNotMatch, match, ok } from 'node:assert'
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { VERSION } from '../../src/base/version.js'
import { expectOutput, stepsOf } from '../../test/docs/steps.js'
import { UserProject } from '../../test/docs/user-project.js'

/** what this check uses of `trial.js`, which isn't compiled */
interface Trial {
  readonly environment: () => NodeJS.ProcessEnv
  readonly run: (
    command: string,
    args: readonly string[],
    cwd: string,
    env?: NodeJS.ProcessEnv
  ) => Promise<{ stdout: string, stderr: string }>
}

const ROOT = join(import.meta.dirname, '../../..')
/** what a plain build doesn't put into a package */
const ONLY_PACKED = [
  `prebuilds/${process.platform}-${process.arch}/catenary.node`,
  'docs/reference/commands.md',
  'docs/reference/options.md'
]
const WARNING = /\bwarn|Warning/i
/** npm lists each package with an install script that the project hasn't approved. A package can't prevent that. */
const SCRIPTS_NOTICE = /^npm warn install-scripts.*$/gm

const { environment, run } = await import(pathToFileURL(join(ROOT, 'scripts/checks/trial.js')).href) as Trial
const folder = await mkdtemp(join(tmpdir(), 'catenary-install-'))
const repository = join(folder, 'catenary')

try {
  await check()
  report('ok')
} finally {
  await rm(folder, { recursive: true })
}

async function check (): Promise<void> {
  await commitCopy()
  const tarball = join(folder, `catenary-${VERSION}.tgz`)
  const [ofTarball, ofGit] = [join(folder, 'tarball'), join(folder, 'git')]
  const installs = [
    pack().then(async () => await install(ofTarball, tarball)),
    install(ofGit, '--allow-git=root', `git+${pathToFileURL(repository).href}`)
  ]
  // If one fails, the other must end before its folder is removed.
  await Promise.allSettled(installs)
  await Promise.all(installs)

  await comparePackages(ofTarball, ofGit)
  for (const project of [ofTarball, ofGit]) {
    await tryPackage(project)
    await followReadme(project)
  }
  await installGlobally(tarball)
}

/** `npm pack` would delete the build from which this check runs, and git only installs what is committed. */
async function commitCopy (): Promise<void> {
  const { stdout } = await run('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], ROOT)
  for (const file of stdout.split('\0').filter(name => name !== '' && existsSync(join(ROOT, name)))) {
    await cp(join(ROOT, file), join(repository, file))
  }
  const author = ['-c', 'user.name=check', '-c', 'user.email=check@example.org']
  await run('git', ['init', '--quiet'], repository)
  await run('git', ['add', '--force', '.'], repository)
  await run('git', [...author, 'commit', '--no-gpg-sign', '--no-verify', '--message', 'all'], repository)
}

async function pack (): Promise<void> {
  // `npm pack` builds everything again, so the build of `npm ci` would only take time.
  await npm(repository, 'ci', '--ignore-scripts')
  await npm(repository, 'pack', '--pack-destination', folder)
}

async function install (project: string, ...args: string[]): Promise<void> {
  await mkdir(project)
  await writeFile(join(project, 'package.json'), '{}')
  const printed = await npm(project, 'install', ...args)
  doesNotMatch(printed.replaceAll(SCRIPTS_NOTICE, ''), WARNING)
  report(`${nameOf(project)}: installed`)
}

async function comparePackages (ofTarball: string, ofGit: string): Promise<void> {
  const [packed, cloned] = [join(ofTarball, 'node_modules/catenary'), join(ofGit, 'node_modules/catenary')]
  const files = await filesIn(packed)
  const clonedFiles = await filesIn(cloned)
  deepStrictEqual(ONLY_PACKED.filter(file => !files.has(file)), [], 'The tarball lacks files')
  const alone = [...files.symmetricDifference(clonedFiles)]
  ok(alone.length === 0, `Only one of the packages has ${alone.join(', ')}`)

  const different: string[] = []
  for (const file of files) {
    const bytes = await readFile(join(packed, file))
    if (!bytes.equals(await readFile(join(cloned, file)))) {
      different.push(file)
    }
  }
  // A compiler may write the folder of its build into an addon.
  deepStrictEqual(different.filter(file => !file.endsWith('.node')), [], 'Files of the packages differ')
  report(`both packages have the same ${files.size} files`)
}

async function filesIn (top: string): Promise<Set<string>> {
  const entries = await readdir(top, { recursive: true, withFileTypes: true })

  return new Set(
    entries.filter(entry => entry.isFile()).map(entry => relative(top, join(entry.parentPath, entry.name)))
  )
}

async function tryPackage (project: string): Promise<void> {
  const version = await npm(project, 'exec', '--no', '--', 'catenary', '--version')
  match(version, /^catenary /)
  const { stdout, stderr } = await run(
    process.execPath,
    [join(ROOT, 'scripts/checks/try-package.js'), project],
    project
  )
  doesNotMatch(`${version}${stdout}${stderr}`, WARNING)
  report(`${nameOf(project)}: npx finds the command, and try-package.js has passed`)
}

async function followReadme (project: string): Promise<void> {
  const user = UserProject.installedIn(project)
  let commands = 0
  try {
    for (const step of stepsOf('README.md')) {
      if (step.kind === 'file') {
        await user.save(step.name, step.text)
      } else if (step.kind === 'interrupt') {
        await user.stopTestnet()
      } else {
        const printed = await user.enter(step.line)
        // The README's `…` would match a warning.
        ok(!WARNING.test(printed), `${step.line} has printed a warning:\n${printed}`)
        expectOutput(step.line, printed, step.shown)
        commands++
      }
    }
  } finally {
    await user.stopTestnet()
  }
  report(`${nameOf(project)}: the README's ${commands} commands print what it shows, and no warning`)
}

/** Installs as `docs/operations/deployment.md` does, but below a temporary prefix. */
async function installGlobally (tarball: string): Promise<void> {
  const prefix = join(folder, 'global')
  await mkdir(prefix)
  const printed = await npm(prefix, 'install', '--global', '--prefix', prefix, tarball)
  doesNotMatch(printed.replaceAll(SCRIPTS_NOTICE, ''), WARNING)
  const { stdout, stderr } = await run(join(prefix, 'bin/catenary'), ['testnet', '--demo'], prefix)
  doesNotMatch(`${stdout}${stderr}`, WARNING)
  report('global: the demo has passed without a warning')
}

/** Returns all that npm has printed. */
async function npm (cwd: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await run('npm', args, cwd, {
    ...environment(),
    npm_config_update_notifier: 'false',
    npm_config_audit: 'false',
    npm_config_fund: 'false',
    npm_config_prefer_offline: 'true'
  })

  return `${stdout}${stderr}`
}

function nameOf (project: string): string {
  return relative(folder, project)
}

function report (line: string): void {
  process.stdout.write(`${(performance.now() / 1000).toFixed(1).padStart(5)} s  ${line}\n`)
}
