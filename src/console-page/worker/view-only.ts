import { InvalidArgumentError } from '../../base/errors.js'
import { ADMIN } from '../../protocols/admin/calls.js'
import { DIRECTORY } from '../../protocols/directory/calls.js'
import { OBSERVE } from '../../protocols/observe/calls.js'
import { RECOVER } from '../../protocols/recover/calls.js'
import type { Right, Use } from '../../access/rights.js'
import type { NodeConnector } from '../../client/ports.js'

const VIEWING: readonly Right[] = ['describe', 'observe', 'find', 'read', 'audit']

/**
 * Returns a connector that rejects every call that needs more than a right to view, even if the client's key has that
 * right.
 */
export function viewOnly (connector: NodeConnector): NodeConnector {
  return {
    ...connector,
    ...rejecting([ADMIN, DIRECTORY, OBSERVE, RECOVER].flatMap(changingCallsOf).concat('appendSession')),
    dialer: protocol => ({ ...connector.dialer(protocol), ...rejecting(changingCallsOf(protocol)) }),
    subscribe: () => {
      throw rejection('subscribe')
    }
  }
}

function changingCallsOf ({ calls }: { readonly calls: object }): string[] {
  return Object.entries(calls as Record<string, Use>)
    .flatMap(([name, { right, does }]) => VIEWING.includes(right) && ['report', 'read'].includes(does) ? [] : [name])
}

function rejecting (calls: readonly string[]): object {
  return Object.fromEntries(calls.map(name => [name, async () => {
    throw rejection(name)
  }]))
}

function rejection (name: string): Error {
  return new InvalidArgumentError(`The console is read-only, so it rejects the call ${name}. Use the command line`)
}
