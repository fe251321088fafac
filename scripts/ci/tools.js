// Installs what CI's jobs need. A tool that can't be installed fails the run.
import { execFileSync, spawnSync } from 'node:child_process'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'

const CACHE = join(homedir(), '.cache/catenary')
const SHOWN = { stdio: 'inherit' }

/**
 * Installs the tools that are missing, and returns the folders that the `PATH` needs for them.
 *
 * @param tools - each has its `name`, and a list of `debian` or of `conda` packages. If it names a `program` that the
 * machine already has, nothing is installed
 */
export function install (tools) {
  const folders = tools.filter(({ conda }) => conda != null).map(({ name }) => join(CACHE, name, 'bin'))
  const env = { ...process.env, PATH: [process.env.PATH, ...folders].join(delimiter) }
  const has = program => spawnSync('bash', ['-c', `command -v ${program}`], { env }).status === 0
  const missing = tools.filter(({ program }) => program == null || !has(program))

  const packages = missing.flatMap(({ debian = [] }) => debian)
  if (packages.length > 0 && spawnSync('dpkg', ['--status', ...packages]).status !== 0) {
    execFileSync('apt-get', ['update'], SHOWN)
    execFileSync('apt-get', ['install', '--yes', '--no-install-recommends', ...packages], SHOWN)
  }
  for (const { name, conda } of missing.filter(({ conda }) => conda != null)) {
    const options = ['--yes', '--quiet', '--prefix', join(CACHE, name), '-c', 'conda-forge']
    execFileSync('micromamba', ['create', ...options, ...conda], SHOWN)
  }

  return folders
}
