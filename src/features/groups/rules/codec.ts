/** Encodes the blocks of a group's stream (`docs/reference/formats.md`). */
import {
  concat,
  decodeToken,
  encodeToken,
  formatToken,
  hashToId,
  idToHash,
  parseToken,
  toHex
} from '../../../chain/index.js'
import { InvalidArgumentError, invariant, UpgradeNeededError } from '../../../base/errors.js'
import { NO_KEY } from './key-index.js'
import { countOf } from '../../../chain/heights.js'
import { decodeRuns, encodeRuns } from '../../../chain/run-codec.js'
import { GroupBlock as PbBlock } from './pb/group.pb.js'
import { withoutTargets } from '../../../former/chain/former-group-block.js'
import type { Run } from '../../../chain/heights.js'
import type {
  GroupCommand as PbCommand,
  GroupDeferred as PbDeferred,
  GroupPlace as PbPlace,
  GroupSettings as PbSettings,
  GroupSnapshot as PbSnapshot
} from './pb/group.pb.js'
import type {
  DeferredKey,
  EntryRun,
  GroupCommand,
  GroupOrder,
  GroupSettings,
  GroupSnapshot,
  KeyFrom,
  SourcePosition
} from './types.js'

const ORDERS: readonly GroupOrder[] = ['any', 'key', 'strict']
const KEY_BYTES = 4
/** the maximum number of blocks in one command. A group never tracks so many unfinished blocks at a time */
const BLOCKS_MAX = 2_097_152

export interface GroupBlock {
  readonly commands: readonly GroupCommand[]
  /**
   * The height of the last earlier block with a snapshot, or of the group's first block. Unless this block has a
   * snapshot itself, a new coordinator starts reading there.
   */
  readonly snapshotAt: number
}

export function encodeGroupBlock ({ commands, snapshotAt }: GroupBlock): Uint8Array {
  return PbBlock.encode({ commands: commands.map(commandToPb), snapshotAt })
}

/** @throws {InvalidArgumentError} if the bytes aren't a group's block */
export function decodeGroupBlock (bytes: Uint8Array): GroupBlock {
  try {
    const { commands, snapshotAt } = decodeAnyBlock(bytes)

    return { commands: commands.map(commandFromPb), snapshotAt }
  } catch (err) {
    throw err instanceof UpgradeNeededError
      ? err
      : new InvalidArgumentError(`Not a record of a group: ${(err as Error).message}`, { cause: err })
  }
}

/** A block with unknown fields may be of 0.4.0. If it is of a newer version, the second attempt fails too. */
function decodeAnyBlock (bytes: Uint8Array): PbBlock {
  try {
    return PbBlock.decode(bytes)
  } catch (err) {
    if (err instanceof UpgradeNeededError) {
      return PbBlock.decode(withoutTargets(bytes))
    }
    throw err
  }
}

function commandToPb (command: GroupCommand): PbCommand {
  const none = { paused: '', resumed: false }
  switch (command.type) {
    case 'created':
      return { ...none, created: { settings: settingsToPb(command.settings), start: placeToPb(command.start) } }
    case 'taken':
      return {
        ...none,
        taken: { runs: runsToPb(command.runs), keys: keysToPb(command.keys), to: placeToPb(command.to) }
      }
    case 'leased':
      return { ...none, leased: { session: Buffer.from(command.session, 'hex'), runs: runsToPb(command.runs) } }
    case 'acked':
      return { ...none, acked: { runs: runsToPb(command.runs) } }
    case 'released':
      return {
        ...none,
        released: {
          runs: runsToPb(command.runs),
          failed: command.failed,
          delayMs: command.delayMs,
          most: command.most,
          isPostponed: command.isPostponed === true
        }
      }
    case 'deadLettered':
      return {
        ...none,
        deadLettered: {
          height: command.height,
          deliveries: command.deliveries,
          encryptedReason: command.encryptedReason,
          token: tokenToPb(command.token),
          timestamp: command.timestamp,
          failed: command.failed
        }
      }
    case 'retried':
      return { ...none, retried: { runs: runsToPb(command.runs) } }
    case 'skipped':
      return { ...none, skipped: { runs: runsToPb(command.runs) } }
    case 'trimmed':
      return { ...none, trimmed: { runs: runsToPb(command.runs), to: placeToPb(command.to) } }
    case 'moved':
      return { ...none, moved: placeToPb(command.to) }
    case 'changed':
      return { ...none, changed: settingsToPb(command.settings) }
    case 'deferred':
      return { ...none, deferred: deferredToPb(command.keys) }
    case 'recalled':
      return {
        ...none,
        recalled: {
          wanted: keysToPb(command.wanted),
          runs: runsToPb(command.runs),
          keys: keysToPb(command.keys),
          to: command.to
        }
      }
    case 'paused':
      return { ...none, paused: command.reason }
    case 'resumed':
      return { ...none, resumed: true }
    case 'suspended':
      return { ...none, suspended: { delayMs: command.delayMs } }
    case 'restored':
      return { ...none, restored: { runs: runsToPb(command.runs) } }
    case 'snapshot':
      return { ...none, snapshot: snapshotToPb(command.snapshot) }
  }
}

