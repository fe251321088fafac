/** Replaces the modules that append and consume in the console's build, whose connector rejects both anyway. */
import { InvalidArgumentError } from '../../../base/errors.js'

/** @throws {InvalidArgumentError} always */
function leftOut (): never {
  throw new InvalidArgumentError('The console is read-only, so it can neither append nor consume. Use the command line')
}

export { leftOut as dialAppend, leftOut as Member }
