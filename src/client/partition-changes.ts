import { decodeDescriptor, firstKeptBy, idToHash, startHeightOf } from '../chain/index.js'
import { InvalidArgumentError, ProtocolError, StreamLockedError } from '../base/errors.js'
import { hasChange } from '../protocols/admin/settings-change.js'
import { signRequest } from '../protocols/admin/stream-request.js'
import { CALL_OPTIONS, REMOVE_OPTIONS, TRIM_OPTIONS } from './options.js'
import { resolveChange } from './stream-settings.js'
import type { CatalogChange, DescribedSegment, Descriptor, Height, Settings } from '../chain/index.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ClientContext } from './client-context.js'
import type { CallOptions, RemoveStreamOptions, TrimOptions } from './options.js'
import type { ChangeableSettings } from './stream-settings.js'
import type { ReaderContext } from './read/read-plan.js'
import type { KnownPartition } from './known-partition.js'
import type { PartitionReads } from './partition-reads.js'

/**
 * `trim` refuses a time as being in the future only if it is ahead of the client's clock by more than this, in ms. The
 * margin is large because a process's clock falls behind while its machine sleeps.
 */
const CLOCK_SLACK_MS = 24 * 60 * 60_000

/** What the changes need from their client. */
export interface ChangeContext extends ClientContext, ReaderContext {
  /** Signs a command and submits it to the cluster. */
  readonly command: (change: CatalogChange, signal?: AbortSignal) => Promise<void>
  /** Like `command`, but also returns the command's height in the catalog. */
  readonly submit: (
    change: CatalogChange,
    signal?: AbortSignal,
    options?: { readonly dryRun: boolean }
  ) => Promise<Height>
}

/** Changes one partition's settings, and trims, locks and removes it. `Partition` documents these calls. */
export class PartitionChanges {
  readonly #context: ChangeContext
  readonly #known: KnownPartition
  readonly #reads: Pick<PartitionReads, 'heightAt' | 'heightOf'>

  constructor (context: ChangeContext, known: KnownPartition, reads: Pick<PartitionReads, 'heightAt' | 'heightOf'>) {
    this.#context = context
    this.#known = known
    this.#reads = reads
  }

