/** How a group's position in a stream is stored. */
import { KafkaOffset } from './pb/kafka-group.pb.js'
import type { Height } from '../../chain/index.js'

/** separates a group's name and a stream's id in the key of an offset */
export const SEPARATOR = '\0'

export interface Offset {
  readonly offset: Height
  readonly metadata?: string
  readonly committedMs: number
}

export function encodeOffset (offset: Offset): Uint8Array {
  return KafkaOffset.encode(offset)
}

export function decodeOffset (bytes: Uint8Array): Offset {
  return KafkaOffset.decode(bytes)
}
