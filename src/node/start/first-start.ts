/**
 * The first start of nodes that create a cluster together without an operator's help: each is started with the same
 * options.
 */
import { readdir, readFile, stat } from 'node:fs/promises'
import { hostname } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { systemClock } from '../../base/clock.js'
import { withTimeout, pause } from '../../base/deadline.js'
import { CatenaryError, InvalidArgumentError, NotAdmittedError, WrongDirectoryError } from '../../base/errors.js'
import { abortSignal, callback, flag, listOf, Options, text } from '../../base/options.js'
import { dialable } from '../../bootstrap/addresses.js'
import { nextStep, waitingHints } from '../../bootstrap/founding.js'
import { JoinSecret } from '../../bootstrap/join-secret.js'
import { peer } from '../../client/validators.js'
import { makeTicket } from '../../client/admin/ticket.js'
import { formatCluster, listenAddresses, parseCluster } from '../../cluster/members.js'
import { ADDRESSES_MAX } from '../../cluster/state/members-state.js'
import { HttpEndpoint } from '../../observe/http.js'
import { HTTP_ADDRESS_LENGTH_MAX, parseHttpAddress } from '../../observe/http-address.js'
import { partLogger } from '../../observe/log.js'
import { BOOTSTRAP } from '../../protocols/bootstrap/calls.js'
import { dialCalls } from '../../protocols/wire/calls.js'
import { Libp2pNetwork } from '../../protocols/wire/network.js'
import { exists, writeFresh, writeInstead } from '../../base/files/fresh-file.js'
import { KEY_FILE, loadKey, loadOrMakeKey, peerIdOf } from '../../transport/keys.js'
import { createNodeHost } from '../../transport/node-host.js'
import { CATALOG_REPLICATION, CLUSTER_FILE, clusterOf, readClusterFile } from './cluster-file.js'
import { openFinder, serveStanding } from './first-peers.js'
import { describeFolder, joinCluster, PLACE_TABLE } from './join.js'
import { claimFolder } from './node-folder.js'
import { validatorsOf } from './option-kinds.js'
import { FIRST_PEERS_OPTIONS } from './options.js'
import { nodeName } from './validators.js'
import { LEVEL_MAX, checkSupported } from '../../base/level.js'
import type { Plan, FounderState, Step } from '../../bootstrap/founding.js'
import type { PeerFinder } from '../../bootstrap/peer-finder.js'
import type { ClusterFile, ClusterNode } from '../../cluster/members.js'
import type { Logger } from '../../base/log.js'
import type { OptionTable } from '../../base/options.js'
import type { LogSink } from '../../observe/log-lines.js'
import type { NodeStanding } from '../../protocols/bootstrap/calls.js'
import type { FirstPeersOptions } from './options.js'
import type { PlaceOptions } from './join.js'

/** name of the file in a data directory with the plan of the cluster that the node takes part in */
const PLAN_FILE = 'plan.json'
const ROUND_EVERY_MS = 1_000
/** time without progress after which the node logs the reason as an error, in ms */
const PATIENCE_MS = 15_000
const ASK_TIMEOUT_MS = 5_000

export interface FirstStartOptions extends PlaceOptions, FirstPeersOptions {
  /** name by which the founders know this node, and that it has in the cluster @default the machine's host name */
  readonly name?: string
  /** names of the nodes that create a cluster together @default none: join an existing cluster */
  readonly founders?: readonly string[]
  /** peer ids of the operators of a new cluster; required for founders, and the same for all */
  readonly operators?: readonly string[]
  /**
   * Accept a new data directory even if its disk may not be mounted: its parent is an empty directory, or the cluster
   * was founded with a node of this name @default false
   */
  readonly newDirectory?: boolean
  /** as for a node; while it waits, the node is alive and not ready @default none */
  readonly metrics?: string
  /** ends the wait */
  readonly signal?: AbortSignal
  readonly onLog?: LogSink
}

const FIRST_START = new Options(
  'startTogether',
  {
    ...PLACE_TABLE,
    ...validatorsOf(FIRST_PEERS_OPTIONS),
    joinSecret: FIRST_PEERS_OPTIONS.joinSecret.validator.needed,
    founders: listOf(nodeName).or([]),
    operators: listOf(peer).or([]),
    newDirectory: flag.or(false),
    metrics: text(HTTP_ADDRESS_LENGTH_MAX),
    signal: abortSignal,
    onLog: callback<LogSink>()
  } satisfies OptionTable<FirstStartOptions>
)

