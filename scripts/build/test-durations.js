// Keeps how long each test file takes, and orders and divides files by these durations.
//
// Each run that passes records its durations in RECORDED, which git ignores. A fresh clone only has COMMITTED. Both
// have the same form, so copying the first over the second updates it.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** @typedef {Readonly<Record<string, number>>} Durations - seconds, by the path of a test's source below `test/` */

const COMMITTED = '.ci/test-durations.json'
const RECORDED = 'build/test-durations.json'

/**
 * @param {string} path
 * @returns {Durations}
 */
function read (path) {
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}
}

/**
 * Returns the durations that are the same in every clone of a commit.
 *
 * @param {string} root - the checkout
 */
export function committedDurations (root) {
  return read(join(root, COMMITTED))
}

/**
 * Returns the durations that this checkout has recorded, and the committed ones for all other files.
 *
 * @param {string} root - the checkout
 * @returns {Durations}
 */
export function latestDurations (root) {
  return { ...committedDurations(root), ...read(join(root, RECORDED)) }
}

/**
 * Adds durations to those of this checkout, and forgets the tests that no longer exist.
 *
 * @param {string} root - the checkout
 * @param {Durations} measured
 */
export function recordDurations (root, measured) {
  if (Object.keys(measured).length === 0) {
    return
  }
  const durations = { ...latestDurations(root), ...measured }
  const names = Object.keys(durations).filter(name => existsSync(join(root, 'test', name))).sort()
  const path = join(root, RECORDED)
  // Another run may read the file meanwhile, so it is replaced in one step.
  const draft = `${path}.${process.pid}`
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(draft, `${JSON.stringify(durations, names, 2)}\n`)
  renameSync(draft, path)
}

/**
 * Returns the files in the order in which they should begin, so that no long file is left alone at the end. Files
 * without a duration come first, because they may be long.
 *
 * @param {readonly string[]} names
 * @param {Durations} durations
 */
export function longestFirst (names, durations) {
  /** @param {string} name */
  const secondsOf = name => durations[name] ?? Number.MAX_SAFE_INTEGER

  return names.toSorted().sort((one, other) => secondsOf(other) - secondsOf(one))
}

/**
 * Divides files into shards that take about equally long. A file without a duration counts as an average one.
 *
 * @param {readonly string[]} names
 * @param {Durations} durations
 * @param {number} count
 */
export function shardsOf (names, durations, count) {
  const known = names.flatMap(name => durations[name] ?? [])
  const averageSeconds = known.length === 0 ? 1 : known.reduce((sum, seconds) => sum + seconds) / known.length
  const shards = Array.from({ length: count }, () => ({ seconds: 0, names: /** @type {string[]} */ ([]) }))
  for (const name of longestFirst(names, durations)) {
    const shortest = shards.reduce((best, shard) => shard.seconds < best.seconds ? shard : best)
    shortest.names.push(name)
    shortest.seconds += durations[name] ?? averageSeconds
  }

  return shards.map(shard => shard.names)
}
