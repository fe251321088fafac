import { isRecordData, isValueData, writtenHeadersOf } from './record-input.js'
import type { Tracer } from '../../base/tracer.js'
import type { RecordInput, HeaderData } from './record-input.js'

/** A record with one of these headers stays as it is: it has a trace, or more headers would break its signature. */
const FINAL_HEADERS = new Set(['traceparent', 'catenary-signature'])

/** Adds the W3C headers of the current span to a record or a value. An encoded record stays as it is. */
export function withTraceHeaders (data: RecordInput, tracer: Tracer): RecordInput {
  const added = tracer.headers()
  if (added != null && isValueData(data)) {
    return { headers: { ...added }, value: data }
  }
  if (added == null || !isRecordData(data)) {
    return data
  }
  const own = writtenHeadersOf(data.headers)
  const headers = own.some(([name]) => FINAL_HEADERS.has(name)) ? own : [...own, ...Object.entries(added)]

  return { ...data, headers: headers as HeaderData[] }
}
