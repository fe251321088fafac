/**
 * Trims the whole segments below the start that DeleteRecords has given a partition. Trimming seals the open segment,
 * so a trim for each request would leave many small segments. A request therefore only trims if that frees much space,
 * and the partition's leader trims the rest an hour later.
 */
import { Job } from '../../../actors/runtime/job.js'
import { startOf } from '../topics/topic-access.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { GatewayRuntime } from '../runtime.js'

/** how long the segments below a start are kept if they are small, in ms */
export const SMALL_TRIM_DELAY_MS = 3_600_000
const LOOK_EVERY_MS = 60_000

export type TrimmerRuntime = Pick<
  GatewayRuntime,
  'catalog' | 'client' | 'clock' | 'logger' | 'segments' | 'sealHistory' | 'shards'
>

export class DeletedRecordsTrimmer extends Job {
  readonly #runtime: TrimmerRuntime
  /** when each partition's trim is due, by the monotonic clock. Without an entry, it is due immediately */
  readonly #dueAtMs = new Map<StreamId, number>()
  /** the start for which each partition that this node leads was last trimmed */
  readonly #trimmedFor = new Map<StreamId, Height>()

  constructor (runtime: TrimmerRuntime) {
    super('trimming deleted records', LOOK_EVERY_MS, { clock: runtime.clock, log: runtime.logger('kafka') })
    this.#runtime = runtime
  }

  /** Call this before a partition's start moves. */
  postpone (stream: StreamId): void {
    if (!this.#dueAtMs.has(stream)) {
      this.#dueAtMs.set(stream, this.#runtime.clock.nowMs() + SMALL_TRIM_DELAY_MS)
    }
  }

  /** Trims the segments below a partition's start, if they hold half a segment's capacity together. Never rejects. */
  async trimIfLarge (stream: StreamId): Promise<void> {
    const { client, segments, sealHistory, shards } = this.#runtime
    try {
      const owner = shards.tail(stream)
      const oldest = await sealHistory.find(stream, { number: 0 })
      const kept = await sealHistory.find(stream, { height: startOf(this.#runtime, stream) })
      if (owner == null || kept == null || kept.number === oldest?.number) {
        return
      }
      const { capacity } = (oldest == null ? undefined : await segments.descriptorOf(oldest.segment)) ??
        owner.descriptor
      if (kept.baseBytes - (oldest?.baseBytes ?? 0) >= capacity / 2) {
        await (await client.openPartition(stream)).trim({ before: kept.baseHeight })
      }
    } catch (err) {
      this.#runtime.logger('kafka')('could not trim stream %s, will retry: %e', stream, err)
    }
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { catalog, clock, logger, segments, shards } = this.#runtime
    const led = [...catalog.streams].filter(({ stream, kafkaStart = 0 }) =>
      kafkaStart > (segments.firstKept(stream)?.height ?? 0) && shards.tail(stream)?.role === 'master'
    )
    this.#forgetOthers(new Set(led.map(({ stream }) => stream)))
    for (const { stream, name, kafkaStart } of led) {
      if (this.#trimmedFor.get(stream) === kafkaStart || clock.nowMs() < (this.#dueAtMs.get(stream) ?? 0)) {
        continue
      }
      this.#dueAtMs.delete(stream)
      try {
        await this.#trim(stream, kafkaStart!, signal)
        this.#trimmedFor.set(stream, kafkaStart!)
      } catch (err) {
        if (signal.aborted) {
          return
        }
        logger('kafka').warn('could not trim the deleted records of %s, will retry in an hour: %e', name, err)
        this.postpone(stream)
      }
    }
  }

  #forgetOthers (led: ReadonlySet<StreamId>): void {
    const nowMs = this.#runtime.clock.nowMs()
    for (const stream of this.#trimmedFor.keys()) {
      if (!led.has(stream)) {
        this.#trimmedFor.delete(stream)
      }
    }
    for (const [stream, dueAtMs] of this.#dueAtMs) {
      if (dueAtMs <= nowMs) {
        this.#dueAtMs.delete(stream)
      }
    }
  }

  /** Trims up to the first record that isn't deleted. The start itself may be the offset of a seal. */
  async #trim (stream: StreamId, start: Height, signal: AbortSignal): Promise<void> {
    const partition = await this.#runtime.client.openPartition(stream, { signal })
    const { end } = await partition.tail({ fresh: true, signal })
    let before = end
    if (start < end) {
      for await (const { height } of partition.stream({ from: start, until: end, limit: 1, fresh: true, signal })) {
        before = height
      }
    }
    await partition.trim({ before, signal })
  }
}
