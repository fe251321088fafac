import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface OpenRequest {
  segmentId: Uint8Array
  openProof?: OpenProof
}

export namespace OpenRequest {
  let _codec: Codec<OpenRequest>

  export const codec = (): Codec<OpenRequest> => {
    if (_codec == null) {
      _codec = message<OpenRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.segmentId)
        }

        if (obj.openProof != null) {
          w.uint32(18)
          OpenProof.codec().encode(obj.openProof, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          segmentId: NO_BYTES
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
              obj.openProof = OpenProof.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.openProof
              })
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

  export function encode (obj: Partial<OpenRequest>): Uint8Array {
    return encodeMessage(obj, OpenRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<OpenRequest>): OpenRequest {
    return decodeMessage(buf, OpenRequest.codec(), opts)
  }
}

export interface OpenProof {
  genesis: Uint8Array
  sealFrame: Uint8Array
  certificate: Uint8Array
  producersFrames: Uint8Array[]
  lastData: Uint8Array
  lastDataSegment: Uint8Array
}

export namespace OpenProof {
  let _codec: Codec<OpenProof>

  export const codec = (): Codec<OpenProof> => {
    if (_codec == null) {
      _codec = message<OpenProof>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.genesis != null && obj.genesis.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.genesis)
        }

        if ((obj.sealFrame != null && obj.sealFrame.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.sealFrame)
        }

        if ((obj.certificate != null && obj.certificate.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.certificate)
        }

        if (obj.producersFrames != null && obj.producersFrames.length > 0) {
          for (const value of obj.producersFrames) {
            w.uint32(34)
            w.bytes(value)
          }
        }

        if ((obj.lastData != null && obj.lastData.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.lastData)
        }

        if ((obj.lastDataSegment != null && obj.lastDataSegment.byteLength > 0)) {
          w.uint32(50)
          w.bytes(obj.lastDataSegment)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          genesis: NO_BYTES,
          sealFrame: NO_BYTES,
          certificate: NO_BYTES,
          producersFrames: [],
          lastData: NO_BYTES,
          lastDataSegment: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.genesis = reader.bytes()
              break
            }
            case 2: {
              obj.sealFrame = reader.bytes()
              break
            }
            case 3: {
              obj.certificate = reader.bytes()
              break
            }
            case 4: {
              if (opts.limits?.producersFrames != null && obj.producersFrames.length === opts.limits.producersFrames) {
                throw new MaxLengthError('Decode error - repeated field "producersFrames" had too many elements')
              }

              obj.producersFrames.push(reader.bytes())
              break
            }
            case 5: {
              obj.lastData = reader.bytes()
              break
            }
            case 6: {
              obj.lastDataSegment = reader.bytes()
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

  export function encode (obj: Partial<OpenProof>): Uint8Array {
    return encodeMessage(obj, OpenProof.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<OpenProof>): OpenProof {
    return decodeMessage(buf, OpenProof.codec(), opts)
  }
}

export interface OpenAnswer {
  opened: boolean
  failure: Uint8Array
}

export namespace OpenAnswer {
  let _codec: Codec<OpenAnswer>

  export const codec = (): Codec<OpenAnswer> => {
    if (_codec == null) {
      _codec = message<OpenAnswer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.opened != null && obj.opened !== false)) {
          w.uint32(8)
          w.bool(obj.opened)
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
          opened: false,
          failure: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.opened = reader.bool()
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

  export function encode (obj: Partial<OpenAnswer>): Uint8Array {
    return encodeMessage(obj, OpenAnswer.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<OpenAnswer>): OpenAnswer {
    return decodeMessage(buf, OpenAnswer.codec(), opts)
  }
}
