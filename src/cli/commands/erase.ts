/** The commands that destroy the data of single blocks. */
import { readFile, writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { StreamNotFoundError } from '../../base/errors.js'
import { bytesEqual, fromText, isInternalStreamName } from '../../chain/index.js'
import { lostErasures } from '../../backup/lost-erasures.js'
import { derivedFrom } from '../../client/pipelines/derived.js'
import { runsOf } from '../../groups/heights.js'
import { numberOption, textOption } from '../arguments.js'
import { defineCommand } from '../command.js'
import { isConfirmed } from '../confirm.js'
import { formatCount, formatTime } from '../sizes.js'
import { makeTable } from '../table.js'
import { UsageError } from '../usage-error.js'
import type { Client, ErasureReport, Stream } from '../../client/index.js'
import type { Height } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { Output, Terminal } from '../terminal.js'
import type { Syntax } from '../syntax.js'

/** most blocks in one request, if they may all be separate */
const BLOCKS_AT_ONCE = 16_384

interface EraseArguments {
  /** undefined with `again`: all streams */
  readonly name?: string
  readonly blocks?: readonly string[]
  readonly list?: string
  readonly recordKey?: string
  readonly again?: string
  readonly reference?: string
  readonly now: boolean
  readonly derived: boolean
  readonly cancel?: number
  readonly yes: boolean
}

/**
 * Blocks of one stream to erase: as tokens, because others may take their heights after a power failure.
 */
interface Found {
  readonly stream: Stream
  readonly blocks: readonly FoundBlock[]
}

interface FoundBlock {
  readonly height: Height
  /** undefined if only the height was given */
  readonly token?: string
}

const withName = (cli: Syntax): Syntax<{ name: string }> =>
  cli.positional('name', { type: 'string', demandOption: true, describe: "the stream's name or id" })

export const erasureCommands = [
  defineCommand<EraseArguments>('erase [name] [blocks..]', 'destroy the data of single blocks on all nodes', {
    options: cli =>
      cli
        .positional('name', { type: 'string', describe: "the stream's name or id" })
        .positional('blocks', { type: 'string', array: true, describe: 'tokens or heights of the blocks' })
        .option('list', textOption('file with tokens or heights, one per line'))
        .option(
          'record-key',
          textOption('all records with this key up to now; also of all partitions of a Kafka topic')
        )
        .option(
          'again',
          textOption(
            'what was erased according to this backup: repeats it after all nodes were restored from older disks'
          )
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
          describe: 'also what pipelines and dead-letter streams of this cluster made of these blocks'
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
      const { name, blocks = [], list, recordKey, again, cancel } = given
      const ways = [blocks.length > 0, list != null, recordKey != null, again != null, cancel != null].filter(Boolean)
      if (ways.length !== 1 || (name == null && again == null)) {
        throw new UsageError(
          'Name the stream and the blocks to erase: their tokens or heights, --list FILE, or --record-key KEY'
        )
      }

      return async ({ client, terminal, output }) => {
        if (cancel != null) {
          await cancelErasure(client, name!, cancel, terminal, output)
          return
        }
        const found = again == null
          ? await blocksIn(client, { ...given, name: name! }, terminal)
          : await lostErasures(client, resolve(terminal.cwd, again), name, terminal.interrupt)
        await eraseBlocks(client, found, given, terminal, output)
      }
    }
  }),
  defineCommand('erasures <name>', "list a stream's erasures, and the nodes that have destroyed the data", {
    options: cli =>
      withName(cli)
        .option('wait', {
          type: 'boolean',
          default: false,
          describe: 'wait until all of them are due, and every node has destroyed the data'
        })
        .option('statement', textOption("write the nodes' signed statements to this file")),
    run: ({ name, wait, statement }) => async ({ client, terminal, output }) => {
      await showErasures(client, { name, wait, statement }, terminal, output)
    }
  })
]

async function eraseBlocks (
  client: Client,
  found: readonly Found[],
  { name = 'the cluster', reference, now, derived, yes }: EraseArguments,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const signal = terminal.interrupt
  const wanted = [...found, ...derived ? await derivedOf(client, found, signal) : []].filter(({ blocks }) =>
    blocks.length > 0
  )
  if (wanted.length === 0) {
    throw new Error(`nothing to erase: ${name} has no such records`)
  }
  for (const { stream, blocks } of wanted) {
    output.note(`to erase: ${formatCount(blocks.length, 'block')} of ${stream.name}`)
  }
  if (!yes && !await isConfirmed(now ? 'Destroy their data now?' : 'Destroy their data in 24 hours?', terminal)) {
    throw new Error('nothing was requested: it was not confirmed')
  }

  const requested: Array<Erasure & { readonly name: string }> = []
  for (const { stream, blocks } of wanted) {
    for (let at = 0; at < blocks.length; at += BLOCKS_AT_ONCE) {
      const named = blocks.slice(at, at + BLOCKS_AT_ONCE).map(({ height, token }) =>
        token == null ? height : { height, token }
      )
      const erasure = await stream.erase(named, {
        reference,
        ...(now ? { delayMs: 0 } : {}),
        signal
      })
      requested.push({ ...erasure, name: stream.name })
    }
  }
  await output.summary(
    { erasures: requested },
    requested.map(erasure =>
      erasure.due == null
        ? `erasure ${erasure.height}: the data is destroyed at ${
          formatTime(erasure.dueAt)
        }. To cancel it: catenary stream erase ${erasure.name} --cancel ${erasure.height}`
        : `erasure ${erasure.height}: nodes are destroying the data. To wait for them: catenary stream erasures ${erasure.name} --wait`
    )
  )
}

/** Returns the blocks that the arguments name, which may be in all partitions of a topic. */
async function blocksIn (
  client: Client,
  { name, blocks = [], list, recordKey }: EraseArguments & { readonly name: string },
  { cwd, interrupt: signal }: Terminal
): Promise<Found[]> {
  if (recordKey != null) {
    const key = fromText(recordKey)
    const found: Found[] = []
    for (const stream of await partitionsOf(client, name, signal)) {
      found.push({ stream, blocks: await blocksOfKey(stream, key, signal) })
    }
    return found
  }

  const stream = await client.openStream(name, { signal })
  const texts = list == null ? blocks : (await readFile(resolve(cwd, list), 'utf8')).split('\n')
  const found = new Map<Height, FoundBlock>()
  for (const text of texts.map(text => text.trim()).filter(text => text !== '')) {
    if (/^\d+$/.test(text)) {
      const height = Number(text)
      found.set(height, found.get(height) ?? { height })
    } else {
      const height = await stream.erasures.heightOf(text, signal)
      found.set(height, { height, token: text })
    }
  }

  return [{ stream, blocks: [...found.values()].sort((a, b) => a.height - b.height) }]
}

async function blocksOfKey (stream: Stream, key: Uint8Array, signal: AbortSignal): Promise<FoundBlock[]> {
  if (stream.settings.content !== 'records') {
    throw new UsageError(`--record-key: ${stream.name} is a stream of bytes, whose blocks have no keys`)
  }
  const blocks: FoundBlock[] = []
  for await (const block of stream.stream({ signal })) {
    const own = block.record().key
    if (own != null && bytesEqual(own, key)) {
      blocks.push({ height: block.height, token: block.token })
    }
  }

  return blocks
}

/** Returns the stream with this name or, if there is none, the streams `name/0`, `name/1` and so on. */
async function partitionsOf (client: Client, name: string, signal: AbortSignal): Promise<Stream[]> {
  try {
    return [await client.openStream(name, { signal })]
  } catch (err) {
    const names = err instanceof StreamNotFoundError
      ? (await client.listStreams({ signal })).filter(listed =>
        listed.name.startsWith(`${name}/`) && /^\d+$/.test(listed.name.slice(name.length + 1))
      )
      : []
    if (names.length === 0) {
      throw err
    }
    return await Promise.all(names.map(async ({ stream }) => await client.openStream(stream, { signal })))
  }
}

/** Returns the blocks that were made of the given ones, directly or through other streams. */
async function derivedOf (client: Client, found: readonly Found[], signal: AbortSignal): Promise<Found[]> {
  const derived: Found[] = []
  const streams = (await client.listStreams({ signal })).filter(({ name }) => !isInternalStreamName(name))
  let sources = found
  while (sources.length > 0) {
    const next: Found[] = []
    for (const { name, stream: id } of streams) {
      const target = await client.openStream(id, { signal }).catch((err: unknown) => {
        throw new Error(`${name} can't be searched for copies: ${(err as Error).message}`, { cause: err })
      })
      const pipelines = await target.pipelines({ signal })
      for (const { stream, blocks } of sources) {
        const ranges = runsOf(blocks.map(({ height }) => height))
        const own = stream.id === id ? [] : await derivedFrom({ source: stream.id, ranges, pipelines }, target, signal)
        const known = [...found, ...derived, ...next].filter(other => other.stream.id === id)
        const fresh = own.filter(({ height }) =>
          !known.some(other => other.blocks.some(known => known.height === height))
        )
        if (fresh.length > 0) {
          next.push({ stream: target, blocks: fresh })
        }
      }
    }
    derived.push(...next)
    sources = next
  }

  return derived
}

async function cancelErasure (
  client: Client,
  name: string,
  erasure: number,
  { interrupt: signal }: Terminal,
  output: Output
): Promise<void> {
  const stream = await client.openStream(name, { signal })
  await stream.erasures.cancel(erasure, { signal })
  await output.summary({ name: stream.name, canceled: erasure }, [`canceled erasure ${erasure} of ${stream.name}`])
}

async function showErasures (
  client: Client,
  { name, wait, statement }: { readonly name: string, readonly wait: boolean, readonly statement: string | undefined },
  { cwd, interrupt: signal }: Terminal,
  output: Output
): Promise<void> {
  const stream = await client.openStream(name, { signal })
  const report: ErasureReport = await (wait ? stream.erasures.gone({ signal }) : stream.erasures.report({ signal }))
  const erasures = await stream.erasures.list({ signal })
  if (statement != null) {
    const lines = report.statements.map(({ peerId, signed }) => `${peerId} ${Buffer.from(signed).toString('base64')}\n`)
    await writeFile(resolve(cwd, statement), lines.join(''))
  }

  const table = makeTable(['erasure', 'state', 'blocks', 'requested', 'by', 'reference'])
  for (const { height, due, canceled, dueAt, blocks, requestedAt, by, reference } of erasures) {
    const state = canceled != null ? 'canceled' : due != null ? 'due' : `due ${formatTime(dueAt)}`
    table.push([height, state, blocks, formatTime(requestedAt), by, reference])
  }
  const isDue = erasures.some(({ due }) => due != null)
  const lines = erasures.length === 0 ? [`no data of ${stream.name} was erased`] : [
    table.toString(),
    ...(isDue
      ? [
        `${formatCount(report.statements.length, 'node')} stated that all due data is destroyed`,
        ...report.missing.map(({ peerId, reason }) => `missing: ${output.named(peerId)}: ${reason}`),
        ...report.removed.map(peerId =>
          `removed: ${peerId} may still have the data. Delete its data directory, then run: catenary node forget ${peerId}`
        )
      ]
      : [])
  ]
  await output.result(
    {
      erasures,
      statements: report.statements.map(({ signed, ...told }) => ({
        ...told,
        signed: Buffer.from(signed).toString('base64')
      })),
      missing: report.missing,
      removed: report.removed
    },
    lines.join('\n')
  )
}
