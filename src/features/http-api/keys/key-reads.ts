/** Answers GET and HEAD for a key. Both need the permission `read`, because keys often name people. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { BodyFormat, mediaTypeOf } from '../format/body-format.js'
import { checkIsOffset, isOffsetOf } from '../format/offset.js'
import { parseOffset } from '../format/parse-offset.js'
import { HttpError } from '../problem.js'
import { nameOfKey } from '../read/follower.js'
import { PageReader } from '../read/page-reader.js'
import { NOW, readQueryOf, START } from '../read/read-query.js'
import { ReadResponse } from '../read/read-response.js'
import { sendRecords } from '../read/stream-reads.js'
import { KeyReader } from './key-reader.js'
import { keyPositionHeaders, NO_SUCH_KEY } from './key-rules.js'
import { needsRenewal, unlessExpired } from './key-state.js'
import { keyInPath, ServedKey, stateOfLatest } from './served-key.js'
import type { Call } from '../call.js'
import type { OpenRead } from '../read/open-reads.js'
import type { Start } from '../read/page-reader.js'
import type { ReadQuery } from '../read/read-query.js'
import type { ReadParts } from '../read/stream-reads.js'
import type { HttpRuntime } from '../runtime.js'
import type { Target } from '../streams.js'
import type { LivingKey } from './key-reader.js'
import type { KeyState } from './key-state.js'
import type { KeyWrites } from './key-writes.js'

/** the parameters that only a read of a whole stream has */
const OF_WHOLE_STREAM = ['key', 'header', 'where', 'from', 'until', 'last']

/** A read whose caller may read its key. */
interface KeyRead {
  readonly read: OpenRead
  readonly target: Target
  readonly key: ServedKey
}

export class KeyReads {
  readonly #runtime: HttpRuntime
  readonly #parts: ReadParts
  readonly #writes: Pick<KeyWrites, 'renew'>

  constructor (runtime: HttpRuntime, parts: ReadParts, writes: Pick<KeyWrites, 'renew'>) {
    this.#runtime = runtime
    this.#parts = parts
    this.#writes = writes
  }

  /** Unlike GET, it doesn't renew a TTL. */
  async head (call: Call): Promise<void> {
    await this.#run(call, async keyRead => {
      const { state } = await this.#find(keyRead)
      await call.reply.send(200, {
        'content-type': mediaTypeOf(state, call.hasEnvelopes),
        ...keyPositionHeaders(keyRead.key.partition.id, state),
        ...state.ttlSeconds == null ? {} : { 'stream-ttl': state.ttlSeconds },
        ...state.expiresAt == null ? {} : { 'stream-expires-at': state.expiresAt }
      })
    })
  }

  async get (call: Call): Promise<void> {
    const query = keyQueryOf(call)
    await this.#run(call, async keyRead => await this.#send(keyRead, query))
  }

  async #run (call: Call, send: (keyRead: KeyRead) => Promise<void>): Promise<void> {
    const { streams, openReads } = this.#parts
    const bytes = keyInPath(call)
    const target = await streams.find(call.caller, call.name, 'read')
    const key = await ServedKey.open(streams, target, bytes, call.reply.signal)
    await openReads.run(call, target, key.partition.id, async read => {
      await send({ read, target, key: key.reportingTo(read.onExamined()) })
    })
  }

  async #send (keyRead: KeyRead, query: ReadQuery): Promise<void> {
    const { followers, memory } = this.#parts
    const { clock } = this.#runtime
    const { read, key } = keyRead
    const { call, signal } = read
    const { partition, selection, settings } = key
    const load = async (): Promise<LivingKey> => await this.#renew(keyRead, await this.#find(keyRead))
    const living = await load()
    const { created, mediaType, end, isClosed } = living.state
    let confirmed = living
    const confirm = async (): Promise<void> => {
      confirmed = await this.#renew(keyRead, await this.#findAgain(keyRead, confirmed))
    }
    const start = startIn(query, key, living.state)
    if (query.live != null) {
      await followers.find(partition.id)?.failIfLost(living.partitionEnd, signal)
    }
    const { client } = call.caller
    const pages = new PageReader({ memory, followers, read, clock, partition, selection, horizon: 0, client, signal })
    const reader = new KeyReader({ key, created, pages, read, load, confirm, clock, signal })
    const format = new BodyFormat({ ...settings, mediaType }, call.hasEnvelopes)
    const response = new ReadResponse({ read, format, origin: { horizon: 0, created }, cursor: query.cursor, clock })
    const sending = { read, reader, response, follow: (waiting: AbortSignal) => reader.follow(start, living, waiting) }
    await sendRecords(sending, query, start, { height: end, horizon: 0, isClosed })
  }

  /** @throws {HttpError} if the key doesn't exist */
  async #find ({ read, key }: KeyRead): Promise<LivingKey> {
    await read.beginSearch(nameOfKey(key.bytes)) // A client that is over its quota must not cause any work.
    const { blocks: [latest], end } = await key.findNewest({ from: 0, limit: 1 }, read.signal)
    const state = unlessExpired(stateOfLatest(latest), this.#runtime.clock.nowMicros() / 1000)
    const { link } = read.call.caller
    if (state == null || (link != null && !isOffsetOf(link.offset, key.partition.id, state.created))) {
      throw new HttpError(404, NO_SUCH_KEY)
    }

    return { state, partitionEnd: end }
  }

  /**
   * Only searches the records that are newer than a known state, so that the client doesn't pay for that state again.
   *
   * @throws {HttpError} if the known key no longer exists
   */
  async #findAgain ({ read, key }: KeyRead, known: LivingKey): Promise<LivingKey> {
    const { blocks: [newer], end } = await key.findNewest({ from: known.state.height + 1, limit: 1 }, read.signal)
    const latest = newer == null ? known.state : stateOfLatest(newer)
    const state = unlessExpired(latest, this.#runtime.clock.nowMicros() / 1000)
    if (state?.created !== known.state.created) {
      throw new HttpError(404, NO_SUCH_KEY)
    }

    return { state, partitionEnd: end }
  }

  /** Renews the TTL of a key if that is due, and returns the key as it was found. */
  async #renew ({ read, target, key }: KeyRead, living: LivingKey): Promise<LivingKey> {
    if (needsRenewal(living.state, this.#runtime.clock.nowMicros() / 1000)) {
      await this.#writes.renew(target, key, read.signal)
    }

    return living
  }
}

/** @throws {InvalidArgumentError} naming the parameter */
function keyQueryOf (call: Call): ReadQuery {
  const parameter = OF_WHOLE_STREAM.find(name => call.query.has(name))
  if (parameter != null) {
    throw new InvalidArgumentError(
      `The path of a key has no parameter ${parameter}. Use it with /v1/stream/${encodeURIComponent(call.name)}?key=KEY`
    )
  }
  const query = readQueryOf(call)
  if (query.offset !== START && query.offset !== NOW) {
    checkIsOffset(query.offset)
  }

  return query
}

/** @throws {HttpError} if the offset isn't one of this key */
function startIn ({ offset }: ReadQuery, { partition }: ServedKey, { created, end }: KeyState): Start {
  if (offset === START) {
    return 'start'
  }
  const height = offset === NOW ? end : parseOffset(offset, partition.id, created).height
  // An earlier height would return the records of a deleted key of the same name.
  if (height < created || height > end) {
    throw new HttpError(410, "The offset is outside the key's records. Begin again with the offset -1")
  }

  return height
}
