/**
 * Decides whether a shard votes for a seal that changes its stream, such as a trim or new settings. This file does no
 * I/O.
 */
import { BusyError, InvalidArgumentError, NotAllowedError } from '../../base/errors.js'
import {
  areSameKeys,
  areSameSettings,
  changesOf,
  isSameGeneration,
  newGenerationOf,
  partitionCountOf
} from '../../chain/index.js'
import { whyNotAllowed } from '../../chain/admin-changes.js'
import { whyNotShards } from '../../placement/holders.js'
import { adminChangesOf, withChange } from '../../protocols/admin/settings-change.js'
import { rightToChange } from '../../protocols/admin/stream-request.js'
import { mayTrimBefore } from '../sealed/retention.js'
import { formatCount } from '../../base/format-count.js'
import type { CatenaryError } from '../../base/errors.js'
import type {
  AdminChange,
  ChangeKind,
  CheckedGeneration,
  Descriptor,
  EndingSegment,
  Height,
  Seal,
  Timestamp
} from '../../chain/index.js'
import type { PlacementMember } from '../../placement/holders.js'
import type { SettingsChange, StreamRequest } from '../../protocols/admin/service.js'
import type { Boundary } from '../sealed/retention.js'
import type { ListedSegment } from '../sealed/segment-list.js'

/** What a feature, such as compaction, lets the nodes change in a stream without an admin's request. */
export interface Allowance {
  readonly trimBefore?: Height
  readonly change?: SettingsChange
  /** the result of a compaction that this node has checked itself */
  readonly generation?: CheckedGeneration | undefined
}

/** What a shard that votes on a seal knows itself, without relying on the master. */
export interface VoterView {
  readonly now: Timestamp
  readonly members: readonly PlacementMember[]
  readonly wasRemoved: (peer: string) => boolean
  /** returns the incarnation that a node has reported to the voter, which the catalog may not have yet */
  readonly incarnationOf: (peer: string) => string | undefined
  readonly partitions: number
  /** true if the catalog has an admin's order to lock all partitions of the stream */
  readonly isLockOrdered?: boolean
  readonly recoveryKeys: readonly string[]
  /** the admin's request in the seal, whose signature was already verified */
  readonly request?: StreamRequest | undefined
  readonly may: (peer: string, right: 'lock' | 'trim' | 'alter') => boolean
  /**
   * for a trim: the first segment that the seal would keep, as this node knows it. It is undefined if the seal keeps
   * none of the existing segments
   */
  readonly kept?: Pick<ListedSegment, 'segment' | 'baseHeight' | keyof Boundary> | undefined
  /** the time of the last block below the seal's `dataEnd`, if the voter knows that this block is committed */
  readonly lastTimestamp?: Timestamp | undefined
  readonly allowed: Allowance
}

/** A seal after which the stream continues. */
type ContinuingSeal = Seal & { readonly successor: Descriptor }

type Rule = (sealed: EndingSegment, seal: ContinuingSeal, view: VoterView) => CatenaryError | undefined

/**
 * Returns why a shard doesn't vote for a seal; undefined if it does. A `BusyError` means that the shard may still vote
 * for it later, when it knows more.
 */
export function whyNotChange (sealed: EndingSegment, seal: Seal, view: VoterView): CatenaryError | undefined {
  if (view.isLockOrdered === true && seal.successor == null && seal.request == null) {
    return undefined
  }
  const changes = changesOf(sealed, seal)
  const { successor } = seal
  if (successor != null) {
    return changes.map(kind => RULES[kind](sealed, { ...seal, successor }, view)).find(err => err != null)
  }

  return changes.length === 0 ? undefined : whyNotRequest(sealed, seal, view) ?? whyNotLock(sealed, seal, view)
}

function whyNotRequest (
  { descriptor }: EndingSegment,
  { successor }: Seal,
  { request, may }: VoterView
): CatenaryError | undefined {
  const { settings: { name }, number, requestsFrom = 0, lastRecovery } = descriptor
  if (request == null || (successor != null && successor.requestsFrom !== number + 1)) {
    return unasked(name, 'changed')
  }
  const { author, lock, trimBefore, change = {} } = request
  const right = lock === true ? 'lock' : rightToTrimOrAlter(trimBefore, change)
  if (!may(author, right)) {
    return new NotAllowedError(author, right, name, 'admin')
  }
  // A client signs its request before the master can refuse it, so a malicious master could still use the request.
  const refusal = whyNotAllowed(name, ...changesAskedBy(request))
  if (refusal != null) {
    return refusal
  }

  // A request counts only once, and only for the history that it was signed for. The segment's number alone doesn't
  // identify that history, because a recovery may use the numbers of lost segments again. So the number of heights that
  // recoveries have skipped (`gaps`) must match too.
  return request.number < requestsFrom || request.number > number || request.gaps !== (lastRecovery?.gaps ?? 0)
    ? new BusyError(`The request for segment ${request.number} of ${name} was used or overtaken. Sign a new one`)
    : undefined
}

