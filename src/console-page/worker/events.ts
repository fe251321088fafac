/** Reads what has happened in the cluster: the catalog's commands, verified, and the log lines of nodes. */
import { ALL } from '../../access/rules.js'
import { inheritedState } from '../../cluster/catalog-snapshot.js'
import { applyBlock, applySeal, decodeState, foundCatalog, partOf } from '../../cluster/state/catalog-state.js'
import { ERASURE_DELAY_MS, erasures } from '../../cluster/state/erasures.js'
import { streams } from '../../cluster/state/streams.js'
import {
  decodeGenesis,
  hashToId,
  groupOfStream,
  parentOf,
  pipelineOfStream,
  kindOf,
  readCommand,
  streamIdOf
} from '../../chain/index.js'
import { GROUP_STREAMS } from '../../features/kafka/group-streams.js'
import { counted, duration, heights } from '../view/format.js'
import { batchesOf, markOf, rethrowUnlessUnconfirmed } from './confirmed-or-linked.js'
import { keyNames } from '../../cluster/state/key-names.js'
import { decodeRuns } from '../../chain/run-codec.js'
import { isFormerCatalog } from '../../former/cluster/former-catalog.js'
import type { CatalogCommand, AnyCatalogChange, Genesis } from '../../chain/index.js'
import type { Client } from '../../api/client.js'
import type { NodeConnector } from '../../client/ports.js'
import type { ReadBatch } from '../../client/read/survivor-batch.js'
import type { Partition } from '../../client/partition.js'
import type { CatalogState } from '../../cluster/state/catalog-state.js'
import type { Erasure } from '../../cluster/state/erasures.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { EventRow } from '../messages.js'
import type { NodePool } from './node-pool.js'

/** number of events that are shown, of each kind */
const EVENTS_MAX = 300
/** a larger catalog is read from a snapshot of its state, not from its genesis */
const CATALOG_BYTES_MAX = 16 * 1024 * 1024
/** a stream's id in a line of a log */
const ID = /\bb[a-z2-7]{52}\b/g

interface Sources {
  readonly client: Client
  readonly connector: NodeConnector
  readonly pool: NodePool
  readonly cluster: string
}

/** The catalog as far as it was read. */
interface ReadCatalog {
  readonly stream: Partition
  readonly state: CatalogState
  /** the oldest first */
  events: EventRow[]
  /** height after the last block of any kind that was read */
  asOf: number
  /** false if the state contains blocks on the word of one node */
  isConfirmed: boolean
}

/** The commands of the catalog that took effect. Keeps what it has read while the user opens other pages. */
export class CatalogEvents {
  readonly #sources: Sources
  /** of streams, by id */
  readonly #names = new Map<string, string>()
  #catalog: ReadCatalog | undefined
  readonly #bytesMax: number
  /** the height from which the catalog was read */
  from = 0

  constructor (sources: Sources, bytesMax = CATALOG_BYTES_MAX) {
    this.#bytesMax = bytesMax
    this.#sources = sources
  }

  /**
   * Returns the newest commands, the newest first. Asks no node unless the catalog has grown.
   *
   * @param end - of the catalog, as the nodes report it
   * @throws {NotAllowedError} without the right to observe the cluster
   */
  async read (end: number, signal: AbortSignal): Promise<readonly EventRow[]> {
    if (this.#catalog?.isConfirmed === false && await hasMajority(this.#catalog.stream, signal)) {
      this.#catalog = undefined // the node may have lied, so its blocks are read again
    }
    const opened = this.#catalog ?? await this.#open(signal)
    this.#catalog ??= opened // A concurrent call may have opened it first.
    const catalog = this.#catalog
    if (end > catalog.asOf) {
      for await (const batch of batchesOf(catalog.stream, { from: catalog.state.end, signal })) {
        await this.#apply(batch, catalog)
        catalog.asOf = batch.to
      }
    }

    return catalog.events.toReversed()
  }

  /** Returns the names of keys, as far as the catalog was read and a majority has confirmed it. */
  keyNames (): Array<[peerId: string, name: string]> {
    const keys = this.#catalog?.isConfirmed === true ? partOf(this.#catalog.state, keyNames).values() : []

    return [...keys].map(({ peer, name }) => [peer, name])
  }

