import { decodeMessage, encodeMessage, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface PipelineCheckpoint {
  run: Uint8Array
  peer: string
  source: Uint8Array
  upTo: bigint
  last: bigint
  targetEnd: bigint
  runs: number
  released: boolean
  target: Uint8Array
  begun: bigint
  doubted: boolean
  signature: Uint8Array
  erasedTo: bigint
  openErasures: number
}

export namespace PipelineCheckpoint {
  let _codec: Codec<PipelineCheckpoint>

  export const codec = (): Codec<PipelineCheckpoint> => {
    if (_codec == null) {
      _codec = message<PipelineCheckpoint>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.run != null && obj.run.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.run)
        }

        if ((obj.peer != null && obj.peer !== '')) {
          w.uint32(18)
          w.string(obj.peer)
        }

        if ((obj.source != null && obj.source.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.source)
        }

        if ((obj.upTo != null && obj.upTo !== 0n)) {
          w.uint32(32)
          obj.upTo < 0x100000000n ? w.uint64Number(Number(obj.upTo)) : w.uint64(obj.upTo)
        }

        if ((obj.last != null && obj.last !== 0n)) {
          w.uint32(40)
          obj.last < 0x100000000n ? w.uint64Number(Number(obj.last)) : w.uint64(obj.last)
        }

        if ((obj.targetEnd != null && obj.targetEnd !== 0n)) {
          w.uint32(48)
          obj.targetEnd < 0x100000000n ? w.uint64Number(Number(obj.targetEnd)) : w.uint64(obj.targetEnd)
        }

        if ((obj.runs != null && obj.runs !== 0)) {
          w.uint32(56)
          w.uint32(obj.runs)
        }

        if ((obj.released != null && obj.released !== false)) {
          w.uint32(64)
          w.bool(obj.released)
        }

        if ((obj.target != null && obj.target.byteLength > 0)) {
          w.uint32(74)
          w.bytes(obj.target)
        }

        if ((obj.begun != null && obj.begun !== 0n)) {
          w.uint32(80)
          obj.begun < 0x100000000n ? w.uint64Number(Number(obj.begun)) : w.uint64(obj.begun)
        }

        if ((obj.doubted != null && obj.doubted !== false)) {
          w.uint32(88)
          w.bool(obj.doubted)
        }

        if ((obj.signature != null && obj.signature.byteLength > 0)) {
          w.uint32(98)
          w.bytes(obj.signature)
        }

        if ((obj.erasedTo != null && obj.erasedTo !== 0n)) {
          w.uint32(104)
          obj.erasedTo < 0x100000000n ? w.uint64Number(Number(obj.erasedTo)) : w.uint64(obj.erasedTo)
        }

        if ((obj.openErasures != null && obj.openErasures !== 0)) {
          w.uint32(112)
          w.uint32(obj.openErasures)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          run: NO_BYTES,
          peer: '',
          source: NO_BYTES,
          upTo: 0n,
          last: 0n,
          targetEnd: 0n,
          runs: 0,
          released: false,
          target: NO_BYTES,
          begun: 0n,
          doubted: false,
          signature: NO_BYTES,
          erasedTo: 0n,
          openErasures: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.run = reader.bytes()
              break
            }
            case 2: {
              obj.peer = reader.string()
              break
            }
            case 3: {
              obj.source = reader.bytes()
              break
            }
            case 4: {
              obj.upTo = reader.uint64()
              break
            }
            case 5: {
              obj.last = reader.uint64()
              break
            }
            case 6: {
              obj.targetEnd = reader.uint64()
              break
            }
            case 7: {
              obj.runs = reader.uint32()
              break
            }
            case 8: {
              obj.released = reader.bool()
              break
            }
            case 9: {
              obj.target = reader.bytes()
              break
            }
            case 10: {
              obj.begun = reader.uint64()
              break
            }
            case 11: {
              obj.doubted = reader.bool()
              break
            }
            case 12: {
              obj.signature = reader.bytes()
              break
            }
            case 13: {
              obj.erasedTo = reader.uint64()
              break
            }
            case 14: {
              obj.openErasures = reader.uint32()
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

  export function encode (obj: Partial<PipelineCheckpoint>): Uint8Array {
    return encodeMessage(obj, PipelineCheckpoint.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<PipelineCheckpoint>): PipelineCheckpoint {
    return decodeMessage(buf, PipelineCheckpoint.codec(), opts)
  }
}
