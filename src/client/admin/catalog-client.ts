import { mayTakeAccessAway } from '../../access/access-commands.js'
import { firstSegment, signCommand } from '../../chain/index.js'
import {
  BusyError,
  HistoryMismatchError,
  InvalidArgumentError,
  InvalidDescriptorError,
  NotAllowedError,
  ProtocolError,
  StreamNotFoundError
} from '../../base/errors.js'
import { voteInCatalog } from '../routing/catalog-vote.js'
import { dissentersOf } from '../routing/majority-votes.js'
import { CREATE_TIMEOUT_MS } from '../routing/router.js'
import { askAnyNode } from '../ask-any-node.js'
import type { CatalogChange, Checkpoint, DescribedSegment, Height, StreamId } from '../../chain/index.js'
import type { ClientContext } from '../client-context.js'
import type { CatalogPlace } from '../options.js'
import type { CatalogQuestion, CatalogVote } from '../routing/catalog-vote.js'

/**
 * If a node rejects a command, the client only suspects the command's timestamp as the cause if that timestamp differs
 * from the node's clock by at least this much, in µs. Nodes tolerate a much larger difference.
 */
const CLOCK_SLACK_MICROS = 60_000_000

/** A client's view of its cluster's catalog: finds its newest segment, and submits signed commands. */
export class CatalogClient {
  readonly #context: ClientContext
  /** the newest segment of the catalog that this client has proven so far */
  #newest: DescribedSegment | undefined
  /** how far this machine's clock is behind the nodes' clocks, in µs. It is measured when a node rejects a command */
  #behindMicros = 0

  constructor (context: ClientContext) {
    this.#context = context
  }

  async clusterId (signal?: AbortSignal): Promise<StreamId> {
    const { connector, metadata } = this.#context
    metadata.cluster ??= await askAnyNode(
      this.#context,
      'return the id of the cluster',
      signal,
      async (peer, signal) => (await connector.status(peer, signal)).cluster
    )

    return metadata.cluster
  }

  /**
   * Submits a command to the catalog, and resolves with its height once a majority of the catalog's shards has applied
   * it. All attempts have the same nonce, so the command is applied once, however many nodes receive it. With `dryRun`,
   * a node only checks the command, and the result is a height that this node has reached.
   */
  async command (change: CatalogChange, signal?: AbortSignal, { dryRun = false } = {}): Promise<Height> {
    const { calls, connector, metadata, router, options: { clock } } = this.#context
    const { signer } = connector
    const nonce = clock.randomHex(16)
    /**
     * The time in the command, which must be the same for all attempts. The catalog forgets a command's nonce once the
     * command's time is too long ago. It then refuses a repetition with the old time, but it would apply a repetition
     * with a newer time a second time.
     */
    let issuedAt: number | undefined
    let attempts = 0

    return await calls.write(
      signal,
      async limits =>
        await router.call({ anyNodeTo: 'take the command' }, async (peer, signal) => {
          const isFirst = ++attempts === 1
          const give = async (cluster: StreamId): Promise<Height> => {
            issuedAt ??= clock.nowMicros() + this.#behindMicros
            const command = await signCommand(change, { cluster, signer, nonce, issuedAt })
            return dryRun
              ? await connector.checkCommand(peer, command, signal)
              : await this.#confirmed(command, peer.peerId, await connector.command(peer, command, signal), signal)
          }
          try {
            metadata.cluster ??= (await connector.status(peer, signal)).cluster
            return await give(metadata.cluster)
          } catch (err) {
            if (err instanceof BusyError && mayTakeAccessAway(change)) {
              // A busy catalog only accepts revocations in the order of their times, so the next attempt needs a newer
              // time. The nonce stays the same, so the catalog still recognizes an earlier attempt that it has applied.
              issuedAt = undefined
            }
            // The command may have been refused because this machine's clock is wrong. Ask the node for its time, so
            // that the command can be signed with that time instead.
            const { cluster, nowMicros } = err instanceof InvalidArgumentError || err instanceof InvalidDescriptorError
              ? await connector.status(peer, signal)
              : {}
            if (cluster != null && cluster !== metadata.cluster) {
              throw new InvalidArgumentError(
                `Peer ${peer.peerId} belongs to cluster ${cluster}, not ${metadata.cluster}`
              )
            }
            if (
              cluster == null || nowMicros == null || Math.abs(nowMicros - (issuedAt ?? nowMicros)) < CLOCK_SLACK_MICROS
            ) {
              throw err
            }
            this.#behindMicros = nowMicros - clock.nowMicros()
            if (!isFirst) {
              throw new InvalidArgumentError(
                `An earlier attempt may have taken effect, so check that before you repeat the command: ${
                  (err as Error).message
                }`
              )
            }
            issuedAt = undefined
            return await give(cluster)
          }
        }, { ...limits, answerMs: CREATE_TIMEOUT_MS })
    )
  }

