/* eslint-disable require-yield */

import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface CatalogCommand {
  streamNamed?: StreamNamed
  signed?: SignedCommand
  takenAt: bigint
}

export namespace CatalogCommand {
  let _codec: Codec<CatalogCommand>

  export const codec = (): Codec<CatalogCommand> => {
    if (_codec == null) {
      _codec = message<CatalogCommand>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.streamNamed != null) {
          w.uint32(10)
          StreamNamed.codec().encode(obj.streamNamed, w)
        }

        if (obj.signed != null) {
          w.uint32(18)
          SignedCommand.codec().encode(obj.signed, w)
        }

        if ((obj.takenAt != null && obj.takenAt !== 0n)) {
          w.uint32(24)
          obj.takenAt < 0x100000000n ? w.uint64Number(Number(obj.takenAt)) : w.uint64(obj.takenAt)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          takenAt: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.streamNamed = StreamNamed.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamNamed
              })
              break
            }
            case 2: {
              obj.signed = SignedCommand.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.signed
              })
              break
            }
            case 3: {
              obj.takenAt = reader.uint64()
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

  export function encode (obj: Partial<CatalogCommand>): Uint8Array {
    return encodeMessage(obj, CatalogCommand.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<CatalogCommand>): CatalogCommand {
    return decodeMessage(buf, CatalogCommand.codec(), opts)
  }
}

export interface StreamNamed {
  genesis: Uint8Array
}

export namespace StreamNamed {
  let _codec: Codec<StreamNamed>

  export const codec = (): Codec<StreamNamed> => {
    if (_codec == null) {
      _codec = message<StreamNamed>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.genesis != null && obj.genesis.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.genesis)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          genesis: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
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

  export function encode (obj: Partial<StreamNamed>): Uint8Array {
    return encodeMessage(obj, StreamNamed.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamNamed>): StreamNamed {
    return decodeMessage(buf, StreamNamed.codec(), opts)
  }
}

export interface SignedCommand {
  command: Uint8Array
  author: string
  signature: Uint8Array
}

export namespace SignedCommand {
  let _codec: Codec<SignedCommand>

  export const codec = (): Codec<SignedCommand> => {
    if (_codec == null) {
      _codec = message<SignedCommand>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.command != null && obj.command.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.command)
        }

        if ((obj.author != null && obj.author !== '')) {
          w.uint32(18)
          w.string(obj.author)
        }

        if ((obj.signature != null && obj.signature.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.signature)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          command: NO_BYTES,
          author: '',
          signature: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.command = reader.bytes()
              break
            }
            case 2: {
              obj.author = reader.string()
              break
            }
            case 3: {
              obj.signature = reader.bytes()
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

  export function encode (obj: Partial<SignedCommand>): Uint8Array {
    return encodeMessage(obj, SignedCommand.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SignedCommand>): SignedCommand {
    return decodeMessage(buf, SignedCommand.codec(), opts)
  }
}

export interface Command {
  cluster: Uint8Array
  nonce: Uint8Array
  issuedAt: bigint
  streamRemoved?: StreamRemoved
  streamRestored?: StreamRestored
  streamPurged?: StreamPurged
  streamListed?: StreamListed
  streamGrown?: StreamGrown
  streamAbandoned?: StreamAbandoned
  granted?: Granted
  revoked?: Revoked
  keyGroup?: KeyGroup
  nodeAdmitted?: NodeAdmitted
  nodeDescribed?: NodeDescribed
  nodeDraining?: NodeDraining
  nodeResumed?: NodeResumed
  nodeRemoved?: NodeRemoved
  ticketIssued?: TicketIssued
  nodeLost?: NodeLost
  ticketWithdrawn?: TicketWithdrawn
  nodeForgotten?: NodeForgotten
  erasureRequested?: ErasureRequested
  erasureCanceled?: ErasureCanceled
  erasuresDue?: ErasuresDue
}

export namespace Command {
  let _codec: Codec<Command>

  export const codec = (): Codec<Command> => {
    if (_codec == null) {
      _codec = message<Command>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cluster != null && obj.cluster.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.cluster)
        }

        if ((obj.nonce != null && obj.nonce.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.nonce)
        }

        if ((obj.issuedAt != null && obj.issuedAt !== 0n)) {
          w.uint32(24)
          obj.issuedAt < 0x100000000n ? w.uint64Number(Number(obj.issuedAt)) : w.uint64(obj.issuedAt)
        }

        if (obj.streamRemoved != null) {
          w.uint32(82)
          StreamRemoved.codec().encode(obj.streamRemoved, w)
        }

        if (obj.streamRestored != null) {
          w.uint32(90)
          StreamRestored.codec().encode(obj.streamRestored, w)
        }

        if (obj.streamPurged != null) {
          w.uint32(98)
          StreamPurged.codec().encode(obj.streamPurged, w)
        }

        if (obj.streamListed != null) {
          w.uint32(106)
          StreamListed.codec().encode(obj.streamListed, w)
        }

        if (obj.streamGrown != null) {
          w.uint32(114)
          StreamGrown.codec().encode(obj.streamGrown, w)
        }

        if (obj.streamAbandoned != null) {
          w.uint32(122)
          StreamAbandoned.codec().encode(obj.streamAbandoned, w)
        }

        if (obj.granted != null) {
          w.uint32(162)
          Granted.codec().encode(obj.granted, w)
        }

        if (obj.revoked != null) {
          w.uint32(170)
          Revoked.codec().encode(obj.revoked, w)
        }

        if (obj.keyGroup != null) {
          w.uint32(178)
          KeyGroup.codec().encode(obj.keyGroup, w)
        }

        if (obj.nodeAdmitted != null) {
          w.uint32(242)
          NodeAdmitted.codec().encode(obj.nodeAdmitted, w)
        }

        if (obj.nodeDescribed != null) {
          w.uint32(250)
          NodeDescribed.codec().encode(obj.nodeDescribed, w)
        }

        if (obj.nodeDraining != null) {
          w.uint32(258)
          NodeDraining.codec().encode(obj.nodeDraining, w)
        }

        if (obj.nodeResumed != null) {
          w.uint32(266)
          NodeResumed.codec().encode(obj.nodeResumed, w)
        }

        if (obj.nodeRemoved != null) {
          w.uint32(274)
          NodeRemoved.codec().encode(obj.nodeRemoved, w)
        }

        if (obj.ticketIssued != null) {
          w.uint32(282)
          TicketIssued.codec().encode(obj.ticketIssued, w)
        }

        if (obj.nodeLost != null) {
          w.uint32(290)
          NodeLost.codec().encode(obj.nodeLost, w)
        }

        if (obj.ticketWithdrawn != null) {
          w.uint32(298)
          TicketWithdrawn.codec().encode(obj.ticketWithdrawn, w)
        }

        if (obj.nodeForgotten != null) {
          w.uint32(306)
          NodeForgotten.codec().encode(obj.nodeForgotten, w)
        }

        if (obj.erasureRequested != null) {
          w.uint32(322)
          ErasureRequested.codec().encode(obj.erasureRequested, w)
        }

        if (obj.erasureCanceled != null) {
          w.uint32(330)
          ErasureCanceled.codec().encode(obj.erasureCanceled, w)
        }

        if (obj.erasuresDue != null) {
          w.uint32(338)
          ErasuresDue.codec().encode(obj.erasuresDue, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          cluster: NO_BYTES,
          nonce: NO_BYTES,
          issuedAt: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.cluster = reader.bytes()
              break
            }
            case 2: {
              obj.nonce = reader.bytes()
              break
            }
            case 3: {
              obj.issuedAt = reader.uint64()
              break
            }
            case 10: {
              obj.streamRemoved = StreamRemoved.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamRemoved
              })
              break
            }
            case 11: {
              obj.streamRestored = StreamRestored.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamRestored
              })
              break
            }
            case 12: {
              obj.streamPurged = StreamPurged.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamPurged
              })
              break
            }
            case 13: {
              obj.streamListed = StreamListed.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamListed
              })
              break
            }
            case 14: {
              obj.streamGrown = StreamGrown.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamGrown
              })
              break
            }
            case 15: {
              obj.streamAbandoned = StreamAbandoned.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streamAbandoned
              })
              break
            }
            case 20: {
              obj.granted = Granted.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.granted
              })
              break
            }
            case 21: {
              obj.revoked = Revoked.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.revoked
              })
              break
            }
            case 22: {
              obj.keyGroup = KeyGroup.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.keyGroup
              })
              break
            }
            case 30: {
              obj.nodeAdmitted = NodeAdmitted.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeAdmitted
              })
              break
            }
            case 31: {
              obj.nodeDescribed = NodeDescribed.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeDescribed
              })
              break
            }
            case 32: {
              obj.nodeDraining = NodeDraining.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeDraining
              })
              break
            }
            case 33: {
              obj.nodeResumed = NodeResumed.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeResumed
              })
              break
            }
            case 34: {
              obj.nodeRemoved = NodeRemoved.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeRemoved
              })
              break
            }
            case 35: {
              obj.ticketIssued = TicketIssued.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.ticketIssued
              })
              break
            }
            case 36: {
              obj.nodeLost = NodeLost.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeLost
              })
              break
            }
            case 37: {
              obj.ticketWithdrawn = TicketWithdrawn.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.ticketWithdrawn
              })
              break
            }
            case 38: {
              obj.nodeForgotten = NodeForgotten.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.nodeForgotten
              })
              break
            }
            case 40: {
              obj.erasureRequested = ErasureRequested.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.erasureRequested
              })
              break
            }
            case 41: {
              obj.erasureCanceled = ErasureCanceled.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.erasureCanceled
              })
              break
            }
            case 42: {
              obj.erasuresDue = ErasuresDue.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.erasuresDue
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

  export function encode (obj: Partial<Command>): Uint8Array {
    return encodeMessage(obj, Command.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Command>): Command {
    return decodeMessage(buf, Command.codec(), opts)
  }
}

export interface StreamRemoved {
  streamId: Uint8Array
  graceMs: bigint
}

export namespace StreamRemoved {
  let _codec: Codec<StreamRemoved>

  export const codec = (): Codec<StreamRemoved> => {
    if (_codec == null) {
      _codec = message<StreamRemoved>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.graceMs != null && obj.graceMs !== 0n)) {
          w.uint32(16)
          obj.graceMs < 0x100000000n ? w.uint64Number(Number(obj.graceMs)) : w.uint64(obj.graceMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          graceMs: 0n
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
              obj.graceMs = reader.uint64()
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

  export function encode (obj: Partial<StreamRemoved>): Uint8Array {
    return encodeMessage(obj, StreamRemoved.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamRemoved>): StreamRemoved {
    return decodeMessage(buf, StreamRemoved.codec(), opts)
  }
}

export interface StreamRestored {
  streamId: Uint8Array
  name?: string
}

export namespace StreamRestored {
  let _codec: Codec<StreamRestored>

  export const codec = (): Codec<StreamRestored> => {
    if (_codec == null) {
      _codec = message<StreamRestored>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if (obj.name != null) {
          w.uint32(18)
          w.string(obj.name)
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
              obj.name = reader.string()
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

  export function encode (obj: Partial<StreamRestored>): Uint8Array {
    return encodeMessage(obj, StreamRestored.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamRestored>): StreamRestored {
    return decodeMessage(buf, StreamRestored.codec(), opts)
  }
}

export interface StreamPurged {
  streamId: Uint8Array
}

export namespace StreamPurged {
  let _codec: Codec<StreamPurged>

  export const codec = (): Codec<StreamPurged> => {
    if (_codec == null) {
      _codec = message<StreamPurged>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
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

  export function encode (obj: Partial<StreamPurged>): Uint8Array {
    return encodeMessage(obj, StreamPurged.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamPurged>): StreamPurged {
    return decodeMessage(buf, StreamPurged.codec(), opts)
  }
}

export interface StreamListed {
  streamId: Uint8Array
  writers?: PeerList
  readers?: PeerList
  admins?: PeerList
}

export namespace StreamListed {
  let _codec: Codec<StreamListed>

  export const codec = (): Codec<StreamListed> => {
    if (_codec == null) {
      _codec = message<StreamListed>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if (obj.writers != null) {
          w.uint32(18)
          PeerList.codec().encode(obj.writers, w)
        }

        if (obj.readers != null) {
          w.uint32(26)
          PeerList.codec().encode(obj.readers, w)
        }

        if (obj.admins != null) {
          w.uint32(34)
          PeerList.codec().encode(obj.admins, w)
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
              obj.writers = PeerList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.writers
              })
              break
            }
            case 3: {
              obj.readers = PeerList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.readers
              })
              break
            }
            case 4: {
              obj.admins = PeerList.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.admins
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

  export function encode (obj: Partial<StreamListed>): Uint8Array {
    return encodeMessage(obj, StreamListed.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamListed>): StreamListed {
    return decodeMessage(buf, StreamListed.codec(), opts)
  }
}

export interface StreamGrown {
  streamId: Uint8Array
  roomBytes: bigint
}

export namespace StreamGrown {
  let _codec: Codec<StreamGrown>

  export const codec = (): Codec<StreamGrown> => {
    if (_codec == null) {
      _codec = message<StreamGrown>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.roomBytes != null && obj.roomBytes !== 0n)) {
          w.uint32(16)
          obj.roomBytes < 0x100000000n ? w.uint64Number(Number(obj.roomBytes)) : w.uint64(obj.roomBytes)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          roomBytes: 0n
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
              obj.roomBytes = reader.uint64()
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

  export function encode (obj: Partial<StreamGrown>): Uint8Array {
    return encodeMessage(obj, StreamGrown.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamGrown>): StreamGrown {
    return decodeMessage(buf, StreamGrown.codec(), opts)
  }
}

export interface StreamAbandoned {
  streamId: Uint8Array
}

export namespace StreamAbandoned {
  let _codec: Codec<StreamAbandoned>

  export const codec = (): Codec<StreamAbandoned> => {
    if (_codec == null) {
      _codec = message<StreamAbandoned>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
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

  export function encode (obj: Partial<StreamAbandoned>): Uint8Array {
    return encodeMessage(obj, StreamAbandoned.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamAbandoned>): StreamAbandoned {
    return decodeMessage(buf, StreamAbandoned.codec(), opts)
  }
}

export interface PeerList {
  peers: string[]
}

export namespace PeerList {
  let _codec: Codec<PeerList>

  export const codec = (): Codec<PeerList> => {
    if (_codec == null) {
      _codec = message<PeerList>((obj, w, opts = {}) => {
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

  export function encode (obj: Partial<PeerList>): Uint8Array {
    return encodeMessage(obj, PeerList.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<PeerList>): PeerList {
    return decodeMessage(buf, PeerList.codec(), opts)
  }
}

export interface Granted {
  subject: string
  rights: string[]
  pattern: string
  until?: bigint
  quota?: Quota
}

export namespace Granted {
  let _codec: Codec<Granted>

  export const codec = (): Codec<Granted> => {
    if (_codec == null) {
      _codec = message<Granted>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.subject != null && obj.subject !== '')) {
          w.uint32(10)
          w.string(obj.subject)
        }

        if (obj.rights != null && obj.rights.length > 0) {
          for (const value of obj.rights) {
            w.uint32(18)
            w.string(value)
          }
        }

        if ((obj.pattern != null && obj.pattern !== '')) {
          w.uint32(26)
          w.string(obj.pattern)
        }

        if (obj.until != null) {
          w.uint32(32)
          obj.until < 0x100000000n ? w.uint64Number(Number(obj.until)) : w.uint64(obj.until)
        }

        if (obj.quota != null) {
          w.uint32(42)
          Quota.codec().encode(obj.quota, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          subject: '',
          rights: [],
          pattern: ''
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
              if (opts.limits?.rights != null && obj.rights.length === opts.limits.rights) {
                throw new MaxLengthError('Decode error - repeated field "rights" had too many elements')
              }

              obj.rights.push(reader.string())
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
              obj.quota = Quota.codec().decode(reader, reader.uint32(), {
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

  export function encode (obj: Partial<Granted>): Uint8Array {
    return encodeMessage(obj, Granted.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Granted>): Granted {
    return decodeMessage(buf, Granted.codec(), opts)
  }
}

export interface Revoked {
  subject: string
  rights: string[]
  pattern: string
}

export namespace Revoked {
  let _codec: Codec<Revoked>

  export const codec = (): Codec<Revoked> => {
    if (_codec == null) {
      _codec = message<Revoked>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.subject != null && obj.subject !== '')) {
          w.uint32(10)
          w.string(obj.subject)
        }

        if (obj.rights != null && obj.rights.length > 0) {
          for (const value of obj.rights) {
            w.uint32(18)
            w.string(value)
          }
        }

        if ((obj.pattern != null && obj.pattern !== '')) {
          w.uint32(26)
          w.string(obj.pattern)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          subject: '',
          rights: [],
          pattern: ''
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
              if (opts.limits?.rights != null && obj.rights.length === opts.limits.rights) {
                throw new MaxLengthError('Decode error - repeated field "rights" had too many elements')
              }

              obj.rights.push(reader.string())
              break
            }
            case 3: {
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

  export function encode (obj: Partial<Revoked>): Uint8Array {
    return encodeMessage(obj, Revoked.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Revoked>): Revoked {
    return decodeMessage(buf, Revoked.codec(), opts)
  }
}

export interface KeyGroup {
  name: string
  peers: string[]
}

export namespace KeyGroup {
  let _codec: Codec<KeyGroup>

  export const codec = (): Codec<KeyGroup> => {
    if (_codec == null) {
      _codec = message<KeyGroup>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if (obj.peers != null && obj.peers.length > 0) {
          for (const value of obj.peers) {
            w.uint32(18)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          peers: []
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

  export function encode (obj: Partial<KeyGroup>): Uint8Array {
    return encodeMessage(obj, KeyGroup.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<KeyGroup>): KeyGroup {
    return decodeMessage(buf, KeyGroup.codec(), opts)
  }
}

export interface NodeAdmitted {
  peerId: string
  incarnation: Uint8Array
  zone: string
  addresses: string[]
  name: string
}

export namespace NodeAdmitted {
  let _codec: Codec<NodeAdmitted>

  export const codec = (): Codec<NodeAdmitted> => {
    if (_codec == null) {
      _codec = message<NodeAdmitted>((obj, w, opts = {}) => {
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

        if (obj.addresses != null && obj.addresses.length > 0) {
          for (const value of obj.addresses) {
            w.uint32(34)
            w.string(value)
          }
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(42)
          w.string(obj.name)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          incarnation: NO_BYTES,
          zone: '',
          addresses: [],
          name: ''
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
            case 4: {
              if (opts.limits?.addresses != null && obj.addresses.length === opts.limits.addresses) {
                throw new MaxLengthError('Decode error - repeated field "addresses" had too many elements')
              }

              obj.addresses.push(reader.string())
              break
            }
            case 5: {
              obj.name = reader.string()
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

  export function encode (obj: Partial<NodeAdmitted>): Uint8Array {
    return encodeMessage(obj, NodeAdmitted.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeAdmitted>): NodeAdmitted {
    return decodeMessage(buf, NodeAdmitted.codec(), opts)
  }
}

export interface ErasureRequested {
  streamId: Uint8Array
  runs: Uint8Array
  delayMs: bigint
  reference: string
  lastHash: Uint8Array
}

export namespace ErasureRequested {
  let _codec: Codec<ErasureRequested>

  export const codec = (): Codec<ErasureRequested> => {
    if (_codec == null) {
      _codec = message<ErasureRequested>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.runs != null && obj.runs.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.runs)
        }

        if ((obj.delayMs != null && obj.delayMs !== 0n)) {
          w.uint32(24)
          obj.delayMs < 0x100000000n ? w.uint64Number(Number(obj.delayMs)) : w.uint64(obj.delayMs)
        }

        if ((obj.reference != null && obj.reference !== '')) {
          w.uint32(34)
          w.string(obj.reference)
        }

        if ((obj.lastHash != null && obj.lastHash.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.lastHash)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          runs: NO_BYTES,
          delayMs: 0n,
          reference: '',
          lastHash: NO_BYTES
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
              obj.runs = reader.bytes()
              break
            }
            case 3: {
              obj.delayMs = reader.uint64()
              break
            }
            case 4: {
              obj.reference = reader.string()
              break
            }
            case 5: {
              obj.lastHash = reader.bytes()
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

  export function encode (obj: Partial<ErasureRequested>): Uint8Array {
    return encodeMessage(obj, ErasureRequested.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasureRequested>): ErasureRequested {
    return decodeMessage(buf, ErasureRequested.codec(), opts)
  }
}

export interface ErasureCanceled {
  erasure: bigint
}

export namespace ErasureCanceled {
  let _codec: Codec<ErasureCanceled>

  export const codec = (): Codec<ErasureCanceled> => {
    if (_codec == null) {
      _codec = message<ErasureCanceled>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.erasure != null && obj.erasure !== 0n)) {
          w.uint32(8)
          obj.erasure < 0x100000000n ? w.uint64Number(Number(obj.erasure)) : w.uint64(obj.erasure)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          erasure: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.erasure = reader.uint64()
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

  export function encode (obj: Partial<ErasureCanceled>): Uint8Array {
    return encodeMessage(obj, ErasureCanceled.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasureCanceled>): ErasureCanceled {
    return decodeMessage(buf, ErasureCanceled.codec(), opts)
  }
}

export interface ErasuresDue {}

export namespace ErasuresDue {
  let _codec: Codec<ErasuresDue>

  export const codec = (): Codec<ErasuresDue> => {
    if (_codec == null) {
      _codec = message<ErasuresDue>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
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

  export function encode (obj: Partial<ErasuresDue>): Uint8Array {
    return encodeMessage(obj, ErasuresDue.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasuresDue>): ErasuresDue {
    return decodeMessage(buf, ErasuresDue.codec(), opts)
  }
}

export interface NodeDescribed {
  incarnation: Uint8Array
  zone?: string
  addresses: string[]
  name: string
}

export namespace NodeDescribed {
  let _codec: Codec<NodeDescribed>

  export const codec = (): Codec<NodeDescribed> => {
    if (_codec == null) {
      _codec = message<NodeDescribed>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.incarnation != null && obj.incarnation.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.incarnation)
        }

        if (obj.zone != null) {
          w.uint32(18)
          w.string(obj.zone)
        }

        if (obj.addresses != null && obj.addresses.length > 0) {
          for (const value of obj.addresses) {
            w.uint32(26)
            w.string(value)
          }
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(34)
          w.string(obj.name)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          incarnation: NO_BYTES,
          addresses: [],
          name: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.incarnation = reader.bytes()
              break
            }
            case 2: {
              obj.zone = reader.string()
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
              obj.name = reader.string()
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

  export function encode (obj: Partial<NodeDescribed>): Uint8Array {
    return encodeMessage(obj, NodeDescribed.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeDescribed>): NodeDescribed {
    return decodeMessage(buf, NodeDescribed.codec(), opts)
  }
}

export interface NodeDraining {
  peerId: string
}

export namespace NodeDraining {
  let _codec: Codec<NodeDraining>

  export const codec = (): Codec<NodeDraining> => {
    if (_codec == null) {
      _codec = message<NodeDraining>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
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

  export function encode (obj: Partial<NodeDraining>): Uint8Array {
    return encodeMessage(obj, NodeDraining.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeDraining>): NodeDraining {
    return decodeMessage(buf, NodeDraining.codec(), opts)
  }
}

export interface NodeResumed {
  peerId: string
}

export namespace NodeResumed {
  let _codec: Codec<NodeResumed>

  export const codec = (): Codec<NodeResumed> => {
    if (_codec == null) {
      _codec = message<NodeResumed>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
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

  export function encode (obj: Partial<NodeResumed>): Uint8Array {
    return encodeMessage(obj, NodeResumed.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeResumed>): NodeResumed {
    return decodeMessage(buf, NodeResumed.codec(), opts)
  }
}

export interface NodeRemoved {
  peerId: string
  draining: bigint
}

export namespace NodeRemoved {
  let _codec: Codec<NodeRemoved>

  export const codec = (): Codec<NodeRemoved> => {
    if (_codec == null) {
      _codec = message<NodeRemoved>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if ((obj.draining != null && obj.draining !== 0n)) {
          w.uint32(16)
          obj.draining < 0x100000000n ? w.uint64Number(Number(obj.draining)) : w.uint64(obj.draining)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          draining: 0n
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
              obj.draining = reader.uint64()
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

  export function encode (obj: Partial<NodeRemoved>): Uint8Array {
    return encodeMessage(obj, NodeRemoved.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeRemoved>): NodeRemoved {
    return decodeMessage(buf, NodeRemoved.codec(), opts)
  }
}

export interface NodeForgotten {
  peerId: string
}

export namespace NodeForgotten {
  let _codec: Codec<NodeForgotten>

  export const codec = (): Codec<NodeForgotten> => {
    if (_codec == null) {
      _codec = message<NodeForgotten>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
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

  export function encode (obj: Partial<NodeForgotten>): Uint8Array {
    return encodeMessage(obj, NodeForgotten.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeForgotten>): NodeForgotten {
    return decodeMessage(buf, NodeForgotten.codec(), opts)
  }
}

export interface NodeLost {
  peerId: string
}

export namespace NodeLost {
  let _codec: Codec<NodeLost>

  export const codec = (): Codec<NodeLost> => {
    if (_codec == null) {
      _codec = message<NodeLost>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(10)
          w.string(obj.peerId)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.peerId = reader.string()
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

  export function encode (obj: Partial<NodeLost>): Uint8Array {
    return encodeMessage(obj, NodeLost.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NodeLost>): NodeLost {
    return decodeMessage(buf, NodeLost.codec(), opts)
  }
}

export interface SignedStatement {
  statement: Uint8Array
  signature: Uint8Array
}

export namespace SignedStatement {
  let _codec: Codec<SignedStatement>

  export const codec = (): Codec<SignedStatement> => {
    if (_codec == null) {
      _codec = message<SignedStatement>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.statement != null && obj.statement.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.statement)
        }

        if ((obj.signature != null && obj.signature.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.signature)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          statement: NO_BYTES,
          signature: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.statement = reader.bytes()
              break
            }
            case 2: {
              obj.signature = reader.bytes()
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

  export function encode (obj: Partial<SignedStatement>): Uint8Array {
    return encodeMessage(obj, SignedStatement.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SignedStatement>): SignedStatement {
    return decodeMessage(buf, SignedStatement.codec(), opts)
  }
}

export interface Statement {
  cluster: Uint8Array
  peerId: string
  incarnation: Uint8Array
  asOf: bigint
  nonce: Uint8Array
  segments: Uint8Array[]
}

export namespace Statement {
  let _codec: Codec<Statement>

  export const codec = (): Codec<Statement> => {
    if (_codec == null) {
      _codec = message<Statement>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cluster != null && obj.cluster.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.cluster)
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(18)
          w.string(obj.peerId)
        }

        if ((obj.incarnation != null && obj.incarnation.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.incarnation)
        }

        if ((obj.asOf != null && obj.asOf !== 0n)) {
          w.uint32(32)
          obj.asOf < 0x100000000n ? w.uint64Number(Number(obj.asOf)) : w.uint64(obj.asOf)
        }

        if ((obj.nonce != null && obj.nonce.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.nonce)
        }

        if (obj.segments != null && obj.segments.length > 0) {
          for (const value of obj.segments) {
            w.uint32(50)
            w.bytes(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          cluster: NO_BYTES,
          peerId: '',
          incarnation: NO_BYTES,
          asOf: 0n,
          nonce: NO_BYTES,
          segments: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.cluster = reader.bytes()
              break
            }
            case 2: {
              obj.peerId = reader.string()
              break
            }
            case 3: {
              obj.incarnation = reader.bytes()
              break
            }
            case 4: {
              obj.asOf = reader.uint64()
              break
            }
            case 5: {
              obj.nonce = reader.bytes()
              break
            }
            case 6: {
              if (opts.limits?.segments != null && obj.segments.length === opts.limits.segments) {
                throw new MaxLengthError('Decode error - repeated field "segments" had too many elements')
              }

              obj.segments.push(reader.bytes())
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

  export function encode (obj: Partial<Statement>): Uint8Array {
    return encodeMessage(obj, Statement.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Statement>): Statement {
    return decodeMessage(buf, Statement.codec(), opts)
  }
}

export interface SignedErasureStatement {
  statement: Uint8Array
  signature: Uint8Array
}

export namespace SignedErasureStatement {
  let _codec: Codec<SignedErasureStatement>

  export const codec = (): Codec<SignedErasureStatement> => {
    if (_codec == null) {
      _codec = message<SignedErasureStatement>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.statement != null && obj.statement.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.statement)
        }

        if ((obj.signature != null && obj.signature.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.signature)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          statement: NO_BYTES,
          signature: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.statement = reader.bytes()
              break
            }
            case 2: {
              obj.signature = reader.bytes()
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

  export function encode (obj: Partial<SignedErasureStatement>): Uint8Array {
    return encodeMessage(obj, SignedErasureStatement.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SignedErasureStatement>): SignedErasureStatement {
    return decodeMessage(buf, SignedErasureStatement.codec(), opts)
  }
}

export interface ErasureStatement {
  cluster: Uint8Array
  peerId: string
  incarnation: Uint8Array
  asOf: bigint
  nonce: Uint8Array
  left: string[]
  removed: string[]
}

export namespace ErasureStatement {
  let _codec: Codec<ErasureStatement>

  export const codec = (): Codec<ErasureStatement> => {
    if (_codec == null) {
      _codec = message<ErasureStatement>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cluster != null && obj.cluster.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.cluster)
        }

        if ((obj.peerId != null && obj.peerId !== '')) {
          w.uint32(18)
          w.string(obj.peerId)
        }

        if ((obj.incarnation != null && obj.incarnation.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.incarnation)
        }

        if ((obj.asOf != null && obj.asOf !== 0n)) {
          w.uint32(32)
          obj.asOf < 0x100000000n ? w.uint64Number(Number(obj.asOf)) : w.uint64(obj.asOf)
        }

        if ((obj.nonce != null && obj.nonce.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.nonce)
        }

        if (obj.left != null && obj.left.length > 0) {
          for (const value of obj.left) {
            w.uint32(50)
            w.string(value)
          }
        }

        if (obj.removed != null && obj.removed.length > 0) {
          for (const value of obj.removed) {
            w.uint32(58)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          cluster: NO_BYTES,
          peerId: '',
          incarnation: NO_BYTES,
          asOf: 0n,
          nonce: NO_BYTES,
          left: [],
          removed: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.cluster = reader.bytes()
              break
            }
            case 2: {
              obj.peerId = reader.string()
              break
            }
            case 3: {
              obj.incarnation = reader.bytes()
              break
            }
            case 4: {
              obj.asOf = reader.uint64()
              break
            }
            case 5: {
              obj.nonce = reader.bytes()
              break
            }
            case 6: {
              if (opts.limits?.left != null && obj.left.length === opts.limits.left) {
                throw new MaxLengthError('Decode error - repeated field "left" had too many elements')
              }

              obj.left.push(reader.string())
              break
            }
            case 7: {
              if (opts.limits?.removed != null && obj.removed.length === opts.limits.removed) {
                throw new MaxLengthError('Decode error - repeated field "removed" had too many elements')
              }

              obj.removed.push(reader.string())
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

  export function encode (obj: Partial<ErasureStatement>): Uint8Array {
    return encodeMessage(obj, ErasureStatement.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasureStatement>): ErasureStatement {
    return decodeMessage(buf, ErasureStatement.codec(), opts)
  }
}

export interface SignedCredential {
  credential: Uint8Array
  signature: Uint8Array
}

export namespace SignedCredential {
  let _codec: Codec<SignedCredential>

  export const codec = (): Codec<SignedCredential> => {
    if (_codec == null) {
      _codec = message<SignedCredential>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.credential != null && obj.credential.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.credential)
        }

        if ((obj.signature != null && obj.signature.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.signature)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          credential: NO_BYTES,
          signature: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.credential = reader.bytes()
              break
            }
            case 2: {
              obj.signature = reader.bytes()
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

  export function encode (obj: Partial<SignedCredential>): Uint8Array {
    return encodeMessage(obj, SignedCredential.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<SignedCredential>): SignedCredential {
    return decodeMessage(buf, SignedCredential.codec(), opts)
  }
}

export interface Credential {
  cluster: Uint8Array
  holder: string
  issuer: string
  rights: string[]
  pattern: string
  until: bigint
}

export namespace Credential {
  let _codec: Codec<Credential>

  export const codec = (): Codec<Credential> => {
    if (_codec == null) {
      _codec = message<Credential>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cluster != null && obj.cluster.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.cluster)
        }

        if ((obj.holder != null && obj.holder !== '')) {
          w.uint32(18)
          w.string(obj.holder)
        }

        if ((obj.issuer != null && obj.issuer !== '')) {
          w.uint32(26)
          w.string(obj.issuer)
        }

        if (obj.rights != null && obj.rights.length > 0) {
          for (const value of obj.rights) {
            w.uint32(34)
            w.string(value)
          }
        }

        if ((obj.pattern != null && obj.pattern !== '')) {
          w.uint32(42)
          w.string(obj.pattern)
        }

        if ((obj.until != null && obj.until !== 0n)) {
          w.uint32(48)
          obj.until < 0x100000000n ? w.uint64Number(Number(obj.until)) : w.uint64(obj.until)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          cluster: NO_BYTES,
          holder: '',
          issuer: '',
          rights: [],
          pattern: '',
          until: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.cluster = reader.bytes()
              break
            }
            case 2: {
              obj.holder = reader.string()
              break
            }
            case 3: {
              obj.issuer = reader.string()
              break
            }
            case 4: {
              if (opts.limits?.rights != null && obj.rights.length === opts.limits.rights) {
                throw new MaxLengthError('Decode error - repeated field "rights" had too many elements')
              }

              obj.rights.push(reader.string())
              break
            }
            case 5: {
              obj.pattern = reader.string()
              break
            }
            case 6: {
              obj.until = reader.uint64()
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

  export function encode (obj: Partial<Credential>): Uint8Array {
    return encodeMessage(obj, Credential.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Credential>): Credential {
    return decodeMessage(buf, Credential.codec(), opts)
  }
}

export interface TicketIssued {
  key: string
  uses: number
  until: bigint
  replaces: string
}

export namespace TicketIssued {
  let _codec: Codec<TicketIssued>

  export const codec = (): Codec<TicketIssued> => {
    if (_codec == null) {
      _codec = message<TicketIssued>((obj, w, opts = {}) => {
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

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          key: '',
          uses: 0,
          until: 0n,
          replaces: ''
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

  export function encode (obj: Partial<TicketIssued>): Uint8Array {
    return encodeMessage(obj, TicketIssued.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<TicketIssued>): TicketIssued {
    return decodeMessage(buf, TicketIssued.codec(), opts)
  }
}

export interface TicketWithdrawn {
  key: string
}

export namespace TicketWithdrawn {
  let _codec: Codec<TicketWithdrawn>

  export const codec = (): Codec<TicketWithdrawn> => {
    if (_codec == null) {
      _codec = message<TicketWithdrawn>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.key != null && obj.key !== '')) {
          w.uint32(10)
          w.string(obj.key)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          key: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.key = reader.string()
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

  export function encode (obj: Partial<TicketWithdrawn>): Uint8Array {
    return encodeMessage(obj, TicketWithdrawn.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<TicketWithdrawn>): TicketWithdrawn {
    return decodeMessage(buf, TicketWithdrawn.codec(), opts)
  }
}

export interface Quota {
  roomBytes?: bigint
  streams?: bigint
  bytesPerSecond?: bigint
  blocksPerSecond?: bigint
}

export namespace Quota {
  let _codec: Codec<Quota>

  export const codec = (): Codec<Quota> => {
    if (_codec == null) {
      _codec = message<Quota>((obj, w, opts = {}) => {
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

  export function encode (obj: Partial<Quota>): Uint8Array {
    return encodeMessage(obj, Quota.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Quota>): Quota {
    return decodeMessage(buf, Quota.codec(), opts)
  }
}

export interface CatalogSnapshot {
  genesis: Uint8Array
  end: bigint
  timestamp: bigint
  judged: JudgedCommand[]
  parts: CatalogPart[]
  judgedAfter: bigint
}

export namespace CatalogSnapshot {
  let _codec: Codec<CatalogSnapshot>

  export const codec = (): Codec<CatalogSnapshot> => {
    if (_codec == null) {
      _codec = message<CatalogSnapshot>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.genesis != null && obj.genesis.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.genesis)
        }

        if ((obj.end != null && obj.end !== 0n)) {
          w.uint32(16)
          obj.end < 0x100000000n ? w.uint64Number(Number(obj.end)) : w.uint64(obj.end)
        }

        if ((obj.timestamp != null && obj.timestamp !== 0n)) {
          w.uint32(24)
          obj.timestamp < 0x100000000n ? w.uint64Number(Number(obj.timestamp)) : w.uint64(obj.timestamp)
        }

        if (obj.judged != null && obj.judged.length > 0) {
          for (const value of obj.judged) {
            w.uint32(34)
            JudgedCommand.codec().encode(value, w)
          }
        }

        if (obj.parts != null && obj.parts.length > 0) {
          for (const value of obj.parts) {
            w.uint32(42)
            CatalogPart.codec().encode(value, w)
          }
        }

        if ((obj.judgedAfter != null && obj.judgedAfter !== 0n)) {
          w.uint32(48)
          obj.judgedAfter < 0x100000000n ? w.uint64Number(Number(obj.judgedAfter)) : w.uint64(obj.judgedAfter)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          genesis: NO_BYTES,
          end: 0n,
          timestamp: 0n,
          judged: [],
          parts: [],
          judgedAfter: 0n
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
              obj.end = reader.uint64()
              break
            }
            case 3: {
              obj.timestamp = reader.uint64()
              break
            }
            case 4: {
              if (opts.limits?.judged != null && obj.judged.length === opts.limits.judged) {
                throw new MaxLengthError('Decode error - repeated field "judged" had too many elements')
              }

              obj.judged.push(JudgedCommand.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.judged$
              }))
              break
            }
            case 5: {
              if (opts.limits?.parts != null && obj.parts.length === opts.limits.parts) {
                throw new MaxLengthError('Decode error - repeated field "parts" had too many elements')
              }

              obj.parts.push(CatalogPart.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.parts$
              }))
              break
            }
            case 6: {
              obj.judgedAfter = reader.uint64()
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

  export function encode (obj: Partial<CatalogSnapshot>): Uint8Array {
    return encodeMessage(obj, CatalogSnapshot.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<CatalogSnapshot>): CatalogSnapshot {
    return decodeMessage(buf, CatalogSnapshot.codec(), opts)
  }
}

export interface JudgedCommand {
  key: string
  issuedAt: bigint
}

export namespace JudgedCommand {
  let _codec: Codec<JudgedCommand>

  export const codec = (): Codec<JudgedCommand> => {
    if (_codec == null) {
      _codec = message<JudgedCommand>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.key != null && obj.key !== '')) {
          w.uint32(10)
          w.string(obj.key)
        }

        if ((obj.issuedAt != null && obj.issuedAt !== 0n)) {
          w.uint32(16)
          obj.issuedAt < 0x100000000n ? w.uint64Number(Number(obj.issuedAt)) : w.uint64(obj.issuedAt)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          key: '',
          issuedAt: 0n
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
              obj.issuedAt = reader.uint64()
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

  export function encode (obj: Partial<JudgedCommand>): Uint8Array {
    return encodeMessage(obj, JudgedCommand.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<JudgedCommand>): JudgedCommand {
    return decodeMessage(buf, JudgedCommand.codec(), opts)
  }
}

export interface CatalogPart {
  name: string
  state: Uint8Array
}

export namespace CatalogPart {
  let _codec: Codec<CatalogPart>

  export const codec = (): Codec<CatalogPart> => {
    if (_codec == null) {
      _codec = message<CatalogPart>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.state != null && obj.state.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.state)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          state: NO_BYTES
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

  export function encode (obj: Partial<CatalogPart>): Uint8Array {
    return encodeMessage(obj, CatalogPart.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<CatalogPart>): CatalogPart {
    return decodeMessage(buf, CatalogPart.codec(), opts)
  }
}

export interface FollowedBlocks {
  blocks: FollowedBlock[]
}

export namespace FollowedBlocks {
  let _codec: Codec<FollowedBlocks>

  export const codec = (): Codec<FollowedBlocks> => {
    if (_codec == null) {
      _codec = message<FollowedBlocks>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.blocks != null && obj.blocks.length > 0) {
          for (const value of obj.blocks) {
            w.uint32(10)
            FollowedBlock.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          blocks: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.blocks != null && obj.blocks.length === opts.limits.blocks) {
                throw new MaxLengthError('Decode error - repeated field "blocks" had too many elements')
              }

              obj.blocks.push(FollowedBlock.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.blocks$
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

  export function encode (obj: Partial<FollowedBlocks>): Uint8Array {
    return encodeMessage(obj, FollowedBlocks.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<FollowedBlocks>): FollowedBlocks {
    return decodeMessage(buf, FollowedBlocks.codec(), opts)
  }
}

export interface FollowedBlock {
  height: bigint
  timestamp: bigint
  data: Uint8Array
}

export namespace FollowedBlock {
  let _codec: Codec<FollowedBlock>

  export const codec = (): Codec<FollowedBlock> => {
    if (_codec == null) {
      _codec = message<FollowedBlock>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(8)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if ((obj.timestamp != null && obj.timestamp !== 0n)) {
          w.uint32(16)
          obj.timestamp < 0x100000000n ? w.uint64Number(Number(obj.timestamp)) : w.uint64(obj.timestamp)
        }

        if ((obj.data != null && obj.data.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.data)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          height: 0n,
          timestamp: 0n,
          data: NO_BYTES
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
              obj.timestamp = reader.uint64()
              break
            }
            case 3: {
              obj.data = reader.bytes()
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

  export function encode (obj: Partial<FollowedBlock>): Uint8Array {
    return encodeMessage(obj, FollowedBlock.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<FollowedBlock>): FollowedBlock {
    return decodeMessage(buf, FollowedBlock.codec(), opts)
  }
}

export interface StreamsPart {
  streams: StreamRecord[]
  purged: Uint8Array[]
}

export namespace StreamsPart {
  let _codec: Codec<StreamsPart>

  export const codec = (): Codec<StreamsPart> => {
    if (_codec == null) {
      _codec = message<StreamsPart>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.streams != null && obj.streams.length > 0) {
          for (const value of obj.streams) {
            w.uint32(10)
            StreamRecord.codec().encode(value, w)
          }
        }

        if (obj.purged != null && obj.purged.length > 0) {
          for (const value of obj.purged) {
            w.uint32(18)
            w.bytes(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streams: [],
          purged: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.streams != null && obj.streams.length === opts.limits.streams) {
                throw new MaxLengthError('Decode error - repeated field "streams" had too many elements')
              }

              obj.streams.push(StreamRecord.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.streams$
              }))
              break
            }
            case 2: {
              if (opts.limits?.purged != null && obj.purged.length === opts.limits.purged) {
                throw new MaxLengthError('Decode error - repeated field "purged" had too many elements')
              }

              obj.purged.push(reader.bytes())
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

  export function encode (obj: Partial<StreamsPart>): Uint8Array {
    return encodeMessage(obj, StreamsPart.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamsPart>): StreamsPart {
    return decodeMessage(buf, StreamsPart.codec(), opts)
  }
}

export interface StreamRecord {
  genesis: Uint8Array
  height: bigint
  purgeAt?: bigint
  roomBytes?: bigint
  successor: Uint8Array
  payer: string
  quotaBytes?: bigint
  abandonedBy: string
}

export namespace StreamRecord {
  let _codec: Codec<StreamRecord>

  export const codec = (): Codec<StreamRecord> => {
    if (_codec == null) {
      _codec = message<StreamRecord>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.genesis != null && obj.genesis.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.genesis)
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(16)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if (obj.purgeAt != null) {
          w.uint32(24)
          obj.purgeAt < 0x100000000n ? w.uint64Number(Number(obj.purgeAt)) : w.uint64(obj.purgeAt)
        }

        if (obj.roomBytes != null) {
          w.uint32(32)
          obj.roomBytes < 0x100000000n ? w.uint64Number(Number(obj.roomBytes)) : w.uint64(obj.roomBytes)
        }

        if ((obj.successor != null && obj.successor.byteLength > 0)) {
          w.uint32(42)
          w.bytes(obj.successor)
        }

        if ((obj.payer != null && obj.payer !== '')) {
          w.uint32(50)
          w.string(obj.payer)
        }

        if (obj.quotaBytes != null) {
          w.uint32(56)
          obj.quotaBytes < 0x100000000n ? w.uint64Number(Number(obj.quotaBytes)) : w.uint64(obj.quotaBytes)
        }

        if ((obj.abandonedBy != null && obj.abandonedBy !== '')) {
          w.uint32(66)
          w.string(obj.abandonedBy)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          genesis: NO_BYTES,
          height: 0n,
          successor: NO_BYTES,
          payer: '',
          abandonedBy: ''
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
              obj.height = reader.uint64()
              break
            }
            case 3: {
              obj.purgeAt = reader.uint64()
              break
            }
            case 4: {
              obj.roomBytes = reader.uint64()
              break
            }
            case 5: {
              obj.successor = reader.bytes()
              break
            }
            case 6: {
              obj.payer = reader.string()
              break
            }
            case 7: {
              obj.quotaBytes = reader.uint64()
              break
            }
            case 8: {
              obj.abandonedBy = reader.string()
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

  export function encode (obj: Partial<StreamRecord>): Uint8Array {
    return encodeMessage(obj, StreamRecord.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamRecord>): StreamRecord {
    return decodeMessage(buf, StreamRecord.codec(), opts)
  }
}

export interface ErasuresPart {
  erasures: ErasureRecord[]
}

export namespace ErasuresPart {
  let _codec: Codec<ErasuresPart>

  export const codec = (): Codec<ErasuresPart> => {
    if (_codec == null) {
      _codec = message<ErasuresPart>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.erasures != null && obj.erasures.length > 0) {
          for (const value of obj.erasures) {
            w.uint32(10)
            ErasureRecord.codec().encode(value, w)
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

              obj.erasures.push(ErasureRecord.codec().decode(reader, reader.uint32(), {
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

  export function encode (obj: Partial<ErasuresPart>): Uint8Array {
    return encodeMessage(obj, ErasuresPart.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasuresPart>): ErasuresPart {
    return decodeMessage(buf, ErasuresPart.codec(), opts)
  }
}

export interface ErasureRecord {
  height: bigint
  streamId: Uint8Array
  runs: Uint8Array
  blocks: bigint
  by: string
  reference: string
  requestedAt: bigint
  dueAt: bigint
  due?: bigint
  canceled?: bigint
  needsAdmin: boolean
}

export namespace ErasureRecord {
  let _codec: Codec<ErasureRecord>

  export const codec = (): Codec<ErasureRecord> => {
    if (_codec == null) {
      _codec = message<ErasureRecord>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(8)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.streamId)
        }

        if ((obj.runs != null && obj.runs.byteLength > 0)) {
          w.uint32(26)
          w.bytes(obj.runs)
        }

        if ((obj.blocks != null && obj.blocks !== 0n)) {
          w.uint32(32)
          obj.blocks < 0x100000000n ? w.uint64Number(Number(obj.blocks)) : w.uint64(obj.blocks)
        }

        if ((obj.by != null && obj.by !== '')) {
          w.uint32(42)
          w.string(obj.by)
        }

        if ((obj.reference != null && obj.reference !== '')) {
          w.uint32(50)
          w.string(obj.reference)
        }

        if ((obj.requestedAt != null && obj.requestedAt !== 0n)) {
          w.uint32(56)
          obj.requestedAt < 0x100000000n ? w.uint64Number(Number(obj.requestedAt)) : w.uint64(obj.requestedAt)
        }

        if ((obj.dueAt != null && obj.dueAt !== 0n)) {
          w.uint32(64)
          obj.dueAt < 0x100000000n ? w.uint64Number(Number(obj.dueAt)) : w.uint64(obj.dueAt)
        }

        if (obj.due != null) {
          w.uint32(72)
          obj.due < 0x100000000n ? w.uint64Number(Number(obj.due)) : w.uint64(obj.due)
        }

        if (obj.canceled != null) {
          w.uint32(80)
          obj.canceled < 0x100000000n ? w.uint64Number(Number(obj.canceled)) : w.uint64(obj.canceled)
        }

        if ((obj.needsAdmin != null && obj.needsAdmin !== false)) {
          w.uint32(88)
          w.bool(obj.needsAdmin)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          height: 0n,
          streamId: NO_BYTES,
          runs: NO_BYTES,
          blocks: 0n,
          by: '',
          reference: '',
          requestedAt: 0n,
          dueAt: 0n,
          needsAdmin: false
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
              obj.streamId = reader.bytes()
              break
            }
            case 3: {
              obj.runs = reader.bytes()
              break
            }
            case 4: {
              obj.blocks = reader.uint64()
              break
            }
            case 5: {
              obj.by = reader.string()
              break
            }
            case 6: {
              obj.reference = reader.string()
              break
            }
            case 7: {
              obj.requestedAt = reader.uint64()
              break
            }
            case 8: {
              obj.dueAt = reader.uint64()
              break
            }
            case 9: {
              obj.due = reader.uint64()
              break
            }
            case 10: {
              obj.canceled = reader.uint64()
              break
            }
            case 11: {
              obj.needsAdmin = reader.bool()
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

  export function encode (obj: Partial<ErasureRecord>): Uint8Array {
    return encodeMessage(obj, ErasureRecord.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ErasureRecord>): ErasureRecord {
    return decodeMessage(buf, ErasureRecord.codec(), opts)
  }
}

export interface AccessPart {
  rules: AccessRule[]
  groups: KeyGroup[]
  lists: StreamLists[]
}

export namespace AccessPart {
  let _codec: Codec<AccessPart>

  export const codec = (): Codec<AccessPart> => {
    if (_codec == null) {
      _codec = message<AccessPart>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.rules != null && obj.rules.length > 0) {
          for (const value of obj.rules) {
            w.uint32(10)
            AccessRule.codec().encode(value, w)
          }
        }

        if (obj.groups != null && obj.groups.length > 0) {
          for (const value of obj.groups) {
            w.uint32(18)
            KeyGroup.codec().encode(value, w)
          }
        }

        if (obj.lists != null && obj.lists.length > 0) {
          for (const value of obj.lists) {
            w.uint32(26)
            StreamLists.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          rules: [],
          groups: [],
          lists: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.rules != null && obj.rules.length === opts.limits.rules) {
                throw new MaxLengthError('Decode error - repeated field "rules" had too many elements')
              }

              obj.rules.push(AccessRule.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.rules$
              }))
              break
            }
            case 2: {
              if (opts.limits?.groups != null && obj.groups.length === opts.limits.groups) {
                throw new MaxLengthError('Decode error - repeated field "groups" had too many elements')
              }

              obj.groups.push(KeyGroup.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.groups$
              }))
              break
            }
            case 3: {
              if (opts.limits?.lists != null && obj.lists.length === opts.limits.lists) {
                throw new MaxLengthError('Decode error - repeated field "lists" had too many elements')
              }

              obj.lists.push(StreamLists.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.lists$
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

  export function encode (obj: Partial<AccessPart>): Uint8Array {
    return encodeMessage(obj, AccessPart.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AccessPart>): AccessPart {
    return decodeMessage(buf, AccessPart.codec(), opts)
  }
}

export interface AccessRule {
  subject: string
  right: string
  pattern: string
  until?: bigint
  quota?: Quota
  by: string
  height: bigint
  byList: Uint8Array
}

export namespace AccessRule {
  let _codec: Codec<AccessRule>

  export const codec = (): Codec<AccessRule> => {
    if (_codec == null) {
      _codec = message<AccessRule>((obj, w, opts = {}) => {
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

        if (obj.quota != null) {
          w.uint32(42)
          Quota.codec().encode(obj.quota, w)
        }

        if ((obj.by != null && obj.by !== '')) {
          w.uint32(50)
          w.string(obj.by)
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(56)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if ((obj.byList != null && obj.byList.byteLength > 0)) {
          w.uint32(66)
          w.bytes(obj.byList)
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
          height: 0n,
          byList: NO_BYTES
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
              obj.quota = Quota.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.quota
              })
              break
            }
            case 6: {
              obj.by = reader.string()
              break
            }
            case 7: {
              obj.height = reader.uint64()
              break
            }
            case 8: {
              obj.byList = reader.bytes()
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

  export function encode (obj: Partial<AccessRule>): Uint8Array {
    return encodeMessage(obj, AccessRule.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<AccessRule>): AccessRule {
    return decodeMessage(buf, AccessRule.codec(), opts)
  }
}

export interface StreamLists {
  streamId: Uint8Array
  name: string
  writers: string[]
  readers: string[]
  admins: string[]
  gone: boolean
}

export namespace StreamLists {
  let _codec: Codec<StreamLists>

  export const codec = (): Codec<StreamLists> => {
    if (_codec == null) {
      _codec = message<StreamLists>((obj, w, opts = {}) => {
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

        if (obj.writers != null && obj.writers.length > 0) {
          for (const value of obj.writers) {
            w.uint32(26)
            w.string(value)
          }
        }

        if (obj.readers != null && obj.readers.length > 0) {
          for (const value of obj.readers) {
            w.uint32(34)
            w.string(value)
          }
        }

        if (obj.admins != null && obj.admins.length > 0) {
          for (const value of obj.admins) {
            w.uint32(42)
            w.string(value)
          }
        }

        if ((obj.gone != null && obj.gone !== false)) {
          w.uint32(48)
          w.bool(obj.gone)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          name: '',
          writers: [],
          readers: [],
          admins: [],
          gone: false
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
              if (opts.limits?.writers != null && obj.writers.length === opts.limits.writers) {
                throw new MaxLengthError('Decode error - repeated field "writers" had too many elements')
              }

              obj.writers.push(reader.string())
              break
            }
            case 4: {
              if (opts.limits?.readers != null && obj.readers.length === opts.limits.readers) {
                throw new MaxLengthError('Decode error - repeated field "readers" had too many elements')
              }

              obj.readers.push(reader.string())
              break
            }
            case 5: {
              if (opts.limits?.admins != null && obj.admins.length === opts.limits.admins) {
                throw new MaxLengthError('Decode error - repeated field "admins" had too many elements')
              }

              obj.admins.push(reader.string())
              break
            }
            case 6: {
              obj.gone = reader.bool()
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

export interface MembersPart {
  members: MemberRecord[]
  removed: string[]
  tickets: TicketRecord[]
  changedAt: bigint
  removedAt: bigint[]
  forgotten: string[]
  formerNames: string[]
}

export namespace MembersPart {
  let _codec: Codec<MembersPart>

  export const codec = (): Codec<MembersPart> => {
    if (_codec == null) {
      _codec = message<MembersPart>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.members != null && obj.members.length > 0) {
          for (const value of obj.members) {
            w.uint32(10)
            MemberRecord.codec().encode(value, w)
          }
        }

        if (obj.removed != null && obj.removed.length > 0) {
          for (const value of obj.removed) {
            w.uint32(18)
            w.string(value)
          }
        }

        if (obj.tickets != null && obj.tickets.length > 0) {
          for (const value of obj.tickets) {
            w.uint32(26)
            TicketRecord.codec().encode(value, w)
          }
        }

        if ((obj.changedAt != null && obj.changedAt !== 0n)) {
          w.uint32(32)
          obj.changedAt < 0x100000000n ? w.uint64Number(Number(obj.changedAt)) : w.uint64(obj.changedAt)
        }

        if (obj.removedAt != null && obj.removedAt.length > 0) {
          for (const value of obj.removedAt) {
            w.uint32(40)
            value < 0x100000000n ? w.uint64Number(Number(value)) : w.uint64(value)
          }
        }

        if (obj.forgotten != null && obj.forgotten.length > 0) {
          for (const value of obj.forgotten) {
            w.uint32(50)
            w.string(value)
          }
        }

        if (obj.formerNames != null && obj.formerNames.length > 0) {
          for (const value of obj.formerNames) {
            w.uint32(58)
            w.string(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          members: [],
          removed: [],
          tickets: [],
          changedAt: 0n,
          removedAt: [],
          forgotten: [],
          formerNames: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.members != null && obj.members.length === opts.limits.members) {
                throw new MaxLengthError('Decode error - repeated field "members" had too many elements')
              }

              obj.members.push(MemberRecord.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.members$
              }))
              break
            }
            case 2: {
              if (opts.limits?.removed != null && obj.removed.length === opts.limits.removed) {
                throw new MaxLengthError('Decode error - repeated field "removed" had too many elements')
              }

              obj.removed.push(reader.string())
              break
            }
            case 3: {
              if (opts.limits?.tickets != null && obj.tickets.length === opts.limits.tickets) {
                throw new MaxLengthError('Decode error - repeated field "tickets" had too many elements')
              }

              obj.tickets.push(TicketRecord.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.tickets$
              }))
              break
            }
            case 4: {
              obj.changedAt = reader.uint64()
              break
            }
            case 5: {
              if (opts.limits?.removedAt != null && obj.removedAt.length === opts.limits.removedAt) {
                throw new MaxLengthError('Decode error - repeated field "removedAt" had too many elements')
              }

              obj.removedAt.push(reader.uint64())
              break
            }
            case 6: {
              if (opts.limits?.forgotten != null && obj.forgotten.length === opts.limits.forgotten) {
                throw new MaxLengthError('Decode error - repeated field "forgotten" had too many elements')
              }

              obj.forgotten.push(reader.string())
              break
            }
            case 7: {
              if (opts.limits?.formerNames != null && obj.formerNames.length === opts.limits.formerNames) {
                throw new MaxLengthError('Decode error - repeated field "formerNames" had too many elements')
              }

              obj.formerNames.push(reader.string())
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

  export function encode (obj: Partial<MembersPart>): Uint8Array {
    return encodeMessage(obj, MembersPart.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<MembersPart>): MembersPart {
    return decodeMessage(buf, MembersPart.codec(), opts)
  }
}

export interface MemberRecord {
  peerId: string
  incarnation: Uint8Array
  zone: string
  addresses: string[]
  height: bigint
  draining?: bigint
  lost?: bigint
  name: string
  number: number
  replacedBy: string
}

export namespace MemberRecord {
  let _codec: Codec<MemberRecord>

  export const codec = (): Codec<MemberRecord> => {
    if (_codec == null) {
      _codec = message<MemberRecord>((obj, w, opts = {}) => {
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

        if (obj.addresses != null && obj.addresses.length > 0) {
          for (const value of obj.addresses) {
            w.uint32(34)
            w.string(value)
          }
        }

        if ((obj.height != null && obj.height !== 0n)) {
          w.uint32(40)
          obj.height < 0x100000000n ? w.uint64Number(Number(obj.height)) : w.uint64(obj.height)
        }

        if (obj.draining != null) {
          w.uint32(48)
          obj.draining < 0x100000000n ? w.uint64Number(Number(obj.draining)) : w.uint64(obj.draining)
        }

        if (obj.lost != null) {
          w.uint32(56)
          obj.lost < 0x100000000n ? w.uint64Number(Number(obj.lost)) : w.uint64(obj.lost)
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(66)
          w.string(obj.name)
        }

        if ((obj.number != null && obj.number !== 0)) {
          w.uint32(72)
          w.uint32(obj.number)
        }

        if ((obj.replacedBy != null && obj.replacedBy !== '')) {
          w.uint32(82)
          w.string(obj.replacedBy)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          peerId: '',
          incarnation: NO_BYTES,
          zone: '',
          addresses: [],
          height: 0n,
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
              obj.incarnation = reader.bytes()
              break
            }
            case 3: {
              obj.zone = reader.string()
              break
            }
            case 4: {
              if (opts.limits?.addresses != null && obj.addresses.length === opts.limits.addresses) {
                throw new MaxLengthError('Decode error - repeated field "addresses" had too many elements')
              }

              obj.addresses.push(reader.string())
              break
            }
            case 5: {
              obj.height = reader.uint64()
              break
            }
            case 6: {
              obj.draining = reader.uint64()
              break
            }
            case 7: {
              obj.lost = reader.uint64()
              break
            }
            case 8: {
              obj.name = reader.string()
              break
            }
            case 9: {
              obj.number = reader.uint32()
              break
            }
            case 10: {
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

  export function encode (obj: Partial<MemberRecord>): Uint8Array {
    return encodeMessage(obj, MemberRecord.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<MemberRecord>): MemberRecord {
    return decodeMessage(buf, MemberRecord.codec(), opts)
  }
}

export interface TicketRecord {
  key: string
  uses: number
  until: bigint
  replaces: string
  by: string
}

export namespace TicketRecord {
  let _codec: Codec<TicketRecord>

  export const codec = (): Codec<TicketRecord> => {
    if (_codec == null) {
      _codec = message<TicketRecord>((obj, w, opts = {}) => {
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

  export function encode (obj: Partial<TicketRecord>): Uint8Array {
    return encodeMessage(obj, TicketRecord.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<TicketRecord>): TicketRecord {
    return decodeMessage(buf, TicketRecord.codec(), opts)
  }
}
