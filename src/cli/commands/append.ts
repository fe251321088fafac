import { LARGE_BLOCK_BYTES_MAX } from '../../chain/index.js'
import { recordBytesMaxOf } from '../../client/write/frame-size.js'
import { resolve } from 'node:path'
import {
  AckTimeoutError,
  InvalidArgumentError,
  MalformedRecordError,
  NotAllowedError,
  QuotaError,
  RepeatedIdsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamUnavailableError,
  TooLargeError
} from '../../base/errors.js'
import { DELAY_MS_MAX } from '../../base/clock.js'
import { durationOption, numberOption, textOption } from '../syntax/arguments.js'
import { closerOf } from '../process/closing.js'
import { defineCommand } from '../command.js'
import { BlockInput, checkTarget, findSources, InterruptedError } from '../input/input.js'
import { onePartition, openSelected, partitionOption } from '../options/open-stream.js'
import { Progress } from '../output/progress.js'
import { saveProofs } from '../proofs/save-proofs.js'
import { checkEncoded, parseHeader, recordMaker, recordOptions } from '../input/records.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import { ProgressCounter } from '../output/progress-counter.js'
import { UnfinishedError } from '../output/unfinished-error.js'
import { UsageError } from '../syntax/usage-error.js'
import { signOption } from '../options/authors.js'
import { appendEach, FIRST_ID_LENGTH_MAX } from './append-each.js'
import { jsonLineBytesMaxOf, jsonRecordMaker } from '../input/json-records.js'
import { asStored } from '../../client/write/record-input.js'
import { copiedRecord } from '../../client/write/copied-record.js'
import type { AckedBatch, Client, Writer } from '../../api/surface.js'
import type { RecordOptions } from '../input/records.js'
import type { Output, Terminal } from '../output/terminal.js'
import type { Source } from '../input/input.js'

