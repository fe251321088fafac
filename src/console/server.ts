/** The console on the user's own machine, with the user's permissions. */
import { randomBytes } from 'node:crypto'
import { ALL } from '../access/rules.js'
import { ConsoleSite } from './site.js'
import type { Client } from '../client/index.js'

export interface ConsoleServer {
  /** address of the page. It contains a secret: anyone who has it can read what the user may read */
  readonly url: string
  stop(): Promise<void>
}

export interface ConsoleOptions {
  /** port of 127.0.0.1 @default a free one */
  readonly port?: number | undefined
  /**
   * directory with a page of your own, which is served instead: `index.html`, and the scripts, styles and pictures next
   * to it. Scripts import `connect` from `./client.js`
   */
  readonly page?: string | undefined
}

const HOST = '127.0.0.1'
const CODE_BYTES = 16
/** how long the page can read with its credential; reloading it gets a new one */
const CREDENTIAL_MS = 12 * 3_600_000

/**
 * Starts a server on this machine. Stop it before the client is closed.
 *
 * @param client - finds the nodes, and issues credentials for the page with its own key
 * @throws {InvalidArgumentError} if the port can't be used, or there is no page in the directory
 */
export async function startConsole (client: Client, { port = 0, page }: ConsoleOptions = {}): Promise<ConsoleServer> {
  const prefix = `/${randomBytes(CODE_BYTES).toString('base64url')}/`
  const site = new ConsoleSite({
    prefix,
    page,
    names: [],
    nodes: () => client.peers,
    session: async holder => ({
      ...await hasOwnPermissions(client)
        ? {
          credential: {
            text: await client.access.credential({
              holder,
              rights: ['read', 'observe'],
              streams: '*',
              until: new Date(Date.now() + CREDENTIAL_MS)
            }),
            user: client.peerId
          }
        }
        : {},
      catalog: await client.cluster.catalog(),
      peers: client.peers
    })
  })

  return {
    url: `http://${HOST}:${await site.listen(port, HOST)}${prefix}`,
    stop: async () => {
      await site.stop()
    }
  }
}

/**
 * Returns false if the user only has the permissions of everyone. The page's key has these, too, and nodes accept no
 * credential for them.
 */
async function hasOwnPermissions ({ access, peerId }: Client): Promise<boolean> {
  const subjects = (await access.list()).map(({ subject }) => subject)

  return !subjects.includes(ALL) || subjects.some(subject => subject === peerId || subject.startsWith('@'))
}
