/** Answers a request for the proofs of a range, with which a reader has to trust no node. */
import { BusyError } from '../../../base/errors.js'
import { encodeProof, recoveryAround } from '../../../chain/index.js'
import { chainOf } from '../../../chain/proofs/proof-blocks.js'
import { proveRange } from '../../../client/read/prove-range.js'
import { heightsToProve } from '../../../client/read/range-to-prove.js'
import { demandOnePartition } from '../streams.js'
import { longPoll } from './long-poll.js'
import { PageReader, reserveRead } from './page-reader.js'
import { endOf } from './partition-end.js'
import { beyondEndError, proofQueryOf } from './read-query.js'
import type { Run } from '../../../chain/heights.js'
import type { Height, Proof } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Call } from '../call.js'
import type { HttpRuntime } from '../runtime.js'
import type { OpenRead } from './open-reads.js'
import type { ProofQuery } from './read-query.js'
import type { ReadParts } from './stream-reads.js'

/** the intended bytes of blocks in one proof. Creating it takes about as much memory as a read reserves */
const PROOF_BYTES = 512 * 1024

export class ProofReads {
  readonly #runtime: HttpRuntime
  readonly #parts: ReadParts

  constructor (runtime: HttpRuntime, parts: ReadParts) {
    this.#runtime = runtime
    this.#parts = parts
  }

  async get (call: Call): Promise<void> {
    const { streams, openReads } = this.#parts
    const query = proofQueryOf(call)
    const target = await streams.find(call.caller, call.name, 'read')
    demandOnePartition(target, 'A range')
    await openReads.run(call, target, target.id, async read => {
      await read.charge(0) // A client that is over its quota must not cause any work.
      const partition = await streams.openPartition(target.id)
      let range = await rangeOf(partition, query, read.signal)
      if (range.from >= range.to && query.isLive && await this.#waitForChange(read, partition, range.from)) {
        range = await rangeOf(partition, { ...query, from: range.from }, read.signal)
      }
      if (range.from < range.to) {
        await this.#send(read, partition, range)
        return
      }
      const isClosed = !read.signal.aborted && await this.#isClosedAt(partition, range.from, read.signal)
      await call.reply.send(204, isClosed ? { 'stream-closed': 'true' } : {})
    })
  }

  async #send (read: OpenRead, partition: Partition, range: Run): Promise<void> {
    const { call: { caller: { client }, reply }, signal } = read
    const release = await reserveRead({ memory: this.#parts.memory, client, clock: this.#runtime.clock, signal })
    try {
      read.hold()
      for await (const proof of proveRange(partition, { ...range, proofBytes: PROOF_BYTES, signal })) {
        await read.inTurn(proof.blocksBytes.length, async () => {
          this.#checkNotErased(read, proof)
          if (reply.status == null) {
            reply.begin(200, { 'content-type': 'application/octet-stream' })
          }
          read.records += proof.to - proof.from
          await reply.write([encodeProof(proof)])
        })
        read.hold()
      }
      await reply.end()
    } finally {
      release()
    }
  }

  /** @throws {BusyError} if a proof has the data of a record whose erasure this node knows of */
  #checkNotErased (read: OpenRead, proof: Proof): void {
    if (this.#runtime.catalog.firstErasedIn(read.partition, proof) == null) {
      return
    }
    const { blocks } = chainOf(proof, proof.blocksBytes, proof.receipt.segment)
    if (blocks.some(({ height }) => read.isErased(height))) {
      throw new BusyError('Records were erased while this response was waiting. Repeat the request')
    }
  }

  /** Returns true once the partition has a record from a height on, or is locked. Returns false after a long poll. */
  async #waitForChange (read: OpenRead, partition: Partition, height: Height): Promise<boolean> {
    const { clock } = this.#runtime
    const { call: { caller: { client } }, signal } = read
    const options = { ...this.#parts, partition, selection: undefined, horizon: 0, client, read, clock, signal }

    return await longPoll(clock, signal, async waiting => {
      for await (const { end, isClosed } of new PageReader(options).follow(height, waiting)) {
        if (end > height || isClosed) {
          return true
        }
      }
      return false
    })
  }

  async #isClosedAt (partition: Partition, height: Height, signal: AbortSignal): Promise<boolean> {
    const { isClosed, blocksEnd } = await endOf(this.#runtime, partition, signal)

    return isClosed && height >= blocksEnd
  }
}

/** @throws {InvalidArgumentError} {@link TrimmedError} {@link LostRecordsError} */
async function rangeOf (partition: Partition, query: ProofQuery, signal: AbortSignal): Promise<Run> {
  const { from, to, end } = await heightsToProve(partition, query, signal)
  if (from > end) {
    throw beyondEndError(from, end)
  }
  const limited = from + (query.limit ?? Infinity)
  if (to <= limited) {
    return { from, to }
  }
  // The next request couldn't begin between a recovery's cut and the end of its gap.
  const recovery = recoveryAround(await partition.recoveries({ signal }), limited)

  return { from, to: recovery?.resumeAt ?? limited }
}
