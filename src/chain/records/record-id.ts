/** The id of a record is a header. A stream writes each id once within its window (`docs/reference/ids.md`). */

export const ID_HEADER = 'catenary-id'
/** the maximum size of the header's value, in bytes */
export const ID_BYTES_MAX = 1024
/** The shortest window outlasts the retries of a writer, and those of a Kafka producer with its default settings. */
export const ID_WINDOW_MS_MIN = 120_000
export const ID_WINDOW_MS_MAX = 31 * 24 * 3_600_000
const ID_WINDOW_MS_DEFAULT = 24 * 3_600_000

/** Explains why a transaction refuses a record with an id. */
export const NO_IDS_IN_TRANSACTIONS =
  `A record of a transaction can't have an id, because a committed transaction must be written completely. Remove the header ${ID_HEADER}, or write the record outside the transaction`

/** Returns how long a stream recognizes an id after its record was written, in ms. */
export function idWindowMsOf ({ idWindowMs }: { readonly idWindowMs?: number | undefined }): number {
  return idWindowMs ?? ID_WINDOW_MS_DEFAULT
}
