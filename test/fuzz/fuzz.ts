/** Gives decoders bytes that are nearly right, and finds what one does with them but read or refuse them. */
import { CatenaryError, InternalError, InvariantError } from '../../src/base/errors.js'
import { mutated } from './mutate.js'

/** a decoder that takes more CPU time for one input costs the receiver more than the sender */
const SLOW_MS = 1_000

export interface Target {
  readonly name: string
  /** what it reads as it should be */
  readonly samples: readonly Uint8Array[]
  /** Reads it, and all that is read lazily. May throw a `CatenaryError`, and nothing else. */
  readonly read: (bytes: Buffer) => unknown
}

export interface Finding {
  readonly target: string
  readonly seed: number
  readonly input: Buffer
  readonly what: string
}

/** What the decoder does wrong with the input of this seed; undefined if nothing. */
export async function tryOne ({ name, samples, read }: Target, seed: number): Promise<Finding | undefined> {
  const input = mutated(samples, { seed })
  const before = process.cpuUsage()
  let what: string | undefined
  try {
    await read(Buffer.from(input))
  } catch (err) {
    // an invariant is about ourselves: no input may break one
    what = err instanceof CatenaryError && !(err instanceof InvariantError) && !(err instanceof InternalError)
      ? undefined
      : (err as Error).stack ?? String(err)
  }
  const { user, system } = process.cpuUsage(before)
  const tookMs = (user + system) / 1000
  if (tookMs > SLOW_MS) {
    what ??= `it took ${tookMs.toFixed(0)} ms of CPU time`
  }

  return what == null ? undefined : { target: name, seed, input, what }
}
