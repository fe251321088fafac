import { BusyError } from '../../base/errors.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { members as family } from '../../cluster/state/members.js'
import { memberNamed } from '../../cluster/state/members-state.js'
import { nodesOf } from '../../base/members.js'
import type { Clock } from '../../base/clock.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { NodePeers } from '../components/node-peers.js'

const ASK_TIMEOUT_MS = 3_000

export interface JoinCheckOptions {
  /** peer id of this node */
  readonly self: string
  readonly catalog: Pick<CatalogActor, 'state'>
  readonly catalogStream: { catchUp(): Promise<void> }
  readonly peers: Pick<NodePeers, 'cells' | 'isUp' | 'status'>
  readonly clock: Pick<Clock, 'timeout'>
}

/**
 * Checks that a joining node doesn't take the name of a running member.
 *
 * @throws {BusyError} if any node is connected to that member. The joining node retries, because the connections to a
 * machine that lost its power stay open for some seconds
 */
export async function checkPlaceIsFree (
  { peerId, name }: { readonly peerId: string, readonly name: string },
  options: JoinCheckOptions
): Promise<void> {
  const { catalog, catalogStream } = options
  if (name === '') {
    return
  }
  await catalogStream.catchUp()

  const holder = memberNamed(partOf(catalog.state, family), name)?.peerId
  if (holder != null && holder !== peerId && await isRunning(holder, options)) {
    throw new BusyError(`The name ${name} belongs to ${holder}, which is running. Give the new node another --name`)
  }
}

/** Returns true if any node is connected to this member. */
async function isRunning (member: string, { self, peers, clock }: JoinCheckOptions): Promise<boolean> {
  const isSeenBy = async ({ peerId }: { readonly peerId: string }): Promise<boolean> =>
    (await peers.status(peerId, clock.timeout(ASK_TIMEOUT_MS))).nodes
      .some(node => node.peerId === member && node.connected)
  const witnesses = nodesOf(peers.cells()).filter(({ peerId }) => peerId !== self && peers.isUp(peerId))

  return member === self || peers.isUp(member) ||
    (await Promise.allSettled(witnesses.map(isSeenBy))).some(seen => seen.status === 'fulfilled' && seen.value)
}
