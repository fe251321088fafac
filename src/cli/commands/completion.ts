import { defineCommand } from '../command.js'
import type { SyntaxCommand } from '../syntax-command.js'

const SHELLS = ['bash', 'zsh', 'fish'] as const

/** Prints a completion script, which is generated from the tree of all commands. */
export const command = defineCommand(
  'completion <shell>',
  'print a completion script for a shell: source <(catenary completion bash)',
  {
    options: cli => cli.positional('shell', { choices: SHELLS, demandOption: true, describe: 'the shell' }),
    runLocally: ({ shell }) => async ({ commandTree, output }) => {
      const levels = levelsOf(await commandTree())
      const script = shell === 'fish'
        ? fish(levels)
        : shell === 'zsh'
        ? `autoload -U +X bashcompinit && bashcompinit\n${bash(levels)}`
        : bash(levels)
      await output.result({ shell, script }, script)
    }
  }
)

interface Word {
  readonly name: string
  readonly about: string
}

/** The possible continuations of some words. */
interface Level {
  /** such as `stream create` */
  readonly path: string
  readonly commands: readonly Word[]
  readonly options: readonly Word[]
}

function levelsOf (command: SyntaxCommand): Level[] {
  const level = {
    path: command.path.split(' ').slice(1).join(' '),
    commands: command.subcommands.map(each => ({ name: each.name(), about: each.description() })),
    options: command.createHelp().visibleOptions(command).flatMap(({ long, short, description }) =>
      // commander stores an alias as the short name
      [long, short].flatMap(name =>
        name?.startsWith('--') === true ? [{ name, about: description.split(' [')[0]! }] : []
      )
    )
  }

  return [level, ...command.subcommands.flatMap(levelsOf)]
}

function bash (levels: readonly Level[]): string {
  const paths = levels.flatMap(({ path }) => path === '' ? [] : [`'${path}'`])

  return [
    '_catenary() {',
    '  local word path= words=',
    '  for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do',
    // an argument may have the name of a command
    `    case "\${path:+$path }$word" in ${paths.join('|')}) path="\${path:+$path }$word" ;; esac`,
    '  done',
    '  case "$path" in',
    ...levels.map(({ path, commands, options }) =>
      `    '${path}') words='${[...commands, ...options].map(({ name }) => name).join(' ')}' ;;`
    ),
    '  esac',
    '  COMPREPLY=($(compgen -W "$words" -- "${COMP_WORDS[COMP_CWORD]}"))',
    '}',
    'complete -o default -F _catenary catenary'
  ].join('\n')
}

function fish (levels: readonly Level[]): string {
  const quoted = (text: string): string => `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`

  return [
    // checks whether the previous words, without options, are these or begin with these
    'function __catenary_is',
    "  set -l words (string match -v -- '-*' (commandline -opc)[2..])",
    '  test "$words" = "$argv"',
    'end',
    'function __catenary_in',
    "  set -l words (string match -v -- '-*' (commandline -opc)[2..])",
    '  string match -qr -- "^$argv( |\\$)" "$words"',
    'end',
    ...levels.flatMap(({ path, commands, options }) => {
      return [
        ...commands.map(({ name, about }) =>
          `complete -c catenary -n ${quoted(`__catenary_is ${path}`.trim())} -f -a ${name} -d ${quoted(about)}`
        ),
        ...options.map(({ name, about }) =>
          `complete -c catenary -n ${quoted(path === '' ? '__catenary_is' : `__catenary_in ${path}`)} -l ${
            name.slice(2)
          } -d ${quoted(about)}`
        )
      ]
    })
  ].join('\n')
}
