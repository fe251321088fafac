/** The steps that the writes to whole streams and to keys share. */
import { StreamExistsError, StreamUnavailableError } from '../../../base/errors.js'
import { retry } from '../../../base/retry.js'
import { LARGE_BLOCK_BYTES_MAX } from '../../../chain/index.js'
import { JSON_TYPE } from '../../../chain/records/media-type.js'
import { resolveSettings } from '../../../client/stream-settings.js'
import { adminsFor } from '../../logins/own-streams.js'
import { headerOf } from '../call.js'
import { HttpError, statusOf } from '../problem.js'
import { WAIT_MS } from '../runtime.js'
import { withBody } from '../server/request-body.js'
import { useQuota } from '../server/waits.js'
import type { Settings, StreamId } from '../../../chain/index.js'
import type { StreamSettings } from '../../../client/stream-settings.js'
import type { RequestMemory } from '../../logins/server/request-memory.js'
import type { Call } from '../call.js'
import type { HttpRuntime } from '../runtime.js'
import type { Streams, Target } from '../streams.js'

const NONCE_BYTES = 16
/** what curl sends with `-d`, unless it is given a type */
const FORM_TYPE = 'application/x-www-form-urlencoded'
export const CURL_ADVICE = "With curl, use --json, or -H 'Content-Type: …'"
/** the header of the answer to a PUT that hasn't written its body */
export const NOT_WRITTEN = { 'catenary-written': 'false' }

/** A request whose records are checked. */
export interface CheckedWrite {
  readonly call: Call
  readonly target: Target
  /** the partition whose quota the request uses */
  readonly partition: StreamId
  readonly blocks: readonly Uint8Array[]
}

export class Intake {
  /** the number of records that were written */
  records = 0
  readonly #runtime: HttpRuntime
  readonly #streams: Streams
  readonly #memory: RequestMemory

  /** @param memory - the memory for bodies */
  constructor (runtime: HttpRuntime, streams: Streams, memory: RequestMemory) {
    this.#runtime = runtime
    this.#streams = streams
    this.#memory = memory
  }

  /** Calls `use` with a request's body. */
  async withBody<T> (call: Call, use: (body: Buffer) => Promise<T>): Promise<T> {
    return await withBody(call, this.#memory, this.#runtime.clock, use)
  }

  /** Calls `append` when the client's quota and its share of the node's time allow that. */
  async inTurn<T> ({ call, target, partition, blocks }: CheckedWrite, append: () => Promise<T>): Promise<T> {
    const { access, admission } = this.#runtime
    const { caller, lane, reply: { signal } } = call
    const used = { bytes: blocks.reduce((sum, { length }) => sum + length, 0), blocks: blocks.length }
    await useQuota(this.#runtime, { caller, right: 'append', stream: partition, used, waitMs: WAIT_MS, signal })
    const demand = { bytes: used.bytes, stream: partition, timeoutMs: WAIT_MS, isAbandoned: () => signal.aborted }
    try {
      return await admission.run(lane, demand, async () => {
        this.#streams.demand(caller, target, 'append') // The request may have waited for most of a minute.
        return await append()
      })
    } catch (err) {
      if (statusOf(err) === 412) {
        access.rates.giveBack(caller, 'append', partition, used)
      }
      throw err
    }
  }

  /** @throws the reason why the caller may not create the request's stream */
  demandCreate ({ caller, name }: Call): void {
    if (!this.#runtime.access.may(caller, 'create', { name })) {
      throw this.#streams.refusal(caller, 'create', { name })
    }
  }

  /** Returns the settings of a new stream, after checking that the request's append will be allowed too. */
  async settingsOfNew ({ caller, name }: Call, given: StreamSettings, appends: boolean): Promise<Settings> {
    if (appends) {
      this.#streams.demandAppendToNew(caller, name)
      await this.#streams.demandOfNode('append', name)
    }
    // A body of another type than JSON is one record.
    const settings = { ...given, admins: adminsFor(caller.peer), recordBytesMax: LARGE_BLOCK_BYTES_MAX }

    return resolveSettings(name, settings, caller.peer)
  }

  /** Creates the request's stream. Returns false if another request has done so meanwhile. */
  async create (call: Call, settings: Settings): Promise<boolean> {
    const { clock, creator } = this.#runtime
    const request = { settings, nonce: clock.randomHex(NONCE_BYTES) }
    const isFinal = (err: unknown): boolean => !(err instanceof StreamUnavailableError)
    this.demandCreate(call)
    try {
      await retry(async () => await creator.create(request, call.caller.peer), { clock, forMs: WAIT_MS, isFinal })
      return true
    } catch (err) {
      if (err instanceof StreamExistsError) {
        return false
      }
      throw err
    }
  }
}

/** @throws {HttpError} if a PUT's type is probably a mistake, which couldn't be corrected later */
export function checkNewType ({ hasEnvelopes }: Call, mediaType: string): void {
  if (mediaType === FORM_TYPE || (hasEnvelopes && mediaType !== JSON_TYPE)) {
    throw new HttpError(
      409,
      `Nothing was created with the type ${mediaType}, which can't be changed later. ${CURL_ADVICE}`
    )
  }
}

/** Returns the URL of what a PUT has created. */
export function locationOf (call: Call): string {
  const { request, caller } = call
  const host = headerOf(call, 'host')
  const path = request.url!.split('?')[0]!
  const isSecure = caller.isProxied ? caller.isPrivate : 'encrypted' in request.socket

  return host == null ? path : `${isSecure ? 'https' : 'http'}://${host}${path}`
}
