import { InvalidArgumentError } from '../../base/errors.js'

/** The command line is invalid: exit code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

/** Converts the library's error about an invalid argument, since it was given on the command line. */
export async function orUsageError<T> (work: Promise<T>): Promise<T> {
  return await work.catch((err: unknown) => {
    throw err instanceof InvalidArgumentError ? new UsageError(err.message, { cause: err }) : err
  })
}

/** Returns the result of a library's check. @throws {UsageError} with the message of its error */
export function asUsage<T> (check: () => T): T {
  try {
    return check()
  } catch (err) {
    throw new UsageError((err as Error).message, { cause: err })
  }
}
