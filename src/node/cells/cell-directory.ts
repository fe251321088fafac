/**
 * Checks, creates and deletes the directory of one further cell.
 *
 * A cell's key is derived from that of its node. So a copy of the node's key is enough to bring back all its cells
 * after the loss of a disk, and a directory's key shows to which node and number it belongs.
 */
import { createHmac } from 'node:crypto'
import { readdir, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { WrongDirectoryError } from '../../base/errors.js'
import { exists, writeInstead } from '../../base/files/fresh-file.js'
import { syncPath } from '../../base/files/portable-files.js'
import { formatCluster } from '../../cluster/members.js'
import { FORMER_CELLS_MAX } from '../../cluster/state/cells.js'
import { cellFolder } from '../../storage/cell-folders.js'
import { isInitialised } from '../../storage/index.js'
import { KEY_FILE, loadKey, peerIdOf, saveKey, signerOf } from '../../transport/keys.js'
import { CLUSTER_FILE } from '../start/cluster-file.js'
import { describeFolder } from '../start/join.js'
import { claimFolder } from '../start/node-folder.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { CellRoster } from '../../cluster/cell-roster.js'

export interface CellContents {
  /** undefined if the directory has no key */
  readonly peerId: string | undefined
  readonly hasDatabase: boolean
  /** true if the cell can start. Its cluster file is written last, and deleted first */
  readonly isComplete: boolean
}

export class CellDirectory {
  readonly number: number
  readonly path: string
  readonly #nodeKey: Ed25519PrivateKey

  /** @param data - the node's data directory */
  constructor (data: string, nodeKey: Ed25519PrivateKey, number: number) {
    this.number = number
    this.path = cellFolder(data, number)
    this.#nodeKey = nodeKey
  }

  /** @throws {WrongDirectoryError} if the directory is that of another cell */
  async inspect (): Promise<CellContents> {
    const keyFile = join(this.path, KEY_FILE)
    const peerId = await exists(keyFile) ? peerIdOf(await loadKey(keyFile)) : undefined
    const hasDatabase = await isInitialised(this.path)
    if ((hasDatabase || peerId != null) && await this.#findKey(derived => derived === peerId) == null) {
      throw new WrongDirectoryError(
        this.path,
        `doesn't have the key of cell ${this.number} of this node, so it may belong to another cell or node. Move each cell's directory back to its place`
      )
    }

    return { peerId, hasDatabase, isComplete: hasDatabase && await exists(join(this.path, CLUSTER_FILE)) }
  }

  /** Creates what the directory lacks, and has the cell admitted. Returns the cell's peer id. */
  async complete (roster: Pick<CellRoster, 'admit' | 'former'>, dialled: readonly string[]): Promise<string> {
    const removed = new Set(roster.former().map(({ peerId }) => peerId))
    const keyFile = join(this.path, KEY_FILE)
    if (!await exists(keyFile)) {
      await saveKey(keyFile, (await this.#findKey(peerId => !removed.has(peerId)))!)
    }
    const signer = signerOf(await loadKey(keyFile))
    await rm(join(this.path, CLUSTER_FILE), { force: true })
    const { incarnation, addresses } = await describeFolder(this.path, signer.peerId, { listen: dialled })
    // The directory must survive a power failure once the catalog lists the cell.
    await syncPath(join(this.path, '..'))
    await syncPath(join(this.path, '../..'))
    const cluster = await roster.admit({ signer, cell: this.number, incarnation, addresses })
    await claimFolder(this.path, cluster.cluster, signer.peerId)
    await writeInstead(join(this.path, CLUSTER_FILE), formatCluster(cluster), 0o644)

    return signer.peerId
  }

  /** Deletes the directory. The key goes last, so that the node recognizes the rest after an interruption. */
  async delete (): Promise<void> {
    const data = (await readdir(this.path)).filter(name => name !== KEY_FILE)
    for (const name of [CLUSTER_FILE, ...data, KEY_FILE]) {
      await rm(join(this.path, name), { recursive: true, force: true })
      await syncPath(this.path)
    }
    await rmdir(this.path).catch(() => {/* a mount point or a link stays, and is empty */})
  }

  /** Returns the first matching key of this cell number. A number has many, because a removed key can't return. */
  async #findKey (matches: (peerId: string) => boolean): Promise<Ed25519PrivateKey | undefined> {
    for (let generation = 0; generation <= FORMER_CELLS_MAX; generation++) {
      const seed = createHmac('sha256', this.#nodeKey.raw).update(`catenary/cell/${this.number}/${generation}`).digest()
      const key = await generateKeyPairFromSeed('Ed25519', seed)
      if (matches(peerIdOf(key))) {
        return key
      }
    }

    return undefined
  }
}
