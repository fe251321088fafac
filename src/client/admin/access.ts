/** The cluster's permissions. Changes are commands that the client signs. */
import {
  CREDENTIAL_MS_MAX,
  isNodeName,
  isPeerId,
  NODE_NAME_WORDS,
  PASSED_ON,
  signCredential
} from '../../chain/index.js'
import { GRANTED_RIGHTS, isGroupName, isPattern } from '../../access/rules.js'
import { resolveSubject, userNameIn } from '../../access/users.js'
import { BusyError, InvalidArgumentError } from '../../base/errors.js'
import { futureTime } from '../validators.js'
import { toArmoredText } from '../armored-text.js'
import { askAnyNode } from '../ask-any-node.js'
import { abortSignal, custom, group, listOf, oneOf, Options, whole } from '../../base/options.js'
import type { GrantedRight } from '../../access/rules.js'
import type { OptionTable } from '../../base/options.js'
import type { Height, PassedOn, Timestamp } from '../../chain/index.js'
import type { AccessEntry } from '../../protocols/admin/service.js'
import type { ClientContext } from '../client-context.js'
import type { CatalogClient } from './catalog-client.js'
import type { CallOptions } from '../options.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'

/**
 * The limits of a grant. All peers that the grant covers share these limits. Where a limit is omitted, there is none.
 * The limits don't apply to a peer that has the same permission through another grant without a quota.
 */
export interface QuotaOptions {
  /** bytes that streams created under this grant may use on all nodes together, until they are purged */
  readonly diskSpaceBytes?: number
  /** number of streams that may be created under this grant. Removed streams count until they are purged */
  readonly streams?: number
  /** bytes that may be appended per second at each node. Reads have a limit of the same size */
  readonly bytesPerSecond?: number
  /** records appended per second at each node */
  readonly recordsPerSecond?: number
}

export interface GrantOptions {
  /** a peer id, a user as `User:name`, a group of keys as `@name`, `@users` for all users, or `*` for everyone */
  readonly subject: string
  readonly rights: readonly GrantedRight[]
  /** a stream's name, or a prefix that ends in `*` */
  readonly streams: string
  /**
   * expiry: a Date, microseconds since 1970, or text such as `2030-01-31`, `2030-01-31T12:00Z` or `90d` from now
   * @default never
   */
  readonly until?: Date | Timestamp | string
  /**
   * limits for the grant. The limits on storage and on the number of streams apply to `create`, and the limits per
   * second apply to `append` and `read`
   * @default unlimited
   */
  readonly quota?: QuotaOptions
  readonly signal?: AbortSignal | undefined
}

export interface RevokeOptions {
  readonly subject: string
  /** permissions to revoke @default all */
  readonly rights?: readonly GrantedRight[]
  /** a stream's name, or a prefix that ends in `*`. It selects the grants for these streams */
  readonly streams: string
  readonly signal?: AbortSignal | undefined
}

export interface KeyGroupOptions {
  /** the name with its @: `@team` */
  readonly name: string
  /** peer ids, or users as `User:name`; an empty list deletes the group and its grants */
  readonly peers: readonly string[]
  readonly signal?: AbortSignal | undefined
}

export interface NameKeyOptions {
  /** the key's peer id */
  readonly peer: string
  /** letters, digits, dots, dashes and underscores. An empty text removes the key's name */
  readonly name: string
  readonly signal?: AbortSignal | undefined
}

export interface CredentialOptions {
  /** peer id of the credential's holder */
  readonly holder: string
  /** the permissions to pass on, `append` or `read`. The issuer must have them */
  readonly rights: readonly PassedOn[]
  /** a stream's name, or a prefix that ends in `*` */
  readonly streams: string
  /** expiry, at most 30 days from now: a Date, microseconds since 1970, or text such as `2030-01-31` or `7d` */
  readonly until: Date | Timestamp | string
  readonly signal?: AbortSignal | undefined
}

export interface AccessListOptions {
  /** lists the rules that apply to this peer, or to `User:name` @default the rules of all peers */
  readonly peer?: string
  /** a stream's name, or a prefix that ends in `*` @default all */
  readonly pattern?: string
  readonly signal?: AbortSignal | undefined
}

