import { formatToken, idToHash, toHex, wholeNameOf } from '../../chain/index.js'
import {
  BusyError,
  InvalidArgumentError,
  FailedConditionsError,
  MalformedRecordError,
  MasterReplacedError,
  NotMasterError,
  PartitionsChangedError,
  ProducerForgottenError,
  SegmentSealedError,
  SequenceGapError,
  TailMismatchError,
  TooLargeError
} from '../../base/errors.js'
import { whyUntimely } from '../../chain/records/record-signature.js'
import type { Descriptor, SegmentId, StreamId } from '../../chain/index.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { AppendRequest } from '../../protocols/append/service.js'
import type { Refusal } from '../../replication/types.js'
import type { CatenaryError } from '../../base/errors.js'
import type { SegmentStore } from '../../storage/segment-store.js'

/** The shard whose core has refused a request. */
export interface RefusingShard {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly descriptor: Descriptor
  readonly store: Pick<SegmentStore, 'heightOf'>
  readonly openProof: Pick<OpenProof, 'lastDataSegment'>
}

/** Converts a refusal of the core to an error for the caller. */
export function refusalError (refusal: Refusal, shard: RefusingShard, request?: AppendRequest): CatenaryError {
  switch (refusal.reason) {
    case 'notMaster': {
      const master = refusal.master == null ? undefined : shard.descriptor.shards[refusal.master]?.peerId
      return refusal.isTaken ? new MasterReplacedError(shard.stream, master) : new NotMasterError(shard.stream, master)
    }
    case 'full':
      return new SegmentSealedError(shard.segment)
    case 'gap':
      // if only `follows` is wrong, the frame's own sequence may still be right
      return new SequenceGapError(
        refusal.expected,
        request == null || request.follows + 1 === refusal.expected ? request?.frame.sequence ?? 0 : request.follows + 1
      )
    case 'forgotten':
      return new ProducerForgottenError(request == null ? '' : toHex(request.frame.producer))
    case 'partitions':
      return (request?.partitions ?? 0) > refusal.partitions
        ? new BusyError(`${shard.descriptor.settings.name} is not sealed with its new number of partitions yet`)
        : new PartitionsChangedError(wholeNameOf(shard.descriptor.settings), refusal.partitions)
    case 'tailMismatch':
      return new TailMismatchError(tailToken(shard, request?.expectTail), tailToken(shard, refusal.tail))
    case 'failedConditions':
      return new FailedConditionsError(refusal.failed)
    case 'untimely':
      return whyUntimely(request?.signingTimes, refusal.timestamp) ?? new MalformedRecordError('it has a wrong time', 0)
    case 'tooLarge':
      return new TooLargeError('A batch', request?.frame.length ?? 0, refusal.limit)
    case 'invalid':
      return new InvalidArgumentError(refusal.message)
  }
}

function tailToken ({ segment, openProof, store }: RefusingShard, hash: Uint8Array | 'empty' | undefined): string {
  if (hash == null || hash === 'empty') {
    return ''
  }

  return formatToken(idToHash(store.heightOf(hash) == null ? openProof.lastDataSegment ?? segment : segment), hash)
}
