// Decides how to install what CI's jobs need.
import { spawnSync } from 'node:child_process'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'

/**
 * @typedef {object} Tool
 * @property {string} [program] - if the machine already has this program, nothing is installed
 * @property {readonly string[]} [debian] - its packages in Debian
 * @property {readonly string[]} [conda] - its packages in conda-forge
 */

const CACHE = join(homedir(), '.cache/catenary')

/**
 * Returns the lines of Bash that install the missing tools, and the environment in which all the tools are found.
 *
 * @param {ReadonlyArray<Tool & { name: string }>} tools
 */
export function installationOf (tools) {
  const folders = tools.filter(({ conda }) => conda != null).map(({ name }) => join(CACHE, name, 'bin'))
  const env = { ...process.env, PATH: [process.env.PATH, ...folders].join(delimiter) }
  /** @param {string} program */
  const has = program => spawnSync('bash', ['-c', `command -v ${program}`], { env }).status === 0
  const missing = tools.filter(({ program }) => program == null || !has(program))

  const commands = []
  const packages = missing.flatMap(({ debian = [] }) => debian)
  if (packages.length > 0 && spawnSync('dpkg', ['--status', ...packages]).status !== 0) {
    commands.push(['apt-get', 'update'], ['apt-get', 'install', '--yes', '--no-install-recommends', ...packages])
  }
  for (const { name, conda } of missing) {
    if (conda != null) {
      const options = ['--yes', '--quiet', '--prefix', join(CACHE, name), '-c', 'conda-forge']
      commands.push(['micromamba', 'create', ...options, ...conda])
    }
  }

  return { commands: commands.map(words => words.map(quoted).join(' ')), env }
}

/** @param {string} word */
function quoted (word) {
  return `'${word.replaceAll("'", "'\\''")}'`
}
