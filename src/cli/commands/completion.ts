import { defineCommand } from '../command.js'
import type { SyntaxCommand } from '../syntax/syntax-command.js'

const SHELLS = ['bash', 'zsh', 'fish'] as const

/** Prints a completion script, which is generated from the tree of all commands. */
export const command = defineCommand(
  'completion <shell>',
  'print a completion script for a shell: source <(catenary completion bash)',
  {
    example: 'bash',
    options: cli => cli.positional('shell', { choices: SHELLS, demandOption: true, describe: 'the shell' }),
    runLocally: ({ shell }) => async ({ commandTree, output }) => {
      const levels = levelsOf(await commandTree())
      const script = { bash, zsh, fish }[shell](levels)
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
    options: command.createHelp().visibleOptions(command)
      .map(({ long, description }) => ({ name: long!, about: description.split(' [')[0]! }))
  }

  return [level, ...command.subcommands.flatMap(levelsOf)]
}

/** Returns the paths of all commands, in quotes. */
function pathsOf (levels: readonly Level[]): string[] {
  return levels.flatMap(({ path }) => path === '' ? [] : [`'${path}'`])
}

/** zsh runs this script, too. It reserves the names `path` and `words`, and needs `$((…))` in the length of a slice. */
function bash (levels: readonly Level[]): string {
  return [
    '_catenary() {',
    '  local word named= choices=',
    '  for word in "${COMP_WORDS[@]:1:$((COMP_CWORD-1))}"; do',
    // an argument may have the name of a command
    `    case "\${named:+$named }$word" in ${pathsOf(levels).join('|')}) named="\${named:+$named }$word" ;; esac`,
    '  done',
    '  case "$named" in',
    ...levels.map(({ path, commands, options }) =>
      `    '${path}') choices='${[...commands, ...options].map(({ name }) => name).join(' ')}' ;;`
    ),
    '  esac',
    '  COMPREPLY=($(compgen -W "$choices" -- "${COMP_WORDS[COMP_CWORD]}"))',
    '}',
    'complete -o default -F _catenary catenary'
  ].join('\n')
}

function zsh (levels: readonly Level[]): string {
  return [
    '(( $+functions[compdef] )) || { autoload -U compinit && compinit }',
    'autoload -U +X bashcompinit && bashcompinit',
    bash(levels)
  ].join('\n')
}

function fish (levels: readonly Level[]): string {
  const quoted = (text: string): string => `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`

  return [
    // checks whether the previous words name this command, whatever options and arguments are among them
    'function __catenary_is',
    '  set -l named',
    '  for word in (commandline -opc)[2..]',
    '    set -l longer $named $word',
    `    contains -- "$longer" ${pathsOf(levels).join(' ')}; and set named $longer`,
    '  end',
    '  test "$named" = "$argv"',
    'end',
    ...levels.flatMap(({ path, commands, options }) => {
      const rule = `complete -c catenary -n ${quoted(`__catenary_is ${path}`.trim())}`

      return [
        ...commands.map(({ name, about }) => `${rule} -f -a ${name} -d ${quoted(about)}`),
        ...options.map(({ name, about }) => `${rule} -l ${name.slice(2)} -d ${quoted(about)}`)
      ]
    })
  ].join('\n')
}
