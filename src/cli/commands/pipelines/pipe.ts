import { LARGE_BLOCK_BYTES_MAX } from '../../../chain/index.js'
import { setImmediate } from 'node:timers/promises'
import PQueue from 'p-queue'
import { onAbort, unlessAborted } from '../../../base/abort.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { toRecords } from '../../../api/surface.js'
import { positionOption, textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { placeWords } from '../groups/group-arguments.js'
import { loadMap, mapOption } from './map-module.js'
import { NoShellError, ShellCommand } from '../../process/shell-command.js'
import { authorOption, authorOptionsOf, signOption } from '../../options/authors.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import type { RecordInput, Stream, StreamRecord } from '../../../api/surface.js'
import type { Terminal } from '../../output/terminal.js'

export const command = defineCommand(
  'pipe <source> <target>',
  'transform a stream into another, exactly once, until Ctrl-C',
  {
    example: 'orders invoices --name billing --map invoice.js',
    required: '--name <name>',
    options: cli =>
      cli
        .positional('source', { type: 'string', demandOption: true, describe: 'the source stream' })
        .positional('target', { type: 'string', demandOption: true, describe: 'the target stream' })
        .option('name', {
          ...textOption('name of the pipeline; an existing one resumes where it stopped'),
          demandOption: true
        })
        .option('map', mapOption)
        .option(
          'exec',
          textOption(
            'shell command that replies to the value of each record with a new value, or an empty one to leave it out; each is preceded by its length (4 bytes, little-endian)'
          )
        )
        .conflicts('map', 'exec')
        .option('author', authorOption)
        .option('sign', signOption)
        .option('from', { ...positionOption('where a new pipeline starts'), default: 'start' as const })
        .option(
          'target-peer',
          textOption(
            "nodes of the target's cluster, if it is another one: HOST:PORT or multiaddrs, separated by commas"
          )
        ),
    run:
      ({ source: from, target: to, name, map, exec, author, sign, from: start, targetPeer: peers }) =>
      async ({ client, withOther, terminal, output }) => {
        await withOther(peers, '--target-peer', async other => {
          const signal = terminal.interrupt
          const source = await client.openStream(from, { signal })
          const target = await (other ?? client).openStream(to, { signal })
          const command = exec == null ? undefined : new MapCommand(exec, source, target, terminal)
          output.note(`pipeline ${name} is writing from ${from} to ${to}, until Ctrl-C`)
          let upTo: number | string | undefined
          try {
            const loaded = command == null && map != null ? await loadMap(map, terminal) : undefined
            const options = {
              name,
              map: command == null ? loaded : async (block: StreamRecord) => await command.map(block),
              from: start,
              sign,
              ...await authorOptionsOf(author, { client, terminal, output }),
              signal
            }
            await source.pipe(
              target,
              onlyGiven({
                ...options,
                onProgress: position => {
                  upTo = position
                }
              })
            )
            upTo = await target.pipeline(name).info().then(info => info.upTo, () => upTo)
          } finally {
            command?.end()
          }
          await output.summary({ pipeline: name, upTo }, [
            `pipeline ${name} stopped${
              upTo == null ? '' : `, with all records of ${from} below ${placeWords(upTo)} processed`
            }`
          ])
        })
      }
  }
)

/** a reply can't be longer than a block */
const REPLY_BYTES_MAX = LARGE_BLOCK_BYTES_MAX
/** how long a command may take to reply before a warning is printed, since it may expect a different format */
const PATIENCE_MS = 10_000
/** how long a command may take to exit once its input has ended */
const ENDING_MS = 5_000

interface RunningCommand {
  readonly ask: (data: Uint8Array) => Promise<Uint8Array>
  readonly end: () => void
}

/**
 * A shell command that transforms blocks. It receives each block preceded by its length, and replies in the same
 * format. An empty reply leaves the block out. For a record, the command gets the value and returns the new value. The
 * key and the headers are kept if the target contains records.
 *
 * The command is started for the first block, and again if it has exited. Replies are matched to blocks by their order,
 * so a command that has sent one reply too many gets no more blocks.
 */
class MapCommand {
  readonly #command: string
  readonly #isOfRecords: boolean
  readonly #makesRecords: boolean
  readonly #terminal: Terminal
  readonly #queue = new PQueue({ concurrency: 1 })
  #running: RunningCommand | undefined
  #wrong: Error | undefined

  constructor (command: string, source: Stream, target: Stream, terminal: Terminal) {
    this.#command = command
    this.#isOfRecords = source.settings.content === 'records'
    this.#makesRecords = target.settings.content === 'records'
    this.#terminal = terminal
  }

  async map (block: StreamRecord): Promise<RecordInput | undefined> {
    const record = this.#isOfRecords ? block.parts() : undefined
    if (record != null && record.value == null && this.#makesRecords) {
      return record // an empty answer would leave the tombstone out, and its key would keep its value in the target
    }
    const data = record == null ? block.data : record.value ?? new Uint8Array()
    // The queue keeps the requests apart, because a restarted pipeline doesn't wait for earlier replies.
    const reply = await this.#queue.add(async () => {
      if (this.#wrong != null) {
        throw this.#wrong
      }
      this.#running ??= this.#start()
      return await this.#running.ask(data)
    })

    if (reply.length === 0) {
      return undefined
    }
    return this.#makesRecords ? { ...record, value: reply } : reply
  }

  end (): void {
    this.#running?.end()
  }

  #start (): RunningCommand {
    const { cwd, env, stderr } = this.#terminal
    // The command gets its own process group. Ctrl-C then only ends its input, and a signal from here reaches every
    // process that the shell has started.
    const shell = new ShellCommand(this.#command, { cwd, env, stdio: 'pipe', isSeparate: true })
    const child = shell.child as ChildProcessWithoutNullStreams
    const kill = (): void => {
      shell.kill('SIGKILL')
    }
    child.stderr.on('data', (text: Buffer) => {
      stderr.write(text)
    })
    const ended = endOf(child)
    child.stdin.on('error', () => {/* the command has exited, which `ended` reports */})
    const replies = toRecords(REPLY_BYTES_MAX)(child.stdout)
    const answer = async (): Promise<Uint8Array> => {
      const { done, value } = await unlessAborted(replies.next(), ended)
      if (done === true) {
        // its output has ended, and the process soon exits
        return await unlessAborted(new Promise<never>(() => {}), ended)
      }
      if (value.length > 1) {
        throw this.#tooMany()
      }
      return value[0]!
    }

    return {
      ask: async data => {
        const length = Buffer.alloc(4)
        length.writeUInt32LE(data.length)
        const impatient = setTimeout(() => {
          stderr.write(
            `the command has not replied for ${
              PATIENCE_MS / 1000
            } s: each reply must start with its length, and must be flushed\n`
          )
        }, PATIENCE_MS)
        try {
          await setImmediate() // This lets any surplus output after the last reply arrive, so that it is noticed.
          if (child.stdout.readableLength > 0) {
            throw this.#tooMany()
          }
          child.stdin.write(Buffer.concat([length, data]))
          return await answer()
        } catch (err) {
          this.#running = undefined
          kill()
          // replies that are never read would keep the pipe open
          child.stdout.destroy()
          throw err
        } finally {
          clearTimeout(impatient)
        }
      },
      end: () => {
        child.stdin.end()
        const timer = setTimeout(kill, ENDING_MS)
        onAbort(ended, () => {
          clearTimeout(timer)
        })
      }
    }
  }

  #tooMany (): Error {
    this.#wrong = new InvalidArgumentError(
      'the command replied more than once to a record, so its replies can no longer be matched to records'
    )

    return this.#wrong
  }
}

/**
 * Returns a signal that aborts when a command has exited, or could not start. With a promise instead, each wait for a
 * reply would leave a reaction at that promise until the command exits.
 */
function endOf (child: ChildProcessWithoutNullStreams): AbortSignal {
  const ended = new AbortController()
  child.once('error', err => {
    ended.abort(new NoShellError(err))
  })
  child.once('close', code => {
    ended.abort(
      new InvalidArgumentError(
        `the command exited ${code == null ? 'because of a signal' : `with code ${code}`} before it replied`
      )
    )
  })

  return ended.signal
}
