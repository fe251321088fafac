/**
 * Confirms which stream a name means. Otherwise one node could answer with any stream, even one that it has made up.
 */
import { AnySignal } from '../../base/abort.js'
import { ClosedError, StreamNotFoundError, UnconfirmedError } from '../../base/errors.js'
import { streamIdOf } from '../../chain/index.js'
import { dissentersOf } from './majority-votes.js'
import type { DescribedSegment, StreamId } from '../../chain/index.js'
import type { NamedStream } from '../../protocols/directory/service.js'
import type { CatalogClient } from '../admin/catalog-client.js'
import type { ClientContext } from '../client-context.js'
import type { VoteResult } from './majority-votes.js'

/** a shard's answer if no stream has the name */
const NO_STREAM = ''
/** joins the ids of partitions, so that answers can be compared */
const SEPARATOR = ' '

export class ConfirmedNames {
  readonly #context: ClientContext
  readonly #catalog: Pick<CatalogClient, 'clusterId'>

  constructor (context: ClientContext, catalog: Pick<CatalogClient, 'clusterId'>) {
    this.#context = context
    this.#catalog = catalog
  }

  /**
   * Returns the id that a majority of the catalog's shards has for a name. A node's own client asks only that node.
   *
   * @param reported - the name, and the id that one node has returned for it
   * @throws {StreamNotFoundError} {@link UnconfirmedError} {@link StreamUnavailableError}
   */
  async confirm (reported: NamedStream, signal: AbortSignal): Promise<StreamId> {
    return (await this.confirmAll(reported, signal))[0]!
  }

  /** Like `confirm`, but returns the ids of all partitions if the name is that of a stream with several. */
  async confirmAll (reported: NamedStream, signal: AbortSignal): Promise<StreamId[]> {
    const { connector, metadata, proven } = this.#context
    if (connector.isLocal(connector.peerId)) {
      return (await this.#ask(connector.peerId, reported, signal)).split(SEPARATOR)
    }

    const of = { stream: await this.#catalog.clusterId(signal), genesisBytes: undefined }
    let segment = proven.lastKnown(of.stream) ?? await this.#someSegment(of.stream, signal)
    let result = await this.#vote(segment, reported, signal)
    if (result.answer == null && (await proven.newest(of, signal)).segment !== segment.segment) {
      segment = proven.lastKnown(of.stream) ?? segment // the catalog has moved to other nodes
      await metadata.holders(of.stream, segment.segment, segment.descriptor.shards, signal)
      result = await this.#vote(segment, reported, signal)
    }
    const { shards } = segment.descriptor
    if (result.answer == null) {
      const expected = [...result.answers.values()].find(answer => answer.startsWith(reported.stream))
      throw new UnconfirmedError(
        reported.name,
        ...dissentersOf(shards, result, expected ?? reported.stream),
        shards.length,
        0
      )
    }
    if (result.answer === NO_STREAM) {
      throw new StreamNotFoundError(reported.name)
    }

    return result.answer.split(SEPARATOR)
  }

  /** Returns a segment of the catalog: the newest that one node knows. A majority of any has an honest shard. */
  async #someSegment (cluster: StreamId, signal: AbortSignal): Promise<DescribedSegment> {
    const { metadata, proven, options: { catalog } } = this.#context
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
      return trusted ?? first // the node may have made up the number
    })
  }

  async #vote (segment: DescribedSegment, reported: NamedStream, signal: AbortSignal): Promise<VoteResult<string>> {
    const asking = new AnySignal(signal)
    try {
      return await this.#context.votes.take({
        shards: segment.descriptor.shards,
        ask: async peerId =>
          await this.#ask(peerId, reported, asking.signal).catch((err: unknown) => {
            if (!(err instanceof StreamNotFoundError)) {
              throw err
            }
            return NO_STREAM
          }),
        signal
      })
    } finally {
      asking.abort(new ClosedError('the vote is over'))
    }
  }

  async #ask (peerId: string, reported: NamedStream, signal: AbortSignal): Promise<string> {
    const { connector, metadata, router } = this.#context

    return await router.ask(
      metadata.peer(peerId),
      async (peer, signal) => (await connector.confirmName(peer, reported, signal)).join(SEPARATOR),
      signal
    )
  }
}
