/** The recoveries that nodes accept. A recovery key alone must not be able to take over a living cluster's streams. */
import { CatenaryError, InvalidArgumentError, NotAllowedError, StreamNotFoundError } from '../../base/errors.js'
import {
  checkCertifiedFrame,
  decodeCertificate,
  encodeCertificate,
  namedBySeal,
  parseFrame,
  recoveryOf
} from '../../chain/index.js'
import { RecoveriesPart as PbRecoveriesPart } from '../../chain/pb/catalog.pb.js'
import { isOperator } from '../../access/rules.js'
import { access } from './access.js'
import { sorted } from './catalog-module.js'
import { lowerArchivedBelow, streams } from './streams.js'
import { restores } from './restores.js'
import { partlyReturned } from './partitions.js'
import { addReturn, returns } from './returns.js'
import { members } from './members.js'
import { nodeOfPeer } from './cells.js'
import type { CertifiedSeal, Height, Recovery, StreamId } from '../../chain/index.js'
import type { ListedRecovery, StreamRecovered } from '../../chain/pb/catalog.pb.js'
import type { ApplyContext, CatalogModule } from './catalog-module.js'
import type { Streams } from './streams.js'

/** A recovery with its seal, whose signature the catalog can't verify: that takes the segment's descriptor. */
export interface SealedRecovery {
  readonly recovery: Recovery
  readonly seal: CertifiedSeal
}

export interface RecoveriesOfStream {
  /** those in the stream's chain, the oldest first */
  readonly all: readonly ListedRecovery[]
  readonly last: SealedRecovery
}

/** Purged streams stay in it, because their chains may return from a backup. */
export type Recoveries = Map<StreamId, RecoveriesOfStream>

export const recoveries: CatalogModule<Recoveries> = {
  name: 'recoveries',

  start: () => new Map(),

  commands: {
    /** Applies to all of its streams, or to none. */
    streamsRecovered: (part, command, context) => {
      const { author, cluster, timestamp, height } = context
      if (!isOperator(context.part(access), author, timestamp)) {
        return new NotAllowedError(author, 'recover streams of', `cluster ${cluster}`, 'operate')
      }
      const accepted = new Map<StreamId, SealedRecovery>()
      for (const recovered of command.streams) {
        const sealed = checked(part, recovered, context)
        if (sealed instanceof CatenaryError) {
          return sealed
        }
        if (accepted.has(sealed.recovery.stream)) {
          return new InvalidArgumentError(`The command has two recoveries of stream ${sealed.recovery.stream}`)
        }
        accepted.set(sealed.recovery.stream, sealed)
      }

      return () => {
        for (const sealed of accepted.values()) {
          const { stream, number } = sealed.recovery
          const { firstKept } = namedBySeal(stream, sealed.seal.frameBytes)?.descriptor ?? {}
          addRecovery(part, sealed, height)
          addReturn(context.part(returns), stream, height, firstKept?.height ?? 0)
          context.part(restores).delete(stream)
          // the numbers from there on are used again
          lowerArchivedBelow(context.part(streams), stream, number)
        }
      }
    },

    /** It also succeeds if the stream no longer waits, because a concurrent restore may have sent the same command. */
    lockedStreamRestored: (part, { streamId, previous, run }, { author, cluster, height, timestamp, part: partOf }) => {
      if (!isOperator(partOf(access), author, timestamp)) {
        return new NotAllowedError(author, 'restore streams of', `cluster ${cluster}`, 'operate')
      }
      const awaited = partOf(restores).get(streamId)?.hash ?? run
      if (awaited !== run || previous !== part.get(streamId)?.last.recovery.id) {
        return overtaken(partOf(streams).byId.get(streamId)?.name ?? streamId)
      }

      return checkAllReturned(partOf(streams), streamId) ?? (() => {
        partOf(restores).delete(streamId)
        addReturn(partOf(returns), streamId, height)
      })
    }
  },

  encode: part =>
    PbRecoveriesPart.encode({
      streams: sorted(part).map(({ all, last: { seal } }) => ({
        all,
        sealFrame: seal.frameBytes,
        certificate: encodeCertificate(seal.certificate)
      }))
    }),

  decode: bytes =>
    new Map(
      PbRecoveriesPart.decode(bytes).streams.map(record => {
        const last = sealedRecoveryOf(record)

        return [last.recovery.stream, { all: record.all, last }]
      })
    )
}

