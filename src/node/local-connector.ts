import { ClosedError } from '../base/errors.js'
import { ADMIN } from '../protocols/admin/calls.js'
import { DIRECTORY } from '../protocols/directory/calls.js'
import { FIND } from '../features/tables/protocol/calls.js'
import { GROUP } from '../features/groups/protocol/calls.js'
import { OBSERVE } from '../protocols/observe/calls.js'
import { RECOVER } from '../protocols/recover/calls.js'
import { TRANSACTION } from '../features/transactions/protocol/calls.js'
import { callsBy, localCalls } from '../protocols/wire/calls.js'
import { Client } from '../client/index.js'
import { wireConnector } from '../client/wire-connector.js'
import type { Clock } from '../base/clock.js'
import type { Members } from '../base/members.js'
import type { Tracer } from '../base/tracer.js'
import type { Signer, VerifySignature } from '../chain/index.js'
import type { NodeConnector } from '../client/ports.js'
import type { AdminService } from '../protocols/admin/calls.js'
import type { AppendService, AppendSession } from '../protocols/append/service.js'
import type { InvalidDataLog } from './invalid-data-log.js'
import type { NodeAppendService } from './services/append-service.js'
import type { DirectoryService } from '../protocols/directory/calls.js'
import type { FindService } from '../features/tables/protocol/calls.js'
import type { NodeGroupService } from '../features/groups/node/group-service.js'
import type { NodeObserveService } from './services/observe-service.js'
import type { NodeReadService } from './services/read-service.js'
import type { NodeTransactionService } from '../features/transactions/node/transaction-service.js'
import type { RecoverService } from '../protocols/recover/calls.js'
import type { Guard } from '../protocols/wire/calls.js'
import type { Network } from '../protocols/wire/network.js'

export interface NodeServices {
  readonly append: Pick<NodeAppendService, 'append' | 'place'>
  readonly read: Pick<NodeReadService, 'read' | 'readTail' | 'knowErasures'>
  readonly find: FindService
  readonly directory: DirectoryService
  readonly admin: AdminService
  readonly group: NodeGroupService
  readonly observe: NodeObserveService
  readonly recover: RecoverService
  readonly transaction: NodeTransactionService
}

export interface OwnClientOptions {
  readonly services: NodeServices
  readonly guard: Guard
  readonly members: Members
  readonly signer: Signer
  readonly network: Network
  readonly verify: VerifySignature
  readonly tracer: Tracer | undefined
  readonly invalidData: Pick<InvalidDataLog, 'report'>
  readonly clock: Clock
}

/**
 * Returns a client that calls this node in-process.
 *
 * @param asksOnce - for the node's internal calls, whose callers should soon learn that a request can't be served now
 */
export function clientOf (
  { services, guard, members, signer, network, verify, tracer, invalidData, clock }: OwnClientOptions,
  asksOnce: boolean
): Client {
  const wire = wireConnector(signer, network, verify, async () => {}, tracer)
  const others = members.all().filter(({ peerId }) => peerId !== signer.peerId)

  return new Client(localConnector(services, guard, members, wire, asksOnce), {
    peers: [{ peerId: signer.peerId, addresses: [] }, ...others],
    onInvalidData: (peerId, err) => {
      invalidData.report(peerId, err)
    },
    clock
  })
}

/**
 * Connects a node's own client: calls to this node skip the network, calls to other nodes use it.
 */
function localConnector (
  { append, read, find, directory, admin, group, observe, recover, transaction }: NodeServices,
  guard: Guard,
  members: Members,
  wire: NodeConnector,
  asksOnce: boolean
): NodeConnector {
  const self = wire.peerId
  const isLocal = (peer: string): boolean => peer === self

  return {
    ...wire,
    asksOnce,
    isLocal,
    nodes: () => members.all(),
    appendSession: async (peer, signal) =>
      isLocal(peer.peerId) ? new LocalAppendSession(append, self) : await wire.appendSession(peer, signal),
    read: (peer, request, signal) =>
      isLocal(peer.peerId) ? read.read(request, self, signal) : wire.read(peer, request, signal),
    ...callsBy(localCalls(FIND, find, self, guard), wire, isLocal),
    ...callsBy(localCalls(DIRECTORY, directory, self, guard), wire, isLocal),
    ...callsBy(localCalls(ADMIN, admin, self, guard), wire, isLocal),
    ...callsBy(localCalls(GROUP, group, self, guard), wire, isLocal),
    ...callsBy(localCalls(OBSERVE, observe, self, guard), wire, isLocal),
    ...callsBy(localCalls(RECOVER, recover, self, guard), wire, isLocal),
    ...callsBy(localCalls(TRANSACTION, transaction, self, guard), wire, isLocal),
    subscribe: (peer, request, signal, onOpen) =>
      isLocal(peer.peerId)
        ? group.subscribe(request, self, signal, hear => {
          onOpen(hear)
        })
        : wire.subscribe(peer, request, signal, onOpen)
  }
}

class LocalAppendSession implements AppendSession {
  readonly #service: AppendService
  readonly #self: string
  #closed = false

  constructor (service: AppendService, self: string) {
    this.#service = service
    this.#self = self
  }

  get closed (): boolean {
    return this.#closed
  }

  append: AppendSession['append'] = async request => {
    if (this.#closed) {
      throw new ClosedError('The append session is closed')
    }

    return await this.#service.append(request, this.#self)
  }

  async close (): Promise<void> {
    this.#closed = true
  }
}
