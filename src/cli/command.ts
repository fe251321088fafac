/** How the commands of the command line are defined. Each has a file in `commands/`. */
import type { ArgumentsCamelCase, Argv } from 'yargs'
import type { Client, Trust } from '../client/index.js'
import type { ClusterChoice } from '../find-cluster.js'
import type { Backend } from './backend.js'
import type { Output, Terminal } from './terminal.js'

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
}

/** What a command without a client runs with. */
export interface LocalContext {
  readonly options: CommonOptions
  readonly terminal: Terminal
  readonly output: Output
  readonly backend: Backend
  /** returns the help of a command, by its words */
  readonly helpOf: (path: readonly string[]) => Promise<string>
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
  /** keep trying for as long as the cluster is unavailable, unless there is a `--timeout` */
  readonly isPatient?: boolean
  /** transfers much data, and should disturb nodes and other programs as little as possible */
  readonly isBackground?: boolean
  /** the error if there is no key */
  readonly withoutKey?: string
}

/** What a command line runs, once it is parsed. */
export type Command =
  | { readonly needs: ClientNeeds, readonly run: (context: ClusterContext) => Promise<unknown> }
  | { readonly needs?: undefined, readonly run: (context: LocalContext) => Promise<unknown> }

type Given<T> = ArgumentsCamelCase<T> & { readonly json: boolean }

export interface CommandOptions<T> {
  /** required options, for errors about missing arguments */
  readonly required?: string
  readonly commands?: readonly Definition[]
  readonly options?: (cli: Argv) => Argv<T>
  /** Checks the arguments, and returns the function that runs the command. @throws {UsageError} */
  readonly run?: (given: Given<T>) => (context: ClusterContext) => Promise<unknown>
  readonly needs?: (given: Given<T>) => ClientNeeds
  /** like `run`, for a command without a client; undefined if these arguments require one after all */
  readonly runLocally?: (given: Given<T>) => ((context: LocalContext) => Promise<unknown>) | undefined
}

/** What the parser and the commands share while a line is parsed. */
export interface Line {
  /** the command as far as it was parsed, in the form of its usage: `stream create <name>` */
  usage: string
  /** Ends the parsing. Never returns. */
  readonly choose: (command: Command) => never
}

/** Adds a command to the parser. `path` has the words before it, such as `stream`. */
export type Definition = (cli: Argv, line: Line, path?: readonly string[]) => void

/** @param words - name and arguments, as in `create <name>` */
export function defineCommand<T = object> (
  words: string,
  describe: string,
  { required, commands = [], options, run, needs, runLocally }: CommandOptions<T>
): Definition {
  return (cli, line, path = []) => {
    const name = words.split(' ')[0]!
    const build = (cli: Argv): Argv<T> => {
      line.usage = [...path, words, ...required == null ? [] : [required]].join(' ')
      commands.forEach(add => {
        add(cli, line, [...path, name])
      })
      if (run == null && runLocally == null) {
        cli.demandCommand(1, `a command is missing: catenary ${[...path, name].join(' ')} --help lists them`)
      }
      return options?.(cli) ?? cli as Argv<T>
    }
    const handle = (given: ArgumentsCamelCase<T>): void => {
      const checked = given as Given<T>
      const local = runLocally?.(checked)
      if (local != null) {
        line.choose({ run: local })
      }
      if (run != null) {
        line.choose({ run: run(checked), needs: needs?.(checked) ?? {} })
      }
    }
    cli.command<T>(words, describe, build, handle)
  }
}
