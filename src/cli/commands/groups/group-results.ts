/**
 * Finds the streams to which groups may have written results that they derived from a stream's blocks, so that an
 * erasure can report them. The erasure can't remove these results: a transaction may mix the records of many people,
 * and the same key may stand for a different person in another stream.
 */
import { CatenaryError } from '../../../base/errors.js'
import { wholeNameOf } from '../../../chain/index.js'
import { GROUP_TARGETS_MAX } from '../../../chain/pb/options.pb.js'
import { PartitionGroup } from '../../../features/groups/client/partition-group.js'
import { listGroups } from './list-groups.js'
import type { Client, Stream } from '../../../api/surface.js'

export interface GroupResults {
  /** a sentence for each group whose transactions have written to streams, or that can't be asked */
  readonly unsearched: readonly string[]
  /** a sentence for each group that isn't in `unsearched` */
  readonly notes: readonly string[]
}

/**
 * Describes where the groups that read these streams may have put results.
 *
 * @param sources - handles of single partitions
 */
export async function groupResultsOf (
  client: Client,
  sources: readonly Stream[],
  signal: AbortSignal
): Promise<GroupResults> {
  const names = new Map((await client.listStreams({ signal })).map(({ stream, name }) => [stream, name]))
  const unsearched = new Set<string>()
  const notes = new Set<string>()
  for (const source of sources) {
    const name = wholeNameOf(source.settings)
    const orUnknown = (what: string) => (err: unknown): undefined => {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      unsearched.add(`It is unknown what ${what} of ${name} wrote: ${err.message}`)
    }
    for (const { group, committed } of await listGroups(client, source, signal).catch(orUnknown('the groups')) ?? []) {
      const { targets = [] } = committed != null
        ? {}
        : await new PartitionGroup(source.parts.first, group).info({ signal }).catch(orUnknown(`group ${group}`)) ?? {}
      const written = targets.map(id => names.get(id) ?? `${id} (removed, or hidden from this key)`).join(', ')
      if (targets.length > 0) {
        unsearched.add(
          `${written}${
            targets.length === GROUP_TARGETS_MAX ? ' and possibly others' : ''
          }: not searched, although transactions of the group ${group} of ${name} wrote there. Find what they made of these blocks, and erase it with catenary stream erase`
        )
      } else {
        notes.add(`the ${committed == null ? '' : 'Kafka '}group ${group} reads ${name}: its consumers may have copies`)
      }
    }
  }

  return { unsearched: [...unsearched], notes: [...notes] }
}
