/** The names of keys. A name is a label for people, and no permission depends on it. */
import { isUserId } from '../../access/users.js'
import { CatalogFullError, InvalidArgumentError } from '../../base/errors.js'
import { isNodeName, isPeerId, NODE_NAME_WORDS } from '../../chain/index.js'
import { KeyNamesPart } from '../../chain/pb/catalog.pb.js'
import { sorted } from './catalog-module.js'
import { members } from './members.js'
import { checkOperator } from './members-state.js'
import type { KeyName } from '../../chain/pb/catalog.pb.js'
import type { ApplyContext, CatalogModule } from './catalog-module.js'

/** the maximum number of named keys, which every node keeps in memory and returns in one answer */
export const KEY_NAMES_MAX = 4_096

/** The state has the named keys by their peer ids. */
export const keyNames: CatalogModule<Map<string, KeyName>> = {
  name: 'key-names',

  isOmittedIfEmpty: true,

  start: () => new Map(),

  commands: {
    keyNamed: (part, { peer, name }, context) => {
      const refused = checkOperator(context)
      if (refused != null) {
        return refused
      }
      if (name === '') {
        return () => {
          part.delete(peer)
        }
      }
      const reason = whyNotNamed(part, { peer, name }, context)
      if (reason != null) {
        return new InvalidArgumentError(`Could not name ${peer} ${name}: ${reason}`)
      }
      if (!part.has(peer) && part.size >= KEY_NAMES_MAX) {
        return new CatalogFullError('names of keys', KEY_NAMES_MAX)
      }

      return () => {
        part.set(peer, { peer, name })
      }
    }
  },

  encode: part => KeyNamesPart.encode({ keys: sorted(part) }),

  decode: bytes => new Map(KeyNamesPart.decode(bytes).keys.map(key => [key.peer, key]))
}

function whyNotNamed (
  keys: ReadonlyMap<string, KeyName>,
  { peer, name }: KeyName,
  { isNode, part }: ApplyContext
): string | undefined {
  if (!isPeerId(peer) || isUserId(peer) || isNode(peer)) {
    return "expected the peer id of a client's key"
  }
  if (!isNodeName(name)) {
    return `expected ${NODE_NAME_WORDS}`
  }
  if ([...part(members).members.values()].some(member => member.name === name)) {
    return 'a node has that name'
  }
  const other = [...keys.values()].find(key => key.name === name && key.peer !== peer)

  return other == null ? undefined : `${other.peer} has that name. Rename that key first`
}