function changesAskedBy ({ lock, trimBefore, change = {} }: StreamRequest): AdminChange[] {
  const changes = adminChangesOf(change)
  if (lock === true) {
    changes.push('lock')
  }
  if (trimBefore != null) {
    changes.push('trim')
  }

  return changes
}

/** Returns the right that a request needs if it doesn't lock the stream. */
function rightToTrimOrAlter (trimBefore: Height | undefined, change: SettingsChange): 'trim' | 'alter' {
  return trimBefore == null ? rightToChange(change) : 'trim'
}

function whyNotLock ({ descriptor }: EndingSegment, _: Seal, { request }: VoterView): CatenaryError | undefined {
  return request?.lock === true ? undefined : unasked(descriptor.settings.name, 'locked')
}

const RULES: Record<ChangeKind, Rule> = {
  request: whyNotRequest,
  lock: whyNotLock,

  shards ({ descriptor: { shards, settings } }, { successor }, { members, wasRemoved, incarnationOf }) {
    // A node that has read only the beginning of the catalog knows few members, and would accept a next segment with
    // too few shards. So the node refuses until its catalog knows the nodes of all shards of the current segment.
    const unknown = shards.find(({ peerId }) => !wasRemoved(peerId) && members.every(one => one.peerId !== peerId))
    const reason = unknown == null
      ? whyNotShards(
        successor,
        members,
        peer => [incarnationOf(peer), shards.find(one => one.peerId === peer)?.incarnation]
      )
      : `this node's catalog hasn't admitted ${unknown.peerId} yet`

    return reason == null ? undefined : new BusyError(`${settings.name} can't get these copies: ${reason}`)
  },

  settings ({ descriptor: { settings } }, { successor }, { request, allowed, partitions }) {
    const next = successor.settings
    const asked = withChange(settings, request?.change ?? allowed.change ?? {})
    if (!areSameSettings(next, { ...asked, partitions: next.partitions })) {
      return unasked(settings.name, 'given these settings')
    }
    const count = partitionCountOf(next)

    return next.partitions === settings.partitions || (count > partitionCountOf(settings) && count <= partitions)
      ? undefined
      : new BusyError(
        `${settings.name} has ${formatCount(partitions, 'partition')} in this node's catalog, not ${count}`
      )
  },

  trim ({ descriptor: { settings: { name } } }, { successor, dataEnd }, view) {
    const { firstKept, number, baseHeight, baseTimestamp, baseBytes = 0, baseFull = 0, settings } = successor
    const end = { baseBytes, baseFull, baseTimestamp }
    const isAll = firstKept?.number === number
    const { lastTimestamp, kept, request, allowed, now } = view
    let boundary: Boundary | undefined
    if (isAll && lastTimestamp != null && firstKept.height === baseHeight) {
      boundary = { ...end, baseTimestamp: lastTimestamp }
    } else if (!isAll && kept?.segment === firstKept?.id && kept?.baseHeight === firstKept?.height) {
      boundary = kept
    }
    if (firstKept == null || boundary == null) {
      return new BusyError(`This node doesn't know the position to which ${name} would be trimmed`)
    }
    const height = isAll ? dataEnd ?? baseHeight : firstKept.height

    return height <= Math.max(request?.trimBefore ?? -1, allowed.trimBefore ?? -1) ||
        (settings.retention != null && mayTrimBefore(boundary, end, settings.retention, now))
      ? undefined
      : new BusyError(`Neither an admin nor its retention lets ${name} be trimmed before height ${height}`)
  },

  generation (sealed, seal, { allowed: { generation } }) {
    const proposed = newGenerationOf(sealed, seal)!

    return generation != null && isSameGeneration(generation, proposed)
      ? undefined
      : new BusyError(`This node hasn't audited that compaction of ${sealed.descriptor.settings.name}`)
  },

  recoveryKeys: (_, { successor }, { recoveryKeys }) =>
    areSameKeys(successor.recoveryKeys, recoveryKeys)
      ? undefined
      : new BusyError("The recovery keys are not those in this node's catalog")
}

function unasked (name: string, what: string): CatenaryError {
  return new InvalidArgumentError(`${name} can't be ${what}: no admin has signed a request for that`)
}
