import type { StopObstacle } from './service.js'

/** Describes why a node can't be stopped now. */
export function describeObstacle ({ reason, stream, number, nodes }: StopObstacle): string {
  const segment = `stream ${stream}, segment ${number},`
  const those = `${nodes.join(', ')} ${nodes.length === 1 ? 'is' : 'are'}`
  switch (reason) {
    case 'no-answer':
      return `node ${nodes.join(', ')} does not answer for its streams yet`
    case 'reserved':
      return `node ${nodes.join(', ')} is about to stop, and only one node may stop at a time`
    case 'last-copy':
      return `${segment} would lose its last available copy: ${those} away or without a copy`
    case 'no-majority':
      return nodes.length === 0
        ? `${segment} has no master, or too few copies`
        : `${segment} would have no majority: ${those} away or behind`
  }
}
