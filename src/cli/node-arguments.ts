/** How the command line names a node: by its name, its peer id, or the start or end of its peer id. */
import { isNodeName, isPeerId } from '../chain/index.js'
import { UsageError } from './usage-error.js'
import type { Client } from '../client/index.js'

const PART_OF_PEER_ID = /^…?[1-9A-HJ-NP-Za-km-z]{6,}$/

/** @throws {UsageError} if the text can't name any node */
export function checkNodeArgument (text: string, argument: string): void {
  if (!isNodeName(text) && !PART_OF_PEER_ID.test(text)) {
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
  const nodes = await client.cluster.nodes({ signal })
  const letters = text.replace('…', '')
  const named = nodes.filter(({ name }) => name === text)
  const meant = named.length > 0 || !PART_OF_PEER_ID.test(text)
    ? named
    : nodes.filter(({ peerId }) => peerId.endsWith(letters) || peerId.startsWith(letters))
  if (meant.length !== 1) {
    throw new UsageError(
      `${argument}: ${
        meant.length === 0 ? `no node has the name ${text}, or` : `${meant.length} nodes have`
      } a peer id that starts or ends with ${text}: catenary node list shows them`
    )
  }

  return meant[0]!.peerId
}