const text = (value: unknown): value is string => typeof value === 'string'
const subject = custom<string>(
  'an Ed25519 peer id, User:NAME, a group of keys as @team, or *',
  value => text(value) && (value === '*' || isPeerId(value) || isGroupName(value) || userNameIn(value) != null)
)
const pattern = custom<string>(
  "a stream's name, or the beginning of one and *",
  value => text(value) && isPattern(value)
)
const rights = listOf(oneOf(...GRANTED_RIGHTS))
const peer = custom<string>('an Ed25519 peer id', value => text(value) && isPeerId(value))
const peerOrUser = custom<string>(
  'an Ed25519 peer id, or User:NAME',
  value => text(value) && isPeerId(value),
  given => text(given) ? resolveSubject(given).subject : given
)

const NO_LIMIT = 'set no limit'
const GRANT = new Options(
  'grant',
  {
    subject: subject.needed,
    rights: rights.needed,
    streams: pattern.needed,
    until: futureTime.notUndefined('grant the rights permanently'),
    quota: group<QuotaOptions>({
      diskSpaceBytes: whole(0).notUndefined(NO_LIMIT),
      streams: whole(0).notUndefined(NO_LIMIT),
      bytesPerSecond: whole(1).notUndefined(NO_LIMIT),
      recordsPerSecond: whole(1).notUndefined(NO_LIMIT)
    }).notUndefined(NO_LIMIT),
    signal: abortSignal
  } satisfies OptionTable<GrantOptions>
)
const REVOKE = new Options(
  'revoke',
  {
    subject: subject.needed,
    rights: rights.notUndefined('revoke all rights'),
    streams: pattern.needed,
    signal: abortSignal
  } satisfies OptionTable<RevokeOptions>
)
const KEY_GROUP = new Options(
  'group',
  {
    name: custom<string>("a group's name, as @team", value => text(value) && isGroupName(value)).needed,
    peers: listOf(peerOrUser).needed,
    signal: abortSignal
  } satisfies OptionTable<KeyGroupOptions>
)
const NAME_KEY = new Options(
  'nameKey',
  {
    peer: peer.needed,
    name: custom<string>(NODE_NAME_WORDS, value => text(value) && (value === '' || isNodeName(value))).needed,
    signal: abortSignal
  } satisfies OptionTable<NameKeyOptions>
)
const KEY_NAMES = new Options('keyNames', { signal: abortSignal } satisfies OptionTable<CallOptions>)
const KEY_NAMED = new Options('keyNamed', { signal: abortSignal } satisfies OptionTable<CallOptions>)
const CREDENTIAL = new Options(
  'credential',
  {
    holder: peer.needed,
    rights: listOf(oneOf(...PASSED_ON)).needed,
    streams: pattern.needed,
    until: futureTime.needed,
    signal: abortSignal
  } satisfies OptionTable<CredentialOptions>
)
const LIST = new Options(
  'list',
  {
    peer: peerOrUser.notUndefined('list the rules of all peers'),
    pattern: pattern.notUndefined('list all rules'),
    signal: abortSignal
  } satisfies OptionTable<AccessListOptions>
)

/**
 * Manages the cluster's permissions. When a call resolves, the change is in effect on the node that has answered. All
 * other nodes that can reach the catalog apply the change a moment later.
 */
export class ClusterAccess {
  readonly #context: ClientContext
  readonly #catalog: CatalogClient

  /** @internal */
  constructor (context: ClientContext, catalog: CatalogClient) {
    this.#context = context
    this.#catalog = catalog
  }

