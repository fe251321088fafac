/**
 * Requests to destroy the data of blocks. The catalog decides what is due, so that all nodes agree, including those
 * that join later: they destroy nothing else.
 */
import {
  CatalogFullError,
  ErasureDueError,
  InvalidArgumentError,
  NotAllowedError,
  StreamNotFoundError
} from '../../base/errors.js'
import { findGrant } from '../../access/rules.js'
import { HASH_BYTES, hashToId, idToHash, kindOf } from '../../chain/index.js'
import { ErasuresPart as PbErasuresPart } from '../../chain/pb/catalog.pb.js'
import { countOf, joined } from '../../chain/heights.js'
import { decodeRuns, encodeRuns } from '../../chain/run-codec.js'
import { ERASURES_MAX } from '../../protocols/admin/service.js'
import { access } from './access.js'
import type { CatenaryError } from '../../base/errors.js'
import type { Height, StreamId, Timestamp } from '../../chain/index.js'
import type { Run } from '../../chain/heights.js'
import type { ApplyContext, CatalogModule } from './catalog-module.js'

/** maximum number of bytes for the heights of all erased blocks: every node keeps them */
export const RUNS_BYTES_MAX = 16 * 1024 * 1024
/** maximum number of runs in one request */
export const RUNS_MAX = 16_384
/** time in which an erasure can be canceled; a shorter one requires an admin by name */
export const ERASURE_DELAY_MS = 24 * 3_600_000
export const ERASURE_DELAY_MS_MAX = 365 * 24 * 3_600_000
/** number of blocks of all streams that a peer can have erased within 24 hours; more require an admin by name */
export const MANY_BLOCKS = 10_000
const REFERENCE = /^[!-~]{0,64}$/

/** A request to destroy the data of blocks, and what became of it. */
export interface Erasure {
  /** height of the request in the catalog, which identifies the erasure */
  readonly height: Height
  readonly stream: StreamId
  /** the heights of the blocks, ascending; empty once it was canceled */
  readonly runs: readonly Run[]
  readonly blocks: number
  /** peer id of the requester */
  readonly by: string
  /** the requester's own reference, or an empty text */
  readonly reference: string
  readonly requestedAt: Timestamp
  /** when it becomes due, unless it is canceled before */
  readonly dueAt: Timestamp
  /** it could not be canceled for 24 hours, or was over the requester's limit of blocks */
  readonly needsAdmin: boolean
  /** height in the catalog at which it became due: from there on, no node serves the data */
  readonly due?: Height
  /** height in the catalog at which it was canceled */
  readonly canceled?: Height
}

export interface Erasures {
  /** by their heights, ascending */
  readonly all: Map<Height, Erasure>
  /** the heights whose data must not exist any longer, by stream; replaced with each change */
  readonly due: Map<StreamId, readonly Run[]>
  /** the last height in the catalog at which data of each stream became due */
  readonly lastDue: Map<StreamId, Height>
  /** bytes of all encoded runs */
  runsBytes: number
  /** purged streams whose erasures had to make room for others: they can't return from a backup */
  readonly dropped: Set<StreamId>
}

