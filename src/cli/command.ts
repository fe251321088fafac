/** How the commands of the command line are defined. Each has a file in `commands/`. */
import { Syntax } from './syntax/syntax.js'
import type { Client, Trust } from '../api/surface.js'
import type { ClusterChoice } from '../api/find-cluster.js'
import type { Backend } from './backend.js'
import type { SyntaxCommand } from './syntax/syntax-command.js'
import type { Output, Terminal } from './output/terminal.js'

export interface CommonOptions extends ClusterChoice {
  readonly json: boolean
  /** file of the private key */
  readonly key?: string
  /** name of a saved context */
  readonly context?: string
  /** how long a call may keep trying */
  readonly timeoutMs?: number
  /** whose word reads accept */
  readonly trust?: Trust
  readonly trustKey?: readonly string[]
  /** the zone whose nodes reads prefer */
  readonly zone?: string
}

/** What a command without a client runs with. */
export interface LocalContext {
  readonly options: CommonOptions
  readonly terminal: Terminal
  readonly output: Output
  readonly backend: Backend
  /** returns the program with all its commands */
  readonly commandTree: () => Promise<SyntaxCommand>
}

/** What a command with a client runs with. */
export interface ClusterContext extends LocalContext {
  readonly client: Client
  /** undefined if the command runs with a temporary key */
  readonly keyFile: string | undefined
  /**
   * Runs `work` with a client of another cluster, or without one if `peers` is undefined.
   *
   * @param option - the option that names its nodes
   */
  readonly withOther: (
    peers: string | undefined,
    option: string,
    work: (other: Client | undefined) => Promise<void>
  ) => Promise<void>
}

/** What a command requires of its client. */
export interface ClientNeeds {
  /** transfers much data */
  readonly isBulk?: boolean
  /** should disturb nodes and other programs as little as possible */
  readonly isBackground?: boolean
  /** the error if there is no key */
  readonly withoutKey?: string
}

/** What a command line runs, once it is parsed. */
export type Command =
  | { readonly needs: ClientNeeds, readonly run: (context: ClusterContext) => Promise<unknown> }
  | { readonly needs?: undefined, readonly run: (context: LocalContext) => Promise<unknown> }

type Given<T> = T & { readonly json: boolean }

export interface CommandOptions<T> {
  /** required options, for errors about missing arguments */
  readonly required?: string
  /** the arguments of an example for the help, if the options have none with an explanation */
  readonly example?: string
  readonly commands?: readonly Definition[]
  readonly options?: (cli: Syntax) => Syntax<T>
  /** Checks the arguments, and returns the function that runs the command. @throws {UsageError} */
  readonly run?: (given: Given<T>) => (context: ClusterContext) => Promise<unknown>
  readonly needs?: (given: Given<T>) => ClientNeeds
  /** like `run`, for a command without a client; undefined if these arguments require one after all */
  readonly runLocally?: (given: Given<T>) => ((context: LocalContext) => Promise<unknown>) | undefined
}

export interface Definition {
  /** the name and the required arguments, as in `trim <stream> --before <position>` */
  readonly words: string
  readonly example?: string | undefined
  readonly describe: string
  readonly commands: readonly Definition[]
  readonly syntax: () => Syntax
  /** Checks the parsed values, and returns what they run. Undefined if the command only has subcommands. */
  readonly choose: ((given: Given<object>) => Command) | undefined
}

/** @param words - name and arguments, as in `create <name>` */
export function defineCommand<T = object> (
  words: string,
  describe: string,
  { required, example, commands = [], options, run, needs, runLocally }: CommandOptions<T>
): Definition {
  const choose = (values: Given<object>): Command => {
    const given = values as Given<T>
    const local = runLocally?.(given)

    return local == null ? { run: run!(given), needs: needs?.(given) ?? {} } : { run: local }
  }

  return {
    words: required == null ? words : `${words} ${required}`,
    example,
    describe,
    commands,
    syntax: () => (options?.(new Syntax()) ?? new Syntax()) as Syntax,
    choose: (run ?? runLocally) == null ? undefined : choose
  }
}
