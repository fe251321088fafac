import { expect } from 'chai'
import { decodeRecord, isPlainRecord } from '../../src/chain/records/records.js'

function decodesAsPlain (record: Uint8Array): boolean {
  try {
    const { key, headers, value } = decodeRecord(record)
    return headers.length === 0 && value != null && (key?.length ?? 0) < 127
  } catch {
    return false
  }
}

describe('the quick check of a record', () => {
  it('accepts exactly what decodes to a value with a short key and no headers, whatever follows it', () => {
    for (const start of [[0], [1], [2, 9, 9, 9, 9, 9, 9], [3, 9, 9, 9, 9, 9, 9], [4]]) {
      for (const key of [[0], [1], [2, 7], [127, ...Buffer.alloc(126)], [128, 1, ...Buffer.alloc(127)]]) {
        for (const rest of [[0, 5], [1, 0, 0, 5]]) {
          const bytes = Uint8Array.of(0xff, ...start, ...key, ...rest)
          for (let length = Math.max(0, bytes.length - 12); length < bytes.length; length++) {
            const record = bytes.subarray(1, 1 + length)
            expect(isPlainRecord(bytes, 1, length), record.join()).to.equal(decodesAsPlain(record))
          }
        }
      }
    }
  })
})
