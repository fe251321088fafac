import { ADMIN } from '../protocols/admin/calls.js'
import { dialAppend } from '../protocols/append/dialer.js'
import { DIRECTORY } from '../protocols/directory/calls.js'
import { OBSERVE } from '../protocols/observe/calls.js'
import { HASHES, READ } from '../protocols/read/calls.js'
import { RECOVER } from '../protocols/recover/calls.js'
import { dialCalls } from '../protocols/wire/calls.js'
import { callStreaming } from '../protocols/wire/streaming-rpc.js'
import { IdleStreamPool } from '../protocols/wire/idle-stream-pool.js'
import type { Tracer } from '../base/tracer.js'
import type { NodeConnector } from './ports.js'
import type { Signer, VerifySignature } from '../chain/index.js'
import type { Network } from '../protocols/wire/network.js'
import type { Calls, Dialer } from '../protocols/wire/calls.js'

/**
 * Connects a client to nodes over the network.
 *
 * @param close - called when the client is closed
 * @param tracer - traces writes @default no traces
 */
export function wireConnector (
  signer: Signer,
  network: Network,
  verify: VerifySignature,
  close: (signal?: AbortSignal) => Promise<void>,
  tracer?: Tracer
): NodeConnector {
  const dialers = new Map<object, object>()

  return {
    peerId: signer.peerId,
    signer,
    verify,
    tracer,
    isLocal: () => false,
    appendSession: async (peer, signal) => await dialAppend(network, peer, signal),
    read: (peer, request, signal) =>
      request.hashesOnly === true
        ? callStreaming(network, HASHES, peer, request, signal)
        : callStreaming(network, READ, peer, { ...request, packs: true }, signal),
    ...dialCalls(network, DIRECTORY),
    ...dialCalls(network, ADMIN),
    ...dialCalls(network, OBSERVE),
    ...dialCalls(network, RECOVER),
    dialer: <Q, A>(protocol: Calls<Q, A>) => {
      if (!dialers.has(protocol)) {
        dialers.set(protocol, dialCalls(network, protocol))
      }
      return dialers.get(protocol) as Dialer<Q, A>
    },
    subscribe: (protocol, peer, request, signal, onOpen) =>
      callStreaming(network, protocol, peer, request, signal, onOpen),
    close: async signal => {
      IdleStreamPool.of(network).endAll()
      await close(signal)
    }
  }
}