export const erasures: CatalogModule<Erasures> = {
  name: 'erasures',

  start: noErasures,

  commands: {
    /**
     * A short delay, and many blocks in all requests of 24 hours, require an admin: a stolen key with `erase` alone
     * can't destroy a stream.
     */
    erasureRequested: (part, { streamId, runs: encoded, delayMs = 0, reference, lastHash }, standing) => {
      const stream = streamId.length === HASH_BYTES ? hashToId(streamId) : undefined
      const runs = runsIn(encoded)
      if (runs instanceof InvalidArgumentError) {
        return runs
      }
      const blocks = countOf(runs)
      // not the requester's own encoding, which may be longer: nodes that read a snapshot would count other bytes
      const bytes = encodeRuns(runs).length
      const needsAdmin = delayMs < ERASURE_DELAY_MS ||
        requestedBy(part, standing.author, standing.timestamp - ERASURE_DELAY_MS * 1000) + blocks > MANY_BLOCKS
      const wrong = checkMayErase(stream, needsAdmin, standing)
      if (wrong != null) {
        return wrong
      }
      if (delayMs > ERASURE_DELAY_MS_MAX || !REFERENCE.test(reference)) {
        return new InvalidArgumentError(
          delayMs > ERASURE_DELAY_MS_MAX
            ? `A delay of ${delayMs} ms is over the limit of ${ERASURE_DELAY_MS_MAX}`
            : 'A reference has at most 64 characters, without spaces: it stays in the catalog, so it must not name a person'
        )
      }
      if (lastHash.length !== HASH_BYTES && lastHash.length !== 0) {
        return new InvalidArgumentError('An erasure names the hash of its last block, which identifies all of them')
      }
      const { lists } = standing.part(access)
      const dropped = toDrop(part, bytes, stream => !lists.has(stream))
      if (dropped instanceof CatalogFullError) {
        return dropped
      }

      return () => {
        drop(part, dropped)
        const { author, height, timestamp } = standing
        part.all.set(height, {
          height,
          stream: stream!,
          runs,
          blocks,
          by: author,
          reference,
          requestedAt: timestamp,
          dueAt: Math.min(timestamp + delayMs * 1000, Number.MAX_SAFE_INTEGER),
          needsAdmin
        })
        part.runsBytes += bytes
        if (delayMs === 0) {
          makeDue(part, [part.all.get(height)!], height)
        }
      }
    },

    erasureCanceled: (part, { erasure }, standing) => {
      const requested = part.all.get(erasure)
      if (requested == null || requested.canceled != null) {
        return new InvalidArgumentError(`There is no erasure ${erasure} that could be canceled`)
      }
      const wrong = checkMayErase(requested.stream, false, standing)
      if (wrong != null) {
        return wrong
      }
      if (requested.due != null) {
        return new ErasureDueError(requested.height)
      }

      return () => {
        part.runsBytes -= encodeRuns(requested.runs).length
        part.all.set(requested.height, { ...requested, runs: [], canceled: standing.height })
      }
    },

    erasuresDue: (part, _, { author, cluster, height, isNode, timestamp }) => {
      const due = [...part.all.values()].filter(erasure => isPending(erasure) && erasure.dueAt <= timestamp)
      if (!isNode(author)) {
        return new NotAllowedError(author, 'say what is due in', `cluster ${cluster}`)
      }

      return due.length === 0 ? new InvalidArgumentError('No erasure is due') : () => {
        makeDue(part, due, height)
      }
    }
  },

  encode: ({ all, dropped }) => PbErasuresPart.encode({
    dropped: [...dropped].sort().map(id => idToHash(id)),
    erasures: [...all.values()].map(({ stream, runs, ...told }) => ({
      ...told,
      streamId: idToHash(stream),
      runs: encodeRuns(runs)
    }))
  }),

  decode: bytes => {
    const { erasures, dropped } = PbErasuresPart.decode(bytes)
    const part = { ...noErasures(), dropped: new Set(dropped.map(hash => hashToId(hash))) }
    for (const { streamId, runs, ...record } of erasures) {
      part.all.set(record.height, { ...record, stream: hashToId(streamId), runs: decodeRuns(runs) })
      part.runsBytes += runs.length
    }
    updateDue(part, new Set([...part.all.values()].map(({ stream }) => stream)))

    return part
  }
}

/** Returns how many erasures since this time required an admin: an operator should know of them. */
export function countBold ({ all }: Erasures, since: Timestamp): number {
  return [...all.values()].filter(({ requestedAt, needsAdmin, canceled }) =>
    requestedAt > since && canceled == null && needsAdmin
  ).length
}

/** Returns how many blocks a peer has requested to erase since this time, other than as an admin. */
function requestedBy ({ all }: Erasures, peer: string, since: Timestamp): number {
  let sum = 0
  for (const { by, requestedAt, canceled, needsAdmin, blocks } of all.values()) {
    sum += by === peer && requestedAt > since && canceled == null && !needsAdmin ? blocks : 0
  }

  return sum
}

/** Returns true if it can still be canceled. */
export function isPending ({ due, canceled }: Erasure): boolean {
  return due == null && canceled == null
}

function noErasures (): Erasures {
  return { all: new Map(), due: new Map(), lastDue: new Map(), runsBytes: 0, dropped: new Set() }
}

/**
 * Returns the purged streams whose erasures have to make room for one more with this many bytes, the oldest first. They
 * are kept as long as possible, because a purged stream may return from a backup.
 */
