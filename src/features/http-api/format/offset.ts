/**
 * The offsets of the protocol, such as `0000000000000042_gftlehxx7q`. An offset has the height after the last record
 * that its reader has got, and the end of the partition's id. Offsets sort as text, as the protocol demands.
 * The offset of a key, such as `0000000000000042_gftlehxx7q_k7`, also has the height at which the key was created.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import type { Height, StreamId } from '../../../chain/index.js'

const HEIGHT_DIGITS = 16
const ID_CHARACTERS = 10
const OFFSET = /^(\d{16})_([a-z\d]{10})(?:_(\d{1,16})|_k(\d{1,16}))?$/

export interface Offset {
  readonly height: Height
  /**
   * The height up to which the partition was compacted when the reader began. The reader has never seen what the
   * tombstones below it have deleted, so it doesn't miss these tombstones.
   */
  readonly horizon: Height
  /** for the offset of a key, the height of the key's first record. It tells the key from a deleted one of its name */
  readonly created?: Height | undefined
}

export function formatOffset (partition: StreamId, { height, horizon, created }: Offset): string {
  const text = `${String(height).padStart(HEIGHT_DIGITS, '0')}_${partition.slice(-ID_CHARACTERS)}`
  if (created != null) {
    return `${text}_k${created}`
  }

  return height < horizon ? `${text}_${horizon}` : text
}

/** @throws {InvalidArgumentError} if the text is no offset */
export function checkIsOffset (text: string): void {
  if (!OFFSET.test(text)) {
    throw invalidOffset(text)
  }
}

/** @throws {InvalidArgumentError} if the text is no offset */
export function decodeOffset (text: string): Offset {
  const [, height, , horizon = '0'] = OFFSET.exec(text) ?? []
  const offset = { height: Number(height), horizon: Number(horizon) }
  if (!Number.isSafeInteger(offset.height) || !Number.isSafeInteger(offset.horizon)) {
    throw invalidOffset(text)
  }

  return offset
}

/** Returns true for an offset of a whole partition, or with `created`, of the key that was created at that height. */
export function isOffsetOf (text: string, partition: StreamId, created?: Height): boolean {
  const [, , id, , ofKey] = OFFSET.exec(text) ?? []

  return id === partition.slice(-ID_CHARACTERS) && ofKey === created?.toString()
}

function invalidOffset (text: string): Error {
  return new InvalidArgumentError(`${shown(text)} is not an offset. Use the Stream-Next-Offset of an earlier response`)
}
