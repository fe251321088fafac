/**
 * Finds a cluster's nodes, and the key to connect with, for the command line and for `connect` without `peers`: in what
 * is given, in the environment, in the context in use, and in a testnet of the working directory.
 */
import { access, constants } from 'node:fs/promises'
import { isIP } from 'node:net'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { multiaddr } from '@multiformats/multiaddr'
import { InvalidArgumentError } from '../base/errors.js'
import { systemClock } from '../base/clock.js'
import { isPeerId } from '../chain/index.js'
import { OPERATOR_KEY_FILE } from '../transport/keys.js'
import { readText } from '../base/files/read-text.js'
import type { CatalogPlace } from './surface.js'

/** name of the file that lists the addresses of a testnet's nodes */
export const TESTNET_FILE = 'testnet.json'
/** directory of a testnet, unless another one is named */
export const TESTNET_FOLDER = 'testnet'
/** how long a testnet that is starting is waited for, in ms, and how often its file is read meanwhile */
const TESTNET_START_MS = 30_000
const TESTNET_LOOK_MS = 100
const HOST_AND_PORT = /^(?:\[([^\]]+)\]|([^:/\s]+)):(\d{1,5})$/

/** The process that looks for a cluster. */
export interface Surroundings {
  readonly env: Readonly<Record<string, string | undefined>>
  /** working directory */
  readonly cwd: string
}

/** Where to connect, and with which key, as far as that is given. */
export interface ClusterChoice {
  readonly peer?: readonly string[]
  /** directory of a testnet */
  readonly testnet?: string
  /** file of a private key */
  readonly key?: string
  /** name of a context */
  readonly context?: string
}

export interface Context {
  /** addresses of nodes */
  readonly peers: readonly string[]
  /** file of the private key */
  readonly key?: string
  /** how far its catalog was followed; undefined until its nodes were changed from here */
  readonly catalog?: CatalogPlace
}

export interface Contexts {
  /** name of the context that is used unless another one is named */
  readonly used?: string
  readonly contexts: Readonly<Record<string, Context>>
}

export interface FoundCluster {
  readonly peers: readonly string[]
  readonly keyFile: string | undefined
  readonly credential: string | undefined
  readonly catalog: CatalogPlace | undefined
}

/**
 * All that `connect` needs.
 *
 * @throws {InvalidArgumentError} naming the places that were searched, if none names a cluster
 */
export async function findCluster (choice: ClusterChoice, surroundings: Surroundings): Promise<FoundCluster> {
  const chosen = await inContext(choice, surroundings)

  return {
    peers: await findPeers(chosen, surroundings),
    keyFile: await findKey(chosen, surroundings),
    credential: surroundings.env.CATENARY_CREDENTIAL || undefined,
    catalog: chosen.catalog
  }
}

/**
 * Addresses of nodes: those given, or of the testnet named, or of `CATENARY_PEERS`, or of a testnet in the working
 * directory.
 *
 * @param option - the option that gives them, for errors
 * @throws {InvalidArgumentError} if there are none
 */
export async function findPeers (
  choice: ClusterChoice,
  { env, cwd }: Surroundings,
  option = '--peer'
): Promise<string[]> {
  if (choice.peer != null && choice.peer.length > 0) {
    return await parseAddresses(choice.peer, option, cwd)
  }
  if (choice.testnet != null) {
    const folder = resolve(cwd, choice.testnet)
    const peers = await peersOfTestnet(folder)
    if (peers == null) {
      throw new InvalidArgumentError(`no testnet is running in ${folder}: ${TESTNET_FILE} does not exist`)
    }
    return peers
  }

  const fromEnvironment = await parseAddresses([env.CATENARY_PEERS ?? ''], 'CATENARY_PEERS', cwd)
  if (fromEnvironment.length > 0) {
    return fromEnvironment
  }

  const folder = resolve(cwd, TESTNET_FOLDER)
  const peers = await peersOfTestnet(folder)
  if (peers == null) {
    throw new InvalidArgumentError(
      `no cluster found: CATENARY_PEERS is not set, ${
        contextsFile(env)
      } has no context in use, and no testnet is running in ${folder}. Give the address of a node as HOST:PORT`
    )
  }

  return peers
}

