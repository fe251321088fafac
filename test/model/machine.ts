/**
 * What can happen to one shard, each as the actor around a core would do it. Every function takes a shard, changes
 * nothing of it, and returns what comes of it.
 */
import { FrameBuilder, idToHash, parseFrame } from '../../src/chain/index.js'
import { createShard } from '../../src/replication/index.js'
import { genesisOf, shardOf } from '../replication/fixtures.js'
import { Batch, outcomeOf } from './batch.js'
import { kept, synced, written } from './disk.js'
import { NumberedSalts } from '../salts.js'
import type { BrokenRule, ShardEvent, ShardState } from '../../src/replication/index.js'
import type { BrokenName } from '../simulation/core/profile.js'
import type { Opening } from '../simulation/core/opening.js'
import type { Outcome, Shared } from './batch.js'
import type { Height } from '../../src/chain/index.js'
import type { BlockId, Blocks } from './blocks.js'
import type { Bounds } from './scenarios.js'
import type { Disk } from './disk.js'
import type { Local, Locals, SegmentOf } from './local.js'
import type { Message, Messages } from './messages.js'

/** Shards of a segment. */
export const SHARDS = 3
/** The nodes of the first segment and of its successor: two of them hold both. */
export const NODES: readonly (readonly number[])[] = [[0, 1, 2], [1, 2, 3]]
/** Bytes for frames: more than any log here has. */
const ROOM_BYTES = 1024 * 1024
/** Later than any election. */
const LATE_MS = 1_000_000
/** One frame in an Append: what could arrive together may also arrive separately. */
const LIMITS = { appendBytes: 1 }
const SUCCESSOR = { shards: (NODES[1] as number[]).map(shardOf), master: 0, capacity: 64 * 1024 }

export class Machine implements Shared {
  readonly blocks: Blocks
  readonly locals: Locals
  readonly messages: Messages
  readonly broken: ReadonlySet<BrokenName>
  readonly hasReaders: boolean

  readonly #lazy: boolean
  readonly #marks: Bounds['marks']

  constructor (
    blocks: Blocks,
    locals: Locals,
    messages: Messages,
    broken: ReadonlySet<BrokenName>,
    { lazy = false, marks, readers = false }: Pick<Bounds, 'lazy' | 'marks' | 'readers'>
  ) {
    this.blocks = blocks
    this.locals = locals
    this.messages = messages
    this.broken = broken
    this.hasReaders = readers
    this.#lazy = lazy
    this.#marks = marks
  }

  /** A shard of the first segment, in the run of the process in which it was made. */
  first (slot: number): Outcome {
    const { descriptor, descriptorBytes, stream } = genesisOf(NODES[0] as number[], this.#lazy ? 'interval' : 'sync')

    return this.open(slot, { stream, segment: stream, descriptor, descriptorBytes, producers: [] })
  }

  /** `seal` is what the segment follows on, if it isn't the first. */
  open (slot: number, opening: Opening, seal?: BlockId): Outcome {
    const { descriptor, segment } = opening
    const root = this.blocks.root(segment, descriptor.baseHeight, idToHash(segment))
    const of: SegmentOf = { opening, index: Math.floor(slot / SHARDS), root }
    const disk: Disk = {
      log: root,
      hard: { epoch: descriptor.firstEpoch, votedFor: descriptor.master, logEpoch: descriptor.firstEpoch },
      logWrites: [],
      hardWrites: []
    }
    const batch = new Batch(this, slot, {
      of,
      core: this.#create(slot, of, disk, root, true),
      disk,
      held: [],
      syncs: [],
      begun: 0
    })

    return { ...batch.run([]), opened: seal, marks: seal == null ? [] : ['opened'] }
  }

  deliver (local: Local, message: Message): Outcome | undefined {
    const { content, segment } = message
    const { core, of } = local
    if (segment !== of.opening.segment || content.type === 'open') {
      return undefined
    }
    if (content.type === 'copies') {
      const { certificate, log } = content
      return core.behind == null
        ? this.#batch(local, [{ type: 'certified', certificate }])
        : this.#batch(
          local,
          [{ type: 'copied', certificate, frames: this.blocks.frames(log, of.opening.descriptor.baseHeight) }],
          ['copied']
        )
    }

    return this.#batch(local, [{ type: 'message', from: message.from % SHARDS, message: content }])
  }

