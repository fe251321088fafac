/**
 * Decides whether a peer may do something. The answer comes from the catalog's ACLs and grants as far as this node has
 * followed them, and is computed again when they change. A DENY wins over every ALLOW and every grant, except for nodes
 * and operators.
 */
import { CREDENTIAL_MS_MAX, isStreamName, kindOf } from '../chain/index.js'
import { FairBoundedSet } from '../base/fair-bounded-set.js'
import { lruCache } from '../base/lru-cache.js'
import { BusyError, InvalidArgumentError, NotAllowedError } from '../base/errors.js'
import { aclNeedOf, keyNeedOf, nativeRightsOf, operationsOf } from './acl-needs.js'
import { operationInWords, RESOURCE_TYPES, scopeOf } from './acls.js'
import { askedNameOf, GrantJudge, objectOf } from './grant-judge.js'
import {
  findEscapedDenial,
  indirectOperationOf,
  isEscapedByAllow,
  shareGroupIn,
  withoutPartition
} from './indirect-denials.js'
import { Rates } from './quotas.js'
import { refusalOf } from './refusal.js'
import { ALL, covers, isPattern, rulesFor, findGrant, isOperator, grantedNameOf } from './rules.js'
import { ANONYMOUS, isUserId } from './users.js'
import type { CatenaryError, StreamRemovedError } from '../base/errors.js'
import type { Clock } from '../base/clock.js'
import type { Credential, Height, PassedOn, StreamId, Timestamp } from '../chain/index.js'
import type { Acl, AclOperation } from '../chain/pb/catalog.pb.js'
import type { AclNeed } from './acl-needs.js'
import type { ConnectedPeer, StoredAcl } from './acl-set.js'
import type { Asked, Caller, Right } from './rights.js'
import type { Rules } from './rules.js'
import type { Events } from '../base/events.js'

/** most answers that are cached until the rules change */
const KNOWN_MAX = 65_536
/** how often to check the wall clock until a permission ends, in ms: the clock may be set, and machines sleep */
const WALL_EVERY_MS = 60_000

/** most peers with a credential; beyond that, the issuer with the most loses its oldest until that reconnects */
export const CREDENTIALS_MAX = 65_536
/** how often to remove expired credentials, in ms */
const LOOK_EVERY_MS = 500

/** the rights that no longer apply to a removed stream */
const OF_WHAT_IS_THERE: readonly Right[] = [
  'find',
  'append',
  'read',
  'consume',
  'lock',
  'alter',
  'manage',
  'trim'
]

/** The catalog's content that decides, as far as this node has followed it. */
export interface AccessCatalog {
  readonly rules: Rules
  /** true if nothing of the catalog has ever been read: then the rules are only the cluster's initial permissions */
  readonly isEmpty: boolean
  /** returns the height in the catalog at which a node was removed; undefined if it wasn't */
  removedAt(peer: string): Height | undefined
  /** returns the peer whose quota a stream counts against */
  quotaOwnerOf(stream: StreamId): string | undefined
  /** returns the reason why no client can use a stream now; undefined if it can be used */
  whyGone(stream: StreamId): StreamRemovedError | undefined
}

export interface AccessOptions {
  readonly members: { has(peer: string): boolean }
  /** id of the catalog */
  readonly cluster: StreamId
  readonly catalog: AccessCatalog
  readonly catalogStream: {
    /** true if the catalog was read to its end in this run */
    readonly isRead: boolean,
    /** Resolves once the rules are up to date with the whole cluster; rejects if that can't be determined. */
    recheck(): Promise<void>
  }
  readonly gate: {
    /** Returns the addresses from which a native client has calls in progress. */
    hostsOf(peer: string): readonly string[]
  }
  /** the events after which the rules may be different */
  readonly events: Events<{ 'catalog:changed': unknown, 'catalog:read': unknown }>
  readonly clock: Pick<Clock, 'nowMicros' | 'nowMs' | 'after'>
}

export class Access {
  readonly #options: AccessOptions
  #changing = new AbortController()
  /** answers by right, stream, peer and host, until the rules change */
  readonly #known = lruCache<string, boolean>(KNOWN_MAX)
  /** the peer whose quota is charged, by the same key */
  readonly #payers = lruCache<string, string>(KNOWN_MAX)
  readonly #grants: GrantJudge
  #disarm: (() => void) | undefined
  /** credentials by holder, each with a number of its own */
  readonly #credentials = new Map<string, { readonly credential: Credential, readonly number: number }>()
  /** their holders, by issuer */
  readonly #holders = new FairBoundedSet<string>(CREDENTIALS_MAX, 'oldest')
  #presented = 0
  #endLook: (() => void) | undefined
  /** rate limits */
  readonly rates: Rates

