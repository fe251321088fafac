import { decodeRecord, toBase64 } from '../../chain/index.js'
import { UTF_8 } from '../../chain/records/block-text.js'

/** Returns a block's content for JSON. A field that isn't text is base64, and its name ends in `Base64`. */
export function contentOf (data: Uint8Array, isRecord: boolean): object {
  if (!isRecord) {
    return fieldOf('data', data)
  }
  const { key, headers, value, time } = decodeRecord(data)

  return {
    ...time == null ? {} : { recordTime: time },
    ...fieldOf('key', key),
    headers: headers.map(({ name, value }) => ({ name, ...fieldOf('value', value) })),
    ...fieldOf('value', value)
  }
}

function fieldOf (name: string, bytes: Uint8Array | undefined): object {
  try {
    return { [name]: bytes == null ? null : UTF_8.decode(bytes) }
  } catch {
    return { [`${name}Base64`]: toBase64(bytes!) }
  }
}
