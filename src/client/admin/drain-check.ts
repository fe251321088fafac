/** Refuses a drain after which streams would have fewer copies than before. */
import { InvalidArgumentError } from '../../base/errors.js'
import { formatCount } from '../../base/format-count.js'
import { CATALOG_NAME } from '../../chain/index.js'
import type { Settings } from '../../chain/index.js'
import type { NodeSeen } from '../../protocols/admin/service.js'

/** The catalog has an odd number of copies, so it only has one with fewer nodes. */
const CATALOG_NODES_MIN = 3

/**
 * Returns the refusal of a drain that takes copies away; undefined if the other nodes can take them all. Drains that
 * began after this one don't count, so that only the later one of two concurrent drains is refused.
 */
export function whyNotDrained (
  node: string,
  nodes: ReadonlyArray<Pick<NodeSeen, 'peerId' | 'name' | 'draining'>>,
  streams: ReadonlyArray<Pick<Settings, 'name' | 'replication'>>
): InvalidArgumentError | undefined {
  const { name = node, draining: since = Infinity } = nodes.find(({ peerId }) => peerId === node) ?? {}
  const left = nodes.filter(({ peerId, draining = Infinity }) => peerId !== node && draining >= since).length
  const losing = [
    ...streams.filter(({ replication }) => replication > left).map(stream => ({ name: stream.name, copies: left })),
    ...left === CATALOG_NODES_MIN - 1 ? [{ name: CATALOG_NAME, copies: 1 }] : []
  ]
  const [first, ...others] = losing
  if (first == null || left === 0) {
    return undefined // The catalog refuses the drain of the last node.
  }
  const copies = formatCount(first.copies, 'copy', 'copies')
  const more = others.length === 0 ? '' : `, and ${formatCount(others.length, 'further stream')} would lose copies too`

  return new InvalidArgumentError(
    `${name} wasn't drained, because ${first.name} would only have ${copies}${more}. Add a node first. To shrink the cluster anyway, pass acceptFewerCopies or --accept-fewer-copies`
  )
}
