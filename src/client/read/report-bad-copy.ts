import { BrokenChainError, InvalidDescriptorError } from '../../base/errors.js'
import { isInvalidData, reportInvalidData } from './invalid-data.js'
import type { SegmentId } from '../../chain/index.js'
import type { ReaderContext } from './read-plan.js'

/**
 * Reports invalid data to the client's user, and to the node that sent it, so that the node checks its file. The reader
 * meanwhile continues with another node. It does nothing if `err` isn't about invalid data.
 */
export function reportBadCopy (
  { connector, metadata, options }: ReaderContext,
  node: string,
  err: unknown,
  segment: SegmentId | undefined
): void {
  if (!isInvalidData(err)) {
    return
  }
  reportInvalidData(options, node, err)
  const peer = metadata.peers.find(({ peerId }) => peerId === node)
  if (segment != null && peer != null) {
    connector.scrub(peer, { start: true, segment }, options.clock.timeout(options.requestTimeoutMs))
      .catch(() => {/* the node's regular scrub finds the damage later */})
  }
}

/** Adds the node's peer id to a verification error. */
export function named (err: unknown, node: string): unknown {
  if (err instanceof BrokenChainError) {
    return new BrokenChainError(`${err.reason} (from ${node})`, err.height)
  }

  return err instanceof InvalidDescriptorError ? new BrokenChainError(`${err.reason} (from ${node})`, 0) : err
}
