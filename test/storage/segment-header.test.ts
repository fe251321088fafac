import { expect } from 'chai'
import { decodeSegmentHeader, encodeSegmentHeader } from '../../src/storage/segments/segment-header.js'
import { segmentHeader } from './frames.js'

describe("the header of a segment's file", () => {
  it('names a pre-release build as the cause of format version 1', () => {
    const bytes = Buffer.from(encodeSegmentHeader(segmentHeader()))
    bytes.writeUInt32LE(1, 4)
    expect(() => decodeSegmentHeader(bytes, 'the file')).to.throw('pre-release build')
  })
})
