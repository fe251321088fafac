/** Extracts programs from the documents, and runs them. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { addonProblem } from '../../src/base/addon.js'
import type { LocalCluster } from '../cluster/local-cluster.js'

const ROOT = join(import.meta.dirname, '../../..')

/** These options of Node.js hide the warnings that a program without native code is meant to print. */
export const WITHOUT_ADDON = ['--disable-warning=CATENARY_NO_ADDON', '--disable-warning=CATENARY_NO_MAPS']

/** Returns the code blocks in one language of a page, whose path is relative to the repository. */
export function snippetsOf (page: string, language: string): string[] {
  const text = readFileSync(join(ROOT, page), 'utf8')

  return Array.from(text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms')), ([, code]) => code!)
}

/**
 * Runs Node.js with these arguments against a cluster, and returns the lines of its standard output. Fails unless the
 * program exits with 0 and leaves its standard error empty.
 */
export async function outputOf (cluster: LocalCluster, args: readonly string[], cwd?: string): Promise<string[]> {
  const options = addonProblem == null ? [] : WITHOUT_ADDON
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [...options, ...args], {
    cwd,
    env: { ...process.env, CATENARY_PEERS: cluster.file.nodes.flatMap(({ addresses }) => addresses).join() },
    timeout: 60_000 // A broken program may wait forever, and must not outlive the tests.
  })
  expect(stderr, 'standard error').to.equal('')

  return stdout.trimEnd().split('\n')
}
