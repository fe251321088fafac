/** The key indexes and summaries in a data directory. An index lies next to its segment's files, or outlives them. */
import { UnknownSegmentError } from '../../base/errors.js'
import { interned } from '../../base/interned.js'
import { kindOf } from '../../chain/index.js'
import { newName } from '../disk/disk.js'
import { KeptKeys } from './kept-keys.js'
import { KeyFiles } from './key-files.js'
import { KeySummaries, summaryPathIn, summaryPathOf } from './key-summaries.js'
import { keyOf, pathOf, STREAMS_FOLDER } from './segment-paths.js'
import type { Height, HeightRange, SegmentId, StreamId } from '../../chain/index.js'
import type { NodeState } from '../database/node-state.js'
import type {
  IndexContent,
  IndexForm,
  KeyBuckets,
  KeyStore,
  KeySummary,
  NumberedIn,
  SegmentHeader
} from '../segment-store.js'
import type { KeyFilesOptions } from './key-files.js'
import type { TimeBounds } from './time-bounds.js'

export interface DiskKeyStoreOptions extends KeyFilesOptions {
  readonly state: Pick<NodeState, 'keysErasedTo' | 'markKeysErased'>
  /** Returns the path of a segment's data, without an extension, given `keyOf` the segment. */
  dataPathOf(key: string): string | undefined
  /** Runs one change of a segment's files at a time. */
  inTurn(key: string, change: () => Promise<void>): Promise<void>
  roomBytes(): number
  /** @throws {ClosedError} if the storage is closed */
  checkOpen(): void
}

/** A file that can be built again, and so may give its disk space to a segment. */
export interface OptionalFile {
  readonly bytes: number
  remove(): Promise<void>
}

export class DiskKeyStore implements KeyStore {
  readonly #options: DiskKeyStoreOptions
  readonly #indexes: KeyFiles
  readonly #summaries: KeySummaries
  readonly #kept = new KeptKeys()

  constructor (options: DiskKeyStoreOptions) {
    this.#options = options
    this.#indexes = new KeyFiles('.keys', options)
    this.#summaries = new KeySummaries(this.#indexes, options)
  }

  /** Finds the indexes and summaries among the files in a stream's folder, and removes those that no erasure would. */
  async load (stream: StreamId, names: readonly string[]): Promise<void> {
    const prefix = `${STREAMS_FOLDER}/${stream}/`
    const summarized = new Set<string>()
    for (const name of names) {
      const [, base, number, key] = /^((\d{10,})-([0-9a-f]{16}))\.keys/.exec(name) ?? []
      if (key == null) {
        continue
      }
      const dataPath = this.#options.dataPathOf(key)
      const path = dataPath ?? prefix + interned(base!)
      if (name === `${base}.keys`) {
        this.#indexes.add(path)
        summarized.add(summaryPathOf(path))
        if (dataPath == null) {
          this.#kept.add(interned(key), { stream, number: Number(number), path })
        }
      } else if (dataPath == null && name === newName(`${base}.keys`)) {
        await this.#options.disk.remove(prefix + name)
      }
    }
    for (const name of new Set(names.flatMap(name => /^\d{10,}(?=\.summary)/.exec(name) ?? []))) {
      if (summarized.has(prefix + name)) {
        this.#summaries.files.add(prefix + name)
      } else {
        await this.#summaries.remove(prefix + name)
      }
    }
  }

  get lost (): number {
    return this.#indexes.lost
  }

  get streamsWithKept (): Iterable<StreamId> {
    return this.#kept.streams
  }

  hasKept (stream: StreamId, before: number): boolean {
    return this.#kept.between(stream, 0, before).next().done !== true
  }

  async removeKept (stream: StreamId, before: number): Promise<void> {
    this.#options.checkOpen()
    await this.#removeKept([...this.#kept.between(stream, 0, before)])
  }

