/** The frozen files of a release, in `test/fixtures/releases/VERSION/`. `scripts/build/freeze.ts` writes them. */
import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync } from 'node:zlib'
import { freePorts } from '../../src/node/start/free-ports.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { LocalOptions } from '../cluster/local-cluster.js'

export const RELEASES = fileURLToPath(new URL('../../../test/fixtures/releases', import.meta.url))
export const TAR_FILE = 'files.tar.br'
export const NODES = 3
export const KAFKA_SECRET_FILE = 'kafka-secret'
export const USER = { name: 'billing', password: 'only for tests' }

/** Running nodes, with the ports of each for Kafka's clients and for the HTTP API. */
export interface Running {
  /** has the other files of the release */
  readonly home: string
  readonly cluster: LocalCluster
  readonly kafkaPorts: readonly number[]
  readonly httpPorts: readonly number[]
}

type Ports = Pick<Running, 'kafkaPorts' | 'httpPorts'>

/** Unpacks the files in a release's folder, and returns the temporary folder that has them. */
export async function unpack (release: string): Promise<string> {
  const home = await mkdtemp(join(tmpdir(), 'catenary-release-'))
  execFileSync('tar', ['-xf', '-'], { cwd: home, input: brotliDecompressSync(await readFile(join(release, TAR_FILE))) })

  return home
}

/** Returns the options of nodes whose files are in `home`. */
export async function optionsIn (home: string, nodes = NODES): Promise<LocalOptions & Ports> {
  const ports = await freePorts(2 * nodes)
  const passwordSecret = join(home, KAFKA_SECRET_FILE)

  return { kafkaPorts: ports.slice(0, nodes), httpPorts: ports.slice(nodes), passwordSecret, metrics: '0' }
}

/** Starts the unpacked nodes. */
export async function openNodes (home: string): Promise<Running> {
  const options = { ...await optionsIn(home), archive: join(home, 'archive') }

  return { ...options, home, cluster: await LocalCluster.open(join(home, 'cluster'), options) }
}