function toDrop (
  { all, runsBytes }: Erasures,
  bytes: number,
  isPurged: (stream: StreamId) => boolean
): ReadonlySet<StreamId> | CatalogFullError {
  const dropped = new Set<StreamId>()
  let count = all.size + 1
  let used = runsBytes + bytes
  for (const { stream, runs } of all.values()) {
    if (count <= ERASURES_MAX && used <= RUNS_BYTES_MAX) {
      break
    }
    if (isPurged(stream)) {
      dropped.add(stream)
      count--
      used -= encodeRuns(runs).length
    }
  }

  if (count > ERASURES_MAX) {
    return new CatalogFullError('erasures', ERASURES_MAX)
  }

  return used > RUNS_BYTES_MAX
    ? new CatalogFullError('bytes of erased heights', RUNS_BYTES_MAX)
    : dropped
}

function drop (part: Erasures, streams: ReadonlySet<StreamId>): void {
  for (const stream of streams) {
    for (const erasure of erasuresOf(part, stream)) {
      part.all.delete(erasure.height)
      part.runsBytes -= encodeRuns(erasure.runs).length
    }
    part.due.delete(stream)
    part.lastDue.delete(stream)
    part.dropped.add(stream)
  }
}

/** Returns the erasures of a stream in the order of their requests. */
export function erasuresOf ({ all }: Erasures, stream: StreamId): Erasure[] {
  return [...all.values()].filter(erasure => erasure.stream === stream)
}

/**
 * Returns the heights of a stream whose erasure became due at this height in the catalog or later; undefined if there
 * are none.
 */
export function dueSince (part: Erasures, stream: StreamId, since: Height): readonly Run[] | undefined {
  const all = part.due.get(stream)
  if (all == null || since === 0) {
    return all
  }

  return since > part.lastDue.get(stream)!
    ? undefined
    : runsOfAll(erasuresOf(part, stream).filter(({ due }) => due != null && due >= since))
}

function makeDue (part: Erasures, erasures: readonly Erasure[], due: Height): void {
  for (const erasure of erasures) {
    part.all.set(erasure.height, { ...erasure, due })
  }
  updateDue(part, new Set(erasures.map(({ stream }) => stream)))
}

/** Computes what is due in these streams in one pass, because thousands of erasures can become due together. */
function updateDue (part: Erasures, streams: ReadonlySet<StreamId>): void {
  const due = new Map<StreamId, Erasure[]>()
  for (const erasure of part.all.values()) {
    if (erasure.due != null && streams.has(erasure.stream)) {
      const others = due.get(erasure.stream)
      if (others == null) {
        due.set(erasure.stream, [erasure])
      } else {
        others.push(erasure)
      }
    }
  }
  for (const [stream, erasures] of due) {
    part.due.set(stream, runsOfAll(erasures))
    part.lastDue.set(stream, erasures.reduce((last, { due }) => Math.max(last, due!), 0))
  }
}

function runsOfAll (erasures: readonly Erasure[]): Run[] {
  return joined(erasures.flatMap(({ runs }) => runs).sort((a, b) => a.from - b.from))
}

function runsIn (encoded: Uint8Array): readonly Run[] | InvalidArgumentError {
  try {
    const runs = decodeRuns(encoded, RUNS_MAX)

    return runs.length === 0 ? new InvalidArgumentError('An erasure names at least one block') : runs
  } catch (err) {
    if (err instanceof InvalidArgumentError) {
      return err
    }
    throw err
  }
}

/** Checks the permission, which is never granted to everyone. */
function checkMayErase (
  stream: StreamId | undefined,
  needsAdmin: boolean,
  { author, cluster, part, timestamp }: ApplyContext
): CatenaryError | undefined {
  const rules = part(access)
  const named = stream == null ? undefined : rules.lists.get(stream)
  if (stream == null || named == null || named.isGone === true) {
    return new StreamNotFoundError(named?.name ?? 'whose blocks are to be erased')
  }
  if (stream === cluster || kindOf(named.name).holds !== 'data') {
    return new InvalidArgumentError(
      `The data of ${named.name} can't be erased: it is the state of a cluster, a group or a pipeline`
    )
  }
  const right = needsAdmin ? 'admin' : 'erase'

  return findGrant(rules, author, right, { pattern: named.name, stream }, { at: timestamp, byName: true }) == null
    ? new NotAllowedError(
      author,
      needsAdmin
        ? `erase without a delay of 24 hours, or over ${MANY_BLOCKS} blocks within 24 hours, of`
        : 'erase blocks of',
      findGrant(rules, author, 'read', { pattern: named.name, stream }, { at: timestamp }) == null
        ? stream
        : named.name,
      right
    )
    : undefined
}
