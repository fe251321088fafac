/** The default map of a pipeline: copies the content in the form that the target holds. */
import { InvalidArgumentError } from '../../../base/errors.js'
import type { Settings } from '../../../chain/index.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { BlockData } from '../../../client/write/block-data.js'

/**
 * Returns the data for one block, or nothing. The result is identified by its source block, so equal blocks should have
 * equal results.
 */
export type MapBlock = (block: StreamBlock) => BlockData | null | undefined | Promise<BlockData | null | undefined>

type Described = { readonly settings: Pick<Settings, 'name' | 'content'> }

/**
 * Returns the map of a copy. Records stay as they are, bytes become the value of a record, and of a record its value is
 * written into a stream of bytes. A tombstone has no value, so the copy stops there.
 */
export function copyBetween ({ settings: source }: Described, { settings: target }: Described): MapBlock {
  if (source.content === target.content || (source.content !== 'records' && target.content !== 'records')) {
    return ({ data }) => data
  }

  return target.content === 'records' ? ({ data }) => ({ value: data }) : block => {
    const { value } = block.record()
    if (value == null) {
      throw new InvalidArgumentError(
        `block ${block.height} of ${source.name} is a tombstone, which ${target.name}, a stream of bytes, can't hold: write to a stream with content records, or give a map that handles tombstones`
      )
    }
    return value
  }
}

/**
 * Rejects data that a map returned as it was read, if the target would take it for something else.
 *
 * @throws {InvalidArgumentError} with the remedy
 */
export function checkMapped (
  data: BlockData,
  block: StreamBlock,
  { settings: source }: Described,
  { settings: target }: Described
): void {
  const isRecord = source.content === 'records'
  if (isRecord === (target.content === 'records') || !ArrayBuffer.isView(data)) {
    return
  }
  const { buffer, byteOffset, byteLength } = block.data
  if (data.buffer === buffer && data.byteOffset === byteOffset && data.byteLength === byteLength) {
    throw new InvalidArgumentError(
      isRecord
        ? `the map returned a record of ${source.name} in its encoded form, and ${target.name} is a stream of bytes: return block.record().value`
        : `the map returned the bytes of a block, and ${target.name} is a stream of records: return { value: block.data }`
    )
  }
}
