/** How a stream's setting is declared, and the common kinds of values. `stream-settings.ts` has the declarations. */
import { formatSize } from '../base/format-size.js'
import { flag, oneOf, whole } from '../base/options.js'
import { formatExactDuration } from './format-settings.js'
import { peersOrAll } from './validators.js'
import type { Validator } from '../base/options.js'
import type { Settings } from '../chain/index.js'

/** What a setting's flag takes. The command line has a parser for each kind. */
export type FlagValue =
  | { readonly kind: 'number' | 'size' | 'duration', readonly min: number, readonly max: number }
  | { readonly kind: 'choice', readonly choices: readonly string[] }
  | { readonly kind: 'text', readonly word: string }
  | { readonly kind: 'switch' | 'names' | 'peers' | 'retention' | 'compact' }

export interface SettingDeclaration<T> {
  readonly validator: Validator<T>
  readonly takes: FlagValue
  /** the value that a new stream stores unless the caller gives another */
  readonly default?: T
  /** what it means if a stream's descriptors don't have the setting */
  readonly absent?: T
  /** makes `createStream` refuse the value undefined, and completes "Leave the option out to ..." */
  readonly ifLeftOut?: string
  /** the flag of `stream create`, and of `stream alter` unless the setting never changes */
  readonly flag?: string
  /** true if the flag only appears with `--help --all` */
  readonly isAdvanced?: boolean
  /** the flag's text in the help, which adds the default and whether the setting can change */
  readonly help?: string
  /** the title of the setting's row in `stream info` and in the console */
  readonly label?: string
  /** true if the setting has a row even if the stream's descriptors don't have it */
  readonly isAlwaysShown?: boolean
  /** Formats a value for a row. By default, a switch is yes or no, and the items of a list are separated by commas. */
  format?(this: void, value: T, settings: Settings): string
  /** Returns the values that `ifExists` compares, by their paths in `StreamSettings`, if not the stored value. */
  compared?(this: void, settings: Settings): Record<string, unknown>
}

type ValueKind<T> = Pick<SettingDeclaration<T>, 'validator' | 'takes' | 'absent' | 'format'>

export function numberValue (min: number, max: number): ValueKind<number> {
  return { validator: whole(min, max), takes: { kind: 'number', min, max } }
}

/** Declares a number of bytes. */
export function sizeValue (min: number, max: number): ValueKind<number> {
  return { validator: whole(min, max), takes: { kind: 'size', min, max }, format: formatSize }
}

/** Declares a duration in ms. */
export function durationValue (min: number, max: number): ValueKind<number> {
  return { validator: whole(min, max), takes: { kind: 'duration', min, max }, format: formatExactDuration }
}

export function choiceValue<const T extends string> (...choices: readonly T[]): ValueKind<T> {
  return { validator: oneOf(...choices), takes: { kind: 'choice', choices } }
}

export const switchValue: ValueKind<boolean> = { validator: flag, takes: { kind: 'switch' }, absent: false }

export const peersValue: ValueKind<readonly string[]> = { validator: peersOrAll, takes: { kind: 'peers' } }
