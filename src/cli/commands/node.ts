import { isNodeName, isPeerId, NODE_NAME_WORDS, PEERS_MAX } from '../../chain/index.js'
import { checkWebAddress, parseHttpAddress } from '../../observe/http-address.js'
import { LOG_LEVELS } from '../../observe/levels.js'
import { describeObstacle } from '../../protocols/admin/stop-obstacle.js'
import { shortAddress } from '../addresses.js'
import { checkedBy, numberOption, sizeOption, textOption } from '../arguments.js'
import { defineCommand } from '../command.js'
import { followContext } from '../contexts.js'
import { introduceNodes } from '../introduce-nodes.js'
import { checkZone } from '../layout.js'
import { checkNodeArgument, findNode } from '../node-arguments.js'
import { formatCount, formatSize } from '../sizes.js'
import { makeTable } from '../table.js'
import { expiresOption } from '../ticket-options.js'
import { UnfinishedError } from '../unfinished-error.js'
import { UsageError } from '../usage-error.js'
import type { Client, StopOptions } from '../../client/index.js'
import type { NodeArguments } from '../backend.js'
import type { ClusterContext } from '../command.js'
import type { Output } from '../terminal.js'
import type { Syntax } from '../syntax.js'

const DAY_MS = 24 * 60 * 60_000
const SCRUB_DAYS_DEFAULT = 7
const SCRUB_DAYS_MAX = 365
const REPAIR_DELAY_S_DEFAULT = 30
const REPAIR_DELAY_S_MAX = 86_400
/** as `createNode` takes it */
const REPAIR_RATE_MIN = 1024 * 1024
const LOST_AFTER_MINUTES_MAX = 30_000
const TRIM_DELAY_S_DEFAULT = 3_600
const TRIM_DELAY_S_MAX = 7 * 86_400

const checkHttpAddress = checkedBy(parseHttpAddress)

const withNode = (cli: Syntax): Syntax<{ id: string }> =>
  cli.positional('id', {
    type: 'string',
    demandOption: true,
    describe: "name or peer id of the node, or at least six characters of that id's start or end"
  })

