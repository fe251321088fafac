import { decodeMessage, encodeMessage, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface ReadRequest {
  streamId: Uint8Array
  segmentId: Uint8Array
  from: number
  position: bigint
  blockHash: Uint8Array
  until?: bigint
  limit: bigint
  waitMs: bigint
  forever: boolean
  fresh: boolean
  anchors: boolean
}

export namespace ReadRequest {
  let _codec: Codec<ReadRequest>

  export const codec = (): Codec<ReadRequest> => {
    if (_codec == null) {
      _codec = message<ReadRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.segmentId)
        }

        if ((obj.from != null && obj.from !== 0)) {
          w.uint32(24)
          w.uint32(obj.from)
        }

        if ((obj.position != null && obj.position !== 0n)) {
          w.uint32(32)
          obj.position < 0x100000000n ? w.uint64Number(Number(obj.position)) : w.uint64(obj.position)
        }

        if ((obj.blockHash != null && obj.blockHash.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.blockHash)
        }

        if (obj.until != null) {
          w.uint32(48)
          obj.until < 0x100000000n ? w.uint64Number(Number(obj.until)) : w.uint64(obj.until)
        }

        if ((obj.limit != null && obj.limit !== 0n)) {
          w.uint32(56)
          obj.limit < 0x100000000n ? w.uint64Number(Number(obj.limit)) : w.uint64(obj.limit)
        }

        if ((obj.waitMs != null && obj.waitMs !== 0n)) {
          w.uint32(64)
          obj.waitMs < 0x100000000n ? w.uint64Number(Number(obj.waitMs)) : w.uint64(obj.waitMs)
        }

        if ((obj.forever != null && obj.forever !== false)) {
          w.uint32(72)
          w.bool(obj.forever)
        }

        if ((obj.fresh != null && obj.fresh !== false)) {
          w.uint32(80)
          w.bool(obj.fresh)
        }

        if ((obj.anchors != null && obj.anchors !== false)) {
          w.uint32(88)
          w.bool(obj.anchors)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          segmentId: NO_BYTES,
          from: 0,
          position: 0n,
          blockHash: NO_BYTES,
          limit: 0n,
          waitMs: 0n,
          forever: false,
          fresh: false,
          anchors: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.streamId = reader.bytes()
              break
            }
            case 2: {
              obj.segmentId = reader.bytes()
              break
            }
            case 3: {
              obj.from = reader.uint32()
              break
            }
            case 4: {
              obj.position = reader.uint64()
              break
            }
            case 5: {
              obj.blockHash = reader.bytes()
              break
            }
            case 6: {
              obj.until = reader.uint64()
              break
            }
            case 7: {
              obj.limit = reader.uint64()
              break
            }
            case 8: {
              obj.waitMs = reader.uint64()
              break
            }
            case 9: {
              obj.forever = reader.bool()
              break
            }
            case 10: {
              obj.fresh = reader.bool()
              break
            }
            case 11: {
              obj.anchors = reader.bool()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadRequest>): Uint8Array {
    return encodeMessage(obj, ReadRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadRequest>): ReadRequest {
    return decodeMessage(buf, ReadRequest.codec(), opts)
  }
}

export interface ReadCredit {
  bytes: bigint
}

export namespace ReadCredit {
  let _codec: Codec<ReadCredit>

  export const codec = (): Codec<ReadCredit> => {
    if (_codec == null) {
      _codec = message<ReadCredit>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.bytes != null && obj.bytes !== 0n)) {
          w.uint32(8)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          bytes: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.bytes = reader.uint64()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadCredit>): Uint8Array {
    return encodeMessage(obj, ReadCredit.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadCredit>): ReadCredit {
    return decodeMessage(buf, ReadCredit.codec(), opts)
  }
}

export interface ReadAnswer {
  segment?: ReadSegment
  tail?: ReadTail
  end?: ReadEnd
  commitEnd: bigint
  hashes: Uint8Array
  anchor?: ReadAnchor
  frames: Uint8Array
  failure: Uint8Array
}

export namespace ReadAnswer {
  let _codec: Codec<ReadAnswer>

  export const codec = (): Codec<ReadAnswer> => {
    if (_codec == null) {
      _codec = message<ReadAnswer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.segment != null) {
          w.uint32(10)
          ReadSegment.codec().encode(obj.segment, w)
        }

        if (obj.tail != null) {
          w.uint32(18)
          ReadTail.codec().encode(obj.tail, w)
        }

        if (obj.end != null) {
          w.uint32(26)
          ReadEnd.codec().encode(obj.end, w)
        }

        if ((obj.commitEnd != null && obj.commitEnd !== 0n)) {
          w.uint32(32)
          obj.commitEnd < 0x100000000n ? w.uint64Number(Number(obj.commitEnd)) : w.uint64(obj.commitEnd)
        }

        if ((obj.hashes != null && obj.hashes.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.hashes)
        }

        if (obj.anchor != null) {
          w.uint32(50)
          ReadAnchor.codec().encode(obj.anchor, w)
        }

        if ((obj.frames != null && obj.frames.byteLength > 0)) {
          w.uint32(114)
          w.bytes(obj.frames)
        }

        if ((obj.failure != null && obj.failure.byteLength > 0)) {
          w.uint32(122)
          w.bytes(obj.failure)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          commitEnd: 0n,
          hashes: NO_BYTES,
          frames: NO_BYTES,
          failure: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.segment = ReadSegment.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.segment
              })
              break
            }
            case 2: {
              obj.tail = ReadTail.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.tail
              })
              break
            }
            case 3: {
              obj.end = ReadEnd.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.end
              })
              break
            }
            case 4: {
              obj.commitEnd = reader.uint64()
              break
            }
            case 5: {
              obj.hashes = reader.bytes()
              break
            }
            case 6: {
              obj.anchor = ReadAnchor.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.anchor
              })
              break
            }
            case 14: {
              obj.frames = reader.bytes()
              break
            }
            case 15: {
              obj.failure = reader.bytes()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadAnswer>): Uint8Array {
    return encodeMessage(obj, ReadAnswer.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadAnswer>): ReadAnswer {
    return decodeMessage(buf, ReadAnswer.codec(), opts)
  }
}