export const command = defineCommand('append <stream> [files..]', 'append lines from files or standard input', {
  example: 'orders orders.txt --key-separator :',
  options: cli =>
    cli
      .positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
      .positional('files', { type: 'string', array: true, default: [] as string[], describe: 'files to read' })
      .option('binary', {
        type: 'boolean',
        default: false,
        describe: 'read values that are each preceded by their length (4 bytes, little-endian), instead of lines'
      })
      .option('encoded', {
        type: 'boolean',
        describe: 'with --binary: read whole records, with their keys and headers, from read --binary --encoded'
      })
      .requires('encoded', 'binary')
      .option('records', {
        type: 'boolean',
        describe: 'read whole records in the form of read --json, as JSON Lines or as one array'
      })
      .conflicts('records', 'proof')
      .option('crlf', {
        type: 'boolean',
        default: true,
        describe: 'CRLF ends a line too; --no-crlf keeps each carriage return in its record'
      })
      .option('skip-lines', {
        ...numberOption(
          { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
          'lines, or records, to skip at the start'
        ),
        default: 0
      })
      .options(recordOptions)
      .option('id', textOption('id that makes a repeat of the command harmless; line 2 gets ID/2, and so on'))
      .option('sign', signOption)
      .option('partition', partitionOption)
      .option('ack', {
        choices: ['none', 'master', 'quorum', 'all'] as const,
        default: 'quorum' as const,
        describe: 'whose acknowledgement to wait for'
      })
      .option('compression', {
        choices: ['zstd', 'none'] as const,
        default: 'none' as const,
        describe: 'compress the records, so that they are sent, replicated and stored in fewer bytes'
      })
      .option('tokens', { type: 'boolean', default: false, describe: 'print the token of each record' })
      .option('proof', textOption('file to write a proof of the appended records to'))
      .option('linger', {
        isAdvanced: true,
        ...durationOption(
          { min: '0s', max: '1min', unit: 'ms' },
          'time that a record may wait for others to share its batch, while earlier batches are in flight'
        ),
        default: '5ms'
      }),
  run: given => {
    const { stream: name, partition, files, binary, crlf, skipLines, ack, tokens, proof } = given
    const { keySeparator, header, tombstones, id, sign, compression, linger: lingerMs } = given
    const headers = header.map(parseHeader)
    if (id != null && (proof != null || compression !== 'none')) {
      throw new UsageError("--id can't be combined with --proof or --compression")
    }
    if (id != null && id.length > FIRST_ID_LENGTH_MAX) {
      throw new UsageError(`--id can have at most ${FIRST_ID_LENGTH_MAX} characters, because line numbers are added`)
    }
    if (proof != null && (ack === 'none' || ack === 'master')) {
      throw new UsageError('--proof requires --ack quorum or all: a majority signs it')
    }
    if (binary && (keySeparator != null || header.length > 0 || tombstones)) {
      throw new UsageError(
        "--binary can't be combined with --key-separator, --header or --tombstones: they turn lines into records"
      )
    }
    if (given.records === true && (binary || keySeparator != null || header.length > 0 || tombstones)) {
      throw new UsageError(
        "--records can't be combined with --binary, --key-separator, --header or --tombstones. Put keys and headers into the records"
      )
    }
    if (given.records === true && compression !== 'none') {
      throw new UsageError("--records can't be combined with --compression")
    }
    return async ({ client, options: { timeoutMs: deadlineMs }, terminal, output }) => {
      const source = { files, binary, encoded: given.encoded, isJson: given.records, crlf, skip: skipLines }
      const records = { keySeparator, headers, tombstones, id, sign }
      const writing = { ack, compression, lingerMs, deadlineMs }
      await append(client, { name, partition, tokens, proof, ...source, ...records, ...writing }, terminal, output)
    }
  }
})

interface AppendArguments extends RecordOptions {
  readonly name: string
  readonly partition?: number
  readonly id?: string
  readonly sign?: boolean
  /** files to read; standard input if there are none */
  readonly files: readonly string[]
  readonly binary: boolean
  /** true if the binary input has encoded records, and not values */
  readonly encoded?: boolean
  /** true if the input has whole records as JSON */
  readonly isJson?: boolean
  /** remove the carriage return at the end of each line */
  readonly crlf: boolean
  /** lines or records to skip at the start */
  readonly skip: number
  readonly ack: 'none' | 'master' | 'quorum' | 'all'
  readonly tokens: boolean
  readonly compression: 'zstd' | 'none'
  readonly lingerMs: number
  /**
   * how long a block may be unacknowledged @default until the cluster is back: an input that can't be read again would
   * be lost
   */
  readonly deadlineMs?: number
  /** file to write a proof of what was appended to */
  readonly proof?: string
}

/** Errors after which no unacknowledged block can have been written. */
const NOTHING_WRITTEN = [
  QuotaError,
  StreamUnavailableError,
  StreamNotFoundError,
  StreamLockedError,
  NotAllowedError,
  MalformedRecordError
]

/**
 * Appends lines, or binary values that are preceded by their lengths. If it is interrupted, it writes what it has read,
 * and reports how much that was.
 */
async function append (client: Client, options: AppendArguments, terminal: Terminal, output: Output): Promise<void> {
  const { interrupt } = terminal
  const sources = await findSources(options.files, terminal)
  const proofFile = options.proof == null ? undefined : resolve(terminal.cwd, options.proof)
  if (options.proof != null && proofFile != null) {
    await checkTarget(options.proof, proofFile, sources)
  }
  const stream = await openSelected(client, options, interrupt).catch((err: unknown) => {
    throw interrupt.aborted ? new UnfinishedError(err, ['nothing was appended'], { appended: 0 }) : err
  })
  const proving = proofFile == null ? undefined : onePartition(stream, 'A proof')
  const { settings } = stream
  if (options.isJson === true) {
    const input = inputOf(sources, options, jsonLineBytesMaxOf(settings), interrupt, output)
    const toData = jsonRecordMaker(settings, options.id == null)
    await appendEach(stream, input, { ...options, toData }, terminal, output)
    return
  }
  if (options.encoded === true) {
    checkEncoded(settings)
  } else if (options.binary && settings.compact != null) {
    throw new InvalidArgumentError(
      `${settings.name} is compacted, so its records need keys, but --binary only reads values. Add --encoded, and pass the output of read --binary --encoded`
    )
  }
  // A new id would contradict a record's signature, and the count of the list that the record has begun.
  const fromEncoded = (data: Uint8Array): Uint8Array => options.id == null ? data : copiedRecord(data)
  const toData = options.encoded === true ? fromEncoded : recordMaker(settings, options)
  const input = inputOf(sources, options, recordBytesMaxOf(settings), interrupt, output)
  if (options.id != null) {
    await appendEach(stream, input, { ...options, toData }, terminal, output)
    noteEmptyLines(input, output)
    return
  }
  const progress = new Progress(terminal, output, 'records appended: {value}', 0)
  const tally = new ProgressCounter(output, options.tokens, count => {
    progress.update(count)
  })
  const writing = { ack: options.ack, lingerMs: options.lingerMs, deadlineMs: options.deadlineMs ?? DELAY_MS_MAX }
  let receipt: AckedBatch['receipt']
  const writer: Writer = stream.writer({
    ...writing,
    sign: options.sign,
    compression: options.compression,
    proof: proving != null,
    onAck: (acked, partition) => {
      receipt = acked.receipt
      if (stream.parts.count > 1) {
        tally.addOfPartition(acked, partition, writer.ackedSequence)
      } else {
        tally.add(acked)
      }
    }
  })
  const close = closerOf(writer, terminal.interrupt, () => tally.blocks)
  const startedAt = performance.now()
  let failure: unknown
  const orFail = async (step: () => Promise<void>): Promise<void> => {
    await step().catch((err: unknown) => {
      failure ??= err
    })
  }

  await orFail(async () => {
    await write(input, toData, writer, tally)
  })
  await orFail(close)
  progress.stop()
  await orFail(async () => {
    await tally.flushed()
  })
  const seconds = (performance.now() - startedAt) / 1000

  let proven: string | undefined
  await orFail(async () => {
    if (proving == null || proofFile == null) {
      return
    }
    const { first, last, blocks } = tally
    if (first == null || last == null || receipt == null) {
      throw new InvalidArgumentError('--proof: there is nothing to prove, because no record was written')
    }
    // The writer has verified the receipts of its frames, so these heights have its blocks.
    const range = { from: first, to: last + 1, producer: writer.producer, blockBytes: input.takenBytes / blocks }
    await saveProofs(proving, range, proofFile)
    proven = `wrote a proof of the appended records to ${options.proof}, signed by ${
      formatCount(receipt.signatures.length, 'copy', 'copies')
    }`
  })

  noteEmptyLines(input, output)
  await report({ input, tally, seconds, proven, failure, hasPartitions: stream.partitions.length > 1 }, options, output)
}

function noteEmptyLines ({ emptyLines }: BlockInput, output: Output): void {
  if (emptyLines > 0) {
    output.note(`the input has ${formatCount(emptyLines, 'empty line')}, and each one becomes a record of its own`)
  }
}

function inputOf (
  sources: readonly Source[],
  options: AppendArguments,
  recordBytesMax: number,
  interrupt: AbortSignal,
  output: Output
): BlockInput {
  return new BlockInput(sources, {
    binary: options.binary,
    crlf: options.crlf,
    isJson: options.isJson,
    skip: options.skip,
    recordBytesMax,
    interrupt,
    onUnfinished: ({ name }) => {
      output.note(
        `left out the last line of ${name}: it has no line feed yet, and the file has just been written to. To append the line as it is, pass the file on standard input`
      )
    }
  })
}

/** How an append has ended. */
interface Appended {
  readonly input: BlockInput
  readonly tally: ProgressCounter
  readonly seconds: number
  /** the line that describes the saved proof; undefined without a proof */
  readonly proven: string | undefined
  /** the first error; undefined after a success */
  readonly failure: unknown
  readonly hasPartitions: boolean
}

/** Prints the result. @throws {UnfinishedError} after a failure, except for an interrupt of standard input */
async function report (appended: Appended, options: AppendArguments, output: Output): Promise<void> {
  const { input, tally, seconds, proven, failure, hasPartitions } = appended
  const result = resultOf(tally, input, seconds, proven == null ? undefined : options.proof)
  if (failure == null) {
    await output.summary(result, [
      `appended ${blocksOf(tally)} in ${seconds.toFixed(2)} s${speed(input.bytes, seconds)}`,
      ...proven == null ? [] : [proven]
    ], options.tokens)
    return
  }

  const left = whatIsLeft(input, tally, { ...options, hasPartitions }, failure)
  const lines = [...left.lines, ...proven == null ? [] : [proven]]
  const isEndOfStandardInput = failure instanceof InterruptedError && options.files.length === 0
  if (!isEndOfStandardInput) {
    throw new UnfinishedError(failure, lines, { ...result, ...left.facts })
  }
  await output.summary({ ...result, ...left.facts, interrupted: true }, ['interrupted', ...lines], options.tokens)
}

async function write (
  input: BlockInput,
  toData: ReturnType<typeof recordMaker>,
  writer: Writer,
  tally: ProgressCounter
): Promise<void> {
  for await (const blocks of input.blocks()) {
    let left = blocks.length
    try {
      for (const line of blocks) {
        const hasRoom = writer.write(asStored(toData(line)))
        left--
        if (!hasRoom) {
          await writer.drained()
        }
      }
    } finally {
      input.taken -= left // these were never sent
    }
    await tally.room()
  }
  await writer.flush()
}

function resultOf (
  { blocks, first, last, lastToken }: ProgressCounter,
  input: BlockInput,
  seconds: number,
  proof: string | undefined
): object {
  return { appended: blocks, firstHeight: first, lastHeight: last, lastToken, inputBytes: input.bytes, seconds, proof }
}

function blocksOf ({ blocks, first, last }: ProgressCounter, there = blocks): string {
  const count = formatCount(there, 'record')
  if (first == null || there !== blocks) {
    return count
  }

  return first === last ? `${count} at height ${first}` : `${count} at heights ${first} to ${last}`
}

function speed (bytes: number | undefined, seconds: number): string {
  return bytes == null || bytes === 0 ? '' : ` (${formatSize(bytes / seconds)}/s)`
}

/** Describes how much of an incomplete input was appended, and how to append the rest. */
function whatIsLeft (
  input: BlockInput,
  tally: ProgressCounter,
  { binary, skip, files, proof, hasPartitions }: AppendArguments & { readonly hasPartitions: boolean },
  failure: unknown
): { lines: string[], facts: object } {
  const what = binary ? 'record' : 'line'
  // a block is written even if some shards don't have it yet
  const there = failure instanceof AckTimeoutError ? input.taken : tally.blocks
  // other partitions may have accepted later blocks
  const unknown = !hasPartitions && NOTHING_WRITTEN.some(kind => failure instanceof kind) ? 0 : input.taken - there
  const place = input.placeOf(there)
  const lines: string[] = []

  if (there > 0) {
    lines.push(
      `appended ${blocksOf(tally, there)}, up to ${what} ${place?.number} of ${place?.source}${
        there === tally.blocks && !hasPartitions ? `; the last token is ${tally.lastToken}` : ''
      }`
    )
  } else {
    lines.push(
      unknown === 0
        ? 'nothing was appended'
        : `no record was acknowledged, but up to ${unknown} may have been written. Check the end of the stream before you continue`
    )
  }
  if (there > 0 && unknown > 0) {
    lines.push(
      `up to ${unknown} more may have been written${
        hasPartitions
          ? ', in any partition. Check the ends of the partitions before you continue'
          : '. Read the stream with --after and that token, and skip the records found there as well'
      }`
    )
  }
  if (input.leftUnfinished) {
    lines.push('the next line is incomplete, and was not appended')
  }
  if (input.isComplete && unknown === 0 && there === input.taken) {
    lines.push(`the whole input was appended${proof == null ? '' : ', but without a proof'}. Don't append it again`)
  } else if (there > 0) {
    lines.push(howToContinue(input, skip + there, proof))
  }

  if (failure instanceof TooLargeError) {
    const remedy = failure.limit < LARGE_BLOCK_BYTES_MAX ? "raise the stream's --record-size, or " : ''
    lines.push(`${remedy}to skip that ${what} and all before it, use --skip-lines ${skip + input.taken + 1}`)
  } else if (failure instanceof MalformedRecordError) {
    lines.push(`to skip that ${what} and all before it, use --skip-lines ${skip + there + 1}`)
  } else if (failure instanceof RepeatedIdsError) {
    lines.push('to append these records under new ids, add --id with a name for this run')
  }

  return {
    lines,
    facts: {
      appended: there,
      source: place?.source,
      [what]: place?.number,
      unknown,
      skip: skip + there,
      files: files.length
    }
  }
}

function howToContinue (input: BlockInput, skip: number, proof: string | undefined): string {
  const how = input.isRepeatable
    ? 'to continue,'
    : "a pipe can't be read again. If its program prints the same output again,"

  return `${how} repeat the command with --skip-lines ${skip}${proof == null ? '' : ' and another file for --proof'}`
}
