/** How the command line names a node: by its name, its peer id, or the start or end of its peer id. */
import { isNodeName, isPartOfPeerId, isPeerId, nodesCalled } from '../../chain/index.js'
import { UsageError } from '../syntax/usage-error.js'
import type { Client } from '../../api/surface.js'

/** @throws {UsageError} if the text can't name any node */
export function checkNodeArgument (text: string, argument: string): void {
  if (!isNodeName(text) && !isPartOfPeerId(text)) {
    throw new UsageError(
      `${argument}: invalid node ${text}: give its name, its peer id, or at least six characters of that id's start or end; catenary node list shows them`
    )
  }
}

/** Returns the peer id of the node that a text names. @throws {UsageError} if there is none, or more than one */
export async function findNode (client: Client, text: string, argument: string, signal: AbortSignal): Promise<string> {
  if (isPeerId(text)) {
    return text
  }
  const meant = nodesCalled(await client.cluster.cells({ signal }), text)
  if (meant.length !== 1) {
    throw new UsageError(
      `${argument}: ${
        meant.length === 0 ? `no node has the name ${text}, or` : `${meant.length} nodes have`
      } a peer id that starts or ends with ${text}: catenary node list shows them`
    )
  }

  return meant[0]!.peerId
}
