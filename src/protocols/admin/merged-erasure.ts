/**
 * A node lists a stream's older requests for erasures as one entry with all their heights. That entry has this height
 * instead of a request's, so it comes last. If requests are merged while a client reads the pages of a list, the client
 * then gets their heights twice, and never misses them.
 */
export const MERGED_ERASURE_HEIGHT = Number.MAX_SAFE_INTEGER

/** Returns true for the entry that stands for a stream's older requests. */
export function isMerged ({ height }: { readonly height: number }): boolean {
  return height === MERGED_ERASURE_HEIGHT
}