function commandFromPb (
  {
    created,
    taken,
    leased,
    acked,
    released,
    deadLettered,
    retried,
    skipped,
    trimmed,
    moved,
    deferred,
    recalled,
    changed,
    paused,
    resumed,
    suspended,
    restored,
    snapshot
  }: PbCommand
): GroupCommand {
  if (created != null) {
    return { type: 'created', settings: settingsFromPb(created.settings), start: placeFromPb(created.start) }
  }
  if (taken != null) {
    return { type: 'taken', runs: runsFromPb(taken.runs), keys: keysFromPb(taken.keys), to: placeFromPb(taken.to) }
  }
  if (leased != null) {
    return { type: 'leased', session: toHex(leased.session), runs: runsFromPb(leased.runs) }
  }
  if (acked != null) {
    return { type: 'acked', runs: runsFromPb(acked.runs) }
  }
  if (released != null) {
    return {
      type: 'released',
      runs: runsFromPb(released.runs),
      failed: released.failed,
      delayMs: released.delayMs,
      most: released.most,
      isPostponed: released.isPostponed
    }
  }
  if (deadLettered != null) {
    return {
      type: 'deadLettered',
      height: deadLettered.height,
      deliveries: deadLettered.deliveries,
      encryptedReason: deadLettered.encryptedReason,
      token: tokenFromPb(deadLettered.token),
      timestamp: deadLettered.timestamp,
      failed: deadLettered.failed
    }
  }
  if (retried != null) {
    return { type: 'retried', runs: runsFromPb(retried.runs) }
  }
  if (skipped != null) {
    return { type: 'skipped', runs: runsFromPb(skipped.runs) }
  }
  if (trimmed != null) {
    return { type: 'trimmed', runs: runsFromPb(trimmed.runs), to: placeFromPb(trimmed.to) }
  }
  if (moved != null) {
    return { type: 'moved', to: placeFromPb(moved) }
  }
  if (suspended != null) {
    return { type: 'suspended', delayMs: suspended.delayMs }
  }
  if (restored != null) {
    return { type: 'restored', runs: runsFromPb(restored.runs) }
  }
  if (changed != null) {
    return { type: 'changed', settings: settingsFromPb(changed) }
  }
  if (deferred != null) {
    return { type: 'deferred', keys: deferredFromPb(deferred).map(({ key, from }) => ({ key, from })) }
  }
  if (recalled != null) {
    return {
      type: 'recalled',
      wanted: keysFromPb(recalled.wanted),
      runs: runsFromPb(recalled.runs),
      keys: keysFromPb(recalled.keys),
      to: recalled.to
    }
  }
  if (snapshot != null) {
    return { type: 'snapshot', snapshot: snapshotFromPb(snapshot) }
  }
  if (paused !== '') {
    return { type: 'paused', reason: paused }
  }
  if (resumed) {
    return { type: 'resumed' }
  }

  throw new InvalidArgumentError('a command that is not known')
}

function snapshotToPb (
  { settings, next, entries, deadLetters, deferred, ...unchanged }: GroupSnapshot
): PbSnapshot {
  const sessions = [...new Set(entries.map(({ session }) => session))].filter(session => session !== '')
  const indexes = new Map(sessions.map((session, index) => [session, index + 1]))
  const alike: EntryRun[][] = []
  // Entries with the same properties are stored together. They are looked up by lease and delay, because entries that
  // share both rarely differ in anything else.
  const known = new Map<number, Map<number, EntryRun[][]>>()
  for (const entry of entries) {
    const { lease, session, isLeased, failures, most, delayMs } = entry
    const ofLease = known.get(lease) ?? new Map<number, EntryRun[][]>()
    known.set(lease, ofLease)
    const ofDelay = ofLease.get(delayMs) ?? []
    ofLease.set(delayMs, ofDelay)
    const others = ofDelay.find(([first]) =>
      first!.session === session && first!.isLeased === isLeased && first!.failures === failures && first!.most === most
    )
    if (others == null) {
      const row = [entry]
      ofDelay.push(row)
      alike.push(row)
    } else {
      others.push(entry)
    }
  }

  return {
    ...unchanged,
    settings: settingsToPb(settings),
    next: placeToPb(next),
    deadLetters: deadLetters.map(({ key, token, ...rest }) => ({
      ...rest,
      key: keysToPb(key === NO_KEY ? undefined : Int32Array.of(key)),
      token: tokenToPb(token)
    })),
    deferred: deferred.length === 0 ? undefined : deferredToPb(deferred),
    sessions: sessions.map(session => Buffer.from(session, 'hex')),
    entries: alike.map(runs => {
      const { lease, session, isLeased, failures, most, delayMs } = runs[0]!
      return {
        runs: runsToPb(runs),
        keys: runs[0]!.keys == null ? new Uint8Array(0) : concat(runs.map(({ keys }) => keysToPb(keys))),
        lease,
        session: indexes.get(session) ?? 0,
        isLeased,
        failures,
        most,
        delayMs
      }
    })
  }
}

