import type { NodeConnector } from '../../src/client/ports.js'
import type { GROUP } from '../../src/features/groups/protocol/calls.js'
import type { CreditRequest, SubscriberMessage, SubscriptionEvent } from '../../src/features/groups/protocol/service.js'
import type { TRANSACTION } from '../../src/features/transactions/protocol/calls.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'
import type { DialerOf } from '../../src/protocols/wire/calls.js'
import type { FIND } from '../../src/protocols/find/calls.js'

/** The calls of the core and of the features, by their names. `subscribe` joins a group. */
export type CallsByName =
  & Omit<NodeConnector, 'dialer' | 'subscribe'>
  & DialerOf<typeof FIND>
  & DialerOf<typeof GROUP>
  & DialerOf<typeof TRANSACTION>
  & {
    subscribe(
      peer: PeerAddresses,
      request: CreditRequest,
      signal: AbortSignal,
      onOpen: (say: (message: SubscriberMessage) => void) => void
    ): AsyncIterable<SubscriptionEvent>
  }

/** Returns the members of a connector that make some calls differently, and leave all others to `base`. */
export function changedCalls (changes: Partial<CallsByName>, base?: NodeConnector): Partial<NodeConnector> {
  const { subscribe, ...calls } = changes
  const dialer = base?.dialer.bind(base)

  return {
    ...calls,
    dialer: protocol => Object.assign(Object.create(dialer?.(protocol) ?? null), calls),
    ...subscribe == null ? {} : {
      subscribe: (_protocol, peer, request, signal, onOpen) =>
        subscribe(peer, request as never, signal, onOpen as never) as never
    }
  }
}
