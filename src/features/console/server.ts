/** The console on the user's own machine, with the user's permissions. */
import { ALL } from '../../access/rules.js'
import { USERS } from '../../access/users.js'
import { systemClock } from '../../base/clock.js'
import { Login } from './login.js'
import { ConsoleSite } from './site.js'
import type { Clock } from '../../base/clock.js'
import type { CoreClient } from '../../client/core-client.js'
import type { ConsoleSession } from './site.js'

export interface ConsoleServer {
  /** address of the page. Browsers that aren't signed in are asked for a code */
  readonly url: string
  /** address that signs a browser on this machine in, and opens the page */
  readonly link: string
  stop(): Promise<void>
}

export interface ConsoleOptions {
  /** the port to listen on at 127.0.0.1 @default a free port */
  readonly port?: number | undefined
  /**
   * directory with a page of your own, which is served instead of the built-in page: `index.html`, and the scripts,
   * styles and pictures next to it. Scripts import `connect` from `./client.js`
   */
  readonly page?: string | undefined
  /** address of a dashboard that the page links to */
  readonly dashboard?: string | undefined
  /**
   * If true, browsers need no sign-in code, and the page gets none of the user's permissions. This is meant for open
   * clusters.
   *
   * @default false
   */
  readonly isPublic?: boolean | undefined
  /** shows the user a sign-in code, when a browser has asked the user to type one */
  readonly onCode?: (code: string) => void
  readonly clock?: Clock
}

const HOST = '127.0.0.1'
/** how long the page can read with its credential, in ms. Reloading the page issues a new credential */
const CREDENTIAL_MS = 12 * 3_600_000

/**
 * Starts a server on this machine. Stop it before the client is closed.
 *
 * @param client - finds the nodes, and issues credentials for the page with its own key
 * @throws {InvalidArgumentError} if the port can't be used, or there is no page in the directory
 */
export async function startConsole (
  client: CoreClient,
  { port = 0, page, dashboard, isPublic = false, onCode = () => {}, clock = systemClock }: ConsoleOptions = {}
): Promise<ConsoleServer> {
  const login = isPublic ? undefined : new Login(clock, onCode)
  const site = new ConsoleSite({
    login,
    page,
    names: [],
    nodes: () => client.peers,
    session: async holder => ({
      credential: isPublic ? undefined : await credentialFor(holder, client),
      catalog: await client.cluster.catalog(),
      peers: client.peers,
      dashboard
    })
  })
  const origin = `http://${HOST}:${await site.listen(port, HOST)}`
  const url = `${origin}${login?.path ?? '/'}`
  const stop = async (): Promise<void> => {
    await site.stop()
    await login?.stop()
  }
  try {
    return { url, link: await login?.start(origin) ?? url, stop }
  } catch (err) {
    await stop()
    throw err
  }
}

/**
 * Issues a credential that lets the page's key read what the user may read. Returns undefined if the user only has the
 * grants and DENYs that apply to everyone: the page's key has those anyway, and nodes accept no credential for them.
 */
async function credentialFor (holder: string, { access, peerId }: CoreClient): Promise<ConsoleSession['credential']> {
  const entries = await access.list({ peer: peerId })
  if (entries.length > 0 && entries.every(({ subject }) => subject === ALL || subject === USERS)) {
    return undefined
  }
  const until = new Date(Date.now() + CREDENTIAL_MS)

  return {
    text: await access.credential({ holder, rights: ['read', 'observe'], streams: '*', until }),
    user: peerId,
    access: entries
  }
}