  /** Returns the names of the streams with an erasure of the last 24 hours that only an admin may request. */
  unusuallyErased (nowMicros: number): string[] {
    const all = this.#catalog == null ? [] : [...partOf(this.#catalog.state, erasures).all.values()]
    const unusual = all.filter(({ needsAdmin, requestedAt }) =>
      needsAdmin && requestedAt >= nowMicros - ERASURE_DELAY_MS * 1000
    )

    return [...new Set(unusual.map(({ stream }) => this.#names.get(stream) ?? stream))]
  }

  async #open (signal: AbortSignal): Promise<ReadCatalog> {
    const { client, cluster } = this.#sources
    const stream = await client.openPartition(cluster, { signal })
    const state = await this.#snapshot(stream, signal) ?? foundCatalog(stream.genesis!)
    this.from = state.end
    partOf(state, streams).byId.forEach(({ name }, id) => this.#names.set(id, name))

    return { stream, state, events: [], asOf: 0, isConfirmed: true }
  }

  /**
   * Returns the state of a large catalog at the start of its newest segment, if most nodes of that segment agree on it.
   */
  async #snapshot (stream: Partition, signal: AbortSignal): Promise<CatalogState | undefined> {
    const { client, connector, pool } = this.#sources
    const { number, shards } = await stream.provenDescriptor(signal)
    if (number * stream.settings.segmentBytes < this.#bytesMax) {
      return undefined
    }
    const bytes = await inheritedState(shards.map(({ peerId }) => peerId), async (peerId, from) => {
      const peer = client.peers.find(peer => peer.peerId === peerId) ?? { peerId, addresses: [] }
      return await pool.ask(peerId, signal, async signal => await connector.catalogSnapshot(peer, { from }, signal))
    }, () => {/* the page shows which nodes don't answer */})
    signal.throwIfAborted()

    return bytes == null ? undefined : decodeState(bytes)
  }

  async #apply (batch: ReadBatch, catalog: ReadCatalog): Promise<void> {
    const { cluster, connector } = this.#sources
    const { state } = catalog
    catalog.isConfirmed &&= markOf(batch) === 'verified'
    const mark = catalog.isConfirmed ? 'verified' : 'linked'
    for (const { height, timestamp, data } of batch.records()) {
      // what isn't a valid command has no effect
      const command = await readCommand(data, cluster, connector.verify, isFormerCatalog(state)).catch(() => undefined)
      // the read for the previous page may have got further in the meantime
      if (height >= state.end && applyBlock(state, { height, timestamp, command }) == null && command != null) {
        const { erasureRequested, erasureCanceled } = command.change
        const erasure = erasureRequested == null && erasureCanceled == null
          ? undefined
          : partOf(state, erasures).all.get(erasureCanceled?.erasure ?? height)
        const event = erasure == null ? eventOf(command, this.#names) : erasureEventOf(command, erasure, this.#names)
        if (event != null) {
          catalog.events.push({ ...event, key: `${height}`, timestamp, kind: 'command', mark })
        }
      }
    }
    batch.frames.forEach(frame => applySeal(state, frame))
    catalog.events = catalog.events.slice(-EVENTS_MAX)
  }
}

/** Returns true if a majority confirms the end of a stream. */
async function hasMajority (stream: Partition, signal: AbortSignal): Promise<boolean> {
  return await stream.tail({ fresh: false, signal }).then(() => true, (err: unknown) => {
    rethrowUnlessUnconfirmed(err)
    return false
  })
}

/** The newest lines of the nodes' logs. */
export class NodeLogs {
  readonly #sources: Sources
  readonly #logs = new Map<string, { readonly after: number, readonly lines: readonly EventRow[] }>()

  constructor (sources: Sources) {
    this.#sources = sources
  }

  /** @param names - of streams by id, which replace the ids */
  async read (
    peers: readonly PeerAddresses[],
    names: ReadonlyMap<string, string>,
    signal: AbortSignal
  ): Promise<readonly EventRow[]> {
    const { connector, pool } = this.#sources
    await pool.askAll(peers, signal, async (peer, signal) => {
      const { after = 0, lines = [] } = this.#logs.get(peer.peerId) ?? {}
      const more = await connector.logLines(peer, { after }, signal)
      const rows = more.map(({ number, atMs, level, part, message }): EventRow => ({
        key: `${peer.peerId} ${number}`,
        timestamp: atMs * 1000,
        by: peer.peerId,
        text: `${part === 'node' ? '' : `${part}: `}${message.replaceAll(ID, id => names.get(id) ?? id)}`,
        stream: undefined,
        kind: level === 'error' ? 'error' : 'log',
        mark: 'reported'
      }))
      this.#logs.set(peer.peerId, {
        after: more.at(-1)?.number ?? after,
        lines: [...lines, ...rows].slice(-EVENTS_MAX)
      })
    })

    return [...this.#logs.values()].flatMap(({ lines }) => lines)
  }
}

/** @param names - of streams by id, to which the one of a new stream is added */
function eventOf (
  { change, signed }: CatalogCommand,
  names: Map<string, string>
): Pick<EventRow, 'by' | 'isAboutNodes' | 'text' | 'stream'> | undefined {
  const geneses = change.streamsNamed?.geneses ?? []
  for (const genesisBytes of geneses) {
    names.set(streamIdOf(genesisBytes), decodeGenesis(genesisBytes).descriptor.settings.name)
  }
  if (geneses[0] != null) {
    const genesis = decodeGenesis(geneses[0])
    const { name } = genesis.descriptor.settings
    return { by: genesis.creator, text: created(genesis), stream: parentOf(name) == null ? name : undefined }
  }
  const { streamId } = Object.values(change).find(value => value != null) as { readonly streamId?: Uint8Array }
  const id = streamId == null ? undefined : hashToId(streamId)
  const name = id == null ? undefined : names.get(id) ?? id
  const text = wordsOf(change, name ?? '')
  const isAboutNodes = Object.entries(change).some(([kind, value]) => value != null && kind.startsWith('node'))

  return text == null ? undefined : { by: signed?.author ?? '', text, stream: name, isAboutNodes }
}

function erasureEventOf (
  { change, signed }: CatalogCommand,
  { height, stream: id, blocks, reference, requestedAt, dueAt, canceled }: Erasure,
  names: ReadonlyMap<string, string>
): Pick<EventRow, 'by' | 'text' | 'stream'> {
  const stream = names.get(id) ?? id
  const what = `erasure ${height} of ${counted(blocks, 'record')} in ${stream}`
  const when = dueAt === requestedAt ? 'immediately' : `in ${duration((dueAt - requestedAt) / 1000)}`
  const runs = decodeRuns(change.erasureRequested?.runs ?? new Uint8Array(0))
  const text = canceled == null ? `requested ${what} at ${heights(runs)}, due ${when}` : `canceled ${what}`

  return { by: signed?.author ?? '', text: reference === '' ? text : `${text}, reference ${reference}`, stream }
}

function created ({ descriptor: { settings: { name } } }: Genesis): string {
  const kind = kindOf(name).name
  if (kind === 'pipeline') {
    return `created pipeline or dead-letter writer ${pipelineOfStream(name)} to ${parentOf(name)}`
  }
  if (GROUP_STREAMS.includes(name)) {
    return 'created a stream for the groups of Kafka clients'
  }
  if (kind === 'coordinator') {
    return 'created a stream for transactions'
  }
  if (kind === 'group') {
    return `created group ${groupOfStream(name)} on ${parentOf(name)}`
  }

  return `created stream ${name}`
}

/** Returns undefined for commands by which nodes only describe themselves. */
function wordsOf (change: AnyCatalogChange, name: string): string | undefined {
  const streamsOf = (pattern: string): string => pattern === ALL ? 'all streams' : pattern
  if (change.streamRemoved != null) {
    return `removed ${name}`
  }
  if (change.streamRestored != null) {
    return `undeleted ${name}`
  }
  if (change.streamPurged != null) {
    return `deleted the records of ${name}`
  }
  if (change.streamReturned != null) {
    return `brought back ${decodeGenesis(change.streamReturned.genesis).descriptor.settings.name} from a backup`
  }
  if (change.streamListed != null) {
    return `changed the permissions of ${name}`
  }
  if (change.granted != null) {
    return `granted ${change.granted.rights.join(', ')} on ${
      streamsOf(change.granted.pattern)
    } to ${change.granted.subject}`
  }
  if (change.revoked != null) {
    return `revoked ${change.revoked.rights.join(', ') || 'all permissions'} on ${
      streamsOf(change.revoked.pattern)
    } from ${change.revoked.subject}`
  }
  if (change.keyGroup != null) {
    return `set the members of ${change.keyGroup.name}`
  }
  if (change.keyNamed != null) {
    return `set the name of ${change.keyNamed.peer} to ${change.keyNamed.name || 'nothing'}`
  }
  if (change.nodeAdmitted != null) {
    return `added ${change.nodeAdmitted.peerId}`
  }
  if (change.nodeDraining != null) {
    return `started to drain ${change.nodeDraining.peerId}`
  }
  if (change.nodeResumed != null) {
    return `cancelled the drain of ${change.nodeResumed.peerId}`
  }
  if (change.nodeRemoved != null) {
    return `removed ${change.nodeRemoved.peerId}`
  }
  if (change.nodeForgotten != null) {
    return `confirmed that the data of ${change.nodeForgotten.peerId} was deleted`
  }
  if (change.cellAdmitted != null) {
    return `added its cell ${change.cellAdmitted.cell}`
  }
  if (change.cellsLimited != null) {
    return `set the number of its cells to ${change.cellsLimited.count}`
  }
  if (change.nodeLost != null) {
    return `declared ${change.nodeLost.peerId} lost`
  }
  if (change.ticketIssued != null) {
    return 'created a ticket for new nodes'
  }
  if (change.ticketWithdrawn != null) {
    return 'withdrew a ticket'
  }
  if (change.levelRaised != null) {
    return `set the cluster's level to ${change.levelRaised.level}`
  }

  return undefined
}