  /**
   * Checks a node's claim that a command was applied at a height, by asking the catalog's shards. Returns the height
   * that a majority of them reports.
   *
   * @throws {ProtocolError} if no majority confirms the command. The command is then sent to the next node
   */
  async #confirmed (command: Uint8Array, node: string, height: Height, signal: AbortSignal): Promise<Height> {
    const { connector, metadata, router, options: { trust } } = this.#context
    if (trust === 'node' || connector.isLocal(node)) {
      return height
    }

    const { shards, ...result } = await this.vote({
      given: { peerId: node, answer: height },
      ask: async (peerId, signal) =>
        await router.ask(
          metadata.peer(peerId),
          async (peer, signal) => await connector.confirmCommand(peer, { command, height }, signal),
          signal
        ),
      signal
    })
    if (result.answer == null) {
      const [, reasons] = dissentersOf(shards, result, height)
      throw new ProtocolError(
        `${node} acknowledged the command, but no majority of the catalog's copies confirms it (${reasons.join('; ')})`,
        { retryable: true }
      )
    }

    return result.answer
  }

  /**
   * Asks the catalog's shards until a majority gives the same answer. Returns the result, and the shards that were
   * asked.
   */
  async vote<T> (question: CatalogQuestion<T>): Promise<CatalogVote<T>> {
    return await voteInCatalog(this.#context, await this.clusterId(question.signal), question)
  }

  /** Returns the newest segment of the catalog, found by following the seals from the last known one. */
  async newest (signal?: AbortSignal): Promise<CatalogPlace> {
    const cluster = await this.clusterId(signal)
    const { calls, metadata, router, options: { catalog } } = this.#context

    return await calls.run(
      signal,
      async signal =>
        await router.complete(signal, () => metadata.unavailable(cluster), async signal => {
          const { walk } = this.#context.proven
          const checkpoint = this.#newest == null
            ? catalog
            : { number: this.#newest.descriptor.number, segment: this.#newest.segment }
          const known = checkpoint == null || checkpoint.number === 0
            ? this.#newest ?? await this.#first(cluster, signal)
            : await this.#at(cluster, checkpoint, signal)
          this.#newest = await walk.newestAfter(known, signal) ?? known
          const { segment, descriptor: { number } } = this.#newest

          return { cluster, number, segment }
        })
    )
  }

  /**
   * Returns the catalog's segment that a checkpoint names.
   *
   * @throws {HistoryMismatchError} if the nodes' history lacks that segment. The error names the recovery that has cut
   * it off
   */
  async #at (cluster: StreamId, checkpoint: Checkpoint, signal: AbortSignal): Promise<DescribedSegment> {
    const { proven } = this.#context
    try {
      return await proven.walk.at(cluster, checkpoint, signal)
    } catch (err) {
      if (!(err instanceof HistoryMismatchError)) {
        throw err
      }
      const recoveries = await proven.recoveries({ stream: cluster, genesisBytes: undefined }, signal).catch(() => [])
      const recovery = recoveries.findLast(({ number }) => number < checkpoint.number)
      throw new HistoryMismatchError(cluster, err.tried, err.reasons, err.number, recovery?.id, { cause: err.cause })
    }
  }

  /**
   * Returns the catalog's first segment. Nodes report a stream as missing to a client that may not read it. Every
   * cluster has a catalog, so here that answer means that the permission is missing.
   * @throws {NotAllowedError}
   */
  async #first (cluster: StreamId, signal: AbortSignal): Promise<DescribedSegment> {
    const { connector, metadata } = this.#context
    const genesisBytes = await metadata.genesis(cluster, signal)
    if (genesisBytes != null) {
      return firstSegment(genesisBytes)
    }

    await metadata.lookup({ key: { stream: cluster }, limit: 1 }, signal).catch((err: unknown) => {
      throw err instanceof StreamNotFoundError
        ? new NotAllowedError(connector.peerId, 'follow the catalog of', `cluster ${cluster}`, 'operate')
        : err
    })
    throw metadata.unavailable(cluster)
  }
}
