import { parseHttpAddress } from '../../observe/http-address.js'
import { NodeConsole } from './node-console.js'
import type { Feature } from '../../node/feature.js'
import type { NodeOptions } from '../../node/start/options.js'

/** @param address - where the page is served, as in the option `console` */
export function webConsole (
  address: string,
  { consoleHosts: names = [], consoleDashboard: dashboard }: Pick<NodeOptions, 'consoleHosts' | 'consoleDashboard'>
): Feature {
  return {
    name: 'console',
    create: core => ({
      services: [new NodeConsole(core, { ...parseHttpAddress(address), names, dashboard })],
      protocols: [],
      copies: 'none',
      losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
    })
  }
}