/** Lists a recovery. It replaces those of the same or later segments, which belong to the history that it cuts off. */
export function addRecovery (part: Recoveries, last: SealedRecovery, height: Height): void {
  const { stream, id, number, cut, resumeAt } = last.recovery
  const earlier = part.get(stream)?.all.filter(listed => listed.number < number) ?? []
  part.set(stream, { all: [...earlier, { id, number, height, cut, resumeAt }], last })
}

function checked (part: Recoveries, recovered: StreamRecovered, context: ApplyContext): SealedRecovery | CatenaryError {
  let sealed: SealedRecovery
  try {
    sealed = sealedRecoveryOf(recovered)
  } catch (err) {
    if (err instanceof CatenaryError) {
      return new InvalidArgumentError(`The command has an invalid recovery: ${err.message}`)
    }
    throw err
  }

  const { stream, resumeAt } = sealed.recovery
  const named = context.part(streams).byId.get(stream)
  if (named == null) {
    return new StreamNotFoundError(stream)
  }
  if (stream === context.cluster) {
    return new InvalidArgumentError("The catalog can't be recovered in a running cluster: restore it from a backup")
  }
  const before = part.get(stream)?.last.recovery
  if (recovered.previous !== before?.id) {
    return new InvalidArgumentError(
      `${named.name} has had another recovery in the meantime. Repeat the command to continue with that one`
    )
  }
  if (recovered.run != null && recovered.run !== context.part(restores).get(stream)?.hash) {
    return overtaken(named.name)
  }
  if (before != null && resumeAt <= before.resumeAt) {
    return new InvalidArgumentError(
      `${named.name} would continue at height ${resumeAt}, but its last recovery has used the heights from ${before.resumeAt}. Check this machine's clock, or skip more heights`
    )
  }
  // a single node has proposed these shards
  const { shards = [] } = namedBySeal(stream, sealed.seal.frameBytes)?.descriptor ?? {}
  if (new Set(shards.map(({ peerId }) => nodeOfPeer(context.part(members), peerId))).size < shards.length) {
    return new InvalidArgumentError(
      `${named.name} can't continue on the proposed copies, because two of them are cells of one node. Repeat the command with another node's address`
    )
  }

  return checkAllReturned(context.part(streams), stream) ?? sealed
}

/** No erasure in a stream would reach the partitions that it has left behind, nor their copies in other streams. */
function checkAllReturned (part: Streams, stream: StreamId): InvalidArgumentError | undefined {
  const first = partlyReturned(part, stream)

  return first && new InvalidArgumentError(describeLackingPartitions(first.name))
}

/** Says why a purged stream can't return to a run from before it has got its last partitions. */
export function describeLackingPartitions (name: string): string {
  return `${name} can't return without all partitions that it had when it was purged. Choose a run that has them, or copy the records to a new stream with catenary read STREAM --archive BACKUP`
}

/** Returns the error of a restore whose run is no longer the one that a stream waits for. */
export function overtaken (name: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `Another command has chosen another run for ${name} in the meantime. To finish that restore, run this one without --run`
  )
}

/** @throws {CatenaryError} unless the two are a recovery's seal and its certificate */
function sealedRecoveryOf ({ sealFrame, certificate }: Omit<StreamRecovered, 'previous' | 'run'>): SealedRecovery {
  // copies, because they may be views of a whole frame
  const seal = { frameBytes: Uint8Array.from(sealFrame), certificate: decodeCertificate(Uint8Array.from(certificate)) }
  checkCertifiedFrame(parseFrame(seal.frameBytes), seal.certificate)
  const recovery = recoveryOf(seal)
  if (recovery == null) {
    throw new InvalidArgumentError('its seal is an ordinary one')
  }

  return { recovery, seal }
}
