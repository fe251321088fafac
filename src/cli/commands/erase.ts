/** The command that destroys the data of single blocks. */
import { CatenaryError, NotAllowedError } from '../../base/errors.js'
import { fromText, idToHash, ownNameOf } from '../../chain/index.js'
import { DELAY_MS } from '../../client/admin/erasures.js'
import {
  checkErasure,
  checkSelectedKeys,
  checkTombstones,
  deleteKey,
  requestAll,
  searchKey,
  searchSelector,
  searchStream,
  withCoverage
} from '../../client/admin/key-erasure.js'
import { firstOf, requestAsOne } from '../../client/admin/requests-of-erasure.js'
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { numberOption, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { isConfirmed } from '../output/confirm.js'
import { openErased, partitionsToCancelIn } from './erased-partitions.js'
import { onePartition } from '../options/open-stream.js'
import { formatCount, formatTime } from '../syntax/sizes.js'
import { UsageError } from '../syntax/usage-error.js'
import { selectHeaderOption, whereOf } from '../options/record-selection.js'
import { selectionOf } from '../../client/selection.js'
import { NOTHING_FOUND } from '../../chain/proofs/erasure-report.js'
import { readRecordList } from '../input/record-list.js'
import { shell } from '../../base/shell.js'
import type { Selector } from '../../chain/records/selector.js'
import type { SelectionArguments } from '../options/record-selection.js'
import type { Height } from '../../chain/index.js'
import type { Client, EraseOptions, Stream } from '../../api/surface.js'
import type { FoundBlocks } from '../../client/admin/key-erasure.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ClusterContext } from '../command.js'
import type { Output, Terminal } from '../output/terminal.js'
import type { ErasedPartition } from './erased-partitions.js'

interface EraseArguments extends SelectionArguments {
  readonly stream: string
  readonly records?: readonly string[]
  readonly list?: string
  readonly searched: boolean
  readonly asEvents: boolean
  readonly tombstone: boolean
  readonly reference?: string
  readonly now: boolean
  readonly cancel?: number
  readonly yes: boolean
}

/** The arguments, and what `--record-key` and `--header` select. */
interface ErasePlan extends EraseArguments {
  readonly selector: Selector | undefined
  /** set if all records of one key are erased, so that the key itself is deleted */
  readonly key: Uint8Array | undefined
}

type NamedErasure = Erasure & { readonly name: string }

export const eraseCommand = defineCommand<EraseArguments>(
  'erase <stream> [records..]',
  'destroy the data of single records, and all copies of it that the cluster knows',
  {
    example: 'orders --record-key ada --reference TICKET-9',
    options: cli =>
      cli
        .positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
        .positional('records', { type: 'string', array: true, describe: 'tokens or heights of the records' })
        .option('list', textOption('file with tokens or heights, one per line'))
        .option(
          'record-key',
          textOption('all records with this key up to now, in all partitions')
        )
        .option('header', selectHeaderOption)
        .option('searched', {
          type: 'boolean',
          default: false,
          describe: 'you have searched the whole stream, as a report has asked, and found the named records or none'
        })
        .option('as-events', {
          type: 'boolean',
          default: false,
          describe: 'with --header: the stream is no table, so a key may lose its latest record and keep earlier ones'
        })
        .option('tombstone', {
          type: 'boolean',
          default: true,
          describe:
            'with --record-key alone, in a stream with a key index: first delete the key, so that consumers drop its value. The tombstone contains the key, and is erased after 24 hours; --no-tombstone omits it'
        })
        .option(
          'reference',
          textOption('your own reference, e.g. the number of a ticket; no personal data')
        )
        .option('now', {
          type: 'boolean',
          default: false,
          describe: 'without the 24 hours in which it can be canceled; requires an admin'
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
      const { stream: name, records = [], list, recordKey, header, cancel } = given
      const where = whereOf(given)
      const ways = [records.length > 0, list != null, where != null, cancel != null].filter(Boolean)
      if (given.searched && (given.reference == null || where != null || cancel != null)) {
        throw new UsageError('--searched needs --reference, and only goes with tokens, heights or --list')
      }
      if (ways.length > 1 || (ways.length === 0 && !given.searched)) {
        throw new UsageError(
          'Name the records to erase: their tokens or heights, --list FILE, --record-key KEY, or --header NAME=VALUE'
        )
      }
      if (given.asEvents && header == null) {
        throw new UsageError('--as-events needs --header NAME=VALUE')
      }
      const selector = where && selectionOf(where, '--header').selector
      const plan = { ...given, selector, key: recordKey != null && header == null ? fromText(recordKey) : undefined }

      return async context => {
        const { client, terminal, output } = context
        if (cancel != null) {
          await cancelErasure(client, name, cancel, terminal, output)
          return
        }
        const { stream, partitions } = await openErased(client, name, terminal.interrupt)
        if (stream != null && selector != null) {
          await noteRemoved(stream.name, context)
        }
        const erasures = stream == null
          ? await eraseRemoved(partitions, plan, context)
          : await eraseBlocks(stream, plan, context)
        await output.summary({ erasures }, erasures.map(erasure => nextStepOf(erasure, given.now, name)))
      }
    }
  }
)

/** Names the removed streams that had the same name. They may have the person's records too. */
async function noteRemoved (name: string, { client, terminal, output }: ClusterContext): Promise<void> {
  const removed = await client.listRemoved({ signal: terminal.interrupt })
  for (const { stream } of removed.filter(one => one.name === name)) {
    output.note(
      `this doesn't cover a removed stream with the same name. For that: ${shell`catenary stream erase ${stream} …`}`
    )
  }
}

async function eraseBlocks (
  stream: Stream,
  plan: ErasePlan,
  { terminal, output }: ClusterContext
): Promise<NamedErasure[]> {
  const { selector, key, now, reference } = plan
  const signal = terminal.interrupt
  const options = { reference, ...now ? { delayMs: 0 } : {}, signal }
  const found = selector == null
    ? await listedBlocks(stream, plan, options, terminal)
    : await searchedBlocks(stream, { key, selector }, options)
  for (const { partition, blocks } of found) {
    if (selector == null) {
      await partition.erasures.checkKeys(blocks.map(({ height }) => height), signal)
    } else if (key == null && !plan.asEvents) {
      await checkSelectedKeys(partition, blocks, signal)
    }
  }
  if (selector != null && found.every(({ blocks }) => blocks.length === 0)) {
    output.note(NOTHING_FOUND)
  }
  for (const { partition, blocks, hasUnsearched } of found) {
    const name = ownNameOf(partition.settings)
    output.note(`to erase: ${formatCount(blocks.length, 'record')} of ${name}`)
    if (hasUnsearched === true) {
      output.note(
        `${name} was trimmed, compacted or restored, so older files may have records that can't be searched. The erasure is done once those files are deleted`
      )
    }
  }
  await confirm(plan, terminal)

  // A refused erasure must not delete a key, and the other partitions' requests must not make it look complete.
  for (const one of found) {
    await checkErasure(one, options)
  }
  const toErase = key != null && plan.tombstone ? await writeTombstones(found, key, options, output) : found

  return await requestInEach(toErase, options, stream.parts.isFixed, output)
}

/** @throws {Error} if only some partitions have accepted their requests, which are printed first */
async function requestInEach (
  found: readonly FoundBlocks[],
  options: EraseOptions,
  isOfPartition: boolean,
  output: Output
): Promise<NamedErasure[]> {
  const requested: NamedErasure[] = []
  const refused: string[] = []
  for (const one of found) {
    const name = ownNameOf(one.partition.settings)
    const isPartial = one !== found.at(-1) || refused.length > 0
    const role = { isPartial, first: firstOf(requested), isOfPartition }
    try {
      requested.push(...(await requestAll(one, options, role)).map(erasure => ({ ...erasure, name })))
    } catch (err) {
      if (requested.length === 0 || !(err instanceof CatenaryError)) {
        throw err
      }
      refused.push(`${name} can't be erased: ${err.message}`)
    }
  }
  if (refused.length > 0) {
    await output.summary({ erasures: requested }, requested.map(erasure => nextStepOf(erasure, options.delayMs === 0)))
    throw new Error(`the erasure is incomplete. ${refused.join('. ')}`)
  }

  return requested
}

/** Records a request in a removed stream, so that its report names the places that can bring the records back. */
async function eraseRemoved (
  partitions: readonly ErasedPartition[],
  plan: ErasePlan,
  { client, terminal, output }: ClusterContext
): Promise<NamedErasure[]> {
  const { stream: name, selector, now, reference = '' } = plan
  const signal = terminal.interrupt
  if (selector == null) {
    throw new Error(`${name} is removed, so its records can't be named. Undelete it, or use --record-key or --header`)
  }
  output.note(
    `${name} is removed, and can't be searched. The erasure is done once no node and no backup has the stream`
  )
  await confirm(plan, terminal)
  const [, , catalog] = client.admin
  const nothing = { runs: new Uint8Array(0), lastHash: new Uint8Array(0), searchedFrom: NOTHING_SEARCHED }
  const delayMs = now ? 0 : DELAY_MS

  return await requestAsOne(partitions, async ({ id, erasures }, link) => {
    const erasureRequested = { ...nothing, streamId: idToHash(id), delayMs, reference, ...link }
    const height = await catalog.command({ erasureRequested }, signal)
    return [{ ...await erasures.requestAt(height, signal), name }]
  })
}

async function confirm ({ now, yes }: ErasePlan, terminal: Terminal): Promise<void> {
  const question = `Destroy their data, and all copies of it, ${now ? 'now' : 'in 24 hours'}?`
  if (!yes && !await isConfirmed(question, terminal)) {
    throw new Error('nothing was requested: it was not confirmed')
  }
}

/** Deletes the key wherever a table may have it. Returns the records to erase, including any since the search. */
async function writeTombstones (
  found: readonly FoundBlocks[],
  key: Uint8Array,
  options: EraseOptions,
  output: Output
): Promise<FoundBlocks[]> {
  await checkTombstones(found, options.signal)
  const toErase = [...found]
  for (const [index, one] of found.entries()) {
    if (one.partition.settings.keyIndex !== true || one.blocks.length === 0) {
      continue
    }
    const deleted = await deleteKey(one, key, options.signal).catch((err: unknown) => {
      throw err instanceof NotAllowedError
        ? new Error(`nothing was requested: ${err.message}. To erase without a tombstone, add --no-tombstone`, {
          cause: err
        })
        : err
    })
    if (deleted == null) {
      continue
    }
    const name = ownNameOf(one.partition.settings)
    const added = deleted.blocks.length - one.blocks.length
    output.note(
      `deleted the key in ${name}: its tombstone at height ${deleted.tombstone!.height} is erased in 24 hours`
    )
    if (added > 0) {
      output.note(`also to erase: ${formatCount(added, 'record')} of ${name}, written since the search`)
    }
    toErase[index] = deleted
  }

  return toErase
}

/**
 * @param isNow - true if only the request for a tombstone has a delay
 * @param awaited - the stream whose report covers all requests of the erasure
 */
function nextStepOf ({ height, name, due, dueAt }: NamedErasure, isNow: boolean, awaited = name): string {
  const time = formatTime(dueAt)
  if (isNow && due == null) {
    return `erasure ${height}: the key's tombstone is destroyed at ${time}`
  }

  return due == null
    ? `erasure ${height}: the data is destroyed at ${time}. To cancel it: ${shell`catenary stream erase ${name} --cancel ${height}`}`
    : `erasure ${height}: nodes are destroying the data. To wait for them: ${shell`catenary stream erasures ${awaited} --wait`}`
}

/** Returns the blocks that the arguments name. With `--searched`, they count as the result of a search. */
async function listedBlocks (
  stream: Stream,
  plan: ErasePlan,
  options: EraseOptions,
  terminal: Terminal
): Promise<FoundBlocks[]> {
  const named = await namedBlocks(stream, plan, terminal)
  if (!plan.searched) {
    return named
  }

  return await searchStream(stream.parts, options, async partition => {
    const blocks = named.filter(one => one.partition.id === partition.id).flatMap(one => one.blocks)
    return await withCoverage(partition, blocks.sort((a, b) => a.height - b.height), terminal.interrupt)
  })
}

/** Returns the blocks that the arguments name, which may be in several partitions. */
async function namedBlocks (
  stream: Stream,
  { records = [], list, searched }: ErasePlan,
  terminal: Terminal
): Promise<FoundBlocks[]> {
  const signal = terminal.interrupt
  const given = list == null ? records : await readRecordList(list, terminal)
  const texts = given.map(text => text.trim()).filter(text => text !== '')
  if (texts.length === 0 && !searched) {
    throw new Error(`nothing to erase: ${list ?? 'the command'} names no records`)
  }
  const named = await byPartition(stream, texts, signal)

  return await Promise.all([...named].map(async ([stream, texts]) => await blocksNamed(stream, texts, signal)))
}

/** Searches each partition for the records of a key, or else for those of a selector. */
async function searchedBlocks (
  stream: Stream,
  { key, selector }: { readonly key: Uint8Array | undefined, readonly selector: Selector },
  options: EraseOptions
): Promise<FoundBlocks[]> {
  const { signal } = options
  if (stream.settings.content !== 'records') {
    const flag = key == null ? '--header' : '--record-key'
    throw new UsageError(`${flag}: ${stream.name} is a stream of bytes, whose records have no keys or headers`)
  }

  return await searchStream(
    stream.parts,
    options,
    async partition =>
      key == null ? await searchSelector(partition, selector, signal) : await searchKey(partition, key, signal)
  )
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

  return { partition: stream.parts.first, blocks: [...found.values()].sort((a, b) => a.height - b.height) }
}

async function cancelErasure (
  client: Client,
  name: string,
  erasure: number,
  { interrupt: signal }: Terminal,
  output: Output
): Promise<void> {
  const [, , catalog] = client.admin
  for (const { name: partition, erasures } of await partitionsToCancelIn(client, name, signal)) {
    if ((await erasures.list({ signal })).some(({ height }) => height === erasure)) {
      await catalog.command({ erasureCanceled: { erasure } }, signal)
      await output.summary({ name: partition, canceled: erasure }, [`canceled erasure ${erasure} of ${partition}`])
      return
    }
  }
  throw new Error(`${name} has no erasure ${erasure}. To list its erasures: ${shell`catenary stream erasures ${name}`}`)
}
