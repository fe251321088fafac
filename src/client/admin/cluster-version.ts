import { compareNames } from '../../chain/index.js'
import { nodesOf } from '../../base/members.js'
import type { NodeStatus } from '../../protocols/admin/service.js'

/** The version of a node, as the node reports it. For a node that doesn't answer, it is the version in the catalog. */
export interface NodeVersion {
  readonly peerId: string
  /** the node's name, or its peer id if the name isn't known yet */
  readonly name: string
  /** the version of Catenary; undefined if the node has never reported it */
  readonly version: string | undefined
  /** the highest cluster level that the node supports */
  readonly levelMax: number
}

/** The cluster's level, which decides the features that can be used, and the builds of its nodes. */
export interface ClusterVersion {
  readonly level: number
  /** the highest level that all nodes support: `cluster.upgrade` can raise the cluster to it */
  readonly levelMax: number
  /** the lowest known version of Catenary among the nodes */
  readonly version: string
  readonly nodes: readonly NodeVersion[]
}

/**
 * Combines the reports of at least one node. The level and the members come from the node that has read furthest in the
 * catalog.
 */
export function clusterVersionOf (statuses: readonly NodeStatus[]): ClusterVersion {
  const newest = statuses.reduce((best, status) => (status.catalogEnd ?? 0) > (best.catalogEnd ?? 0) ? status : best)
  const { level } = newest
  const nodes = nodesOf(newest.nodes).map(seen => {
    const { version, levelMax = level } = statuses.find(({ peerId }) => peerId === seen.peerId) ?? seen

    return { peerId: seen.peerId, name: seen.name ?? seen.peerId, version, levelMax }
  })
  const [version = newest.version] = nodes.flatMap(({ version }) => version ?? []).sort(compareNames)

  return { level, levelMax: Math.min(...nodes.map(({ levelMax }) => levelMax)), version, nodes }
}
