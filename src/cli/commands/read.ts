import { TOKEN_LENGTH } from '../../chain/index.js'
import { RecordNotFoundError, ClosedError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { describeTime } from '../../base/times.js'
import { partitionOfKey } from '../../api/surface.js'
import { formatHeights } from '../../client/partitions/position.js'
import { numberOption, positionOption, textOption } from '../syntax/arguments.js'
import { checkPlacedKeys } from '../../protocols/find/service.js'
import { defineCommand } from '../command.js'
import { archiveOptions, withArchive } from './backup/from-archive.js'
import { onePartition, openSelected, partitionOption } from '../options/open-stream.js'
import { checkToken } from '../syntax/place.js'
import { checkEncoded, checkFormat, FORMAT_WORDS, parseFormat, valueOf } from '../input/records.js'
import { UsageError } from '../syntax/usage-error.js'
import { authorOption, authorOptionsOf } from '../options/authors.js'
import { onlyGiven } from '../../base/undefined-options.js'
import { selectHeaderOption, whereJsonOption, whereOf } from '../options/record-selection.js'
import type { Settings } from '../../chain/index.js'
import type { Client, From, PagedRead, Read, ReadBatch, Stream, StreamRecord, Where } from '../../api/surface.js'
import type { ArchiveArguments } from './backup/from-archive.js'
import type { Definition } from '../command.js'
import type { Syntax } from '../syntax/syntax.js'
import type { Output, Terminal } from '../output/terminal.js'

export const command = readingCommand('read <stream>', 'print records up to the current end', false)

function withArchiveOptions (cli: Syntax): Syntax<ArchiveArguments> {
  return cli.options(archiveOptions).requires('accept-erased', 'archive').requires('run', 'archive')
    .option('accept-unsigned', {
      type: 'boolean',
      describe: 'with --archive: also print the last records in a backup of stopped nodes, which no majority has signed'
    })
    .requires('accept-unsigned', 'archive')
    .option(
      'history',
      textOption('with --archive: read a history that a restore has cut off; its plan prints this token', checkToken)
    )
    .requires('history', 'archive')
    .conflicts('archive', 'partition', 'record-key', 'header', 'where', 'last')
}

/** Defines `read` or `follow`, which differ in where they start and whether they end. */
export function readingCommand (words: string, describe: string, follow: boolean): Definition {
  return defineCommand(words, describe, {
    example: follow ? 'orders --last 10' : "orders --from 1h --format '%k %v'",
    options: cli =>
      (follow ? cli as ReturnType<typeof withArchiveOptions> : withArchiveOptions(cli))
        .positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
        .option('partition', partitionOption)
        .option(
          'record-key',
          textOption('only the records with this key, without a scan; the stream needs --key-index')
        )
        .option('header', selectHeaderOption)
        .option('where', whereJsonOption)
        .conflicts('where', 'record-key', 'header')
        .option('author', authorOption)
        .option('from', {
          ...positionOption('first record to read'),
          defaultDescription: follow ? 'end' : 'start'
        })
        .option('until', positionOption('where to stop; that record is not read'))
        .option('after', textOption('token of the last record that was read, to resume after it', checkToken))
        .option(
          'last',
          numberOption(
            { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'records', whole: true },
            'only this many records before the end, or before --until; with partitions, the newest ones of all'
          )
        )
        .conflicts('after', 'from', 'last')
        .option('limit', {
          ...numberOption(
            { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'records', whole: true },
            'maximum number of records; 0: no limit'
          ),
          default: 0
        })
        .option('tokens', {
          type: 'boolean',
          default: false,
          describe: "start each line with the record's token and a tab"
        })
        .option('binary', {
          type: 'boolean',
          default: false,
          describe: 'print the values as they are, each preceded by its length (4 bytes, little-endian)'
        })
        .option('encoded', {
          type: 'boolean',
          describe: 'with --binary: print whole records, with their keys and headers, for append --binary --encoded'
        })
        .requires('encoded', 'binary')
        .option('format', textOption(`format of a line: ${FORMAT_WORDS}`, checkFormat)),
    runLocally: given => {
      checkOutput(given)
      return withArchive(given, async (archive, { terminal, output }) => {
        const { stream: name, from, after, until, limit } = given
        const { interrupt: signal } = terminal
        const stream = await archive.openStream(name, { signal })
        const accepted = await authorOptionsOf(given.author, { terminal, output })
        const batches = stream.batches(onlyGiven({ from, after, until, limit, signal, ...accepted }))
        await print(batches, stream.settings, given, terminal, output)
      })
    },
    run: given => {
      const where = given.where ?? whereOf(given)
      return async ({ client, terminal, output }) => {
        await read(client, { ...given, name: given.stream, where, follow }, terminal, output)
      }
    }
  })
}

/** How records are printed. */
type OutputArguments = Pick<ReadArguments, 'tokens' | 'binary' | 'encoded' | 'format'>

function checkOutput ({ tokens, binary, format, json }: OutputArguments & { readonly json: boolean }): void {
  if (format != null && tokens) {
    throw new UsageError("--format can't be combined with --tokens")
  }
  if (format != null && (binary || json)) {
    throw new UsageError(`--format can't be combined with ${binary ? '--binary' : '--json'}`)
  }
  if (binary && (tokens || json)) {
    throw new UsageError(
      tokens
        ? "--binary can't be combined with --tokens: append --binary could not read the output"
        : "--binary can't be combined with --json"
    )
  }
}

interface ReadArguments {
  readonly name: string
  readonly partition?: number
  readonly recordKey?: string
  /** what `--where` selects, or `--record-key` and `--header` together */
  readonly where: Where | undefined
  readonly author?: readonly string[]
  /** where to start @default the start; the end with `follow` */
  readonly from?: From
  /** where to stop; that record is not read */
  readonly until?: From
  /** instead: token of the last record that was read */
  readonly after?: string
  /** the most records before the end */
  readonly last?: number
  /** maximum number of records, 0 for no limit */
  readonly limit: number
  readonly tokens: boolean
  readonly binary: boolean
  readonly encoded?: boolean
  /** how each record is printed, as `parseFormat` has it */
  readonly format?: string
  readonly follow: boolean
}

const NEWLINE = Buffer.from('\n')
/** most partitions whose ends are looked up concurrently */
const ASKED_AT_ONCE = 16

/** Prints the records of a stream as lines, as raw records preceded by their lengths, or as JSON objects. */
async function read (client: Client, options: ReadArguments, terminal: Terminal, output: Output): Promise<void> {
  const { recordKey, where, until, after, last, limit, follow } = options
  const from = after != null || last != null ? options.from : options.from ?? (follow ? 'end' : 'start')
  const { interrupt: signal } = terminal

  let merged: PagedRead<unknown> | undefined

  try {
    const opened = await openSelected(client, options, signal)
    checkPlacedKeys(recordKey == null ? [] : opened.parts.all)
    const stream = recordKey != null && opened.partitions.length > 1
      ? opened.partitions[partitionOfKey(Buffer.from(recordKey), opened.partitions.length)]!
      : opened
    // a position from the time when the stream had one partition stays valid
    if (stream.parts.counts[0]! > 1 && (after != null || typeof from === 'number' || typeof until === 'number')) {
      onePartition(stream, after != null ? '--after' : 'A height')
    }
    const place = follow && from === 'end' ? await endAt(stream, terminal) : from
    if (follow) {
      output.say({ event: 'following', name: stream.name, stream: stream.id, from: place }, [
        `following ${stream.name}${typeof place === 'number' ? ` from height ${place}` : ''}`
      ])
    }
    const accepted = await authorOptionsOf(options.author, { client, terminal, output })
    const range = onlyGiven({ from: place, after, last, until, limit, follow, signal, ...accepted })
    let batches: AsyncIterable<{ records(): Iterable<StreamRecord> }>
    if (where == null) {
      const all = stream.batches(range)
      merged = all
      batches = withinEnd(all, after != null || typeof place === 'string' || isToken(until))
    } else {
      const selected = stream.stream({ ...range, where })
      merged = selected
      batches = oneByOne(selected)
    }
    const isEmpty = await print(batches, stream.settings, options, terminal, output) === 0
    if (terminal.stdout.destroyed) {
      return
    }
    if (merged.previous != null && !follow) {
      output.say({ event: 'previous', until: merged.previous }, [`for earlier records, use --until ${merged.previous}`])
    }
    if (isEmpty && place === 'end' && limit > 0) {
      output.say({ event: 'nothing', from: place }, [
        `no records after the end of ${stream.name}. To print the last ones, use --last ${limit}`
      ])
    } else if (
      isEmpty && where == null && (typeof place === 'number' || place instanceof Date) &&
      stream.partitions.length === 1
    ) {
      const { end, timestamp } = await stream.tail({ signal })
      const at = typeof place === 'number' ? `height ${place}` : describeTime(place)
      const last = timestamp == null
        ? ''
        : `, and its last record was written at ${describeTime(new Date(timestamp / 1000))}`
      output.say({ event: 'nothing', from: place, end, timestamp }, [
        `no records since ${at}: ${stream.name} ends at height ${end}${last}`
      ])
    }
  } catch (err) {
    // interrupting `follow`, or closing the output, is a normal end; interrupting `read` means that records are missing
    if (!signal.aborted || (!follow && signal.reason instanceof ClosedError)) {
      throw err
    }
  } finally {
    const position = merged?.position
    // with one partition, the last token says the same
    if (position != null && typeof position !== 'number' && (follow || limit > 0) && !terminal.stdout.destroyed) {
      output.say({ event: 'stopped', position }, [`to continue, use --from ${position}`])
    }
  }
}

/** Prints records until they end or the output is closed. Returns their number. */
async function print (
  batches: AsyncIterable<{ records(): Iterable<StreamRecord> }>,
  settings: Pick<Settings, 'name' | 'content'>,
  options: OutputArguments,
  terminal: Terminal,
  output: Output
): Promise<number> {
  if (options.encoded === true) {
    checkEncoded(settings)
  }
  const isRecord = settings.content === 'records'
  const lineOf = options.format == null ? undefined : parseFormat(options.format)
  let count = 0
  for await (const batch of batches) {
    const parts: Uint8Array[] = []
    for (const record of batch.records()) {
      count++
      if (lineOf != null) {
        parts.push(Buffer.from(lineOf(record, isRecord) as Uint8Array), NEWLINE)
      } else {
        format(record, options, isRecord, output.isJson, parts)
      }
    }
    if (parts.length > 0) {
      await output.write(Buffer.concat(parts))
    }
    if (terminal.stdout.destroyed) {
      break
    }
  }

  return count
}

function isToken (position: From | undefined): boolean {
  return typeof position === 'string' && position.length === TOKEN_LENGTH
}

/**
 * A height beyond the end yields nothing, whether the stream is locked or not.
 *
 * @param isExact - true if the range may have a token, which must exist
 */
async function* withinEnd (batches: Read<ReadBatch>, isExact: boolean): AsyncGenerator<ReadBatch> {
  try {
    yield* batches
  } catch (err) {
    if (!(err instanceof RecordNotFoundError) || isExact) {
      throw err
    }
  }
}

async function* oneByOne (records: AsyncIterable<StreamRecord>): AsyncGenerator<{ records: () => StreamRecord[] }> {
  for await (const record of records) {
    yield { records: () => [record] }
  }
}

/**
 * Returns where the stream ended when the command was started, so that records appended while it connected are
 * included. If the local clock is behind the stream's last record, it is corrected by the difference.
 */
async function endAt (stream: Stream, terminal: Terminal): Promise<From> {
  return stream.partitions.length > 1
    ? formatHeights(
      await inParallel(stream.partitions, ASKED_AT_ONCE, async partition => endOfOne(partition, terminal))
    )
    : await endOfOne(stream, terminal)
}

async function endOfOne (stream: Stream, { startedAtMs, interrupt: signal }: Terminal): Promise<number> {
  const { end, timestamp = 0 } = await stream.tail({ signal })
  const behindMs = Math.max(0, timestamp / 1000 - Date.now())

  return Math.min(end, await stream.heightAt(new Date(startedAtMs + behindMs), { signal }))
}

function format (
  record: StreamRecord,
  { tokens, binary, encoded }: OutputArguments,
  isRecord: boolean,
  isJson: boolean,
  parts: Uint8Array[]
): void {
  if (isJson) {
    parts.push(Buffer.from(record.toLine()))
    return
  }
  if (tokens) {
    parts.push(Buffer.from(`${record.token}\t`))
  }
  if (binary) {
    const data = encoded === true ? record.data : valueOf(record, isRecord)
    const length = Buffer.alloc(4)
    length.writeUInt32LE(data.length)
    parts.push(length, data)
  } else {
    parts.push(valueOf(record, isRecord), NEWLINE)
  }
}
