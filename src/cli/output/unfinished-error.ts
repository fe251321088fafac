import { describeThrown } from '../../base/describe-thrown.js'

/** A command failed after part of its work was done. States what was done, and how to continue. */
export class UnfinishedError extends Error {
  override readonly name = 'UnfinishedError'
  /** lines of text */
  readonly lines: readonly string[]
  /** additional fields of the JSON output */
  readonly facts: object

  constructor (cause: unknown, lines: readonly string[], facts: object) {
    super(describeThrown(cause), { cause })
    this.lines = lines
    this.facts = facts
  }
}

/** A failure for which the command has better advice than the usual one for its cause. */
export class AdvisedError extends UnfinishedError {
  constructor (cause: unknown, advice: string) {
    super(cause, [advice], {})
  }
}
