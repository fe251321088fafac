/**
 * Changes users and ACLs on behalf of a Kafka client. The node signs the commands with its own key, because it doesn't
 * have the client's key.
 */
import { AdminScope } from '../../../access/acls.js'
import { ALL, NODES } from '../../../access/rules.js'
import { NotAllowedError } from '../../../base/errors.js'
import { COMMAND_BYTES_MAX } from '../../../chain/index.js'
import { Command } from '../../../chain/pb/catalog.pb.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import type { CatalogChange } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { Logins } from './logins.js'

/**
 * A change counts as at least this many bytes against the client's quota. The catalog limits how many commands each
 * node may submit, and one client must not use up that limit with small changes.
 */
const CHANGE_BYTES_MIN = 2_560
/** an upper bound for the bytes that the node's signature and peer id add to a command */
const SIGNED_BYTES = 1_024
const NO_NONCE = '0'.repeat(32)

export type DelegationRuntime = Pick<
  GatewayRuntime,
  'access' | 'catalog' | 'catalogStream' | 'changeQuota' | 'clock' | 'cluster' | 'self' | 'vault'
>

/** The result for one item of a request: empty for a success. */
export interface ItemResult {
  readonly errorCode?: number
  readonly errorMessage?: string
}

/** Decides what one request may change, and applies its changes. */
export class Delegation {
  readonly #runtime: DelegationRuntime
  readonly #peer: string
  readonly #principal: string
  readonly #ofClient: AdminScope
  readonly #ofNode: AdminScope

  /**
   * Catches up with the catalog, and returns the delegation for a request. Throws if the catalog is unavailable, which
   * closes the connection and makes the client retry.
   */
  static async of (
    runtime: DelegationRuntime,
    logins: Pick<Logins, 'principalOf'>,
    session: Session
  ): Promise<Delegation> {
    const { access, catalogStream } = runtime
    await (access.may(session.peer, 'describe') ? catalogStream.catchUp() : catalogStream.recheck())
    session.signal.throwIfAborted() // The connection may have been closed meanwhile because its user was deleted.

    return new Delegation(runtime, session.peer, logins.principalOf(session))
  }

  private constructor (runtime: DelegationRuntime, peer: string, principal: string) {
    const { catalog: { rules }, clock, self } = runtime
    this.#runtime = runtime
    this.#peer = peer
    this.#principal = principal
    this.#ofClient = new AdminScope(rules, peer, clock.nowMicros())
    this.#ofNode = new AdminScope(rules, self, clock.nowMicros())
  }

  /**
   * Returns true if the client may change the ACLs or users that a pattern covers. Without a pattern, returns true if
   * the client may do so for at least one pattern.
   */
  mayChange (pattern?: string): boolean {
    return pattern == null ? !this.#ofClient.isEmpty : this.#ofClient.covers(pattern)
  }

  /**
   * Works like `mayChange`, but for listing ACLs and users. An observer may list everything, because observers can read
   * the catalog anyway.
   */
  maySee (pattern?: string): boolean {
    return this.mayChange(pattern) || this.#runtime.access.may(this.#peer, 'observe')
  }

  /** Returns the error for a client that lacks the permission `admin` on a pattern of names. */
  refusal (pattern = ALL): KafkaError {
    return new KafkaError(
      KAFKA.clusterAuthorizationFailed,
      `${this.#principal} needs admin on ${pattern}, granted by its name and without an end`
    )
  }

  /** @throws {KafkaError} unless both the client and this node may change the ACLs or users that a pattern covers */
  demand (pattern: string): void {
    if (!this.mayChange(pattern)) {
      throw this.refusal(pattern)
    }
    if (!this.#ofNode.covers(pattern)) {
      throw new KafkaError(
        KAFKA.policyViolation,
        `The nodes may not change users or ACLs for Kafka clients. An admin allows it with: catenary grant ${NODES} admin '${pattern}'`
      )
    }
  }

  /**
   * Applies the valid items of a request with one command to the catalog, and returns the result of each item.
   *
   * @param check - returns an item's part of the command, or throws the reason why the item is refused
   * @param invalid - Kafka's error code for invalid input
   * @param commandOf - builds the command from the parts. It returns undefined if there is nothing to change
   */
  async apply<Item, Part> (
    items: readonly Item[],
    { check, invalid, commandOf }: {
      readonly check: (item: Item) => readonly Part[],
      readonly invalid: number,
      readonly commandOf: (parts: Part[], requester: string) => CatalogChange | undefined
    }
  ): Promise<ItemResult[]> {
    const checked = items.map((item): { parts: readonly Part[], failure?: ItemResult } => {
      try {
        return { parts: check(item) }
      } catch (err) {
        return { parts: [], failure: adminFailure(err, invalid) }
      }
    })
    const parts = checked.flatMap(({ parts }) => parts)
    const command = parts.length === 0 ? undefined : commandOf(parts, this.#principal)
    const result = command == null ? {} : await this.#submit(command).then(() => ({}), failureOf)

    return checked.map(({ parts, failure }) => failure ?? (parts.length === 0 ? {} : result))
  }

  async #submit (command: CatalogChange): Promise<void> {
    const { catalogStream, changeQuota } = this.#runtime
    const bytes = Command.encode({ ...command, cluster: this.#runtime.cluster, nonce: NO_NONCE, issuedAt: 0 }).length
    if (bytes > COMMAND_BYTES_MAX - SIGNED_BYTES) {
      throw new KafkaError(
        KAFKA.invalidRequest,
        `The changes of one request may have ${
          COMMAND_BYTES_MAX - SIGNED_BYTES
        } bytes, not ${bytes}. Send fewer at a time`
      )
    }
    changeQuota.count(this.#peer, undefined, ALL, Math.max(bytes, CHANGE_BYTES_MIN))
    await catalogStream.submit(command)
  }
}

/**
 * Returns the result for a command that has failed. The catalog checks the permissions again, and refuses the command
 * if a permission was revoked meanwhile.
 */
function failureOf (err: unknown): ItemResult {
  const failure = adminFailure(err, KAFKA.invalidRequest)

  return err instanceof NotAllowedError ? { ...failure, errorCode: KAFKA.clusterAuthorizationFailed } : failure
}
