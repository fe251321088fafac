/** Finds the stream that a request names, checks the caller's permission, and opens it for the node's client. */
import { NODES } from '../../access/rules.js'
import { ANONYMOUS } from '../../access/users.js'
import { withDeadline } from '../../base/deadline.js'
import { BusyError, InvalidArgumentError, NotAllowedError, StreamNotFoundError } from '../../base/errors.js'
import { lruCache } from '../../base/lru-cache.js'
import { shown } from '../../base/options.js'
import { isStreamName, kindOf, partitionName, splitPartitionName, STREAM_NAME_WORDS } from '../../chain/index.js'
import { partitionOfKey } from '../../chain/records/partitioner.js'
import { checkPlacedKeys } from '../../protocols/find/service.js'
import { adminsFor, askedOf } from '../logins/own-streams.js'
import { HttpError } from './problem.js'
import { shell } from '../../base/shell.js'
import type { Asked, Right } from '../../access/rights.js'
import type { LRUCache } from '../../base/lru-cache.js'
import type { Settings, StreamId } from '../../chain/index.js'
import type { CoreStream } from '../../client/core-stream.js'
import type { Partition } from '../../client/partition.js'
import type { NamedStream } from '../../cluster/catalog.js'
import type { HttpRuntime } from './runtime.js'
import type { Callers, HttpCaller } from './server/callers.js'

/** how long a request waits for the catalog, in ms */
const CATALOG_WAIT_MS = 5_000
/** the maximum number of partitions whose handles are kept */
const OPENED_MAX = 4_096

/** A whole stream, or one of its partitions. */
export interface Target {
  /** the name in the request */
  readonly name: string
  /** the id of the partition, or of a whole stream's first partition */
  readonly id: StreamId
  /** the first partition of the stream, which decides about permissions */
  readonly whole: NamedStream
  /** false if the request names a single partition, such as `orders/0` */
  readonly isWhole: boolean
  /** the number of partitions that the request names */
  readonly partitions: number
}

interface Opened<T> {
  /** the number of the stream's newest segment when it was opened. Only a later segment can have other settings */
  readonly segment: number
  readonly handle: Promise<T>
}

export class Streams {
  readonly #runtime: HttpRuntime
  readonly #callers: Callers
  readonly #partitions = lruCache<StreamId, Opened<Partition>>(OPENED_MAX)
  readonly #streams = lruCache<StreamId, Opened<CoreStream>>(OPENED_MAX)

  constructor (runtime: HttpRuntime, callers: Callers) {
    this.#runtime = runtime
    this.#callers = callers
  }

  /**
   * Returns a stream on which the caller has a right. A caller without any right on the stream can't tell whether it
   * exists.
   *
   * @throws {StreamNotFoundError} {@link NotAllowedError} {@link HttpError} {@link BusyError}
   */
  async find (caller: HttpCaller, name: string, right: Right): Promise<Target> {
    checkName(name)
    await this.#runtime.catchUpGate.passed()
    const known = this.#lookUpFor(caller, name)
    if (known != null && this.may(caller, known, right)) {
      return known
    }
    // Another node may just have created the stream, or granted the right.
    await this.catchUp(caller)
    const target = this.#lookUpFor(caller, name)
    if (target == null) {
      throw this.#missing(caller, name, right)
    }
    this.demand(caller, target, right)

    return target
  }

  /** For the holder of a link, no other stream than the link's exists. */
  #lookUpFor ({ link }: HttpCaller, name: string): Target | undefined {
    const target = this.lookUp(name)