  /**
   * Grants permissions. A repeated grant replaces the expiry and the quota.
   *
   * @throws {NotAllowedError} unless the caller is an admin of all these streams through a grant to its key or key
   * group, and not only through a grant to everyone
   */
  async grant (options: GrantOptions): Promise<Height> {
    const { subject, rights, streams, until, quota = {}, signal } = GRANT.of(options)
    const given = Object.entries(quota).filter(([, value]) => value != null)

    return await this.#catalog.command({
      granted: {
        subject,
        rights: [...rights],
        pattern: streams,
        until: until == null ? undefined : microsOf(until),
        quota: given.length === 0 ? undefined : Object.fromEntries(given)
      }
    }, signal)
  }

  /**
   * Revokes permissions. Each node closes the affected sessions as soon as it has read the change in the catalog.
   *
   * @throws {InvalidArgumentError} if no grant matches; a wider grant can only be revoked as a whole
   */
  async revoke (options: RevokeOptions): Promise<Height> {
    const { subject, rights = [], streams, signal } = REVOKE.of(options)

    return await this.#catalog.command({ revoked: { subject, rights: [...rights], pattern: streams } }, signal)
  }

  /** Sets the members of a key group. Existing grants to the group apply to its new members. */
  async group (options: KeyGroupOptions): Promise<Height> {
    const { name, peers, signal } = KEY_GROUP.of(options)

    return await this.#catalog.command({ keyGroup: { name, peers: [...peers] } }, signal)
  }

  /**
   * Gives a key a name, which replaces its previous name. No permission changes.
   *
   * @throws {NotAllowedError} unless the caller is an operator
   * @throws {InvalidArgumentError} if another key or a node has the name
   */
  async nameKey (options: NameKeyOptions): Promise<Height> {
    const { peer, name, signal } = NAME_KEY.of(options)

    return await this.#catalog.command({ keyNamed: { peer, name } }, signal)
  }

  /**
   * Returns the names of keys by their peer ids. Operators and observers get all names, and other clients get the names
   * of the keys that `list` shows to them. A single node answers, so use `keyNamed` before you rely on a name.
   */
  async keyNames (options: CallOptions = {}): Promise<Map<string, string>> {
    const keys = await askAnyNode(
      this.#context,
      'list the names of keys',
      KEY_NAMES.of(options).signal,
      async (peer, signal) => await this.#context.connector.keyNames(peer, {}, signal)
    )

    return new Map(keys.map(({ peer, name }) => [peer, name]))
  }

  /**
   * Returns the peer id of the key with this name, or undefined if no key has it. A majority of the catalog's copies
   * confirms the answer, so that a malicious node can't pass off its own key under the name.
   */
  async keyNamed (name: string, options: CallOptions = {}): Promise<string | undefined> {
    if (!text(name) || !isNodeName(name)) {
      throw new InvalidArgumentError(`keyNamed: the name must be ${NODE_NAME_WORDS}`)
    }
    const { connector, metadata, router } = this.#context
    const ask = async (node: PeerAddresses, signal: AbortSignal): Promise<string> =>
      (await connector.keyNames(node, { name }, signal))[0]?.peer ?? ''

    return await askAnyNode(
      this.#context,
      `find the key ${name}`,
      KEY_NAMED.of(options).signal,
      async (node, signal) => {
        const { answer } = await this.#catalog.vote({
          given: { peerId: node.peerId, answer: await ask(node, signal) },
          ask: async (peerId, signal) => await router.ask(metadata.peer(peerId), ask, signal),
          signal
        })
        if (answer == null) {
          throw new BusyError(`No majority of the catalog's copies confirms which key has the name ${name}`)
        }

        return answer === '' ? undefined : answer
      }
    )
  }

  /**
   * Creates a credential: a text that lets another peer use some of the caller's own permissions for a limited time,
   * without a change to the catalog. Pass it to `connect` as `credential`. If the issuer loses a permission, the holder
   * loses it too. It isn't secret, because only its holder can use it.
   */
  async credential (options: CredentialOptions): Promise<string> {
    const { holder, rights, streams, until, signal } = CREDENTIAL.of(options)
    const { connector: { signer }, options: { clock } } = this.#context
    const forMs = microsOf(until) / 1000 - clock.nowMicros() / 1000
    if (forMs <= 0 || forMs > CREDENTIAL_MS_MAX) {
      throw new InvalidArgumentError(
        `credential: until must be within 30 days from now, got ${new Date(microsOf(until) / 1000).toISOString()}`
      )
    }

    return toArmoredText(
      'credential',
      await signCredential({
        cluster: await this.#catalog.clusterId(signal),
        holder,
        rights,
        pattern: streams,
        until: microsOf(until)
      }, signer)
    )
  }

  /**
   * Lists effective permissions and their sources. Operators and observers see all permissions. Other clients see the
   * permissions of their own key, and those on their own streams.
   */
  async list (options: AccessListOptions = {}): Promise<AccessEntry[]> {
    const { signal, ...asked } = LIST.of(options)

    const { connector } = this.#context

    return await askAnyNode(
      this.#context,
      'list the permissions',
      signal,
      async (peer, signal) => [...await connector.askAccess(peer, asked, signal)]
    )
  }
}

function microsOf (time: Date | Timestamp): Timestamp {
  return time instanceof Date ? time.getTime() * 1000 : time
}
