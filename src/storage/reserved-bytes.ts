/** Estimates the disk space that a data directory has reserved, without opening it. */
import { FileDisk } from './disk/file-disk.js'
import { STREAMS_FOLDER } from './segments/segment-paths.js'
import { RESERVED_FOLDER } from './room/reservations.js'
import { QUARANTINED_FOLDER } from './segments/quarantine.js'
import type { ReservedBytes } from './room/room.js'

/** No process may use the directory meanwhile. Unlike in an open storage, expired reservations count too. */
export async function reservedBytesIn (data: string): Promise<ReservedBytes> {
  const disk = new FileDisk(data)
  const total = { promised: 0, unwritten: 0 }
  const folders = [STREAMS_FOLDER, RESERVED_FOLDER, QUARANTINED_FOLDER]
  for (const folder of folders) {
    const entries = await disk.list(folder)
    const names = new Set(entries.map(({ name }) => name))
    for (const { name, folder: isFolder, bytes, writtenBytes } of entries) {
      if (isFolder) {
        folders.push(`${folder}/${name}`)
      } else if (!name.endsWith('.keys') && !name.endsWith('.summary')) {
        // A sealed segment no longer grows, even if a compressing file system reports fewer written bytes.
        const isOpen = name.endsWith('.data') && !names.has(name.replace(/data$/, 'index'))
        total.promised += bytes
        total.unwritten += isOpen || folder === RESERVED_FOLDER ? bytes - writtenBytes : 0
      }
    }
  }

  return total
}
