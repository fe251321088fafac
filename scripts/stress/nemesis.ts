/**
 * `npm run nemesis`: a testnet of five nodes, with faults injected under load; then everything that was acknowledged is
 * looked for.
 */
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { existsSync } from 'node:fs'
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { nodeFolder } from '../../src/node/start/cluster-file.js'
import { Network } from './nemesis/network.js'
import { buildShareMembers } from './nemesis/share-members.js'
import { SmallDisk } from './nemesis/small-disk.js'
import { SCENARIOS } from './nemesis/inside-options.js'
import { scriptArguments } from '../script-arguments.js'
import type { InsideOptions, Scenario } from './nemesis/inside-options.js'

/** what runs among the clients, and which programs of the machine its network needs; on loopback without a list */
const INSIDE: Readonly<Record<Scenario, { readonly program: string, readonly needs?: readonly string[] }>> = {
  faults: { program: 'nemesis/inside.js', needs: ['nft'] },
  groups: { program: 'nemesis/inside.js', needs: ['nft'] },
  bank: { program: 'nemesis/inside.js', needs: ['nft'] },
  share: { program: 'nemesis/inside.js', needs: ['nft'] },
  churn: { program: 'nemesis/churn.js' },
  growth: { program: 'nemesis/churn.js' },
  pods: { program: 'nemesis/pods.js', needs: ['dnsmasq', 'unshare'] },
  kafka: { program: 'nemesis/kafka.js' },
  cells: { program: 'nemesis/cells.js' },
  resize: { program: 'nemesis/cells.js' }
}
const NODES = 5
/** a run that overruns its planned time by this much counts as hanging */
const GRACE_MS = 12 * 60_000
const STOP_TIMEOUT_MS = 30_000
/** the nodes' debug log, which is kept if a run fails. Pods get this setting on their command line */
const NODES_LOG = 'catenary:node,catenary:members,catenary:*:error'

const args = scriptArguments('Injects faults into real nodes, and checks the results.', cli =>
  cli
    .option('minutes', { ...numberOption({ min: 0.001, max: 100_000 }, 'How long to inject faults'), default: 5 })
    .option('scenario', {
      choices: SCENARIOS,
      default: 'faults' as const,
      describe:
        'faults: faults of five nodes, with Kafka producers, transactions, HTTP clients, chats and commands; groups: also of the members of a group and pipelines; bank: also of clients with transactions; share: also of share consumers in Java, Go and Python; churn: nodes join, drain, leave, are lost and replaced; growth: one node becomes five, and those three, however long that takes; pods: what Kubernetes does to them; kafka: Kafka clients while nodes are killed and stalled; cells: nodes with 2, 3 and 4 cells are killed, and single cells too; resize: from 1 to 4 to 2 cells, however long that takes'
    })
    .option(
      'seed',
      numberOption({ min: 0, max: Number.MAX_SAFE_INTEGER, whole: true }, 'Chooses the faults; by chance if not given')
    )
    .option('faults', {
      type: 'string',
      array: true,
      default: [],
      describe: 'Only faults whose kind begins so, such as kill or partition; can be repeated'
    })
    .option('streams', {
      ...numberOption(
        { min: 0, max: 10_000, whole: true },
        'Further streams with one slow writer each, for faults, groups, bank and share'
      ),
      default: 0
    })
    .option('keep-going', {
      type: 'boolean',
      default: false,
      describe: 'Continue after the first anomaly, for faults, groups, bank and share'
    })
    .option('loopback', {
      type: 'boolean',
      default: false,
      describe: 'No network namespaces, even where there could be'
    })
    .option('json', { type: 'boolean', default: false, describe: 'The report as one line of JSON' }))

process.exitCode = await nemesis()

