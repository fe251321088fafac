/** The commands that use a stream as a table: the latest record of each key. */
import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.js'
import { encodeProof } from '../../../chain/index.js'
import { numberOption, positionOption, textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { checkFormat, FORMAT_WORDS, parseFormat, valueOf } from '../../input/records.js'
import { UsageError } from '../../syntax/usage-error.js'
import { authorOption, authorOptionsOf, authorsOf, signOption } from '../../options/authors.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { PRIVATE_FILE } from '../../output/private-file.js'
import type { AppendResult, KeysOptions, StreamRecord, Table, WatchOptions } from '../../../api/surface.js'
import type { ClusterContext } from '../../command.js'
import type { Syntax } from '../../syntax/syntax.js'
import type { Output } from '../../output/terminal.js'

const NEWLINE = Buffer.from('\n')
/** number of records that `list` prints with one write */
const LINES_AT_ONCE = 1024

const nameArgument = { type: 'string', demandOption: true, describe: "the stream's name or id" } as const
const ifHeightOption = numberOption(
  { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
  "fail unless the key's latest record has this height"
)

const prefixOption = textOption('only the keys that begin with this text')

function withKey (cli: Syntax): Syntax<{ stream: string, recordKey: string }> {
  return cli
    .positional('stream', nameArgument)
    .positional('record-key', { type: 'string', demandOption: true, describe: 'the key' })
}

export const command = defineCommand('table', 'get, put and watch the latest value of each key', {
  commands: [
    defineCommand('get <stream> <record-key>', 'print the value of a key; fails if it has none', {
      example: 'prices apple',
      options: cli =>
        withKey(cli).option('author', authorOption).option(
          'proof',
          textOption('file for a proof that the record is in the stream, for verify-proof')
        ),
      run: ({ stream: name, recordKey, author, proof: file }) => async context => {
        const { terminal: { cwd, interrupt: signal }, output } = context
        const table = await openTable(context, name)
        const accepted = await authorsOf(author, context)
        const proven = file == null ? undefined : await table.get(recordKey, { proof: true, ...accepted, signal })
        const block = file == null ? await table.get(recordKey, { ...accepted, signal }) : proven
        if (block == null) {
          throw new Error(`${name} has no value for the key ${recordKey}`)
        }
        if (proven != null) {
          await writeFile(resolve(cwd, file!), encodeProof(proven.proof), PRIVATE_FILE).catch((err: unknown) => {
            throw new InvalidArgumentError(`--proof: could not write the file: ${(err as Error).message}`, {
              cause: err
            })
          })
        }
        await output.write(output.isJson ? jsonLine(block) : Buffer.concat([valueOf(block, true), NEWLINE]))
      }
    }),
    defineCommand('put <stream> <record-key> <value>', 'set the value of a key', {
      example: 'prices apple 0.50',
      options: cli =>
        withKey(cli)
          .positional('value', { type: 'string', demandOption: true, describe: 'the value' })
          .option('if-absent', { type: 'boolean', default: false, describe: 'fail if the key has a value' })
          .option('if-height', ifHeightOption)
          .option('sign', signOption),
      run: ({ stream: name, recordKey, value, ifAbsent, ifHeight, sign }) => {
        if (ifAbsent && ifHeight != null) {
          throw new UsageError("--if-absent can't be combined with --if-height")
        }
        return async context => {
          const options = {
            ...ifHeight == null ? { ifAbsent } : { ifHeight },
            sign,
            signal: context.terminal.interrupt
          }
          await report(await (await openTable(context, name)).put(recordKey, value, options), context.output)
        }
      }
    }),
    defineCommand('delete <stream> <record-key>', 'delete a key by writing a tombstone', {
      example: 'prices apple',
      options: cli => withKey(cli).option('if-height', ifHeightOption).option('sign', signOption),
      run: ({ stream: name, recordKey, ifHeight, sign }) => async context => {
        const options = { ...ifHeight == null ? {} : { ifHeight }, sign, signal: context.terminal.interrupt }
        await report(await (await openTable(context, name)).delete(recordKey, options), context.output)
      }
    }),
    defineCommand('list <stream>', 'print all keys with their values, ordered by key', {
      example: 'prices',
      options: cli =>
        cli
          .positional('stream', nameArgument)
          .option('prefix', prefixOption)
          .option('author', authorOption)
          .option('format', {
            ...textOption(`format of a line: ${FORMAT_WORDS}`, checkFormat),
            defaultDescription: '%k\\t%v'
          }),
      run: ({ stream: name, prefix, author, format, json }) => {
        if (format != null && json) {
          throw new UsageError("--format can't be combined with --json")
        }
        return async context => {
          const wanted = onlyGiven({ prefix, ...await authorOptionsOf(author, context) })
          await list(await openTable(context, name), wanted, format ?? '%k\\t%v', context)
        }
      }
    }),
    defineCommand('watch <stream>', 'print the changes that lead to the table, then "ready", then each new change', {
      example: 'prices',
      options: cli =>
        cli
          .positional('stream', nameArgument)
          .option('prefix', prefixOption)
          .option('author', authorOption)
          .option('from', { ...positionOption('first change to print'), defaultDescription: 'start' }),
      run: ({ stream: name, prefix, author, from }) => async context => {
        await watch(
          await openTable(context, name),
          onlyGiven({ prefix, from, ...await authorOptionsOf(author, context) }),
          context
        )
      }
    })
  ]
})

async function openTable ({ client, terminal }: ClusterContext, name: string): Promise<Table> {
  const stream = await client.openStream(name, { signal: terminal.interrupt })
  stream.checkWhole('a table')
  if (stream.settings.keyIndex !== true) {
    // This read fails on purpose. Unlike the client, the node can say in its error whether the stream may get a key
    // index.
    await stream.stream({ key: name, signal: terminal.interrupt }).next()
  }

  return stream.table()
}

/** Prints the height of a new record, which the next `--if-height` needs. */
async function report ({ height, token, timestamp }: AppendResult, output: Output): Promise<void> {
  await output.result({ height, token, timestamp }, String(height))
}

async function list (
  table: Table,
  wanted: KeysOptions,
  format: string,
  { terminal, output }: ClusterContext
): Promise<void> {
  const view = await table.view({ ...wanted, signal: terminal.interrupt })
  const records = Array.from(view.values(), block => ({ block, key: block.parts().key! }))
  await view.close()
  records.sort((a, b) => Buffer.compare(a.key, b.key))

  const print = parseFormat(format)
  for (let at = 0; at < records.length && !terminal.stdout.destroyed; at += LINES_AT_ONCE) {
    const lines = records.slice(at, at + LINES_AT_ONCE)
      .flatMap(({ block }) => output.isJson ? [jsonLine(block)] : [print(block, true) as Uint8Array, NEWLINE])
    await output.write(Buffer.concat(lines))
  }
}

async function watch (table: Table, options: WatchOptions, { terminal, output }: ClusterContext): Promise<void> {
  const formats = { put: parseFormat('put\\t%k\\t%v\\n'), delete: parseFormat('delete\\t%k\\n') }
  const changes = table.watch({ ...options, signal: terminal.interrupt })
  /** the position after what was printed */
  let position
  try {
    for await (const change of changes) {
      const { type } = change
      position = changes.position
      if ('record' in change) {
        const { record: block } = change
        await output.write(output.isJson ? jsonLine(block, { type, position }) : formats[change.type](block, true))
      } else {
        await output.result({ type, position }, type)
      }
      if (terminal.stdout.destroyed) {
        return
      }
    }
  } catch (err) {
    if (!terminal.interrupt.aborted) {
      throw err
    }
    if (position != null) {
      output.say({ event: 'stopped', position }, [`to continue, use --from ${position}`])
    }
  }
}

function jsonLine (block: StreamRecord, more = {}): Buffer {
  return Buffer.from(block.toLine(more))
}