  propose (local: Local): Outcome {
    const builder = new FrameBuilder({ clock: new NumberedSalts() })
    builder.add(Uint8Array.of(local.core.hard.epoch))

    return this.#batch(local, [{
      type: 'propose',
      id: 0,
      frame: parseFrame(builder.finish().bytes),
      follows: 0,
      ack: 'quorum',
      now: 0
    }])
  }

  /** A reader asks for a receipt of the first block that this shard doesn't know to be decided, or of the last one. */
  certify (local: Local): Outcome {
    const { commitEnd, log } = local.core

    return this.#batch(local, [{ type: 'certify', id: 0, height: Math.min(commitEnd, log.end - 1) }])
  }

  seal (local: Local): Outcome {
    return this.#batch(local, [{ type: 'seal', reason: 1, successor: SUCCESSOR, now: 0 }])
  }

  /** Its clock runs out, and PreVote, which changes nothing elsewhere, has been granted. */
  campaign (local: Local): Outcome {
    const { core: { hard: { epoch } }, slot } = local
    const others = [slot + 1, slot + 2].map(other => other % SHARDS)

    return this.#batch(local, [
      { type: 'tick', nowMs: LATE_MS },
      ...others.map((from): ShardEvent => ({
        type: 'message',
        from,
        message: { type: 'preVoteAnswer', epoch: epoch + 1, granted: true }
      }))
    ])
  }

  /**
   * Durability `interval`: what the batch that ended with `writeId` wrote is with the operating system, its promises on
   * disk.
   */
  write (local: Local, writeId: number): Outcome {
    const batch = new Batch(this, local.slot, {
      ...local,
      disk: written(this.blocks, local.disk, writeId),
      held: local.held.filter(held => held.writeId > writeId),
      syncs: local.syncs.filter(other => other > writeId)
    })
    batch.sends.push(...local.held.filter(held => held.writeId <= writeId).flatMap(({ sends }) => sends))

    return outcomeOf(local, batch.run([{ type: 'written', writeId }]), [])
  }

  /** The sync of the batch that ended with `writeId` ends. */
  sync (local: Local, writeId: number): Outcome {
    const acrossCut = local.disk.logWrites.some(write => write.writeId > writeId && write.cut != null)
    const told = this.broken.has('stale-sync') && acrossCut ? local.core.writeId : writeId
    const batch = new Batch(this, local.slot, {
      ...local,
      disk: synced(this.blocks, local.disk, writeId),
      held: local.held.filter(held => held.writeId > writeId),
      syncs: local.syncs.filter(other => other > writeId),
      begun: 0
    })
    batch.sends.push(...local.held.filter(held => held.writeId <= writeId).flatMap(({ sends }) => sends))

    return outcomeOf(
      local,
      batch.run([{ type: 'synced', writeId: told }]),
      acrossCut ? ['sync begun before a cut'] : []
    )
  }

  /** Durability `interval`: a sync of what is written by now begins. */
  begin (local: Local): Outcome {
    const { slot, core } = local
    const begun = this.locals.intern(slot, { ...local, begun: core.writeId })

    return { local: begun, sends: [], marks: [], won: undefined, crashed: false }
  }

  /**
   * Every way in which the process, or its machine, may die and come back. Its writes may or may not survive; those
   * that do are made durable before anything is sent, unless that rule is broken.
   */
  crashes (local: Local): { readonly text: string, readonly outcome: Outcome }[] {
    const { disk, slot, of, core } = local
    const { logWrites, hardWrites } = disk
    const markedCommitEnd = Math.min(core.commitEnd, core.syncedEnd)
    const ways: { readonly text: string, readonly outcome: Outcome }[] = []
    const marks = this.#marks == null
      ? [undefined]
      : this.#marks === 'always' || markedCommitEnd === of.opening.descriptor.baseHeight
      ? [markedCommitEnd]
      : [undefined, markedCommitEnd]
    const restart = (text: string, left: Disk, log: BlockId): void => {
      for (const mark of marks) {
        const batch = new Batch(this, slot, {
          of,
          core: this.#create(slot, of, left, log, false, mark),
          disk: left,
          held: [],
          syncs: [],
          begun: 0
        })
        const outcome = batch.run([])
        const reached = [
          ...outcome.marks,
          ...this.blocks.isPrefix(local.log, log) ? [] : ['lost a suffix' as const],
          ...left.hard.doubt == null ? [] : ['in doubt' as const]
        ]
        ways.push({
          text: mark == null ? text : `${text}, and a mark at ${mark}`,
          outcome: { ...outcome, crashed: true, marks: reached }
        })
      }
    }
    if (this.#lazy) {
      // what a process wrote outlives it; what a machine wrote and didn't sync may not, and the shard can't know
      for (let logs = 0; logs <= logWrites.length; logs++) {
        const left = { ...kept(this.blocks, disk, logs, 0), logWrites: [] }
        restart(`loses its power with ${logs} of ${logWrites.length} writes on disk`, {
          ...left,
          hard: { ...left.hard, doubt: left.hard.epoch }
        }, left.log)
      }
      const whole = kept(this.blocks, disk, logWrites.length, 0)
      restart('dies', whole, whole.log)
      return ways
    }

    for (let hards = 0; hards <= hardWrites.length; hards++) {
      for (let logs = 0; logs <= logWrites.length; logs++) {
        const text =
          `dies with ${logs} of ${logWrites.length} writes and ${hards} of ${hardWrites.length} promises on disk`
        const left = { ...kept(this.blocks, disk, logs, hards), logWrites: [], hardWrites: [] }
        restart(text, left, left.log)
        if (this.broken.has('trust-durable-end') && logs !== 0) {
          const trusted = {
            ...left,
            log: disk.log,
            logWrites: logWrites.slice(0, logs).map(write => ({ ...write, writeId: 0 }))
          }
          restart(`${text}, or only in memory`, trusted, left.log)
        }
      }
    }

    return ways
  }

  #batch (local: Local, events: readonly ShardEvent[], marks: Outcome['marks'] = []): Outcome {
    return outcomeOf(local, new Batch(this, local.slot, local).run(events), marks)
  }

  #create (
    slot: number,
    of: SegmentOf,
    disk: Disk,
    log: BlockId,
    justOpened: boolean,
    markedCommitEnd?: Height
  ): ShardState {
    const { opening } = of
    const faults = new Set([...this.broken].filter((rule): rule is BrokenRule => !DRIVERS_RULES.has(rule)))

    return createShard({
      ...opening,
      self: slot % SHARDS,
      hardState: disk.hard,
      frames: this.blocks.frames(log, opening.descriptor.baseHeight),
      roomBytes: ROOM_BYTES,
      justOpened,
      markedCommitEnd,
      certificate: disk.certificate,
      seed: 0,
      nowMs: 0,
      limits: LIMITS,
      faults
    })
  }
}

const DRIVERS_RULES: ReadonlySet<BrokenName> = new Set(['open-without-certificate', 'stale-sync', 'trust-durable-end'])
