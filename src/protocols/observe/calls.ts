/** The calls of `observe/1`: changes of a node's status as they happen, its last hour, and its log. */
import { idToHash } from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { ADMIN } from '../admin/calls.js'
import { LISTED_MAX } from '../admin/status-codec.js'
import { decodeReply, defineCall, defineCalls, encodeReply, messageOf } from '../wire/calls.js'
import { choiceField, idField, integerField, NOTHING } from '../wire/fields.js'
import { HISTORY_INTERVALS, METRICS_INTERVALS } from './intervals.js'
import { ObserveAnswer as PbAnswer, ObserveRequest as PbRequest } from './observe.pb.js'
import type { Call, DialerOf, ServiceOf } from '../wire/calls.js'
import type { ObservedLine, Series, SeriesRequest, StatusChanges, StreamSize, WatchRequest } from './service.js'

/** longest wait for a change: proxies may close connections that are silent for longer */
export const WATCH_MS_MAX = 20_000
/** most streams in a history */
export const HISTORY_STREAMS_MAX = 2_048
/** most metrics or groups in an answer */
export const SERIES_MAX = 512
/** most lines of the log in an answer */
export const LINES_MAX = 1_000
const LEVELS = ['error', 'info'] as const

/**
 * Returns the node's status, and from then on what has changed since the last answer: as soon as something has, but at
 * most every two seconds. Polling `status` would cost much more with thousands of streams.
 */
const watch = defineCall<PbRequest, PbAnswer, WatchRequest, StatusChanges>({
  right: 'describe',
  asks: ({ watch }) => watch != null,
  encodeRequest: ({ since = '', waitMs, progressMs = 0 }) => ({ watch: { since, waitMs, progressMs } }),
  decodeRequest: ({ watch }) => ({
    ...(watch!.since === '' ? {} : { since: watch!.since }),
    waitMs: Math.min(watch!.waitMs, WATCH_MS_MAX),
    ...(watch!.progressMs === 0 ? {} : { progressMs: watch!.progressMs })
  }),
  answers: ({ changes }) => changes != null,
  encodeAnswer: ({ cursor, status, isAll, gone }) => ({
    changes: {
      cursor,
      status: status == null ? NOTHING : encodeReply(ADMIN, 'status', status),
      all: isAll,
      gone: gone.map(idToHash)
    }
  }),
  decodeAnswer: ({ changes }) => {
    const { cursor, status, all, gone } = changes!

    return {
      cursor,
      ...(status.length === 0 ? {} : { status: decodeReply(ADMIN, 'status', status, 'The node') }),
      isAll: all,
      gone: gone.map(id => idField(id, 'segment id'))
    }
  }
})

/** Returns how many blocks were written to the node's streams within the last hour, without those that had none. */
const history = defineCall<PbRequest, PbAnswer, SeriesRequest, Series>({
  ...seriesRequest('history'),
  answers: ({ history }) => history != null,
  encodeAnswer: ({ endMs, everyMs, count, values }) => ({
    history: {
      endMs: BigInt(endMs),
      everyMs,
      count,
      streams: [...values].map(([stream, each]) => ({ streamId: idToHash(stream), written: bytesOf(each) }))
    }
  }),
  decodeAnswer: ({ history }) =>
    seriesOf(
      history!,
      HISTORY_INTERVALS,
      history!.streams.map(({ streamId, written }) => [idField(streamId, 'stream id'), written])
    )
})

/** Returns how many bytes were written to the node's streams within the last hour. */
const byteHistory = defineCall<PbRequest, PbAnswer, SeriesRequest, Series>({
  ...history,
  ...seriesRequest('byteHistory')
})

/** Returns the node's metrics of the last hour. */
const metrics = defineCall<PbRequest, PbAnswer, SeriesRequest, Series>({
  ...seriesRequest('metrics'),
  answers: ({ series }) => series != null,
  encodeAnswer: ({ endMs, everyMs, count, values }) => ({
    series: {
      endMs: BigInt(endMs),
      everyMs,
      count,
      named: [...values].map(([name, each]) => ({ name, values: bytesOf(each) }))
    }
  }),
  decodeAnswer: ({ series }) =>
    seriesOf(series!, METRICS_INTERVALS, series!.named.map(({ name, values }) => [name, values]))
})

/** Returns how many seconds the groups that the node coordinates were behind within the last hour. */
const lags = defineCall<PbRequest, PbAnswer, SeriesRequest, Series>({ ...metrics, ...seriesRequest('lags') })