/** A node without a cluster, and its options. */
interface Newcomer extends Pick<FirstStartOptions, 'announce' | 'etcd' | 'sources' | 'signal'> {
  readonly folder: string
  readonly name: string
  readonly founders: readonly string[]
  readonly operators: readonly string[]
  readonly secret: JoinSecret
  /** with the addresses that it listens on */
  readonly node: ClusterNode
  readonly log: Logger
  /** description of the nodes that it waits for */
  readonly waiting: { for: string }
}

/**
 * Connects an empty data directory with a cluster: an existing one, or a new one that all founders create together.
 * Waits until the other nodes are reachable, and logs which ones are missing. A directory that belongs to a cluster
 * keeps it, and only the node's zone is updated.
 *
 * @throws {InvalidArgumentError} naming the option that is invalid or differs from the others'
 * @throws {WrongDirectoryError} if the directory is missing or empty because its disk may not be mounted
 * @throws the signal's reason
 */
export async function startTogether (folder: string, options: FirstStartOptions): Promise<ClusterFile> {
  const checked = FIRST_START.of(options)
  const { listen, announce, zone, sources, joinSecret, etcd, name = hostname(), founders, operators } = checked
  const { newDirectory, metrics, signal, onLog } = checked
  const file = join(folder, CLUSTER_FILE)
  if (await exists(file)) {
    return await inZone(folder, await readClusterFile(file), zone)
  }
  nodeName.check(name, 'startTogether: name')
  if (founders.includes(name) && operators.length === 0) {
    throw new InvalidArgumentError('startTogether: operators must contain at least one peer id')
  }

  const unmounted = newDirectory ? undefined : await findUnmounted(folder)
  if (unmounted != null) {
    throw new WrongDirectoryError(
      folder,
      `has no node, and ${unmounted} is an empty directory, as if its disk was not mounted yet. ${NEW_DIRECTORY_HINT}`
    )
  }

  const secret = await JoinSecret.read(joinSecret)
  const node = await describeFolder(folder, peerIdOf(await loadOrMakeKey(join(folder, KEY_FILE))), { listen, zone })
  const log = partLogger('first start', onLog)
  const waiting = { for: 'others' }
  // the node is alive as long as it waits, whatever the reason
  const endpoint = metrics == null
    ? undefined
    : new HttpEndpoint({
      ...parseHttpAddress(metrics),
      metrics: new (await import('../../observe/prometheus.js')).PrometheusMeter(),
      unready: () => [`it has no cluster yet, and waits for ${waiting.for}`],
      unstoppable: () => []
    })

  const newcomer = { folder, name, founders, operators, secret, node, announce, sources, etcd, signal, log, waiting }
  try {
    await endpoint?.start()
    for (;;) {
      const entered = await enterCluster(await findCluster(newcomer), newcomer, checked)
      if (entered != null) {
        return entered
      }
    }
  } finally {
    await endpoint?.stop()
  }
}

/**
 * Connects the data directory with a cluster, as one of its founders or by joining it. Returns undefined if the cluster
 * doesn't admit the node yet.
 */
async function enterCluster (
  cluster: ClusterFile,
  { folder, name, founders, secret, node, announce, signal, log, waiting }: Newcomer,
  { newDirectory, joinSecret, zone, onLog }: ReturnType<typeof FIRST_START.of>
): Promise<ClusterFile | undefined> {
  const file = join(folder, CLUSTER_FILE)
  const isMember = cluster.genesis.descriptor.settings.writers.includes(node.peerId)
  if (isMember) {
    await claimFolder(folder, cluster.cluster, node.peerId)
    await writeFresh(
      file,
      formatCluster({ ...cluster, nodes: [node, ...cluster.nodes.filter(({ peerId }) => peerId !== node.peerId)] }),
      0o644
    )
    return await readClusterFile(file)
  }

  if (!newDirectory && isFounder(cluster, founders, name)) {
    throw new WrongDirectoryError(
      folder,
      `has no node, and cluster ${cluster.cluster} began with one called ${name}: its disk may not be mounted. ${NEW_DIRECTORY_HINT}`
    )
  }

  const mismatch = secret.mismatch(cluster)
  if (mismatch != null) {
    throw new InvalidArgumentError(`${joinSecret}: ${mismatch}`)
  }

  try {
    waiting.for = `cluster ${cluster.cluster} to take it in`
    const addresses = cluster.nodes.flatMap(({ addresses }) => addresses)
    const { checkpoint, joinKey, trustKeys } = cluster
    return await joinCluster(folder, makeTicket(cluster.cluster, addresses, secret.seed, { checkpoint }).text, {
      joinKey,
      trustKeys,
      name,
      listen: listenAddresses(node),
      announce,
      zone,
      signal,
      onLog
    })
  } catch (err) {
    if (!(err instanceof CatenaryError && err.retryable)) {
      throw err
    }
    log('cluster %s does not take this node in yet: %s', cluster.cluster, err.message)
    return undefined
  }
}

