/**
 * Suggests our commands and options to a user who has typed the words of Kafka's tools, of other tools, or of earlier
 * builds.
 */
import type { Syntax } from './syntax.js'

/** What the suggestions need to know of a command. */
interface KnownCommand {
  name(): string
  readonly path: string
  readonly synopsis: string
  readonly isGroup: boolean
  readonly subcommands: readonly KnownCommand[]
  readonly options: ReadonlyArray<{ readonly long?: string }>
  readonly syntax: Pick<Syntax, 'positionals'>
}

/** Our words for commands, each with the synonyms that users may type instead. A plural needs no entry. */
const WORDS: Readonly<Record<string, string>> = {
  stream: 'topic log',
  node: 'broker server',
  group: 'consumer-group consumer',
  table: 'kv',
  transaction: 'txn',
  append: 'produce producer console-producer pub send write',
  read: 'cat console-consumer',
  follow: 'tail sub subscribe',
  bench: 'perf-test producer-perf-test consumer-perf-test benchmark',
  context: 'profile',
  create: 'add new',
  add: 'create',
  new: 'create add generate',
  list: 'ls get',
  info: 'describe show get settings config',
  alter: 'settings config alter-config update edit set add-partition',
  remove: 'delete rm decommission',
  delete: 'remove rm del',
  trim: 'delete-record trim-prefix purge truncate',
  reset: 'reset-offset seek',
  drain: 'decommission reassign reassign-partition',
  status: 'health'
}

/** The advice for tasks that no single command covers. Each entry has a pattern for the words that a user may type. */
const SUBJECTS: ReadonlyArray<readonly [RegExp, string]> = [
  [/^stream restore\b/, 'catenary stream undelete after a removal, or catenary restore for a backup'],
  [/\b(acl|permission|quota)s?\b/, 'catenary grant, catenary revoke, or catenary access to list them'],
  [
    /\b(user|login|sasl|scram)s?\b/,
    'catenary user set for a named user, or catenary kafka login for the password of a key'
  ],
  [
    /\b(?<!reset-)(offsets?|lag)\b/,
    'catenary group info to see positions, catenary group reset to move them, or catenary read STREAM --from HEIGHT'
  ],
  [/(?<!-)\bpartitions?\b/, 'catenary stream info to see them, or catenary stream alter --partitions'],
  [/^cluster (info|describe|health|status|metadata)\b/, 'catenary status, or catenary node list']
]

/** Our options, each with the other names for it. An option is only suggested if the user's command has it. */
const OPTIONS: Readonly<Record<string, string>> = {
  peer: 'bootstrap-server bootstrap-servers broker-list broker brokers server',
  from: 'offset from-beginning beginning start since',
  last: 'tail',
  to: 'offset to-offset to-earliest to-latest to-datetime',
  limit: 'count max-messages num',
  replication: 'replication-factor replicas',
  retention: 'retention-ms retention-bytes max-age',
  compact: 'cleanup-policy',
  ack: 'acks',
  format: 'print-key key-separator property',
  'key-separator': 'record-key parse-key property',
  'skip-lines': 'skip-records',
  archiving: 'archive',
  'keep-tombstones': 'tombstones',
  'log-format': 'log',
  input: 'data',
  until: 'expires',
  'target-peer': 'to',
  'source-peer': 'of'
}

/**
 * Returns the names that a typed word may mean: the word, its singular, and our names that the table lists for either.
 */
function namesFor (word: string, table: Readonly<Record<string, string>>): string[] {
  const forms = [word, word.replace(/s$/, '')]
  const matching = Object.entries(table).filter(([, others]) => others.split(' ').some(other => forms.includes(other)))

  return [...forms, ...matching.map(([ours]) => ours)]
}

/**
 * Returns the commands to suggest instead of an unknown command; undefined if there are none.
 *
 * @param words - the unknown word and the words after it, such as `topic list`, `get topics` or `topics --list`
 */
export function commandsFor (program: KnownCommand, words: readonly string[]): string | undefined {
  const plain = words.map(word => word.toLowerCase().replaceAll(/^(--|kafka-)|\.sh$/g, ''))
  const [first = '', second = ''] = plain[0] === 'kafka' ? plain.slice(1) : plain
  const a = namesFor(first, WORDS)
  const b = namesFor(second, WORDS)
  const top = program.subcommands
  const named = (names: readonly string[], commands = top): KnownCommand[] =>
    commands.filter(command => names.includes(command.name()))
  const pairs = (outer: readonly string[], inner: readonly string[]): KnownCommand[] =>
    named(outer).flatMap(({ subcommands }) => named(inner, subcommands))
  const found = [
    [...pairs(a, b), ...pairs(b, a)],
    // The second word alone may name the command, as in `topic produce`.
    named(a).some(({ isGroup }) => isGroup) ? named(b) : [],
    named(a).filter(command => command.name() !== words[0]),
    named([first]).length > 0 ? [] : top.flatMap(({ subcommands }) => named(a, subcommands))
  ].find(({ length }) => length > 0)
  // If the first word is already a complete command, the second word is its argument, such as a stream named `users`.
  // That word must not be matched against `SUBJECTS`.
  const asked = named(a).some(({ subcommands }) => subcommands.length === 0) ? first : `${first} ${second}`

  return SUBJECTS.find(([pattern]) => pattern.test(asked))?.[1] ?? found?.map(({ path }) => path).join(' or ')
}

/** Options that one might expect, by their commands, each with the reason why the command doesn't need it. */
const NEEDLESS_OPTIONS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'catenary stream create': {
    '--writers': 'catenary grant gives a key the permission append',
    '--readers': 'catenary grant gives a key the permission read'
  },
  'catenary stream erase': {
    '--derived': 'the nodes always erase the results of pipelines and the dead letters too',
    '--backup': 'each backup erases the data in its next run, and the erasure waits for that'
  }
}

/** Returns why a command doesn't need an unknown option; undefined if there is nothing to say. */
export function whyNeedless (path: string, flag: string): string | undefined {
  return NEEDLESS_OPTIONS[path]?.[flag]
}

/** Returns what to use instead of an unknown option, such as `--offset`; undefined if the command has no equivalent. */
export function optionsFor (command: KnownCommand, flag: string): string | undefined {
  const name = flag.slice(2)
  const argument = namesFor(name, WORDS).find(each => command.syntax.positionals.has(each))
  const options = namesFor(name, OPTIONS)
    .filter(ours => command.options.some(({ long }) => long === `--${ours}`))
    .flatMap(ours => ours === 'archiving' ? ['--archiving', '--no-archiving'] : [`--${ours}`])

  return options.length > 0 ? options.join(' or ') : argument && `the argument <${argument}>: ${command.synopsis}`
}