    return link == null || link.stream === target?.whole.stream ? target : undefined
  }

  /** Returns a user's stream, as far as this node has followed the catalog. It checks no permission. */
  lookUp (name: string): Target | undefined {
    const { catalog } = this.#runtime
    const named = catalog.byNameOrAlias(name)
    const whole = named && catalog.byStream(named.genesis.partitionOf ?? named.stream)
    if (named == null || whole == null || kindOf(name).name !== 'user') {
      return undefined
    }
    const isWhole = name === whole.name
    const count = catalog.partitionCount(whole.stream)

    return count === 0 ? undefined : { name, id: named.stream, whole, isWhole, partitions: isWhole ? count : 1 }
  }

  /** Returns the partition of a target that has a key. @throws {InvalidArgumentError} if any partition may have it */
  partitionWith (target: Target, key: Uint8Array): StreamId {
    if (target.partitions === 1) {
      return target.id
    }
    const { id } = this.lookUp(partitionName(target.whole.name, partitionOfKey(key, target.partitions)))!
    checkPlacedKeys([target.id, id].map(one => ({ settings: this.settingsOf(one) })))

    return id
  }

  may (caller: HttpCaller, target: Target, right: Right): boolean {
    return this.#runtime.access.may(caller, right, this.#askedOf(caller, target))
  }

  /** @throws the reason why a caller couldn't append to a stream that it creates */
  demandAppendToNew (caller: HttpCaller, name: string): void {
    const { access } = this.#runtime
    const asked = { name, isOwn: caller.peer === ANONYMOUS }
    const isAdmin = adminsFor(caller.peer).length > 0 && !access.isDenied(caller, 'append', asked)
    if (!isAdmin && !access.may(caller, 'append', asked)) {
      throw this.refusal(caller, 'append', asked)
    }
  }

  /** @throws the reason why a caller doesn't have a right, or no longer has it */
  demand (caller: HttpCaller, target: Target, right: Right): void {
    const refusal = this.whyNot(caller, target, right)
    if (refusal != null) {
      throw refusal
    }
  }

  whyNot (caller: HttpCaller, target: Target, right: Right): Error | undefined {
    const { access } = this.#runtime
    if (this.may(caller, target, right)) {
      return this.#callers.whyEnded(caller)
    }
    const asked = this.#askedOf(caller, target)

    return access.may(caller, 'find', asked)
      ? this.refusal(caller, right, asked)
      : this.#missing(caller, target.name, right)
  }

  /** Returns the error for a missing right. A client that hasn't logged in is asked to do so. */
  refusal (caller: HttpCaller, right: Right, asked: Asked): Error {
    const refusal = this.#runtime.access.refusal(caller, right, asked)

    return caller.peer === ANONYMOUS && refusal instanceof NotAllowedError
      ? this.#callers.unauthorized(caller, refusal)
      : refusal
  }

  /**
   * Checks that this node may act on a stream for its clients. It uses its own key, because it doesn't have theirs.
   *
   * @throws {HttpError} with the command that grants the right
   */
  async demandOfNode (right: 'append' | 'trim', name: string, stream?: StreamId): Promise<void> {
    const { access, self } = this.#runtime
    try {
      await access.check(self, right, { name, stream })
    } catch (err) {
      if (!(err instanceof NotAllowedError)) {
        throw err
      }
      const action = right === 'append' ? 'append to' : 'administer'
      const command = right === 'append'
        ? shell`catenary grant ${NODES} append ${name}`
        : shell`catenary grant ${NODES} admin ${name}`
      throw new HttpError(
        403,
        `The nodes may not ${action} ${name} for HTTP clients. An admin allows it with: ${command}`
      )
    }
  }

  /** Reads the catalog's newest entries. Clients without any permission share such reads. @throws {BusyError} */
  async catchUp (caller: HttpCaller): Promise<void> {
    const { access, catalogStream, clock } = this.#runtime
    const late = (): Error => new BusyError("This node can't read the catalog of its cluster")
    const reading = access.may(caller, 'describe') ? catalogStream.catchUp() : catalogStream.recheck()
    await withDeadline(clock, CATALOG_WAIT_MS, { late }, async () => await reading).catch(() => {
      throw late()
    })
  }

  /** Returns the present settings of a partition, as far as this node knows them. */
  settingsOf (partition: StreamId): Settings {
    const head = this.#runtime.heads.of(partition)
    if (head == null) {
      throw new StreamNotFoundError(partition)
    }

    return head.descriptor.settings
  }

  /** Returns true if a compaction has ever removed records of a partition, as far as this node knows. */
  wasCompacted (partition: StreamId): boolean {
    return this.#runtime.heads.of(partition)?.descriptor.compacted != null
  }

  async openPartition (id: StreamId): Promise<Partition> {
    return await this.#open(this.#partitions, id, async () => await this.#runtime.client.openPartition(id))
  }

  /** Opens a target for writes, which a whole stream routes to its partitions. */
  async open ({ id, whole, isWhole }: Target): Promise<CoreStream> {
    const stream = await this.#open(this.#streams, id, async () => await this.#runtime.client.openStream(id))

    return id === whole.stream && !isWhole ? stream.partitions[0]! : stream
  }

  async #open<T> (handles: LRUCache<StreamId, Opened<T>>, id: StreamId, open: () => Promise<T>): Promise<T> {
    const segment = this.#runtime.heads.of(id)?.descriptor.number ?? 0
    const known = handles.get(id)
    if (known?.segment === segment) {
      return await known.handle
    }
    const handle = open()
    handles.set(id, { segment, handle })
    try {
      return await handle
    } catch (err) {
      handles.delete(id)
      throw err
    }
  }

  #askedOf ({ peer }: HttpCaller, { whole }: Target): Asked {
    return askedOf(this.#runtime.catalog, peer, whole)
  }

  /** Returns the error for a stream that doesn't exist, or on which the caller has no right at all. */
  #missing (caller: HttpCaller, name: string, right: Right): Error {
    const asked = { name: splitPartitionName(name)?.whole ?? name }
    if (caller.peer !== ANONYMOUS || this.#runtime.access.may(caller, 'lookUp', asked)) {
      return new StreamNotFoundError(name)
    }

    return this.refusal(caller, right, asked)
  }
}

/** @throws {InvalidArgumentError} unless users' streams can have this name */
export function checkName (name: string): void {
  if (!isStreamName(name)) {
    throw new InvalidArgumentError(`${shown(name)} is not the name of a stream, which has ${STREAM_NAME_WORDS}`)
  }
  if (kindOf(name).name !== 'user') {
    throw new InvalidArgumentError(`${name} is the name of one of Catenary's internal streams. Use another name`)
  }
}

/** @throws {InvalidArgumentError} if a request needs a single partition, and names several */
export function demandOnePartition ({ name, partitions }: Target, what: string, alternative = ''): void {
  if (partitions > 1) {
    throw new InvalidArgumentError(
      `${what} belongs to one partition, and ${name} has ${partitions}. Use ${
        partitionPaths(name, partitions)
      }${alternative}`
    )
  }
}

/** Returns the words for the paths of a stream's partitions. A plain slash would begin a key. */
export function partitionPaths (name: string, partitions: number): string {
  return `${encodeURIComponent(partitionName(name, 0))} to ${encodeURIComponent(partitionName(name, partitions - 1))}`
}
