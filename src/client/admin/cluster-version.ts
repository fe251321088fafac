import { compareNames } from '../../chain/index.js'
import type { NodeStatus } from '../../protocols/admin/service.js'

/** A node's build: as it reports it, or as the catalog has it if the node doesn't answer. */
export interface NodeVersion {
  readonly peerId: string
  /** its name, or its peer id if that isn't known yet */
  readonly name: string
  /** of Catenary; undefined if the node has never reported it */
  readonly version: string | undefined
  /** the highest level that it supports */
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

/** Combines the reports of at least one node. The one that has read most of the catalog knows level and members. */
export function clusterVersionOf (statuses: readonly NodeStatus[]): ClusterVersion {
  const newest = statuses.reduce((best, status) => (status.catalogEnd ?? 0) > (best.catalogEnd ?? 0) ? status : best)
  const { level } = newest
  const nodes = newest.nodes.map(seen => {
    const { version, levelMax = level } = statuses.find(({ peerId }) => peerId === seen.peerId) ?? seen

    return { peerId: seen.peerId, name: seen.name ?? seen.peerId, version, levelMax }
  })
  const [version = newest.version] = nodes.flatMap(({ version }) => version ?? []).sort(compareNames)

  return { level, levelMax: Math.min(...nodes.map(({ levelMax }) => levelMax)), version, nodes }
}
