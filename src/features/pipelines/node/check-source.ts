import { BusyError, InvalidArgumentError } from '../../../base/errors.js'
import type { StreamCopies } from '../protocol/copies.pb.js'

/**
 * Checks that a stream may get the durability `interval`. A power failure could then remove blocks that a pipeline has
 * copied. The errors don't name the pipelines, because the caller may not be allowed to know of their targets.
 *
 * @throws {InvalidArgumentError} if a pipeline reads the stream; {@link BusyError} while that is unknown
 */
export function checkHasNoPipelines (name: string, { pipelines, unread }: StreamCopies): void {
  const failure = `${name} can't get the durability interval`
  if (pipelines.length > 0) {
    throw new InvalidArgumentError(
      `${failure}, because a power failure could then remove blocks that a pipeline has copied. Delete its pipelines first, with: catenary pipeline delete TARGET NAME`
    )
  }
  if (unread > 0) {
    throw new BusyError(`${failure} yet, because a pipeline that may read it is unavailable. Try again later`)
  }
}
