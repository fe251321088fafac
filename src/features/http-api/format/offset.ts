/**
 * The offsets of the protocol, such as `0000000000000042_gftlehxx7q`. An offset has the height after the last record
 * that its reader has got, and the end of the partition's id. Offsets sort as text, as the protocol demands.
 */
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { HttpError } from '../problem.js'
import type { Height, StreamId } from '../../../chain/index.js'

const HEIGHT_DIGITS = 16
const ID_CHARACTERS = 10
const OFFSET = /^(\d{16})_([a-z\d]{10})(?:_(\d{1,16}))?$/

export interface Offset {
  readonly height: Height
  /**
   * The height up to which the partition was compacted when the reader began. The reader has never seen what the
   * tombstones below it have deleted, so it doesn't miss these tombstones.
   */
  readonly horizon: Height
}

export function formatOffset (partition: StreamId, { height, horizon }: Offset): string {
  const text = `${String(height).padStart(HEIGHT_DIGITS, '0')}_${partition.slice(-ID_CHARACTERS)}`

  return height < horizon ? `${text}_${horizon}` : text
}

/** @throws {InvalidArgumentError} if the text is no offset; {@link HttpError} if it is one of another partition */
export function parseOffset (text: string, partition: StreamId): Offset {
  const [, height, id, horizon = '0'] = OFFSET.exec(text) ?? []
  const offset = { height: Number(height), horizon: Number(horizon) }
  if (!Number.isSafeInteger(offset.height) || !Number.isSafeInteger(offset.horizon)) {
    throw new InvalidArgumentError(`${shown(text)} is not an offset. Use the Stream-Next-Offset of an earlier response`)
  }
  if (id !== partition.slice(-ID_CHARACTERS)) {
    throw new HttpError(
      410,
      'The offset belongs to another partition, or to a removed stream of the same name. Begin again with the offset -1'
    )
  }

  return offset
}
