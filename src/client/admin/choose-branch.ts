/**
 * Chooses the log from which a recovery continues, among the logs of a segment's shards. Usually one log is a prefix of
 * the next. But a malicious master may have made the shards commit different blocks, so that the logs branch.
 */
import { bytesEqual, majority } from '../../chain/index.js'
import type { Height } from '../../chain/index.js'
import type { LogPlace } from '../../protocols/recover/service.js'
import type { LogTable } from '../../chain/log/log-table.js'

/** What a shard reports about its log. */
export interface ShardClaims {
  readonly name: string
  /** the height after the shard's last block. That block may be a seal that has no certificate */
  readonly end: Height
  /** `committed` is how far the shard knows its blocks to be committed, and `signed` how far it may have signed them */
  readonly committed?: LogPlace | undefined
  readonly signed?: LogPlace | undefined
  /** Returns the shard's verified log, without a final seal that has no certificate. */
  readonly read: () => Promise<LogTable>
}

export interface Branch<Shard> {
  readonly shard: Shard
  /**
   * the names of the shards that would refuse the best candidate of an election as their master, because they have
   * committed or signed blocks which that candidate lacks
   */
  readonly dissenters: readonly string[]
  /**
   * set if receipts may exist for several branches, and the operator has chosen none. It lists each shard, with the
   * height below which a receipt may cover the shard's log
   */
  readonly undecided?: ReadonlyArray<{ readonly name: string, readonly signedEnd: Height }> | undefined
}

/**
 * Returns the shard whose log contains every block that may have a receipt. Normally, that is the first shard.
 *
 * A receipt needs the signatures of a majority, and one of these may come from a malicious node. So a block may have a
 * receipt if the shards that report having signed it are at most one short of a majority.
 *
 * @param shards - at least one, in the order in which an election prefers them
 * @param count - the number of the segment's shards
 * @param keep - the name of the shard to choose, if no log contains all such blocks
 */
export async function chooseBranch<Shard extends ShardClaims> (
  shards: readonly Shard[],
  count: number,
  keep?: string
): Promise<Branch<Shard>> {
  const dissentersOf = (log: LogTable, { end }: Shard): string[] =>
    shards.filter(({ committed, signed }) =>
      [committed, signed].some(at => at != null && !log.holds(at.end, at.hash) && !(at.end === end && end > log.end))
    ).map(({ name }) => name)
  const first = shards[0]!
  const dissenters = dissentersOf(await first.read(), first)
  if (dissenters.length === 0) {
    return { shard: first, dissenters }
  }

  const logs = await Promise.all(shards.map(async shard => ({ shard, log: await shard.read() })))
  const branches = logs.map(({ shard, log }) => {
    const signedEnds = logs.map(other => Math.min(commonEnd(log, other.log), other.shard.signed?.end ?? 0))
    const signedEnd = Math.max(log.base, signedEnds.sort((a, b) => b - a)[Math.max(0, majority(count) - 2)] ?? 0)
    return { shard, log, signedEnd, refusals: dissentersOf(log, shard).length }
  }).sort((a, b) => a.refusals - b.refusals)
  const whole = branches.find(({ log }) => branches.every(other => commonEnd(log, other.log) >= other.signedEnd))
  const chosen = whole ?? branches.find(({ shard }) => shard.name === keep)

  return {
    shard: chosen?.shard ?? first,
    dissenters,
    undecided: chosen == null ? branches.map(({ shard: { name }, signedEnd }) => ({ name, signedEnd })) : undefined
  }
}

/** Returns the height up to which two logs have the same frames. */
function commonEnd (one: LogTable, other: LogTable): Height {
  let rows = 0
  while (rows < Math.min(one.rows, other.rows) && bytesEqual(one.hashTo(rows + 1), other.hashTo(rows + 1))) {
    rows++
  }

  return one.boundary(rows)
}
