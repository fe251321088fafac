/**
 * Proves a record in the compacted part of a stream. The record's original segment is deleted, so the proof has the
 * record's copy in the companion, the stream that holds the survivors. It also has the stream's own seals, which name
 * the compaction that has made the copy.
 */
import { BusyError, CompactedError, TrimmedError } from '../../base/errors.js'
import { BlockCursor, namedBySeal } from '../../chain/index.js'
import { GenerationReader } from './generation-reader.js'
import { Prover } from './prover.js'
import type { Height, Proof } from '../../chain/index.js'
import type { ReaderContext } from './read-plan.js'

/**
 * Returns the proof of the surviving record at a height; undefined if the height isn't in the stream's compacted part.
 *
 * @throws {CompactedError} if the record there hasn't survived
 * @throws {BusyError} if the stream is compacted again meanwhile
 */
export async function proveSurvivor (
  context: ReaderContext,
  height: Height,
  signal: AbortSignal
): Promise<Proof | undefined> {
  const { link, ...compacted } = await new Prover(context).chainToNewest(signal)
  const seal = compacted.seals.at(-1)
  const newest = seal && namedBySeal(context.stream, seal.frameBytes)
  if (newest?.descriptor.compacted == null || height < newest.descriptor.compacted.start) {
    return undefined
  }
  const generation = new GenerationReader(context, newest)
  try {
    for await (const { frames } of generation.parts(height, height + 1, signal)) {
      for (const frame of frames) {
        for (const cursor = new BlockCursor(frame); cursor.next();) {
          if (cursor.sequence === height + 1 && !cursor.isErased) {
            const prover = new Prover(await generation.companion(signal))
            return {
              ...await prover.prove({
                height: cursor.height,
                count: 1,
                producer: undefined,
                token: undefined,
                receipt: undefined,
                signal
              }),
              compacted,
              ...link && { link }
            }
          }
        }
      }
    }
  } catch (err) {
    throw err instanceof TrimmedError ? new BusyError(`Stream ${context.stream} was compacted again meanwhile`) : err
  }

  throw new CompactedError(context.stream, height)
}
