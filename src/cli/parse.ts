/** Parses command lines, without running anything. */
import { durationOption, textOption } from './syntax/arguments.js'
import { commandsNamedIn, OVERVIEW } from './commands/index.js'
import { commandsFor } from './syntax/other-names.js'
import { Syntax } from './syntax/syntax.js'
import {
  camelCase,
  COMMON_HEADING,
  HelpRequested,
  SyntaxCommand,
  UnknownCommandError
} from './syntax/syntax-command.js'
import { UsageError } from './syntax/usage-error.js'
import type { Command, CommonOptions, Definition } from './command.js'
import type { Environment } from './syntax/syntax-command.js'

export interface Parsed {
  readonly command: Command
  readonly options: CommonOptions
  /** the help that the command prints, if it is `--help` */
  readonly help?: string
}

/** The options that every command accepts, before or after its name. */
const COMMON = new Syntax()
  .option('json', { type: 'boolean', default: false, describe: 'print each result as a line of JSON' })
  .option('peer', {
    array: true,
    value: 'address',
    describe: 'HOST:PORT of a node, a multiaddr, or a cluster.json file; can be repeated'
  })
  .option('testnet', {
    ...textOption(
      'directory of a testnet to connect to [default: CATENARY_PEERS, else the current context, else ./testnet]'
    ),
    value: 'directory'
  })
  .option('key', {
    ...textOption(
      'file of your private key [default: CATENARY_KEY, else the key of the context, of ./testnet, or of key new, else a temporary one]'
    ),
    value: 'file'
  })
  .option('context', {
    ...textOption('context to use, as saved by context add [default: CATENARY_CONTEXT, else the current one]'),
    value: 'name'
  })
  .option(
    'timeout',
    durationOption(
      { min: '100ms', max: '1d' },
      'how long to keep trying while the cluster is unavailable or starting [default: 30s, and 60s for appends]'
    )
  )
  .option('trust', {
    choices: ['majority', 'node'],
    describe: "node: accept one node's word for records and names, if too few others are left [default: majority]"
  })
  .option('trust-key', {
    type: 'string',
    array: true,
    describe: "peer id of a key whose recoveries count although the stream doesn't name it, as in a drill"
  })

/** A further common option. The commands that create nodes have their own `--zone` instead. */
const ZONE = new Syntax().option('zone', {
  type: 'string',
  value: 'name',
  variable: 'CATENARY_ZONE',
  describe: 'zone in which this command runs: reads prefer the nodes there'
})

/** Thrown to end the parsing at `--version`, which needs no complete command. */
class VersionRequested extends Error {}

const version: Command = {
  run: async ({ backend, output }) => {
    await (await import('./version.js')).showVersion(await backend.version(), output)
  }
}

/**
 * @param env - the variables that stand in for options
 * @throws {UsageError} naming the problem, if the arguments are invalid
 */
export async function parse (args: readonly string[], env: Environment = {}): Promise<Parsed> {
  let parsed: Parsed | undefined
  const program = await commandTree(args, (command, { choose }) => {
    const { timeout, ...options } = command.valuesOf(COMMON, args, env)
    const values = command.valuesOf(command.syntax, args, env)
    const zone = command.syntax.flags.has('zone') ? {} : command.valuesOf(ZONE, args, env)
    parsed = {
      command: choose!({ ...values, json: options.json }),
      options: { ...options, ...zone, timeoutMs: timeout }
    }
  })

  try {
    program.parse(args[0] === 'help' ? [...args.slice(1), '--help'] : args, { from: 'user' })
  } catch (err) {
    const options = { json: args.includes('--json') }
    if (err instanceof VersionRequested) {
      return { command: version, options }
    }
    if (err instanceof HelpRequested) {
      const help = err.message
      return { command: { run: async ({ output }) => await output.write(`${help}\n`) }, options, help }
    }
    if (err instanceof UnknownCommandError) {
      const instead = commandsFor(await commandTree(), err.words)
      throw instead == null ? err : new UsageError(`${err.problem}: use ${instead}`, { cause: err })
    }
    throw err
  }

  return parsed!
}

/**
 * Returns the program with its commands.
 *
 * @param args - if they name a command, the others may be left out
 * @param onChosen - called with the command that a parsed line selects
 */
export async function commandTree (
  args: readonly string[] = [],
  onChosen?: (command: SyntaxCommand, definition: Definition) => void
): Promise<SyntaxCommand> {
  const build = (definition: Definition): SyntaxCommand => {
    const command = new SyntaxCommand(definition.words, definition.describe, definition.syntax(), definition.example)
    command.showsAdvanced = args.includes('--all')
    command.addFlags(COMMON, COMMON_HEADING)
    if (!command.syntax.flags.has('zone')) {
      command.addFlags(ZONE, COMMON_HEADING)
    }
    addVersion(command)
    definition.commands.forEach(each => command.addCommand(build(each)))
    command.hook('preSubcommand', () => {
      rejectOwnOptions(command)
    })

    return definition.choose == null ? command : command.action(() => onChosen?.(command, definition))
  }
  const program = new SyntaxCommand('catenary', 'A distributed, append-only, hash-chained log.', new Syntax())
  program.addFlags(COMMON)
  program.addFlags(ZONE)
  addVersion(program)
  program.helpInformation = () => OVERVIEW
  for (const definition of await commandsNamedIn(args)) {
    program.addCommand(build(definition))
  }

  return program
}

function addVersion (command: SyntaxCommand): void {
  const describe = 'show the versions of Catenary, Node.js and the protocols'
  command.addOption(command.createOption('-v, --version', describe).helpGroup(COMMON_HEADING)).on(
    'option:version',
    () => {
      throw new VersionRequested()
    }
  )
}

/** A subcommand ignores the options of its parent: in `node --cluster c list`, it would seem to select a cluster. */
function rejectOwnOptions (parent: SyntaxCommand): void {
  const name = [...parent.syntax.flags.keys()].find(name => parent.getOptionValue(camelCase(name)) !== undefined)
  if (name != null) {
    throw new UsageError(`unknown option --${name}: it belongs to ${parent.path}, not to its subcommands`)
  }
}
