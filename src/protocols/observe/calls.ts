/** The calls of `observe/1`: changes of a node's status as they happen, the history of writes, and the log. */
import { idToHash } from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { ADMIN } from '../admin/calls.js'
import { LISTED_MAX } from '../admin/status-codec.js'
import { decodeReply, defineCall, defineCalls, encodeReply, messageOf } from '../wire/calls.js'
import { choiceField, idField, integerField, NOTHING } from '../wire/fields.js'
import { ObserveAnswer as PbAnswer, ObserveRequest as PbRequest } from './observe.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'
import type { ObservedLine, StatusChanges, WatchRequest, WriteHistory } from './service.js'

/** longest wait for a change: proxies may close connections that are silent for longer */
export const WATCH_MS_MAX = 20_000
/** most streams in a history, and most intervals */
export const HISTORY_STREAMS_MAX = 2_048
export const HISTORY_INTERVALS_MAX = 120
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
  encodeRequest: ({ since = '', waitMs }) => ({ watch: { since, waitMs } }),
  decodeRequest: ({ watch }) => ({
    ...(watch!.since === '' ? {} : { since: watch!.since }),
    waitMs: Math.min(watch!.waitMs, WATCH_MS_MAX)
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

/** Returns how many blocks were written to the node's streams within the last hour. */
const history = defineCall<PbRequest, PbAnswer, { readonly afterMs: number }, WriteHistory>({
  right: 'observe',
  asks: ({ history }) => history != null,
  encodeRequest: ({ afterMs }) => ({ history: { afterMs: BigInt(afterMs) } }),
  decodeRequest: ({ history }) => ({ afterMs: integerField(history!.afterMs, 'time') }),
  answers: ({ history }) => history != null,
  encodeAnswer: ({ endMs, everyMs, count, blocks }) => ({
    history: {
      endMs: BigInt(endMs),
      everyMs,
      count,
      streams: [...blocks].map(([stream, values]) => ({ streamId: idToHash(stream), blocks: bytesOf(values) }))
    }
  }),
  decodeAnswer: ({ history }) => {
    const { endMs, everyMs, count, streams } = history!
    if (count > HISTORY_INTERVALS_MAX || streams.some(({ blocks }) => blocks.length !== count * 4)) {
      throw new ProtocolError('A history does not have its declared length')
    }

    return {
      endMs: integerField(endMs, 'end'),
      everyMs,
      count,
      blocks: new Map(streams.map(({ streamId, blocks }) => [idField(streamId, 'stream id'), valuesOf(blocks)]))
    }
  }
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
    request: messageOf('An observe request', PbRequest, {}),
    answer: messageOf(
      'An observe answer',
      PbAnswer,
      { failure: NOTHING },
      { changes: { gone: LISTED_MAX }, history: { streams: HISTORY_STREAMS_MAX }, log: { lines: LINES_MAX } }
    )
  },
  { watch, history, logLines }
)

export type ObserveService = ServiceOf<typeof OBSERVE>
export type ObserveDialer = DialerOf<typeof OBSERVE>

/** The bytes are little-endian on every machine. */
function bytesOf (values: Float32Array): Uint8Array {
  const view = new DataView(new ArrayBuffer(values.length * 4))
  values.forEach((value, at) => {
    view.setFloat32(at * 4, value, true)
  })

  return new Uint8Array(view.buffer)
}

function valuesOf (bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

  return Float32Array.from({ length: bytes.length / 4 }, (_, at) => view.getFloat32(at * 4, true))
}
