/** Answers PUT, POST and DELETE for a key. All of them are appends, so they need the permission `append`. */
import { withDeadline } from '../../../base/deadline.js'
import { BusyError, CatenaryError, InvalidArgumentError } from '../../../base/errors.js'
import { lruCache } from '../../../base/lru-cache.js'
import { JSON_TYPE } from '../../../chain/records/media-type.js'
import { HttpError } from '../problem.js'
import { checkName } from '../streams.js'
import { checkNewType, CURL_ADVICE, locationOf, NOT_WRITTEN } from '../write/intake.js'
import { blocksOfRequest } from '../write/request-records.js'
import { writeHeadersOf } from '../write/write-headers.js'
import { plainBlocksOf } from './key-plan.js'
import { keyPositionHeaders } from './key-rules.js'
import { PRODUCER_HEADER } from './key-state.js'
import { KeyWriter } from './key-writer.js'
import { keyInPath, ServedKey } from './served-key.js'
import type { Settings } from '../../../chain/index.js'
import type { Call } from '../call.js'
import type { ResponseHeaders } from '../problem.js'
import type { HttpRuntime } from '../runtime.js'
import type { Streams, Target } from '../streams.js'
import type { Intake } from '../write/intake.js'
import type { WriteHeaders } from '../write/write-headers.js'
import type { KeyRequest } from './key-rules.js'
import type { KeyOutcome } from './key-writer.js'

/** the number of keys whose states a node remembers. The first request for any other key needs a search */
const REMEMBERED_KEYS_MAX = 16_384
/** the settings of a stream that the PUT of its first key creates */
const SETTINGS_FOR_KEYS = { keyIndex: true, indexedHeaders: [PRODUCER_HEADER] }
/** how long a read waits for the renewal of its key, in ms */
const RENEWAL_WAIT_MS = 1_000
const RENEWAL: KeyRequest = { kind: 'renew', headers: {}, values: [], hasEnvelopes: false }

/** The key of a request whose caller may append to it. */
interface Destination {
  readonly target: Target
  readonly key: ServedKey
}

export class KeyWrites {
  readonly #runtime: HttpRuntime
  readonly #streams: Streams
  readonly #intake: Intake
  /** A writer that is dropped finishes its requests. A second writer of its key is as safe as one at another node. */
  readonly #writers = lruCache<string, KeyWriter>(REMEMBERED_KEYS_MAX)