/**
 * The file of the key to connect with: the one given, or of `CATENARY_KEY`; the operator's of the testnet that is
 * found; the user's own, if `key new` made it. Undefined for a fresh one.
 */
export async function findKey (choice: ClusterChoice, { env, cwd }: Surroundings): Promise<string | undefined> {
  const given = choice.key ?? (env.CATENARY_KEY || undefined)
  if (given != null) {
    return given
  }

  const isOfTestnet = choice.testnet != null || ((choice.peer ?? []).length === 0 && (env.CATENARY_PEERS ?? '') === '')

  return (isOfTestnet ? await operatorKeyOf(choice.testnet, cwd) : undefined) ?? await readable(ownKeyFile(env))
}

/** The file of the key that may do everything with a testnet; undefined if this process can't read it. */
export async function operatorKeyOf (testnet: string | undefined, cwd: string): Promise<string | undefined> {
  return await readable(join(resolve(cwd, testnet ?? TESTNET_FOLDER), OPERATOR_KEY_FILE))
}

/** The directory of a user's own files. An empty variable counts as unset. */
export function configFolder (env: Surroundings['env']): string {
  return join(env.XDG_CONFIG_HOME || join(env.HOME || homedir(), '.config'), 'catenary')
}

/** Where a user's key is, unless another file is given. */
export function ownKeyFile (env: Surroundings['env']): string {
  return env.CATENARY_KEY || join(configFolder(env), 'key')
}

export function contextsFile (env: Surroundings['env']): string {
  return join(configFolder(env), 'contexts.json')
}

/**
 * Completes the choice from a context: the one named by `--context` or `CATENARY_CONTEXT`, or the one in use, unless
 * the choice or the environment names nodes.
 *
 * @throws {InvalidArgumentError} if there is none of this name
 */
export async function inContext<T extends ClusterChoice> (
  choice: T,
  { env }: Pick<Surroundings, 'env'>
): Promise<T & { readonly catalog?: CatalogPlace }> {
  const asked = choice.context ?? (env.CATENARY_CONTEXT || undefined)
  const isGiven = (choice.peer ?? []).length > 0 || choice.testnet != null
  if (choice.context != null && isGiven) {
    throw new InvalidArgumentError("--context can't be combined with --peer or --testnet")
  }
  if (isGiven || (asked == null && (env.CATENARY_PEERS ?? '') !== '')) {
    return choice
  }

  const { used, contexts } = await readContexts(env)
  const name = asked ?? used
  if (name == null) {
    return choice
  }
  const context = contexts[name]
  if (context == null) {
    throw new InvalidArgumentError(noContext(name, contexts))
  }

  return {
    ...choice,
    context: name,
    peer: context.peers,
    key: choice.key ?? (env.CATENARY_KEY || undefined) ?? context.key,
    catalog: context.catalog
  }
}

export function noContext (name: string, contexts: Contexts['contexts']): string {
  const names = Object.keys(contexts)

  return `context ${name} does not exist${
    names.length === 0 ? '. To create it: catenary context add' : `: expected ${names.join(', ')}`
  }`
}

export async function readContexts (env: Surroundings['env']): Promise<Contexts> {
  const path = contextsFile(env)
  const text = await textOf(path)
  if (text == null) {
    return { contexts: {} }
  }

  try {
    const { used, contexts } = JSON.parse(text) as Contexts
    if (Object.values(contexts).some(({ peers }) => !Array.isArray(peers))) {
      throw new InvalidArgumentError('a context has no list of peers')
    }
    return { used, contexts }
  } catch (err) {
    throw new InvalidArgumentError(`invalid contexts file ${path}: ${(err as Error).message}`, { cause: err })
  }
}

