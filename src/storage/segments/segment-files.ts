import type { Room } from '../room/room.js'

/** Some of the sizes of a segment's files. */
type FileSizes = Partial<Pick<SegmentFiles, 'bytes' | 'writtenBytes' | 'indexBytes' | 'packedBytes'>>

/** The location of a segment's files, and the disk space they take; shared with the storage, which accounts for it. */
export class SegmentFiles {
  /** path in the data directory, without an extension */
  readonly path: string
  /** bytes reserved for the data file; 0 once a packed file has replaced it */
  readonly bytes: number = 0
  /** how many of these already take disk space */
  readonly writtenBytes: number = 0
  /** size of the index file; 0 while the segment is open */
  readonly indexBytes: number = 0
  /** the extension of the file with packs, which is `packed` once it is complete; undefined without that file */
  packFile: 'packing' | 'packed' | undefined
  /** size of that file */
  readonly packedBytes: number = 0
  readonly #room: Room

  /** The files only count once they are added to `room`, or reserved there. */
  constructor (room: Room, path: string, sizes: FileSizes) {
    this.#room = room
    this.path = path
    Object.assign(this, sizes)
  }

  /** Records new sizes, and updates the node's totals if the files count in them. */
  resize (sizes: FileSizes): void {
    this.#room.recount(this, () => Object.assign(this, sizes))
  }
}
