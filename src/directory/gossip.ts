/**
 * Gossip behind a port: gossipsub's topics, verdicts and error texts are only used in this file. There is one topic for
 * each kind of news, never one for each stream: a peer's number of subscriptions is limited, and further ones are
 * silently ignored.
 */
import { gossipsub, TopicValidatorResult } from '@libp2p/gossipsub'
import { ClosedError, InternalError, TooLargeError } from '../base/errors.js'
import { NEWS_BYTES_MAX } from './ports.js'
import type { GossipSub, Message } from '@libp2p/gossipsub'
import type { PeerId } from '@libp2p/interface'
import type { StreamId } from '../chain/index.js'
import type { News, RecordHandler, Verdict } from './ports.js'

/**
 * Maximum size of a gossipsub packet, which contains many messages, and lists of thousands more. It must not be
 * smaller: a peer that sends more than its neighbour accepts gets no messages until its next connection.
 */
const SENT_BYTES_MAX = 4 * 1024 * 1024

const RESULTS: Record<Verdict, TopicValidatorResult> = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject
}

/** Returns the topic on which masters announce their streams' tails. */
export function tailsTopic (cluster: StreamId): string {
  return `/catenary/${cluster}/tails`
}

export interface GossipNewsOptions {
  readonly pubsub: GossipSub
  readonly topic: string
  /** called with a handler's error: the message is then ignored */
  readonly onError?: (err: unknown, what: string) => void
}

export class GossipNews implements News {
  readonly #pubsub: GossipSub
  readonly #topic: string
  readonly #onError: (err: unknown, what: string) => void
  #handler: RecordHandler | undefined

  constructor ({ pubsub, topic, onError = () => {} }: GossipNewsOptions) {
    this.#pubsub = pubsub
    this.#topic = topic
    this.#onError = onError
  }

  /** Joins the topic. libp2p must be running. */
  start (): void {
    this.#pubsub.topicValidators.set(this.#topic, this.#validate)
    this.#pubsub.subscribe(this.#topic)
  }

  /** Leaves the topic, unless libp2p has already stopped. */
  stop (): void {
    this.#pubsub.topicValidators.delete(this.#topic)
    if (this.#pubsub.getTopics().includes(this.#topic)) {
      this.#pubsub.unsubscribe(this.#topic)
    }
  }

  onRecord (handler: RecordHandler): void {
    this.#handler = handler
  }

  async publish (record: Uint8Array): Promise<void> {
    if (record.length > NEWS_BYTES_MAX) {
      throw new TooLargeError('news', record.length, NEWS_BYTES_MAX)
    }

    try {
      await this.#pubsub.publish(this.#topic, record)
    } catch (err) {
      const { message } = err as Error
      // gossipsub has no error classes, so its texts serve as codes. A message without recipients, or one that all
      // have, isn't a failure
      if (message === 'PublishError.NoPeersSubscribedToTopic' || message === 'PublishError.Duplicate') {
        return
      }
      if (message === 'PublishError.Uninitialized') {
        throw new ClosedError('Gossip is not running', { cause: err })
      }
      throw new InternalError(`Gossip failed: ${message}`, { cause: err })
    }
  }

  readonly #validate = async (peer: PeerId, message: Message): Promise<TopicValidatorResult> => {
    if (message.data.length > NEWS_BYTES_MAX) {
      return TopicValidatorResult.Reject
    }
    if (this.#handler == null) {
      return TopicValidatorResult.Ignore
    }

    try {
      return RESULTS[await this.#handler(message.data, peer.toString())]
    } catch (err) {
      this.#onError(err, 'judging news')
      return TopicValidatorResult.Ignore
    }
  }
}

/** Creates gossipsub as a service of libp2p. */
export function gossipService (): ReturnType<typeof gossipsub> {
  return gossipsub({
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    maxInboundDataLength: SENT_BYTES_MAX,
    // recognizes a repeated message by its signature: otherwise gossipsub first verifies the signature each time
    fastMsgIdFn: ({ signature }) => Buffer.from(signature ?? []).toString('latin1'),
    // several nodes on one machine or behind one address aren't an attack: the catalog decides who is a member
    scoreParams: { IPColocationFactorWeight: 0 }
  })
}
