/** A run of records, which is the unit in which responses are read, encoded and sent. */
import type { Height } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

/** A page is full at about this size, in bytes. A response with a single page gets an ETag. */
export const PAGE_BYTES = 1024 * 1024
/** A record counts with this many bytes besides its data, so that a page of tiny records is bounded too. */
const RECORD_EXTRA_BYTES = 32

export interface Page {
  readonly blocks: readonly StreamRecord[]
  /** the height at which a reader continues after this page */
  readonly end: Height
  /** the encodings of a page that several readers share, by their formats */
  readonly encodings?: Map<string, Uint8Array>
}

/** The pages that a reader gets together. */
export interface Delivery {
  readonly pages: readonly Page[]
  /** the height at which the reader continues */
  readonly end: Height
  /** true if no further record was known when these were read */
  readonly isUpToDate: boolean
  /** true if no further record will ever follow */
  readonly isClosed: boolean
}

export function weightOf ({ data }: StreamRecord): number {
  return data.length + RECORD_EXTRA_BYTES
}

export function hasRecords ({ pages }: Delivery): boolean {
  return pages.some(({ blocks }) => blocks.length > 0)
}
