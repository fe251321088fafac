/** Restores groups at their positions, with the blocks that they had not completed and their dead letters. */
import { randomBytes } from 'node:crypto'
import { failedBlockOf } from '../actors/groups/dead-letter-blocks.js'
import { InvalidBackupError, TailMismatchError, TooLargeError } from '../base/errors.js'
import { systemClock } from '../base/clock.js'
import { fromBase64 } from '../chain/index.js'
import { placeAt } from '../client/groups/source-position.js'
import { decodeGroupBlock, encodeGroupBlock } from '../groups/codec.js'
import { runsOf } from '../chain/heights.js'
import { decryptReason, encryptReason, REASON_NONCE_BYTES, reasonKeyOf } from '../actors/groups/reason-cipher.js'
import { addOffsets } from '../kafka/groups/offsets.js'
import { openStreamOfGroup, streamNameOfGroup } from '../kafka/groups/group-streams.js'
import type { BlockCursor, Height, HeightRange, StreamId } from '../chain/index.js'
import type { Client, Stream } from '../client/index.js'
import type { EntryRun, GroupSnapshot, KeyedDeadLetter } from '../groups/types.js'
import type { Offset } from '../kafka/groups/offset-codec.js'
import type { HeightMap } from './height-map.js'
import type { BackedUpGroup, BackedUpKafkaGroup } from './manifest.js'

/** A restored stream, with the heights of its originals. */
export interface RestoredStream {
  readonly stream: Stream
  readonly heights: HeightMap
  /** Yields the backup's original blocks in ascending ranges. */
  readonly originals: (ranges: readonly HeightRange[]) => AsyncIterable<{ readonly cursor: BlockCursor }>
}

/** Creates a group in the state of the backup. A group that was already used stays as it is. */
export async function restoreGroup (
  client: Client,
  group: BackedUpGroup,
  restored: RestoredStream,
  signal: AbortSignal
): Promise<void> {
  const { stream: source, heights } = restored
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
    ...await translate(snapshot, restored, signal),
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
  restored: RestoredStream,
  signal: AbortSignal
): Promise<GroupSnapshot> {
  const { stream, heights } = restored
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
    deadLetters: await translateLetters(deadLetters, restored, signal),
    deferred: translatedKeys
  }
}

/** Returns the dead letters with the tokens of the restored blocks, and their reasons encrypted with these. */
async function translateLetters (
  letters: readonly KeyedDeadLetter[],
  { stream, heights, originals }: RestoredStream,
  signal: AbortSignal
): Promise<KeyedDeadLetter[]> {
  const keys = new Map<Height, Uint8Array>()
  for await (const { cursor } of originals(runsOf(letters.map(({ height }) => height).sort((a, b) => a - b)))) {
    keys.set(cursor.height, reasonKeyOf(cursor))
  }
  const translated: KeyedDeadLetter[] = []
  for (const letter of letters) {
    const key = keys.get(letter.height)
    const reason = key && letter.encryptedReason && decryptReason(letter.encryptedReason, key)
    for (const { height } of await heights.translateRun({ from: letter.height, to: letter.height + 1 })) {
      const block = await failedBlockOf(stream, height, signal)
      const encryptedReason = block == null || reason == null
        ? undefined
        : encryptReason(reason, block.reasonKey, randomBytes(REASON_NONCE_BYTES))
      translated.push({ ...letter, height, token: block?.token ?? '', encryptedReason })
    }
  }

  return translated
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
