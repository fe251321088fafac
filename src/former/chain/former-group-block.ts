/** In 0.4.0, a group's own stream listed the streams to which its transactions had written. Today the catalog does. */
import { reader, writer } from 'protons-runtime'
import { concat } from '../../chain/bytes.js'
import { FormerGroupBlock, FormerGroupCommand } from './former.pb.js'
import type { StreamId } from '../../chain/ids.js'

/** the numbers of the fields `GroupCommand.snapshot` and `GroupSnapshot.targets` */
const SNAPSHOT_FIELD = 10
const TARGETS_FIELD = 13

/** Returns a group's block without its lists of targets, and without the commands that had nothing else. */
export function withoutTargets (block: Uint8Array): Uint8Array {
  const { commands, snapshotAt } = FormerGroupBlock.decode(block)
  const kept = commands.filter(command => FormerGroupCommand.decode(command).targets.length === 0)

  return FormerGroupBlock.encode({ commands: kept.map(withPlainSnapshot), snapshotAt })
}

/** Returns the streams that a group's block names as targets. */
export function targetsIn (block: Uint8Array): StreamId[] {
  return FormerGroupBlock.decode(block).commands.flatMap(command => {
    const { targets, snapshot } = FormerGroupCommand.decode(command)
    return [...targets, ...snapshot?.targets ?? []]
  })
}

function withPlainSnapshot (command: Uint8Array): Uint8Array {
  return concat(
    fieldsOf(command).map(({ number, bytes }) => {
      if (number !== SNAPSHOT_FIELD) {
        return bytes
      }
      const input = reader(bytes)
      const tag = input.uint32()
      const kept = fieldsOf(input.bytes()).filter(field => field.number !== TARGETS_FIELD)
      return writer().uint32(tag).bytes(concat(kept.map(field => field.bytes))).finish()
    })
  )
}

/** Splits a message into its encoded fields, each with its tag. */
function fieldsOf (message: Uint8Array): Array<{ readonly number: number, readonly bytes: Uint8Array }> {
  const fields = []
  const input = reader(message)
  while (input.pos < message.length) {
    const start = input.pos
    const tag = input.uint32()
    input.skipType(tag & 7)
    fields.push({ number: tag >>> 3, bytes: message.subarray(start, input.pos) })
  }

  return fields
}
