/**
 * Finds the conditions in a cluster under which one malicious node can do more harm than docs/operations/security.md
 * promises.
 */
import { NODES } from '../../access/rules.js'
import { access } from './access.js'
import { partOf } from './catalog-state.js'
import { members } from './members.js'
import { JOIN_SECRET } from './tickets.js'
import { nodesOf } from '../../base/members.js'
import { shell } from '../../base/shell.js'
import type { Timestamp } from '../../chain/index.js'
import type { CatalogState } from './catalog-state.js'

/**
 * With fewer nodes than this, a single node either is a majority of a segment's shards, or is needed for every
 * majority.
 */
const NODES_MIN = 3

/**
 * Finds the conditions in the catalog that let one malicious node do more harm than usual. Returns a sentence for each,
 * which describes the condition and its remedy. The sentences name no stream.
 */
export function caveatsOf (state: CatalogState, at: Timestamp): string[] {
  const { members: all, tickets } = partOf(state, members)
  const { rules, groups } = partOf(state, access)
  const nodes = nodesOf(all.values())
  const active = nodes.filter(({ draining, lost }) => draining == null && lost == null).length
  const secret = [...tickets.values()].find(({ until, uses }) => until === JOIN_SECRET.until && uses > 0)
  const isNode = (subject: string): boolean =>
    subject === NODES || (groups.get(subject) ?? [subject]).some(peer => all.has(peer))
  const areNodesAdmins = [...rules.values()].some(({ subject, right, until = Infinity }) =>
    (right === 'admin' || right === 'operate') && until > at && isNode(subject)
  )

  return [
    secret != null &&
    `Any node that has the join secret can admit a majority. After founding, run: ${shell`catenary cluster withdraw ${secret.key}`}`,
    areNodesAdmins &&
    "Nodes are admins of streams, so each can trim, lock or remove these, and grant access to them. Unless Kafka's clients administer them, revoke that: catenary access shows the grants",
    active < NODES_MIN &&
    `Only ${active} of the ${NODES_MIN} nodes that can outvote a malicious one are active. Add nodes`,
    state.genesis.descriptor.shards.length === 1 && nodes.length > 1 &&
    "The catalog began on one node, which clients trust until they know a later state. Give them a context, or the option 'catalog'"
  ].filter(caveat => caveat !== false)
}
