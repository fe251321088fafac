/** Chooses among the logs of a segment's shards, which a malicious master may have made differ in committed blocks. */
import { bytesEqual, majority } from '../../chain/index.js'
import type { Height } from '../../chain/index.js'
import type { LogPlace } from '../../protocols/recover/service.js'
import type { LogTable } from '../../chain/log/log-table.js'

/** What a shard reports about its log. */
export interface ShardClaims {
  readonly name: string
  /** the height after its last block, which may be a seal without a certificate */
  readonly end: Height
  /** up to where it knows that blocks are committed, and up to where it may have signed them */
  readonly committed?: LogPlace | undefined
  readonly signed?: LogPlace | undefined
  /** Returns its verified log, without such a seal. */
  readonly read: () => Promise<LogTable>
}

export interface Branch<Shard> {
  readonly shard: Shard
  /** the names of the shards that refuse the master whom an election would choose, because it lacks their blocks */
  readonly dissenters: readonly string[]
  /** set if receipts may exist for several branches, and none was chosen: the shards that have one */
  readonly undecided?: ReadonlyArray<{ readonly name: string, readonly signedEnd: Height }> | undefined
}

/**
 * Returns the shard whose log has the longest prefix that a majority less one has signed: with a malicious node's
 * signature, that may have a receipt. Normally, it is the first one.
 *
 * @param shards - at least one, in the order in which an election prefers them
 * @param count - the number of the segment's shards
 * @param keep - the name of the shard to choose, if there are several such prefixes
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
