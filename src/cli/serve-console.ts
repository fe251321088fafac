import { startConsole } from '../console/server.js'
import type { Client } from '../client/index.js'
import type { ConsoleOptions } from '../console/server.js'
import type { Output } from './terminal.js'

/**
 * Serves the console and prints its link. Returns the function that stops it.
 *
 * @throws {InvalidArgumentError} as `startConsole`
 */
export async function serveConsole (
  client: Client,
  options: ConsoleOptions,
  output: Output
): Promise<() => Promise<void>> {
  const server = await startConsole(client, options)
  await output.result({ event: 'console', url: server.url }, server.url)
  output.note('open this link in a browser on this machine, and keep it secret: it lets others read what you may read')

  return async () => {
    await server.stop()
  }
}