const NEW_DIRECTORY_HINT = 'If the node is new, or its data is lost, start it with --new-directory'

/**
 * Returns the directory at which a disk may still have to be mounted: the parent of the node's directory, if it is
 * empty and no disk is mounted there.
 */
async function findUnmounted (folder: string): Promise<string | undefined> {
  const path = resolve(folder)
  try {
    const isEmpty = (await readdir(path)).length === 0
    return isEmpty && (await stat(path)).dev === (await stat(dirname(path))).dev ? path : undefined
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code !== 'ENOENT') {
      throw err
    }
    return await findUnmounted(dirname(path))
  }
}

/**
 * Returns true if a node of this name was among the founders of the cluster, which always has the expected number of
 * founders, and so the same ones. A restored cluster has lost its founders.
 */
function isFounder ({ genesis, joinKey }: ClusterFile, founders: readonly string[], name: string): boolean {
  return joinKey == null && founders.includes(name) && genesis.descriptor.settings.writers.length === founders.length
}

/** Updates the node's zone: it may run on another host than the last time. */
async function inZone (folder: string, cluster: ClusterFile, zone: string | undefined): Promise<ClusterFile> {
  const peerId = peerIdOf(await loadKey(join(folder, KEY_FILE)))
  if (zone == null || cluster.nodes.every(node => node.peerId !== peerId || node.zone === zone)) {
    return cluster
  }
  const moved = { ...cluster, nodes: cluster.nodes.map(node => node.peerId === peerId ? { ...node, zone } : node) }
  await writeInstead(join(folder, CLUSTER_FILE), formatCluster(moved), 0o644)

  return moved
}

/** Contacts the other nodes until there is a cluster: an existing one, or one that this node creates with them. */
async function findCluster (newcomer: Newcomer): Promise<ClusterFile> {
  const { folder, name, node, announce = [], secret, sources, etcd, log, waiting } = newcomer
  const { signal = new AbortController().signal } = newcomer
  const privateKey = await loadOrMakeKey(join(folder, KEY_FILE))
  const planFile = join(folder, PLAN_FILE)
  const saved = await exists(planFile) ? parseCluster(await readFile(planFile, 'utf8')) : undefined
  // a node that restarts with other operators discards its plan: no cluster could begin without it
  let plan = saved != null && hasOperators(saved, newcomer) ? saved : undefined
  const host = await createNodeHost(
    { privateKey, listen: listenAddresses(node), announce: announce.map(text => dialable(text)!), folder },
    {}
  )
  const standing = (): NodeStanding => ({
    ...node,
    name,
    zone: node.zone ?? '',
    addresses: host.addresses().slice(0, ADDRESSES_MAX),
    cluster: plan == null ? '' : formatCluster(plan),
    hasBegun: false,
    levelMax: LEVEL_MAX
  })
  const dialer = dialCalls(new Libp2pNetwork(host.libp2p), BOOTSTRAP)
  const refusals = new Map<string, string>()
  let complainAtMs = Infinity
  let finder: PeerFinder | undefined

  try {
    finder = await openFinder(host.libp2p, { sources, etcd }, log)
    await serveStanding(host.libp2p, log, secret.service(node.peerId, standing))
    await host.start()
    for (;;) {
      await finder.find(signal)
      const others = await askStandings(host.connected(), dialer, refusals, newcomer, signal)
      const next = nextStep(standingOf(standing()), others.map(standingOf), newcomer.founders)
      // no other founder could report an existing cluster to a single founder: it has to ask at least all known nodes
      // first
      const isAlone = newcomer.founders.length === 1 && (next.type === 'propose' || next.type === 'begin')
      const step: Step = isAlone && !finder.hasAsked ? { type: 'wait', for: ['an answer to where others are'] } : next

      if (step.type === 'begin') {
        log('all founders are here: cluster %s begins', step.plan.id)
        return plan!
      }
      if (step.type === 'join') {
        return joined(others)
      }
      if (step.type === 'wait') {
        const words = step.for.length === 0 ? 'a cluster to join' : step.for.join(', ')
        if (words !== waiting.for) {
          waiting.for = words
          complainAtMs = systemClock.nowMs() + PATIENCE_MS
          log('waits for %s', words)
        } else if (systemClock.nowMs() >= complainAtMs) {
          complainAtMs = Infinity
          const hints = waitingHints({
            founders: newcomer.founders,
            present: [name, ...others.map(other => other.name)],
            withOwnKey: [...finder.withOwnKey]
          })
          log.error('%s', [`has no cluster yet: still waits for ${words}`, ...hints].join('. '))
        }
        await pause(systemClock, ROUND_EVERY_MS, signal)
      } else {
        // save the plan before other nodes see it
        const cluster = step.type === 'propose'
          ? proposed(newcomer, [standing(), ...others], step.madeAfter)
          : parseCluster(
            others.find(({ cluster }) => cluster !== '' && parseCluster(cluster).cluster === step.plan.id)!.cluster
          )
        checkOperators(cluster, newcomer)
        await writeInstead(planFile, formatCluster(cluster), 0o644)
        plan = cluster
      }
    }
  } finally {
    await finder?.stop()
    await host.stop()
  }
}

