/** Parses command lines, without running anything. */
import yargs from 'yargs'
import { explain, numberOption, textOption } from './arguments.js'
import { commandsNamedIn } from './commands/index.js'
import { UsageError } from './usage-error.js'
import type { Trust } from '../client/index.js'
import type { Command, CommonOptions, Line, LocalContext } from './command.js'

const VERSION = ['--version', '-v']
/** a character that no argument of a process can contain */
const OPERAND_MARK = '\0'
/** maximum of `--timeout`: a day */
const TIMEOUT_S_MAX = 86_400

/**
 * Thrown once the command is known. Otherwise yargs would format help that isn't needed, which takes four times as long
 * as everything else.
 */
class CommandKnown extends Error {}

export interface Parsed {
  readonly command: Command
  readonly options: CommonOptions
  /** the help that the command prints, if it is `--help` */
  readonly help?: string
}

const version: Command = {
  run: async ({ backend, output }) => {
    await (await import('./version.js')).showVersion(await backend.version(), output)
  }
}

/**
 * @param columns - maximum width of help; null for one line per option, however long
 * @throws {UsageError} naming the problem, if the arguments are invalid
 */
export async function parse (args: readonly string[], columns: number | null = 100): Promise<Parsed> {
  // yargs would require a command as well
  if (args.some(arg => VERSION.includes(arg)) && args.every(arg => VERSION.includes(arg) || arg === '--json')) {
    return { command: version, options: { json: args.includes('--json') } }
  }

  let command: Command | undefined
  let options: {
    json?: boolean,
    peer?: string[],
    testnet?: string,
    key?: string,
    context?: string,
    timeout?: number,
    trust?: Trust,
    version?: boolean
  } = {}
  const line: Line = {
    usage: '',
    choose: chosen => {
      command = chosen
      throw new CommandKnown()
    }
  }

  const words = withOperandsMarked(args)
  const cli = yargs(words)
    .scriptName('catenary')
    .version(false)
    .usage('$0 <command>\n\nA distributed, append-only, hash-chained log.')
    .option('json', { type: 'boolean', default: false, describe: 'print each result as a line of JSON', global: true })
    .option('peer', {
      type: 'string',
      array: true,
      nargs: 1,
      describe: 'HOST:PORT of a node, a multiaddr, or a cluster.json file; can be repeated',
      global: true
    })
    .option('testnet', {
      ...textOption(
        'testnet',
        'directory of a testnet to connect to [default: CATENARY_PEERS, else the current context, else ./testnet]'
      ),
      global: true
    })
    .option('key', {
      ...textOption(
        'key',
        'file of your private key [default: CATENARY_KEY, else the key of the context, of ./testnet, or of key new, else a temporary one]'
      ),
      global: true
    })
    .option('context', {
      ...textOption(
        'context',
        'context to use, as saved by context add [default: CATENARY_CONTEXT, else the current one]'
      ),
      global: true
    })
    .option('timeout', {
      ...numberOption(
        'timeout',
        { min: 0.1, max: TIMEOUT_S_MAX, unit: 'seconds' },
        'seconds to keep trying while the cluster is unavailable or starting [default: 30, and 60 for appends]'
      ),
      global: true
    })
    .option('trust', {
      choices: ['majority', 'node'] as const,
      describe: "node: accept one node's word for blocks and names, if too few others are left [default: majority]",
      requiresArg: true,
      global: true
    })
    .option('version', {
      alias: 'v',
      type: 'boolean',
      describe: 'show the versions of Catenary, Node.js and the protocols',
      global: true
    })
    .strict()
    .demandCommand(1, 'which command? catenary --help lists them')
    .exitProcess(false)
    .help('help', 'show help')
    .alias('help', 'h')
    .wrap(columns)
    .recommendCommands()
    .middleware(unmarkOperands, true)
    .middleware(argv => {
      options = argv
    })
    .epilogue('Exit codes: 0 success, 1 failure, 2 invalid usage.')
    .fail((message, err) => {
      throw err instanceof UsageError
        ? err
        : new UsageError(explain((message ?? err.message).replaceAll(OPERAND_MARK, ''), line.usage, args), {
          cause: err
        })
    })
  for (const add of await commandsNamedIn(args)) {
    add(cli, line)
  }

  let help = ''
  try {
    options = await cli.parseAsync(words, {}, (_err, _argv, output) => {
      help = output
    })
  } catch (err) {
    if (!(err instanceof CommandKnown)) {
      throw err
    }
  }
  if (help !== '') {
    command = {
      run: async ({ output }: LocalContext) => {
        await output.write(`${help}\n`)
      }
    }
  } else if (options.version === true) {
    command = version
  }
  if (command == null) {
    throw new UsageError('which command? catenary --help lists them')
  }
  const { json = false, peer, testnet, key, context, timeout, trust } = options

  return {
    command,
    options: {
      json,
      peer,
      testnet,
      key,
      context,
      ...trust == null ? {} : { trust },
      timeoutMs: timeout == null ? undefined : Math.round(timeout * 1000)
    },
    help: help === '' ? undefined : help
  }
}

/**
 * Arguments after `--` are never options, whatever they start with. yargs would return them separately from the
 * positional arguments, so each is marked with a character that no argument can contain, and the mark is removed after
 * parsing.
 */
function withOperandsMarked (args: readonly string[]): string[] {
  const at = args.indexOf('--')

  return at === -1 ? [...args] : [...args.slice(0, at), ...args.slice(at + 1).map(arg => `${OPERAND_MARK}${arg}`)]
}

function unmarkOperands (argv: Record<string, unknown>): void {
  const unmarked = (value: unknown): unknown =>
    typeof value === 'string' && value.startsWith(OPERAND_MARK) ? value.slice(OPERAND_MARK.length) : value
  for (const [name, value] of Object.entries(argv)) {
    argv[name] = Array.isArray(value) ? value.map(unmarked) : unmarked(value)
  }
}
