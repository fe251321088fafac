// Makes a release of this checkout, all of it but publishing: checks that the addon can be built for all machines and
// that no bundled package has a security advisory, runs the tests and the upgrades from the last release and to a next
// one, gives the changelog's unreleased part its version, and the same to what installs the package or its image;
// records the strict fields, commits, tags, and packs. A second commit adds the first one to the table of releases.
// Prints the remaining steps. If anything fails before the first commit, the files are as they were.
//
//   npm run release -- 0.2.0
import { isUtf8 } from 'node:buffer'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { bundledAdvisories } from './bundled.js'
import { packedIn } from './packed.js'
import { missingPrebuilds } from './prebuilds.js'

const CHANGELOG = 'CHANGELOG.md'
const FILES = [CHANGELOG, 'package.json', 'package-lock.json', 'test/fixtures']
const TABLE = 'scripts/checks/released-build.ts'
const UNRELEASED = '## [Unreleased]\n'
/** what may name the version that is installed, as `catenary-1.2.3.tgz`, `catenary:1.2.3` or `version: 1.2.3` */
const INSTALLING = ['README.md', 'docs', 'deploy']

const [version] = process.argv.slice(2)
try {
  await release(version)
} catch (err) {
  console.error(`not released: ${err.message}`)
  process.exitCode = 1
}

async function release (version) {
  const tag = `v${version}`
  if (!/^\d+\.\d+\.\d+(-[\w.-]+)?$/.test(version ?? '')) {
    throw new Error(`a version is like 1.2.3, not ${version ?? 'left out'}`)
  }
  if (run('git', 'status', '--porcelain') !== '') {
    throw new Error('there are changes that are not committed')
  }
  const { RELEASES } = await import(pathToFileURL(TABLE).href)
  if (Object.hasOwn(RELEASES, version)) {
    throw new Error(`${version} is released already, as commit ${RELEASES[version]}`)
  }
  if (run('git', 'tag', '--list', tag) !== '') {
    throw new Error(`there is a ${tag} already`)
  }
  if (/^\d+\.\d+\.0$/.test(version) && !existsSync(`test/fixtures/releases/${version}`)) {
    throw new Error(`its files are not frozen. Run npm run freeze -- ${version}, and commit them`)
  }
  const changes = released(readFileSync(CHANGELOG, 'utf8'), version, new Date().toISOString().slice(0, 10))
  const before = JSON.parse(readFileSync('package.json', 'utf8')).version
  const tracked = run('git', 'ls-files', ...INSTALLING).split('\n').filter(file => file !== '')
  const installing = tracked.filter(file => isUtf8(readFileSync(file)))
  const missing = missingPrebuilds(packedIn(run('npm', 'pack', '--dry-run', '--json')).files)
  if (missing.length > 0) {
    throw new Error(`the package would have no addon for ${missing.join(', ')}. Install zig, which builds all of them`)
  }
  const advisories = bundledAdvisories('.')
  if (advisories.length > 0) {
    throw new Error(`bundled packages have security advisories. Update them:\n${advisories.join('\n')}`)
  }
  show('npm', 'test')
  show('npm', 'run', 'lint')
  show('npm', 'run', 'test:faults')
  show('npm', 'run', 'test:long')
  show('npm', 'run', 'check', '--', 'upgrade')

  try {
    writeFileSync(CHANGELOG, changes)
    installing.forEach(file => {
      writeFileSync(file, installed(readFileSync(file, 'utf8'), before, version))
    })
    run('npm', 'version', version, '--no-git-tag-version', '--allow-same-version')
    show('npm', 'run', 'strict-fields')
    run('git', 'add', ...FILES, ...installing)
    run('git', 'commit', '--message', `chore: release ${version}`)
  } catch (err) {
    run('git', 'restore', '--source=HEAD', '--staged', '--worktree', '--', ...FILES, ...installing)
    throw err
  }
  run('git', 'tag', '--annotate', tag, '--message', tag)

  const { filename, files } = packedIn(run('npm', 'pack', '--json'))
  const binaries = files.map(({ path }) => path).filter(path => path.endsWith('.node'))
  addToTable(version, Object.values(RELEASES).at(-1))
  console.log(`${filename} has ${files.length} files, of them compiled: ${binaries.join(', ') || 'none'}`)
  console.log(`to publish it: git push --follow-tags && npm publish ${filename}`)
}

/** Commits a line for the current commit after that of the last release. A commit can't contain its own hash. */
function addToTable (version, lastCommit) {
  const line = `'${version}': '${run('git', 'rev-parse', 'HEAD').trim()}'`
  writeFileSync(TABLE, readFileSync(TABLE, 'utf8').replace(`'${lastCommit}'`, `$&,\n  ${line}`))
  run('git', 'commit', '--message', `chore: add ${version} to the table of releases`, '--', TABLE)
}

/** The changelog with its unreleased part under this version. */
function released (changelog, version, date) {
  const start = changelog.indexOf(UNRELEASED) + UNRELEASED.length
  const next = changelog.indexOf('\n## [', start)
  if (start < UNRELEASED.length || changelog.slice(start, next === -1 ? undefined : next).trim() === '') {
    throw new Error(`${CHANGELOG} has nothing unreleased`)
  }

  return `${changelog.slice(0, start)}\n## [${version}] - ${date}\n${changelog.slice(start)}`
}

/** A text that installs this version instead of the one before. */
function installed (text, before, version) {
  return ['catenary-', 'catenary:', 'version: ', 'appVersion: '].reduce(
    (text, name) => text.replaceAll(`${name}${before}`, `${name}${version}`),
    text
  )
}

function run (command, ...args) {
  return execFileSync(command, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] })
}

function show (command, ...args) {
  execFileSync(command, args, { stdio: 'inherit' })
}
