/**
 * Changes users and ACLs on behalf of a Kafka client. The node signs the commands with its own key, because it doesn't
 * have the client's key.
 */
import { ALL, NODES } from '../../../access/rules.js'
import { NotAllowedError } from '../../../base/errors.js'
import { COMMAND_BYTES_MAX } from '../../../chain/index.js'
import { Command } from '../../../chain/pb/catalog.pb.js'
import { takesAccessAway } from '../../../cluster/state/revocations.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { shell } from '../../../base/shell.js'
import type { CatalogChange } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'

/** an upper bound for the bytes that the node's signature and peer id add to a command */
const SIGNED_BYTES = 1_024
const NO_NONCE = '0'.repeat(32)

export type DelegationRuntime = Pick<
  GatewayRuntime,
  'access' | 'admission' | 'catalog' | 'catalogStream' | 'changeQuota' | 'cluster' | 'self' | 'vault'
>

/** The result for one item of a request: empty for a success. */
export interface ItemResult {
  readonly errorCode?: number
  readonly errorMessage?: string
}

type DelegatedRight = 'listAccess' | 'listQuotas' | 'changeAccess' | 'changeQuotas'

/** How a request's items become commands. */
interface Changing<Item, Part> {
  /** returns the changes that an item needs, which may be none. It throws the reason why the item is refused */
  readonly check: (item: Item) => readonly Part[]
  /** Kafka's error code for invalid input */
  readonly invalid: number
  readonly commandOf: (parts: Part[], requester: string) => CatalogChange
}

/** Decides what one request may change, and applies its changes. */
export class Delegation {
  readonly #runtime: DelegationRuntime
  readonly #session: Session
  readonly #right: DelegatedRight

  /**
   * Catches up with the catalog, and returns the delegation for a request that needs a right. Throws if the catalog is
   * unavailable, which closes the connection and makes the client retry.
   */
  static async of (runtime: DelegationRuntime, session: Session, right: DelegatedRight): Promise<Delegation> {
    const { access, catalogStream } = runtime
    if (access.may(session, 'describe')) {
      await catalogStream.catchUp()
    } else {
      await catalogStream.recheck()
    }
    session.signal.throwIfAborted() // The connection may have been closed meanwhile because its user was deleted.

    return new Delegation(runtime, session, right)
  }

  private constructor (runtime: DelegationRuntime, session: Session, right: DelegatedRight) {
    this.#runtime = runtime
    this.#session = session
    this.#right = right
  }

  /**
   * Returns true if the client has the right for the ACLs or users that a pattern covers. Without a pattern, returns
   * true if the client has the right for at least one pattern.
   */
  may (pattern?: string): boolean {
    return this.#has(this.#session, this.#right, pattern)
  }

  /** Returns the error for a client that lacks the right on a pattern of names. */
  refusal (pattern = ALL): KafkaError {
    const { message } = this.#runtime.access.refusal(this.#session, this.#right, { name: pattern })

    return new KafkaError(KAFKA.clusterAuthorizationFailed, message)
  }

  /** @throws {KafkaError} unless both the client and this node may change the ACLs or users that a pattern covers */
  demand (pattern: string): void {
    if (!this.may(pattern)) {
      throw this.refusal(pattern)
    }
    if (!this.#has(this.#runtime.self, 'changeAccess', pattern)) {
      throw new KafkaError(
        KAFKA.policyViolation,
        `The nodes may not change users or ACLs for Kafka clients. An admin allows it with: ${shell`catenary grant ${NODES} admin ${pattern}`}`
      )
    }
  }

  /** Runs a piece of the request's work when it is the client's turn, and charges the client for its time. */
  async inSlice<T> (work: () => T): Promise<T> {
    return await this.#runtime.admission.slice(this.#session.lane, {}, work)
  }

  /**
   * Applies the valid items of a request, and returns the result of each item. The changes that take access away come
   * first, and no quota refuses them. After a failure, nothing more is changed, so an ALLOW is never added without the
   * DENY that came with it.
   */
  async apply<Item, Part> (items: readonly Item[], changing: Changing<Item, Part>): Promise<ItemResult[]> {
    const { check, invalid, commandOf } = changing
    const checked = items.map((item): { parts: readonly Part[], failure?: ItemResult } => {
      try {
        return { parts: check(item) }
      } catch (err) {
        return { parts: [], failure: failureOf(err, invalid, this.#session) }
      }
    })
    const commandFor = (parts: Part[]): CatalogChange => commandOf(parts, this.#session.principal)
    const pending = new Set(checked.flatMap(({ parts }) => parts))
    const submit = async (batches: readonly Part[][]): Promise<void> => {
      for (const batch of batches) {
        await this.#runtime.catalogStream.submit(commandFor(batch))
        batch.forEach(part => pending.delete(part))
      }
    }
    let result: ItemResult = {}
    try {
      const takingAway = [...pending].filter(part => takesAccessAway(this.#runtime.catalog, commandFor([part])))
      await submit(this.#inBatches(takingAway, commandFor))
      const others = this.#inBatches([...pending], commandFor)
      this.#count(others.map(commandFor))
      await submit(others)
    } catch (err) {
      result = failureOf(err, KAFKA.invalidRequest, this.#session)
    }

    return checked.map(({ parts, failure }) => failure ?? (parts.some(part => pending.has(part)) ? result : {}))
  }

  #has (caller: Session | string, right: DelegatedRight, pattern: string | undefined): boolean {
    const { access } = this.#runtime

    // The answer for all names comes first, because it is cached for all ACLs of a request.
    return access.may(caller, right, { name: ALL }) || access.may(caller, right, { name: pattern })
  }

  /** Splits parts into batches, each of which fits into one command. */
  #inBatches<Part> (parts: Part[], commandFor: (parts: Part[]) => CatalogChange): Part[][] {
    if (parts.length === 0) {
      return []
    }
    const count = Math.ceil(this.#bytesOf(commandFor(parts)) / (COMMAND_BYTES_MAX - SIGNED_BYTES))
    if (count === 1 || parts.length === 1) {
      return [parts]
    }
    const size = Math.ceil(parts.length / count)
    const slices = Array.from({ length: count }, (_, index) => parts.slice(index * size, (index + 1) * size))

    return slices.flatMap(slice => this.#inBatches(slice, commandFor))
  }

  #bytesOf (change: CatalogChange): number {
    return Command.encode({ ...change, cluster: this.#runtime.cluster, nonce: NO_NONCE, issuedAt: 0 }).length
  }

  /**
   * Counts the commands of one request against the client's quota. A client that manages the whole cluster has no such
   * quota: tools send all users again every few minutes, and this client could do worse anyway.
   *
   * @throws {QuotaError}
   */
  #count (changes: readonly CatalogChange[]): void {
    if (changes.length > 0 && !this.#has(this.#session, 'changeAccess', ALL)) {
      const bytes = changes.reduce((sum, change) => sum + this.#bytesOf(change), 0)
      this.#runtime.changeQuota.count(this.#session.peer, undefined, ALL, bytes)
    }
  }
}

/**
 * Returns the result for an item or a command that has failed. The catalog checks the permissions again, and refuses a
 * command if a permission was revoked meanwhile.
 */
function failureOf (err: unknown, invalid: number, session: Session): ItemResult {
  const failure = adminFailure(err, invalid, session)

  return err instanceof NotAllowedError ? { ...failure, errorCode: KAFKA.clusterAuthorizationFailed } : failure
}