  has (segment: SegmentId, form?: IndexForm): boolean {
    const path = this.#pathOf(segment)

    return path != null && this.#indexes.has(path, form?.tag) &&
      (form?.hasTimes !== true || this.#indexes.hasTimes(path))
  }

  async write (
    segment: SegmentId,
    form: IndexForm,
    contentOf: () => Promise<IndexContent>,
    keptAs?: NumberedIn
  ): Promise<void> {
    this.#options.checkOpen()
    await this.#options.inTurn(keyOf(segment), async () => {
      if (keptAs != null) {
        this.keep(segment, keptAs)
        await this.#options.disk.makeFolder(`${STREAMS_FOLDER}/${keptAs.stream}`)
      }
      const path = this.#pathOf(segment)
      if (path == null) {
        throw new UnknownSegmentError(segment)
      }
      if (await this.#indexes.search(path, form.tag, []) == null || !this.has(segment, form)) {
        const { chunks, times } = await contentOf()
        await this.remove(path)
        await this.#indexes.write(path, { tag: form.tag, times }, () => chunks)
      }
    })
  }

  async search (
    segment: SegmentId,
    tag: number | undefined,
    hashes: readonly number[]
  ): Promise<KeyBuckets | undefined> {
    const path = this.#pathOf(segment)

    return path == null ? undefined : await this.#indexes.search(path, tag, hashes)
  }

  async timesOf (segment: SegmentId): Promise<TimeBounds | undefined> {
    const path = this.#pathOf(segment)

    return path == null ? undefined : await this.#indexes.timesOf(path)
  }

  async erase (segment: SegmentId, baseHeight: Height, ranges: readonly HeightRange[]): Promise<void> {
    this.#options.checkOpen()
    await this.#options.inTurn(keyOf(segment), async () => {
      const path = this.#pathOf(segment)
      if (path != null) {
        await this.#summaries.erase(path, ordinalsOf(ranges, baseHeight))
      }
    })
  }

  async erasedTo (stream: StreamId): Promise<Height> {
    return await this.#options.state.keysErasedTo(stream)
  }

  async markErased (stream: StreamId, erasedTo: Height): Promise<void> {
    await this.#options.state.markKeysErased(stream, erasedTo)
  }

  async summarize (
    summary: KeySummary,
    segments: ReadonlyArray<SegmentId | undefined>,
    indexTag: number
  ): Promise<void> {
    this.#options.checkOpen()
    const paths = segments.map(segment => segment == null ? undefined : this.#pathOf(segment))
    const held = paths.filter(path => path != null)
    const isIndexed = held.length > 0 && held.every(path => this.#indexes.has(path, indexTag))
    if (isIndexed && this.#options.roomBytes() >= held.reduce((sum, path) => sum + this.#indexes.bytesOf(path), 0)) {
      await this.#summaries.build(pathOfSummary(summary), summary.tag, { tag: indexTag, paths })
    }
  }

  async searchSummary (summary: KeySummary, hashes: readonly number[]): Promise<KeyBuckets | undefined> {
    return await this.#summaries.files.search(pathOfSummary(summary), summary.tag, hashes)
  }

  async timesOfSummary (summary: KeySummary): Promise<TimeBounds | undefined> {
    return await this.#summaries.files.timesOf(pathOfSummary(summary))
  }

  /** Makes a segment's index a kept one. */
  keep (segment: SegmentId, { stream, number }: NumberedIn): void {
    const key = keyOf(segment)
    this.#kept.add(key, { stream, number, path: pathOf({ stream, number }, key) })
  }

  isKept (segment: SegmentId): boolean {
    return this.#kept.get(keyOf(segment)) != null
  }

  /** Removes a segment's kept index, if it has one. */
  async removeKeptOf (segment: SegmentId): Promise<void> {
    await this.#removeKept([keyOf(segment)])
  }

  /** Removes the kept indexes of a stream's segments from a number on. */
  async removeKeptFrom (stream: StreamId, from: number): Promise<void> {
    await this.#removeKept([...this.#kept.between(stream, from, Infinity)])
  }

  /** Removes the index at a path, and its summary. */
  async remove (path: string): Promise<void> {
    this.#indexes.forget(path) // No new summary can be built from the index.
    await this.#summaries.remove(summaryPathOf(path))
    await this.#indexes.remove(path)
  }

  /**
   * Like `erase`, for a caller that has the segment's turn. A companion's index is removed, because the heights are
   * those of another stream, and tell no ordinals.
   */
  async eraseAt (
    path: string,
    { baseHeight, settings }: SegmentHeader['descriptor'],
    ranges: readonly HeightRange[]
  ): Promise<void> {
    if (kindOf(settings.name).holds === 'survivors') {
      await this.remove(path)
      return
    }
    await this.#summaries.erase(path, ordinalsOf(ranges, baseHeight))
  }

  /** Returns all summaries, and then the indexes of the segments with these paths. */
  optionalFiles (paths: readonly string[]): OptionalFile[] {
    const summaries = this.#summaries

    return [
      ...Array.from(summaries.files.paths(), path => ({
        bytes: summaries.files.bytesOf(path),
        remove: async () => await summaries.remove(path)
      })),
      ...paths.map(path => ({ bytes: this.#indexes.bytesOf(path), remove: async () => await this.remove(path) }))
    ]
  }

  #pathOf (segment: SegmentId): string | undefined {
    const key = keyOf(segment)

    return this.#options.dataPathOf(key) ?? this.#kept.get(key)?.path
  }

  async #removeKept (keys: readonly string[]): Promise<void> {
    for (const key of keys) {
      const file = this.#kept.get(key)
      if (file != null) {
        await this.#options.inTurn(key, async () => {
          await this.remove(file.path)
          this.#kept.delete(key)
        })
      }
    }
  }
}

/** Each search looks all summaries up by their paths, which takes longer with new strings. */
const SUMMARY_PATHS = new WeakMap<KeySummary, string>()

function pathOfSummary (summary: KeySummary): string {
  let path = SUMMARY_PATHS.get(summary)
  if (path == null) {
    path = summaryPathIn(`${STREAMS_FOLDER}/${summary.stream}`, summary.first)
    SUMMARY_PATHS.set(summary, path)
  }

  return path
}

function ordinalsOf (ranges: readonly HeightRange[], baseHeight: Height): HeightRange[] {
  return ranges.map(({ from, to }) => ({ from: from - baseHeight, to: to - baseHeight }))
}
