/** How a group's position in a stream is stored. */
import { toSafeInteger } from '../../chain/index.js'
import { KafkaOffset } from './pb/kafka-group.pb.js'
import type { Height } from '../../chain/index.js'

/** separates a group's name and a stream's id in the key of an offset */
export const SEPARATOR = '\0'

export interface Offset {
  readonly offset: Height
  readonly metadata?: string
  readonly committedMs: number
}

export function encodeOffset ({ offset, metadata, committedMs }: Offset): Uint8Array {
  return KafkaOffset.encode({ offset: BigInt(offset), metadata, committedMs: BigInt(committedMs) })
}

export function decodeOffset (bytes: Uint8Array): Offset {
  const { offset, metadata, committedMs } = KafkaOffset.decode(bytes)

  return { offset: toSafeInteger(offset, 'offset'), metadata, committedMs: toSafeInteger(committedMs, 'committedMs') }
}
