import { resolve } from 'node:path'
import { findPeers, noContext, operatorKeyOf, readContexts } from '../../api/find-cluster.js'
import { defineCommand } from '../command.js'
import { writeContexts } from '../contexts.js'
import { makeTable } from '../output/table.js'
import { orUsageError, UsageError } from '../syntax/usage-error.js'
import { shell } from '../../base/shell.js'
import type { Context, Contexts } from '../../api/find-cluster.js'
import type { Terminal } from '../output/terminal.js'
import type { Syntax } from '../syntax/syntax.js'

const withName = (cli: Syntax): Syntax<{ name: string }> =>
  cli.positional('name', { type: 'string', demandOption: true, describe: 'name of the context' })

export const command = defineCommand('context', 'save the addresses and keys of clusters under names', {
  commands: [
    defineCommand('add <name>', 'save a context: the nodes given by --peer, the key by --key', {
      example: 'prod --peer node-1.example:4001 --key operator.key',
      required: '--peer <address>',
      options: withName,
      runLocally: ({ name }) => async ({ options: { peer, testnet, key }, terminal, output }) => {
        const { used, contexts } = await orUsageError(readContexts(terminal.env))
        const peers = await orUsageError(findPeers({ peer, testnet }, terminal))
        const file = key ?? (testnet == null ? undefined : await operatorKeyOf(testnet, terminal.cwd))
        const context: Context = { peers, ...(file == null ? {} : { key: resolve(terminal.cwd, file) }) }
        // the first one becomes the default
        await writeContexts(terminal.env, { used: used ?? name, contexts: { ...contexts, [name]: context } })
        await output.summary({ name, ...context }, [
          `saved context ${name}${
            used == null
              ? ', which is now the default'
              : `. To use it, pass --context ${name}, or make it the default: ${shell`catenary context use ${name}`}`
          }`
        ])
      }
    }),
    defineCommand('use <name>', 'make a context the default', {
      example: 'prod',
      options: withName,
      runLocally: ({ name }) => async ({ terminal, output }) => {
        await writeContexts(terminal.env, { ...await contextsWith(name, terminal), used: name })
        await output.summary({ used: name }, [`${name} is now the default context`])
      }
    }),
    defineCommand('list', 'list contexts', {
      example: '',
      runLocally: () => async ({ terminal, output }) => {
        const known = await orUsageError(readContexts(terminal.env))
        const { used, contexts } = known
        const table = makeTable(['', 'name', 'key', 'nodes'])
        Object.entries(contexts).forEach(([name, context]) => {
          table.push([name === used ? '*' : '', name, context.key ?? '', context.peers.join('\n')])
        })
        await output.result(
          known,
          Object.keys(contexts).length === 0 ? 'no contexts. To create one: catenary context add' : table.toString()
        )
      }
    }),
    defineCommand('remove <name>', 'remove a context', {
      example: 'prod',
      options: withName,
      runLocally: ({ name }) => async ({ terminal, output }) => {
        const { used, contexts: { [name]: _, ...others } } = await contextsWith(name, terminal)
        await writeContexts(terminal.env, { ...(used === name ? {} : { used }), contexts: others })
        await output.summary({ removed: name }, [`deleted context ${name}; its key file was kept`])
      }
    })
  ]
})

/** @throws {UsageError} if there is no context with this name */
async function contextsWith (name: string, { env }: Terminal): Promise<Contexts> {
  const known = await orUsageError(readContexts(env))
  if (known.contexts[name] == null) {
    throw new UsageError(noContext(name, known.contexts))
  }

  return known
}
