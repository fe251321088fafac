/** Answers the requests that name a record by its token: the record itself, and its proof. */
import { ANONYMOUS } from '../../../access/users.js'
import { RecordNotFoundError, ErasedError } from '../../../base/errors.js'
import { concat, encodeProof, parseToken } from '../../../chain/index.js'
import { JSON_TYPE } from '../../../chain/records/media-type.js'
import { encodeEnvelope } from '../format/envelope.js'
import { statusOf } from '../problem.js'
import { reserveRead } from './page-reader.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { Call } from '../call.js'
import type { HttpRuntime } from '../runtime.js'
import type { Target } from '../streams.js'
import type { ReadParts } from './stream-reads.js'

type Encode = (block: StreamRecord, partition: Partition, signal: AbortSignal) => Promise<Uint8Array>

export class TokenReads {
  readonly #runtime: HttpRuntime
  readonly #parts: ReadParts

  constructor (runtime: HttpRuntime, parts: ReadParts) {
    this.#runtime = runtime
    this.#parts = parts
  }

  async record (call: Call): Promise<void> {
    await this.#send(call, JSON_TYPE, async (block, { settings }) => concat(encodeEnvelope(block, settings)))
  }

  async proof (call: Call): Promise<void> {
    await this.#send(
      call,
      'application/octet-stream',
      async ({ height }, partition, signal) => encodeProof(await partition.prove({ height, signal }))
    )
  }

  async #send (call: Call, type: string, encode: Encode): Promise<void> {
    const { streams, openReads, memory } = this.#parts
    const { name: token, caller: { client }, reply } = call
    const target = await this.#targetOf(call)
    await openReads.run(call, target, target.id, async read => {
      const { signal } = read
      await read.charge(0)
      const release = await reserveRead({ memory, client, clock: this.#runtime.clock, signal })
      try {
        const partition = await streams.openPartition(target.id)
        const block = await partition.fetch(token, { signal })
        const body = await encode(block, partition, signal)
        await read.inTurn(body.length, async () => {
          if (read.isErased(block.height)) {
            throw new ErasedError(block.height)
          }
          read.records++
          await reply.send(200, { 'content-type': type }, body)
        })
      } finally {
        release()
      }
    })
  }

  /** Returns the partition of a token. A caller without any right on it gets the error for a token of no record. */
  async #targetOf ({ name: token, caller, reply }: Call): Promise<Target> {
    const { access, catalog, client } = this.#runtime
    const { streams } = this.#parts
    parseToken(token)
    // Looking a token up involves other nodes, so a client without any permission can't cause that.
    if (!access.may(caller, 'describe')) {
      await streams.catchUp(caller)
    }
    if (!access.may(caller, 'describe')) {
      throw caller.peer === ANONYMOUS ? streams.refusal(caller, 'read', {}) : new RecordNotFoundError(token)
    }
    try {
      const { id } = await client.openStreamOf(token, { signal: reply.signal })
      if (catalog.byStream(id) == null) {
        await streams.catchUp(caller)
      }
      const target = await streams.find(caller, catalog.byStream(id)?.name ?? '', 'read')
      if (target.id === id) {
        return { ...target, isWhole: false, partitions: 1 }
      }
    } catch (err) {
      if (!hidesStream(err)) {
        throw err
      }
    }
    throw new RecordNotFoundError(token)
  }
}

/** Returns true for an error that would tell a caller of a stream which that caller may not find. */
function hidesStream (err: unknown): boolean {
  return [400, 401, 404, 410].includes(statusOf(err))
}
