import { InvalidArgumentError } from '../../../../base/errors.js'
import { ADMIN } from '../../../../protocols/admin/calls.js'
import { DIRECTORY } from '../../../../protocols/directory/calls.js'
import { GROUP } from '../../../groups/protocol/calls.js'
import { OBSERVE } from '../../../../protocols/observe/calls.js'
import { RECOVER } from '../../../../protocols/recover/calls.js'
import { TRANSACTION } from '../../../transactions/protocol/calls.js'
import type { Right } from '../../../../access/rights.js'
import type { NodeConnector } from '../../../../client/index.js'

const VIEWING: readonly Right[] = ['describe', 'observe', 'find', 'read', 'audit']

/** Returns a connector that rejects every call whose right allows more than viewing, whatever its key may do. */
export function viewOnly (connector: NodeConnector): NodeConnector {
  const rejection = (name: string): Error =>
    new InvalidArgumentError(`The console is read-only, so it rejects the call ${name}. Use the command line`)
  const changing = [ADMIN, DIRECTORY, GROUP, OBSERVE, RECOVER, TRANSACTION]
    .flatMap(({ calls }) => Object.entries<{ readonly right: Right }>(calls))
    .flatMap(([name, { right }]) => VIEWING.includes(right) && name !== 'findCoordinator' ? [] : [name])

  return {
    ...connector,
    ...Object.fromEntries([...changing, 'appendSession'].map(name => [name, async () => {
      throw rejection(name)
    }])),
    subscribe: () => {
      throw rejection('subscribe')
    }
  }
}
