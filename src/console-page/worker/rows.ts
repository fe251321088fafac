/** What the page shows of a block. */
import { bytesEqual, fromText, toHex } from '../../chain/index.js'
import { VerifiedBatch } from '../../client/read/stream-record.js'
import { preview } from '../value.js'
import type { Search } from '../view/address.js'
import type { RecordHeader, RecordParts } from '../../chain/index.js'
import type { ReadBatch } from '../../client/read/survivor-batch.js'
import type { StreamRecord } from '../../client/read/stream-record.js'
import type { BlockDetail, BlockRow, Mark } from '../messages.js'

/** bytes of a value that are shown unless the user asks for more */
const VALUE_BYTES = 16 * 1024
/** the number of a record's headers that its row shows */
const LISTED_HEADERS = 8
const NOTHING = new Uint8Array(0)

export function rowOf (block: StreamRecord, isRecord: boolean, mark: Mark): BlockRow {
  const { key, value, headers = [] } = contentOf(block, isRecord)
  // Ids and signatures would push the writer's own headers out of the row.
  const own = headers.filter(({ name }) => !name.startsWith('catenary-'))
  const listed = own.slice(0, LISTED_HEADERS).map(({ name, value }) => `${name}: ${preview(value ?? NOTHING)}`)

  return {
    partition: block.partition,
    height: block.height,
    timestamp: block.timestamp,
    key: key == null ? undefined : preview(key),
    headerPreview: preview(new TextEncoder().encode(listed.join(', '))),
    preview: preview(value ?? NOTHING),
    bytes: value?.length ?? 0,
    absent: absenceOf(block, value),
    token: block.token,
    mark
  }
}

/** @param isWhole - include all of the value, however long */
export function detailOf (block: StreamRecord, isRecord: boolean, mark: Mark, isWhole: boolean): BlockDetail {
  const { key, value = NOTHING, headers = [] } = contentOf(block, isRecord)

  return {
    ...rowOf(block, isRecord, mark),
    key: key == null ? undefined : preview(key, VALUE_BYTES),
    // a copy, because the data aliases a frame of up to 1 MiB
    value: value.slice(0, isWhole ? undefined : VALUE_BYTES),
    headers: headers.map(({ name, value }) => [name, preview(value ?? NOTHING, VALUE_BYTES)]),
    author: block.author,
    producer: toHex(block.producer),
    sequence: block.sequence,
    previous: toHex(block.prevHash)
  }
}

/** Parses the header of a search, whose value is optional. */
export function searchedHeaderOf ({ header }: Search): RecordHeader {
  const [name = '', ...rest] = header.split('=')

  return { name, value: rest.length === 0 ? undefined : fromText(rest.join('=')) }
}

/** Returns a function that selects blocks by a header, and by the text in their key and their value in any case. */
export function matcher (search: Search, isRecord: boolean): (block: StreamRecord) => boolean {
  const { key, header, text } = search
  const wantedKey = key.toLowerCase()
  const wantedText = text.toLowerCase()
  if (wantedKey === '' && header === '' && wantedText === '') {
    return () => true
  }
  const decoder = new TextDecoder()
  const has = (data: Uint8Array | undefined, wanted: string): boolean =>
    wanted === '' || (data != null && decoder.decode(data).toLowerCase().includes(wanted))
  const wanted = searchedHeaderOf(search)
  const isWanted = ({ name, value }: RecordHeader): boolean =>
    name === wanted.name && (wanted.value == null || (value != null && bytesEqual(value, wanted.value)))

  return block => {
    const { key, headers = [], value } = contentOf(block, isRecord)

    return has(key, wantedKey) && (header === '' || headers.some(isWanted)) && has(value, wantedText)
  }
}

/** Yields the data blocks of a batch, including those whose data was erased. */
export function blocksOf (batch: ReadBatch): Iterable<StreamRecord> {
  return (batch instanceof VerifiedBatch ? new VerifiedBatch({ ...batch, withErased: true }) : batch).records()
}

function contentOf (block: StreamRecord, isRecord: boolean): Partial<RecordParts> {
  if (block.isErased) {
    return {}
  }

  return isRecord ? block.parts() : { value: block.data }
}

function absenceOf ({ isErased }: StreamRecord, value: Uint8Array | null | undefined): BlockRow['absent'] {
  if (isErased) {
    return 'erased'
  }

  return value == null ? 'tombstone' : undefined
}
