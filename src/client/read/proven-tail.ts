/** Finds a stream's newest segment without believing any node: certified seals must lead to it from the stream's id. */
import { BoundedMap } from '../../base/bounded-map.js'
import { firstSegment } from '../../chain/index.js'
import { SealWalk } from '../../protocols/directory/seal-walk.js'
import type { DescribedSegment, StreamId } from '../../chain/index.js'
import type { ClientContext } from '../client-context.js'
import type { ReaderContext } from './read-plan.js'

/** number of streams of which a client remembers the newest segment, so that it verifies each seal once */
const STREAMS_MAX = 1_024

type Proven = BoundedMap<StreamId, { readonly tail: DescribedSegment, readonly atMs: number }>
const provenByClient = new WeakMap<ClientContext['metadata'], Proven>()

/** Returns a walk that asks all nodes that the client knows. */
export function sealWalkOf (
  { connector, metadata, router, options: { clock } }: Omit<ClientContext, 'calls'>
): SealWalk {
  return new SealWalk({
    peers: () => metadata.peers.map(({ peerId }) => peerId),
    ask: async (peerId, request, signal) =>
      await router.ask(
        metadata.peer(peerId),
        async (peer, signal) => await connector.seals(peer, request, signal),
        signal
      ),
    clock,
    verify: connector.verify
  })
}

/**
 * Returns the newest segment that any reachable node proves.
 *
 * @param maxAgeMs - how old an earlier result may be
 * @throws {StreamUnavailableError} if no node has the stream's genesis
 */
export async function provenTail (
  context: ReaderContext,
  maxAgeMs: number,
  signal: AbortSignal
): Promise<DescribedSegment> {
  const { metadata, options: { clock }, stream } = context
  const proven: Proven = provenByClient.get(metadata) ?? new BoundedMap(STREAMS_MAX)
  provenByClient.set(metadata, proven)
  const before = proven.get(stream)
  if (before != null && clock.nowMs() - before.atMs < maxAgeMs) {
    return before.tail
  }

  const known = before?.tail ?? await genesisSegment(context, signal)
  const tail = await sealWalkOf(context).newestAfter(known, signal, tail => {
    // a long stream may have more seals than one call has time for
    if (tail.descriptor.number > (proven.get(stream)?.tail.descriptor.number ?? 0)) {
      proven.set(stream, { tail, atMs: -Infinity })
    }
  }) ?? known
  signal.throwIfAborted()
  proven.set(stream, { tail, atMs: clock.nowMs() })

  return tail
}

async function genesisSegment (
  { genesisBytes, metadata, stream }: ReaderContext,
  signal: AbortSignal
): Promise<DescribedSegment> {
  const bytes = genesisBytes ?? await metadata.genesis(stream, signal)
  if (bytes == null) {
    throw metadata.unavailable(stream)
  }

  return firstSegment(bytes)
}
