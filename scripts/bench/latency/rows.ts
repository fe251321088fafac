/** The loads of `npm run bench:latency`. */

export const TIMED_RECORD_BYTES = 100

export interface LatencyRow {
  /** where a record's time ends. `bulk` only measures the rate of a writer at full speed */
  readonly to: 'ack' | 'reader' | 'group' | 'bulk'
  /** records per second @default each record is written when the previous record has arrived */
  readonly rate?: number
  /** true if the floor and NATS run this row too */
  readonly isForAll?: boolean
  /** the number of writers that share the rate, on one stream */
  readonly writers?: number
  /** the number of streams that share the rate */
  readonly streams?: number
  /** the number of appends in flight */
  readonly callers?: number
  /** true if each append waits for a receipt */
  readonly proof?: boolean
  /** true if each record is fetched after its ack */
  readonly fetches?: boolean
  /** set if the client uses Kafka's protocol */
  readonly kafka?: { readonly partitions: number, readonly lingerMs?: number }
}

export const LATENCY_ROWS: Readonly<Record<string, LatencyRow>> = {
  ack: { to: 'ack', isForAll: true },
  reader: { to: 'reader', isForAll: true },
  'ack-100': { to: 'ack', rate: 100, isForAll: true },
  'reader-100': { to: 'reader', rate: 100, isForAll: true },
  'reader-1000': { to: 'reader', rate: 1000, isForAll: true },
  'writers-1000': { to: 'reader', rate: 1000, writers: 16 },
  'streams-500': { to: 'reader', rate: 500, streams: 8 },
  'group-100': { to: 'group', rate: 100 },
  'group-1000': { to: 'group', rate: 1000 },
  kafka: { to: 'reader', kafka: { partitions: 1 } },
  'kafka-5000': { to: 'ack', rate: 5000, kafka: { partitions: 6, lingerMs: 5 } },
  // The last rows show what a shorter latency must not make worse.
  proof: { to: 'ack', proof: true },
  fetch: { to: 'ack', fetches: true },
  callers: { to: 'ack', callers: 64 },
  bulk: { to: 'bulk' }
}
