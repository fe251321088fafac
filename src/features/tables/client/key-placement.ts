/**
 * Checks a stream's existing records before `placedKeys` is turned on. That setting promises that every key is in the
 * partition that its hash selects, and masters only check the records that are written later.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { partitionCountOf, wholeNameOf } from '../../../chain/index.js'
import { partitionOfRecord } from '../../../chain/records/partitioner.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import { howToGet } from '../../../protocols/find/service.js'
import type { Height } from '../../../chain/index.js'
import type { ChangeableSettings } from '../../../client/stream-settings.js'
import type { Partition } from '../../../client/partition.js'
import type { Partitions } from '../../../client/partitions/partitions.js'

export class KeyPlacement {
  readonly #partitions: Partitions
  /** for each partition, the height below which all keys were found to be in the right partition */
  readonly #checkedTo = new Map<Partition, Height>()

  constructor (partitions: Partitions) {
    this.#partitions = partitions
  }

  /**
   * Returns true if a change turns `placedKeys` on, explicitly or by adding a key index or compaction. Changing only
   * the compaction lags of a topic that is already compacted doesn't turn `placedKeys` on, so that Kafka clients can go
   * on placing keys as they like.
   */
  isAskedBy (change: ChangeableSettings): boolean {
    const { keyIndex, compact = false, indexedHeaders, placedKeys } = Object(change) as ChangeableSettings
    const { all, first } = this.#partitions
    const needsIndex = compact !== false || (indexedHeaders?.length ?? 0) > 0
    const isImplied = keyIndex ?? (needsIndex && first.settings.keyIndex !== true)

    return placedKeys ?? (isImplied && all.some(({ settings }) => settings.placedKeys !== true))
  }

  /**
   * Checks the records that no earlier call has checked.
   *
   * @throws {InvalidArgumentError} for a key in the wrong partition
   */
  async check (signal: AbortSignal | undefined): Promise<void> {
    await this.#partitions.eachCurrent(signal, async (stream, signal) => {
      const { settings } = stream
      const count = partitionCountOf(settings)
      if (count === 1) {
        return
      }
      const from = Math.max(this.#checkedTo.get(stream) ?? 0, await stream.heightOf('start', { signal }))
      for await (const { data, height } of stream.stream({ from, fresh: true, horizon: ANY_HORIZON, signal })) {
        const home = partitionOfRecord(data, count)
        if (home != null && home !== (settings.partition ?? 0)) {
          throw new InvalidArgumentError(
            `${
              wholeNameOf(settings)
            } can't be read by key, because the key at height ${height} belongs to partition ${home}. ${
              howToGet(['--key-index'], settings, false)
            }`
          )
        }
        this.#checkedTo.set(stream, height + 1)
      }
    })
  }
}