/**
 * Addresses as users write them, as multiaddrs: `HOST:PORT`, which has no peer id; multiaddrs; and files such as
 * `cluster.json`, for the nodes that they list. A text may have several, separated by commas.
 *
 * @param from - where they are from, for errors
 * @throws {InvalidArgumentError} naming what is wrong
 */
export async function parseAddresses (texts: readonly string[], from: string, cwd: string): Promise<string[]> {
  const given = texts.flatMap(text => text.split(',')).map(text => text.trim()).filter(text => text !== '')

  return (await Promise.all(
    given.map(async text => text.endsWith('.json') ? await peersOfFile(resolve(cwd, text)) : [parseAddress(text, from)])
  )).flat()
}

/** Returns true if the address contains a peer id. */
export function hasPeerId (address: string): boolean {
  return multiaddr(address).getComponents().at(-1)?.name === 'p2p'
}

function parseAddress (text: string, from: string): string {
  const [, ip6, host = ip6, port] = HOST_AND_PORT.exec(text) ?? []
  try {
    const address = host == null ? text : `/${{ 0: 'dns', 4: 'ip4', 6: 'ip6' }[isIP(host)]}/${host}/tcp/${port}`
    const components = multiaddr(address).getComponents()
    const last = components.at(-1)
    if (last?.name === 'p2p' ? isPeerId(last.value ?? '') : components.length > 1) {
      return address
    }
  } catch {
    // not an address at all
  }

  throw new InvalidArgumentError(
    `${from}: invalid address ${text}: expected HOST:PORT, a multiaddr or a cluster.json file`
  )
}

async function peersOfTestnet (folder: string): Promise<string[] | undefined> {
  const path = join(folder, TESTNET_FILE)
  for (const untilMs = systemClock.nowMs() + TESTNET_START_MS;;) {
    const text = await textOf(path)
    if (text == null) {
      return undefined
    }
    const peers = nodesIn(text, path)
    if (peers.length > 0) {
      return peers
    }
    if (systemClock.nowMs() >= untilMs) {
      throw new InvalidArgumentError(`the testnet in ${folder} did not start within ${TESTNET_START_MS / 1000} s`)
    }
    await systemClock.delay(TESTNET_LOOK_MS)
  }
}

async function peersOfFile (path: string): Promise<string[]> {
  const text = await textOf(path)
  if (text == null) {
    throw new InvalidArgumentError(`${path} does not exist`)
  }
  const peers = nodesIn(text, path)
  if (peers.length === 0) {
    throw new InvalidArgumentError(`${path} contains no node addresses`)
  }

  return peers
}

/** What a cluster's file and a testnet's have in common. */
function nodesIn (text: string, path: string): string[] {
  try {
    const { nodes } = JSON.parse(text) as {
      readonly nodes: ReadonlyArray<{ readonly peerId: string, readonly addresses: readonly string[] }>
    }
    return nodes.flatMap(({ peerId, addresses }) =>
      addresses.map(address => withPeerId(parseAddress(address, path), peerId))
    )
  } catch (err) {
    throw err instanceof InvalidArgumentError
      ? err
      : new InvalidArgumentError(`${path} does not contain a list of nodes: ${(err as Error).message}`, { cause: err })
  }
}

export function withPeerId (address: string, peerId: string): string {
  return hasPeerId(address) ? address : `${address}/p2p/${peerId}`
}

/** Undefined if there is no such file. */
async function textOf (path: string): Promise<string | undefined> {
  try {
    return await readText(path)
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code === 'ENOENT') {
      return undefined
    }
    throw err
  }
}

/** Undefined for a file that this process can't read, such as another user's key. */
async function readable (file: string): Promise<string | undefined> {
  return await access(file, constants.R_OK).then(() => file, () => undefined)
}