/**
 * Returns the founding states of the peers that answer.
 *
 * @param refusals - the last error of each peer, so that an error isn't logged again in every round
 */
async function askStandings (
  peers: readonly string[],
  dialer: Parameters<JoinSecret['ask']>[0],
  refusals: Map<string, string>,
  { secret, node, log }: Newcomer,
  signal: AbortSignal
): Promise<NodeStanding[]> {
  const answers = await Promise.all(peers.map(async peerId => {
    try {
      return await withTimeout(
        systemClock,
        ASK_TIMEOUT_MS,
        signal,
        async signal => await secret.ask(dialer, node.peerId, { peerId, addresses: [] }, signal)
      )
    } catch (err) {
      signal.throwIfAborted()
      const { message } = err as Error
      if (refusals.get(peerId) !== message) {
        refusals.set(peerId, message)
        if (err instanceof NotAdmittedError) {
          log.error('%s is reachable, but has a different join secret', peerId)
        } else {
          log('could not get the founding state of %s: %s', peerId, message)
        }
      }
      return undefined
    }
  }))

  return answers.filter(answer => answer != null)
}

/** Creates a plan for a cluster of these founders, without any other nodes. */
function proposed (
  { founders, operators, secret }: Newcomer,
  present: readonly NodeStanding[],
  madeAfter: number
): ClusterFile {
  const nodes = founders.map(name => {
    const { peerId, incarnation, zone, addresses } = present.find(other => other.name === name)!

    return { peerId, incarnation, zone, addresses }
  })
  const level = Math.min(...present.filter(({ name }) => founders.includes(name)).map(({ levelMax }) => levelMax))
  checkSupported(level)

  return clusterOf(
    nodes,
    Math.max(systemClock.nowMicros(), madeAfter + 1),
    { operators: [...operators], open: false, joinKey: secret.key, names: founders, level },
    undefined,
    CATALOG_REPLICATION
  )
}

/** Returns the existing cluster, with its reachable nodes first. */
function joined (others: readonly NodeStanding[]): ClusterFile {
  const members = others.filter(({ hasBegun }) => hasBegun)
  const cluster = parseCluster(members[0]!.cluster)
  const here = members.map(({ peerId, incarnation, zone, addresses }) => ({ peerId, incarnation, zone, addresses }))

  return {
    ...cluster,
    isJoined: true,
    nodes: [...here, ...cluster.nodes.filter(({ peerId }) => !here.some(member => member.peerId === peerId))]
  }
}

function hasOperators ({ genesis: { founding } }: ClusterFile, { operators }: Pick<Newcomer, 'operators'>): boolean {
  return [...founding?.operators ?? []].sort().join() === [...operators].sort().join()
}

function checkOperators (cluster: ClusterFile, newcomer: Newcomer): void {
  if (!hasOperators(cluster, newcomer)) {
    const { founding, creator } = cluster.genesis
    throw new InvalidArgumentError(
      `The founders were started with different operators: ${creator} has ${
        founding?.operators.join(', ')
      }, this node ${newcomer.operators.join(', ')}`
    )
  }
}

function standingOf ({ name, peerId, incarnation, cluster, hasBegun }: NodeStanding): FounderState {
  return {
    name,
    folder: `${peerId} ${incarnation}`,
    hasBegun,
    plan: cluster === '' ? undefined : planOf(parseCluster(cluster))
  }
}

function planOf ({ cluster, genesis, nodes }: ClusterFile): Plan {
  return {
    id: cluster,
    madeAt: genesis.createdAt,
    folders: new Set(nodes.map(({ peerId, incarnation }) => `${peerId} ${incarnation}`))
  }
}
