/**
 * The initial description of a cluster: its members, their addresses, and the genesis of the catalog, whose hash is the
 * cluster's id. The file contains no secrets: each node's key is in its own data directory.
 */
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import {
  CATALOG_NAME,
  encodeDescriptor,
  encodeGenesis,
  FRAME_BYTES_MAX,
  NONCE_BYTES,
  PEERS_MAX,
  RECOVERY_KEYS_MAX,
  streamIdOf
} from '../../chain/index.js'
import { CatenaryError, InvalidArgumentError, StorageError, WrongDirectoryError } from '../../base/errors.js'
import { callback, flag, listOf, Options, whole } from '../../base/options.js'
import { peer } from '../../client/validators.js'
import { path } from './validators.js'
import { initFolder } from '../../storage/index.js'
import { checkNode, FILE_BYTES_MAX, formatCluster, parseCluster, withPeerId } from '../../cluster/members.js'
import { freePorts } from './free-ports.js'
import { exists, writeFresh } from '../../base/files/fresh-file.js'
import { KEY_FILE, makeKey, OPERATOR_KEY_FILE, peerIdOf } from '../../transport/keys.js'
import { claimFolder } from './node-folder.js'
import { LEVEL_MAX } from '../../base/level.js'
import { readText } from '../../base/files/read-text.js'
import type { OptionTable } from '../../base/options.js'
import type { Founding, Genesis, Timestamp } from '../../chain/index.js'
import type { ClusterFile, ClusterNode } from '../../cluster/members.js'

export { announcedAddresses, listenAddresses } from '../../cluster/members.js'
export type { ClusterFile, ClusterNode } from '../../cluster/members.js'

/** name of the file in a cluster's directory */
export const CLUSTER_FILE = 'cluster.json'
/** size of the catalog's segments: small, because a new node reads one */
export const CATALOG_SEGMENT_BYTES = 1024 * 1024
/** number of shards of the catalog once a growing cluster has enough nodes */
export const CATALOG_REPLICATION = 5
/** maximum number of shards of the catalog's first segment */
export const CATALOG_SHARDS_MAX = 3

/** The number of a new cluster's nodes, and their places. */
export interface NodeLayout {
  /** number of nodes, 1 to 256 */
  readonly nodes: number
  /** returns the multiaddrs of node `index`, counted from 0 @default a free port of 127.0.0.1 */
  readonly listen?: ((index: number) => readonly string[]) | undefined
  /** returns the failure domain of node `index` @default the same zone for all */
  readonly zone?: ((index: number) => string) | undefined
}

export interface InitOptions extends NodeLayout {
  /** peer ids of the operators @default a new key, in `operator.key` next to the cluster file */
  readonly operators?: readonly string[] | undefined
  /** give everyone access to everything except cluster administration, as in a testnet @default false */
  readonly open?: boolean | undefined
  /** microseconds since 1970 @default now */
  readonly createdAt?: Timestamp | undefined
}

const INIT_OPTIONS = new Options(
  'initCluster',
  {
    nodes: whole(1, PEERS_MAX).needed,
    listen: callback<(index: number) => readonly string[]>(),
    zone: callback<(index: number) => string>().or(() => ''),
    operators: listOf(peer),
    open: flag.or(false),
    createdAt: whole(0)
  } satisfies OptionTable<InitOptions>
)

/** Returns the data directory of a node: `<dir>/node-1` and so on. */
export function nodeFolder (dir: string, index: number): string {
  return join(dir, `node-${index + 1}`)
}

/**
 * Creates a cluster's directory with a data directory for each node and the cluster file. Never overwrites existing
 * files; if it fails, it removes the files that it created.
 *
 * @throws {WrongDirectoryError} if any of them exists
 * @throws {InvalidArgumentError} naming the invalid option
 * @throws {StorageError} if the disk fails
 */
export async function initCluster (dir: string, options: InitOptions): Promise<ClusterFile> {
  const { operators, open, createdAt = Date.now() * 1000, ...layout } = INIT_OPTIONS.of(options)
  path.needed.check(dir, 'initCluster: dir')

  return await initNodes(
    dir,
    { ...layout, hasOperatorKey: operators == null },
    async nodes =>
      clusterOf(nodes, createdAt, {
        operators: operators ?? [peerIdOf(await makeKey(join(dir, OPERATOR_KEY_FILE)))],
        open
      })
  )
}

/**
 * Creates the files for `initCluster` and `restoreCluster`.
 *
 * @param layout - `hasOperatorKey`: `describe` creates `operator.key`
 * @param describe - returns the cluster of these nodes, whose data directories exist by then
 */
