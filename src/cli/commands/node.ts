import { toString as bytesToString } from 'uint8arrays/to-string'
import { describeObstacle } from '../../protocols/admin/stop-obstacle.js'
import { shortAddress } from '../output/addresses.js'
import { defineCommand } from '../command.js'
import { followContext } from '../contexts.js'
import { introduceNodes } from '../introduce-nodes.js'
import { checkNodeArgument, findNode } from '../options/node-arguments.js'
import { nodeArgumentsOf, withNodeFlags } from '../options/node-flags.js'
import { formatCount, formatSize } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { UnfinishedError } from '../output/unfinished-error.js'
import { UsageError } from '../syntax/usage-error.js'
import { compareSegments } from '../output/segment-order.js'
import { UNLISTED } from '../../protocols/admin/unlisted-places.js'
import { shell } from '../../base/shell.js'
import type { Client, NeededSegment, StopOptions } from '../../api/surface.js'
import type { ClusterContext } from '../command.js'
import type { Output } from '../output/terminal.js'
import type { Syntax } from '../syntax/syntax.js'

const withNode = (cli: Syntax): Syntax<{ node: string }> =>
  cli.positional('node', {
    type: 'string',
    demandOption: true,
    describe: "name or peer id of the node, or at least six characters of that id's start or end"
  })

export const command = defineCommand('node', 'run a node until Ctrl-C, or manage nodes', {
  example: '--data node-1 --init',
  required: '--data <directory>',
  commands: [
    defineCommand('list', 'list the nodes of the cluster', {
      example: '',
      run: () => async ({ client, terminal, output }) => {
        await listNodes(client, terminal.interrupt, output)
        await introduceNodes(client, output)
      }
    }),
    defineCommand('info <node>', 'show a node, and the segments that need it', {
      example: 'node-2',
      options: withNode,
      run: ({ node: id }) =>
        atNode(id, async (peerId, { client, terminal, output }) => {
          await showNode(client, peerId, terminal.interrupt, output)
        }, false)
    }),
    defineCommand(
      'can-stop <node>',
      'check whether a node can be stopped now: exits with 0, or with 1 and the reasons why not',
      {
        example: 'node-2',
        options: cli =>
          withNode(cli).option('dry-run', {
            type: 'boolean',
            default: false,
            describe: 'only check; otherwise a success keeps all other nodes from passing the check for a minute'
          }),
        run: ({ node: id, dryRun }) =>
          atNode(id, async (peerId, { client, terminal, output }) => {
            await canStop(client, peerId, { reserve: !dryRun, signal: terminal.interrupt }, output)
          })
      }
    ),
    defineCommand('drain <node>', "move a node's data to other nodes", {
      example: 'node-2',
      options: cli =>
        withNode(cli).option('accept-fewer-copies', {
          type: 'boolean',
          default: false,
          describe: 'even if too few nodes are left for all copies of each stream'
        }),
      run: ({ node: id, acceptFewerCopies }) => atNode(id, async (peerId, { client, terminal, output }) => {
        await client.cluster.drain(peerId, { acceptFewerCopies, signal: terminal.interrupt })
        await output.result(
          { node: peerId, draining: true },
          `draining ${output.named(peerId)}. To see the progress: ${shell`catenary node info ${id}`}`
        )
      })
    }),
    defineCommand('resume <node>', 'cancel a drain', {
      example: 'node-2',
      options: withNode,
      run: ({ node: id }) => atNode(id, async (peerId, { client, terminal, output }) => {
        await client.cluster.resume(peerId, { signal: terminal.interrupt })
        await output.result({ node: peerId, draining: false }, `cancelled the drain of ${output.named(peerId)}`)
      })
    }),
    defineCommand('remove <node>', 'remove a node from the cluster, once no segment needs it', {
      example: 'node-2',
      options: cli =>
        withNode(cli)
          .option('force', {
            type: 'boolean',
            default: false,
            describe: 'even if segments have too few copies without it, for a node that is permanently lost'
          })
          .option('accept-loss', {
            type: 'boolean',
            default: false,
            describe: 'remove the node even if data is permanently lost with it'
          }),
      run: ({ node: id, force, acceptLoss }) => atNode(id, async (peerId, { client, terminal, output }) => {
        const cells = await client.cluster.cells({ signal: terminal.interrupt })
        const isSurplusCell = cells.some(cell => cell.peerId === peerId && cell.host != null)
        const fate = isSurplusCell ? 'its node deletes its directory' : 'its data directory was kept'
        await client.cluster.remove(peerId, { force, acceptLoss, signal: terminal.interrupt })
        await output.result(
          { node: peerId, removed: true },
          `removed ${output.named(peerId)} from the cluster; ${fate}`
        )
      })
    }),
    defineCommand('forget <node>', "confirm that a removed node's data directory was deleted", {
      example: 'node-2',
      options: withNode,
      run: ({ node: id }) => {
        checkNodeArgument(id, '<node>')

        return async ({ client, terminal, output }) => {
          await client.cluster.forget(id, { signal: terminal.interrupt })
          await output.result(
            { node: id, forgotten: true },
            id === UNLISTED
              ? 'statements about erased data no longer name the nodes and backups that are newer than the restored backup'
              : `statements about erased data no longer name the removed node ${id}`
          )
        }
      }
    })
  ],
  options: withNodeFlags,
  runLocally: values => {
    const options = nodeArgumentsOf(values)
    const { data, cluster, init, join, expect, operator, zone } = options
    if (data == null) {
      throw new UsageError('--data is missing: catenary node --data DIRECTORY')
    }
    if ([cluster != null, init, join != null, expect != null].filter(Boolean).length > 1) {
      throw new UsageError("--cluster, --init, --join and --expect can't be combined")
    }
    if (zone != null && !init && join == null && expect == null) {
      throw new UsageError('--zone requires --init, --join or --expect: an existing node keeps its zone')
    }
    if (expect == null && !init && operator != null) {
      throw new UsageError(
        '--operator requires --init or --expect: an existing cluster has operators, who can grant permissions'
      )
    }
    return async ({ options: { trustKey: trustKeys }, backend, terminal, output }) => {
      if (trustKeys != null && join == null) {
        throw new UsageError(
          '--trust-key requires --join: an existing node has the keys that it trusts in its cluster file'
        )
      }
      await backend.runNode({ ...options, ...trustKeys == null ? {} : { trustKeys } }, terminal, output)
    }
  }
})

