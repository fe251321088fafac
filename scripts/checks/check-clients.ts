/**
 * `npm run check -- clients`: installs the packages for Python and Go outside the checkout, and runs their linters and
 * tests. Both readers then meet a lying proxy, and follow a stream through a killed node, a trim, an erasure and a
 * restore. It also follows the learning page about tenants. Needs DuckDB, jq, and Python and Go in the versions that
 * the packages name.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ProcessCluster } from '../../test/cluster/process-cluster.js'
import { followThroughFaults } from './clients/followed-stream.js'
import { tryForgeries } from './clients/forgeries.js'
import { installPackages } from './clients/installed-packages.js'
import { checkPythonCalls } from './clients/python-calls.js'
import { followTenantsPage } from './clients/tenants-page.js'

const beganMs = performance.now()

function passed (step: string): void {
  console.log(`${Math.round((performance.now() - beganMs) / 1000)} s`.padStart(6), step)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-clients-'))
try {
  const packages = await installPackages(folder, passed)
  const cluster = await ProcessCluster.start(3, { hasHttpApi: true })
  try {
    await checkPythonCalls(cluster, packages, passed)
    await tryForgeries(cluster, packages.readers, passed)
    await followThroughFaults(cluster, packages.readers, passed)
  } finally {
    await cluster.stop()
  }
  await followTenantsPage(packages.python, passed)
  console.log('RIGHT')
} finally {
  await rm(folder, { recursive: true })
}
