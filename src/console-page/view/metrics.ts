/** The metrics that the page of a node draws. */
import { count, size } from './format.js'

type Format = (value: number) => string

const amount: Format = value => value > 0 && value < 10 && !Number.isInteger(value) ? value.toFixed(1) : count(value)
const rate: Format = value => `${amount(value)}/s`
const byteRate: Format = value => `${size(value)}/s`
const percent: Format = value => `${amount(value * 100)} %`
const seconds: Format = value => value < 1 ? `${amount(value * 1000)} ms` : `${amount(value)} s`

export const METRICS: Readonly<Record<string, ReadonlyArray<readonly [name: string, title: string, format: Format]>>> =
  {
    Traffic: [
      ['catenary_appended_records_total', 'Records appended', rate],
      ['catenary_appended_bytes_total', 'Bytes appended', byteRate],
      ['catenary_read_records_total', 'Records read', rate],
      ['catenary_read_bytes_total', 'Bytes read', byteRate],
      ['catenary_append_seconds', 'Append latency, p99', seconds],
      ['catenary_sync_seconds', 'Sync latency, p99', seconds],
      ['catenary_busy_total', 'Rejected appends', rate],
      ['catenary_refused_total', 'Rejected peers', rate]
    ],
    Machine: [
      ['process_cpu_seconds_total', 'CPU, of one core', percent],
      ['nodejs_eventloop_active_seconds_total', 'Event loop utilization', percent],
      ['process_resident_memory_bytes', 'Memory', size],
      ['catenary_free_bytes', 'Free disk space', size]
    ],
    Replication: [
      ['catenary_masterships', 'Masterships', count],
      ['catenary_elections_total', 'Elections won', rate],
      ['catenary_lag_records', 'Lag of the slowest copy, records', count],
      ['catenary_mailbox_messages', 'Messages in the fullest mailbox', count],
      ['catenary_members:no', 'Unreachable nodes', count],
      ['catenary_silent_copies', 'Silent copies', count],
      ['catenary_masterless_copies', 'Copies without a master', count],
      ['catenary_short_segments', 'Segments with too few copies', count]
    ],
    Storage: [
      ['catenary_copies:opened', 'Open copies', count],
      ['catenary_copies:sealed', 'Sealed copies', count],
      ['catenary_copies:quarantined', 'Quarantined copies', count],
      ['catenary_missing_segments', 'Missing segments', count],
      ['catenary_repairs_pending', 'Segments to copy', count],
      ['catenary_repaired_bytes_total', 'Bytes copied', byteRate],
      ['catenary_scrub_pending', 'Segments to scrub', count],
      ['catenary_erasures_pending', 'Segments to erase data in', count]
    ],
    Archive: [
      ['catenary_archive_waiting_segments', 'Waiting segments', count],
      ['catenary_archive_bytes_total', 'Bytes transferred', byteRate],
      ['catenary_archive_requests_total', 'Archive requests', rate],
      ['catenary_archive_failures_total', 'Failed requests', rate]
    ],
    Transactions: [
      ['catenary_transactions_committed_total', 'Committed', rate],
      ['catenary_transactions_aborted_total', 'Aborted', rate],
      ['catenary_transactions_unfinished', 'Unfinished', count],
      ['catenary_transaction_staged_bytes', 'Staged records', size]
    ],
    Kafka: [
      ['catenary_kafka_connections', 'Connections', count],
      ['catenary_kafka_requests_total', 'Requests', rate],
      ['catenary_kafka_records_total', 'Records', rate],
      ['catenary_kafka_errors_total', 'Errors', rate]
    ]
  }
