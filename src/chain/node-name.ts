/** maximum characters of a node's name: as many as a host name has */
export const NODE_NAME_LENGTH_MAX = 253

/** what `isNodeName` accepts, to complete "expected ..." */
export const NODE_NAME_WORDS =
  `up to ${NODE_NAME_LENGTH_MAX} letters, digits, dots, dashes and underscores that start with a letter or digit and are not a peer id`

/** Returns true for a valid name of a node. Commands accept names and peer ids, so a name must not look like one. */
export function isNodeName (text: string): boolean {
  return text.length <= NODE_NAME_LENGTH_MAX && /^[a-z0-9][\w.-]*$/i.test(text) && !text.startsWith('12D3KooW')
}

/** Returns true for at least six characters of a peer id, also after the ellipsis with which tables shorten one. */
export function isPartOfPeerId (text: string): boolean {
  return /^…?[1-9A-HJ-NP-Za-km-z]{6,}$/.test(text)
}

/** Returns the nodes that have this name, or else those whose peer id starts or ends with this text. */
export function nodesCalled<T extends { readonly peerId: string, readonly name?: string | undefined }> (
  nodes: readonly T[],
  text: string
): T[] {
  const named = nodes.filter(({ name }) => name === text)
  const letters = text.replace('…', '')

  return named.length > 0 || !isPartOfPeerId(text)
    ? named
    : nodes.filter(({ peerId }) => peerId.endsWith(letters) || peerId.startsWith(letters))
}
