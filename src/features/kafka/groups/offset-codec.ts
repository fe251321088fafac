/** How a group's position in a stream is stored. */
import { KafkaOffset } from './pb/kafka-group.pb.js'

/** separates a group's name and a stream's id in the key of an offset */
export const SEPARATOR = '\0'

export interface Offset {
  /** the next height to read. Some clients commit a negative offset to reset their position */
  readonly offset: number
  readonly metadata?: string
  readonly committedMs: number
  /** the login that the offset is charged to; see `payerOf` */
  readonly payer: string
}

export function encodeOffset ({ offset, ...others }: Offset): Uint8Array {
  return KafkaOffset.encode({ ...others, offset: Math.abs(offset), isNegative: offset < 0 })
}

export function decodeOffset (bytes: Uint8Array): Offset {
  const { offset, isNegative, ...others } = KafkaOffset.decode(bytes)

  return { ...others, offset: isNegative ? -offset : offset }
}