  constructor (options: AccessOptions) {
    this.#options = options
    this.#grants = new GrantJudge(options, () => this.isFollowed)
    this.rates = new Rates({
      rules: () => options.catalog.rules,
      clock: options.clock,
      quotaOwnerOf: (peer, right, stream) => this.quotaOwnerOf(peer, right, stream)
    })
    options.events.on('catalog:changed', () => {
      this.changed()
    })
    options.events.on('catalog:read', () => {
      this.changed()
    })
  }

  /** Aborts when a peer may have lost a permission: long-running calls then have to check again. */
  get unchanged (): AbortSignal {
    return this.#changing.signal
  }

  /** Applies changed rules. */
  changed (): void {
    const { clock, catalog } = this.#options
    this.#known.clear()
    this.#payers.clear()
    this.#grants.changed()
    this.rates.changed()
    this.#disarm?.()
    this.#disarm = undefined
    const now = clock.nowMicros()
    const ends = [...catalog.rules.rules.values()].flatMap(({ until }) => until != null && until > now ? [until] : [])
    if (ends.length > 0) {
      this.#waitFor(Math.min(...ends))
    }
    this.#wake()
  }

  /** Schedules a change of the rules at a certain time. */
  #waitFor (end: Timestamp): void {
    const { clock } = this.#options
    const leftMs = (end - clock.nowMicros()) / 1000
    if (leftMs <= 0) {
      this.changed()
    } else {
      this.#disarm = clock.after(Math.min(leftMs + 1, WALL_EVERY_MS), () => {
        this.#waitFor(end)
      })
    }
  }

  /** Makes all running calls check their permission again. */
  #wake (): void {
    const before = this.#changing
    this.#changing = new AbortController()
    before.abort()
  }

  /**
   * Applies a credential from now on, replacing the holder's previous one. Resolves with the time when it ends.
   *
   * @throws {NotAllowedError} if it is for another peer or another cluster, has expired or lasts too long, or its
   *   issuer has no permissions
   */
  async present (credential: Credential, peer: string): Promise<Timestamp> {
    const { cluster, clock, catalog, catalogStream } = this.#options
    const { holder, issuer, until } = credential
    const now = clock.nowMicros()
    if (!isPattern(credential.pattern)) {
      throw new InvalidArgumentError('The credential must be for a stream name, or a prefix followed by *')
    }
    if (holder !== peer || credential.cluster !== cluster) {
      throw new NotAllowedError(peer, 'use', `a credential for ${holder} in cluster ${credential.cluster}`)
    }
    if (until <= now) {
      throw new NotAllowedError(peer, 'use', 'a credential that has ended')
    }
    if (until > now + CREDENTIAL_MS_MAX * 1000) {
      throw new NotAllowedError(peer, 'use', 'a credential for more than 30 days')
    }
    // The permissions of everyone need no credential, unless the holder has to share the issuer's DENYs.
    const isGranted = (): boolean =>
      this.hasOwnGrant(issuer) || catalog.rules.acls.denials.has(catalog.rules.acls.subjectOfPeer(issuer))
    if (!isGranted()) {
      await catalogStream.recheck().catch(() => {
        throw new BusyError(`This node can't read the catalog, so it doesn't know the permissions of ${issuer}`)
      })
    }
    if (!isGranted()) {
      throw new NotAllowedError(issuer, 'pass on rights in', `cluster ${cluster}`, credential.rights[0] ?? 'read')
    }

    this.#credentials.set(peer, { credential, number: ++this.#presented })
    this.#holders.delete(peer)
    this.#credentials.delete(this.#holders.add(peer, issuer) ?? '')
    this.#lookForEnds()

    return until
  }

  #lookForEnds (): void {
    if (this.#credentials.size > 0) {
      this.#endLook ??= this.#options.clock.after(LOOK_EVERY_MS, () => {
        this.#endLook = undefined
        const now = this.#options.clock.nowMicros()
        const ended = [...this.#credentials].filter(([, { credential }]) => credential.until <= now)
        for (const [peer] of ended) {
          this.#credentials.delete(peer)
          this.#holders.delete(peer)
        }
        if (ended.length > 0) {
          this.#wake()
        }
        this.#lookForEnds()
      })
    }
  }

  #credentialOf (peer: string): { readonly credential: Credential, readonly number: number } | undefined {
    const shown = this.#credentials.size === 0 ? undefined : this.#credentials.get(peer)

    return shown == null || shown.credential.until <= this.#options.clock.nowMicros() ? undefined : shown
  }

  /**
   * Returns the peer whose quota is charged: the peer itself, the issuer of its credential, or, if only the stream's
   * own admins granted the permission, the creator of the stream. Without a stream, it is one of the first two.
   */
  quotaOwnerOf (peer: string, right: PassedOn, stream?: StreamId): string {
    const shown = this.#credentialOf(peer)
    if (stream == null) {
      return shown?.credential.issuer ?? peer
    }
    const key = `${right} ${peer} ${shown?.number ?? ''} ${stream}`
    const known = this.#payers.get(key)
    if (known != null) {
      return known
    }

    const { members, catalog, clock } = this.#options
    const now = catalog.rules
    const pattern = grantedNameOf(now, stream) ?? ALL
    const options = { at: clock.nowMicros() }
    const user = shown == null || findGrant(now, peer, right, { pattern, stream }, options) != null
      ? peer
      : shown.credential.issuer
    const isGranted = [...rulesFor(now, user, right, pattern, options)].some(({ byList }) => byList == null)
    const payer = isGranted || members.has(peer) ? user : catalog.quotaOwnerOf(stream) ?? user
    this.#payers.set(key, payer)

    return payer
  }

  /**
   * true if the rules were followed, in this run or before, so that they contain more than the cluster's initial
   * permissions
   */
  get isFollowed (): boolean {
    const { catalog, catalogStream } = this.#options

    return catalogStream.isRead || !catalog.isEmpty
  }

  /** Stops watching for changes. */
  stop (): void {
    this.#disarm?.()
    this.#endLook?.()
  }

  /**
   * Returns true if the caller has the permission.
   *
   * @param caller - a Kafka client, or a peer id. The Kafka gateway must pass the client, because the services that it
   *   calls afterwards only know a user's peer id, and then accept an ALLOW for any host
   */
  may (caller: Caller | string, right: Right, given: Asked = {}): boolean {
    const client = this.#connected(caller)
    const { peer, hosts } = client
    const asked = this.#objectIn(given)
    if (asked.name != null && !isStreamName(asked.name)) {
      return this.#decide(client, right, asked) // Names that unauthenticated peers make up aren't cached.
    }
    const who = `${peer} ${this.#credentialOf(peer)?.number ?? ''} ${hosts?.join() ?? '-'}`
    const key = `${right} ${who} ${asked.isOwn ?? ''} ${asked.stream ?? ''} ${asked.name ?? '\0'}`
    const known = this.#known.get(key)
    if (known != null) {
      return known
    }

    const answer = this.#decide(client, right, asked) && this.#whyGone(peer, right, asked) == null
    this.#known.set(key, answer)

    return answer
  }

  /** @throws {NotAllowedError} naming the right and its object; `StreamRemovedError` */
  demand (caller: Caller | string, right: Right, asked: Asked = {}): void {
    if (!this.may(caller, right, asked)) {
      throw this.refusal(caller, right, asked)
    }
  }

  /**
   * Like `demand`, but catches up with the catalog first if the permission is missing, since another node may have just
   * granted it.
   *
   * @throws {NotAllowedError} naming the right and its object; `StreamRemovedError`
   * @throws {BusyError} as long as this node can't determine it
   */
  async check (caller: Caller | string, right: Right, asked: Asked = {}): Promise<void> {
    if (this.may(caller, right, asked)) {
      return
    }
    const isCurrent = await this.#options.catalogStream.recheck().then(() => true, () => false)
    if (!this.may(caller, right, asked)) {
      const refusal = this.refusal(caller, right, asked)
      throw !isCurrent && refusal instanceof NotAllowedError
        ? new BusyError(`This node can't read the catalog, so it doesn't know the permissions of ${refusal.peer}`)
        : refusal
    }
  }

  /** Returns true if a peer has any grant besides those to everyone. */
  hasOwnGrant (peer: string): boolean {
    return this.#grants.hasAnyGrant(peer, true)
  }

  /** Returns true if a peer has presented a credential to this node, and has no grant of its own. */
  hasOnlyCredential (peer: string): boolean {
    return this.#credentialOf(peer) != null && !this.hasOwnGrant(peer)
  }

  /** Returns true for a user, and for a key with a grant of its own. Anyone can create any number of other keys. */
  isKnown (peer: string): boolean {
    return peer !== ANONYMOUS && (isUserId(peer) || this.hasOwnGrant(peer))
  }

  /**
   * Returns the name under which a client gets its share of a node's time, memory and calls. Anyone can create keys,
   * and a stream's admin can grant to them, so such keys count together with all others at their address.
   *
   * @param address - as `addressGroupOf` returns it
   */
  clientOf (peer: string, address: string): string {
    const countsAlone = isUserId(peer) || this.#options.members.has(peer) || this.#grants.isVouchedFor(peer)

    return countsAlone && peer !== ANONYMOUS ? peer : address
  }

  /** Returns true if an ACL denies a right to a peer or to the issuer of its credential, whatever their grants are. */
  isDenied (caller: Caller | string, right: Right, asked: Asked = {}): boolean {
    const client = this.#connected(caller)

    return (this.#findDenial(client, right, asked) ?? this.#findIssuersDenial(client, right, asked)) != null
  }

  /**
   * Checks a Kafka request that has the effect of a native call with this right. A key must not escape the call's DENYs
   * by changing its protocol. A user only needs what Kafka asks for.
   *
   * @throws {NotAllowedError} naming the ACL
   */
  demandUndeniedToKey (caller: Caller, right: Right, asked: Asked): void {
    if (!isUserId(caller.peer)) {
      const client = this.#connected(caller)
      const denial = this.#findDenial(client, right, asked) ?? this.#findIssuersDenial(client, right, asked)
      this.#throwIfDenied(caller, right, asked, denial)
    }
  }

  /**
   * Checks that no ACL denies a right to the author of a command. The catalog only checks the author's grants, because
   * it doesn't know from which address a command has come.
   *
   * @param sender - the peer that has sent the command, whose addresses count
   * @throws {NotAllowedError} naming the ACL
   */
  demandUndenied (author: string, sender: string, right: Right, asked: Asked): void {
    const client = { peer: author, hosts: this.#connected(sender).hosts }
    this.#throwIfDenied(author, right, asked, this.#findDenial(client, right, asked))
  }

  /**
   * Checks that a peer that wants to give rights to others couldn't use them to escape a DENY with a second key.
   *
   * @throws {NotAllowedError} naming the ACL
   */
  demandMayPassOn (peer: string, asked: Asked, rights: readonly string[]): void {
    const { catalog: { rules }, clock } = this.#options
    const { pattern } = objectOf(rules, asked)
    const own = rulesFor(rules, peer, 'admin', pattern, { at: clock.nowMicros(), byName: true })
    const isForOneStream = [...own].every(({ byList }) => byList != null)
    const denial = findEscapedDenial(rules, peer, { pattern, rights, isForOneStream })
    this.#throwIfDenied(peer, 'changeAccess', asked, this.#isAboveDenials(peer) ? undefined : denial)
  }

  /**
   * Returns a check for the ACLs that a caller adds with one request. It returns the error for an ALLOW on a resource
   * for which a DENY names the caller. As in Kafka, a DENY that a user could delete is no obstacle for that user.
   */
  allowCheckFor (caller: Caller | string): (acl: Acl) => NotAllowedError | undefined {
    const { acls } = this.#options.catalog.rules
    const { peer } = this.#connected(caller)
    const isUser = isUserId(peer)
    const own = this.#isAboveDenials(peer) ? [] : acls.denials.find(acls.subjectOfPeer(peer))
    const fixed = own.filter(denial => !isUser || !this.may(caller, 'changeAccess', { name: scopeOf(denial) }))

    return acl => {
      const { resourceType, pattern, isDenial } = acl
      const denial = isUser
        ? fixed.find(one => one.resourceType === resourceType && covers(one.pattern, pattern))
        : fixed.find(one => isEscapedByAllow(one, acl))
      return denial == null || isDenial === true
        ? undefined
        : refusalOf({ caller, right: 'changeAccess', what: pattern, name: pattern, denial })
    }
  }

  /**
   * Checks that a key doesn't delete a DENY that names it. The DENY would otherwise protect nothing from a key that is
   * an admin of its names.
   *
   * @throws {NotAllowedError} naming the ACL
   */
  demandMayDelete (peer: string, acl: Acl): void {
    if (acl.isDenial === true && acl.user === peer && !this.#isAboveDenials(peer)) {
      throw new NotAllowedError(peer, 'delete', `its own DENY of ${operationInWords(acl, acl.pattern)}`, 'operate')
    }
  }

  /** Returns the error for a caller that lacks a permission. */
  refusal (caller: Caller | string, right: Right, given: Asked = {}): CatenaryError {
    const client = this.#connected(caller)
    const asked = this.#objectIn(given)
    // only peers that could use the stream learn its name; for a purged stream none can
    const gone = this.#whyGone(client.peer, right, given)
    if (gone != null && (gone.until === 0 || this.#decide(client, right, given))) {
      return gone
    }
    const denial = this.#findDenial(client, right, asked) ?? this.#findIssuersDenial(client, right, asked)
    const refusal = refusalOf({ caller, right, what: this.#inWords(given), name: given.name, denial })
    // A caller that may look the stream up can learn its name anyway.
    const name = askedNameOf(this.#options.catalog.rules, asked)
    if (name != null && asked.stream === refusal.stream && this.may(caller, 'find', asked)) {
      refusal.message = refusal.message.replace(refusal.stream, name)
    }

    return refusal
  }

  /**
   * Like `check` for reading. Resolves with the height at which reading has to stop. A removed node may read the
   * catalog up to its removal: it already knew everything before, and if it was offline then, it has no other way to
   * find out.
   */
  async checkRead (peer: string, stream: StreamId): Promise<Height> {
    const { cluster, catalog } = this.#options
    const left = stream === cluster && !this.may(peer, 'read', { stream }) ? catalog.removedAt(peer) : undefined
    if (left == null) {
      await this.check(peer, 'read', { stream })
    }

    return left == null ? Infinity : left + 1
  }

  /** Decides every request. */
  #decide (client: ConnectedPeer, right: Right, asked: Asked): boolean {
    const { acls } = this.#options.catalog.rules
    const { peer } = client
    const { allowedBy = [], deniedBy = [] } = this.#needOf(peer, right, asked)
    const isDenied = (operation: AclOperation): boolean => this.#denialOf(client, operation, asked) != null
    if (deniedBy.some(isDenied) || this.#findDenialOfWhole(client, right, asked) != null) {
      return false
    }
    const undenied = allowedBy.filter(operation => !isDenied(operation))
    if (undenied.some(operation => this.#isAllowed(client, operation, asked))) {
      return true
    }
    if (undenied.length < allowedBy.length) {
      return false
    }
    if (right === 'describe' && acls.allowsAnything(peer)) {
      return true
    }
    // A credential lends nothing that is denied to its issuer. Its holder, such as the console's page, then needs a
    // grant of its own.
    const grantee = this.#findIssuersDenial(client, right, asked) == null
      ? { peer, credential: this.#credentialOf(peer)?.credential }
      : { peer, credential: undefined, byName: true }

    return nativeRightsOf(right).some(native => this.#grants.gives(grantee, native, asked))
  }

  /** Returns true if an ALLOW gives an operation. The ACLs of topics give nothing on internal streams. */
  #isAllowed (client: ConnectedPeer, operation: AclOperation, asked: Asked): boolean {
    const { rules } = this.#options.catalog
    const isTopic = operation.resourceType === RESOURCE_TYPES.topic
    if (!isUserId(client.peer) || (isTopic && kindOf(askedNameOf(rules, asked) ?? '').name !== 'user')) {
      return false
    }

    return rules.acls.isAllowed(client, operation, this.#resourceName(operation, asked))
  }

  /** Returns a DENY that cancels the grants of a right. */
  #findDenial (client: ConnectedPeer, right: Right, asked: Asked): StoredAcl | undefined {
    const operations = operationsOf(this.#needOf(client.peer, right, asked))

    return operations.map(operation => this.#denialOf(client, operation, asked)).find(Boolean) ??
      this.#findDenialOfWhole(client, right, asked)
  }

  /**
   * Returns a DENY on `orders` that stops the creation of a stream such as `orders/1`. Whether the name of a partition
   * is taken would show whether the denied stream exists.
   */
  #findDenialOfWhole (client: ConnectedPeer, right: Right, { name }: Asked): StoredAcl | undefined {
    const whole = right === 'create' && name != null ? withoutPartition(name) : undefined
    if (whole == null) {
      return undefined
    }
    const { deniedBy = [] } = this.#needOf(client.peer, right, { name: whole })

    return deniedBy.map(operation => this.#denialOf(client, operation, { name: whole })).find(Boolean)
  }

  /** Returns a DENY that takes a right from the issuer of a client's credential. */
  #findIssuersDenial ({ peer, hosts }: ConnectedPeer, right: Right, asked: Asked): StoredAcl | undefined {
    const issuer = this.#credentialOf(peer)?.credential.issuer

    return issuer == null ? undefined : this.#findDenial({ peer: issuer, hosts }, right, asked)
  }

  /** Returns a DENY of an operation. The ACLs of topics don't apply to the catalog and to coordinators. */
  #denialOf (client: ConnectedPeer, operation: AclOperation, asked: Asked): StoredAcl | undefined {
    const { rules } = this.#options.catalog
    if (rules.acls.denials.size === 0) {
      return undefined
    }
    const isTopic = operation.resourceType === RESOURCE_TYPES.topic
    const name = askedNameOf(rules, asked) ?? ''
    if (isTopic && ['catalog', 'coordinator'].includes(kindOf(name).name)) {
      return undefined
    }
    const resource = this.#resourceName(operation, asked) ?? ALL
    let denial = rules.acls.findDenial(client, operation, resource)
    const indirect = isTopic ? indirectOperationOf(operation.operation, name, resource) : undefined
    if (indirect != null) {
      denial ??= rules.acls.findDenial(client, indirect, indirect.name)
    }

    return denial == null || this.#isAboveDenials(client.peer) ? undefined : denial
  }

  #isAboveDenials (peer: string): boolean {
    const { members, catalog, clock } = this.#options

    return members.has(peer) || isOperator(catalog.rules, peer, clock.nowMicros())
  }

  /** Returns the operations whose ACLs apply. Reading the catalog is a way to observe the cluster. */
  #needOf (peer: string, given: Right, asked: Asked): AclNeed {
    const { cluster, catalog: { rules } } = this.#options
    const right = given === 'read' && asked.stream === cluster ? 'observe' : given
    if (isUserId(peer) || rules.acls.denials.size === 0) {
      return aclNeedOf(right)
    }

    return keyNeedOf(right, shareGroupIn(askedNameOf(rules, asked) ?? '') != null)
  }

  /** Returns the name that the pattern of an ACL has to cover; undefined if the request names nothing. */
  #resourceName ({ resourceType }: AclOperation, asked: Asked): string | undefined {
    if (resourceType === RESOURCE_TYPES.cluster) {
      return ALL
    }
    const isStream = resourceType === RESOURCE_TYPES.topic && (asked.stream ?? asked.name) != null

    return isStream ? objectOf(this.#options.catalog.rules, asked).pattern : asked.name
  }

  /** Returns a caller's addresses, as far as any ACL depends on them. */
  #connected (caller: Caller | string): ConnectedPeer {
    const { catalog, gate } = this.#options
    const peer = typeof caller === 'string' ? caller : caller.peer
    if (!catalog.rules.acls.hasHosts) {
      return { peer, hosts: undefined }
    }
    if (typeof caller !== 'string') {
      return { peer, hosts: [caller.host] }
    }

    return { peer, hosts: isUserId(peer) ? undefined : gate.hostsOf(peer) }
  }

  /** A description means the cluster. But any peer that knows the cluster's id may look for its catalog, to join it. */
  #objectIn (asked: Asked): Asked {
    return asked.what == null || asked.stream === this.#options.cluster ? asked : {}
  }

  #inWords ({ what, name, stream }: Asked): string {
    return what ?? name ?? stream ?? `cluster ${this.#options.cluster}`
  }

  #throwIfDenied (caller: Caller | string, right: Right, asked: Asked, denial: StoredAcl | undefined): void {
    if (denial != null) {
      throw refusalOf({ caller, right, what: this.#inWords(asked), name: asked.name, denial })
    }
  }

  /** Nodes can find one another's parts of a removed stream until it is purged. */
  #whyGone (peer: string, right: Right, { stream }: Asked): StreamRemovedError | undefined {
    const { members, catalog } = this.#options
    const [native] = nativeRightsOf(right)

    return stream == null || !OF_WHAT_IS_THERE.includes(native) || (native === 'find' && members.has(peer))
      ? undefined
      : catalog.whyGone(stream)
  }
}
