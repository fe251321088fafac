/**
 * The streams that wait for a restore, each with the run of the backup at whose end it has to continue. A stream begins
 * to wait when the cluster is restored, or when the stream returns after its purge. It waits until its recovery.
 */
import { isOperator } from '../../access/rules.js'
import { InvalidArgumentError, NotAllowedError } from '../../base/errors.js'
import { RestoresPart as PbRestoresPart } from '../../chain/pb/catalog.pb.js'
import { access } from './access.js'
import { sorted } from './catalog-module.js'
import type { StreamId } from '../../chain/index.js'
import type { RecordedRun } from '../../chain/pb/descriptor.pb.js'
import type { CatalogModule } from './catalog-module.js'

export type Restores = Map<StreamId, RecordedRun>

export const restores: CatalogModule<Restores> = {
  name: 'restores',
  isOmittedIfEmpty: true,

  start: () => new Map(),

  commands: {
    runChosen: (part, { streams, run }, { author, cluster, timestamp, part: partOf }) => {
      if (!isOperator(partOf(access), author, timestamp)) {
        return new NotAllowedError(author, 'restore streams of', `cluster ${cluster}`, 'operate')
      }
      const restored = streams.find(stream => !part.has(stream))
      if (restored != null) {
        return new InvalidArgumentError(`Stream ${restored} no longer waits for a restore, so its run can't be changed`)
      }

      return () => {
        streams.forEach(stream => part.set(stream, run))
      }
    }
  },

  encode: part =>
    PbRestoresPart.encode({ streams: sorted([...part].map(([streamId, run]) => [streamId, { streamId, run }])) }),

  decode: bytes => new Map(PbRestoresPart.decode(bytes).streams.map(({ streamId, run }) => [streamId, run]))
}

/** Lets all streams except the catalog wait for a run, after the cluster was restored. */
export function awaitRun (part: Restores, streams: Iterable<StreamId>, cluster: StreamId, run: RecordedRun): void {
  for (const stream of streams) {
    if (stream !== cluster) {
      part.set(stream, run)
    }
  }
}
