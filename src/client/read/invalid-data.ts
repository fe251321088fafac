import { BrokenChainError, InvalidCertificateError } from '../../base/errors.js'
import { warn } from '../../base/warn.js'
import type { ResolvedClientOptions } from '../options.js'

/** for each client, the nodes about which it has already emitted a warning */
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
      `Node ${node} sent invalid data, so other nodes are asked: ${err.message}. Check its disk and its security`,
      'CATENARY_INVALID_DATA'
    )
  }
}
