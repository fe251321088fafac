/** Reads the state of consumer groups for the page. */
import { groupOfStream, kindOf, pipelineStreamName, sourceOfGroupStream } from '../../chain/index.js'
import { deadLetterWriterName } from '../../features/groups/client/dead-letter-writer-name.js'
import { readEach } from './read-each.js'
import { PartitionGroup } from '../../features/groups/client/partition-group.js'
import type { Client } from '../../api/client.js'
import type { GroupDetail, GroupRow, Listing } from '../messages.js'

/** @param names - of streams, among which are those of the groups */
export async function readGroups (
  client: Client,
  names: readonly string[],
  signal: AbortSignal
): Promise<Listing<GroupRow>> {
  const found = names.toSorted().flatMap(name => {
    const of = sourceOfGroupStream(name)
    return kindOf(name).name === 'group' && of !== '' ? [{ of, group: groupOfStream(name) }] : []
  })

  return await readEach(found, signal, async ({ of, group }, signal) => [
    { ...await new PartitionGroup(await client.openPartition(of, { signal }), group).info({ signal }), of, group }
  ])
}

/**
 * @param names - of all streams
 * @throws {StreamNotFoundError} if the group doesn't exist
 */
export async function readGroup (
  client: Client,
  { stream: of, name }: { readonly stream: string, readonly name: string },
  names: readonly string[],
  signal: AbortSignal
): Promise<GroupDetail> {
  const group = new PartitionGroup(await client.openPartition(of, { signal }), name)
  const [info, members, deadLetters] = await Promise.all([
    group.info({ signal }),
    group.members({ signal }),
    group.deadLetters({ signal })
  ])
  const suffix = pipelineStreamName('', deadLetterWriterName(of, name))
  const deadLetterStreams = names.flatMap(other => other.endsWith(suffix) ? other.slice(0, -suffix.length) : [])

  return { info: { ...info, of, group: name }, members, deadLetters, deadLetterStreams }
}
