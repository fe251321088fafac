/** Whose quota a stream uses, and how much of it is left. */
import { QuotaError } from '../../base/errors.js'
import { governingName, kindOf, parentOf, wholeNameOf } from '../../chain/index.js'
import { boundsOf, MEASURED, overQuota } from '../../access/quotas.js'
import { covers, grantedPipelineName, isMeant, rulesFor } from '../../access/rules.js'
import { firstPartitionOf } from './partitions.js'
import type { Timestamp } from '../../chain/index.js'
import type { Rules } from '../../access/rules.js'
import type { ApplyContext } from './catalog-module.js'
import type { NamedStream, Streams } from './named-stream.js'

/** extra storage for a growing stream under a quota, as a fraction of the requested amount */
export const GROWTH = 0.25

interface QuotaLeft {
  readonly left: number
  readonly over: QuotaError
}

/** Returns the storage charged for a stream, for all copies together. */
export function roomOf ({ roomBytes, genesis: { descriptor: { capacity, settings } } }: NamedStream): number {
  return roomBytes ?? capacity * settings.replication
}

function isCharged ({ name }: NamedStream): boolean {
  return kindOf(name).chargedTo !== 'contents'
}

/** Returns the peer whose quota a stream uses. */
export function quotaOwnerOf ({ payer, genesis: { creator } }: NamedStream): string {
  return payer ?? creator
}

/** Charges a partition or a group's stream to the payer of the stream that it belongs to. */
export function withPayer (part: Streams, named: NamedStream): NamedStream {
  const owner = kindOf(named.name).chargedTo === 'parent'
    ? part.byName.get(parentOf(named.name)!) ?? named
    : firstPartitionOf(part, named)
  const payer = quotaOwnerOf(owner)

  return {
    ...named,
    ...(payer === named.genesis.creator ? {} : { payer }),
    ...(owner.quotaBytes == null ? {} : { quotaBytes: owner.quotaBytes })
  }
}

/** Adds to the error how much of the quota several partitions need, and how much is left. */
export function withAmounts ({ over, left }: QuotaLeft, partitions: number, needed: number): QuotaError {
  over.message += `. ${partitions} partitions need ${needed}, and ${Math.max(0, left)} are left`

  return over
}

export function withQuota ({ quotaBytes: _, ...named }: NamedStream, quota: QuotaLeft | undefined): NamedStream {
  return quota == null ? named : { ...named, quotaBytes: quota.over.limit }
}

/** Returns the name that grants have to cover: for a part of a stream, a group or a pipeline, that of the whole. */
function grantedName ({ byName }: Streams, rules: Rules, { name, genesis }: NamedStream): string {
  const source = governingName(name)
  const settings = (source === name ? genesis : byName.get(source)?.genesis)?.descriptor.settings

  return grantedPipelineName(rules, wholeNameOf(settings ?? { name: source }))
}

/**
 * Returns true if the payer may no longer create such streams: the last quota then continues to apply to the existing
 * ones.
 */
function isOnLastQuota (rules: Rules, named: NamedStream, name: string, at: Timestamp): boolean {
  return named.quotaBytes != null &&
    [...rulesFor(rules, quotaOwnerOf(named), 'create', name, { at })].length === 0
}

/**
 * Returns the rest of the payer's quota for a stream; undefined if it is unlimited. Removed streams count until they
 * are purged.
 */
export function quotaOf (
  part: Streams,
  rules: Rules,
  named: NamedStream,
  measure: 'streams' | 'diskSpaceBytes',
  { timestamp, cluster }: Pick<ApplyContext, 'timestamp' | 'cluster'>
): QuotaLeft | undefined {
  const { stream, quotaBytes } = named
  if (!isCharged(named)) {
    return undefined
  }
  const name = grantedName(part, rules, named)
  if (measure === 'diskSpaceBytes' && isOnLastQuota(rules, named, name, timestamp)) {
    const others = [...part.byId.values()].filter(other =>
      other.stream !== stream && other.quotaBytes != null && quotaOwnerOf(other) === quotaOwnerOf(named)
    )
    return {
      left: quotaBytes! - others.reduce((sum, other) => sum + roomOf(other), 0),
      over: new QuotaError(MEASURED.diskSpaceBytes.words, quotaBytes!, quotaOwnerOf(named), name)
    }
  }
  const quotas = boundsOf(rules, quotaOwnerOf(named), 'create', name, measure, timestamp).map(rule => {
    const others = [...part.byId.values()].filter(other =>
      other.stream !== stream && other.stream !== cluster && isCharged(other) &&
      isMeant(rules, rule.subject, quotaOwnerOf(other)) && covers(rule.pattern, grantedName(part, rules, other))
    )
    const used = others.reduce((sum, other) => sum + (measure === 'streams' ? 1 : roomOf(other)), 0)

    return { left: rule.quota![measure]! - used, over: overQuota(rule, measure) }
  })

  return quotas.length === 0 ? undefined : quotas.reduce((most, quota) => quota.left > most.left ? quota : most)
}

/** Returns true if the catalog has to grant this much storage to the stream first. */
export function mustAskForRoom (rules: Rules, named: NamedStream, bytes: number, at: Timestamp): boolean {
  return bytes > roomOf(named) && isRoomBounded(rules, named, at)
}

/**
 * Returns true if the stream uses so much less than it was granted that the payer's other streams should get the rest.
 */
export function hasRoomToReturn (rules: Rules, named: NamedStream, bytes: number, at: Timestamp): boolean {
  return named.roomBytes != null && bytes < named.roomBytes * (1 - GROWTH) && isRoomBounded(rules, named, at)
}

/** Returns false for a group's stream, which is trimmed to a fixed size: an exhausted quota must not stop consumers. */
export function isRoomBounded (rules: Rules, named: NamedStream, at: Timestamp): boolean {
  const name = grantedPipelineName(rules, wholeNameOf(named.genesis.descriptor.settings))

  return kindOf(named.name).chargedTo === 'itself' &&
    (boundsOf(rules, quotaOwnerOf(named), 'create', name, 'diskSpaceBytes', at).length > 0 ||
      isOnLastQuota(rules, named, name, at))
}
