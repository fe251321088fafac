/**
 * Keeps a node from starting in a cluster whose level is too low for this build. The node's saved catalog doesn't
 * settle that: the node may be new, or may have been down while the level was raised. So it asks the other nodes, as a
 * client, before it opens a shard or serves anything.
 *
 * Their answer only lets the node start. If it was false, the node stops as soon as it has read the catalog.
 */
import { systemClock } from '../../base/clock.js'
import { UpgradeNeededError } from '../../base/errors.js'
import { BUILD, whyUnsupported } from '../../base/level.js'
import { retry } from '../../base/retry.js'
import { CatalogStore } from '../../cluster/catalog-store.js'
import { levelOf, partOf } from '../../cluster/state/catalog-state.js'
import { members } from '../../cluster/state/members.js'
import { ADMIN } from '../../protocols/admin/calls.js'
import { dialCalls } from '../../protocols/wire/calls.js'
import { Libp2pNetwork } from '../../protocols/wire/network.js'
import { createClientHost } from '../../transport/client-host.js'
import { openFinder } from './first-peers.js'
import type { Logger } from '../../base/log.js'
import type { VerifySignature } from '../../chain/index.js'
import type { CatalogState } from '../../cluster/state/catalog-state.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ClusterFile } from './cluster-file.js'
import type { NodeFolder } from './node-folder.js'
import type { FirstPeersOptions } from './options.js'

const ASK_TIMEOUT_MS = 5_000
/** Nodes that don't answer are asked again for a while, because they may be starting too. */
const RETRY = { firstMs: 250, maxMs: 1_000, forMs: 10_000 }

export interface LevelCheckOptions extends NodeFolder {
  readonly cluster: ClusterFile
  readonly verify: VerifySignature
  readonly firstPeers: FirstPeersOptions | undefined
  readonly log: Logger
}

interface OtherNode extends PeerAddresses {
  readonly name: string
}

/** @throws {UpgradeNeededError} if the saved level is too low, and no other node reports a level that is high enough */
export async function checkClusterLevel (options: LevelCheckOptions): Promise<void> {
  const { cluster, storage, verify, log } = options
  if ((cluster.genesis.founding?.level ?? 0) >= BUILD.levelMin) {
    return
  }
  const { state } = await CatalogStore.load(storage, cluster.genesisBytes, verify)
  const level = levelOf(state)
  const refusal = whyUnsupported(level)
  if (refusal == null) {
    return
  }

  log('the saved catalog has level %d: asking the other nodes whether the level was raised', level)
  const { isRaised, silent } = await askForLevels(otherNodesOf(state, options), options)
  if (isRaised) {
    return
  }
  if (silent.length === 0) {
    throw refusal
  }
  const names = silent.map(({ name }) => name).join(', ')
  throw new UpgradeNeededError(
    `${refusal.message} If the level was raised while this node was down, start it again when another node is running: ${names} didn't answer.`
  )
}

/** Returns the other members with all their addresses, from both the saved catalog and the cluster file. */
function otherNodesOf (state: CatalogState, { cluster, self }: LevelCheckOptions): OtherNode[] {
  const records = partOf(state, members).members
  const entries = [...records.values(), ...cluster.nodes].filter(({ peerId }) => peerId !== self.peerId)

  return [...new Set(entries.map(({ peerId }) => peerId))].map(peerId => ({
    peerId,
    name: records.get(peerId)?.name ?? peerId,
    addresses: [...new Set(entries.filter(entry => entry.peerId === peerId).flatMap(({ addresses }) => addresses))]
  }))
}

/** Asks until a node reports a level that is high enough, all nodes have answered, or the time is up. */
async function askForLevels (
  others: readonly OtherNode[],
  { privateKey, firstPeers = {}, log }: LevelCheckOptions
): Promise<{ readonly isRaised: boolean, readonly silent: readonly OtherNode[] }> {
  const host = await createClientHost({ privateKey })
  const finder = await openFinder(host.libp2p, firstPeers, log)
  const admin = dialCalls(new Libp2pNetwork(host.libp2p), ADMIN)
  const silent = new Set(others)
  const ask = async (node: OtherNode): Promise<void> => {
    const { level } = await admin.status(node, systemClock.timeout(ASK_TIMEOUT_MS))
    silent.delete(node)
    if (level < BUILD.levelMin) {
      throw new UpgradeNeededError(`${node.name} has level ${level}`)
    }
  }
  const askAll = async (): Promise<void> => {
    await finder.find(new AbortController().signal)
    await Promise.any(others.map(ask))
  }

  try {
    await host.start()
    const asking = retry(askAll, { ...RETRY, clock: systemClock, isFinal: () => silent.size === 0 })
    const isRaised = await asking.then(() => true, () => false)

    return { isRaised, silent: [...silent] }
  } finally {
    await finder.stop()
    await host.stop()
  }
}
