/** The types of fields that only `observe.proto` has. */
import { ProtocolError } from '../../base/errors.js'
import type { FieldType } from '../../base/protobuf.js'

/** A value for each of several consecutive intervals. */
export interface Series {
  /** when the last interval ended, in ms since 1970: a multiple of `everyMs` */
  readonly endMs: number
  readonly everyMs: number
  /** number of intervals */
  readonly count: number
  /** by the name of a metric or the id of a stream, the oldest first; NaN where the value is unknown */
  readonly values: ReadonlyMap<string, Float32Array>
}

/** A series whose keys are the ids of streams. */
export type History = Series

interface SeriesRows extends Omit<Series, 'values'> {
  readonly rows: ReadonlyArray<{ readonly key: string, readonly values: Uint8Array }>
}

export const seriesField: FieldType<SeriesRows, Series> = {
  encode: ({ values, ...intervals }) => ({
    ...intervals,
    rows: [...values].map(([key, floats]) => ({ key, values: bytesOf(floats) }))
  }),
  decode: ({ rows, ...intervals }, name) => {
    const { endMs, everyMs, count } = intervals
    if (endMs % everyMs !== 0 || rows.some(({ values }) => values.length !== count * 4)) {
      throw new ProtocolError(`The values of ${name} don't match its intervals`)
    }

    return { ...intervals, values: new Map(rows.map(({ key, values }) => [key, floatsOf(values)])) }
  }
}

export const historyField: FieldType<SeriesRows, History> = seriesField

/** The bytes are little-endian on every machine. */
function bytesOf (floats: Float32Array): Uint8Array {
  const view = new DataView(new ArrayBuffer(floats.length * 4))
  floats.forEach((value, at) => {
    view.setFloat32(at * 4, value, true)
  })

  return new Uint8Array(view.buffer)
}

function floatsOf (bytes: Uint8Array): Float32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

  return Float32Array.from({ length: bytes.length / 4 }, (_, at) => view.getFloat32(at * 4, true))
}
