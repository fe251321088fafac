import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface LookupRequest {
  name: string
  streamId: Uint8Array
  segmentId: Uint8Array
  fromNumber?: bigint
  limit: number
  sealsFrom?: bigint
  certify?: bigint
  confirmName: boolean
}

export namespace LookupRequest {
  let _codec: Codec<LookupRequest>

  export const codec = (): Codec<LookupRequest> => {
    if (_codec == null) {
      _codec = message<LookupRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.streamId)
        }

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.segmentId)
        }

        if (obj.fromNumber != null) {
          w.uint32(32)
          obj.fromNumber < 0x100000000n ? w.uint64Number(Number(obj.fromNumber)) : w.uint64(obj.fromNumber)
        }

        if ((obj.limit != null && obj.limit !== 0)) {
          w.uint32(40)
          w.uint32(obj.limit)
        }

        if (obj.sealsFrom != null) {
          w.uint32(48)
          obj.sealsFrom < 0x100000000n ? w.uint64Number(Number(obj.sealsFrom)) : w.uint64(obj.sealsFrom)
        }

        if (obj.certify != null) {
          w.uint32(56)
          obj.certify < 0x100000000n ? w.uint64Number(Number(obj.certify)) : w.uint64(obj.certify)
        }

        if ((obj.confirmName != null && obj.confirmName !== false)) {
          w.uint32(64)
          w.bool(obj.confirmName)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          streamId: NO_BYTES,
          segmentId: NO_BYTES,
          limit: 0,
          confirmName: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.name = reader.string()
              break
            }
            case 2: {
              obj.streamId = reader.bytes()
              break
            }
            case 3: {
              obj.segmentId = reader.bytes()
              break
            }
            case 4: {
              obj.fromNumber = reader.uint64()
              break
            }
            case 5: {
              obj.limit = reader.uint32()
              break
            }
            case 6: {
              obj.sealsFrom = reader.uint64()
              break
            }
            case 7: {
              obj.certify = reader.uint64()
              break
            }
            case 8: {
              obj.confirmName = reader.bool()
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

  export function encode (obj: Partial<LookupRequest>): Uint8Array {
    return encodeMessage(obj, LookupRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<LookupRequest>): LookupRequest {
    return decodeMessage(buf, LookupRequest.codec(), opts)
  }
}

export interface LookupAnswer {
  streamId: Uint8Array
  name: string
  genesis: Uint8Array
  segments: SegmentInfo[]
  tail?: SegmentInfo
  master: string
  epoch: bigint
  locked: boolean
  peers: PeerAddresses[]
  descriptor: Uint8Array
  seals: SegmentSeal[]
  lists?: StreamLists
  membersAsOf: bigint
  receipt: Uint8Array
  path: Uint8Array
  clusterId: Uint8Array
  namedId: Uint8Array
  failure: Uint8Array
}

export namespace LookupAnswer {
  let _codec: Codec<LookupAnswer>

  export const codec = (): Codec<LookupAnswer> => {
    if (_codec == null) {
      _codec = message<LookupAnswer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(18)
          w.string(obj.name)
        }

        if ((obj.genesis != null && obj.genesis.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.genesis)
        }

        if (obj.segments != null && obj.segments.length > 0) {
          for (const value of obj.segments) {
            w.uint32(34)
            SegmentInfo.codec().encode(value, w)
          }
        }

        if (obj.tail != null) {
          w.uint32(42)
          SegmentInfo.codec().encode(obj.tail, w)
        }

        if ((obj.master != null && obj.master !== '')) {
          w.uint32(50)
          w.string(obj.master)
        }

        if ((obj.epoch != null && obj.epoch !== 0n)) {
          w.uint32(56)
          obj.epoch < 0x100000000n ? w.uint64Number(Number(obj.epoch)) : w.uint64(obj.epoch)
        }

        if ((obj.locked != null && obj.locked !== false)) {
          w.uint32(64)
          w.bool(obj.locked)
        }

        if (obj.peers != null && obj.peers.length > 0) {
          for (const value of obj.peers) {
            w.uint32(74)
            PeerAddresses.codec().encode(value, w)
          }
        }

        if ((obj.descriptor != null && obj.descriptor.byteLength > 0)) {
          w.uint32(82)
          w.bytes(obj.descriptor)
        }

        if (obj.seals != null && obj.seals.length > 0) {
          for (const value of obj.seals) {
            w.uint32(90)
            SegmentSeal.codec().encode(value, w)
          }
        }

        if (obj.lists != null) {
          w.uint32(98)
          StreamLists.codec().encode(obj.lists, w)
        }

        if ((obj.membersAsOf != null && obj.membersAsOf !== 0n)) {
          w.uint32(104)
          obj.membersAsOf < 0x100000000n ? w.uint64Number(Number(obj.membersAsOf)) : w.uint64(obj.membersAsOf)
        }

        if ((obj.receipt != null && obj.receipt.byteLength > 0)) {
          w.uint32(114)
          w.bytes(obj.receipt)
        }

        if ((obj.path != null && obj.path.byteLength > 0)) {
          w.uint32(130)
          w.bytes(obj.path)
        }

        if ((obj.clusterId != null && obj.clusterId.byteLength > 0)) {
          w.uint32(138)
          w.bytes(obj.clusterId)
        }

        if ((obj.namedId != null && obj.namedId.byteLength > 0)) {
          w.uint32(146)
          w.bytes(obj.namedId)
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
          streamId: NO_BYTES,
          name: '',
          genesis: NO_BYTES,
          segments: [],
          master: '',
          epoch: 0n,
          locked: false,
          peers: [],
          descriptor: NO_BYTES,
          seals: [],
          membersAsOf: 0n,
          receipt: NO_BYTES,
          path: NO_BYTES,
          clusterId: NO_BYTES,
          namedId: NO_BYTES,
          failure: NO_BYTES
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
              obj.name = reader.string()
              break
            }
            case 3: {
              obj.genesis = reader.bytes()
              break
            }
            case 4: {
              if (opts.limits?.segments != null && obj.segments.length === opts.limits.segments) {
                throw new MaxLengthError('Decode error - repeated field "segments" had too many elements')
              }

              obj.segments.push(SegmentInfo.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.segments$
              }))
              break
            }
            case 5: {
              obj.tail = SegmentInfo.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.tail
              })
              break
            }
            case 6: {
              obj.master = reader.string()
              break
            }
            case 7: {
              obj.epoch = reader.uint64()
              break
            }
            case 8: {
              obj.locked = reader.bool()
              break
            }
            case 9: {
              if (opts.limits?.peers != null && obj.peers.length === opts.limits.peers) {
                throw new MaxLengthError('Decode error - repeated field "peers" had too many elements')
              }

              obj.peers.push(PeerAddresses.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.peers$
              }))
              break
            }
            case 10: {
              obj.descriptor = reader.bytes()
              break
            }
            case 11: {
              if (opts.limits?.seals != null && obj.seals.length === opts.limits.seals) {
                throw new MaxLengthError('Decode error - repeated field "seals" had too many elements')
              }

              obj.seals.push(SegmentSeal.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.seals$
              }))
              break
            }
            case 12: {
              obj.lists = StreamLists.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.lists
              })
              break
            }
            case 13: {
              obj.membersAsOf = reader.uint64()
              break
            }
            case 14: {
              obj.receipt = reader.bytes()
              break
            }
            case 16: {
              obj.path = reader.bytes()
              break
            }
            case 17: {
              obj.clusterId = reader.bytes()
              break
            }
            case 18: {
              obj.namedId = reader.bytes()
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

  export function encode (obj: Partial<LookupAnswer>): Uint8Array {
    return encodeMessage(obj, LookupAnswer.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<LookupAnswer>): LookupAnswer {
    return decodeMessage(buf, LookupAnswer.codec(), opts)
  }
}

export interface StreamLists {
  writers: string[]
  readers: string[]
  admins: string[]
}

export namespace StreamLists {
  let _codec: Codec<StreamLists>

  export const codec = (): Codec<StreamLists> => {
    if (_codec == null) {
      _codec = message<StreamLists>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.writers != null && obj.writers.length > 0) {
          for (const value of obj.writers) {
            w.uint32(10)
            w.string(value)
          }
        }

        if (obj.readers != null && obj.readers.length > 0) {
          for (const value of obj.readers) {
            w.uint32(18)
            w.string(value)
          }
        }

        if (obj.admins != null && obj.admins.length > 0) {
          for (const value of obj.admins) {
            w.uint32(26)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          writers: [],
          readers: [],
          admins: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.writers != null && obj.writers.length === opts.limits.writers) {
                throw new MaxLengthError('Decode error - repeated field "writers" had too many elements')
              }

              obj.writers.push(reader.string())
              break
            }
            case 2: {
              if (opts.limits?.readers != null && obj.readers.length === opts.limits.readers) {
                throw new MaxLengthError('Decode error - repeated field "readers" had too many elements')
              }

              obj.readers.push(reader.string())
              break
            }
            case 3: {
              if (opts.limits?.admins != null && obj.admins.length === opts.limits.admins) {
                throw new MaxLengthError('Decode error - repeated field "admins" had too many elements')
              }

              obj.admins.push(reader.string())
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

  export function encode (obj: Partial<StreamLists>): Uint8Array {
    return encodeMessage(obj, StreamLists.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamLists>): StreamLists {
    return decodeMessage(buf, StreamLists.codec(), opts)
  }
}

export interface SegmentSeal {
  frame: Uint8Array
  certificate: Uint8Array
}

export namespace SegmentSeal {
  let _codec: Codec<SegmentSeal>

  export const codec = (): Codec<SegmentSeal> => {
    if (_codec == null) {
      _codec = message<SegmentSeal>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.frame != null && obj.frame.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.frame)
        }

        if ((obj.certificate != null && obj.certificate.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.certificate)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          frame: NO_BYTES,
          certificate: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.frame = reader.bytes()
              break
            }
            case 2: {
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

  export function encode (obj: Partial<SegmentSeal>): Uint8Array {
    return encodeMessage(obj, SegmentSeal.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SegmentSeal>): SegmentSeal {
    return decodeMessage(buf, SegmentSeal.codec(), opts)
  }
}

export interface SegmentInfo {
  segmentId: Uint8Array
  number: bigint
  baseHeight: bigint
  baseTimestamp: bigint
  shards: ShardInfo[]
  sealed: boolean
  bytes?: bigint
}

export namespace SegmentInfo {
  let _codec: Codec<SegmentInfo>

  export const codec = (): Codec<SegmentInfo> => {
    if (_codec == null) {
      _codec = message<SegmentInfo>((obj, w, opts = {}) => {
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

        if ((obj.baseHeight != null && obj.baseHeight !== 0n)) {
          w.uint32(24)
          obj.baseHeight < 0x100000000n ? w.uint64Number(Number(obj.baseHeight)) : w.uint64(obj.baseHeight)
        }

        if ((obj.baseTimestamp != null && obj.baseTimestamp !== 0n)) {
          w.uint32(32)
          obj.baseTimestamp < 0x100000000n ? w.uint64Number(Number(obj.baseTimestamp)) : w.uint64(obj.baseTimestamp)
        }

        if (obj.shards != null && obj.shards.length > 0) {
          for (const value of obj.shards) {
            w.uint32(42)
            ShardInfo.codec().encode(value, w)
          }
        }

        if ((obj.sealed != null && obj.sealed !== false)) {
          w.uint32(48)
          w.bool(obj.sealed)
        }

        if (obj.bytes != null) {
          w.uint32(56)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          segmentId: NO_BYTES,
          number: 0n,
          baseHeight: 0n,
          baseTimestamp: 0n,
          shards: [],
          sealed: false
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
              obj.baseHeight = reader.uint64()
              break
            }
            case 4: {
              obj.baseTimestamp = reader.uint64()
              break
            }
            case 5: {
              if (opts.limits?.shards != null && obj.shards.length === opts.limits.shards) {
                throw new MaxLengthError('Decode error - repeated field "shards" had too many elements')
              }

              obj.shards.push(ShardInfo.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.shards$
              }))
              break
            }
            case 6: {
              obj.sealed = reader.bool()
              break
            }
            case 7: {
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

  export function encode (obj: Partial<SegmentInfo>): Uint8Array {
    return encodeMessage(obj, SegmentInfo.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SegmentInfo>): SegmentInfo {
    return decodeMessage(buf, SegmentInfo.codec(), opts)
  }
}

export interface ShardInfo {
  peerId: string
  incarnation: Uint8Array
  zone: string
}

export namespace ShardInfo {
  let _codec: Codec<ShardInfo>

  export const codec = (): Codec<ShardInfo> => {
    if (_codec == null) {
      _codec = message<ShardInfo>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.incarnation != null && obj.incarnation.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.incarnation)
        }

        if ((obj.zone != null && obj.zone !== '')) {
          w.uint32(26)
          w.string(obj.zone)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          incarnation: NO_BYTES,
          zone: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
              break
            }
            case 2: {
              obj.incarnation = reader.bytes()
              break
            }
            case 3: {
              obj.zone = reader.string()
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

  export function encode (obj: Partial<ShardInfo>): Uint8Array {
    return encodeMessage(obj, ShardInfo.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ShardInfo>): ShardInfo {
    return decodeMessage(buf, ShardInfo.codec(), opts)
  }
}

export interface PeerAddresses {
  peerId: string
  addresses: string[]
}

export namespace PeerAddresses {
  let _codec: Codec<PeerAddresses>

  export const codec = (): Codec<PeerAddresses> => {
    if (_codec == null) {
      _codec = message<PeerAddresses>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if (obj.addresses != null && obj.addresses.length > 0) {
          for (const value of obj.addresses) {
            w.uint32(18)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          addresses: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
              break
            }
            case 2: {
              if (opts.limits?.addresses != null && obj.addresses.length === opts.limits.addresses) {
                throw new MaxLengthError('Decode error - repeated field "addresses" had too many elements')
              }

              obj.addresses.push(reader.string())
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

  export function encode (obj: Partial<PeerAddresses>): Uint8Array {
    return encodeMessage(obj, PeerAddresses.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<PeerAddresses>): PeerAddresses {
    return decodeMessage(buf, PeerAddresses.codec(), opts)
  }
}
