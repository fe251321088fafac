import { BusyError } from '../../base/errors.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { members as family } from '../../cluster/state/members.js'
import { memberNamed } from '../../cluster/state/members-state.js'
import { cellsOf, nodesOf } from '../../base/members.js'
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
 * Checks that a joining node doesn't take the place of a running member, by its name or with a ticket. A ticket may
 * replace a running member that drains, because that member gets no new data.
 *
 * @param author - peer id of the key that has signed the admission
 * @throws {BusyError} if any node is connected to that member. The joining node retries, because the connections to a
 * machine that lost its power stay open for some seconds
 */
export async function checkPlaceIsFree (
  { peerId, name }: { readonly peerId: string, readonly name: string },
  author: string,
  options: JoinCheckOptions
): Promise<void> {
  const { catalog, catalogStream } = options
  const replaces = partOf(catalog.state, family).tickets.get(author)?.replaces ?? ''
  if (name === '' && replaces === '') {
    return
  }
  await catalogStream.catchUp()
  const part = partOf(catalog.state, family)

  const holder = memberNamed(part, name)?.peerId
  if (holder != null && holder !== peerId && holder !== replaces && await isRunning([holder], options)) {
    throw new BusyError(`The name ${name} belongs to ${holder}, which is running. Give the new node another --name`)
  }
  // A node that has returned voids the ticket itself, but that takes a moment.
  const active = cellsOf(part.members.values(), replaces).filter(({ draining }) => draining == null)
  if (active.length > 0 && await isRunning(active.map(cell => cell.peerId), options)) {
    throw new BusyError(`The ticket replaces ${replaces}, which is running again. Drain it, and get a new ticket`)
  }
}

/** Returns true if any node is connected to one of these cells. */
async function isRunning (cells: readonly string[], { self, peers, clock }: JoinCheckOptions): Promise<boolean> {
  const isSeenBy = async ({ peerId }: { readonly peerId: string }): Promise<boolean> =>
    (await peers.status(peerId, clock.timeout(ASK_TIMEOUT_MS))).nodes
      .some(node => cells.includes(node.peerId) && node.connected)
  const witnesses = nodesOf(peers.cells()).filter(({ peerId }) => peerId !== self && peers.isUp(peerId))

  return cells.some(cell => cell === self || peers.isUp(cell)) ||
    (await Promise.allSettled(witnesses.map(isSeenBy))).some(seen => seen.status === 'fulfilled' && seen.value)
}