export interface ReadSegment {
  segmentId: Uint8Array
  number: bigint
  descriptor: Uint8Array
  height: bigint
  commitEnd: bigint
  certificate: Uint8Array
}

export namespace ReadSegment {
  let _codec: Codec<ReadSegment>

  export const codec = (): Codec<ReadSegment> => {
    if (_codec == null) {
      _codec = message<ReadSegment>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.segmentId)
        }

        if ((obj.number != null && obj.number !== 0n)) {
          w.uint32(16)
          obj.number < 0x100000000n ? w.uint64Number(Number(obj.number)) : w.uint64(obj.number)
        }

        if ((obj.descriptor != null && obj.descriptor.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.descriptor)
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(32)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if ((obj.commitEnd != null && obj.commitEnd !== 0n)) {
          w.uint32(40)
          obj.commitEnd < 0x100000000n ? w.uint64Number(Number(obj.commitEnd)) : w.uint64(obj.commitEnd)
        }

        if ((obj.certificate != null && obj.certificate.byteLength > 0)) {
          w.uint32(50)
          w.bytes(obj.certificate)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          segmentId: NO_BYTES,
          number: 0n,
          descriptor: NO_BYTES,
          height: 0n,
          commitEnd: 0n,
          certificate: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.segmentId = reader.bytes()
              break
            }
            case 2: {
              obj.number = reader.uint64()
              break
            }
            case 3: {
              obj.descriptor = reader.bytes()
              break
            }
            case 4: {
              obj.height = reader.uint64()
              break
            }
            case 5: {
              obj.commitEnd = reader.uint64()
              break
            }
            case 6: {
              obj.certificate = reader.bytes()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadSegment>): Uint8Array {
    return encodeMessage(obj, ReadSegment.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadSegment>): ReadSegment {
    return decodeMessage(buf, ReadSegment.codec(), opts)
  }
}

export interface ReadAnchor {
  blocks: Uint8Array
  path: Uint8Array
}

export namespace ReadAnchor {
  let _codec: Codec<ReadAnchor>

  export const codec = (): Codec<ReadAnchor> => {
    if (_codec == null) {
      _codec = message<ReadAnchor>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.blocks != null && obj.blocks.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.blocks)
        }

        if ((obj.path != null && obj.path.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.path)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          blocks: NO_BYTES,
          path: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.blocks = reader.bytes()
              break
            }
            case 2: {
              obj.path = reader.bytes()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadAnchor>): Uint8Array {
    return encodeMessage(obj, ReadAnchor.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadAnchor>): ReadAnchor {
    return decodeMessage(buf, ReadAnchor.codec(), opts)
  }
}

export interface ReadTail {
  commitEnd: bigint
}

export namespace ReadTail {
  let _codec: Codec<ReadTail>

  export const codec = (): Codec<ReadTail> => {
    if (_codec == null) {
      _codec = message<ReadTail>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.commitEnd != null && obj.commitEnd !== 0n)) {
          w.uint32(8)
          obj.commitEnd < 0x100000000n ? w.uint64Number(Number(obj.commitEnd)) : w.uint64(obj.commitEnd)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          commitEnd: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.commitEnd = reader.uint64()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadTail>): Uint8Array {
    return encodeMessage(obj, ReadTail.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadTail>): ReadTail {
    return decodeMessage(buf, ReadTail.codec(), opts)
  }
}

export interface ReadEnd {
  reason: number
}

export namespace ReadEnd {
  let _codec: Codec<ReadEnd>

  export const codec = (): Codec<ReadEnd> => {
    if (_codec == null) {
      _codec = message<ReadEnd>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.reason != null && obj.reason !== 0)) {
          w.uint32(8)
          w.uint32(obj.reason)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          reason: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.reason = reader.uint32()
              break
            }
            default: {
              reader.skipType(tag & 7)
              break
            }
          }
        }

        return obj
      }, () => { throw new Error('No streaming decoder') })
    }

    return _codec
  }

  export function encode (obj: Partial<ReadEnd>): Uint8Array {
    return encodeMessage(obj, ReadEnd.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ReadEnd>): ReadEnd {
    return decodeMessage(buf, ReadEnd.codec(), opts)
  }
}