export const command = defineCommand('node', 'run a node until Ctrl-C, or manage nodes', {
  required: '--data <directory>',
  commands: [
    defineCommand('list', 'list the nodes of the cluster', {
      run: () => async ({ client, terminal, output }) => {
        await listNodes(client, terminal.interrupt, output)
        await introduceNodes(client, output)
      }
    }),
    defineCommand('info <id>', 'show a node, and the segments that need it', {
      options: withNode,
      run: ({ id }) =>
        atNode(id, async (peerId, { client, terminal, output }) => {
          await showNode(client, peerId, terminal.interrupt, output)
        }, false)
    }),
    defineCommand(
      'can-stop <id>',
      'check whether a node can be stopped now: exits with 0, or with 1 and the reasons why not',
      {
        options: cli =>
          withNode(cli).option('dry-run', {
            type: 'boolean',
            default: false,
            describe: 'only check; otherwise a success keeps all other nodes from passing the check for a minute'
          }),
        run: ({ id, dryRun }) =>
          atNode(id, async (peerId, { client, terminal, output }) => {
            await canStop(client, peerId, { reserve: !dryRun, signal: terminal.interrupt }, output)
          })
      }
    ),
    defineCommand('drain <id>', "move a node's data to other nodes", {
      options: withNode,
      run: ({ id }) => atNode(id, async (peerId, { client, terminal, output }) => {
        await client.cluster.drain(peerId, { signal: terminal.interrupt })
        await output.result(
          { node: peerId, draining: true },
          `draining ${output.named(peerId)}. To see the progress: catenary node info ${id}`
        )
      })
    }),
    defineCommand('resume <id>', 'cancel a drain', {
      options: withNode,
      run: ({ id }) => atNode(id, async (peerId, { client, terminal, output }) => {
        await client.cluster.resume(peerId, { signal: terminal.interrupt })
        await output.result({ node: peerId, draining: false }, `cancelled the drain of ${output.named(peerId)}`)
      })
    }),
    defineCommand('replace <id>', 'replace a node: prints a ticket for the new one', {
      options: cli =>
        withNode(cli)
          .option('accept-loss', {
            type: 'boolean',
            default: false,
            describe: 'replace the node even if data is permanently lost with it'
          })
          .option('expires', expiresOption),
      run: ({ id, acceptLoss, expires: expiresMs }) => atNode(id, async (peerId, { client, terminal, output }) => {
        const ticket = await client.cluster.replace(peerId, { acceptLoss, expiresMs, signal: terminal.interrupt })
        await output.result({ ticket, replaces: peerId }, ticket)
      })
    }),
    defineCommand('remove <id>', 'remove a node from the cluster, once no segment needs it', {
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
      run: ({ id, force, acceptLoss }) => atNode(id, async (peerId, { client, terminal, output }) => {
        await client.cluster.remove(peerId, { force, acceptLoss, signal: terminal.interrupt })
        await output.result(
          { node: peerId, removed: true },
          `removed ${output.named(peerId)} from the cluster; its data directory was kept`
        )
      })
    }),
    defineCommand('forget <id>', "confirm that a removed node's data directory was deleted", {
      options: withNode,
      run: ({ id }) => {
        checkNodeArgument(id, '<id>')

        return async ({ client, terminal, output }) => {
          await client.cluster.forget(id, { signal: terminal.interrupt })
          await output.result(
            { node: id, forgotten: true },
            `statements about erased data no longer name the removed node ${id}`
          )
        }
      }
    })
  ],
  options: cli => cli.options({
    cluster: textOption('cluster file, as created by cluster init [default: the one in the data directory]'),
    data: textOption("the node's data directory"),
    init: { type: 'boolean', default: false, describe: 'first create a cluster with only this node' },
    join: textOption('first join a cluster with this ticket, as printed by cluster ticket'),
    expect: textOption(
      'create a cluster once all expected nodes run with the same options: how many, if their names end in numbers, or their names, separated by commas',
      checkExpected
    ),
    name: textOption(
      "name of this node; a new node with the name of an unreachable one takes over its copies [default: the name that it has; for a new node with --expect the machine's host name, otherwise node-1, node-2 and so on]",
      checkName
    ),
    'join-secret': textOption(
      'file of a secret shared by the nodes of the cluster; any node that has it can join'
    ),
    bootstrap: {
      type: 'string',
      array: true,
      describe:
        'where to look for other nodes: a multiaddr, dns:NAME, etcd:URL, or mdns for the local network; can be repeated'
    },
    zone: textOption(
      'failure domain, e.g. rack or site; only for a new node, and with --expect at each start',
      checkZone
    ),
    listen: {
      type: 'string',
      array: true,
      describe:
        "multiaddr to listen on; can be repeated [default: the node's addresses in the cluster file; with --init, --join or --expect a free port of 127.0.0.1]"
    },
    announce: {
      type: 'string',
      array: true,
      describe:
        'address at which others reach the node, if it differs from --listen, as behind a published port or NAT: HOST:PORT or a multiaddr; can be repeated'
    },
    'etcd-ca': textOption(
      'file of the CA certificates that verify the certificate of etcd [default: those that Node.js trusts]'
    ),
    'etcd-cert': textOption('file of the client certificate for etcd'),
    'etcd-key': textOption('file of the private key of --etcd-cert'),
    'new-directory': {
      type: 'boolean',
      default: false,
      describe:
        'accept an empty data directory, which with --expect could mean that its disk is not mounted. If it contains only the key, it is created again, and the other nodes restore its data'
    },
    'lower-epochs': {
      type: 'boolean',
      default: false,
      describe:
        'recover segments that can no longer elect a master because their epochs are used up: stop all of their nodes, and start each with this option'
    },
    'scrub-days': {
      ...numberOption(
        { min: 0, max: SCRUB_DAYS_MAX, unit: 'days' },
        'days in which each sealed segment is verified once; 0: only by the command scrub'
      ),
      default: SCRUB_DAYS_DEFAULT
    },
    'repair-delay': {
      ...numberOption(
        { min: 1, max: REPAIR_DELAY_S_MAX, unit: 'seconds' },
        'seconds that a shard may be unavailable before its segment continues without it'
      ),
      default: REPAIR_DELAY_S_DEFAULT
    },
    'repair-rate': {
      ...sizeOption(
        REPAIR_RATE_MIN,
        Number.MAX_SAFE_INTEGER,
        'maximum bytes per second for copying segments that are missing on the node'
      ),
      default: '64MiB'
    },
    'lost-after': {
      ...numberOption(
        { min: 1, max: LOST_AFTER_MINUTES_MAX, unit: 'minutes' },
        'minutes of silence after which other nodes take over the data of a node'
      ),
      default: 60
    },
    'trim-delay': {
      ...numberOption(
        { min: 1, max: TRIM_DELAY_S_MAX, unit: 'seconds' },
        'seconds until the files of trimmed segments are deleted, unless their disk space is needed earlier'
      ),
      default: TRIM_DELAY_S_DEFAULT
    },
    http: textOption(
      'port, or host:port, that serves /livez, /readyz, /can-stop and /metrics; without a host on loopback',
      checkHttpAddress
    ),
    kafka: {
      type: 'string',
      array: true,
      describe:
        'address that serves Kafka clients: PORT for loopback, or HOST:PORT; after =, the HOST:PORT at which clients reach it, if that differs; can be repeated'
    },
    'kafka-cert': textOption(
      'PEM file of the certificate for Kafka clients that use TLS; replace it at any time'
    ),
    'kafka-key': textOption('PEM file of the private key of --kafka-cert'),
    console: textOption(
      'port, or host:port, that serves the web console; without a host on loopback',
      checkHttpAddress
    ),
    'console-host': {
      type: 'string',
      array: true,
      describe: 'host name under which browsers may open the console, for example behind a proxy; can be repeated'
    },
    'console-dashboard': textOption(
      'address of a dashboard that the console links to for more than an hour',
      checkedBy(checkWebAddress)
    ),
    operator: textOption(
      'with --expect: peer id of the key that has all permissions in the new cluster',
      text => {
        if (!isPeerId(text)) {
          throw new UsageError(`invalid peer id ${text}: key new prints one`)
        }
        return text
      }
    ),
    log: {
      choices: ['text', 'json'] as const,
      default: 'text' as const,
      describe: 'format of the log on standard error: text, or one JSON object per line'
    },
    'log-level': {
      choices: LOG_LEVELS,
      default: 'error' as const,
      describe: 'error: problems that need attention; info: also what the node does; debug: all details'
    }
  }),
  runLocally: (
    {
      cluster,
      data,
      init,
      join,
      expect,
      name,
      operator,
      joinSecret,
      bootstrap,
      etcdCa,
      etcdCert,
      etcdKey,
      zone,
      listen,
      announce,
      newDirectory,
      lowerEpochs,
      scrubDays,
      repairDelay,
      repairRate,
      lostAfter,
      trimDelay,
      http,
      kafka,
      kafkaCert,
      kafkaKey,
      console,
      consoleHost,
      consoleDashboard,
      log,
      logLevel
    }
  ) => {
    if (data == null) {
      throw new UsageError('--data is missing: catenary node --data <directory>')
    }
    if ([cluster != null, init, join != null, expect != null].filter(Boolean).length > 1) {
      throw new UsageError("--cluster, --init, --join and --expect can't be combined")
    }
    if (zone != null && !init && join == null && expect == null) {
      throw new UsageError('--zone requires --init, --join or --expect: an existing node keeps its zone')
    }
    if ((etcdCert == null) !== (etcdKey == null)) {
      throw new UsageError('--etcd-cert and --etcd-key require each other')
    }
    if ((kafkaCert == null) !== (kafkaKey == null) || (kafkaCert != null && kafka == null)) {
      throw new UsageError('--kafka-cert and --kafka-key require each other, and --kafka')
    }
    if ((consoleHost ?? consoleDashboard) != null && console == null) {
      throw new UsageError('--console-host and --console-dashboard require --console')
    }
    if (expect != null && (joinSecret == null || operator == null)) {
      throw new UsageError('--expect requires --join-secret and --operator')
    }
    if (expect == null && operator != null) {
      throw new UsageError('--operator requires --expect: an existing cluster has operators, who can grant permissions')
    }
    const options: NodeArguments = {
      cluster,
      data,
      name,
      init,
      join,
      expect,
      firstPeers: {
        joinSecret,
        sources: bootstrap,
        ...(etcdCa ?? etcdCert) == null ? {} : { etcd: { ca: etcdCa, cert: etcdCert, key: etcdKey } }
      },
      zone,
      operator,
      listen,
      announce,
      newDirectory,
      lowerEpochs,
      scrubPeriodMs: Math.round(scrubDays * DAY_MS),
      repairDelayMs: Math.round(repairDelay * 1000),
      repairBytesPerSecond: repairRate,
      lostAfterMs: Math.round(lostAfter * 60_000),
      trimDelayMs: Math.round(trimDelay * 1000),
      http,
      kafka,
      kafkaCertificate: kafkaCert == null || kafkaKey == null ? undefined : { cert: kafkaCert, key: kafkaKey },
      console,
      consoleHosts: consoleHost,
      consoleDashboard,
      log,
      logLevel
    }
    return async ({ backend, terminal, output }) => {
      await backend.runNode(options, terminal, output)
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
  checkNodeArgument(id, '<id>')

  return async context => {
    if (followsCatalog) {
      await followContext(context)
    }
    await work(await findNode(context.client, id, '<id>', context.terminal.interrupt), context)
  }
}

function checkName (text: string): string {
  if (!isNodeName(text)) {
    throw new UsageError(`invalid name ${text}: expected ${NODE_NAME_WORDS}`)
  }

  return text
}

/** Parses a number of nodes, or their names. */
function checkExpected (text: string): number | string[] {
  const names = text.split(',').map(name => name.trim())
  const count = Number(text)
  if (
    Number.isInteger(count)
      ? count < 1 || count > PEERS_MAX
      : names.includes('') || new Set(names).size !== names.length || names.length > PEERS_MAX
  ) {
    throw new UsageError(
      `invalid value ${text}: expected a number of nodes from 1 to ${PEERS_MAX}, or different names separated by commas`
    )
  }

  return Number.isInteger(count) ? count : names.map(checkName)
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

async function showNode (client: Client, peerId: string, signal: AbortSignal, output: Output): Promise<void> {
  const { needed, segments, bytes, statements } = await client.cluster.holdings(peerId, { signal })
  const node = (await client.cluster.nodes({ signal })).find(node => node.peerId === peerId)
  const table = makeTable(['needed for', 'segment', 'size', 'why'])
  for (const { name, number, isOpen, copies, wanted, bytes } of [...needed].sort((a, b) =>
    a.name < b.name ? -1 : a.name > b.name ? 1 : a.number - b.number
  )) {
    table.push([
      name,
      number,
      bytes === 0 ? '?' : formatSize(bytes),
      isOpen ? 'open, with a shard on this node' : `${copies} of ${wanted} copies on other nodes`
    ])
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
        signed: Buffer.from(bytes).toString('base64')
      }))
    },
    (needed.length === 0
      ? `${state}; no segment needs it`
      : `${state}; needed for ${formatCount(needed.length, 'segment')} (${
        formatSize(missing)
      })\n\n${table.toString()}`) + proof
  )
}
