/** A whole record as a JSON object, with its position, its key and its headers. */
import { isJson } from '../../../base/json/json-scanner.js'
import { bytesJsonOf, recordFieldsOf } from '../../../chain/records/record-json.js'
import { headersOfRecord, keyOfRecord, timeOfRecord } from '../../../chain/records/records.js'
import type { Settings } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

/** The headers of a stored record become bytes whenever their text has this many characters. */
const TEXT_LENGTH_MAX = 64 * 1024
const CLOSE = Buffer.from('}')

export function bufferOf (bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Returns the parts of a record's envelope. A value that is JSON keeps its bytes. */
export function encodeEnvelope (record: StreamRecord, { content }: Pick<Settings, 'content'>): Uint8Array[] {
  const { height, token, timestamp, data, valueBytes: value } = record
  const isRecord = content === 'records'
  const own = isRecord ? { key: keyOfRecord(data), time: timeOfRecord(data) } : {}
  const { headers: _, ...fields } = recordFieldsOf({ height, token, timestamp }, { ...own, headers: [] })
  const parts: Uint8Array[] = []
  let text = `${JSON.stringify(fields).slice(0, -1)},"headers":[`
  if (isRecord) {
    let separator = ''
    for (const header of headersOfRecord(data)) {
      text += separator + JSON.stringify([header.name, header.value == null ? null : bytesJsonOf(header.value)])
      separator = ','
      if (text.length >= TEXT_LENGTH_MAX) {
        parts.push(Buffer.from(text))
        text = ''
      }
    }
  }
  if (value == null) {
    parts.push(Buffer.from(`${text}],"tombstone":true}`))
  } else if (isJson(value)) {
    parts.push(Buffer.from(`${text}],"json":`), value, CLOSE)
  } else {
    parts.push(Buffer.from(`${text}],"value":`), Buffer.from(JSON.stringify(bytesJsonOf(value))), CLOSE)
  }

  return parts
}
