/** Opens and locks a node's data directory, after checking its owner. */
import { join } from 'node:path'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { DirectoryLockedError, WrongDirectoryError } from '../../base/errors.js'
import { CLUSTER_VALUE, initFolder, isInitialised, openFileStorage } from '../../storage/index.js'
import { exists } from '../../base/files/fresh-file.js'
import { KEY_FILE, loadKey, peerIdOf } from '../../transport/keys.js'
import { isRunning } from '../../base/process-mark.js'
import { describeLockHolder, readLockHolder } from './lock-holder.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { StreamId } from '../../chain/index.js'
import type { DiskStorage, FolderOptions, StorageOptions } from '../../storage/index.js'
import type { ClusterFile, ClusterNode } from '../../cluster/members.js'

/** name of the stored value that identifies the directory's owner */
const PEER_VALUE = 'peer'

export interface NodeFolderOptions extends StorageOptions {
  /** create the data directory again if it contains only its key @default false */
  readonly newDirectory?: boolean
}

/** A node's data directory, opened and locked, and its key. The caller closes the storage. */
export interface NodeFolder {
  readonly storage: DiskStorage
  readonly privateKey: Ed25519PrivateKey
  /** the node's own entry */
  readonly self: ClusterNode
}

/**
 * Opens a node's data directory after checking that it belongs to this cluster and to the node whose key it contains.
 * Its incarnation may differ from the cluster file's after the node has lost its data; the former shards then count as
 * another node's.
 *
 * @throws {WrongDirectoryError} if it belongs to another cluster or node, or contains only a key and must not be
 * created again
 * @throws {DirectoryLockedError} if another process uses it
 * @throws {StorageError} if the disk fails
 */
export async function openNodeFolder (
  folder: string,
  { cluster, nodes }: ClusterFile,
  { newDirectory = false, ...options }: NodeFolderOptions = {}
): Promise<NodeFolder> {
  if (!await exists(join(folder, KEY_FILE))) {
    throw new WrongDirectoryError(folder, 'has no key: it was never initialised')
  }

  const privateKey = await loadKey(join(folder, KEY_FILE))
  const peerId = peerIdOf(privateKey)
  const self = nodes.find(node => node.peerId === peerId)
  if (self == null) {
    throw new WrongDirectoryError(folder, `${peerId}, whose key it has, is not a node of cluster ${cluster}`)
  }

  if (!await isInitialised(folder)) {
    if (!newDirectory) {
      throw new WrongDirectoryError(
        folder,
        `has the key of ${peerId} and nothing else. If what it held is lost, start the node with --new-directory: the others give it back`
      )
    }
    await initFolder(folder)
    await claimFolder(folder, cluster, peerId)
  }

  const storage = await openUnlessTaken(folder, { ...options, clusterId: cluster })
  try {
    const owner = await storage.getValue(PEER_VALUE)
    if (owner != null && bytesToString(owner) !== peerId) {
      throw new WrongDirectoryError(
        folder,
        `belongs to ${bytesToString(owner)}, and its key is that of ${peerId}`
      )
    }
  } catch (err) {
    await storage.close()
    throw err
  }

  return { storage, privateKey, self }
}

/** @throws {DirectoryLockedError} naming the process that uses it, if known */
async function openUnlessTaken (folder: string, options: StorageOptions & FolderOptions): Promise<DiskStorage> {
  try {
    return await openFileStorage(folder, options)
  } catch (err) {
    const lockHolder = err instanceof DirectoryLockedError ? await readLockHolder(folder) : undefined
    // a process that ended without removing its file isn't the current one
    throw lockHolder != null && await isRunning(lockHolder)
      ? new DirectoryLockedError(folder, { cause: err, by: describeLockHolder(lockHolder) })
      : err
  }
}

/** Permanently marks a data directory as belonging to a cluster and node. @throws as `openFileStorage` */
export async function claimFolder (folder: string, cluster: StreamId, peerId: string): Promise<void> {
  const storage = await openFileStorage(folder)
  try {
    await storage.putValue(CLUSTER_VALUE, Buffer.from(cluster))
    await storage.putValue(PEER_VALUE, Buffer.from(peerId))
  } finally {
    await storage.close()
  }
}
