import { Cancellation, onAbort, unlessAborted } from '../../../base/abort.js'
import { systemClock } from '../../../base/clock.js'
import { ClosedError } from '../../../base/errors.js'
import { numberOption, textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { groupOptionsOf, placeWords, whyPaused, withGroupOptions } from './group-arguments.js'
import { checkFormat, FORMAT_WORDS, parseFormat, valueOf } from '../../input/records.js'
import { NoShellError, ShellCommand } from '../../process/shell-command.js'
import { UsageError } from '../../syntax/usage-error.js'
import { authorOption, authorOptionsOf } from '../../options/authors.js'
import type { Client, Delivery, GroupOptions, Stream } from '../../../api/surface.js'
import type { Output, Terminal } from '../../output/terminal.js'

interface ConsumeArguments {
  readonly stream: string
  readonly group: string
  /** the options with which the group is created if it doesn't exist yet */
  readonly options: GroupOptions
  /** shell command that gets each record on standard input */
  readonly exec?: string
  readonly concurrency: number
  /** maximum number of records, 0 for no limit */
  readonly limit: number
  readonly format?: string
}

const REASON_LENGTH_MAX = 1_000
/** how often the lease of a waiting record is renewed */
const WAIT_MS = 60_000
/** how often the lease of a record is renewed while its command runs, which may take as long as it likes */
const ALIVE_MS = 30_000

export const command = defineCommand('consume <stream>', 'process records as a member of a group, until Ctrl-C', {
  example: 'orders --group billing --from start --exec ./bill.sh',
  required: '--group <group>',
  options: cli =>
    withGroupOptions(
      cli.positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
    )
      .option('group', {
        ...textOption('name of the group, which is created if it does not exist'),
        demandOption: true
      })
      .option(
        'dead-letters',
        textOption(
          'stream that dead letters are copied to, with reason and origin; it is created if it does not exist'
        )
      )
      .option(
        'exec',
        textOption(
          'shell command that gets each record on standard input; if it fails, the record is redelivered later'
        )
      )
      .option('author', authorOption)
      .option('concurrency', {
        ...numberOption({ min: 1, max: 4_096, whole: true }, 'number of records to process concurrently'),
        default: 1
      })
      .option('limit', {
        ...numberOption(
          { min: 0, max: Number.MAX_SAFE_INTEGER, unit: 'records', whole: true },
          'maximum number of records; 0: no limit'
        ),
        default: 0
      })
      .option('format', textOption(`format of a line: ${FORMAT_WORDS}`, checkFormat)),
  run: ({ stream, group, exec, concurrency, limit, format, deadLetters, author, json, ...settings }) => {
    if (exec != null && format != null) {
      throw new UsageError(
        "--format can't be combined with --exec, which passes the data on standard input and the rest as variables such as CATENARY_HEIGHT"
      )
    }
    if (json && format != null) {
      throw new UsageError("--format can't be combined with --json")
    }
    return async ({ client, terminal, output }) => {
      const accepted = await authorOptionsOf(author, { client, terminal, output })
      const options = { ...groupOptionsOf(settings), deadLetters, ...accepted }
      await consume(
        client,
        { stream, group, exec, concurrency, limit, format, options },
        terminal,
        output
      )
    }
  }
})

/** Consumes until it is interrupted or reaches the limit: prints the records, or passes each to a command. */
async function consume (
  client: Client,
  { stream: name, group, options, exec, concurrency, limit, format }: ConsumeArguments,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const { interrupt } = terminal
  const enough = new Cancellation(interrupt)
  const { signal } = enough
  const stream = await client.openStream(name, { signal })
  const lineOf = lineMaker(stream, format, output)
  const handle = stream.group(group, options)
  let left = limit === 0 ? Infinity : limit
  /** how many more records may begin: those of the limit that are neither done nor in progress */
  let free = left
  let noShell: NoShellError | undefined
  let changed = new AbortController()
  const change = (): void => {
    changed.abort()
    changed = new AbortController()
  }
  onAbort(signal, change)
  await handle.create({ signal })
  const report = await handle.info({ signal })
  const { floor } = report
  output.say({ event: 'consuming', stream: name, group, from: floor, paused: report.paused }, [
    `consuming ${name} in group ${group} from ${placeWords(floor)}`
  ])

  await handle.consume(async delivery => {
    while (free === 0 && !signal.aborted) {
      // The limit is taken up by records in progress. This record waits, because one of those may still fail.
      await systemClock.delay(WAIT_MS, changed.signal)
      delivery.working()
    }
    if (signal.aborted || free === 0) {
      await delivery.release()
      return
    }
    free--
    try {
      if (exec == null) {
        await output.write(lineOf(delivery))
        if (interrupt.aborted && !(interrupt.reason instanceof ClosedError)) {
          throw interrupt.reason // The program that reads the output has closed it, so the record was not printed.
        }
      } else {
        await whileWorking(delivery, async () => {
          await runCommand(exec, delivery, stream, terminal)
        })
      }
      await delivery.ack()
    } catch (err) {
      free++
      change()
      if (err instanceof NoShellError) {
        noShell = err
        enough.abort(err)
      } else if (!interrupt.aborted || delivery.isSettled) {
        throw err
      }
      // A record whose command couldn't start, or was ended by Ctrl-C, hasn't failed. Releasing it gives it to another
      // member as if it had not been delivered.
      await delivery.release()
      return
    }
    if (--left <= 0) {
      enough.abort(new Error('enough'))
      change()
    }
  }, {
    concurrency: Math.min(concurrency, left),
    onError: () => {/* the command has reported it */},
    onPause: pause => {
      reportPause(name, group, pause, output)
    },
    signal
  })
  enough.release()
  if (noShell != null) {
    throw noShell
  }
}

/** Returns the function that formats a delivered record for standard output. */
function lineMaker (
  stream: Stream,
  format: string | undefined,
  output: Output
): (delivery: Delivery) => string | Uint8Array {
  const isRecord = stream.settings.content === 'records'
  const print = format == null ? valueOf : parseFormat(format)

  return delivery =>
    output.isJson
      ? delivery.record.toLine({ deliveries: delivery.deliveries, fence: delivery.fence })
      : Buffer.concat([Buffer.from(print(delivery.record, isRecord) as Uint8Array), Buffer.from('\n')])
}

/** Renews the lease of a record for as long as `work` runs. */
async function whileWorking (delivery: Delivery, work: () => Promise<void>): Promise<void> {
  const alive = setInterval(() => {
    delivery.working()
  }, ALIVE_MS)
  try {
    await work()
  } finally {
    clearInterval(alive)
  }
}

/** @param pause - undefined if the group has resumed */
function reportPause (
  name: string,
  group: string,
  pause: { readonly reason: string, readonly resumesItself: boolean } | undefined,
  output: Output
): void {
  const paused = pause?.reason ?? ''
  const resumesItself = pause?.resumesItself ?? false
  output.say(
    { event: pause == null ? 'resumed' : 'paused', stream: name, group, paused, resumesItself },
    pause == null ? [`group ${group} has resumed`] : whyPaused(name, group, { paused, resumesItself })
  )
}

/** @throws an error with the command's last output on standard error, if it fails; {@link NoShellError} */
async function runCommand (
  command: string,
  { record, deliveries, fence, signal }: Delivery,
  stream: Stream,
  { cwd, env, stderr }: Terminal
): Promise<void> {
  const isRecord = stream.settings.content === 'records'
  const facts = {
    CATENARY_PARTITION: String(record.partition),
    CATENARY_HEIGHT: String(record.height),
    CATENARY_TOKEN: record.token,
    CATENARY_DELIVERIES: String(deliveries),
    CATENARY_FENCE: String(fence)
  }
  const shell = new ShellCommand(command, { cwd, env: { ...env, ...facts }, stdio: ['pipe', 'inherit', 'pipe'] })
  const { child } = shell
  let errorOutput = ''
  child.stderr?.on('data', (text: Buffer) => {
    errorOutput = `${errorOutput}${text.toString()}`.slice(-REASON_LENGTH_MAX)
    stderr.write(text)
  })
  // a command that doesn't read its input is no failure
  child.stdin?.on('error', () => {})
  child.stdin?.end(valueOf(record, isRecord))
  const closed = new Promise<number | null>((resolve, reject) => {
    child.once('error', err => {
      reject(new NoShellError(err))
    })
    child.once('close', resolve)
  })
  const code = await unlessAborted(closed, signal).catch((err: unknown) => {
    shell.kill('SIGTERM')
    throw err
  })
  if (code !== 0) {
    throw new Error(
      errorOutput.trim() === ''
        ? `the command failed ${code == null ? 'because of a signal' : `with exit code ${code}`}`
        : errorOutput.trim()
    )
  }
}