/** Returns the size and the retention of the streams that the node is master of. */
const sizes = defineCall<PbRequest, PbAnswer, void, readonly StreamSize[]>({
  right: 'describe',
  asks: ({ sizes }) => sizes,
  encodeRequest: () => ({ sizes: true }),
  decodeRequest: () => {},
  answers: ({ sizes }) => sizes != null,
  encodeAnswer: streams => ({
    sizes: {
      streams: streams.slice(0, LISTED_MAX).map(({ stream, bytes, retention }) => ({
        streamId: idToHash(stream),
        bytes: BigInt(bytes),
        keptBytes: BigInt(retention.bytes),
        keptMs: BigInt(retention.ageMs),
        keptSegments: BigInt(retention.segments)
      }))
    }
  }),
  decodeAnswer: ({ sizes }) =>
    sizes!.streams.map(({ streamId, bytes, keptBytes, keptMs, keptSegments }) => ({
      stream: idField(streamId, 'stream id'),
      bytes: integerField(bytes, 'size'),
      retention: {
        bytes: integerField(keptBytes, 'retention'),
        ageMs: integerField(keptMs, 'retention'),
        segments: integerField(keptSegments, 'retention')
      }
    }))
})

/** Returns the newest lines of the node's log. */
const logLines = defineCall<PbRequest, PbAnswer, { readonly after: number }, readonly ObservedLine[]>({
  right: 'observe',
  asks: ({ log }) => log != null,
  encodeRequest: ({ after }) => ({ log: { after: BigInt(after) } }),
  decodeRequest: ({ log }) => ({ after: integerField(log!.after, 'after') }),
  answers: ({ log }) => log != null,
  encodeAnswer: lines => ({
    log: {
      lines: lines.map(({ number, atMs, ...line }) => ({ ...line, number: BigInt(number), atMs: BigInt(atMs) }))
    }
  }),
  decodeAnswer: ({ log }) =>
    log!.lines.map(({ number, atMs, level, ...line }) => ({
      ...line,
      number: integerField(number, 'number'),
      atMs: integerField(atMs, 'time'),
      level: choiceField(LEVELS, level, 'level')
    }))
})

export const OBSERVE = defineCalls(
  '/catenary/observe/1',
  {
    between: 'anyone',
    requestBytesMax: 4096,
    // a status of the largest size, and what is gone
    answerBytesMax: 17 * 1024 * 1024,
    maxConcurrent: 16,
    request: messageOf('An observe request', PbRequest, { sizes: false }),
    answer: messageOf(
      'An observe answer',
      PbAnswer,
      { failure: NOTHING },
      {
        changes: { gone: LISTED_MAX },
        history: { streams: HISTORY_STREAMS_MAX },
        log: { lines: LINES_MAX },
        series: { named: SERIES_MAX },
        sizes: { streams: LISTED_MAX }
      }
    )
  },
  { watch, history, byteHistory, logLines, metrics, lags, sizes }
)

export type ObserveService = ServiceOf<typeof OBSERVE>
export type ObserveDialer = DialerOf<typeof OBSERVE>

function seriesRequest (
  field: 'byteHistory' | 'history' | 'lags' | 'metrics'
): Pick<Call<PbRequest, PbAnswer, SeriesRequest, Series>, 'asks' | 'decodeRequest' | 'encodeRequest' | 'right'> {
  return {
    right: 'observe',
    asks: request => request[field] != null,
    encodeRequest: ({ afterMs }) => ({ [field]: { afterMs: BigInt(afterMs) } }),
    decodeRequest: request => ({ afterMs: integerField(request[field]!.afterMs, 'time') })
  }
}

/** The bytes are little-endian on every machine. */
function bytesOf (values: Float32Array): Uint8Array {
  const view = new DataView(new ArrayBuffer(values.length * 4))
  values.forEach((value, at) => {
    view.setFloat32(at * 4, value, true)
  })

  return new Uint8Array(view.buffer)
}

/** @throws {ProtocolError} if the intervals are invalid, or a series doesn't have a value for each of them */
function seriesOf (
  { endMs, everyMs, count }: { readonly endMs: bigint, readonly everyMs: number, readonly count: number },
  countMax: number,
  named: ReadonlyArray<readonly [string, Uint8Array]>
): Series {
  const end = integerField(endMs, 'end')
  if (end % everyMs !== 0 || count > countMax || named.some(([, bytes]) => bytes.length !== count * 4)) {
    throw new ProtocolError("A history's values don't match its intervals")
  }

  return { endMs: end, everyMs, count, values: new Map(named.map(([name, bytes]) => [name, valuesOf(bytes)])) }
}

function valuesOf (bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

  return Float32Array.from({ length: bytes.length / 4 }, (_, at) => view.getFloat32(at * 4, true))
}
