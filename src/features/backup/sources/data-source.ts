/** Provides a recovery with the segments of a stream that are in the data directory of a stopped node. */
import { successorOpenProof } from '../../../actors/lifecycle/open-proof.js'
import { readLog } from '../../../actors/lifecycle/read-log.js'
import { CorruptSegmentError } from '../../../base/errors.js'
import { framesOf } from '../../../chain/index.js'
import { decodeOpenProof } from '../../../protocols/open/codec.js'
import type { CertifiedSeal, SegmentId, StreamId } from '../../../chain/index.js'
import type { RecoverySource, SourceSegment } from '../../../client/admin/stream-source.js'
import type { SegmentStore, ShardRecord, Storage } from '../../../storage/segment-store.js'

/** A stopped node's storage, opened and locked. */
export interface DataDirectory {
  readonly path: string
  readonly storage: Storage
  /** the records of the node's complete or open shards, by stream, in the order of their numbers */
  readonly shards: ReadonlyMap<StreamId, readonly ShardRecord[]>
}

export interface DataSource extends RecoverySource {
  /** Closes the files that it has opened. */
  close(): Promise<void>
}

/**
 * Returns a source that serves a stream's seals and segments from a data directory. A damaged segment counts as
 * missing.
 */
export async function dataSource ({ path, storage, shards }: DataDirectory, stream: StreamId): Promise<DataSource> {
  const records = shards.get(stream) ?? []
  let open: SegmentStore | undefined
  /** Opens a segment's file, and closes the previous one, because a stream may have thousands of segments. */
  const storeOf = async (segment: SegmentId): Promise<SegmentStore> => {
    if (open?.header.segment !== segment) {
      await open?.close()
      open = undefined
      open = await storage.open(segment)
    }
    return open
  }
  const segment = async (id: SegmentId): Promise<SourceSegment | undefined> => {
    const record = records.find(({ segment }) => segment === id)
    const store = record == null ? undefined : await storeOf(id).catch(unlessDamaged)
    if (record == null || store == null) {
      return undefined
    }
    const { end } = store

    return {
      openProof: decodeOpenProof(record.openProof),
      certificate: record.certificate?.end === end ? record.certificate : undefined,
      end,
      shard: { epoch: record.hardState.epoch, logEpoch: record.hardState.logEpoch, hasFailed: false },
      async *frames (from, signal) {
        for (let next = from; next < end;) {
          signal.throwIfAborted()
          const store = await storeOf(id)
          for (const frame of framesOf(await readLog(store, next, store.read.bind(store)))) {
            next = frame.end
            yield frame
          }
        }
      }
    }
  }

  const last = records.at(-1)
  const { certificate } = (last == null ? undefined : await segment(last.segment)) ?? {}
  const own = records.map(({ number, openProof }) => ({ number, openProof: decodeOpenProof(openProof) }))
  const next = certificate == null
    ? undefined
    : await successorOpenProof(await storeOf(last!.segment), own.at(-1)!.openProof, certificate)
  const proofs = next == null ? own : [...own, { number: last!.number + 1, openProof: next.openProof }]
  const opening = new Map(proofs.map(({ number, openProof }) => [number, openProof]))

  return {
    name: path,
    newest: proofs.at(-1)?.openProof,
    segment,
    async seals (from, limit) {
      const seals: CertifiedSeal[] = []
      for (let number = from; seals.length < limit; number++) {
        const { sealFrame, certificate } = opening.get(number + 1) ?? {}
        const [seal] = sealFrame == null || certificate == null
          ? await storage.keptSeals(stream, number, 1)
          : [{ frameBytes: sealFrame, certificate }]
        if (seal == null) {
          break
        }
        seals.push(seal)
      }
      return seals
    },
    async close () {
      await open?.close()
    }
  }
}

function unlessDamaged (err: unknown): undefined {
  if (!(err instanceof CorruptSegmentError)) {
    throw err
  }
}
