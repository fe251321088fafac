/** The parts of a node's Kafka gateway that the simulations use, without sockets. */
import { encodeRecord, FrameBuilder, fromText } from '../../../src/chain/index.js'
import { decodeRequest, encodeResponse } from '../../../src/features/kafka/wire/codec.js'
import { KAFKA, produceCode } from '../../../src/features/kafka/wire/errors.js'
import { Fetch } from '../../../src/features/kafka/fetch/fetch.js'
import { ListOffsets } from '../../../src/features/kafka/fetch/list-offsets.js'
import { ServedPartitions } from '../../../src/features/kafka/fetch/served-partitions.js'
import { Groups } from '../../../src/features/kafka/groups/groups.js'
import { Metadata } from '../../../src/features/kafka/topics/metadata.js'
import { Produce } from '../../../src/features/kafka/produce/produce.js'
import { Reassignments } from '../../../src/features/kafka/admin/reassignments.js'
import { RequestBudget } from '../../../src/features/kafka/server/request-budget.js'
import { TopicAdmin } from '../../../src/features/kafka/admin/topic-admin.js'
import { Staging } from '../../../src/features/kafka/transactions/staging.js'
import { TransactionalProducers } from '../../../src/features/kafka/transactions/transactional-producers.js'
import { gatewayFeature } from '../../../src/features/kafka/feature.js'
import { LOGINS } from './sim-socket.js'
import type { BatchProducer } from '../../../src/features/kafka/wire/batch.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Api } from '../../../src/features/kafka/wire/schema.js'
import type { Session } from '../../../src/features/kafka/session.js'
import type { Life } from './world.js'
import type { Feature } from '../../../src/node/feature.js'

/** the gateways that have started */
export const GATEWAYS = new WeakMap<Life, SimGateway>()

export function gatewayOf (life: Life): Feature {
  return gatewayFeature([], runtime => {
    const gateway = new SimGateway(runtime)
    return {
      name: gateway.name,
      start: () => {
        gateway.start()
        GATEWAYS.set(life, gateway)
      }
    }
  }, LOGINS)
}

export class SimGateway {
  readonly name = 'Kafka clients'
  readonly groups: Groups
  readonly producers: TransactionalProducers
  readonly #runtime: GatewayRuntime
  readonly #staging: Staging
  readonly #reassignments: Reassignments
  readonly #handlers: Readonly<Record<string, (request: never, session: Session) => unknown>>

  constructor (runtime: GatewayRuntime) {
    this.#runtime = runtime
    this.#staging = new Staging(runtime)
    const metadata = new Metadata(runtime, { listenersOf: () => ['node:9092'], create: async () => {} })
    this.groups = new Groups(runtime, metadata)
    this.#reassignments = new Reassignments(runtime, metadata)
    this.producers = new TransactionalProducers(runtime, async () => {})
    runtime.services.transaction.offsetsCommitter = async request => {
      await this.groups.commitPending(request)
    }
    const [budget, counter] = [new RequestBudget(runtime.clock), { add: () => {} }]
    const parts = { budget, staging: this.#staging, transactional: this.producers }
    const reading = { partitions: new ServedPartitions(runtime), budget }
    this.#handlers = {
      ...new Produce(runtime, { ...parts, written: counter, onError: () => {} }).handlers,
      ...new Fetch(runtime, { ...reading, sent: counter, nodes: { lost: new AbortController().signal } }).handlers,
      ...new ListOffsets(runtime, reading).handlers,
      ...new TopicAdmin(runtime).handlers,
      ...metadata.handlers,
      ...this.#reassignments.handlers,
      ...this.groups.handlers,
      ...this.producers.handlers
    }
  }

  start (): void {
    this.groups.start()
    this.#reassignments.reached.start()
  }

  stop (): void {
    this.groups.stop()
    void this.#reassignments.reached.stop()
  }

  /** Handles an encoded request, as `exchange` passes it. */
  async handle (bytes: Buffer, api: Api, session: Session): Promise<Buffer> {
    const request = decodeRequest(api, session.version, bytes.subarray(4))
    const response = await this.#handlers[api.name]!(request as never, session)

    return Buffer.concat(encodeResponse(api, session.version, 0, response as never).parts).subarray(8)
  }

  /** Handles Produce with one record. Its salt comes from the simulated clock, so that a seed can be replayed. */
  async produce (
    { id, producer, topic, value }: { id: string, producer: BatchProducer, topic: string, value: string },
    session: Session
  ): Promise<{ readonly errorCode?: number, readonly offset?: number }> {
    const { catalog, clock, shards } = this.#runtime
    const target = catalog.byName(topic)?.stream ?? ''
    const owner = shards.tail(target)
    if (owner?.role !== 'master') {
      return { errorCode: shards.hasLockedEnd(target) ? KAFKA.policyViolation : KAFKA.notLeader }
    }
    const builder = new FrameBuilder({ clock })
    builder.add(encodeRecord({ headers: [], value: fromText(value) }))

    return await this.#staging.stage(
      { id, producer, target, end: owner.commitEnd, frames: [builder.finish()] },
      session
    )
      .then(offset => ({ offset }), (err: unknown) => ({ errorCode: produceCode(err) ?? KAFKA.unknownServerError }))
  }
}
