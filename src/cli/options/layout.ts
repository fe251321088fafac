/** Computes the addresses and zones of a new cluster's nodes from the options of `cluster init`. */
import { isIPv4, isIPv6 } from 'node:net'
import { NODE_ZONE_BYTES_MAX } from '../../chain/index.js'
import { UsageError } from '../syntax/usage-error.js'
import { formatCount } from '../../base/format-count.js'
import type { InitOptions } from '../../node/start/cluster-file.js'

export interface ClusterInitArguments {
  readonly folder: string
  /** @default as many as hosts, else 3 */
  readonly nodes?: number
  /** names or IP addresses of the hosts; several nodes share a host if there are more nodes */
  readonly hosts?: readonly string[]
  /** port of a host's first node; others there use the following ones @default 4001 with hosts, otherwise free ports */
  readonly port?: number
  /** one per host or per node @default each host is a zone */
  readonly zones?: readonly string[]
  /** continue the cluster of a backup @default create a new one */
  readonly restore?: RestoreArguments
}

export interface RestoreArguments {
  /** directory of the backup */
  readonly backup: string
  /** number of the run from which the streams will be restored */
  readonly run?: number
  /** file of the recovery key, and the option that named it; absent for a new key */
  readonly key?: { readonly file: string, readonly flag: string }
  /** file of the join secret */
  readonly joinSecret?: string
  readonly trustKeys?: readonly string[]
}

/** maximum number of nodes of a cluster that is created on the command line */
export const NODES_MAX = 9
const NODES_DEFAULT = 3
const PORT_DEFAULT = 4001
const PORT_MAX = 65_535

/** Returns the addresses and zones of the nodes. @throws {UsageError} naming the option that doesn't fit the others */
export function layoutOf ({ nodes, hosts, port, zones }: ClusterInitArguments): InitOptions {
  const places = hosts ?? (port == null ? [] : ['127.0.0.1'])
  const count = nodes ?? (hosts == null ? NODES_DEFAULT : hosts.length)
  const first = port ?? PORT_DEFAULT
  if (hosts != null && count < hosts.length) {
    throw new UsageError(`--nodes ${count} is too low: there are ${hosts.length} hosts`)
  }
  const names = Array.from({ length: places.length === 0 ? 0 : count }, (_, index) => places[index % places.length]!)
  const ports = names.map((name, index) => first + names.slice(0, index).filter(other => other === name).length)
  if (Math.max(...ports) > PORT_MAX) {
    throw new UsageError(`--port ${first} is too high for ${count} nodes: the last port is ${PORT_MAX}`)
  }
  if (zones != null && zones.length !== count && zones.length !== hosts?.length) {
    throw new UsageError(
      `--zone was given ${formatCount(zones.length, 'time')}: give it once for each ${
        hosts == null || hosts.length === count ? 'node' : 'host, or for each node'
      }`
    )
  }

  return {
    nodes: count,
    listen: places.length === 0 ? undefined : index => [addressOf(names[index]!, ports[index]!)],
    zone: index => {
      const names = zones ?? hosts ?? []
      return names[index % names.length] ?? ''
    }
  }
}

/** Checks the name or IP address of a host. @throws {UsageError} */
export function checkHost (host: string): string {
  const address = host.replace(/^\[(.*)\]$/, '$1')
  if (
    !isIPv4(address) && !isIPv6(address) &&
    (host.length > 253 || !/^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*\.?$/i.test(host) ||
      /^[\d.]+$/.test(host))
  ) {
    throw new UsageError(`invalid host ${host === '' ? "''" : host}: expected a host name or an IP address`)
  }

  return address
}

function addressOf (host: string, port: number): string {
  return `/${protocolOf(host)}/${host}/tcp/${port}`
}

function protocolOf (host: string): string {
  if (isIPv4(host)) {
    return 'ip4'
  }

  return isIPv6(host) ? 'ip6' : 'dns'
}

/** @throws {UsageError} if the zone is too long */
export function checkZone (zone: string): string {
  if (Buffer.byteLength(zone) > NODE_ZONE_BYTES_MAX) {
    throw new UsageError(`${zone} is too long: the maximum is ${NODE_ZONE_BYTES_MAX} bytes`)
  }

  return zone
}
