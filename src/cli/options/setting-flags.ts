/** Derives the flags of `stream create` and `stream alter` from the declarations of a stream's settings. */
import { isNodeName, isPeerId, PEERS_MAX } from '../../chain/index.js'
import { formatExactDuration } from '../../client/format-settings.js'
import { DECLARED_SETTINGS } from '../../client/stream-settings.js'
import { durationOption, numberOption, sizeOption } from '../syntax/arguments.js'
import { formatSize } from '../syntax/sizes.js'
import { UsageError } from '../syntax/usage-error.js'
import { parseRetention } from './retention.js'
import type { CompactOptions, StreamSettings } from '../../api/surface.js'
import type { Compact } from '../../chain/index.js'
import type { FlagValue } from '../../client/setting-declaration.js'
import type { DeclaredSetting } from '../../client/stream-settings.js'
import type { OptionSpec, Syntax } from '../syntax/syntax.js'

const LAG = { min: '2m', max: '3650d', unit: 'h' } as const
/** the flags for the parts of the setting `compact` */
const COMPACT_FLAGS = {
  'min-lag': durationOption(LAG, "with compaction: younger records aren't compacted. The default is 2m"),
  'max-lag': durationOption(LAG, 'with compaction: the longest wait for it. The default is 7d'),
  'keep-tombstones': durationOption(
    { ...LAG, min: '0s' },
    'with compaction: how long tombstones stay after their first one. The default is 1d'
  )
}

/** Adds the flags of the settings that a command can set. `settingsIn` reads their values. */
export function withSettings<T> (cli: Syntax<T>, command: 'create' | 'alter'): Syntax<T> {
  for (const setting of DECLARED_SETTINGS) {
    const { flag, help = '', takes, isFixed, isAdvanced } = setting
    if (flag == null || (isFixed && command === 'alter')) {
      continue
    }
    const option = optionOf(takes, isFixed ? `${help}; it never changes` : help)
    const defaultDescription = command === 'create' ? describeDefault(setting) : undefined
    cli.option(flag, { ...option, defaultDescription, isAdvanced })
    if (takes.kind === 'compact') {
      cli.options(COMPACT_FLAGS)
    }
  }

  return cli
}

/**
 * Returns the settings that a command's flags give. Lists of peers may still have the names of keys.
 *
 * @param presentCompact - the stream's setting `compact` so far
 * @throws {UsageError} if the flags contradict each other
 */
export function settingsIn (given: object, presentCompact?: Compact): StreamSettings {
  const flags = given as Readonly<Record<string, unknown>>
  const settings: Record<string, unknown> = {}
  for (const { name, flag, takes } of DECLARED_SETTINGS) {
    if (flag == null) {
      continue
    }
    const key = flag.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase())
    const value = takes.kind === 'compact' ? compactOf(given, presentCompact) : flags[key]
    if (value !== undefined) {
      settings[name] = value
    }
  }

  return settings
}

function optionOf (takes: FlagValue, describe: string): OptionSpec {
  switch (takes.kind) {
    case 'number':
      return numberOption({ min: takes.min, max: takes.max, whole: true }, describe)
    case 'size':
      return sizeOption(takes.min, takes.max, describe)
    case 'duration':
      return durationOption(
        { min: formatExactDuration(takes.min), max: formatExactDuration(takes.max), unit: 'h' },
        describe
      )
    case 'choice':
      return { choices: takes.choices, describe }
    case 'text':
      return { value: takes.word, describe }
    case 'switch':
    case 'compact':
      return { type: 'boolean', describe }
    case 'names':
      return { array: true, value: 'names', describe, coerce: splitNames }
    case 'peers':
      return { array: true, value: 'peer', describe, coerce: peerList }
    case 'retention':
      return { array: true, describe, coerce: parseRetention }
  }
}

/** Returns a default as a user would write it; undefined if the setting is off or empty by default. */
function describeDefault ({ default: stored, absent, takes }: DeclaredSetting): string | undefined {
  const value = (stored ?? absent) as string | number | boolean | readonly string[] | undefined
  if (value == null || value === false || value === '' || typeof value === 'object') {
    return undefined
  }
  if (takes.kind === 'size') {
    return formatSize(value as number).replace(/(\.0)? /, '')
  }

  return takes.kind === 'duration' ? formatExactDuration(value as number) : String(value)
}

interface CompactArguments {
  readonly compact?: boolean | undefined
  readonly minLag?: number | undefined
  readonly maxLag?: number | undefined
  readonly keepTombstones?: number | undefined
}

function compactOf (
  { compact, minLag, maxLag, keepTombstones }: CompactArguments,
  present: Compact | undefined
): boolean | CompactOptions | undefined {
  const given = Object.entries({ minLagMs: minLag, maxLagMs: maxLag, tombstoneMs: keepTombstones })
    .filter(([, ms]) => ms != null)
  if (given.length > 0 && !(compact ?? present != null)) {
    throw new UsageError('--min-lag, --max-lag and --keep-tombstones need --compact')
  }

  return given.length > 0 || compact === true ? { ...present, ...Object.fromEntries(given) } : compact
}

function splitNames (lists: readonly string[]): string[] {
  return lists.flatMap(list => list === '' ? [] : list.split(','))
}

function peerList (peers: readonly string[]): string[] {
  const wrong = peers.find(peer => peer !== '*' && !isPeerId(peer) && !isNodeName(peer))
  if (wrong != null) {
    throw new UsageError(
      `invalid peer id ${wrong === '' ? "''" : wrong}: expected an Ed25519 peer id, a key's name, or * for everyone`
    )
  }
  if (peers.length > PEERS_MAX) {
    throw new UsageError(`${peers.length} peers are too many: the maximum is ${PEERS_MAX}`)
  }

  return [...peers]
}
