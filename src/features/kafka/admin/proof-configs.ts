/**
 * Returns the proof of a record as the configs of a resource named `topic-partition@offset`. Any Kafka client can thus
 * ask for a proof with DescribeConfigs.
 */
import PQueue from 'p-queue'
import { withDeadline } from '../../../base/deadline.js'
import { RecordNotFoundError, CompactedError, DeadlineError, TrimmedError } from '../../../base/errors.js'
import { encodeProof, toText } from '../../../chain/index.js'
import { extentOf } from '../../../chain/proofs/proof-blocks.js'
import { CONFIG_TYPE, RESOURCE } from '../topics/config-definitions.js'
import { adminFailure, codeOf, KAFKA, KafkaError } from '../wire/errors.js'
import { allowedPartition, awaitPartitions, startOf } from '../topics/topic-access.js'
import { SOURCE } from '../topics/topic-configs.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Session } from '../session.js'
import type { GrantsRuntime } from '../topics/topic-access.js'

/** matches the name of a record's resource. No topic has `@` in its name, so such a name can't be a topic's */
const RECORD_NAME = /^([\w.-]+)-(\d{1,9})@(\d{1,15})$/
/** the bytes of a proof in one config, because Kafka's strings have at most 32,767 bytes */
const PIECE_BYTES = 32_000
/** the time limit for making a proof, in ms: less than the 30 s after which clients give up a request */
export const PROOF_TIMEOUT_MS = 20_000
/**
 * What each attempt at a proof costs the client's `RequestBudget`, in addition to the blocks that are read and the
 * response.
 */
export const PROOF_COST_BYTES = 256 * 1024
/**
 * The maximum number of proofs that a node makes at a time. Each proof may hold several copies of a large record in
 * memory.
 */
const CONCURRENCY = 8

type Runtime = GrantsRuntime & Pick<GatewayRuntime, 'client' | 'segments'>
type Resource = ItemOf<RequestOf<'DescribeConfigs'>['resources']>
type Described = ItemOf<ResponseOf<'DescribeConfigs'>['results']>

/** Returns true if a resource's name has the form `topic-partition@offset`, which asks for the proof of a record. */
export function isRecordResource ({ resourceType, resourceName }: Resource): boolean {
  return resourceType === RESOURCE.topic && RECORD_NAME.test(resourceName)
}

export class ProofConfigs {
  readonly #runtime: Runtime
  readonly #budget: Pick<RequestBudget, 'charge'>
  readonly #queue = new PQueue({ concurrency: CONCURRENCY })

  constructor (runtime: Runtime, budget: Pick<RequestBudget, 'charge'>) {
    this.#runtime = runtime
    this.#budget = budget
  }

  /**
   * Describes the resources of one request that name records. Only the first record gets its proof, and the others get
   * an error.
   */
  async describe (resources: readonly Resource[], session: Session): Promise<Described[]> {
    return await Promise.all(resources.map(async ({ resourceType, resourceName }, index): Promise<Described> => {
      try {
        if (index > 0) {
          throw new KafkaError(KAFKA.invalidRequest, 'A request can have one proof. Ask for this one separately')
        }
        const file = await this.#prove(resourceName, session)
        const count = Math.ceil(file.length / PIECE_BYTES)
        const configs = Array.from({ length: count }, (_, piece) => ({
          // the names have the same length, so that they can be sorted as text
          name: `proof.${`${piece}`.padStart(Math.max(2, `${count - 1}`.length), '0')}`,
          value: toText(file.subarray(piece * PIECE_BYTES, (piece + 1) * PIECE_BYTES)),
          readOnly: true,
          configSource: SOURCE.topic,
          configType: CONFIG_TYPE.string
        }))
        return { resourceType, resourceName, configs }
      } catch (err) {
        const { errorCode, errorMessage } = adminFailure(err, KAFKA.invalidRequest, session)
        const missing = codeOf(err, [
          [RecordNotFoundError, KAFKA.offsetOutOfRange],
          [TrimmedError, KAFKA.offsetOutOfRange],
          [CompactedError, KAFKA.resourceNotFound]
        ])
        return { resourceType, resourceName, errorCode: missing ?? errorCode, errorMessage }
      }
    }))
  }

  /** Returns the contents of a proof file for the record that a resource's name identifies. */
  async #prove (name: string, session: Session): Promise<Uint8Array> {
    const { access: { rates }, client, clock } = this.#runtime
    const [, topic, partition, offset] = RECORD_NAME.exec(name)!
    const place = { topic: topic!, partition: Number(partition) }
    const height = Number(offset)
    const late = (): Error => new DeadlineError(`The proof of ${name} could not be made in time. Ask again`)
    this.#budget.charge(session, PROOF_COST_BYTES)
    if (!await awaitPartitions(this.#runtime, session, 'read', [place])) {
      throw late()
    }
    const named = allowedPartition(this.#runtime, session, 'read', place)
    if (typeof named === 'number') {
      throw new KafkaError(named, `There is no partition ${topic}-${partition}, or the client may not read it`)
    }
    const { stream } = named
    const start = startOf(this.#runtime, stream)
    if (height < start) {
      throw new KafkaError(KAFKA.offsetOutOfRange, `The records of ${topic}-${partition} before ${start} are deleted`)
    }

    const proof = await withDeadline(
      clock,
      PROOF_TIMEOUT_MS,
      { late, signal: session.signal },
      async signal =>
        await this.#queue.add(async () => {
          const over = rates.over(session, 'read', stream)
          if (over != null) {
            throw over
          }
          return await (await client.openPartition(stream, { signal })).prove({ height, signal })
        }, { signal })
    )
    const { hasData, dataBytes } = extentOf(proof.blocksBytes)
    this.#budget.charge(session, dataBytes)
    if (!hasData) {
      throw new KafkaError(KAFKA.resourceNotFound, `${name} has no record: it was erased, or the offset isn't used`)
    }
    const file = encodeProof(proof)
    rates.count(session, 'read', stream, { bytes: file.length, blocks: 1 })

    return file
  }
}
