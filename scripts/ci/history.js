// Asks git for what the selection of jobs depends on: a commit's place in the rotation, and the recent changes.
import { execFileSync, spawnSync } from 'node:child_process'

/**
 * @typedef {object} Change
 * @property {string} name - a commit's short hash, or `the work tree`
 * @property {readonly string[]} files
 */

/**
 * @typedef {object} History
 * @property {number} commitNumber - one more than that of the commit's first parent, if the clone has all commits
 * @property {readonly Change[]} changes - the newest first
 */

/** A run in a fresh clone can't know how many commits were pushed together, so it considers this many. */
const RECENT_COMMITS = 50

/**
 * Returns the history of a commit, with a `description` of how the commit has got its number.
 *
 * @param {string} [revision] - without it, the newest commit and the uncommitted changes are used
 * @returns {History & { description: string } | undefined} undefined if `revision` names no commit
 */
export function readHistory (revision) {
  const found = spawnSync('git', ['rev-parse', '--verify', '--end-of-options', `${revision ?? 'HEAD'}^{commit}`])
  if (found.status !== 0) {
    return revision == null ? { commitNumber: 0, changes: [], description: 'Git knows no commit here' } : undefined
  }
  const hash = found.stdout.toString().trim()
  const changes = [...revision == null ? [uncommitted()] : [], ...committed(hash)]
  const name = `Commit ${hash.slice(0, 9)}`
  // All commits of clones with the same depth have the same count, so they would always get the same share.
  if (git('rev-parse', '--is-shallow-repository').trim() === 'true') {
    const description = `${name} is in a shallow clone, so its hash chooses the share`

    return { commitNumber: Number.parseInt(hash.slice(0, 8), 16), changes, description }
  }
  const commitNumber = Number(git('rev-list', '--count', '--first-parent', hash))

  return { commitNumber, changes, description: `${name} is number ${commitNumber}` }
}

/** @returns {Change} */
function uncommitted () {
  const entries = git('status', '--porcelain', '-z', '--no-renames', '--untracked-files=all').split('\0')

  return { name: 'the work tree', files: entries.slice(0, -1).map(entry => entry.slice('XY '.length)) }
}

/**
 * @param {string} hash
 * @returns {Change[]}
 */
function committed (hash) {
  // The oldest commit of a shallow clone has no parent, and seems to add every file.
  const commits = ['--first-parent', '--min-parents=1', `--max-count=${RECENT_COMMITS}`, hash]
  const log = git('log', '--format=%x00%H', '--name-only', '--no-renames', '--no-show-signature', ...commits, '--')

  return log.split('\0').slice(1).map(entry => {
    const [commit = '', ...files] = entry.split('\n').filter(line => line !== '')

    return { name: commit.slice(0, 9), files }
  })
}

/** @param {string[]} args */
function git (...args) {
  return execFileSync('git', ['-c', 'core.quotePath=false', ...args], { encoding: 'utf8', maxBuffer: Infinity })
}
