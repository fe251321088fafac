/** Runs the Python package's calls with a password, and compares what they have written with Catenary's own view. */
import { deepStrictEqual, match } from 'node:assert'
import { join } from 'node:path'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { CHECKOUT, outputOfTool } from './installed-packages.js'
import { trueLinesOf } from './reader-program.js'
import type { ProcessCluster } from '../../../test/cluster/process-cluster.js'
import type { InstalledPackages } from './installed-packages.js'

const LOGIN = { CATENARY_USER: 'acme', CATENARY_PASSWORD: 'pass:wörd' }

export async function checkPythonCalls (
  cluster: ProcessCluster,
  { python, readers }: InstalledPackages,
  passed: (step: string) => void
): Promise<void> {
  const client = await cluster.operator()
  const urls = cluster.httpServers
  await client.users.set(LOGIN.CATENARY_USER, { password: LOGIN.CATENARY_PASSWORD })
  const stream = await client.createStream('trail', { indexedHeaders: ['action'] })
  const parted = await client.createStream('parted', { partitions: 2, requireSignatures: true })
  const table = await client.createStream('table', { compact: true })
  await table.append({ key: 'ada', value: 'old' })
  await table.append({ key: 'ada', value: 'new' })
  await table.compact()
  await table.append({ key: 'bob', value: 'later' })
  const given = {
    urls,
    user: LOGIN.CATENARY_USER,
    password: LOGIN.CATENARY_PASSWORD,
    trail: stream.id,
    parted: parted.partitions.map(({ id }) => id),
    keyFile: join(cluster.dir, OPERATOR_KEY_FILE),
    peerId: client.peerId
  }

  const program = join(CHECKOUT, 'scripts/checks/clients/calls.py')
  const printed = await outputOfTool(cluster.dir, python, program, JSON.stringify(given))
  const truth = await trueLinesOf(stream)
  deepStrictEqual(printed.trimEnd().split('\n'), truth)
  passed('Python appends with ids, conditions and signatures, and selects')

  await Promise.all(readers.map(async reader => {
    deepStrictEqual(await reader.read({ stream, urls, env: LOGIN }), { code: 0, lines: truth, errors: '' })
    match((await reader.read({ stream, urls, env: { ...LOGIN, CATENARY_PASSWORD: 'wrong' } })).errors, /status 401/)
    match((await reader.read({ stream: table, urls })).errors, /CompactedError/)
  }))
  passed("both readers log in, and don't skip the compacted part of a stream")
}
