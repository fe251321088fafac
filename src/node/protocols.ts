/** Serves everything that other nodes and clients may call, behind one gate. */
import { ClosedError, UnreachableError } from '../base/errors.js'
import { hostAmong } from '../base/members.js'
import { ADMIN } from '../protocols/admin/calls.js'
import { serveAppend } from '../protocols/append/handler.js'
import { COPY } from '../protocols/copy/calls.js'
import { DIRECTORY } from '../protocols/directory/calls.js'
import { OBSERVE } from '../protocols/observe/calls.js'
import { OPEN } from '../protocols/open/calls.js'
import { HASHES, READ } from '../protocols/read/calls.js'
import { RECOVER } from '../protocols/recover/calls.js'
import { ReplicateHub } from '../protocols/replicate/hub.js'
import { RESERVE } from '../protocols/reserve/calls.js'
import { serveCalls } from '../protocols/wire/calls.js'
import { Gate } from '../protocols/wire/gate.js'
import { serveStreaming } from '../protocols/wire/streaming-rpc.js'
import { PRODUCERS } from '../protocols/producers/calls.js'
import type { Access } from '../access/access.js'
import type { Admission } from '../protocols/wire/admission.js'
import type { ShardTraffic } from '../actors/lifecycle/shard-traffic.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { Members } from '../base/members.js'
import type { StreamId } from '../chain/index.js'
import type { Network } from '../protocols/wire/network.js'
import type { Guard } from '../protocols/wire/calls.js'
import type { DataDirGenerations } from './components/data-dir-generations.js'
import type { NodeServices } from './local-connector.js'
import type { HostPorts } from './node-parts.js'
import type { FeatureList } from './feature-list.js'
import type { ClusterLevel } from '../base/level.js'
import type { ProducersService } from '../protocols/producers/calls.js'
import type { ClaimExchange } from '../protocols/replicate/service.js'
import type { Served } from './served.js'

export interface ProtocolsOptions {
  /** peer id of this node */
  readonly self: string
  readonly cluster: StreamId
  readonly startId: string
  /** where this node serves Kafka clients */
  readonly listeners: readonly string[]
  readonly features: Pick<FeatureList, 'protocols'>
  readonly storage: { readonly incarnation: string }
  readonly generations: DataDirGenerations
  readonly members: Members
  readonly host: HostPorts
  readonly network: Network
  readonly traffic: ShardTraffic
  readonly claims: ClaimExchange
  readonly censusProtocol: Served
  readonly shards: { readonly count: number, isSharedWith(peer: string): boolean }
  readonly access: Pick<Access, 'clientOf'>
  readonly admission: Admission
  readonly clusterLevel: ClusterLevel
  readonly gate: Gate
  readonly hub: ReplicateHub
  readonly guard: Guard
  readonly services: NodeServices
  readonly savedProducers: ProducersService
  readonly clock: Clock
  readonly log: Logger
}

export function createGate (options: ProtocolsOptions): Gate {
  const { host, members, admission, clusterLevel, clock, log } = options

  return new Gate({
    libp2p: host.protocols,
    admission,
    clusterLevel,
    clock,
    isNode: peer => members.has(peer),
    // A retired cell still runs for a moment after its removal.
    isKnown: peer => members.has(hostAmong(members.cells(), peer)),
    onOffence: connection => {
      host.offended?.(connection)
    },
    sharedAddressOf: host.sharedAddressOf,
    clientOf: (peer, address) => options.access.clientOf(peer, address),
    refusals: host.refusals,
    onError: (err, protocol, peer) => {
      if (err instanceof ClosedError) {
        log.trace('%s has left %s', peer, protocol)
      } else {
        log('%s of %s: %e', protocol, peer, err)
      }
    }
  })
}

/** Creates the streams between this node and the others. */
export function createHub (options: ProtocolsOptions): ReplicateHub {
  const { self, cluster, startId, listeners, storage, generations, members, network, traffic, shards, clock, log } =
    options

  return new ReplicateHub({
    self,
    hello: { cluster, incarnation: storage.incarnation, startId, kafka: listeners },
    generations,
    members,
    network,
    service: traffic,
    claims: options.claims,
    shards,
    pressure: options.admission.pressure,
    onReceived: bytes => options.admission.noteWritten(bytes),
    clock,
    onError: (err, peer) => {
      // the component that dials members already logs that they are unreachable
      if (!generations.isStale(err, peer) && !(err instanceof UnreachableError)) {
        log('the replication stream with %s failed: %e', peer, err)
      }
    }
  })
}

export async function serveProtocols (
  { gate, services, savedProducers, censusProtocol, features, traffic, guard, hub }: ProtocolsOptions
): Promise<void> {
  const { append, read, directory, admin, observe, recover } = services
  await serveAppend(gate, append)
  for (const protocol of [READ, HASHES]) {
    await serveStreaming(gate, protocol, (request, peer, signal) => read.read(request, peer, signal))
  }
  await serveCalls(gate, DIRECTORY, directory, guard)
  await serveCalls(gate, ADMIN, admin, guard)
  await serveCalls(gate, OBSERVE, observe, guard)
  await serveCalls(gate, RECOVER, recover, guard)
  await serveCalls(gate, OPEN, traffic, guard)
  await serveCalls(gate, RESERVE, traffic, guard)
  await serveCalls(gate, PRODUCERS, savedProducers, guard)
  await serveStreaming(gate, COPY, (request, peer, signal) => traffic.copy(request, peer, signal))
  for (const protocol of [censusProtocol, ...features.protocols]) {
    await protocol.serve(gate, guard)
  }
  await hub.serve(gate)
}
