/** What a page of your own imports: `catenary console --page DIR` serves this module as `client.js`. */
import { connect as connectFrom } from './worker/connect.js'
import type { Client } from '../api/client.js'

export * from '../api/surface.js'

/**
 * Connects to the cluster of the command that serves the page.
 *
 * @param onInvalidData - called when a node has sent data that fails verification; reads continue with another node
 */
export async function connect (onInvalidData: (peerId: string, error: Error) => void = () => {}): Promise<Client> {
  return (await connectFrom(new URL('.', location.href), { onInvalidData })).client
}
