/** Reads what has happened in the cluster: the catalog's commands, verified, and the log lines of nodes. */
import { onAbort } from '../../../base/abort.js'
import { ALL } from '../../../access/rules.js'
import { systemClock } from '../../../base/clock.js'
import { applyBlock, foundCatalog } from '../../../cluster/state/catalog-state.js'
import { decodeGenesis, hashToId, isInternalStreamName, readCommand, streamIdOf } from '../../../chain/index.js'
import { StreamVerifier } from './stream-verifier.js'
import type { CatalogCommand, AnyCatalogChange, Genesis } from '../../../chain/index.js'
import type { VerifiedBatch } from '../../../client/index.js'
import type { EventRow } from '../messages.js'
import type { Connected } from './connect.js'

/** number of events that are shown, of each kind */
const EVENTS_MAX = 300
const UPDATE_MS = 500
const LOG_MS = 3_000
/** a stream's id in a line of a log */
const ID = /\bb[a-z2-7]{52}\b/g

/**
 * Calls `onEvents` with the newest events, the newest first, until the signal aborts.
 *
 * @throws {NotAllowedError} without the right to observe the cluster
 */
export async function followEvents (
  connected: Connected,
  onInvalidData: (peerId: string, error: Error) => void,
  stop: AbortSignal,
  onEvents: (events: readonly EventRow[]) => void
): Promise<void> {
  const ended = new AbortController()
  const forget = onAbort(stop, () => {
    ended.abort(stop.reason)
  })
  try {
    await follow(connected, onInvalidData, ended.signal, onEvents)
  } finally {
    // the logs are read meanwhile
    forget()
    ended.abort()
  }
}

async function follow (
  connected: Connected,
  onInvalidData: (peerId: string, error: Error) => void,
  signal: AbortSignal,
  onEvents: (events: readonly EventRow[]) => void
): Promise<void> {
  const { client, cluster } = connected
  let commands: readonly EventRow[] = []
  let lines: readonly EventRow[] = []
  let isScheduled = false
  /** of streams, by id */
  const names = new Map<string, string>()
  const update = (): void => {
    if (!isScheduled) {
      isScheduled = true
      systemClock.after(UPDATE_MS, () => {
        isScheduled = false
        if (!signal.aborted) {
          const named = lines.map(line => ({ ...line, text: line.text.replaceAll(ID, id => names.get(id) ?? id) }))
          onEvents([...commands, ...named].sort((a, b) => b.timestamp - a.timestamp))
        }
      })
    }
  }
  const logs = new Map<string, { after: number, lines: readonly EventRow[] }>()
  const readLogs = async (): Promise<void> => {
    while (!signal.aborted) {
      await Promise.all(client.peers.map(async peer => {
        const log = logs.get(peer.peerId) ?? { after: 0, lines: [] }
        logs.set(peer.peerId, log)
        // a node that doesn't answer may do so the next time
        const more = await connected.connector.logLines(peer, { after: log.after }, signal).catch(() => [])
        log.after = more.at(-1)?.number ?? log.after
        log.lines = [
          ...log.lines,
          ...more.map(({ number, atMs, level, part, message }): EventRow => ({
            key: `${peer.peerId} ${number}`,
            timestamp: atMs * 1000,
            by: peer.peerId,
            text: `${part}: ${message}`,
            stream: undefined,
            kind: level === 'error' ? 'error' : 'log',
            mark: 'reported'
          }))
        ].slice(-EVENTS_MAX)
      }))
      lines = [...logs.values()].flatMap(({ lines }) => lines)
      update()
      await systemClock.delay(LOG_MS, signal).catch(() => {})
    }
  }

  const catalog = await client.openStream(cluster, { signal })
  void readLogs()
  const verifier = new StreamVerifier({
    stream: catalog,
    connector: connected.connector,
    onInvalidData,
    peers: () => client.peers
  })
  const verify = async (batch: VerifiedBatch): Promise<void> => {
    const { isMajority } = await verifier.confirm(batch, signal)
    if (isMajority) {
      commands = commands.map(event =>
        event.mark === 'linked' && Number(event.key) < batch.to ? { ...event, mark: 'verified' } : event
      )
      update()
    }
  }
  const state = foundCatalog(catalog.genesis!)
  for await (const batch of catalog.frames({ from: 0, follow: true, signal })) {
    for (const { height, timestamp, data } of batch.blocks()) {
      // what isn't a valid command has no effect
      const command = await readCommand(data, cluster, connected.connector.verify).catch(() => undefined)
      if (command != null && applyBlock(state, { height, timestamp, command }) == null) {
        const event = eventOf(command, names)
        commands = event == null
          ? commands
          : [...commands, { ...event, key: `${height}`, timestamp, kind: 'command' as const, mark: 'linked' as const }]
            .slice(-EVENTS_MAX)
      }
    }
    if (batch.to >= batch.commitEnd) {
      verify(batch).catch(() => {/* the commands stay linked */})
    }
    update()
  }
}

