import { systemClock } from '../../../src/base/clock.js'
import { KeyedLog } from '../../../src/cluster/keyed-log.js'
import { encodeOffset, SEPARATOR } from '../../../src/features/kafka/groups/offset-codec.js'
import type { StreamId } from '../../../src/chain/index.js'
import type { LogStream } from '../../../src/cluster/keyed-log.js'
import type { Offset } from '../../../src/features/kafka/groups/offset-codec.js'

/** Writes positions of groups to one of their streams, without a gateway. */
export async function addOffsets (
  stream: LogStream,
  groups: ReadonlyMap<string, ReadonlyMap<StreamId, Omit<Offset, 'payer'>>>,
  signal: AbortSignal
): Promise<void> {
  const log = await KeyedLog.load(stream, systemClock, signal)
  await log.write(
    [...groups].flatMap(([group, offsets]) =>
      Array.from(
        offsets,
        ([source, offset]) => [group + SEPARATOR + source, encodeOffset({ ...offset, payer: '' })] as const
      )
    )
  )
}
