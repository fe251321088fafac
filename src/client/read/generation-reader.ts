/**
 * Reads the compacted part of a stream. A compaction copies the records that remain, the survivors, to a second stream,
 * the companion. The survivors of one compaction form a generation. They are stored in parts, and are verified against
 * the generation's manifest, which has the hash of each part.
 */
import { BrokenChainError } from '../../base/errors.js'
import {
  BlockCursor,
  BlockKind,
  bytesEqual,
  decodeCompanionBlock,
  firstKeptBy,
  PART_BYTES_MAX,
  Survivor,
  survivorProducerOf
} from '../../chain/index.js'
import { StreamReads } from './stream-reads.js'
import { SurvivorBatch } from './survivor-batch.js'
import type {
  Compacted,
  DescribedSegment,
  FirstKept,
  Frame,
  GenerationManifest,
  Height,
  Timestamp
} from '../../chain/index.js'
import type { VerifiedBatch } from './stream-record.js'
import type { ReaderContext } from './read-plan.js'

/** The verified frames of one part of a generation, as they are stored in the companion. */
export interface GenerationPart extends Pick<VerifiedBatch, 'node' | 'confirmedBy'> {
  readonly frames: readonly Frame[]
}

/**
 * Reads one generation: the records that have survived one compaction. Once a later compaction has replaced them, the
 * methods throw a `TrimmedError` that names the companion, the stream in which they were stored.
 */
export class GenerationReader {
  readonly compacted: Compacted
  readonly horizon: FirstKept
  readonly #context: ReaderContext
  readonly #descriptorBytes: Uint8Array
  #reads: StreamReads | undefined
  #manifest: GenerationManifest | undefined

  /** @param described - a proven segment whose descriptor names the compaction whose survivors are read */
  constructor (context: ReaderContext, { segment, descriptor, descriptorBytes }: DescribedSegment) {
    this.compacted = descriptor.compacted!
    this.horizon = firstKeptBy(descriptor, segment)!
    this.#context = context
    this.#descriptorBytes = descriptorBytes
  }

