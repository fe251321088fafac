import { spawn } from 'node:child_process'
import { IS_MACOS, IS_WINDOWS } from '../../../base/platform.js'
import { startConsole } from '../../../features/console/server.js'
import type { Client } from '../../../api/surface.js'
import type { ConsoleOptions, ConsoleServer } from '../../../features/console/server.js'
import type { Output, Terminal } from '../../output/terminal.js'

/**
 * Serves the console and prints its link.
 *
 * @throws {InvalidArgumentError} as `startConsole`
 */
export async function serveConsole (client: Client, options: ConsoleOptions, output: Output): Promise<ConsoleServer> {
  const server = await startConsole(client, {
    ...options,
    onCode: code => {
      output.note(`a browser asks for a code. If it is yours, type ${code} there within a minute`)
    }
  })
  const { origin } = new URL(server.url)
  await output.result({ event: 'console', url: server.link, origin }, server.link)
  output.note(
    options.isPublic === true
      ? 'open this link in a browser on this machine'
      : `open this link in a browser on this machine. Or open ${origin}, and type the code that then appears here`
  )

  return server
}

/** Opens a link in the user's browser, if the machine has a desktop. */
export function openInBrowser (link: string, { env }: Terminal): void {
  if (IS_MACOS || IS_WINDOWS || (env.DISPLAY ?? env.WAYLAND_DISPLAY) != null) {
    // On Windows, `start` would need a shell, which interprets some characters of a link.
    const [program, ...args] = IS_WINDOWS
      ? ['rundll32', 'url.dll,FileProtocolHandler', link]
      : [IS_MACOS ? 'open' : 'xdg-open', link]
    spawn(program, args, { env, stdio: 'ignore', detached: true })
      .on('error', () => {/* the link was printed */})
      .unref()
  }
}
