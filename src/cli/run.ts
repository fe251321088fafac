import { CatenaryError, HistoryMismatchError, NotAllowedError } from '../base/errors.js'
import { introduceNodes } from './introduce-nodes.js'
import { asksForJsonLog, jsonLogTo } from './output/json-log.js'
import { commandTree, parse } from './parse.js'
import { exitCodeOf, Output } from './output/terminal.js'
import { orUsageError, UsageError } from './syntax/usage-error.js'
import { formatCount } from '../base/format-count.js'
import { learnKeyNames } from './options/key-arguments.js'
import { shell } from '../base/shell.js'
import type { Client } from '../api/surface.js'
import type { Backend } from './backend.js'
import type { ClusterContext, Command, CommonOptions } from './command.js'
import type { Terminal } from './output/terminal.js'

/** Runs one command line. Resolves with the exit code: 0 success, 1 failure, 2 invalid usage. */
export async function run (args: readonly string[], terminal: Terminal, backend: Backend): Promise<number> {
  // before the arguments are parsed, it is only known whether they contain --json
  const log = asksForJsonLog(args, terminal.env) ? jsonLogTo(terminal.stderr) : undefined
  let output = new Output(terminal, args.includes('--json'), log)

  try {
    const { command, options } = await parse(args, terminal.env)
    output = new Output(terminal, options.json, log)
    await execute(command, options, terminal, output, backend)
    return 0
  } catch (err) {
    output.error(err)
    return exitCodeOf(err)
  }
}

async function execute (
  command: Command,
  options: CommonOptions,
  terminal: Terminal,
  output: Output,
  backend: Backend
): Promise<void> {
  const local = { options, terminal, output, backend, commandTree }
  if (command.needs == null) {
    await command.run(local)
    return
  }

  const { findCluster, findKey, findPeers, inContext } = await import('../api/find-cluster.js')
  const where = await orUsageError(inContext(options, terminal))
  const { peers, keyFile, credential, catalog } = await orUsageError(findCluster(options, terminal))
  const { isBulk, isBackground, withoutKey } = command.needs
  if (keyFile == null && withoutKey != null) {
    throw new UsageError(withoutKey)
  }
  const { timeoutMs } = options
  const withClient = async (connecting: Promise<Client>, work: (client: Client) => Promise<void>): Promise<void> => {
    const client = await connecting
    const stopReporting = reportTroubles(client, output)
    try {
      await work(client)
    } finally {
      stopReporting()
      await client.close()
    }
  }
  const withOther: ClusterContext['withOther'] = async (peers, option, work) => {
    if (peers == null) {
      await work(undefined)
    } else {
      // without the credential, which is only valid in the first cluster
      await withClient(
        backend.connect(
          await orUsageError(findPeers({ peer: [peers] }, terminal, option)),
          await findKey(where, terminal),
          { timeoutMs: options.timeoutMs, zone: options.zone }
        ),
        work
      )
    }
  }

  const connecting = backend.connect(peers, keyFile, {
    timeoutMs,
    zone: options.zone,
    trust: options.trust,
    trustKeys: options.trustKey,
    catalog,
    credential,
    isBulk,
    isBackground
  })
  await withClient(connecting, async client => {
    output.nameOf = peerId => client.cluster.nameOf(peerId) ?? output.keyNames.get(peerId)
    try {
      await command.run({ ...local, options: where, client, keyFile, withOther })
      if (where.context != null) {
        await (await import('./contexts.js')).noteNodes(client, where.context, terminal).catch(
          () => {/* the command itself has succeeded */}
        )
      }
    } catch (err) {
      await explainFailure(err, { client, options: where, keyFile, terminal, output })
      throw err
    }
  })
}

/** Prepares the report of a failed command: learns the nodes' names, and prints advice for some errors. */
async function explainFailure (
  err: unknown,
  { client, options: where, keyFile, terminal, output }: Omit<ClusterContext, 'backend' | 'commandTree' | 'withOther'>
): Promise<void> {
  if (err instanceof CatenaryError && err.retryable) {
    await introduceNodes(client, output)
  }
  if (err instanceof HistoryMismatchError && where.context != null) {
    const connectionOptions = [
      ...where.key == null ? [] : ['--key', where.key],
      ...(where.peer ?? []).flatMap(peer => ['--peer', peer])
    ]
    output.note(
      `context ${where.context} knows a newer state of its cluster than the nodes. If the cluster was restored from a backup, create the context again: ${shell`catenary context add ${where.context} ${connectionOptions}`}`
    )
  }
  if (keyFile != null && err instanceof NotAllowedError) {
    await learnKeyNames({ client, terminal, output })
  }
  if (keyFile == null && err instanceof NotAllowedError) {
    output.note('without a key each command runs as a new identity. Use --key, or create one: catenary key new')
  }
}

/** how long a command runs before failing nodes are reported, and how often they are checked then */
const PATIENCE_MS = 2000
const LOOK_MS = 250

/**
 * Reports when half of the nodes or more fail, with the reasons, and when they respond again; also a stream that isn't
 * restored yet. Call the returned function to stop it.
 */
function reportTroubles (client: Client, output: Output): () => void {
  let isReported = false
  const { nodeHealth } = client.context.metadata
  /** undefined until the first look: an answer from before it may be outdated */
  let isAwaited: boolean | undefined
  const look = (): void => {
    if (isAwaited === false && nodeHealth.notRestored != null) {
      output.note(`still trying. ${nodeHealth.notRestored.message}`)
      isAwaited = true
    }
    isAwaited ??= false
    nodeHealth.notRestored = undefined
    const { peers } = client
    // after a restore, seals also name nodes that no longer exist
    const troubles = new Map([...client.troubles].filter(([id]) => peers.some(({ peerId }) => peerId === id)))
    const isInTrouble = troubles.size > 0 && troubles.size * 2 >= peers.length
    if (isInTrouble && !isReported) {
      output.note(
        `still trying, but ${troubles.size} of ${formatCount(peers.length, 'node process', 'node processes')} ${
          troubles.size === 1 ? 'does' : 'do'
        } not respond: ${[...troubles.values()].map(({ message }) => message).join('; ')}`
      )
    } else if (!isInTrouble && isReported) {
      output.note('the cluster responds again')
    }
    isReported = isInTrouble
    timer = setTimeout(look, LOOK_MS)
  }
  let timer = setTimeout(look, PATIENCE_MS)

  return () => {
    clearTimeout(timer)
  }
}
