import { StreamWriter } from './partitioned-writer.js'
import type { CloseOptions } from '../closing.js'
import type { Partition } from '../partition.js'
import type { AppendResult } from '../write/acked-frame.js'
import type { CheckedAppend } from '../write/appender.js'
import type { Writer } from '../write/writer.js'

/**
 * The writer behind `Stream.append`. An append with a condition is only valid for the partition that it was meant for,
 * so it must not be routed again when partitions are added. Such appends therefore use a separate writer for each
 * partition.
 */
export class AppendingWriter extends StreamWriter {
  readonly #conditional = new Map<Partition, Writer>()

  /** Sends an append with a condition. The caller must ensure that no other append of this writer is in flight. */
  async addIf (partition: Partition, data: Uint8Array, options: CheckedAppend): Promise<AppendResult> {
    const { sender } = partition
    const known = this.#conditional.get(partition)
    const writer = known != null && known.failure == null ? known : sender.makeWriter()
    this.#conditional.set(partition, writer)

    return await sender.sendIf(writer, data, options)
  }

  override async close (options?: CloseOptions): Promise<void> {
    // Errors from closing these writers are ignored, because the caller of each failed append has already received its
    // error.
    const conditional = Promise.allSettled([...this.#conditional.values()].map(async writer => writer.close(options)))
    try {
      await super.close(options)
    } finally {
      await conditional
    }
  }
}