/**
 * Returns a function that runs `work` with the node's peer id.
 *
 * @param id - the node's name, its peer id, or part of that
 * @param followsCatalog - first update the context, because the command relies on who is a member
 * @throws {UsageError} if it can't be one
 */
function atNode (
  id: string,
  work: (peerId: string, context: ClusterContext) => Promise<void>,
  followsCatalog = true
): (context: ClusterContext) => Promise<void> {
  checkNodeArgument(id, '<node>')

  return async context => {
    if (followsCatalog) {
      await followContext(context)
    }
    await work(await findNode(context.client, id, '<node>', context.terminal.interrupt), context)
  }
}

async function listNodes (client: Client, signal: AbortSignal, output: Output): Promise<void> {
  const nodes = await client.cluster.nodes({ signal })
  const table = makeTable(['name', 'node', 'address', 'zone', 'state'])
  for (const { name = '', peerId, addresses, zone = '', connected, draining, lost, replacedBy } of nodes) {
    const leaving = replacedBy == null ? 'draining' : `being replaced by ${output.nameOf(replacedBy) ?? replacedBy}`
    table.push([
      name,
      peerId,
      addresses.map(shortAddress).join('\n'),
      zone,
      [connected ? 'up' : 'down', ...draining == null ? [] : [leaving], ...lost == null ? [] : ['lost']].join(', ')
    ])
  }
  await output.result({ nodes }, table.toString())
}

/** @throws {UnfinishedError} with the reasons, if the node can't be stopped, so that scripts can check the exit code */
async function canStop (client: Client, peerId: string, options: StopOptions, output: Output): Promise<void> {
  const obstacles = await client.cluster.stopObstacles(peerId, options)
  if (obstacles.length > 0) {
    throw new UnfinishedError(
      new Error(`${peerId} can't be stopped now. Try again in a moment`),
      obstacles.map(describeObstacle),
      { node: peerId, canStop: false, obstacles }
    )
  }
  await output.result({ node: peerId, canStop: true, obstacles }, `${output.named(peerId)} can be stopped now`)
}

function whyNeeded (needed: NeededSegment, output: Output): string {
  const { segment, isOpen, copies, wanted, unanswered = [], handover } = needed
  if (handover != null) {
    return handover
  }
  if (isOpen) {
    return 'open, with a copy on this node'
  }
  const why = segment == null && copies > 0
    ? 'not confirmed by the stream'
    : `${copies} of ${formatCount(wanted, 'copy', 'copies')} on other nodes`

  return unanswered.length === 0 ? why : `${why}, no answer from ${output.named(unanswered.join(', '))}`
}

async function showNode (client: Client, peerId: string, signal: AbortSignal, output: Output): Promise<void> {
  const { needed, segments, bytes, statements } = await client.cluster.holdings(peerId, { signal })
  const node = (await client.cluster.cells({ signal })).find(node => node.peerId === peerId)
  const table = makeTable(['needed for', 'segment', 'size', 'why'])
  for (const segment of [...needed].sort(compareSegments)) {
    const { name, number, bytes } = segment
    table.push([name, number, bytes === 0 ? '?' : formatSize(bytes), whyNeeded(segment, output)])
  }
  const missing = needed.reduce((sum, { bytes }) => sum + bytes, 0)
  const state = `${output.named(peerId)} is ${node?.connected === true ? 'up' : 'down'}${
    node?.draining == null ? '' : ' and draining'
  }, with ${formatCount(segments, 'segment')} (${formatSize(bytes)})`
  const signers = [...new Set(statements.map(({ statement }) => statement.peerId))]
  const proof = signers.length === 0
    ? ''
    : `\n\nsigned statements about copies on other nodes: ${output.named(signers.join(', '))}`
  await output.result(
    {
      ...node,
      segments,
      bytes,
      needed,
      statements: statements.map(({ statement, bytes }) => ({
        ...statement,
        signed: bytesToString(bytes, 'base64pad')
      }))
    },
    (needed.length === 0
      ? `${state}; no segment needs it`
      : `${state}; needed for ${formatCount(needed.length, 'segment')} (${
        formatSize(missing)
      })\n\n${table.toString()}`) + proof
  )
}
