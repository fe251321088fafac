import { Cancellation } from '../../base/abort.js'
import { ClosedError } from '../../base/errors.js'
import { streamIdOf } from '../../chain/index.js'
import type { DescribedSegment, Shard, StreamId } from '../../chain/index.js'
import type { ClientContext } from '../client-context.js'
import type { Question, VoteResult } from './majority-votes.js'

/** A question to the catalog's shards. The signal of `ask` aborts when the vote is over. */
export interface CatalogQuestion<T> extends Pick<Question<T>, 'given' | 'signal'> {
  readonly ask: (peerId: string, signal: AbortSignal) => Promise<T>
}

export interface CatalogVote<T> extends VoteResult<T> {
  /** the shards that were asked */
  readonly shards: readonly Shard[]
}

type VotingContext = Pick<ClientContext, 'metadata' | 'options' | 'proven' | 'votes'>

/** Asks the shards of a cluster's catalog until a majority gives the same answer. */
export async function voteInCatalog<T> (
  context: VotingContext,
  cluster: StreamId,
  { ask, given, signal }: CatalogQuestion<T>
): Promise<CatalogVote<T>> {
  const { metadata, proven, votes } = context
  const among = async ({ descriptor: { shards } }: DescribedSegment): Promise<CatalogVote<T>> => {
    const asking = new Cancellation(signal)
    try {
      return { shards, ...await votes.take({ shards, given, ask: async id => await ask(id, asking.signal), signal }) }
    } finally {
      asking.abort(new ClosedError('the vote is over'))
    }
  }

  const known = proven.lastKnown(cluster) ?? await someSegment(context, cluster, signal)
  const result = await among(known)
  const newest = result.answer == null
    ? await proven.newest({ stream: cluster, genesisBytes: undefined }, signal)
    : known
  if (newest.segment === known.segment) {
    return result
  }
  // The vote has failed, and the catalog has a newer segment, whose shards may be on other nodes. Look up their
  // addresses, and vote again among them.
  await metadata.holders(cluster, newest.segment, newest.descriptor.shards, signal)

  return await among(newest)
}

/**
 * Returns a proven segment of the catalog whose shards can vote: the newest segment that one node knows. It needn't be
 * the newest of all, because a majority of any segment's shards includes an honest node.
 */
async function someSegment (context: VotingContext, cluster: StreamId, signal: AbortSignal): Promise<DescribedSegment> {
  const { metadata, proven, options: { catalog } } = context
  const { genesisBytes, tail } = await metadata.lookup({ key: { stream: cluster }, limit: 1 }, signal)
  const isGenesis = genesisBytes.length > 0 && streamIdOf(genesisBytes) === cluster
  const of = { stream: cluster, genesisBytes: isGenesis ? genesisBytes : undefined }
  const trusted = catalog == null || catalog.number === 0 ? undefined : await proven.walk.at(cluster, catalog, signal)
  const first = await proven.first(of, signal)
  if (trusted != null) {
    proven.add(trusted)
  }

  return await proven.at(of, Math.max(tail.number, catalog?.number ?? 0), signal).catch(() => {
    signal.throwIfAborted()
    return trusted ?? first // The node may have made up the segment's number.
  })
}
