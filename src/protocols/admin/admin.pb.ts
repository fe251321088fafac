import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface AdminRequest {
  createStream?: CreateStream
  listStreams: boolean
  lockStream: Uint8Array
  status: boolean
  scrub?: Scrub
  changeStream?: ChangeStream
  trimStream?: TrimStream
  listRemoved: boolean
  after: Uint8Array
  command: Uint8Array
  askHeld?: AskHeld
  attest?: Attest
  askAccess?: AskAccess
  present: Uint8Array
  catalogSnapshot?: CatalogSnapshotRequest
  askObstacles?: AskObstacles
  introduce?: Introduce
  listErasures?: ListErasures
  stateErased: Uint8Array
}

export namespace AdminRequest {
  let _codec: Codec<AdminRequest>

  export const codec = (): Codec<AdminRequest> => {
    if (_codec == null) {
      _codec = message<AdminRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.createStream != null) {
          w.uint32(10)
          CreateStream.codec().encode(obj.createStream, w)
        }

        if ((obj.listStreams != null && obj.listStreams !== false)) {
          w.uint32(16)
          w.bool(obj.listStreams)
        }

        if ((obj.lockStream != null && obj.lockStream.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.lockStream)
        }

        if ((obj.status != null && obj.status !== false)) {
          w.uint32(32)
          w.bool(obj.status)
        }

        if (obj.scrub != null) {
          w.uint32(42)
          Scrub.codec().encode(obj.scrub, w)
        }

        if (obj.changeStream != null) {
          w.uint32(50)
          ChangeStream.codec().encode(obj.changeStream, w)
        }

        if (obj.trimStream != null) {
          w.uint32(58)
          TrimStream.codec().encode(obj.trimStream, w)
        }

        if ((obj.listRemoved != null && obj.listRemoved !== false)) {
          w.uint32(64)
          w.bool(obj.listRemoved)
        }

        if ((obj.after != null && obj.after.byteLength > 0)) {
          w.uint32(74)
          w.bytes(obj.after)
        }

        if ((obj.command != null && obj.command.byteLength > 0)) {
          w.uint32(162)
          w.bytes(obj.command)
        }

        if (obj.askHeld != null) {
          w.uint32(242)
          AskHeld.codec().encode(obj.askHeld, w)
        }

        if (obj.attest != null) {
          w.uint32(250)
          Attest.codec().encode(obj.attest, w)
        }

        if (obj.askAccess != null) {
          w.uint32(170)
          AskAccess.codec().encode(obj.askAccess, w)
        }

        if ((obj.present != null && obj.present.byteLength > 0)) {
          w.uint32(178)
          w.bytes(obj.present)
        }

        if (obj.catalogSnapshot != null) {
          w.uint32(258)
          CatalogSnapshotRequest.codec().encode(obj.catalogSnapshot, w)
        }

        if (obj.askObstacles != null) {
          w.uint32(266)
          AskObstacles.codec().encode(obj.askObstacles, w)
        }

        if (obj.introduce != null) {
          w.uint32(274)
          Introduce.codec().encode(obj.introduce, w)
        }

        if (obj.listErasures != null) {
          w.uint32(282)
          ListErasures.codec().encode(obj.listErasures, w)
        }

        if ((obj.stateErased != null && obj.stateErased.byteLength > 0)) {
          w.uint32(290)
          w.bytes(obj.stateErased)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          listStreams: false,
          lockStream: NO_BYTES,
          status: false,
          listRemoved: false,
          after: NO_BYTES,
          command: NO_BYTES,
          present: NO_BYTES,
          stateErased: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.createStream = CreateStream.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.createStream
              })
              break
            }
            case 2: {
              obj.listStreams = reader.bool()
              break
            }
            case 3: {
              obj.lockStream = reader.bytes()
              break
            }
            case 4: {
              obj.status = reader.bool()
              break
            }
            case 5: {
              obj.scrub = Scrub.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.scrub
              })
              break
            }
            case 6: {
              obj.changeStream = ChangeStream.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.changeStream
              })
              break
            }
            case 7: {
              obj.trimStream = TrimStream.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.trimStream
              })
              break
            }
            case 8: {
              obj.listRemoved = reader.bool()
              break
            }
            case 9: {
              obj.after = reader.bytes()
              break
            }
            case 20: {
              obj.command = reader.bytes()
              break
            }
            case 30: {
              obj.askHeld = AskHeld.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.askHeld
              })
              break
            }
            case 31: {
              obj.attest = Attest.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.attest
              })
              break
            }
            case 21: {
              obj.askAccess = AskAccess.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.askAccess
              })
              break
            }
            case 22: {
              obj.present = reader.bytes()
              break
            }
            case 32: {
              obj.catalogSnapshot = CatalogSnapshotRequest.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.catalogSnapshot
              })
              break
            }
            case 33: {
              obj.askObstacles = AskObstacles.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.askObstacles
              })
              break
            }
            case 34: {
              obj.introduce = Introduce.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.introduce
              })
              break
            }
            case 35: {
              obj.listErasures = ListErasures.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.listErasures
              })
              break
            }
            case 36: {
              obj.stateErased = reader.bytes()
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

  export function encode (obj: Partial<AdminRequest>): Uint8Array {
    return encodeMessage(obj, AdminRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AdminRequest>): AdminRequest {
    return decodeMessage(buf, AdminRequest.codec(), opts)
  }
}

export interface Introduce {
  nodes: NodeAt[]
}

export namespace Introduce {
  let _codec: Codec<Introduce>

  export const codec = (): Codec<Introduce> => {
    if (_codec == null) {
      _codec = message<Introduce>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.nodes != null && obj.nodes.length > 0) {
          for (const value of obj.nodes) {
            w.uint32(10)
            NodeAt.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          nodes: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.nodes != null && obj.nodes.length === opts.limits.nodes) {
                throw new MaxLengthError('Decode error - repeated field "nodes" had too many elements')
              }

              obj.nodes.push(NodeAt.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodes$
              }))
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

  export function encode (obj: Partial<Introduce>): Uint8Array {
    return encodeMessage(obj, Introduce.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Introduce>): Introduce {
    return decodeMessage(buf, Introduce.codec(), opts)
  }
}

export interface NodeAt {
  peerId: string
  addresses: string[]
}

export namespace NodeAt {
  let _codec: Codec<NodeAt>

  export const codec = (): Codec<NodeAt> => {
    if (_codec == null) {
      _codec = message<NodeAt>((obj, w, opts = {}) => {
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

  export function encode (obj: Partial<NodeAt>): Uint8Array {
    return encodeMessage(obj, NodeAt.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeAt>): NodeAt {
    return decodeMessage(buf, NodeAt.codec(), opts)
  }
}

export interface CatalogSnapshotRequest {
  whole: boolean
  from: bigint
}

export namespace CatalogSnapshotRequest {
  let _codec: Codec<CatalogSnapshotRequest>

  export const codec = (): Codec<CatalogSnapshotRequest> => {
    if (_codec == null) {
      _codec = message<CatalogSnapshotRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.whole != null && obj.whole !== false)) {
          w.uint32(8)
          w.bool(obj.whole)
        }

        if ((obj.from != null && obj.from !== 0n)) {
          w.uint32(16)
          obj.from < 0x100000000n ? w.uint64Number(Number(obj.from)) : w.uint64(obj.from)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          whole: false,
          from: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.whole = reader.bool()
              break
            }
            case 2: {
              obj.from = reader.uint64()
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

  export function encode (obj: Partial<CatalogSnapshotRequest>): Uint8Array {
    return encodeMessage(obj, CatalogSnapshotRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<CatalogSnapshotRequest>): CatalogSnapshotRequest {
    return decodeMessage(buf, CatalogSnapshotRequest.codec(), opts)
  }
}

export interface CatalogSnapshotPart {
  end: bigint
  hash: Uint8Array
  state: Uint8Array
}

export namespace CatalogSnapshotPart {
  let _codec: Codec<CatalogSnapshotPart>

  export const codec = (): Codec<CatalogSnapshotPart> => {
    if (_codec == null) {
      _codec = message<CatalogSnapshotPart>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.end != null && obj.end !== 0n)) {
          w.uint32(8)
          obj.end < 0x100000000n ? w.uint64Number(Number(obj.end)) : w.uint64(obj.end)
        }

        if ((obj.hash != null && obj.hash.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.hash)
        }

        if ((obj.state != null && obj.state.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.state)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          end: 0n,
          hash: NO_BYTES,
          state: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.end = reader.uint64()
              break
            }
            case 2: {
              obj.hash = reader.bytes()
              break
            }
            case 3: {
              obj.state = reader.bytes()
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

  export function encode (obj: Partial<CatalogSnapshotPart>): Uint8Array {
    return encodeMessage(obj, CatalogSnapshotPart.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<CatalogSnapshotPart>): CatalogSnapshotPart {
    return decodeMessage(buf, CatalogSnapshotPart.codec(), opts)
  }
}

export interface CreateStream {
  name: string
  replication: number
  segmentBytes: bigint
  frameBytesMax: number
  durability: string
  writers: string[]
  readers: string[]
  admins: string[]
  nonce: Uint8Array
  retention?: Retention
  content: string
  ancestor: Uint8Array
  erasable: boolean
}

export namespace CreateStream {
  let _codec: Codec<CreateStream>

  export const codec = (): Codec<CreateStream> => {
    if (_codec == null) {
      _codec = message<CreateStream>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.replication != null && obj.replication !== 0)) {
          w.uint32(16)
          w.uint32(obj.replication)
        }

        if ((obj.segmentBytes != null && obj.segmentBytes !== 0n)) {
          w.uint32(24)
          obj.segmentBytes < 0x100000000n ? w.uint64Number(Number(obj.segmentBytes)) : w.uint64(obj.segmentBytes)
        }

        if ((obj.frameBytesMax != null && obj.frameBytesMax !== 0)) {
          w.uint32(32)
          w.uint32(obj.frameBytesMax)
        }

        if ((obj.durability != null && obj.durability !== '')) {
          w.uint32(42)
          w.string(obj.durability)
        }

        if (obj.writers != null && obj.writers.length > 0) {
          for (const value of obj.writers) {
            w.uint32(50)
            w.string(value)
          }
        }

        if (obj.readers != null && obj.readers.length > 0) {
          for (const value of obj.readers) {
            w.uint32(58)
            w.string(value)
          }
        }

        if (obj.admins != null && obj.admins.length > 0) {
          for (const value of obj.admins) {
            w.uint32(66)
            w.string(value)
          }
        }

        if ((obj.nonce != null && obj.nonce.byteLength > 0)) {
          w.uint32(74)
          w.bytes(obj.nonce)
        }

        if (obj.retention != null) {
          w.uint32(82)
          Retention.codec().encode(obj.retention, w)
        }

        if ((obj.content != null && obj.content !== '')) {
          w.uint32(90)
          w.string(obj.content)
        }

        if ((obj.ancestor != null && obj.ancestor.byteLength > 0)) {
          w.uint32(98)
          w.bytes(obj.ancestor)
        }

        if ((obj.erasable != null && obj.erasable !== false)) {
          w.uint32(104)
          w.bool(obj.erasable)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          replication: 0,
          segmentBytes: 0n,
          frameBytesMax: 0,
          durability: '',
          writers: [],
          readers: [],
          admins: [],
          nonce: NO_BYTES,
          content: '',
          ancestor: NO_BYTES,
          erasable: false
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
              obj.replication = reader.uint32()
              break
            }
            case 3: {
              obj.segmentBytes = reader.uint64()
              break
            }
            case 4: {
              obj.frameBytesMax = reader.uint32()
              break
            }
            case 5: {
              obj.durability = reader.string()
              break
            }
            case 6: {
              if (opts.limits?.writers != null && obj.writers.length === opts.limits.writers) {
                throw new MaxLengthError('Decode error - repeated field "writers" had too many elements')
              }

              obj.writers.push(reader.string())
              break
            }
            case 7: {
              if (opts.limits?.readers != null && obj.readers.length === opts.limits.readers) {
                throw new MaxLengthError('Decode error - repeated field "readers" had too many elements')
              }

              obj.readers.push(reader.string())
              break
            }
            case 8: {
              if (opts.limits?.admins != null && obj.admins.length === opts.limits.admins) {
                throw new MaxLengthError('Decode error - repeated field "admins" had too many elements')
              }

              obj.admins.push(reader.string())
              break
            }
            case 9: {
              obj.nonce = reader.bytes()
              break
            }
            case 10: {
              obj.retention = Retention.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.retention
              })
              break
            }
            case 11: {
              obj.content = reader.string()
              break
            }
            case 12: {
              obj.ancestor = reader.bytes()
              break
            }
            case 13: {
              obj.erasable = reader.bool()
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

  export function encode (obj: Partial<CreateStream>): Uint8Array {
    return encodeMessage(obj, CreateStream.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<CreateStream>): CreateStream {
    return decodeMessage(buf, CreateStream.codec(), opts)
  }
}

export interface ChangeStream {
  streamId: Uint8Array
  replication?: number
  segmentBytes?: bigint
  frameBytesMax?: number
  durability?: string
  writers?: Peers
  readers?: Peers
  admins?: Peers
  retention?: Retention
  erasable?: boolean
}

export namespace ChangeStream {
  let _codec: Codec<ChangeStream>

  export const codec = (): Codec<ChangeStream> => {
    if (_codec == null) {
      _codec = message<ChangeStream>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if (obj.replication != null) {
          w.uint32(16)
          w.uint32(obj.replication)
        }

        if (obj.segmentBytes != null) {
          w.uint32(24)
          obj.segmentBytes < 0x100000000n ? w.uint64Number(Number(obj.segmentBytes)) : w.uint64(obj.segmentBytes)
        }

        if (obj.frameBytesMax != null) {
          w.uint32(32)
          w.uint32(obj.frameBytesMax)
        }

        if (obj.durability != null) {
          w.uint32(42)
          w.string(obj.durability)
        }

        if (obj.writers != null) {
          w.uint32(50)
          Peers.codec().encode(obj.writers, w)
        }

        if (obj.readers != null) {
          w.uint32(58)
          Peers.codec().encode(obj.readers, w)
        }

        if (obj.admins != null) {
          w.uint32(66)
          Peers.codec().encode(obj.admins, w)
        }

        if (obj.retention != null) {
          w.uint32(74)
          Retention.codec().encode(obj.retention, w)
        }

        if (obj.erasable != null) {
          w.uint32(80)
          w.bool(obj.erasable)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES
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
              obj.replication = reader.uint32()
              break
            }
            case 3: {
              obj.segmentBytes = reader.uint64()
              break
            }
            case 4: {
              obj.frameBytesMax = reader.uint32()
              break
            }
            case 5: {
              obj.durability = reader.string()
              break
            }
            case 6: {
              obj.writers = Peers.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.writers
              })
              break
            }
            case 7: {
              obj.readers = Peers.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.readers
              })
              break
            }
            case 8: {
              obj.admins = Peers.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.admins
              })
              break
            }
            case 9: {
              obj.retention = Retention.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.retention
              })
              break
            }
            case 10: {
              obj.erasable = reader.bool()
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

  export function encode (obj: Partial<ChangeStream>): Uint8Array {
    return encodeMessage(obj, ChangeStream.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ChangeStream>): ChangeStream {
    return decodeMessage(buf, ChangeStream.codec(), opts)
  }
}

export interface TrimStream {
  streamId: Uint8Array
  before: bigint
}

export namespace TrimStream {
  let _codec: Codec<TrimStream>

  export const codec = (): Codec<TrimStream> => {
    if (_codec == null) {
      _codec = message<TrimStream>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.before != null && obj.before !== 0n)) {
          w.uint32(16)
          obj.before < 0x100000000n ? w.uint64Number(Number(obj.before)) : w.uint64(obj.before)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          before: 0n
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
              obj.before = reader.uint64()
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

  export function encode (obj: Partial<TrimStream>): Uint8Array {
    return encodeMessage(obj, TrimStream.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<TrimStream>): TrimStream {
    return decodeMessage(buf, TrimStream.codec(), opts)
  }
}

export interface AskAccess {
  peerId: string
  pattern: string
}

export namespace AskAccess {
  let _codec: Codec<AskAccess>

  export const codec = (): Codec<AskAccess> => {
    if (_codec == null) {
      _codec = message<AskAccess>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.pattern != null && obj.pattern !== '')) {
          w.uint32(18)
          w.string(obj.pattern)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          pattern: ''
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
              obj.pattern = reader.string()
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

  export function encode (obj: Partial<AskAccess>): Uint8Array {
    return encodeMessage(obj, AskAccess.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AskAccess>): AskAccess {
    return decodeMessage(buf, AskAccess.codec(), opts)
  }
}

export interface AccessList {
  entries: AccessEntry[]
}

export namespace AccessList {
  let _codec: Codec<AccessList>

  export const codec = (): Codec<AccessList> => {
    if (_codec == null) {
      _codec = message<AccessList>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.entries != null && obj.entries.length > 0) {
          for (const value of obj.entries) {
            w.uint32(10)
            AccessEntry.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          entries: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.entries != null && obj.entries.length === opts.limits.entries) {
                throw new MaxLengthError('Decode error - repeated field "entries" had too many elements')
              }

              obj.entries.push(AccessEntry.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.entries$
              }))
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

  export function encode (obj: Partial<AccessList>): Uint8Array {
    return encodeMessage(obj, AccessList.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AccessList>): AccessList {
    return decodeMessage(buf, AccessList.codec(), opts)
  }
}

export interface AccessEntry {
  subject: string
  right: string
  pattern: string
  until?: bigint
  by: string
  height: bigint
  quota?: AccessQuota
}

export namespace AccessEntry {
  let _codec: Codec<AccessEntry>

  export const codec = (): Codec<AccessEntry> => {
    if (_codec == null) {
      _codec = message<AccessEntry>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.subject != null && obj.subject !== '')) {
          w.uint32(10)
          w.string(obj.subject)
        }

        if ((obj.right != null && obj.right !== '')) {
          w.uint32(18)
          w.string(obj.right)
        }

        if ((obj.pattern != null && obj.pattern !== '')) {
          w.uint32(26)
          w.string(obj.pattern)
        }

        if (obj.until != null) {
          w.uint32(32)
          obj.until < 0x100000000n ? w.uint64Number(Number(obj.until)) : w.uint64(obj.until)
        }

        if ((obj.by != null && obj.by !== '')) {
          w.uint32(42)
          w.string(obj.by)
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(48)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if (obj.quota != null) {
          w.uint32(58)
          AccessQuota.codec().encode(obj.quota, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          subject: '',
          right: '',
          pattern: '',
          by: '',
          height: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.subject = reader.string()
              break
            }
            case 2: {
              obj.right = reader.string()
              break
            }
            case 3: {
              obj.pattern = reader.string()
              break
            }
            case 4: {
              obj.until = reader.uint64()
              break
            }
            case 5: {
              obj.by = reader.string()
              break
            }
            case 6: {
              obj.height = reader.uint64()
              break
            }
            case 7: {
              obj.quota = AccessQuota.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.quota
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

  export function encode (obj: Partial<AccessEntry>): Uint8Array {
    return encodeMessage(obj, AccessEntry.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AccessEntry>): AccessEntry {
    return decodeMessage(buf, AccessEntry.codec(), opts)
  }
}

export interface AccessQuota {
  roomBytes?: bigint
  streams?: bigint
  bytesPerSecond?: bigint
  blocksPerSecond?: bigint
}

export namespace AccessQuota {
  let _codec: Codec<AccessQuota>

  export const codec = (): Codec<AccessQuota> => {
    if (_codec == null) {
      _codec = message<AccessQuota>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.roomBytes != null) {
          w.uint32(8)
          obj.roomBytes < 0x100000000n ? w.uint64Number(Number(obj.roomBytes)) : w.uint64(obj.roomBytes)
        }

        if (obj.streams != null) {
          w.uint32(16)
          obj.streams < 0x100000000n ? w.uint64Number(Number(obj.streams)) : w.uint64(obj.streams)
        }

        if (obj.bytesPerSecond != null) {
          w.uint32(24)
          obj.bytesPerSecond < 0x100000000n ? w.uint64Number(Number(obj.bytesPerSecond)) : w.uint64(obj.bytesPerSecond)
        }

        if (obj.blocksPerSecond != null) {
          w.uint32(32)
          obj.blocksPerSecond < 0x100000000n ? w.uint64Number(Number(obj.blocksPerSecond)) : w.uint64(obj.blocksPerSecond)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {}

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.roomBytes = reader.uint64()
              break
            }
            case 2: {
              obj.streams = reader.uint64()
              break
            }
            case 3: {
              obj.bytesPerSecond = reader.uint64()
              break
            }
            case 4: {
              obj.blocksPerSecond = reader.uint64()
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

  export function encode (obj: Partial<AccessQuota>): Uint8Array {
    return encodeMessage(obj, AccessQuota.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AccessQuota>): AccessQuota {
    return decodeMessage(buf, AccessQuota.codec(), opts)
  }
}

export interface Peers {
  peers: string[]
}

export namespace Peers {
  let _codec: Codec<Peers>

  export const codec = (): Codec<Peers> => {
    if (_codec == null) {
      _codec = message<Peers>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.peers != null && obj.peers.length > 0) {
          for (const value of obj.peers) {
            w.uint32(10)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peers: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.peers != null && obj.peers.length === opts.limits.peers) {
                throw new MaxLengthError('Decode error - repeated field "peers" had too many elements')
              }

              obj.peers.push(reader.string())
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

  export function encode (obj: Partial<Peers>): Uint8Array {
    return encodeMessage(obj, Peers.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Peers>): Peers {
    return decodeMessage(buf, Peers.codec(), opts)
  }
}

export interface Scrub {
  start: boolean
  segmentId: Uint8Array
}

export namespace Scrub {
  let _codec: Codec<Scrub>

  export const codec = (): Codec<Scrub> => {
    if (_codec == null) {
      _codec = message<Scrub>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.start != null && obj.start !== false)) {
          w.uint32(8)
          w.bool(obj.start)
        }

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.segmentId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          start: false,
          segmentId: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.start = reader.bool()
              break
            }
            case 2: {
              obj.segmentId = reader.bytes()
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

  export function encode (obj: Partial<Scrub>): Uint8Array {
    return encodeMessage(obj, Scrub.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Scrub>): Scrub {
    return decodeMessage(buf, Scrub.codec(), opts)
  }
}

export interface Retention {
  bytes: bigint
  ageMs: bigint
  segments: bigint
}

export namespace Retention {
  let _codec: Codec<Retention>

  export const codec = (): Codec<Retention> => {
    if (_codec == null) {
      _codec = message<Retention>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.bytes != null && obj.bytes !== 0n)) {
          w.uint32(8)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if ((obj.ageMs != null && obj.ageMs !== 0n)) {
          w.uint32(16)
          obj.ageMs < 0x100000000n ? w.uint64Number(Number(obj.ageMs)) : w.uint64(obj.ageMs)
        }

        if ((obj.segments != null && obj.segments !== 0n)) {
          w.uint32(24)
          obj.segments < 0x100000000n ? w.uint64Number(Number(obj.segments)) : w.uint64(obj.segments)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          bytes: 0n,
          ageMs: 0n,
          segments: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.bytes = reader.uint64()
              break
            }
            case 2: {
              obj.ageMs = reader.uint64()
              break
            }
            case 3: {
              obj.segments = reader.uint64()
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

  export function encode (obj: Partial<Retention>): Uint8Array {
    return encodeMessage(obj, Retention.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Retention>): Retention {
    return decodeMessage(buf, Retention.codec(), opts)
  }
}

export interface ListErasures {
  streamId: Uint8Array
  after: bigint
  from: bigint
  to?: bigint
}

export namespace ListErasures {
  let _codec: Codec<ListErasures>

  export const codec = (): Codec<ListErasures> => {
    if (_codec == null) {
      _codec = message<ListErasures>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.after != null && obj.after !== 0n)) {
          w.uint32(16)
          obj.after < 0x100000000n ? w.uint64Number(Number(obj.after)) : w.uint64(obj.after)
        }

        if ((obj.from != null && obj.from !== 0n)) {
          w.uint32(24)
          obj.from < 0x100000000n ? w.uint64Number(Number(obj.from)) : w.uint64(obj.from)
        }

        if (obj.to != null) {
          w.uint32(32)
          obj.to < 0x100000000n ? w.uint64Number(Number(obj.to)) : w.uint64(obj.to)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          after: 0n,
          from: 0n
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
              obj.after = reader.uint64()
              break
            }
            case 3: {
              obj.from = reader.uint64()
              break
            }
            case 4: {
              obj.to = reader.uint64()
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

  export function encode (obj: Partial<ListErasures>): Uint8Array {
    return encodeMessage(obj, ListErasures.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ListErasures>): ListErasures {
    return decodeMessage(buf, ListErasures.codec(), opts)
  }
}

export interface ErasureList {
  erasures: Erasure[]
}

export namespace ErasureList {
  let _codec: Codec<ErasureList>

  export const codec = (): Codec<ErasureList> => {
    if (_codec == null) {
      _codec = message<ErasureList>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.erasures != null && obj.erasures.length > 0) {
          for (const value of obj.erasures) {
            w.uint32(10)
            Erasure.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          erasures: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.erasures != null && obj.erasures.length === opts.limits.erasures) {
                throw new MaxLengthError('Decode error - repeated field "erasures" had too many elements')
              }

              obj.erasures.push(Erasure.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.erasures$
              }))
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

  export function encode (obj: Partial<ErasureList>): Uint8Array {
    return encodeMessage(obj, ErasureList.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasureList>): ErasureList {
    return decodeMessage(buf, ErasureList.codec(), opts)
  }
}

export interface Erasure {
  height: bigint
  runs: Uint8Array
  blocks: bigint
  by: string
  reference: string
  requestedAt: bigint
  dueAt: bigint
  due?: bigint
  canceled?: bigint
}

export namespace Erasure {
  let _codec: Codec<Erasure>

  export const codec = (): Codec<Erasure> => {
    if (_codec == null) {
      _codec = message<Erasure>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(8)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if ((obj.runs != null && obj.runs.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.runs)
        }

        if ((obj.blocks != null && obj.blocks !== 0n)) {
          w.uint32(24)
          obj.blocks < 0x100000000n ? w.uint64Number(Number(obj.blocks)) : w.uint64(obj.blocks)
        }

        if ((obj.by != null && obj.by !== '')) {
          w.uint32(34)
          w.string(obj.by)
        }

        if ((obj.reference != null && obj.reference !== '')) {
          w.uint32(42)
          w.string(obj.reference)
        }

        if ((obj.requestedAt != null && obj.requestedAt !== 0n)) {
          w.uint32(48)
          obj.requestedAt < 0x100000000n ? w.uint64Number(Number(obj.requestedAt)) : w.uint64(obj.requestedAt)
        }

        if ((obj.dueAt != null && obj.dueAt !== 0n)) {
          w.uint32(56)
          obj.dueAt < 0x100000000n ? w.uint64Number(Number(obj.dueAt)) : w.uint64(obj.dueAt)
        }

        if (obj.due != null) {
          w.uint32(64)
          obj.due < 0x100000000n ? w.uint64Number(Number(obj.due)) : w.uint64(obj.due)
        }

        if (obj.canceled != null) {
          w.uint32(72)
          obj.canceled < 0x100000000n ? w.uint64Number(Number(obj.canceled)) : w.uint64(obj.canceled)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          height: 0n,
          runs: NO_BYTES,
          blocks: 0n,
          by: '',
          reference: '',
          requestedAt: 0n,
          dueAt: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.height = reader.uint64()
              break
            }
            case 2: {
              obj.runs = reader.bytes()
              break
            }
            case 3: {
              obj.blocks = reader.uint64()
              break
            }
            case 4: {
              obj.by = reader.string()
              break
            }
            case 5: {
              obj.reference = reader.string()
              break
            }
            case 6: {
              obj.requestedAt = reader.uint64()
              break
            }
            case 7: {
              obj.dueAt = reader.uint64()
              break
            }
            case 8: {
              obj.due = reader.uint64()
              break
            }
            case 9: {
              obj.canceled = reader.uint64()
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

  export function encode (obj: Partial<Erasure>): Uint8Array {
    return encodeMessage(obj, Erasure.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Erasure>): Erasure {
    return decodeMessage(buf, Erasure.codec(), opts)
  }
}

export interface AdminAnswer {
  created?: StreamCreated
  streams?: StreamList
  locked: boolean
  status?: NodeStatus
  scrub?: ScrubProgress
  commanded?: bigint
  removed?: StreamList
  held?: HeldList
  attested: Uint8Array
  access?: AccessList
  presented?: bigint
  snapshot?: CatalogSnapshotPart
  obstacles?: ObstacleList
  erasures?: ErasureList
  erased: Uint8Array
  introduced?: number
  changed: Uint8Array
  failure: Uint8Array
}

export namespace AdminAnswer {
  let _codec: Codec<AdminAnswer>

  export const codec = (): Codec<AdminAnswer> => {
    if (_codec == null) {
      _codec = message<AdminAnswer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.created != null) {
          w.uint32(10)
          StreamCreated.codec().encode(obj.created, w)
        }

        if (obj.streams != null) {
          w.uint32(18)
          StreamList.codec().encode(obj.streams, w)
        }

        if ((obj.locked != null && obj.locked !== false)) {
          w.uint32(24)
          w.bool(obj.locked)
        }

        if (obj.status != null) {
          w.uint32(34)
          NodeStatus.codec().encode(obj.status, w)
        }

        if (obj.scrub != null) {
          w.uint32(42)
          ScrubProgress.codec().encode(obj.scrub, w)
        }

        if (obj.commanded != null) {
          w.uint32(160)
          obj.commanded < 0x100000000n ? w.uint64Number(Number(obj.commanded)) : w.uint64(obj.commanded)
        }

        if (obj.removed != null) {
          w.uint32(58)
          StreamList.codec().encode(obj.removed, w)
        }

        if (obj.held != null) {
          w.uint32(242)
          HeldList.codec().encode(obj.held, w)
        }

        if ((obj.attested != null && obj.attested.byteLength > 0)) {
          w.uint32(250)
          w.bytes(obj.attested)
        }

        if (obj.access != null) {
          w.uint32(170)
          AccessList.codec().encode(obj.access, w)
        }

        if (obj.presented != null) {
          w.uint32(176)
          obj.presented < 0x100000000n ? w.uint64Number(Number(obj.presented)) : w.uint64(obj.presented)
        }

        if (obj.snapshot != null) {
          w.uint32(258)
          CatalogSnapshotPart.codec().encode(obj.snapshot, w)
        }

        if (obj.obstacles != null) {
          w.uint32(266)
          ObstacleList.codec().encode(obj.obstacles, w)
        }

        if (obj.erasures != null) {
          w.uint32(282)
          ErasureList.codec().encode(obj.erasures, w)
        }

        if ((obj.erased != null && obj.erased.byteLength > 0)) {
          w.uint32(290)
          w.bytes(obj.erased)
        }

        if (obj.introduced != null) {
          w.uint32(272)
          w.uint32(obj.introduced)
        }

        if ((obj.changed != null && obj.changed.byteLength > 0)) {
          w.uint32(50)
          w.bytes(obj.changed)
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
          locked: false,
          attested: NO_BYTES,
          erased: NO_BYTES,
          changed: NO_BYTES,
          failure: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.created = StreamCreated.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.created
              })
              break
            }
            case 2: {
              obj.streams = StreamList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streams
              })
              break
            }
            case 3: {
              obj.locked = reader.bool()
              break
            }
            case 4: {
              obj.status = NodeStatus.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.status
              })
              break
            }
            case 5: {
              obj.scrub = ScrubProgress.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.scrub
              })
              break
            }
            case 20: {
              obj.commanded = reader.uint64()
              break
            }
            case 7: {
              obj.removed = StreamList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.removed
              })
              break
            }
            case 30: {
              obj.held = HeldList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.held
              })
              break
            }
            case 31: {
              obj.attested = reader.bytes()
              break
            }
            case 21: {
              obj.access = AccessList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.access
              })
              break
            }
            case 22: {
              obj.presented = reader.uint64()
              break
            }
            case 32: {
              obj.snapshot = CatalogSnapshotPart.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.snapshot
              })
              break
            }
            case 33: {
              obj.obstacles = ObstacleList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.obstacles
              })
              break
            }
            case 35: {
              obj.erasures = ErasureList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.erasures
              })
              break
            }
            case 36: {
              obj.erased = reader.bytes()
              break
            }
            case 34: {
              obj.introduced = reader.uint32()
              break
            }
            case 6: {
              obj.changed = reader.bytes()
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

  export function encode (obj: Partial<AdminAnswer>): Uint8Array {
    return encodeMessage(obj, AdminAnswer.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AdminAnswer>): AdminAnswer {
    return decodeMessage(buf, AdminAnswer.codec(), opts)
  }
}

export interface StreamCreated {
  streamId: Uint8Array
  genesis: Uint8Array
}

export namespace StreamCreated {
  let _codec: Codec<StreamCreated>

  export const codec = (): Codec<StreamCreated> => {
    if (_codec == null) {
      _codec = message<StreamCreated>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.genesis != null && obj.genesis.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.genesis)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          genesis: NO_BYTES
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
              obj.genesis = reader.bytes()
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

  export function encode (obj: Partial<StreamCreated>): Uint8Array {
    return encodeMessage(obj, StreamCreated.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamCreated>): StreamCreated {
    return decodeMessage(buf, StreamCreated.codec(), opts)
  }
}

export interface StreamList {
  streams: StreamSummary[]
}

export namespace StreamList {
  let _codec: Codec<StreamList>

  export const codec = (): Codec<StreamList> => {
    if (_codec == null) {
      _codec = message<StreamList>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.streams != null && obj.streams.length > 0) {
          for (const value of obj.streams) {
            w.uint32(10)
            StreamSummary.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streams: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.streams != null && obj.streams.length === opts.limits.streams) {
                throw new MaxLengthError('Decode error - repeated field "streams" had too many elements')
              }

              obj.streams.push(StreamSummary.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streams$
              }))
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

  export function encode (obj: Partial<StreamList>): Uint8Array {
    return encodeMessage(obj, StreamList.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamList>): StreamList {
    return decodeMessage(buf, StreamList.codec(), opts)
  }
}

export interface StreamSummary {
  name: string
  streamId: Uint8Array
  replication: number
  segmentBytes: bigint
  purgeAt?: bigint
}

export namespace StreamSummary {
  let _codec: Codec<StreamSummary>

  export const codec = (): Codec<StreamSummary> => {
    if (_codec == null) {
      _codec = message<StreamSummary>((obj, w, opts = {}) => {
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

        if ((obj.replication != null && obj.replication !== 0)) {
          w.uint32(24)
          w.uint32(obj.replication)
        }

        if ((obj.segmentBytes != null && obj.segmentBytes !== 0n)) {
          w.uint32(32)
          obj.segmentBytes < 0x100000000n ? w.uint64Number(Number(obj.segmentBytes)) : w.uint64(obj.segmentBytes)
        }

        if (obj.purgeAt != null) {
          w.uint32(40)
          obj.purgeAt < 0x100000000n ? w.uint64Number(Number(obj.purgeAt)) : w.uint64(obj.purgeAt)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          streamId: NO_BYTES,
          replication: 0,
          segmentBytes: 0n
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
              obj.replication = reader.uint32()
              break
            }
            case 4: {
              obj.segmentBytes = reader.uint64()
              break
            }
            case 5: {
              obj.purgeAt = reader.uint64()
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

  export function encode (obj: Partial<StreamSummary>): Uint8Array {
    return encodeMessage(obj, StreamSummary.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamSummary>): StreamSummary {
    return decodeMessage(buf, StreamSummary.codec(), opts)
  }
}

export interface NodeStatus {
  peerId: string
  cluster: Uint8Array
  addresses: string[]
  startedAtMs: bigint
  nodes: NodeSeen[]
  roomBytes: bigint
  sealed: bigint
  shards: ShardStatus[]
  forks: Fork[]
  catalogEnd: bigint
  tickets: TicketSeen[]
  nowMicros: bigint
  servesKafka: boolean
}

export namespace NodeStatus {
  let _codec: Codec<NodeStatus>

  export const codec = (): Codec<NodeStatus> => {
    if (_codec == null) {
      _codec = message<NodeStatus>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.cluster != null && obj.cluster.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.cluster)
        }

        if (obj.addresses != null && obj.addresses.length > 0) {
          for (const value of obj.addresses) {
            w.uint32(26)
            w.string(value)
          }
        }

        if ((obj.startedAtMs != null && obj.startedAtMs !== 0n)) {
          w.uint32(32)
          obj.startedAtMs < 0x100000000n ? w.uint64Number(Number(obj.startedAtMs)) : w.uint64(obj.startedAtMs)
        }

        if (obj.nodes != null && obj.nodes.length > 0) {
          for (const value of obj.nodes) {
            w.uint32(42)
            NodeSeen.codec().encode(value, w)
          }
        }

        if ((obj.roomBytes != null && obj.roomBytes !== 0n)) {
          w.uint32(48)
          obj.roomBytes < 0x100000000n ? w.uint64Number(Number(obj.roomBytes)) : w.uint64(obj.roomBytes)
        }

        if ((obj.sealed != null && obj.sealed !== 0n)) {
          w.uint32(56)
          obj.sealed < 0x100000000n ? w.uint64Number(Number(obj.sealed)) : w.uint64(obj.sealed)
        }

        if (obj.shards != null && obj.shards.length > 0) {
          for (const value of obj.shards) {
            w.uint32(66)
            ShardStatus.codec().encode(value, w)
          }
        }

        if (obj.forks != null && obj.forks.length > 0) {
          for (const value of obj.forks) {
            w.uint32(74)
            Fork.codec().encode(value, w)
          }
        }

        if ((obj.catalogEnd != null && obj.catalogEnd !== 0n)) {
          w.uint32(80)
          obj.catalogEnd < 0x100000000n ? w.uint64Number(Number(obj.catalogEnd)) : w.uint64(obj.catalogEnd)
        }

        if (obj.tickets != null && obj.tickets.length > 0) {
          for (const value of obj.tickets) {
            w.uint32(90)
            TicketSeen.codec().encode(value, w)
          }
        }

        if ((obj.nowMicros != null && obj.nowMicros !== 0n)) {
          w.uint32(96)
          obj.nowMicros < 0x100000000n ? w.uint64Number(Number(obj.nowMicros)) : w.uint64(obj.nowMicros)
        }

        if ((obj.servesKafka != null && obj.servesKafka !== false)) {
          w.uint32(104)
          w.bool(obj.servesKafka)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          cluster: NO_BYTES,
          addresses: [],
          startedAtMs: 0n,
          nodes: [],
          roomBytes: 0n,
          sealed: 0n,
          shards: [],
          forks: [],
          catalogEnd: 0n,
          tickets: [],
          nowMicros: 0n,
          servesKafka: false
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
              obj.cluster = reader.bytes()
              break
            }
            case 3: {
              if (opts.limits?.addresses != null && obj.addresses.length === opts.limits.addresses) {
                throw new MaxLengthError('Decode error - repeated field "addresses" had too many elements')
              }

              obj.addresses.push(reader.string())
              break
            }
            case 4: {
              obj.startedAtMs = reader.uint64()
              break
            }
            case 5: {
              if (opts.limits?.nodes != null && obj.nodes.length === opts.limits.nodes) {
                throw new MaxLengthError('Decode error - repeated field "nodes" had too many elements')
              }

              obj.nodes.push(NodeSeen.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodes$
              }))
              break
            }
            case 6: {
              obj.roomBytes = reader.uint64()
              break
            }
            case 7: {
              obj.sealed = reader.uint64()
              break
            }
            case 8: {
              if (opts.limits?.shards != null && obj.shards.length === opts.limits.shards) {
                throw new MaxLengthError('Decode error - repeated field "shards" had too many elements')
              }

              obj.shards.push(ShardStatus.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.shards$
              }))
              break
            }
            case 9: {
              if (opts.limits?.forks != null && obj.forks.length === opts.limits.forks) {
                throw new MaxLengthError('Decode error - repeated field "forks" had too many elements')
              }

              obj.forks.push(Fork.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.forks$
              }))
              break
            }
            case 10: {
              obj.catalogEnd = reader.uint64()
              break
            }
            case 11: {
              if (opts.limits?.tickets != null && obj.tickets.length === opts.limits.tickets) {
                throw new MaxLengthError('Decode error - repeated field "tickets" had too many elements')
              }

              obj.tickets.push(TicketSeen.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.tickets$
              }))
              break
            }
            case 12: {
              obj.nowMicros = reader.uint64()
              break
            }
            case 13: {
              obj.servesKafka = reader.bool()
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

  export function encode (obj: Partial<NodeStatus>): Uint8Array {
    return encodeMessage(obj, NodeStatus.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeStatus>): NodeStatus {
    return decodeMessage(buf, NodeStatus.codec(), opts)
  }
}

export interface TicketSeen {
  key: string
  uses: number
  until: bigint
  replaces: string
  by: string
}

export namespace TicketSeen {
  let _codec: Codec<TicketSeen>

  export const codec = (): Codec<TicketSeen> => {
    if (_codec == null) {
      _codec = message<TicketSeen>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.key != null && obj.key !== '')) {
          w.uint32(10)
          w.string(obj.key)
        }

        if ((obj.uses != null && obj.uses !== 0)) {
          w.uint32(16)
          w.uint32(obj.uses)
        }

        if ((obj.until != null && obj.until !== 0n)) {
          w.uint32(24)
          obj.until < 0x100000000n ? w.uint64Number(Number(obj.until)) : w.uint64(obj.until)
        }

        if ((obj.replaces != null && obj.replaces !== '')) {
          w.uint32(34)
          w.string(obj.replaces)
        }

        if ((obj.by != null && obj.by !== '')) {
          w.uint32(42)
          w.string(obj.by)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          key: '',
          uses: 0,
          until: 0n,
          replaces: '',
          by: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.key = reader.string()
              break
            }
            case 2: {
              obj.uses = reader.uint32()
              break
            }
            case 3: {
              obj.until = reader.uint64()
              break
            }
            case 4: {
              obj.replaces = reader.string()
              break
            }
            case 5: {
              obj.by = reader.string()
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

  export function encode (obj: Partial<TicketSeen>): Uint8Array {
    return encodeMessage(obj, TicketSeen.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<TicketSeen>): TicketSeen {
    return decodeMessage(buf, TicketSeen.codec(), opts)
  }
}

export interface Fork {
  name: string
  height: bigint
  first: Uint8Array
  second: Uint8Array
  foundAt: bigint
}

export namespace Fork {
  let _codec: Codec<Fork>

  export const codec = (): Codec<Fork> => {
    if (_codec == null) {
      _codec = message<Fork>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(16)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if ((obj.first != null && obj.first.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.first)
        }

        if ((obj.second != null && obj.second.byteLength > 0)) {
          w.uint32(34)
          w.bytes(obj.second)
        }

        if ((obj.foundAt != null && obj.foundAt !== 0n)) {
          w.uint32(40)
          obj.foundAt < 0x100000000n ? w.uint64Number(Number(obj.foundAt)) : w.uint64(obj.foundAt)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          height: 0n,
          first: NO_BYTES,
          second: NO_BYTES,
          foundAt: 0n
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
              obj.height = reader.uint64()
              break
            }
            case 3: {
              obj.first = reader.bytes()
              break
            }
            case 4: {
              obj.second = reader.bytes()
              break
            }
            case 5: {
              obj.foundAt = reader.uint64()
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

  export function encode (obj: Partial<Fork>): Uint8Array {
    return encodeMessage(obj, Fork.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Fork>): Fork {
    return decodeMessage(buf, Fork.codec(), opts)
  }
}

export interface NodeSeen {
  peerId: string
  addresses: string[]
  connected: boolean
  zone: string
  draining?: bigint
  lost?: bigint
  name: string
  number: number
  replacedBy: string
}

export namespace NodeSeen {
  let _codec: Codec<NodeSeen>

  export const codec = (): Codec<NodeSeen> => {
    if (_codec == null) {
      _codec = message<NodeSeen>((obj, w, opts = {}) => {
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

        if ((obj.connected != null && obj.connected !== false)) {
          w.uint32(24)
          w.bool(obj.connected)
        }

        if ((obj.zone != null && obj.zone !== '')) {
          w.uint32(34)
          w.string(obj.zone)
        }

        if (obj.draining != null) {
          w.uint32(40)
          obj.draining < 0x100000000n ? w.uint64Number(Number(obj.draining)) : w.uint64(obj.draining)
        }

        if (obj.lost != null) {
          w.uint32(48)
          obj.lost < 0x100000000n ? w.uint64Number(Number(obj.lost)) : w.uint64(obj.lost)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(58)
          w.string(obj.name)
        }

        if ((obj.number != null && obj.number !== 0)) {
          w.uint32(64)
          w.uint32(obj.number)
        }

        if ((obj.replacedBy != null && obj.replacedBy !== '')) {
          w.uint32(74)
          w.string(obj.replacedBy)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          addresses: [],
          connected: false,
          zone: '',
          name: '',
          number: 0,
          replacedBy: ''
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
            case 3: {
              obj.connected = reader.bool()
              break
            }
            case 4: {
              obj.zone = reader.string()
              break
            }
            case 5: {
              obj.draining = reader.uint64()
              break
            }
            case 6: {
              obj.lost = reader.uint64()
              break
            }
            case 7: {
              obj.name = reader.string()
              break
            }
            case 8: {
              obj.number = reader.uint32()
              break
            }
            case 9: {
              obj.replacedBy = reader.string()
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

  export function encode (obj: Partial<NodeSeen>): Uint8Array {
    return encodeMessage(obj, NodeSeen.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeSeen>): NodeSeen {
    return decodeMessage(buf, NodeSeen.codec(), opts)
  }
}

export interface AskHeld {
  peerId: string
  after: Uint8Array
}

export namespace AskHeld {
  let _codec: Codec<AskHeld>

  export const codec = (): Codec<AskHeld> => {
    if (_codec == null) {
      _codec = message<AskHeld>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.after != null && obj.after.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.after)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          after: NO_BYTES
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
              obj.after = reader.bytes()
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

  export function encode (obj: Partial<AskHeld>): Uint8Array {
    return encodeMessage(obj, AskHeld.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AskHeld>): AskHeld {
    return decodeMessage(buf, AskHeld.codec(), opts)
  }
}

export interface Attest {
  segments: Uint8Array[]
  nonce: Uint8Array
}

export namespace Attest {
  let _codec: Codec<Attest>

  export const codec = (): Codec<Attest> => {
    if (_codec == null) {
      _codec = message<Attest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.segments != null && obj.segments.length > 0) {
          for (const value of obj.segments) {
            w.uint32(10)
            w.bytes(value)
          }
        }

        if ((obj.nonce != null && obj.nonce.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.nonce)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          segments: [],
          nonce: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.segments != null && obj.segments.length === opts.limits.segments) {
                throw new MaxLengthError('Decode error - repeated field "segments" had too many elements')
              }

              obj.segments.push(reader.bytes())
              break
            }
            case 2: {
              obj.nonce = reader.bytes()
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

  export function encode (obj: Partial<Attest>): Uint8Array {
    return encodeMessage(obj, Attest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Attest>): Attest {
    return decodeMessage(buf, Attest.codec(), opts)
  }
}

export interface AskObstacles {
  peerId: string
  reserve: boolean
  away: string[]
}

export namespace AskObstacles {
  let _codec: Codec<AskObstacles>

  export const codec = (): Codec<AskObstacles> => {
    if (_codec == null) {
      _codec = message<AskObstacles>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.reserve != null && obj.reserve !== false)) {
          w.uint32(16)
          w.bool(obj.reserve)
        }

        if (obj.away != null && obj.away.length > 0) {
          for (const value of obj.away) {
            w.uint32(26)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          reserve: false,
          away: []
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
              obj.reserve = reader.bool()
              break
            }
            case 3: {
              if (opts.limits?.away != null && obj.away.length === opts.limits.away) {
                throw new MaxLengthError('Decode error - repeated field "away" had too many elements')
              }

              obj.away.push(reader.string())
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

  export function encode (obj: Partial<AskObstacles>): Uint8Array {
    return encodeMessage(obj, AskObstacles.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AskObstacles>): AskObstacles {
    return decodeMessage(buf, AskObstacles.codec(), opts)
  }
}

export interface ObstacleList {
  obstacles: StopObstacle[]
}

export namespace ObstacleList {
  let _codec: Codec<ObstacleList>

  export const codec = (): Codec<ObstacleList> => {
    if (_codec == null) {
      _codec = message<ObstacleList>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.obstacles != null && obj.obstacles.length > 0) {
          for (const value of obj.obstacles) {
            w.uint32(10)
            StopObstacle.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          obstacles: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.obstacles != null && obj.obstacles.length === opts.limits.obstacles) {
                throw new MaxLengthError('Decode error - repeated field "obstacles" had too many elements')
              }

              obj.obstacles.push(StopObstacle.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.obstacles$
              }))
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

  export function encode (obj: Partial<ObstacleList>): Uint8Array {
    return encodeMessage(obj, ObstacleList.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ObstacleList>): ObstacleList {
    return decodeMessage(buf, ObstacleList.codec(), opts)
  }
}

export interface StopObstacle {
  stream: string
  number: bigint
  nodes: string[]
  reason: string
}

export namespace StopObstacle {
  let _codec: Codec<StopObstacle>

  export const codec = (): Codec<StopObstacle> => {
    if (_codec == null) {
      _codec = message<StopObstacle>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.stream != null && obj.stream !== '')) {
          w.uint32(10)
          w.string(obj.stream)
        }

        if ((obj.number != null && obj.number !== 0n)) {
          w.uint32(16)
          obj.number < 0x100000000n ? w.uint64Number(Number(obj.number)) : w.uint64(obj.number)
        }

        if (obj.nodes != null && obj.nodes.length > 0) {
          for (const value of obj.nodes) {
            w.uint32(26)
            w.string(value)
          }
        }

        if ((obj.reason != null && obj.reason !== '')) {
          w.uint32(34)
          w.string(obj.reason)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          stream: '',
          number: 0n,
          nodes: [],
          reason: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.stream = reader.string()
              break
            }
            case 2: {
              obj.number = reader.uint64()
              break
            }
            case 3: {
              if (opts.limits?.nodes != null && obj.nodes.length === opts.limits.nodes) {
                throw new MaxLengthError('Decode error - repeated field "nodes" had too many elements')
              }

              obj.nodes.push(reader.string())
              break
            }
            case 4: {
              obj.reason = reader.string()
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

  export function encode (obj: Partial<StopObstacle>): Uint8Array {
    return encodeMessage(obj, StopObstacle.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StopObstacle>): StopObstacle {
    return decodeMessage(buf, StopObstacle.codec(), opts)
  }
}

export interface HeldList {
  segments: HeldSegment[]
}

export namespace HeldList {
  let _codec: Codec<HeldList>

  export const codec = (): Codec<HeldList> => {
    if (_codec == null) {
      _codec = message<HeldList>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.segments != null && obj.segments.length > 0) {
          for (const value of obj.segments) {
            w.uint32(10)
            HeldSegment.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          segments: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.segments != null && obj.segments.length === opts.limits.segments) {
                throw new MaxLengthError('Decode error - repeated field "segments" had too many elements')
              }

              obj.segments.push(HeldSegment.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.segments$
              }))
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

  export function encode (obj: Partial<HeldList>): Uint8Array {
    return encodeMessage(obj, HeldList.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<HeldList>): HeldList {
    return decodeMessage(buf, HeldList.codec(), opts)
  }
}

export interface HeldSegment {
  segmentId: Uint8Array
  name: string
  number: bigint
  open: boolean
  here: boolean
  copies: number
  shards: number
  bytes: bigint
  lacks: boolean
}

export namespace HeldSegment {
  let _codec: Codec<HeldSegment>

  export const codec = (): Codec<HeldSegment> => {
    if (_codec == null) {
      _codec = message<HeldSegment>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.segmentId)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(18)
          w.string(obj.name)
        }

        if ((obj.number != null && obj.number !== 0n)) {
          w.uint32(24)
          obj.number < 0x100000000n ? w.uint64Number(Number(obj.number)) : w.uint64(obj.number)
        }

        if ((obj.open != null && obj.open !== false)) {
          w.uint32(32)
          w.bool(obj.open)
        }

        if ((obj.here != null && obj.here !== false)) {
          w.uint32(40)
          w.bool(obj.here)
        }

        if ((obj.copies != null && obj.copies !== 0)) {
          w.uint32(48)
          w.uint32(obj.copies)
        }

        if ((obj.shards != null && obj.shards !== 0)) {
          w.uint32(56)
          w.uint32(obj.shards)
        }

        if ((obj.bytes != null && obj.bytes !== 0n)) {
          w.uint32(64)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if ((obj.lacks != null && obj.lacks !== false)) {
          w.uint32(72)
          w.bool(obj.lacks)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          segmentId: NO_BYTES,
          name: '',
          number: 0n,
          open: false,
          here: false,
          copies: 0,
          shards: 0,
          bytes: 0n,
          lacks: false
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
              obj.name = reader.string()
              break
            }
            case 3: {
              obj.number = reader.uint64()
              break
            }
            case 4: {
              obj.open = reader.bool()
              break
            }
            case 5: {
              obj.here = reader.bool()
              break
            }
            case 6: {
              obj.copies = reader.uint32()
              break
            }
            case 7: {
              obj.shards = reader.uint32()
              break
            }
            case 8: {
              obj.bytes = reader.uint64()
              break
            }
            case 9: {
              obj.lacks = reader.bool()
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

  export function encode (obj: Partial<HeldSegment>): Uint8Array {
    return encodeMessage(obj, HeldSegment.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<HeldSegment>): HeldSegment {
    return decodeMessage(buf, HeldSegment.codec(), opts)
  }
}

export interface ShardStatus {
  streamId: Uint8Array
  name: string
  segmentId: Uint8Array
  number: bigint
  state: string
  role: string
  epoch: bigint
  end: bigint
  durableEnd: bigint
  commitEnd: bigint
  reason: string
  endUnknown: boolean
  bytes: bigint
  lastTimestamp: bigint
}

export namespace ShardStatus {
  let _codec: Codec<ShardStatus>

  export const codec = (): Codec<ShardStatus> => {
    if (_codec == null) {
      _codec = message<ShardStatus>((obj, w, opts = {}) => {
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

        if ((obj.segmentId != null && obj.segmentId.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.segmentId)
        }

        if ((obj.number != null && obj.number !== 0n)) {
          w.uint32(32)
          obj.number < 0x100000000n ? w.uint64Number(Number(obj.number)) : w.uint64(obj.number)
        }

        if ((obj.state != null && obj.state !== '')) {
          w.uint32(42)
          w.string(obj.state)
        }

        if ((obj.role != null && obj.role !== '')) {
          w.uint32(50)
          w.string(obj.role)
        }

        if ((obj.epoch != null && obj.epoch !== 0n)) {
          w.uint32(56)
          obj.epoch < 0x100000000n ? w.uint64Number(Number(obj.epoch)) : w.uint64(obj.epoch)
        }

        if ((obj.end != null && obj.end !== 0n)) {
          w.uint32(64)
          obj.end < 0x100000000n ? w.uint64Number(Number(obj.end)) : w.uint64(obj.end)
        }

        if ((obj.durableEnd != null && obj.durableEnd !== 0n)) {
          w.uint32(72)
          obj.durableEnd < 0x100000000n ? w.uint64Number(Number(obj.durableEnd)) : w.uint64(obj.durableEnd)
        }

        if ((obj.commitEnd != null && obj.commitEnd !== 0n)) {
          w.uint32(80)
          obj.commitEnd < 0x100000000n ? w.uint64Number(Number(obj.commitEnd)) : w.uint64(obj.commitEnd)
        }

        if ((obj.reason != null && obj.reason !== '')) {
          w.uint32(90)
          w.string(obj.reason)
        }

        if ((obj.endUnknown != null && obj.endUnknown !== false)) {
          w.uint32(96)
          w.bool(obj.endUnknown)
        }

        if ((obj.bytes != null && obj.bytes !== 0n)) {
          w.uint32(104)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if ((obj.lastTimestamp != null && obj.lastTimestamp !== 0n)) {
          w.uint32(112)
          obj.lastTimestamp < 0x100000000n ? w.uint64Number(Number(obj.lastTimestamp)) : w.uint64(obj.lastTimestamp)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          name: '',
          segmentId: NO_BYTES,
          number: 0n,
          state: '',
          role: '',
          epoch: 0n,
          end: 0n,
          durableEnd: 0n,
          commitEnd: 0n,
          reason: '',
          endUnknown: false,
          bytes: 0n,
          lastTimestamp: 0n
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
              obj.segmentId = reader.bytes()
              break
            }
            case 4: {
              obj.number = reader.uint64()
              break
            }
            case 5: {
              obj.state = reader.string()
              break
            }
            case 6: {
              obj.role = reader.string()
              break
            }
            case 7: {
              obj.epoch = reader.uint64()
              break
            }
            case 8: {
              obj.end = reader.uint64()
              break
            }
            case 9: {
              obj.durableEnd = reader.uint64()
              break
            }
            case 10: {
              obj.commitEnd = reader.uint64()
              break
            }
            case 11: {
              obj.reason = reader.string()
              break
            }
            case 12: {
              obj.endUnknown = reader.bool()
              break
            }
            case 13: {
              obj.bytes = reader.uint64()
              break
            }
            case 14: {
              obj.lastTimestamp = reader.uint64()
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

  export function encode (obj: Partial<ShardStatus>): Uint8Array {
    return encodeMessage(obj, ShardStatus.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ShardStatus>): ShardStatus {
    return decodeMessage(buf, ShardStatus.codec(), opts)
  }
}

export interface ScrubProgress {
  running: boolean
  segments: bigint
  of: bigint
  bytes: bigint
  damaged: bigint
  indexesMade: bigint
}

export namespace ScrubProgress {
  let _codec: Codec<ScrubProgress>

  export const codec = (): Codec<ScrubProgress> => {
    if (_codec == null) {
      _codec = message<ScrubProgress>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.running != null && obj.running !== false)) {
          w.uint32(8)
          w.bool(obj.running)
        }

        if ((obj.segments != null && obj.segments !== 0n)) {
          w.uint32(16)
          obj.segments < 0x100000000n ? w.uint64Number(Number(obj.segments)) : w.uint64(obj.segments)
        }

        if ((obj.of != null && obj.of !== 0n)) {
          w.uint32(24)
          obj.of < 0x100000000n ? w.uint64Number(Number(obj.of)) : w.uint64(obj.of)
        }

        if ((obj.bytes != null && obj.bytes !== 0n)) {
          w.uint32(32)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if ((obj.damaged != null && obj.damaged !== 0n)) {
          w.uint32(40)
          obj.damaged < 0x100000000n ? w.uint64Number(Number(obj.damaged)) : w.uint64(obj.damaged)
        }

        if ((obj.indexesMade != null && obj.indexesMade !== 0n)) {
          w.uint32(48)
          obj.indexesMade < 0x100000000n ? w.uint64Number(Number(obj.indexesMade)) : w.uint64(obj.indexesMade)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          running: false,
          segments: 0n,
          of: 0n,
          bytes: 0n,
          damaged: 0n,
          indexesMade: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.running = reader.bool()
              break
            }
            case 2: {
              obj.segments = reader.uint64()
              break
            }
            case 3: {
              obj.of = reader.uint64()
              break
            }
            case 4: {
              obj.bytes = reader.uint64()
              break
            }
            case 5: {
              obj.damaged = reader.uint64()
              break
            }
            case 6: {
              obj.indexesMade = reader.uint64()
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

  export function encode (obj: Partial<ScrubProgress>): Uint8Array {
    return encodeMessage(obj, ScrubProgress.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ScrubProgress>): ScrubProgress {
    return decodeMessage(buf, ScrubProgress.codec(), opts)
  }
}
