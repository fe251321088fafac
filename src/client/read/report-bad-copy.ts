import { BrokenChainError, InvalidCertificateError, InvalidDescriptorError } from '../../base/errors.js'
import { warn } from '../../base/warn.js'
import type { SegmentId } from '../../chain/index.js'
import type { ResolvedClientOptions } from '../options.js'
import type { ReaderContext } from './read-plan.js'

/** the nodes that each client has warned of */
const warned = new WeakMap<ResolvedClientOptions, Set<string>>()

/** Returns true for the errors that prove that a node has sent invalid data. */
export function isInvalidData (err: unknown): err is BrokenChainError | InvalidCertificateError {
  return err instanceof BrokenChainError || err instanceof InvalidCertificateError
}

/** Reports invalid data to the client's user: by `onInvalidData`, or else by one warning for each node. */
export function reportInvalidData (options: ResolvedClientOptions, node: string, err: Error): void {
  const nodes = warned.get(options) ?? new Set()
  if (options.onInvalidData != null) {
    options.onInvalidData(node, err)
  } else if (!nodes.has(node)) {
    warned.set(options, nodes.add(node))
    warn(
      `Node ${node} sent invalid data, so other nodes are asked: ${err.message}. Check its disk and who has access to it`,
      'CATENARY_INVALID_DATA'
    )
  }
}

/**
 * Reports invalid data to the client's user, and to the node that sent it, so that the node checks its file. The reader
 * meanwhile continues with another node. Ignores other errors.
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
      .catch(() => {/* only a hint: the node's own scrub finds it later */})
  }
}

/** Adds the node's peer id to a verification error. */
export function named (err: unknown, node: string): unknown {
  if (err instanceof BrokenChainError) {
    return new BrokenChainError(`${err.reason} (from ${node})`, err.height)
  }

  return err instanceof InvalidDescriptorError ? new BrokenChainError(`${err.reason} (from ${node})`, 0) : err
}