export async function initNodes (
  dir: string,
  layout: NodeLayout & { readonly hasOperatorKey: boolean },
  describe: (nodes: readonly ClusterNode[]) => Promise<ClusterFile>
): Promise<ClusterFile> {
  const { nodes: count, zone = () => '', listen = await loopback(count), hasOperatorKey } = layout
  const folders = Array.from({ length: count }, (_, index) => nodeFolder(dir, index))
  const file = join(dir, CLUSTER_FILE)
  const keys = hasOperatorKey ? [join(dir, OPERATOR_KEY_FILE)] : []
  for (const path of [file, ...folders, ...keys]) {
    if (await exists(path)) {
      throw new WrongDirectoryError(
        dir,
        `${path} already exists; nothing was created or changed. Choose an empty directory, also to repeat a command that was killed`
      )
    }
  }

  const made: string[] = []
  try {
    const nodes: ClusterNode[] = []
    for (const [index, folder] of folders.entries()) {
      const peerId = peerIdOf(await makeKey(join(folder, KEY_FILE)))
      made.push(folder)
      const addresses = listen(index).map((address, at) => withPeerId(address, peerId, `listen(${index})[${at}]`))
      nodes.push(
        checkNode({ peerId, incarnation: await initFolder(folder), zone: zone(index), addresses }, `node ${index}`)
      )
    }

    made.push(...keys)
    const cluster = await describe(nodes)
    for (const [index, folder] of folders.entries()) {
      await claimFolder(folder, cluster.cluster, (nodes[index] as ClusterNode).peerId)
    }
    await writeFresh(file, formatCluster(cluster), 0o644)

    return cluster
  } catch (err) {
    await Promise.all(made.map(async folder => {
      await rm(folder, { recursive: true, force: true })
    }))
    throw err instanceof CatenaryError
      ? err
      : new StorageError(`could not create ${dir}: ${(err as Error).message}`, { cause: err })
  }
}

/**
 * Reads and validates a cluster file.
 *
 * @throws {WrongDirectoryError} if it doesn't exist
 * @throws {InvalidArgumentError} naming the invalid field
 * @throws {StorageError} if it can't be read
 */
export async function readClusterFile (file: string): Promise<ClusterFile> {
  path.needed.check(file, 'readClusterFile: file')
  let text: string
  try {
    text = await readText(file, FILE_BYTES_MAX)
  } catch (err) {
    if (err instanceof CatenaryError) {
      throw err
    }
    if ((err as NodeJS.ErrnoException).code === 'ENOENT') {
      throw new WrongDirectoryError(dirname(file), `has no ${CLUSTER_FILE}`)
    }
    throw new StorageError(`could not read ${file}: ${(err as Error).message}`, { cause: err })
  }

  try {
    return parseCluster(text)
  } catch (err) {
    throw new InvalidArgumentError(`${file}: ${(err as Error).message}`, { cause: err })
  }
}

/**
 * Describes a cluster by its catalog's first segment, which its nodes may write and read, and by its operators.
 *
 * @param replication - number of the catalog's shards once there are enough nodes @default the current number
 */
export function clusterOf (
  nodes: readonly ClusterNode[],
  createdAt: Timestamp,
  founding: Founding,
  nonce = randomBytes(NONCE_BYTES).toString('hex'),
  replication?: number
): ClusterFile {
  const peers = nodes.map(node => node.peerId)
  const shards = nodes.slice(0, CATALOG_SHARDS_MAX).map(({ peerId, incarnation, zone }) => ({
    peerId,
    incarnation,
    zone
  }))
  const descriptor = {
    number: 0,
    baseHeight: 0,
    baseTimestamp: createdAt,
    firstEpoch: 1,
    capacity: CATALOG_SEGMENT_BYTES,
    shards,
    master: 0,
    settings: {
      name: CATALOG_NAME,
      replication: replication ?? shards.length,
      segmentBytes: CATALOG_SEGMENT_BYTES,
      batchBytesMax: FRAME_BYTES_MAX,
      durability: 'sync' as const,
      writers: peers,
      readers: [],
      admins: []
    },
    recoveryKeys: [...new Set(founding.operators)].slice(0, RECOVERY_KEYS_MAX)
  }
  const creator = peers[0] as string
  const genesis: Genesis = {
    descriptor,
    descriptorBytes: encodeDescriptor(descriptor),
    creator,
    nonce,
    createdAt,
    founding: { level: LEVEL_MAX, ...founding }
  }
  const genesisBytes = encodeGenesis(genesis)

  return { cluster: streamIdOf(genesisBytes), genesisBytes, genesis, nodes }
}

async function loopback (count: number): Promise<(index: number) => string[]> {
  const ports = await freePorts(count)

  return index => [`/ip4/127.0.0.1/tcp/${ports[index]}`]
}
