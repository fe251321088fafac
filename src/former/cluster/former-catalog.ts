/** Replays the blocks that 0.4.0 has written at the beginning of a migrated cluster's catalog. */
import { ruleKey } from '../../access/rules.js'
import { decodeCertificate, streamIdOf } from '../../chain/index.js'
import { access, rulesOf, setLists } from '../../cluster/state/access.js'
import { clusterLevel } from '../../cluster/state/level.js'
import { recoveries } from '../../cluster/state/recoveries.js'
import { restores } from '../../cluster/state/restores.js'
import { streams } from '../../cluster/state/streams.js'
import type { Genesis } from '../../chain/index.js'
import type { ApplyContext } from '../../cluster/state/catalog-module.js'
import type { FormerCommand } from '../chain/former-commands.js'
import type { FormerStreamRecovered, FormerStreamReturned } from '../chain/former.pb.js'

/** the level at which 0.4.0 created clusters. No other version does */
export const FORMER_LEVEL = 3

/** Returns true if 0.4.0 has created a cluster. */
export function isFoundedByFormer ({ founding }: Genesis): boolean {
  return founding?.level === FORMER_LEVEL
}

/** Returns true if a catalog's next blocks are of 0.4.0. The restore that migrates the catalog raises its level. */
export function isFormerCatalog (
  { genesis, parts }: { readonly genesis: Genesis, readonly parts: ReadonlyMap<string, unknown> }
): boolean {
  return isFoundedByFormer(genesis) && (parts.get(clusterLevel.name) as { level: number }).level === FORMER_LEVEL
}

/** Lets today's rules accept what 0.4.0 has accepted. Call it before the translated command is judged. */
export function beforeFormerCommand ({ streamReturned, streamsRecovered }: FormerCommand, context: ApplyContext): void {
  const { byId, purged, purgedPartitions } = context.part(streams)
  // A restore could add a partition that the restored catalog had never named.
  const returning = streamReturned && streamIdOf(streamReturned.genesis)
  if (returning != null && !byId.has(returning)) {
    purged.add(returning)
  }
  // A stream could return with fewer partitions than it had when it was purged.
  if (streamsRecovered != null) {
    for (const first of purgedPartitions.keys().filter(first => byId.has(first))) {
      purgedPartitions.delete(first)
    }
  }
}

/** Applies what the translated command lacks. Call it after that command was applied. */
export function afterFormerCommand ({ streamReturned, streamsRecovered }: FormerCommand, context: ApplyContext): void {
  if (streamReturned != null) {
    returnPermissions(streamReturned, context)
    context.part(restores).delete(streamIdOf(streamReturned.genesis))
  }
  for (const recovered of streamsRecovered?.streams ?? []) {
    replaceRecoveries(recovered, context)
  }
}

function returnPermissions ({ genesis, former }: FormerStreamReturned, context: ApplyContext): void {
  if (former == null) {
    return
  }
  const { writers, readers, admins, grants } = former
  const stream = streamIdOf(genesis)
  const part = context.part(access)
  const lists = part.lists.get(stream)!
  setLists(part, stream, { ...lists, writers, readers, admins })
  for (const rule of grants.flatMap(granted => rulesOf({ ...granted, pattern: lists.name }, stream, context))) {
    part.rules.set(ruleKey(rule), rule)
  }
}

/** The heights of a recovery that the catalog doesn't list are unknown, and stay 0. */
function replaceRecoveries ({ certificate, earlier }: FormerStreamRecovered, context: ApplyContext): void {
  if (earlier == null) {
    return
  }
  const part = context.part(recoveries)
  const { stream } = decodeCertificate(certificate)
  const { all, last } = part.get(stream)!
  const inChain = earlier.recoveries.filter(({ number }) => number < last.recovery.number)
    .map(recovery => ({ ...all.find(({ id }) => id === recovery.id) ?? recovery, height: context.height }))
  part.set(stream, { all: [...inChain, all.at(-1)!], last })
}
