/** The command that destroys the data of single blocks. */
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { resolveLocation } from '../../features/archive/store/open-store.js'
import { isGone } from '../../features/backup/sources/catalog-replay.js'
import {
  laterPartitionsInBackup,
  openBackupOf,
  recordsInBackup
} from '../../features/backup/sources/records-in-backup.js'
import { CatenaryError, NotAllowedError } from '../../base/errors.js'
import { joined } from '../../chain/heights.js'
import { fromText } from '../../chain/index.js'
import { dueOf } from '../../client/admin/erasures.js'
import {
  blocksOfKey,
  blocksOfSelector,
  checkErasure,
  checkSelectedKeys,
  deleteKey,
  deleteUncoveredKeys,
  requestsFor
} from '../../client/admin/key-erasure.js'
import { rangesOfErasures } from '../../client/read/erasure-pages.js'
import { numberOption, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { isConfirmed } from '../output/confirm.js'
import { groupResultsOf } from './groups/group-results.js'
import { deleteCopiedKeys, findCopies, streamsWithCopies } from './pipelines/erase-copies.js'
import { onePartition } from '../options/open-stream.js'
import { formatCount, formatTime } from '../syntax/sizes.js'
import { UsageError } from '../syntax/usage-error.js'
import { selectHeaderOption, whereOf } from '../options/record-selection.js'
import { selectionOf } from '../../client/selection.js'
import type { BackupFolder } from '../../features/backup/folder/backup-folder.js'
import type { Selector } from '../../chain/records/selector.js'
import type { SelectionArguments } from '../options/record-selection.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { Client, EraseOptions, Stream } from '../../api/surface.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { FoundBlocks } from './pipelines/erase-copies.js'
import type { Output, Terminal } from '../output/terminal.js'

interface EraseArguments extends SelectionArguments {
  readonly stream: string
  readonly blocks?: readonly string[]
  readonly list?: string
  readonly asEvents: boolean
  readonly tombstone: boolean
  readonly backup?: string
  readonly reference?: string
  readonly now: boolean
  readonly derived: boolean
  readonly cancel?: number
  readonly yes: boolean
}

/** The arguments, and what `--record-key` and `--header` select. */
interface ErasePlan extends EraseArguments {
  readonly selector: Selector | undefined
  /** set if all records of one key are erased, so that the key itself is deleted */
  readonly key: Uint8Array | undefined
}

/** The blocks to erase in one partition of the named stream. */
interface SelectedBlocks extends FoundBlocks {
  /**
   * The number of selected records that a recovery has cut off, and that the backup still has. It is `unknown` if the
   * partition has had a recovery, and no backup was searched.
   */
  readonly cutOff?: number | 'unknown'
}

type NamedErasure = Erasure & { readonly name: string }

export const eraseCommand = defineCommand<EraseArguments>(
  'erase <stream> [blocks..]',
  'destroy the data of single blocks on all nodes',
  {
    example: 'orders --record-key ada --derived',
    options: cli =>
      cli
        .positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
        .positional('blocks', { type: 'string', array: true, describe: 'tokens or heights of the blocks' })
        .option('list', textOption('file with tokens or heights, one per line'))
        .option(
          'record-key',
          textOption('all records with this key up to now, in all partitions')
        )
        .option('header', selectHeaderOption)
        .option('as-events', {
          type: 'boolean',
          default: false,
          describe: 'with --header: the stream is no table, so a key may lose its latest record and keep earlier ones'
        })
        .option('tombstone', {
          type: 'boolean',
          default: true,
          describe:
            'with --record-key alone, in a stream with a key index: first delete the key, so that views drop its value. The tombstone contains the key; --no-tombstone omits it'
        })
        .option(
          'backup',
          textOption('with --record-key or --header: also the trimmed records that only this backup still has')
        )
        .option(
          'reference',
          textOption('your own reference, e.g. the number of a ticket; no personal data')
        )
        .option('now', {
          type: 'boolean',
          default: false,
          describe: 'without the 24 hours in which it can be canceled; requires an admin'
        })
        .option('derived', {
          type: 'boolean',
          default: false,
          describe:
            'also what pipelines and dead-letter streams of this cluster made of these blocks; fails if it has to leave what transactions made'
        })
        .option(
          'cancel',
          numberOption(
            { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
            'cancel the erasure with this number'
          )
        )
        .option('yes', {
          type: 'boolean',
          default: false,
          describe: 'erase without confirmation, which is only requested on a terminal'
        }),
    run: given => {
      const { stream: name, blocks = [], list, recordKey, header, cancel } = given
      const where = whereOf(given)
      const ways = [blocks.length > 0, list != null, where != null, cancel != null].filter(Boolean)
      if (ways.length !== 1) {
        throw new UsageError(
          'Name the blocks to erase: their tokens or heights, --list FILE, --record-key KEY, or --header NAME=VALUE'
        )
      }
      if (given.backup != null && where == null) {
        throw new UsageError('--backup searches for records, so it needs --record-key KEY or --header NAME=VALUE')
      }
      if (given.asEvents && header == null) {
        throw new UsageError('--as-events needs --header NAME=VALUE')
      }
      const selector = where && selectionOf(where, '--header').selector
      const plan = { ...given, selector, key: recordKey != null && header == null ? fromText(recordKey) : undefined }

      return async ({ client, terminal, output }) => {
        if (cancel != null) {
          await cancelErasure(client, name, cancel, terminal, output)
          return
        }
        await eraseBlocks(client, await blocksIn(client, plan, terminal), plan, terminal, output)
      }
    }
  }
)

async function eraseBlocks (
  client: Client,
  found: readonly SelectedBlocks[],
  given: ErasePlan,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const { stream: name, selector, key, now, derived, yes } = given
  const signal = terminal.interrupt
  const { copies = [], unsearched = [], affected = [] } = derived
    ? await findCopies(client, found, signal, selector)
    : {}
  const groups = derived ? await groupResultsOf(client, affected, signal) : { unsearched: [], notes: [] }
  const left = [...unsearched, ...groups.unsearched, ...found.flatMap(describeCutOff)]
  for (const note of groups.notes) {
    output.note(note)
  }
  const trimmed = found.flatMap(({ stream: { name }, unsearchedBelow: below }) =>
    below == null ? [] : [{ name, below }]
  )
  for (const { name, below } of trimmed) {
    output.note(
      `${name} is trimmed below height ${below}. Backups may still have older records with this ${
        key == null ? 'header' : 'key'
      }: to erase them as well, add --backup DIRECTORY`
    )
  }
  if (found.some(({ cutOff }) => cutOff === 'unknown')) {
    output.note(
      `${name} was restored or recovered. Backups may still have records that were cut off then: to check that, add --backup DIRECTORY`
    )
  }
  const wanted = [...found, ...copies].filter(({ blocks }) => blocks.length > 0)
  if (wanted.length === 0) {
    const elsewhere = await whereElseToLook(client, found, given, signal)
    throw new Error([`nothing to erase: ${name} has no such records`, ...elsewhere, ...left].join('. '))
  }
  for (const { stream, blocks } of found) {
    if (selector == null) {
      await stream.parts.first.erasures.checkKeys(blocks.map(({ height }) => height), signal)
    } else if (key == null && !given.asEvents) {
      await checkSelectedKeys(stream.parts.first, blocks, signal)
    }
  }
  for (const { stream, blocks } of wanted) {
    output.note(`to erase: ${formatCount(blocks.length, 'block')} of ${stream.name}`)
  }
  const withCopies = derived ? [] : await streamsWithCopies(wanted, signal)
  if (withCopies.length > 0) {
    output.note(`${withCopies.join(', ')} may have copies. To erase them as well, add --derived`)
  }
  if (!yes && !await isConfirmed(now ? 'Destroy their data now?' : 'Destroy their data in 24 hours?', terminal)) {
    throw new Error('nothing was requested: it was not confirmed')
  }

  const options = { reference: given.reference, ...now ? { delayMs: 0 } : {}, signal }
  if (key != null && given.tombstone) {
    await writeTombstones(found, key, options, output)
  }
  if (given.tombstone) {
    left.push(...await writeTombstonesOfCopies(copies, key != null, options, output))
  }

  const requested: NamedErasure[] = []
  for (const part of wanted) {
    try {
      for (const named of requestsFor(part.blocks)) {
        requested.push({
          ...await part.stream.parts.first.erasures.requestPart(named, options),
          name: part.stream.name
        })
      }
    } catch (err) {
      if (requested.length === 0 || !(err instanceof CatenaryError)) {
        throw err
      }
      left.push(`${part.stream.name} can't be erased: ${err.message}`)
    }
  }
  await output.summary({ erasures: requested, withCopies, trimmed, left }, requested.map(nextStepOf))
  if (left.length > 0) {
    throw new Error(`the erasure is incomplete. ${left.join('. ')}`)
  }
}

/** An erasure can't name the records that a recovery has cut off, because the stream has no blocks at their heights. */
function describeCutOff ({ stream, cutOff = 0 }: SelectedBlocks): string[] {
  if (cutOff === 0 || cutOff === 'unknown') {
    return []
  }
  const records = formatCount(cutOff, 'such record')

  return [
    `The backup has ${records} of ${stream.name} that a restore or a recovery has cut off, and no erasure reaches those. To delete them with all earlier runs: catenary backup DIRECTORY --keep 1`
  ]
}

/** Returns sentences about the places that may still have records, after a search of the stream has found none. */
async function whereElseToLook (
  client: Client,
  found: readonly FoundBlocks[],
  given: EraseArguments,
  signal: AbortSignal
): Promise<string[]> {
  const { stream: name } = given
  const isCompacted = found.some(({ stream }) => stream.settings.compact != null)
  const superseded = isCompacted && given.recordKey != null
    ? [
      `If a compaction has dropped the key, trimmed files may still have its values. To destroy those too, write a tombstone and erase again: catenary table delete ${name} KEY`
    ]
    : []
  const cutOff = (await client.recoveriesOf(name, { signal }).catch(() => [])).length === 0
    ? []
    : [
      `An archive may still have records that a recovery has cut off. To delete those: catenary archive discard ${name}`
    ]

  return [...superseded, ...cutOff]
}

/** Deletes the key wherever a table may have it. */
async function writeTombstones (
  found: readonly FoundBlocks[],
  key: Uint8Array,
  options: EraseOptions,
  output: Output
): Promise<void> {
  for (const { stream, blocks } of found.filter(({ stream, blocks }) =>
    stream.settings.keyIndex === true && blocks.length > 0
  )) {
    // a refused erasure must not delete the key
    await checkErasure(stream.parts.first, blocks, options)
    const height = await deleteKey(stream.parts.first, key, options.signal).catch((err: unknown) => {
      throw err instanceof NotAllowedError
        ? new Error(`nothing was requested: ${err.message}. To erase without a tombstone, add --no-tombstone`, {
          cause: err
        })
        : err
    })
    if (height != null) {
      output.note(
        `deleted the key in ${stream.name}: its tombstone at height ${height} still contains the key itself`
      )
    }
  }
}

/**
 * Deletes the keys of copies in tables. Returns a sentence for each table in which that has failed.
 *
 * @param isByKey - if false, only those keys are deleted whose earlier values would return
 */
async function writeTombstonesOfCopies (
  copies: readonly FoundBlocks[],
  isByKey: boolean,
  options: EraseOptions & { readonly signal: AbortSignal },
  output: Output
): Promise<string[]> {
  const failures: string[] = []
  for (const part of copies.filter(({ stream }) => stream.settings.keyIndex === true)) {
    try {
      await checkErasure(part.stream.parts.first, part.blocks, options)
      const deleted = isByKey
        ? await deleteCopiedKeys(part, options.signal)
        : await deleteUncoveredKeys(part.stream.parts.first, part.blocks, options.signal)
      if (deleted > 0) {
        output.note(`deleted ${formatCount(deleted, 'key')} in ${part.stream.name}, whose tombstones contain the keys`)
      }
    } catch (err) {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      failures.push(`Open views of ${part.stream.name} keep the values until they are restarted: ${err.message}`)
    }
  }

  return failures
}

function nextStepOf ({ height, name, due, dueAt }: NamedErasure): string {
  const time = formatTime(dueAt)

  return due == null
    ? `erasure ${height}: the data is destroyed at ${time}. To cancel it: catenary stream erase ${name} --cancel ${height}`
    : `erasure ${height}: nodes are destroying the data. To wait for them: catenary stream erasures ${name} --wait`
}

/** Returns the blocks that the arguments name, which may be in several partitions. */
async function blocksIn (
  client: Client,
  { stream: name, blocks = [], list, selector, key, backup, derived }: ErasePlan,
  { cwd, interrupt: signal }: Terminal
): Promise<SelectedBlocks[]> {
  if (selector == null) {
    const texts = list == null ? blocks : (await readFile(resolve(cwd, list), 'utf8')).split('\n')
    const named = await byPartition(
      await client.openStream(name, { signal }),
      texts.map(text => text.trim()).filter(text => text !== ''),
      signal
    )
    return await Promise.all([...named].map(async ([stream, texts]) => await blocksNamed(stream, texts, signal)))
  }

  const found: SelectedBlocks[] = []
  let folder: BackupFolder | undefined
  for (const stream of (await client.openStream(name, { signal })).partitions) {
    if (stream.settings.content !== 'records') {
      const flag = key == null ? '--header' : '--record-key'
      throw new UsageError(`${flag}: ${stream.name} is a stream of bytes, whose blocks have no keys or headers`)
    }
    const kept = key == null
      ? await blocksOfSelector(stream.parts.first, selector, signal)
      : await blocksOfKey(stream.parts.first, key, signal)
    // asked afterwards, so that blocks which are trimmed meanwhile aren't missed
    const descriptor = await stream.parts.first.provenDescriptor(signal)
    const below = Math.min(descriptor.firstKept?.height ?? 0, kept[0]?.height ?? Infinity)
    const recoveries = descriptor.lastRecovery == null ? [] : await stream.parts.first.recoveries({ signal })
    const gaps = recoveries.map(({ cut, resumeAt }) => ({ from: cut, to: resumeAt }))
    const ranges = joined([{ from: 0, to: below }, ...gaps].filter(({ from, to }) => from < to))
    let inBackup: Awaited<ReturnType<typeof recordsInBackup>> = []
    if (backup != null && ranges.length > 0) {
      folder ??= await openBackupOf(await clusterOf(client, signal), resolveLocation(cwd, backup))
      inBackup = await recordsInBackup(folder, { stream: stream.id, selector, ranges }, signal)
    }
    const trimmed = inBackup.filter(({ height }) => height < below)
    let cutOff = inBackup.length - trimmed.length
    if (folder != null && gaps.length > 0 && stream.settings.partition == null) {
      cutOff += await countInLostPartitions(client, folder, { stream, selector }, signal)
    }
    // an erased record has no key any longer, so the copies of all erased ones are wanted
    const erased = derived ? rangesOfErasures(dueOf(await stream.erasures.summary({ signal }))) : []
    found.push({
      stream,
      blocks: [...trimmed, ...kept],
      erased,
      cutOff: backup == null && gaps.some(({ to }) => to > below) ? 'unknown' : cutOff,
      unsearchedBelow: below > 0 && backup == null ? below : undefined
    })
  }

  return found
}

/**
 * Counts a backup's selected records in the partitions that a stream no longer has. A purged stream loses partitions if
 * it returns from a run from before they were added.
 */
async function countInLostPartitions (
  client: Client,
  backup: BackupFolder,
  { stream, selector }: { readonly stream: Stream, readonly selector: Selector },
  signal: AbortSignal
): Promise<number> {
  const search = { selector, ranges: [{ from: 0, to: Infinity }] }
  let count = 0
  for (const partition of await laterPartitionsInBackup(backup, stream.id)) {
    try {
      await client.openPartition(partition, { signal })
    } catch (err) {
      if (!isGone(err)) {
        throw err
      }
      count += (await recordsInBackup(backup, { ...search, stream: partition }, signal)).length
    }
  }

  return count
}

async function clusterOf (client: Client, signal: AbortSignal): Promise<StreamId> {
  return (await client.status({ signal })).find(({ status }) => status != null)!.status!.cluster
}

/** Finds the partition of each token. @param texts - heights and tokens */
async function byPartition (
  whole: Stream,
  texts: readonly string[],
  signal: AbortSignal
): Promise<Map<Stream, string[]>> {
  if (whole.partitions.length === 1) {
    return new Map([[whole, [...texts]]])
  }
  const bySegment = new Map<string, Stream>()
  const named = new Map<Stream, string[]>()
  for (const text of texts) {
    const [segment = ''] = text.split('.')
    const stream = bySegment.get(segment) ??
      (/^\d+$/.test(text) ? onePartition(whole, 'A height') : await whole.partitionOf(text, { signal }))
    bySegment.set(segment, stream)
    named.set(stream, named.get(stream) ?? []).get(stream)!.push(text)
  }

  return named
}

/** @param texts - heights and tokens */
async function blocksNamed (stream: Stream, texts: readonly string[], signal: AbortSignal): Promise<FoundBlocks> {
  const found = new Map<Height, FoundBlocks['blocks'][number]>()
  for (const text of texts) {
    if (/^\d+$/.test(text)) {
      const height = Number(text)
      found.set(height, found.get(height) ?? { height })
    } else {
      const height = await stream.parts.first.erasures.heightOf(text, signal)
      found.set(height, { height, token: text })
    }
  }

  return { stream, blocks: [...found.values()].sort((a, b) => a.height - b.height) }
}

async function cancelErasure (
  client: Client,
  name: string,
  erasure: number,
  { interrupt: signal }: Terminal,
  output: Output
): Promise<void> {
  for (const stream of (await client.openStream(name, { signal })).partitions) {
    if ((await stream.erasures.list({ signal })).some(({ height }) => height === erasure)) {
      await stream.erasures.cancel(erasure, { signal })
      await output.summary({ name: stream.name, canceled: erasure }, [`canceled erasure ${erasure} of ${stream.name}`])
      return
    }
  }
  throw new Error(`${name} has no erasure ${erasure}. To list its erasures: catenary stream erasures ${name}`)
}