  async alter (settings: ChangeableSettings, options: CallOptions): Promise<Settings> {
    const { writers, readers, admins, ...change } = resolveChange(settings)
    const { signal } = CALL_OPTIONS.alter.of(options)
    const lists = Object.entries({ writers, readers, admins }).filter(([, peers]) => peers != null)
    const before = this.#known.settings
    if (Object.keys(change).length > 0) {
      if (lists.length > 0) {
        await this.checkAlter(settings, signal)
      }
      const descriptor = await this.#change(
        signal,
        { change },
        async (master, signal, signed) =>
          this.#context.connector.changeStream(master, { stream: this.#context.stream, change, signed }, signal),
        after => hasChange(after.descriptor, change)
      )
      this.#known.renew({
        ...descriptor.settings,
        writers: before.writers,
        readers: before.readers,
        admins: before.admins
      })
    }
    // The lists of permitted peers are changed last, because the caller may be giving up its own permission.
    if (lists.length > 0) {
      await this.#context.submit(this.#listsChange({ writers, readers, admins }), signal)
      this.#known.settings = { ...this.#known.settings, ...Object.fromEntries(lists) }
    }

    return this.#known.settings
  }

  async checkAlter (settings: ChangeableSettings, signal: AbortSignal | undefined): Promise<void> {
    const { writers, readers, admins, ...change } = resolveChange(settings)
    if (Object.keys(change).length > 0) {
      const request = { stream: this.#context.stream, change, dryRun: true }
      await this.callMaster(
        signal,
        async (master, signal) => this.#context.connector.changeStream(master, request, signal)
      )
    }
    if ((writers ?? readers ?? admins) != null) {
      await this.#context.submit(this.#listsChange({ writers, readers, admins }), signal, { dryRun: true })
    }
  }

  async orderLock (signal?: AbortSignal): Promise<void> {
    await this.#context.submit({ lockOrdered: { streamId: this.#context.stream } }, signal)
  }

  async allowPartitions (partitions: number, signal?: AbortSignal): Promise<void> {
    const { proven } = this.#context // The settings are proven by seals, so that no node can choose them.
    const { descriptor } = await this.callMaster(signal, async (_, signal) => proven.newest(this.#context, signal))
    const settings = { ...descriptor.settings, partitions, writers: [], readers: [], admins: [] }
    await this.#context.submit({ partitionsAllowed: { streamId: this.#context.stream, settings } }, signal)
  }

  async trimOrCheck (options: TrimOptions, dryRun: boolean): Promise<Height> {
    const { before, signal } = TRIM_OPTIONS.of(options)
    const { connector, proven, options: { clock } } = this.#context
    if (before instanceof Date && before.getTime() > clock.nowMicros() / 1000 + CLOCK_SLACK_MS) {
      throw new InvalidArgumentError(
        `trim: before is ${before.toISOString()}, which is in the future: to trim all existing data, use 'end'`
      )
    }
    const wanted = { allowTrimmed: true, signal }
    const height = before instanceof Date
      ? await this.#reads.heightAt(before, wanted)
      : await this.#reads.heightOf(before, wanted)
    const request = async (master: PeerAddresses, signal: AbortSignal, signed?: Uint8Array): Promise<Uint8Array> =>
      connector.trimStream(master, { stream: this.#context.stream, before: height, dryRun, signed }, signal)
    const descriptor = dryRun
      ? decodeDescriptor(await this.callMaster(signal, request))
      : await this.#change(signal, { trimBefore: height }, request, async (after, newest, signal) => {
        const kept = firstKeptBy(after.descriptor, after.segment)?.height ?? 0
        const { baseHeight } = (await proven.containing(this.#context, height, newest, signal)).segment.descriptor
        // A trim to `end` must also have removed the segment that was the newest before the request, unless more was
        // appended to that segment meanwhile.
        return kept >= baseHeight &&
          (before !== 'end' || kept >= height || await this.#reads.heightOf('end', { signal }) > height)
      })

    this.#known.kept.height = Math.max(this.#known.kept.height, startHeightOf(descriptor))

    return this.#known.kept.height
  }

  async lock (options: CallOptions): Promise<void> {
    const { signal } = CALL_OPTIONS.lock.of(options)
    const { connector, proven, options: { trust } } = this.#context
    const unlessLocked = (err: unknown): void => {
      if (!(err instanceof StreamLockedError)) {
        throw err
      }
    }

    // A `StreamLockedError` from the search for the master counts as success, because that search only throws it after
    // verifying the seal that locks the stream.
    await this.callMaster(signal, async (master, signal) => {
      const signed = await signRequest(await proven.newest(this.#context, signal), { lock: true }, connector.signer)
      await connector.lockStream(master, { stream: this.#context.stream, signed }, signal).catch(unlessLocked)
      if (trust !== 'node') {
        const seals = await proven.walk.next(await proven.newest(this.#context, signal), signal).catch(() => [])
        if (!seals.some(({ next }) => next == null)) {
          throw unshownChange(master)
        }
      }
    }).catch(unlessLocked)
  }

  async remove (options: RemoveStreamOptions): Promise<void> {
    const { signal, ...how } = REMOVE_OPTIONS.of(options)
    await this.#context.command({ streamRemoved: { streamId: idToHash(this.#context.stream), ...how } }, signal)
  }

  async callMaster<T> (
    signal: AbortSignal | undefined,
    call: (master: PeerAddresses, signal: AbortSignal) => Promise<T>
  ): Promise<T> {
    const { calls, router, stream } = this.#context

    return calls.write(signal, async limits => router.call({ master: stream }, call, limits))
  }

  /**
   * Requests a change from the master, and returns the descriptor of the segment that has the change. Unless the client
   * trusts single nodes, certified seals must prove that descriptor.
   *
   * @param isShown - returns true if the segment `after` has the change. `before` is the newest segment from before the
   * request
   */
  async #change (
    signal: AbortSignal | undefined,
    asked: Parameters<typeof signRequest>[1],
    request: (master: PeerAddresses, signal: AbortSignal, signed: Uint8Array) => Promise<Uint8Array>,
    isShown: (after: DescribedSegment, before: DescribedSegment, signal: AbortSignal) => boolean | Promise<boolean>
  ): Promise<Descriptor> {
    const { connector, proven, options: { trust } } = this.#context
    let before: DescribedSegment | undefined

    return await this.callMaster(signal, async (master, signal) => {
      // The signed request is only valid for the segment that it names, so the client proves which segment is the
      // newest. If a malicious master could get a request signed for a later segment, it could keep the request, and
      // use it to undo a future change.
      const newest = await proven.newest(this.#context, signal)
      const answer = decodeDescriptor(await request(master, signal, await signRequest(newest, asked, connector.signer)))
      if (trust === 'node') {
        return answer
      }
      before ??= newest
      const after = await proven.at(this.#context, Math.max(answer.number, before.descriptor.number), signal)
      if (!await isShown(after, before, signal)) {
        throw unshownChange(master)
      }
      return after.descriptor
    })
  }

  #listsChange (lists: Record<string, readonly string[] | undefined>): CatalogChange {
    const given = Object.entries(lists).flatMap(([list, peers]) => peers == null ? [] : [[list, { peers }] as const])

    return { streamListed: { streamId: idToHash(this.#context.stream), ...Object.fromEntries(given) } }
  }
}

/**
 * Returns the error for a change that a master has reported but not made. The error is retryable, so the change is
 * requested again.
 */
function unshownChange ({ peerId }: PeerAddresses): ProtocolError {
  return new ProtocolError(`${peerId} reported a change that no certified seal shows`, { retryable: true })
}
