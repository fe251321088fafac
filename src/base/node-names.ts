/** matches an Ed25519 peer id, except at the end of a multiaddr, in parentheses, or in a suggested command */
const PEER_ID = /(?<![\w/(])(?=12D3KooW)(?<!catenary(?: \S*[^\s.,:;]){1,12} )12D3KooW[1-9A-HJ-NP-Za-km-z]{44}\b/g

/** Returns the name of the node with this peer id; undefined if it is unknown, or not a node. */
export type NameOfNode = (peerId: string) => string | undefined

/** Rewrites each peer id of a node in a text for people as `NAME (PEER ID)`. */
export function withNodeNames (text: string, nameOf: NameOfNode): string {
  return text.replace(PEER_ID, peerId => {
    const name = nameOf(peerId)
    return name == null ? peerId : `${name} (${peerId})`
  })
}