async function nemesis (): Promise<number> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-nemesis-'))
  const { needs } = INSIDE[args.scenario]
  const whyLoopback = args.loopback
    ? 'as asked'
    : needs == null
    ? 'for nodes that come and go'
    : await Network.whyNot(needs)
  const network = whyLoopback == null ? Network.of(process.pid, NODES) : undefined
  if (network == null && needs?.includes('nft') === true) {
    process.stderr.write(`no network namespaces, so no partitions, no loss and no full disk: ${whyLoopback}\n`)
  }
  if (network == null && args.scenario === 'pods') {
    process.stderr.write(`pods need networks of their own, and there are none: ${whyLoopback}\n`)
    return 2
  }

  let code = 1
  const interrupt = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      interrupt.abort()
    })
  }
  try {
    if (args.scenario === 'share') {
      buildShareMembers(folder)
    }
    await network?.make()
    const { minutes, json, keepGoing, faults, scenario, streams } = args
    const inside: InsideOptions = {
      scenario,
      minutes,
      streams,
      json,
      keepGoing,
      kinds: faults,
      seed: args.seed ?? randomInt(2 ** 31),
      folder,
      pid: network == null ? undefined : process.pid,
      whyLoopback
    }
    process.stderr.write(`seed ${inside.seed}, in ${folder}\n`)
    code = interrupt.signal.aborted ? 1 : await runInside(inside, await commandOf(inside, network), interrupt.signal)
  } finally {
    await endProcesses(folder)
    await network?.remove()
    await settleFolder(folder, code === 0)
  }
  if (code !== 0) {
    process.stderr.write(`what happened is in ${folder}\n`)
  }

  return code
}

/** What starts the process inside; pods and their clients have a name server of their own. */
async function commandOf ({ scenario, folder }: InsideOptions, network: Network | undefined): Promise<string[]> {
  const command = network?.command(NODES) ?? []
  if (scenario !== 'pods' || network == null) {
    return command
  }
  const file = join(folder, 'resolv.conf')
  await writeFile(file, `nameserver ${network.clients}\n`)

  return [...command, 'unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', file]
}

async function runInside (options: InsideOptions, command: readonly string[], signal: AbortSignal): Promise<number> {
  const [program, ...before] = [
    ...command,
    process.execPath,
    fileURLToPath(new URL(INSIDE[options.scenario].program, import.meta.url))
  ]
  const child = spawn(program, [...before, JSON.stringify(options)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    detached: true,
    env: { ...options.scenario === 'pods' ? {} : { DEBUG: NODES_LOG }, ...process.env }
  })
  let killing: NodeJS.Timeout | undefined
  const stop = (): void => {
    child.kill('SIGTERM')
    killing ??= setTimeout(() => {
      child.kill('SIGKILL')
    }, STOP_TIMEOUT_MS)
  }
  const hanging = setTimeout(stop, options.minutes * 60_000 + GRACE_MS)
  signal.addEventListener('abort', stop, { once: true })

  try {
    return await new Promise<number>((resolve, reject) => {
      child.once('error', reject)
      child.once('exit', code => {
        resolve(code ?? 1)
      })
    })
  } finally {
    clearTimeout(hanging)
    clearTimeout(killing)
  }
}

/** Ends what was started for this run and is still there: only its processes name its folder. */
async function endProcesses (folder: string): Promise<void> {
  for (const name of await readdir('/proc')) {
    if (/^\d+$/.test(name) && Number(name) !== process.pid && (await commandLineOf(name)).includes(folder)) {
      endProcess(Number(name))
    }
  }
}

function endProcess (pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (err) {
    // it may have ended just now
    if ((err as NodeJS.ErrnoException).code !== 'ESRCH') {
      throw err
    }
  }
}

/** Empty for one that has just ended. */
async function commandLineOf (pid: string): Promise<string> {
  try {
    return await readFile(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}

/** Keeps what a failed run leaves, also what is in memory. */
async function settleFolder (folder: string, isFine: boolean): Promise<void> {
  const small = nodeFolder(join(folder, 'testnet'), NODES - 1)
  // some scenarios have fewer nodes
  if (!isFine && existsSync(small)) {
    await cp(small, `${small}.kept`, { recursive: true }).catch((err: unknown) => {
      process.stderr.write(`${small} is not kept: ${(err as Error).message}\n`)
    })
  }
  await SmallDisk.unmount(small)
  if (isFine) {
    await rm(folder, { recursive: true, force: true })
  }
}
