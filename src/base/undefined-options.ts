/**
 * An option that narrows a selection or adds a check must not be undefined, because `{ key: request.customer }` would
 * otherwise select every key if the request has no such field. Most calls declare that with `Validator.notUndefined`.
 */
import { InvalidArgumentError } from './errors.js'

/** Returns the options that have a value, for a caller that means "none" by undefined. */
export function onlyGiven<const O extends object> (options: O): O {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as O
}

/** Returns the part of an error's message that follows the option's name. */
export function notUndefinedText (effect: string): string {
  return ` must not be undefined. Leave the option out to ${effect}`
}

/**
 * Checks an option of a call that has no table of options.
 *
 * @param effect - completes "Leave the option out to ..."
 * @throws {InvalidArgumentError} if the option is present, but undefined or null
 */
export function checkNotUndefined<O extends object> (
  call: string,
  options: O,
  name: keyof O & string,
  effect: string
): void {
  if (name in options && options[name] == null) {
    throw new InvalidArgumentError(`${call}: ${name}${notUndefinedText(effect)}`)
  }
}
