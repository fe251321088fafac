/** Reads the files that options name. Errors name the option. */
import { stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { InvalidArgumentError, WrongDirectoryError } from '../../base/errors.js'
import { CLUSTER_FILE, readClusterFile } from '../../node/start/cluster-file.js'
import { exists } from '../../base/files/fresh-file.js'
import { loadKey } from '../../transport/keys.js'
import { UsageError } from '../syntax/usage-error.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { ClusterFile } from '../../node/start/cluster-file.js'

/** Kafka's tools use `--key` for the key of a record. */
const NOT_A_RECORD_KEY =
  '. This option names the file of your private key. For the keys of records, read with --record-key, and append with --key-separator'

/** Reads the private key that a flag names. @throws {UsageError} naming the problem */
export async function keyOf (file: string, cwd: string, flag = '--key'): Promise<Ed25519PrivateKey> {
  const path = await existing(flag, file, cwd)
  try {
    return await loadKey(path)
  } catch (err) {
    const reason = err instanceof WrongDirectoryError
      ? "is not an Ed25519 private key, such as the file 'key' in a data directory"
      : `could not be read: ${(err as Error).message}`
    throw new UsageError(`${flag}: ${file} ${reason}`, { cause: err })
  }
}

/**
 * Reads what `--cluster` names: the cluster file, or the directory in which `cluster init` created it. @throws
 * {UsageError} naming the problem
 */
export async function clusterFileOf (file: string, cwd: string): Promise<ClusterFile> {
  const path = await existing('--cluster', file, cwd)
  const isFolder = (await stat(path)).isDirectory()
  const named = isFolder ? join(file, CLUSTER_FILE) : file
  try {
    return await readClusterFile(isFolder ? await existing('--cluster', named, cwd) : path)
  } catch (err) {
    if (err instanceof InvalidArgumentError) {
      throw new UsageError(
        `--cluster: ${named} is not a cluster file: ${(err.cause as Error | undefined)?.message ?? err.message}`,
        { cause: err }
      )
    }
    throw err
  }
}

/**
 * Reads the cluster file in a node's data directory. @throws {UsageError} explaining how to create a node, if there is
 * none
 */
export async function ownClusterFile (folder: string, named: string): Promise<ClusterFile> {
  if (!await exists(join(folder, CLUSTER_FILE))) {
    throw new UsageError(
      `${named} has no node yet. Create a cluster with --init, join one with --join TICKET, or start a node of a cluster file with --cluster`
    )
  }

  return await clusterFileOf(folder, folder)
}

async function existing (option: string, file: string, cwd: string): Promise<string> {
  const path = resolve(cwd, file)
  try {
    await stat(path)
  } catch (err) {
    throw new UsageError(
      `${option}: ${file} ${
        (err as NodeJS.ErrnoException).code === 'ENOENT'
          ? `does not exist${option === '--key' ? NOT_A_RECORD_KEY : ''}`
          : `could not be read: ${(err as Error).message}`
      }`,
      { cause: err }
    )
  }

  return path
}
