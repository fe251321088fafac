/** The command that compacts a stream. */
import { defineCommand } from '../../command.js'
import { formatCount, formatSize, formatTime } from '../../syntax/sizes.js'
import type { CompactionState } from '../../../api/surface.js'

export const compactCommand = defineCommand(
  'compact <stream>',
  'compact a stream now: keep only the latest record of each key',
  {
    example: 'prices',
    options: cli =>
      cli.positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" }),
    run: ({ stream: name }) => async ({ client, terminal: { interrupt: signal }, output }) => {
      const stream = await client.openStream(name, { signal })
      const { bytesBefore, bytesAfter, records } = await stream.compact({ signal })
      await output.summary({ name: stream.name, stream: stream.id, bytesBefore, bytesAfter, records }, [
        `compacted ${stream.name} to ${formatCount(records, 'record')}: ${formatSize(bytesBefore)} before, ${
          formatSize(bytesAfter)
        } now`
      ])
    }
  }
)

export function describeCompaction ({ horizon, records, bytes, time }: CompactionState): string {
  return `below height ${horizon}, at ${formatTime(time)}: ${formatCount(records, 'record')} in ${formatSize(bytes)}`
}