/** @param names - of streams by id, to which the one of a new stream is added */
function eventOf (
  { change, signed }: CatalogCommand,
  names: Map<string, string>
): Pick<EventRow, 'by' | 'text' | 'stream'> | undefined {
  const { streamNamed } = change
  if (streamNamed != null) {
    const genesis = decodeGenesis(streamNamed.genesis)
    const { name } = genesis.descriptor.settings
    names.set(streamIdOf(streamNamed.genesis), name)
    return { by: genesis.creator, text: created(genesis), stream: isInternalStreamName(name) ? undefined : name }
  }
  const { streamId } = Object.values(change).find(value => value != null) as { readonly streamId?: Uint8Array }
  const id = streamId == null ? undefined : hashToId(streamId)
  const name = id == null ? undefined : names.get(id) ?? id
  const text = wordsOf(change, name ?? '')

  return text == null ? undefined : { by: signed?.author ?? '', text, stream: name }
}

function created ({ descriptor: { settings: { name } } }: Genesis): string {
  const [, target, kind, own] = /^(.+)\/(groups|pipelines)\/(.+)$/.exec(name) ?? []

  return kind === 'groups'
    ? `created group ${own} on ${target}`
    : kind === 'pipelines'
    ? `created pipeline ${own} to ${target}`
    : `created stream ${name}`
}

/** Returns undefined for commands by which nodes only describe themselves. */
function wordsOf (change: AnyCatalogChange, name: string): string | undefined {
  const {
    streamRemoved,
    streamRestored,
    streamPurged,
    streamListed,
    granted,
    revoked,
    keyGroup,
    nodeAdmitted,
    nodeDraining,
    nodeResumed,
    nodeRemoved,
    nodeForgotten,
    nodeLost,
    ticketIssued,
    ticketWithdrawn
  } = change
  const streamsOf = (pattern: string): string => pattern === ALL ? 'all streams' : pattern

  return streamRemoved != null
    ? `removed ${name}`
    : streamRestored != null
    ? `restored ${name}`
    : streamPurged != null
    ? `deleted the blocks of ${name}`
    : streamListed != null
    ? `changed the permissions of ${name}`
    : granted != null
    ? `granted ${granted.rights.join(', ')} on ${streamsOf(granted.pattern)} to ${granted.subject}`
    : revoked != null
    ? `revoked ${revoked.rights.join(', ') || 'all permissions'} on ${
      streamsOf(revoked.pattern)
    } from ${revoked.subject}`
    : keyGroup != null
    ? `set the members of ${keyGroup.name}`
    : nodeAdmitted != null
    ? `added node ${nodeAdmitted.peerId}`
    : nodeDraining != null
    ? `started to drain node ${nodeDraining.peerId}`
    : nodeResumed != null
    ? `cancelled the drain of node ${nodeResumed.peerId}`
    : nodeRemoved != null
    ? `removed node ${nodeRemoved.peerId}`
    : nodeForgotten != null
    ? `confirmed that the data of node ${nodeForgotten.peerId} was deleted`
    : nodeLost != null
    ? `declared node ${nodeLost.peerId} lost`
    : ticketIssued != null
    ? 'created a ticket for new nodes'
    : ticketWithdrawn != null
    ? 'withdrew a ticket'
    : undefined
}