  constructor (runtime: HttpRuntime, streams: Streams, intake: Intake) {
    this.#runtime = runtime
    this.#streams = streams
    this.#intake = intake
    // A state has the key's `Stream-Seq`. The second event drops a state that was on its way during the first one.
    for (const event of ['erasure:due', 'caches:drop'] as const) {
      runtime.events.on(event, () => this.#writers.clear())
    }
  }

  /** Creates a key with the body's records, unless it exists. It first creates the stream, unless that exists. */
  async put (call: Call): Promise<void> {
    const headers = writeHeadersOf(call)
    const { mediaType = JSON_TYPE } = headers
    keyInPath(call)
    checkNewType(call, mediaType)
    const settings = await this.#settingsIfMissing(call)
    const existing = settings == null ? await this.#destinationOf(call) : undefined
    await this.#intake.withBody(call, async body => {
      const values = await this.#valuesOf(call, headers, body, settings ?? existing!.key.settings)
      if (settings != null) {
        await this.#intake.create(call, settings)
      }
      const destination = existing ?? await this.#destinationOf(call)
      checkTtl(headers, destination.key.settings)
      const answer = await this.#carryOut(call, destination, { kind: 'create', headers, values })
      const ignored = values.length > 0 ? NOT_WRITTEN : {}
      const further = answer.status === 201 ? { location: locationOf(call) } : ignored
      await call.reply.send(
        answer.status,
        { 'content-type': mediaType, ...answer.headers, ...further },
        Buffer.alloc(0)
      )
    })
  }

  /** Appends the body's records, and closes the key with them if the request asks for that. */
  async post (call: Call): Promise<void> {
    const headers = writeHeadersOf(call)
    const destination = await this.#destinationOf(call)
    const { status, headers: position } = await this.#intake.withBody(call, async body => {
      checkPosted(call, headers, body)
      const values = await this.#valuesOf(call, headers, body, destination.key.settings)
      if (body.length > 0 && values.length === 0) {
        throw new InvalidArgumentError('The array has no records. To append an empty array as a record, send [[]]')
      }
      return await this.#carryOut(call, destination, { kind: 'append', headers, values })
    })
    await call.reply.send(status, position, status === 200 ? Buffer.alloc(0) : undefined)
  }

  /** Appends a tombstone. */
  async delete (call: Call): Promise<void> {
    const request = { kind: 'delete', headers: writeHeadersOf(call), values: [] } as const
    const { status, headers } = await this.#carryOut(call, await this.#destinationOf(call), request)
    await call.reply.send(status, headers)
  }

  /** Renews a key's TTL for a reader. A stream that can't be written, such as a full one, must still be readable. */
  async renew (target: Target, key: ServedKey, signal: AbortSignal): Promise<void> {
    const late = (): Error => new BusyError('The renewal continues without its reader')
    try {
      const writing = this.#write({ target, key }, RENEWAL, signal)
      await withDeadline(this.#runtime.clock, RENEWAL_WAIT_MS, { late }, async () => await writing)
    } catch (err) {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      this.#runtime.log('could not renew the TTL of a key of %s: %e', target.name, err)
    }
  }

  /** Returns the settings with which a PUT has to create its stream; undefined if it needn't, or may not. */
  async #settingsIfMissing (call: Call): Promise<Settings | undefined> {
    const { caller, name } = call
    checkName(name)
    const known = this.#streams.lookUp(name)
    if (known != null && this.#streams.may(caller, known, 'append')) {
      return undefined
    }
    await this.#streams.catchUp(caller) // Another node may just have created the stream, or granted the right.
    const isMissing = this.#streams.lookUp(name) == null && this.#runtime.access.may(caller, 'create', { name })

    return isMissing ? await this.#intake.settingsOfNew(call, SETTINGS_FOR_KEYS, true) : undefined
  }

  async #destinationOf (call: Call): Promise<Destination> {
    const bytes = keyInPath(call)
    const target = await this.#streams.find(call.caller, call.name, 'append')
    await this.#streams.demandOfNode('append', target.whole.name, target.whole.stream)
    const key = await ServedKey.open(this.#streams, target, bytes, call.reply.signal)
    const { rates } = this.#runtime.access
    const charge = (bytes: number): void => rates.count(call.caller, 'append', key.partition.id, { bytes, blocks: 0 })

    return { target, key: rates.isBounded ? key.reportingTo(charge) : key }
  }

  async #valuesOf (call: Call, headers: WriteHeaders, body: Buffer, settings: Settings): Promise<Uint8Array[]> {
    const request = { call, body, headers, settings, firstSettings: settings, partitions: settings.partitions ?? 1 }

    return await blocksOfRequest(request, this.#runtime.admission)
  }

  /** Returns the status and the headers of the answer. @throws {HttpError} if the key's state refuses the request */
  async #carryOut (
    call: Call,
    destination: Destination,
    given: Omit<KeyRequest, 'hasEnvelopes'>
  ): Promise<{ readonly status: number, readonly headers: ResponseHeaders }> {
    const { target, key } = destination
    const partition = key.partition.id
    const request = { ...given, hasEnvelopes: call.hasEnvelopes }

    return await this.#intake.inTurn({ call, target, partition, blocks: plainBlocksOf(request, key) }, async () => {
      const { verdict, state, token } = await this.#write(destination, request, call.reply.signal)
      const headers = {
        ...state == null ? {} : keyPositionHeaders(partition, state),
        ...token == null ? {} : { 'catenary-token': token },
        ...verdict.headers
      }
      if (verdict.reason != null) {
        throw new HttpError(verdict.status, verdict.reason, headers)
      }
      this.#intake.records += verdict.next == null ? 0 : request.values.length
      return { status: verdict.status, headers }
    })
  }

  async #write ({ target, key }: Destination, request: KeyRequest, signal: AbortSignal): Promise<KeyOutcome> {
    const stream = await this.#streams.open(target)
    const name = `${key.partition.id} ${key.selection.selector[0]![0]!.digest}`
    let writer = this.#writers.get(name)
    if (writer == null) {
      writer = new KeyWriter(this.#runtime.clock)
      this.#writers.set(name, writer)
    }

    return await writer.write({ ...request, key, stream, signal })
  }
}

/** @throws {InvalidArgumentError} {@link HttpError} unless a POST only closes its key, or has a body with a type */
function checkPosted ({ hasEnvelopes }: Call, { closes, mediaType }: WriteHeaders, body: Buffer): void {
  if (body.length === 0 && closes !== true) {
    throw new InvalidArgumentError('The request has no body. To close the key, send Stream-Closed: true')
  }
  if (body.length > 0 && mediaType == null) {
    throw new InvalidArgumentError('The request needs the Content-Type with which its key was created')
  }
  if (body.length > 0 && hasEnvelopes && mediaType !== JSON_TYPE) {
    throw new HttpError(409, `Whole records have the type ${JSON_TYPE}, and not ${mediaType}. ${CURL_ADVICE}`)
  }
}

/** @throws {InvalidArgumentError} if the retention could remove an idle key before it expires */
function checkTtl ({ ttlSeconds = 0 }: WriteHeaders, { retention }: Settings): void {
  const keptSeconds = Math.floor((retention?.ageMs ?? Infinity) / 1000)
  if (ttlSeconds > keptSeconds) {
    throw new InvalidArgumentError(
      `Stream-TTL is ${ttlSeconds}, but the stream's retention only keeps records for ${keptSeconds} s. Use a shorter TTL, or a stream with a longer retention`
    )
  }
}
