/**
 * Gets a snapshot of the catalog for a new node, so that it reads only the newest segment: the state at that segment's
 * start, as a majority of its shards reports it. The same majority decides the catalog's content anyway.
 */
import { retry } from '../base/retry.js'
import { bytesEqual, concat, majority, sha256 } from '../chain/index.js'
import { SNAPSHOT_PART_BYTES } from '../protocols/admin/service.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { CatalogSnapshotPart } from '../protocols/admin/service.js'
import type { ClusterFile } from './members.js'
import type { SealHistory } from '../actors/sealed/seal-history.js'
import type { Members } from '../base/members.js'
import type { StreamId } from '../chain/index.js'

const RETRY = { firstMs: 100, maxMs: 5_000 }
/** how long to wait for a connection to any other node, in ms */
const CONNECT_TIMEOUT_MS = 5_000
const LOOK_MS = 100
const ASK_TIMEOUT_MS = 5_000
/** more than the maximum size of a catalog's state */
const STATE_BYTES_MAX = 512 * 1024 * 1024

type Ask = (peer: string, from?: number) => Promise<CatalogSnapshotPart | undefined>

export interface SnapshotOptions {
  /** peer id of this node */
  readonly self: string
  readonly cluster: StreamId
  readonly clusterFile: Pick<ClusterFile, 'isJoined' | 'checkpoint'>
  readonly members: Members
  readonly peers: {
    isUp(peer: string): boolean,
    /** Requests the state from a node, starting at a byte offset if given; returns undefined if it has none. */
    catalogSnapshot(
      peer: string,
      from: number | undefined,
      signal: AbortSignal
    ): Promise<CatalogSnapshotPart | undefined>
  }
  readonly sealHistory: Pick<SealHistory, 'newestOf'>
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Returns the catalog's state, so that a new node needn't read all of it. A node with a checkpoint never reads it from
 * the beginning, which removed nodes could have forged: it waits for a chain that contains the checkpoint.
 *
 * @returns undefined if the catalog has to be read from its beginning
 */
export async function installCatalogSnapshot (
  options: SnapshotOptions,
  signal: AbortSignal
): Promise<Uint8Array | undefined> {
  const { clusterFile: { isJoined, checkpoint }, clock, log } = options
  if (isJoined !== true) {
    return undefined
  }

  return await retry(async () => {
    const state = await inheritOnce(options, signal)
    if (state == null && checkpoint != null) {
      throw new Error('most nodes of its newest segment disagree on its initial state')
    }
    return state
  }, {
    ...RETRY,
    clock,
    signal,
    isFinal: () => checkpoint == null,
    onFailure: err => log('could not follow the catalog yet: %e', err)
  })
}

async function inheritOnce (
  { self, cluster, clusterFile, members, peers, sealHistory, clock, log }: SnapshotOptions,
  signal: AbortSignal
): Promise<Uint8Array | undefined> {
  const isAnyUp = (): boolean => members.cells().some(({ peerId }) => peerId !== self && peers.isUp(peerId))
  const giveUpAtMs = clock.nowMs() + CONNECT_TIMEOUT_MS
  while (clock.nowMs() < giveUpAtMs && !isAnyUp()) {
    await clock.delay(LOOK_MS, signal)
  }

  // from a chain that contains the checkpoint, if there is one
  const { descriptor: { shards } } = await sealHistory.newestOf(cluster, signal, clusterFile.checkpoint)

  return await inheritedState(
    shards.map(({ peerId }) => peerId),
    async (peer, from) => await peers.catalogSnapshot(peer, from, clock.timeout(ASK_TIMEOUT_MS)),
    log
  )
}

/**
 * @param shards - peer ids of the newest segment's shards
 * @param ask - requests the state of one of them; returns undefined if it has none
 * @returns undefined if no majority has the same state
 */
export async function inheritedState (
  shards: readonly string[],
  ask: Ask,
  log: (format: string, ...args: unknown[]) => void,
  partBytes = SNAPSHOT_PART_BYTES
): Promise<Uint8Array | undefined> {
  const told = await Promise.all(shards.map(async peer => {
    try {
      const snapshot = await ask(peer)
      return snapshot == null ? [] : [{ peer, ...snapshot }]
    } catch (err) {
      log('could not get the state of the catalog from %s: %e', peer, err)
      return []
    }
  }))
  const agreed =
    told.flat().map(({ end, hash }) => told.flat().filter(other => other.end === end && bytesEqual(other.hash, hash)))
      .find(same => same.length >= majority(shards.length)) ?? []

  for (const { peer, hash } of agreed) {
    const state = await wholeState(peer, hash, ask, partBytes).catch(() => undefined)
    if (state != null) {
      return state
    }
  }

  return undefined
}

/**
 * Reads the state with this hash, in several answers if necessary; undefined if the node has another one by now, or
 * sent invalid data.
 */
async function wholeState (
  peer: string,
  hash: Uint8Array,
  ask: Ask,
  partBytes: number
): Promise<Uint8Array | undefined> {
  let state: Uint8Array = new Uint8Array(0)
  // only the last part is short: a malicious node could otherwise send one byte after another
  while (state.length < STATE_BYTES_MAX && state.length % partBytes === 0) {
    const { state: more, hash: told } = await ask(peer, state.length) ?? {}
    if (more == null || more.length === 0 || told == null || !bytesEqual(told, hash)) {
      return undefined
    }
    state = concat([state, more])
    if (bytesEqual(sha256(state), hash)) {
      return state
    }
  }

  return undefined
}