  /**
   * Yields batches of survivors that cover the heights from `from` up to `until`, or up to the end of the compacted
   * part if that is lower.
   */
  async *batches (from: Height, until: Height, signal: AbortSignal): AsyncGenerator<SurvivorBatch, void, undefined> {
    const end = Math.min(until, this.horizon.height)
    let origin = { descriptorBytes: this.#descriptorBytes, horizon: this.horizon.height, node: '', confirmedBy: 0 }
    let at = from
    for await (const part of this.parts(from, end, signal)) {
      origin = { ...origin, node: part.node, confirmedBy: part.confirmedBy }
      for (const run of bySegment(survivorsIn(part.frames, from, end))) {
        const to = run.at(-1)!.height + 1
        yield new SurvivorBatch(origin, run[0]!.segment, run, at, to)
        at = to
      }
    }
    if (at < end) {
      yield new SurvivorBatch(origin, this.horizon.id, [], at, end)
    }
  }

  /** Yields the stored parts of the generation that may have survivors in `[from, to)`. @throws {BrokenChainError} */
  async *parts (from: Height, to: Height, signal: AbortSignal): AsyncGenerator<GenerationPart, void, undefined> {
    const { planHash, parts } = await this.manifest(signal)
    const { producer } = survivorProducerOf(planHash)
    let index = parts.findIndex(({ lastHeight }) => lastHeight >= from)
    if (index === -1 || from >= to) {
      return
    }
    const until = (parts.find(({ lastHeight }) => lastHeight + 1 >= to) ?? parts.at(-1)!).end
    let { end, hash } = parts[index - 1] ?? { end: this.compacted.planHeight + 1, hash: planHash }
    let frames: Frame[] = []
    let bytes = 0
    for await (const { frames: read, node, confirmedBy } of await this.#read(end, until, signal)) {
      for (const frame of read.filter(frame => frame.end > end && frame.height < until)) {
        if (!bytesEqual(frame.prevHash, hash) || bytes > PART_BYTES_MAX) {
          throw this.#broken(frame.height)
        }
        ;({ end, lastHash: hash } = frame)
        if (frame.kind === BlockKind.data && bytesEqual(frame.producer, producer)) {
          frames.push(frame)
          bytes += frame.length
        }
        const part = parts[index]!
        if (end >= part.end) {
          if (!bytesEqual(hash, part.hash)) {
            throw this.#broken(frame.height)
          }
          yield { frames, node, confirmedBy }
          frames = []
          bytes = 0
          index++
        }
      }
    }
    if (end < until) {
      throw this.#broken(end)
    }
  }

  /** Returns the last `count` survivors below a height, in ascending order, or fewer if there aren't that many. */
  async lastBelow (height: Height, count: number, signal: AbortSignal): Promise<Survivor[]> {
    const { parts } = await this.manifest(signal)
    let found: Survivor[] = []
    for (let index = parts.length - 1; index >= 0 && found.length < count; index--) {
      const from = (parts[index - 1]?.lastHeight ?? -1) + 1
      for await (const { frames } of this.parts(from, Math.min(height, parts[index]!.lastHeight + 1), signal)) {
        found = [...survivorsIn(frames, from, height), ...found].slice(-count)
      }
    }

    return found
  }

  /**
   * Returns the height of the first survivor that isn't older than a time. If there is none, it returns the height at
   * which the compacted part ends.
   */
  async heightAt (time: Timestamp, signal: AbortSignal): Promise<Height> {
    const part = (await this.manifest(signal)).parts.find(({ lastTime }) => lastTime >= time)
    if (part != null) {
      for await (const { frames } of this.parts(part.lastHeight, part.lastHeight + 1, signal)) {
        return survivorsIn(frames, 0, Infinity).find(({ timestamp }) => timestamp >= time)?.height ?? part.lastHeight
      }
    }

    return this.horizon.height
  }

  /**
   * Returns the generation's manifest, verified against the hash in the segment's descriptor.
   * @throws {BrokenChainError}
   */
  async manifest (signal: AbortSignal): Promise<GenerationManifest> {
    const { manifestHeight: height, manifestHash } = this.compacted
    if (this.#manifest == null) {
      for await (const batch of await this.#read(height, height + 1, signal)) {
        const [block] = batch.records()
        if (block != null && bytesEqual(block.hash, manifestHash)) {
          this.#manifest = decodeCompanionBlock(block.data, height).manifest
        }
      }
    }
    if (this.#manifest == null) {
      throw this.#broken(height)
    }

    return this.#manifest
  }

  /** Returns the context for reading the companion, the stream in which the survivors are stored. */
  async companion (signal: AbortSignal): Promise<ReaderContext> {
    const { companion: stream } = this.compacted
    const context = this.#context
    const genesisBytes = await context.metadata.genesis(stream, signal)

    return { ...context, stream, genesisBytes, kept: undefined, partitions: undefined, companionOf: context }
  }

  async #read (from: Height, until: Height, signal: AbortSignal): Promise<AsyncIterable<VerifiedBatch>> {
    const context = this.#context
    this.#reads ??= new StreamReads(await this.companion(signal))
    const { connector, metadata } = context
    // With a zone, a node's own client prefers its own shard anyway, and otherwise a shard in that zone.
    const node = connector.isLocal(connector.peerId) && metadata.zonePreference == null ? connector.peerId : undefined

    return this.#reads.frames({ from, until, follow: false, limit: 0, fresh: 'decided', node }, signal)
  }

  #broken (height: Height): BrokenChainError {
    return new BrokenChainError(
      `the companion of stream ${this.#context.stream} lacks the generation that the stream names. If it was recovered, copy the stream from a backup with catenary read STREAM --archive BACKUP`,
      height
    )
  }
}

/**
 * Decodes the survivors in a companion's frames. Returns those whose height in the original stream is in `[from, to)`,
 * except for erased ones.
 */
export function survivorsIn (frames: readonly Frame[], from: Height, to: Height): Survivor[] {
  const survivors: Survivor[] = []
  for (const frame of frames) {
    for (const cursor = new BlockCursor(frame); cursor.next() && cursor.sequence <= to;) {
      if (cursor.sequence > from && !cursor.isErased) {
        const survivor = new Survivor(cursor.data, cursor.sequence - 1)
        survivor.codec = frame.codec
        survivors.push(survivor)
      }
    }
  }

  return survivors
}

/** Divides ascending survivors by the segments that they come from. */
export function* bySegment (survivors: readonly Survivor[]): Generator<Survivor[], void, undefined> {
  for (let from = 0, to = 0; from < survivors.length; from = to) {
    // Survivors from the same segment are consecutive, so a binary search finds the last survivor of this segment.
    for (let after = survivors.length; to < after;) {
      const middle = (to + after) >>> 1
      if (survivors[middle]!.isBeside(survivors[from]!)) {
        to = middle + 1
      } else {
        after = middle
      }
    }
    yield survivors.slice(from, to)
  }
}
