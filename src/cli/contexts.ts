/** Saved contexts: where the nodes of a cluster are, and which key to use. Stored next to the user's key. */
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { contextsFile, readContexts, withPeerId } from '../api/find-cluster.js'
import { renameFile } from '../base/files/portable-files.js'
import type { Client } from '../api/surface.js'
import type { Contexts } from '../api/find-cluster.js'
import type { ClusterContext } from './command.js'
import type { Terminal } from './output/terminal.js'

/**
 * Saves the newest position of the cluster's catalog in the context. It must follow the position that the context has,
 * so nodes that were removed in the meantime can't present a different history.
 *
 * @throws {StreamUnavailableError} if no node returns the catalog
 */
async function followCatalog (
  client: Client,
  name: string,
  { env, interrupt: signal }: Pick<Terminal, 'env' | 'interrupt'>
): Promise<void> {
  const catalog = await client.cluster.catalog({ signal })
  const known = await readContexts(env)
  const context = known.contexts[name]
  if (context != null && context.catalog?.segment !== catalog.segment) {
    await writeContexts(env, { ...known, contexts: { ...known.contexts, [name]: { ...context, catalog } } })
  }
}

/** limit for saving the nodes' addresses after a command, in ms */
const NOTE_MS = 1_000

/**
 * Saves the addresses of the cluster's current nodes in the context, after those that the user gave, so that the
 * context still works when the original nodes have left.
 */
export async function noteNodes (client: Client, name: string, { env }: Pick<Terminal, 'env'>): Promise<void> {
  const members = await client.cluster.nodes({ signal: AbortSignal.timeout(NOTE_MS) })
  const known = await readContexts(env)
  const context = known.contexts[name]
  if (context == null || members.length === 0) {
    return
  }
  const isMember = (address: string): boolean => members.some(({ peerId }) => address.endsWith(peerId))
  // the client also knows the address of a node that was given without a peer id
  const reported = [...members, ...client.peers].flatMap(({ peerId, addresses }) =>
    addresses.map(address => withPeerId(address, peerId))
  ).filter(isMember)
  const peers = [...new Set([...context.peers.filter(isMember), ...reported])]
  if (peers.join() !== context.peers.join()) {
    await writeContexts(env, { ...known, contexts: { ...known.contexts, [name]: { ...context, peers } } })
  }
}

/** Replaces the file atomically. */
export async function writeContexts (env: Terminal['env'], contexts: Contexts): Promise<void> {
  const path = contextsFile(env)
  const fresh = `${path}.${process.pid}` // other commands may write at the same time
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await writeFile(fresh, `${JSON.stringify(contexts, undefined, 2)}\n`, { mode: 0o600 })
  await renameFile(fresh, path)
}

/** Updates the context that a command runs in, before it changes the cluster. */
export async function followContext ({ client, options: { context }, terminal }: ClusterContext): Promise<void> {
  if (context != null) {
    await followCatalog(client, context, terminal)
  }
}
