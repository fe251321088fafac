/**
 * Returns the message for files in a format from before the first release, which no later version reads.
 *
 * @param place - a data directory, a backup or an archive
 * @param kind - decides how that earlier version reads the records
 */
export function earlierFormat (place: string, kind: 'data directory' | 'backup or archive'): string {
  const source = kind === 'data directory' ? '--peer OLD-NODE' : `--archive ${place}`

  return `${place} was written by an earlier version of Catenary, whose format this version can't read. Nothing was changed. To copy the records, create each stream in a new cluster, and read it with that earlier version: OLD-CATENARY read STREAM ${source} --binary | catenary append STREAM --binary --encoded. For a stream of bytes, leave out --encoded`
}
