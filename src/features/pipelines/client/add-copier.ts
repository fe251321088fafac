import { BusyError } from '../../../base/errors.js'
import { askAnyNode } from '../../../client/ask-any-node.js'
import { COPIES } from '../protocol/calls.js'
import type { Partition } from '../../../client/partition.js'
import type { PeerAddresses } from '../../../protocols/directory/service.js'
import type { AddCopierRequest } from '../protocol/copies.pb.js'

/**
 * Records in the catalog that a target gets copies of a source, so that the nodes pass the source's erasures on. Call
 * it before the first record is read. Returns false if the source belongs to another cluster.
 *
 * @throws {NotAllowedError} unless the target's client may read the source, and append to the target
 */
export async function addCopier (
  { id: target, name: targetName, context }: Partition,
  copier: Omit<AddCopierRequest, 'target'>,
  signal: AbortSignal
): Promise<boolean> {
  const { catalog, connector, metadata, router } = context
  const add = async (peer: PeerAddresses, signal: AbortSignal): Promise<boolean> =>
    await connector.dialer(COPIES).addCopier(peer, { ...copier, target }, signal)
  const ask = async (node: string, signal: AbortSignal): Promise<boolean> =>
    await router.ask(metadata.peer(node), add, signal)
  // One node writes the command. A majority then confirms it, because that node could hide the copies with a lie.
  await askAnyNode(context, `record the copies in ${targetName}`, signal, add)

  return await router.repeat(signal, async signal => {
    const { answer } = await catalog.vote({ ask, signal })
    if (answer == null) {
      throw new BusyError(`Too few of the catalog's nodes confirm that they know of the copies in ${targetName}`)
    }
    return answer
  })
}
