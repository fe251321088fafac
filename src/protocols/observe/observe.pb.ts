import { decodeMessage, encodeMessage, MaxLengthError, message } from 'protons-runtime'
import type { Codec, DecodeOptions } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'

const NO_BYTES = new Uint8Array(0)

export interface ObserveRequest {
  watch?: Watch
  history?: HistoryAfter
  log?: LogAfter
  metrics?: HistoryAfter
  lags?: HistoryAfter
  sizes: boolean
  byteHistory?: HistoryAfter
}

export namespace ObserveRequest {
  let _codec: Codec<ObserveRequest>

  export const codec = (): Codec<ObserveRequest> => {
    if (_codec == null) {
      _codec = message<ObserveRequest>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.watch != null) {
          w.uint32(10)
          Watch.codec().encode(obj.watch, w)
        }

        if (obj.history != null) {
          w.uint32(18)
          HistoryAfter.codec().encode(obj.history, w)
        }

        if (obj.log != null) {
          w.uint32(26)
          LogAfter.codec().encode(obj.log, w)
        }

        if (obj.metrics != null) {
          w.uint32(34)
          HistoryAfter.codec().encode(obj.metrics, w)
        }

        if (obj.lags != null) {
          w.uint32(42)
          HistoryAfter.codec().encode(obj.lags, w)
        }

        if ((obj.sizes != null && obj.sizes !== false)) {
          w.uint32(48)
          w.bool(obj.sizes)
        }

        if (obj.byteHistory != null) {
          w.uint32(58)
          HistoryAfter.codec().encode(obj.byteHistory, w)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          sizes: false
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.watch = Watch.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.watch
              })
              break
            }
            case 2: {
              obj.history = HistoryAfter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.history
              })
              break
            }
            case 3: {
              obj.log = LogAfter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.log
              })
              break
            }
            case 4: {
              obj.metrics = HistoryAfter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.metrics
              })
              break
            }
            case 5: {
              obj.lags = HistoryAfter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.lags
              })
              break
            }
            case 6: {
              obj.sizes = reader.bool()
              break
            }
            case 7: {
              obj.byteHistory = HistoryAfter.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.byteHistory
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

  export function encode (obj: Partial<ObserveRequest>): Uint8Array {
    return encodeMessage(obj, ObserveRequest.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ObserveRequest>): ObserveRequest {
    return decodeMessage(buf, ObserveRequest.codec(), opts)
  }
}

export interface Watch {
  since: string
  waitMs: number
  progressMs: number
}

export namespace Watch {
  let _codec: Codec<Watch>

  export const codec = (): Codec<Watch> => {
    if (_codec == null) {
      _codec = message<Watch>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.since != null && obj.since !== '')) {
          w.uint32(10)
          w.string(obj.since)
        }

        if ((obj.waitMs != null && obj.waitMs !== 0)) {
          w.uint32(16)
          w.uint32(obj.waitMs)
        }

        if ((obj.progressMs != null && obj.progressMs !== 0)) {
          w.uint32(24)
          w.uint32(obj.progressMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          since: '',
          waitMs: 0,
          progressMs: 0
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.since = reader.string()
              break
            }
            case 2: {
              obj.waitMs = reader.uint32()
              break
            }
            case 3: {
              obj.progressMs = reader.uint32()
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

  export function encode (obj: Partial<Watch>): Uint8Array {
    return encodeMessage(obj, Watch.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Watch>): Watch {
    return decodeMessage(buf, Watch.codec(), opts)
  }
}

export interface HistoryAfter {
  afterMs: bigint
}

export namespace HistoryAfter {
  let _codec: Codec<HistoryAfter>

  export const codec = (): Codec<HistoryAfter> => {
    if (_codec == null) {
      _codec = message<HistoryAfter>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.afterMs != null && obj.afterMs !== 0n)) {
          w.uint32(8)
          obj.afterMs < 0x100000000n ? w.uint64Number(Number(obj.afterMs)) : w.uint64(obj.afterMs)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          afterMs: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.afterMs = reader.uint64()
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

  export function encode (obj: Partial<HistoryAfter>): Uint8Array {
    return encodeMessage(obj, HistoryAfter.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<HistoryAfter>): HistoryAfter {
    return decodeMessage(buf, HistoryAfter.codec(), opts)
  }
}

export interface LogAfter {
  after: bigint
}

export namespace LogAfter {
  let _codec: Codec<LogAfter>

  export const codec = (): Codec<LogAfter> => {
    if (_codec == null) {
      _codec = message<LogAfter>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.after != null && obj.after !== 0n)) {
          w.uint32(8)
          obj.after < 0x100000000n ? w.uint64Number(Number(obj.after)) : w.uint64(obj.after)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          after: 0n
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.after = reader.uint64()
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

  export function encode (obj: Partial<LogAfter>): Uint8Array {
    return encodeMessage(obj, LogAfter.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<LogAfter>): LogAfter {
    return decodeMessage(buf, LogAfter.codec(), opts)
  }
}

export interface ObserveAnswer {
  changes?: Changes
  history?: History
  log?: LogLines
  series?: Series
  sizes?: StreamSizes
  failure: Uint8Array
}

export namespace ObserveAnswer {
  let _codec: Codec<ObserveAnswer>

  export const codec = (): Codec<ObserveAnswer> => {
    if (_codec == null) {
      _codec = message<ObserveAnswer>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.changes != null) {
          w.uint32(10)
          Changes.codec().encode(obj.changes, w)
        }

        if (obj.history != null) {
          w.uint32(18)
          History.codec().encode(obj.history, w)
        }

        if (obj.log != null) {
          w.uint32(26)
          LogLines.codec().encode(obj.log, w)
        }

        if (obj.series != null) {
          w.uint32(34)
          Series.codec().encode(obj.series, w)
        }

        if (obj.sizes != null) {
          w.uint32(42)
          StreamSizes.codec().encode(obj.sizes, w)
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
          failure: NO_BYTES
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.changes = Changes.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.changes
              })
              break
            }
            case 2: {
              obj.history = History.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.history
              })
              break
            }
            case 3: {
              obj.log = LogLines.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.log
              })
              break
            }
            case 4: {
              obj.series = Series.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.series
              })
              break
            }
            case 5: {
              obj.sizes = StreamSizes.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.sizes
              })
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

  export function encode (obj: Partial<ObserveAnswer>): Uint8Array {
    return encodeMessage(obj, ObserveAnswer.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<ObserveAnswer>): ObserveAnswer {
    return decodeMessage(buf, ObserveAnswer.codec(), opts)
  }
}

export interface Changes {
  cursor: string
  status: Uint8Array
  all: boolean
  gone: Uint8Array[]
}

export namespace Changes {
  let _codec: Codec<Changes>

  export const codec = (): Codec<Changes> => {
    if (_codec == null) {
      _codec = message<Changes>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.cursor != null && obj.cursor !== '')) {
          w.uint32(10)
          w.string(obj.cursor)
        }

        if ((obj.status != null && obj.status.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.status)
        }

        if ((obj.all != null && obj.all !== false)) {
          w.uint32(24)
          w.bool(obj.all)
        }

        if (obj.gone != null && obj.gone.length > 0) {
          for (const value of obj.gone) {
            w.uint32(34)
            w.bytes(value)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          cursor: '',
          status: NO_BYTES,
          all: false,
          gone: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.cursor = reader.string()
              break
            }
            case 2: {
              obj.status = reader.bytes()
              break
            }
            case 3: {
              obj.all = reader.bool()
              break
            }
            case 4: {
              if (opts.limits?.gone != null && obj.gone.length === opts.limits.gone) {
                throw new MaxLengthError('Decode error - repeated field "gone" had too many elements')
              }

              obj.gone.push(reader.bytes())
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

  export function encode (obj: Partial<Changes>): Uint8Array {
    return encodeMessage(obj, Changes.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Changes>): Changes {
    return decodeMessage(buf, Changes.codec(), opts)
  }
}

export interface History {
  endMs: bigint
  everyMs: number
  count: number
  streams: StreamHistory[]
}

export namespace History {
  let _codec: Codec<History>

  export const codec = (): Codec<History> => {
    if (_codec == null) {
      _codec = message<History>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.endMs != null && obj.endMs !== 0n)) {
          w.uint32(8)
          obj.endMs < 0x100000000n ? w.uint64Number(Number(obj.endMs)) : w.uint64(obj.endMs)
        }

        if ((obj.everyMs != null && obj.everyMs !== 0)) {
          w.uint32(16)
          w.uint32(obj.everyMs)
        }

        if ((obj.count != null && obj.count !== 0)) {
          w.uint32(24)
          w.uint32(obj.count)
        }

        if (obj.streams != null && obj.streams.length > 0) {
          for (const value of obj.streams) {
            w.uint32(34)
            StreamHistory.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          endMs: 0n,
          everyMs: 0,
          count: 0,
          streams: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.endMs = reader.uint64()
              break
            }
            case 2: {
              obj.everyMs = reader.uint32()
              break
            }
            case 3: {
              obj.count = reader.uint32()
              break
            }
            case 4: {
              if (opts.limits?.streams != null && obj.streams.length === opts.limits.streams) {
                throw new MaxLengthError('Decode error - repeated field "streams" had too many elements')
              }

              obj.streams.push(StreamHistory.codec().decode(reader, reader.uint32(), {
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

  export function encode (obj: Partial<History>): Uint8Array {
    return encodeMessage(obj, History.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<History>): History {
    return decodeMessage(buf, History.codec(), opts)
  }
}

export interface StreamHistory {
  streamId: Uint8Array
  written: Uint8Array
}

export namespace StreamHistory {
  let _codec: Codec<StreamHistory>

  export const codec = (): Codec<StreamHistory> => {
    if (_codec == null) {
      _codec = message<StreamHistory>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.written != null && obj.written.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.written)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          written: NO_BYTES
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
              obj.written = reader.bytes()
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

  export function encode (obj: Partial<StreamHistory>): Uint8Array {
    return encodeMessage(obj, StreamHistory.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamHistory>): StreamHistory {
    return decodeMessage(buf, StreamHistory.codec(), opts)
  }
}

export interface Series {
  endMs: bigint
  everyMs: number
  count: number
  named: NamedValues[]
}

export namespace Series {
  let _codec: Codec<Series>

  export const codec = (): Codec<Series> => {
    if (_codec == null) {
      _codec = message<Series>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.endMs != null && obj.endMs !== 0n)) {
          w.uint32(8)
          obj.endMs < 0x100000000n ? w.uint64Number(Number(obj.endMs)) : w.uint64(obj.endMs)
        }

        if ((obj.everyMs != null && obj.everyMs !== 0)) {
          w.uint32(16)
          w.uint32(obj.everyMs)
        }

        if ((obj.count != null && obj.count !== 0)) {
          w.uint32(24)
          w.uint32(obj.count)
        }

        if (obj.named != null && obj.named.length > 0) {
          for (const value of obj.named) {
            w.uint32(34)
            NamedValues.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          endMs: 0n,
          everyMs: 0,
          count: 0,
          named: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.endMs = reader.uint64()
              break
            }
            case 2: {
              obj.everyMs = reader.uint32()
              break
            }
            case 3: {
              obj.count = reader.uint32()
              break
            }
            case 4: {
              if (opts.limits?.named != null && obj.named.length === opts.limits.named) {
                throw new MaxLengthError('Decode error - repeated field "named" had too many elements')
              }

              obj.named.push(NamedValues.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.named$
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

  export function encode (obj: Partial<Series>): Uint8Array {
    return encodeMessage(obj, Series.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Series>): Series {
    return decodeMessage(buf, Series.codec(), opts)
  }
}

export interface NamedValues {
  name: string
  values: Uint8Array
}

export namespace NamedValues {
  let _codec: Codec<NamedValues>

  export const codec = (): Codec<NamedValues> => {
    if (_codec == null) {
      _codec = message<NamedValues>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.name != null && obj.name !== '')) {
          w.uint32(10)
          w.string(obj.name)
        }

        if ((obj.values != null && obj.values.byteLength > 0)) {
          w.uint32(18)
          w.bytes(obj.values)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          name: '',
          values: NO_BYTES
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
              obj.values = reader.bytes()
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

  export function encode (obj: Partial<NamedValues>): Uint8Array {
    return encodeMessage(obj, NamedValues.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<NamedValues>): NamedValues {
    return decodeMessage(buf, NamedValues.codec(), opts)
  }
}

export interface StreamSizes {
  streams: StreamSize[]
}

export namespace StreamSizes {
  let _codec: Codec<StreamSizes>

  export const codec = (): Codec<StreamSizes> => {
    if (_codec == null) {
      _codec = message<StreamSizes>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.streams != null && obj.streams.length > 0) {
          for (const value of obj.streams) {
            w.uint32(10)
            StreamSize.codec().encode(value, w)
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

              obj.streams.push(StreamSize.codec().decode(reader, reader.uint32(), {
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

  export function encode (obj: Partial<StreamSizes>): Uint8Array {
    return encodeMessage(obj, StreamSizes.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamSizes>): StreamSizes {
    return decodeMessage(buf, StreamSizes.codec(), opts)
  }
}

export interface StreamSize {
  streamId: Uint8Array
  bytes: bigint
  keptBytes: bigint
  keptMs: bigint
  keptSegments: bigint
}

export namespace StreamSize {
  let _codec: Codec<StreamSize>

  export const codec = (): Codec<StreamSize> => {
    if (_codec == null) {
      _codec = message<StreamSize>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.streamId != null && obj.streamId.byteLength > 0)) {
          w.uint32(10)
          w.bytes(obj.streamId)
        }

        if ((obj.bytes != null && obj.bytes !== 0n)) {
          w.uint32(16)
          obj.bytes < 0x100000000n ? w.uint64Number(Number(obj.bytes)) : w.uint64(obj.bytes)
        }

        if ((obj.keptBytes != null && obj.keptBytes !== 0n)) {
          w.uint32(24)
          obj.keptBytes < 0x100000000n ? w.uint64Number(Number(obj.keptBytes)) : w.uint64(obj.keptBytes)
        }

        if ((obj.keptMs != null && obj.keptMs !== 0n)) {
          w.uint32(32)
          obj.keptMs < 0x100000000n ? w.uint64Number(Number(obj.keptMs)) : w.uint64(obj.keptMs)
        }

        if ((obj.keptSegments != null && obj.keptSegments !== 0n)) {
          w.uint32(40)
          obj.keptSegments < 0x100000000n ? w.uint64Number(Number(obj.keptSegments)) : w.uint64(obj.keptSegments)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          streamId: NO_BYTES,
          bytes: 0n,
          keptBytes: 0n,
          keptMs: 0n,
          keptSegments: 0n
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
              obj.bytes = reader.uint64()
              break
            }
            case 3: {
              obj.keptBytes = reader.uint64()
              break
            }
            case 4: {
              obj.keptMs = reader.uint64()
              break
            }
            case 5: {
              obj.keptSegments = reader.uint64()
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

  export function encode (obj: Partial<StreamSize>): Uint8Array {
    return encodeMessage(obj, StreamSize.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<StreamSize>): StreamSize {
    return decodeMessage(buf, StreamSize.codec(), opts)
  }
}

export interface LogLines {
  lines: LogLine[]
}

export namespace LogLines {
  let _codec: Codec<LogLines>

  export const codec = (): Codec<LogLines> => {
    if (_codec == null) {
      _codec = message<LogLines>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if (obj.lines != null && obj.lines.length > 0) {
          for (const value of obj.lines) {
            w.uint32(10)
            LogLine.codec().encode(value, w)
          }
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          lines: []
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              if (opts.limits?.lines != null && obj.lines.length === opts.limits.lines) {
                throw new MaxLengthError('Decode error - repeated field "lines" had too many elements')
              }

              obj.lines.push(LogLine.codec().decode(reader, reader.uint32(), {
                limits: opts.limits?.lines$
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

  export function encode (obj: Partial<LogLines>): Uint8Array {
    return encodeMessage(obj, LogLines.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<LogLines>): LogLines {
    return decodeMessage(buf, LogLines.codec(), opts)
  }
}

export interface LogLine {
  number: bigint
  atMs: bigint
  level: string
  part: string
  message: string
}

export namespace LogLine {
  let _codec: Codec<LogLine>

  export const codec = (): Codec<LogLine> => {
    if (_codec == null) {
      _codec = message<LogLine>((obj, w, opts = {}) => {
        if (opts.lengthDelimited !== false) {
          w.fork()
        }

        if ((obj.number != null && obj.number !== 0n)) {
          w.uint32(8)
          obj.number < 0x100000000n ? w.uint64Number(Number(obj.number)) : w.uint64(obj.number)
        }

        if ((obj.atMs != null && obj.atMs !== 0n)) {
          w.uint32(16)
          obj.atMs < 0x100000000n ? w.uint64Number(Number(obj.atMs)) : w.uint64(obj.atMs)
        }

        if ((obj.level != null && obj.level !== '')) {
          w.uint32(26)
          w.string(obj.level)
        }

        if ((obj.part != null && obj.part !== '')) {
          w.uint32(34)
          w.string(obj.part)
        }

        if ((obj.message != null && obj.message !== '')) {
          w.uint32(42)
          w.string(obj.message)
        }

        if (opts.lengthDelimited !== false) {
          w.ldelim()
        }
      }, (reader, length, opts = {}) => {
        const obj: any = {
          number: 0n,
          atMs: 0n,
          level: '',
          part: '',
          message: ''
        }

        const end = length == null ? reader.len : reader.pos + length

        while (reader.pos < end) {
          const tag = reader.uint32()

          switch (tag >>> 3) {
            case 1: {
              obj.number = reader.uint64()
              break
            }
            case 2: {
              obj.atMs = reader.uint64()
              break
            }
            case 3: {
              obj.level = reader.string()
              break
            }
            case 4: {
              obj.part = reader.string()
              break
            }
            case 5: {
              obj.message = reader.string()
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

  export function encode (obj: Partial<LogLine>): Uint8Array {
    return encodeMessage(obj, LogLine.codec())
  }

  export function decode (buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<LogLine>): LogLine {
    return decodeMessage(buf, LogLine.codec(), opts)
  }
}
