import { BusyError } from '../../base/errors.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { members as family } from '../../cluster/state/members.js'
import { memberNamed } from '../../cluster/state/members-state.js'
import { nodesOf } from '../../base/members.js'
import type { Clock } from '../../base/clock.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { NodePeers } from '../components/node-peers.js'

const ASK_TIMEOUT_MS = 3_000

export interface NameCheckOptions {
  /** peer id of this node */
  readonly self: string
  readonly catalog: Pick<CatalogActor, 'state'>
  readonly catalogStream: { catchUp(): Promise<void> }
  readonly peers: Pick<NodePeers, 'cells' | 'isUp' | 'status'>
  readonly clock: Pick<Clock, 'timeout'>
}

/**
 * Checks that a joining node doesn't take the name of a running member, unless its ticket replaces that one.
 *
 * @param author - peer id of the key that has signed the admission
 * @throws {BusyError} if any node is connected to that member. The joining node retries, because the connections to a
 * machine that lost its power stay open for some seconds
 */
export async function checkNameIsFree (
  { peerId, name }: { readonly peerId: string, readonly name: string },
  author: string,
  { self, catalog, catalogStream, peers, clock }: NameCheckOptions
): Promise<void> {
  if (name === '') {
    return
  }
  await catalogStream.catchUp()
  const part = partOf(catalog.state, family)
  const holder = memberNamed(part, name)?.peerId
  if (holder == null || holder === peerId || holder === part.tickets.get(author)?.replaces) {
    return
  }

  const isSeenBy = async ({ peerId }: { readonly peerId: string }): Promise<boolean> =>
    (await peers.status(peerId, clock.timeout(ASK_TIMEOUT_MS))).nodes
      .some(node => node.peerId === holder && node.connected)
  const witnesses = nodesOf(peers.cells()).filter(({ peerId }) => peerId !== self && peers.isUp(peerId))
  if (
    holder === self || peers.isUp(holder) ||
    (await Promise.allSettled(witnesses.map(isSeenBy))).some(seen => seen.status === 'fulfilled' && seen.value)
  ) {
    throw new BusyError(`The name ${name} belongs to ${holder}, which is running. Give the new node another --name`)
  }
}
