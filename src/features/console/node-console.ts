/**
 * Serves the console on a node. The page has a key of its own, and shows what an operator has allowed that key to see.
 */
import { ConsoleSite } from './site.js'
import type { Members } from '../../base/members.js'
import type { Logger } from '../../base/log.js'
import type { CoreClient } from '../../client/core-client.js'
import type { HttpAddress } from '../../observe/http-address.js'

export interface NodeConsoleOptions extends HttpAddress {
  /** the host names under which the page may be opened, for example behind a proxy. IP addresses are always allowed */
  readonly names: readonly string[]
  /** address of a dashboard that the page links to */
  readonly dashboard?: string | undefined
}

/** What the console uses of a node. */
export interface NodeConsoleRuntime {
  readonly members: Pick<Members, 'cells'>
  readonly client: CoreClient
  readonly log: Logger
}

export class NodeConsole {
  readonly name = 'console'
  readonly #options: NodeConsoleOptions
  readonly #site: ConsoleSite
  readonly #log: Logger
  /** the port that the console listens on; 0 before it has started */
  port = 0

  constructor ({ members, client, log }: NodeConsoleRuntime, options: NodeConsoleOptions) {
    this.#options = options
    this.#log = log
    this.#site = new ConsoleSite({
      names: options.names.map(name => name.toLowerCase()),
      nodes: () => members.cells(),
      session: async () => ({
        catalog: await client.cluster.catalog(),
        peers: members.cells(),
        dashboard: options.dashboard
      })
    })
  }

  async start (): Promise<void> {
    const { host, port } = this.#options
    this.port = await this.#site.listen(port, host)
    this.#log('the console is served at http://%s:%d', host ?? '*', this.port)
  }

  async stop (): Promise<void> {
    await this.#site.stop()
  }
}