function snapshotFromPb (
  {
    settings: pbSettings,
    next,
    leases,
    leasesAtMove,
    failedInRow,
    suspension,
    paused,
    entries,
    lost,
    deadLetters,
    deferred,
    sessions: pbSessions
  }: PbSnapshot
): GroupSnapshot {
  const settings = settingsFromPb(pbSettings)
  const sessions = ['', ...pbSessions.map(toHex)]

  return {
    settings,
    next: placeFromPb(next),
    leases,
    ...leasesAtMove == null ? {} : { leasesAtMove },
    failedInRow,
    suspension,
    paused,
    lost,
    deadLetters: deadLetters.map(({ key, token, ...rest }) => ({
      ...rest,
      key: keysFromPb(key)[0] ?? NO_KEY,
      token: tokenFromPb(token)
    })),
    deferred: deferred == null ? [] : deferredFromPb(deferred),
    entries: entries.flatMap(({ runs: numbers, keys: bytes, lease, session, isLeased, failures, most, delayMs }) => {
      const runs = runsFromPb(numbers)
      const keys = settings.order === 'key' ? keysFromPb(bytes) : undefined
      const known = sessions[session]
      if (known == null || runs.length === 0 || bytes.length !== (keys == null ? 0 : countOf(runs) * KEY_BYTES)) {
        throw new InvalidArgumentError('entries that are none')
      }
      const alike = {
        lease,
        session: known,
        isLeased,
        failures,
        most,
        delayMs
      }
      let index = 0
      return runs.map(({ from, to }) => {
        const first = index
        index += to - from
        return { from, to, keys: keys?.subarray(first, index), ...alike }
      })
    }).sort((a, b) => a.from - b.from)
  }
}

function deferredToPb (keys: ReadonlyArray<KeyFrom & Partial<DeferredKey>>): PbDeferred {
  return {
    keys: keysToPb(Int32Array.from(keys, ({ key }) => key)),
    froms: keys.map(({ from }) => from),
    blocks: keys.map(({ blocks = 0 }) => blocks)
  }
}

function deferredFromPb ({ keys: bytes, froms, blocks }: PbDeferred): DeferredKey[] {
  const keys = keysFromPb(bytes)
  if (keys.length !== froms.length || keys.length !== blocks.length) {
    throw new InvalidArgumentError('as many keys, heights and counts of deferred records are needed')
  }

  return froms.map((from, index) => ({
    key: keys[index]!,
    from,
    blocks: blocks[index]!
  }))
}

function settingsToPb ({ source, order, sessionTimeoutMs, maxDeliveries, fenceBase }: GroupSettings): PbSettings {
  return {
    source: idToHash(source),
    order: ORDERS.indexOf(order) + 1,
    sessionTimeoutMs,
    maxDeliveries,
    fenceBase
  }
}

function settingsFromPb (settings: PbSettings | undefined): GroupSettings {
  const order = ORDERS[(settings?.order ?? 0) - 1]
  if (settings == null || order == null) {
    throw new InvalidArgumentError('settings are missing, or their order is not known')
  }
  const { source, sessionTimeoutMs, maxDeliveries, fenceBase } = settings

  return {
    source: hashToId(source),
    order,
    sessionTimeoutMs,
    maxDeliveries,
    fenceBase
  }
}

function placeToPb ({ height, hash, horizon }: SourcePosition): PbPlace {
  return { height, hash: Buffer.from(hash, 'hex'), horizon }
}

function placeFromPb (place: PbPlace | undefined): SourcePosition {
  if (place == null) {
    throw new InvalidArgumentError('a place is missing')
  }

  const { height, hash, horizon } = place

  return { height, hash: toHex(hash), ...horizon == null ? {} : { horizon } }
}

function tokenToPb (token: string): Uint8Array {
  return token === '' ? new Uint8Array(0) : encodeToken(parseToken(token))
}

function tokenFromPb (bytes: Uint8Array): string {
  if (bytes.length === 0) {
    return ''
  }
  const { segment, block } = decodeToken(bytes)

  return formatToken(segment, block)
}

function runsToPb (runs: readonly Run[]): Uint8Array {
  invariant(countOf(runs) <= BLOCKS_MAX, () => `${countOf(runs)} blocks in one command`)

  return encodeRuns(runs)
}

function runsFromPb (bytes: Uint8Array): Run[] {
  const runs = decodeRuns(bytes)
  if (countOf(runs) > BLOCKS_MAX) {
    throw new InvalidArgumentError(`runs of more than ${BLOCKS_MAX} records`)
  }

  return runs
}

function keysToPb (keys: Int32Array | undefined): Uint8Array {
  const bytes = new Uint8Array((keys?.length ?? 0) * KEY_BYTES)
  const view = new DataView(bytes.buffer)
  keys?.forEach((key, index) => {
    view.setInt32(index * KEY_BYTES, key)
  })

  return bytes
}

function keysFromPb (bytes: Uint8Array): Int32Array {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

  return Int32Array.from(
    { length: Math.floor(bytes.length / KEY_BYTES) },
    (_, index) => view.getInt32(index * KEY_BYTES)
  )
}
