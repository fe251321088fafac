/** Restores groups at their positions, with the blocks that they had not completed and their dead letters. */
import { InvalidBackupError, TailMismatchError, TooLargeError } from '../base/errors.js'
import { systemClock } from '../base/clock.js'
import { fromBase64 } from '../chain/index.js'
import { placeAt } from '../client/groups/source-position.js'
import { decodeGroupBlock, encodeGroupBlock } from '../groups/codec.js'
import { addOffsets } from '../kafka/groups/offsets.js'
import { openStreamOfGroup, streamNameOfGroup } from '../kafka/groups/group-streams.js'
import type { Height, StreamId } from '../chain/index.js'
import type { Client, Stream } from '../client/index.js'
import type { EntryRun, GroupSnapshot, KeyedDeadLetter } from '../groups/types.js'
import type { Offset } from '../kafka/groups/offset-codec.js'
import type { HeightMap } from './height-map.js'
import type { BackedUpGroup, BackedUpKafkaGroup } from './manifest.js'

/** A restored stream, with the heights of its originals. */
export interface RestoredStream {
  readonly stream: Stream
  readonly heights: HeightMap
}

/** Creates a group in the state of the backup. A group that was already used stays as it is. */
export async function restoreGroup (
  client: Client,
  group: BackedUpGroup,
  { stream: source, heights }: RestoredStream,
  signal: AbortSignal
): Promise<void> {
  const [command] = decodeGroupBlock(fromBase64(group.state)).commands
  if (command?.type !== 'snapshot') {
    throw new InvalidBackupError(`the state of group ${group.name} of ${source.name} has no snapshot`)
  }
  const { snapshot } = command
  const { order, sessionTimeoutMs, maxDeliveries } = snapshot.settings
  // without the snapshot, it delivers too much rather than too little
  const { stream } = await source.group(group.name, {
    order,
    sessionTimeoutMs,
    ...maxDeliveries === 0 ? {} : { maxDeliveries },
    from: await heights.translate(group.position)
  }).create({ signal })
  const log = await client.openStream(stream, { signal })
  const { token, height } = await log.tail({ signal })
  if (token == null || height !== 0) {
    return
  }
  const [created] = decodeGroupBlock((await log.fetch(token, { signal })).data).commands
  if (created?.type !== 'created') {
    return
  }

  const translated: GroupSnapshot = {
    ...await translate(snapshot, { stream: source, heights }, signal),
    settings: created.settings
  }
  await log.append(
    encodeGroupBlock({ commands: [{ type: 'snapshot', snapshot: translated }], snapshotAt: 0 }),
    { expectTail: token, signal }
  ).catch((err: unknown) => {
    if (!(err instanceof TailMismatchError || err instanceof TooLargeError)) {
      throw err
    }
  })
}

/** Returns the state of a group with the heights of the restored stream. Its members' blocks are redelivered. */
async function translate (
  { next, leases, paused, entries, lost, deadLetters, deferred, settings }: GroupSnapshot,
  { stream, heights }: RestoredStream,
  signal: AbortSignal
): Promise<GroupSnapshot> {
  const translatedEntries: EntryRun[] = []
  for (const entry of entries) {
    for (const { original, height: from, count } of await heights.translateRun(entry)) {
      const first = original - entry.from
      translatedEntries.push({
        ...entry,
        from,
        to: from + count,
        keys: entry.keys?.subarray(first, first + count),
        session: '',
        isLeased: false
      })
    }
  }
  const translatedLetters: KeyedDeadLetter[] = []
  for (const letter of deadLetters) {
    for (const { height } of await heights.translateRun({ from: letter.height, to: letter.height + 1 })) {
      translatedLetters.push({ ...letter, height, token: await tokenAt(stream, height, signal) })
    }
  }
  const translatedKeys = []
  for (const key of deferred) {
    translatedKeys.push({ ...key, from: await heights.translate(key.from) })
  }

  return {
    settings,
    next: await placeAt(stream, await heights.translate(next.height)),
    leases,
    paused,
    failedInRow: [],
    entries: translatedEntries,
    lost,
    deadLetters: translatedLetters,
    deferred: translatedKeys
  }
}

async function tokenAt (stream: Stream, height: Height, signal: AbortSignal): Promise<string> {
  for await (const { token } of stream.stream({ from: height, until: height + 1, signal })) {
    return token
  }

  return ''
}

/** Restores the positions of groups of Kafka clients in the restored streams. */
export async function restoreKafkaGroups (
  client: Client,
  groups: readonly BackedUpKafkaGroup[],
  restored: ReadonlyMap<StreamId, RestoredStream>,
  signal: AbortSignal
): Promise<void> {
  const byStream = new Map<string, Map<string, Map<StreamId, Offset>>>()
  for (const { name, offsets } of groups) {
    const translated = new Map<StreamId, Offset>()
    for (const { stream: id, offset, metadata } of offsets) {
      const source = restored.get(id)
      if (source != null) {
        translated.set(source.stream.id, {
          offset: await source.heights.translate(offset),
          ...metadata == null ? {} : { metadata },
          committedMs: Math.floor(systemClock.nowMicros() / 1000)
        })
      }
    }
    if (translated.size > 0) {
      const key = streamNameOfGroup(name)
      byStream.set(key, (byStream.get(key) ?? new Map<string, Map<StreamId, Offset>>()).set(name, translated))
    }
  }
  for (const groups of byStream.values()) {
    await addOffsets(await openStreamOfGroup(client, [...groups.keys()][0]!), groups, signal)
  }
}
