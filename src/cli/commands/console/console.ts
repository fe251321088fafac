import { checkWebAddress } from '../../../observe/http-address.js'
import { checkedBy, numberOption, textOption } from '../../syntax/arguments.js'
import { defineCommand } from '../../command.js'
import { interrupted } from '../../process/interrupted.js'

export const command = defineCommand('console', 'serve a web page that shows the cluster', {
  options: cli =>
    cli
      .option(
        'port',
        numberOption({ min: 1, max: 65_535, whole: true }, 'port on this machine [default: a free one]')
      )
      .option(
        'page',
        textOption("directory of a web page to serve instead of the console's; its scripts import ./client.js")
      )
      .option(
        'dashboard',
        textOption(
          'address of a dashboard that the page links to for more than an hour',
          checkedBy(checkWebAddress)
        )
      )
      .option('open', {
        type: 'boolean',
        default: true,
        describe: 'open the page in a browser if the command runs in a terminal; --no-open only prints the link'
      })
      .option('hashes', {
        type: 'boolean',
        default: false,
        describe: 'print the SHA-256 of the files of the page instead, to compare them with those that a node serves'
      })
      .example('$0 console', 'open the page, and serve it until Ctrl-C'),
  runLocally: ({ hashes }) =>
    !hashes ? undefined : async ({ output }) => {
      const { consoleHashes } = await import('../../../features/console/site.js')
      for (const [name, hash] of await consoleHashes()) {
        // This is the format that sha256sum prints and reads.
        await output.result({ name, hash }, `${hash}  ${name}`)
      }
    },
  run: ({ port, page, dashboard, open }) => async ({ client, terminal, output }) => {
    const { openInBrowser, serveConsole } = await import('./serve-console.js')
    const server = await serveConsole(client, { port, page, dashboard }, output)
    if (open && output.isTerminal) {
      openInBrowser(server.link, terminal)
    }
    await interrupted(terminal.interrupt)
    await server.stop()
  }
})
