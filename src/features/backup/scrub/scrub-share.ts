/** Decides which of a backup's files a run reads again. */
import { fromText, sha256 } from '../../../chain/index.js'
import type { ListedObject } from '../../archive/store/object-store.js'

/** The files are divided into this many shares by their keys, and each run checks at least one share. */
export const SHARES = 30
/** A run checks further shares until it has read this much, so that a small backup is checked completely. */
const RUN_BYTES_MIN = 16 * 1024 * 1024
/** A file counts with at least this size, because each request costs time too. */
const FILE_BYTES_MIN = 64 * 1024

/**
 * Returns the files that a run checks, and the number of the share with which the next run begins.
 *
 * @param first - the number of the share with which this run begins
 */
export function shareOf<File extends Pick<ListedObject, 'key' | 'bytes'>> (
  files: readonly File[],
  first: number
): { readonly chosen: File[], readonly next: number } {
  const shares = Map.groupBy(files, ({ key }) => Buffer.from(sha256(fromText(key))).readUInt32BE() % SHARES)
  const chosen: File[] = []
  let count = 0
  for (let bytes = 0; count < SHARES && bytes < RUN_BYTES_MIN; count++) {
    for (const file of shares.get((first + count) % SHARES) ?? []) {
      chosen.push(file)
      bytes += Math.max(file.bytes, FILE_BYTES_MIN)
    }
  }

  return { chosen, next: (first + count) % SHARES }
}
