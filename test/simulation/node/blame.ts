import { Violation } from './violation.js'
import type { ClientOptions } from '../../../src/api/surface.js'
import type { World } from './world.js'

/** Returns the options by which a client fails the run if it blames an honest node. */
export function judgeOptions (world: World): Pick<ClientOptions, 'trust' | 'onInvalidData'> {
  return {
    trust: world.broken.has('trusted-node') ? 'node' : 'majority',
    onInvalidData: (peerId, err) => {
      const machine = world.machines.find(machine => machine.peerId === peerId)!
      if (peerId === world.network.forger) {
        world.coverage.count('forgers blamed')
      } else if (!world.rotted.has(peerId) && world.losses.values.size === 0 && !machine.isStale) {
        world.fail(new Violation(`${machine.name} is honest, and was blamed: ${err.message}`))
      }
    }
  }
}
