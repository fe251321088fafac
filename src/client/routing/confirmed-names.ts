/**
 * Confirms which stream has a name. Otherwise a malicious node could answer a lookup with any stream, even with a
 * stream that it has made up.
 */
import { StreamNotFoundError, UnconfirmedError } from '../../base/errors.js'
import { dissentersOf } from './majority-votes.js'
import type { StreamId } from '../../chain/index.js'
import type { NamedStream } from '../../protocols/directory/service.js'
import type { CatalogClient } from '../admin/catalog-client.js'
import type { ClientContext } from '../client-context.js'

/** a shard's answer if no stream has the name */
const NO_STREAM = ''
/** joins the ids of partitions, so that answers can be compared */
const SEPARATOR = ' '

export class ConfirmedNames {
  readonly #context: ClientContext
  readonly #catalog: Pick<CatalogClient, 'vote'>

  constructor (context: ClientContext, catalog: Pick<CatalogClient, 'vote'>) {
    this.#context = context
    this.#catalog = catalog
  }

  /**
   * Returns the id that a majority of the catalog's shards has for a name. A client that runs inside a node asks only
   * that node.
   *
   * @param reported - the name, and the id that one node has returned for it
   * @throws {StreamNotFoundError} {@link UnconfirmedError} {@link StreamUnavailableError}
   */
  async confirm (reported: NamedStream, signal: AbortSignal): Promise<StreamId> {
    return (await this.confirmAll(reported, signal))[0]!
  }

  /** Like `confirm`, but returns the ids of all partitions if the name is that of a stream with several. */
  async confirmAll (reported: NamedStream, signal: AbortSignal): Promise<StreamId[]> {
    const { connector } = this.#context
    if (connector.isLocal(connector.peerId)) {
      return (await this.#ask(connector.peerId, reported, signal)).split(SEPARATOR)
    }

    const { shards, ...result } = await this.#catalog.vote({
      ask: async (peerId, signal) =>
        await this.#ask(peerId, reported, signal).catch((err: unknown) => {
          if (!(err instanceof StreamNotFoundError)) {
            throw err
          }
          return NO_STREAM
        }),
      signal
    })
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

  async #ask (peerId: string, reported: NamedStream, signal: AbortSignal): Promise<string> {
    const { connector, metadata, router } = this.#context

    return await router.ask(
      metadata.peer(peerId),
      async (peer, signal) => (await connector.confirmName(peer, reported, signal)).join(SEPARATOR),
      signal
    )
  }
}
