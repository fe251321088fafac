import { relative, resolve } from 'node:path'
import { resolveLocation } from '../../features/archive/store/open-store.js'
import { PEERS_MAX } from '../../chain/index.js'
import { CLUSTER_FILE, initCluster, nodeFolder } from '../../node/start/cluster-file.js'
import { OPERATOR_KEY_FILE, signerOf } from '../../transport/keys.js'
import { shortAddress } from '../output/addresses.js'
import { numberOption, textOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { followContext } from '../contexts.js'
import { checkHost, checkZone, layoutOf, NODES_MAX } from '../options/layout.js'
import { describeRecovery, KEEP_RECOVERY_KEY, recoveryJson } from '../options/recoveries.js'
import { formatCount, formatTime } from '../syntax/sizes.js'
import { makeTable } from '../output/table.js'
import { expiresOption } from '../options/ticket-options.js'
import { UsageError } from '../syntax/usage-error.js'
import { learnKeyNames, resolveKeys } from '../options/key-arguments.js'
import { onlyGiven } from '../../base/undefined-options.js'
import { shell } from '../../base/shell.js'
import type { ClusterFile, NodeLayout } from '../../node/start/cluster-file.js'
import type { ClusterInitArguments, RestoreArguments } from '../options/layout.js'
import type { Output, Terminal } from '../output/terminal.js'

const MIGRATED =
  'The backup is of 0.4.0, and is only read. Start the nodes with the old password secret, if there was one. After the restore, they erase the copies that pipelines have made of erased records, even where 0.4.0 has kept them. Back up to an empty location afterwards. Then delete this backup, and confirm that with catenary backup forget.'
const ARCHIVE_NOT_MIGRATED =
  "The cluster had an archive, which the new nodes can't continue. They get its segments from the backup. Give them an empty location as --archive. After the restore, run catenary archive enable, delete the old archive, and run catenary archive forget."

export const command = defineCommand('cluster', 'create a cluster, admit nodes to it, and raise its level', {
  commands: [
    defineCommand('init <directory>', 'create the files of a new cluster, or of one that continues a backup', {
      options: cli =>
        cli
          .positional('directory', { type: 'string', demandOption: true, describe: 'directory to create them in' })
          .option(
            'nodes',
            numberOption(
              { min: 1, max: NODES_MAX, whole: true },
              'number of nodes [default: one per host, or 3]'
            )
          )
          .option('host', {
            type: 'string',
            array: true,
            describe:
              'name or IP address of a host for a node; repeat it for each host [default: free ports of 127.0.0.1]',
            coerce: (hosts: string[]) => hosts.map(checkHost)
          })
          .option(
            'port',
            numberOption(
              { min: 1, max: 65_535, whole: true },
              'port of the first node on each host; further nodes there use the following ports [default: 4001 with --host]'
            )
          )
          .option('zone', {
            type: 'string',
            array: true,
            describe: 'failure domain, e.g. rack or site; once per host or per node [default: the host]',
            coerce: (zones: string[]) => zones.map(checkZone)
          })
          .option(
            'restore',
            textOption(
              'directory or bucket of a backup whose cluster the new nodes continue, with the same id and permissions'
            )
          )
          .option(
            'run',
            numberOption(
              { min: 1, max: Number.MAX_SAFE_INTEGER, whole: true },
              'with --restore: number of the run that the streams are restored from [default: the newest complete one]'
            )
          )
          .requires('run', 'restore')
          .option(
            'recovery-key',
            textOption('with --restore: file of the recovery key, if that is not the one of --key')
          )
          .option('new-key', {
            type: 'boolean',
            default: false,
            describe: 'with --restore: sign with a new key that only these nodes trust, as for a drill'
          })
          .option('join-secret', textOption('with --restore: file of a secret with which further nodes may join'))
          .example('$0 cluster init new --restore /backup --key operator.key', 'the nodes for a restore')
          .example(
            '$0 cluster init mycluster --host a.example --host b.example --host c.example --port 4001',
            'a node on each of three hosts'
          ),
      runLocally: ({ directory: folder, nodes, host: hosts, port, zone: zones, restore: backup, run, ...signing }) => {
        const { recoveryKey, newKey, joinSecret } = signing
        const layout = { folder, nodes, hosts, port, zones }
        layoutOf(layout)
        if (backup == null && (recoveryKey != null || newKey || joinSecret != null)) {
          throw new UsageError('--recovery-key, --new-key and --join-secret require --restore')
        }
        if (recoveryKey != null && newKey) {
          throw new UsageError("--recovery-key and --new-key can't be combined")
        }
        return async ({ options, backend, terminal, output }) => {
          const file = newKey ? undefined : recoveryKey ?? options.key ?? (terminal.env.CATENARY_KEY || undefined)
          if (backup != null && file == null && !newKey) {
            throw new UsageError('--restore needs a recovery key: pass its file with --key, or for a drill --new-key')
          }
          const key = file == null ? undefined : { file, flag: recoveryKey == null ? '--key' : '--recovery-key' }
          const restore = backup == null ? undefined : { backup, run, key, joinSecret, trustKeys: options.trustKey }
          await backend.initCluster(restore == null ? layout : { ...layout, restore }, terminal, output)
        }
      }
    }),
    defineCommand('ticket', 'print a ticket that admits new nodes; it contains a secret', {
      example: '--uses 2 --until 30min',
      options: cli =>
        cli
          .option(
            'uses',
            numberOption({ min: 1, max: PEERS_MAX, whole: true }, 'number of nodes that it admits [default: 1]')
          )
          .option('until', expiresOption),
      run: ({ uses, until: expiresMs }) => async context => {
        await followContext(context)
        const ticket = await context.client.cluster.ticket({ uses, expiresMs, signal: context.terminal.interrupt })
        await context.output.result({ ticket }, ticket)
      }
    }),
    defineCommand('recovery-keys [keys..]', 'show or replace the keys that may sign recoveries', {
      example: '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN',
      options: cli =>
        cli.positional('keys', {
          type: 'string',
          array: true,
          describe: 'names or peer ids of 1 to 4 keys, which replace the list'
        }),
      run: ({ keys: given = [] }) => async context => {
        await followContext(context)
        const { client: { cluster }, terminal: { interrupt: signal }, output } = context
        await learnKeyNames(context)
        const wanted = await resolveKeys(given, context)
        const before = await cluster.recoveryKeys({ signal })
        if (wanted.length > 0) {
          await cluster.setRecoveryKeys(wanted, { signal })
        }
        const keys = wanted.length > 0 ? wanted : before
        await output.result({ keys }, keys.map(key => output.isTerminal ? output.named(key) : key).join('\n'))
        if (before.some(key => !keys.includes(key))) {
          output.note(
            `Existing backups can only be restored with one of the former keys: ${
              before.join(', ')
            }. Keep one of them until those backups have expired, and run a new backup.`
          )
        }
      }
    }),
    defineCommand('upgrade', "raise the cluster's level after all nodes were upgraded; this can't be undone", {
      example: '--dry-run',
      options: cli =>
        cli
          .option('level', {
            ...numberOption(
              { min: 1, max: 2 ** 32 - 1, whole: true },
              'new level [default: what the upgraded nodes support]'
            ),
            isAdvanced: true
          })
          .option('dry-run', { type: 'boolean', default: false, describe: 'only check that it can be raised' }),
      run: ({ level: wanted, dryRun }) => async context => {
        await followContext(context)
        const { client, terminal: { interrupt: signal }, output } = context
        const { before, level } = await client.cluster.upgrade(onlyGiven({ level: wanted, dryRun, signal }))
        await output.result(
          { before, level, dryRun },
          level === before
            ? `the cluster already has level ${level}`
            : `${dryRun ? 'would raise' : 'raised'} the cluster from level ${before} to level ${level}`
        )
      }
    }),
    defineCommand('tickets', 'list active tickets', {
      example: '',
      run: () => async context => {
        await followContext(context)
        const tickets = await context.client.cluster.tickets({ signal: context.terminal.interrupt })
        await learnKeyNames(context)
        const table = makeTable(['key', 'uses left', 'expires', 'issued by'])
        for (const { key, uses, until, by } of tickets) {
          table.push([
            key,
            uses,
            until === Number.MAX_SAFE_INTEGER ? '' : formatTime(until),
            context.output.named(by ?? 'the join secret')
          ])
        }
        await context.output.result({ tickets }, tickets.length === 0 ? 'no active tickets' : table.toString())
      }
    }),
    defineCommand('withdraw <ticket>', 'withdraw a ticket, so that it admits no more nodes', {
      example: '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN',
      options: cli =>
        cli.positional('ticket', {
          type: 'string',
          demandOption: true,
          describe: 'the ticket, or its key as listed by cluster tickets'
        }),
      run: ({ ticket }) => async context => {
        await followContext(context)
        await context.client.cluster.withdraw(ticket, { signal: context.terminal.interrupt })
        await context.output.result({ withdrawn: true }, 'withdrew the ticket')
      }
    })
  ]
})

/** Creates the files of a cluster, and explains how to start its nodes. */
export async function clusterInit (options: ClusterInitArguments, terminal: Terminal, output: Output): Promise<void> {
  const layout = layoutOf(options)
  const folder = resolve(terminal.cwd, options.folder)
  const shown = (path: string): string => relative(terminal.cwd, path) === '' ? '.' : relative(terminal.cwd, path)
  const keyFile = shown(resolve(folder, OPERATOR_KEY_FILE))
  const { cluster: { cluster, nodes }, notes, json } = options.restore == null
    ? {
      cluster: await initCluster(folder, layout),
      notes: [
        `Only the key ${keyFile} has permissions. Use it with --key, and grant permissions to other keys.`,
        KEEP_RECOVERY_KEY
      ],
      json: {}
    }
    : await restored(folder, layout, options.restore, { terminal, keyFile })

  const table = makeTable(['node', 'address', 'zone', 'data directory'])
  for (const [index, { peerId, addresses, zone }] of nodes.entries()) {
    table.push([peerId, addresses.map(shortAddress).join('\n'), zone, shown(nodeFolder(folder, index))])
  }
  const isElsewhere = options.hosts != null
  output.note(...[
    `created a cluster of ${formatCount(nodes.length, 'node')} in ${folder}`,
    '',
    ...table.toString().split('\n'),
    '',
    ...notes,
    '',
    isElsewhere
      ? `Copy ${CLUSTER_FILE} to each host, and each node's data directory only to its own host, because it contains the node's private key. On each host, run:`
      : 'Start each node:',
    isElsewhere
      ? shell`catenary node --cluster ${CLUSTER_FILE} --data node-1`
      : shell`catenary node --cluster ${shown(resolve(folder, CLUSTER_FILE))} --data ${shown(nodeFolder(folder, 0))}`,
    ''
  ])
  await output.result({
    cluster,
    folder,
    nodes: nodes.map((node, index) => ({ ...node, data: nodeFolder(folder, index) })),
    ...json
  }, cluster)
}

/** Creates the files of a cluster that continues a backup, and returns what the user has to know. */
async function restored (
  folder: string,
  layout: NodeLayout,
  { backup, run: given, key, joinSecret, trustKeys }: RestoreArguments,
  { terminal: { cwd, interrupt: signal }, keyFile }: { readonly terminal: Terminal, readonly keyFile: string }
): Promise<{ readonly cluster: ClusterFile, readonly notes: string[], readonly json: object }> {
  const [{ restoreCluster }, { JoinSecret }, { keyOf }] = await Promise.all([
    import('../../features/backup/node/restore-cluster.js'),
    import('../../bootstrap/join-secret.js'),
    import('../options/files.js')
  ])
  const { cluster, recovery, run, moment, newest, former, hadArchive, isMigrated, levels } = await restoreCluster(
    folder,
    {
      ...layout,
      backup: resolveLocation(cwd, backup),
      run: given,
      recoveryKey: key == null ? 'new' : signerOf(await keyOf(key.file, cwd, key.flag)),
      joinKey: joinSecret == null ? undefined : (await JoinSecret.read(resolve(cwd, joinSecret))).key,
      trustKeys,
      signal
    }
  )
  const trustKeyOptions = (cluster.trustKeys ?? []).flatMap(peerId => ['--trust-key', peerId])
  const clusterFile = resolve(folder, CLUSTER_FILE)
  const restore = shell`catenary restore ${backup} --peer ${clusterFile} --key ${
    key?.file ?? keyFile
  } ${trustKeyOptions}`

  return {
    cluster,
    notes: [
      `It continues cluster ${cluster.cluster} with the catalog of run ${newest.run}. Later revocations and erasure requests are lost.`,
      `Its streams wait for run ${run}, which ${
        moment == null ? 'may lack records of any age' : `has everything from before ${moment.toISOString()}`
      }.`,
      ...newest.run === run || newest.lacks.length === 0 ? [] : [
        `Run ${newest.run} is newer, but lacks ${
          newest.lacks.join(', ')
        }. With --run ${newest.run}, you get later records of the other streams, but groups and pipelines may skip work.`
      ],
      `recovery ${describeRecovery(recovery)}`,
      ...isMigrated ? [MIGRATED] : [],
      ...levels.restored > levels.backedUp && !isMigrated
        ? [
          `This version runs no nodes at the backup's level ${levels.backedUp}, so the cluster has level ${levels.restored}.`
        ]
        : [],
      `${
        formatCount(former.length, 'former node')
      } will be named in erasure reports until you confirm with catenary node forget that the data there is deleted.`,
      'Also wipe the nodes and delete the backups that are newer than this backup, and run catenary node forget unlisted.',
      ...key == null
        ? [
          `The new key is in ${keyFile}. Only these nodes trust it, and clients that are given ${shell`${trustKeyOptions}`}.`,
          'Passwords and commands that are sent to these nodes are also valid in the original cluster.'
        ]
        : [],
      `When the nodes run, restore the streams: ${restore}`,
      ...hadArchive && isMigrated ? [ARCHIVE_NOT_MIGRATED] : [],
      ...hadArchive && !isMigrated
        ? [
          `The cluster had an archive. ${
            key == null ? 'Unless this is a drill, pass' : 'Pass'
          } its URL as --archive to the nodes and to that command${
            trustKeyOptions.length === 0 ? '' : ' with --take-over'
          }, so that the archived segments stay there.`
        ]
        : []
    ],
    json: {
      run,
      moment,
      newest,
      recovery: recoveryJson(recovery),
      former,
      hadArchive,
      isMigrated,
      trustKeys: cluster.trustKeys ?? []
    }
  }
}
