/** A consumer group's own stream: reading its state from there, and writing its commands. */
import { ClosedError, invariant } from '../../../base/errors.js'
import { onAbort } from '../../../base/abort.js'
import { decodeGroupBlock, encodeGroupBlock } from '../rules/codec.js'
import { GroupState } from '../rules/group-state.js'
import { needsProof } from '../rules/step.js'
import { snapshotOf } from '../rules/snapshot.js'
import type { Clock } from '../../../base/clock.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { GroupAnswer, GroupCommand } from '../rules/types.js'

/**
 * A snapshot is written after this many bytes of commands, or as many as the last one had. The next coordinator reads
 * only the snapshot and the commands after it.
 */
const SNAPSHOT_EVERY_BYTES = 256 * 1024
/** maximum size of a snapshot, which has to fit into a frame of the group's segment together with other data */
const SNAPSHOT_BLOCK_BYTES_MAX = 900 * 1024
/** maximum number of commands in a block, below the reader's limit */
const COMMANDS_MAX = 8_192
/** maximum size of an encoded run, and of the runs, keys and reasons of all commands in a block */
const RUN_BYTES_MAX = 18
const COMMANDS_BYTES_MAX = 512 * 1024

/** A group's own stream. Appends are conditional on the last block, so at most one coordinator can make progress. */
export interface GroupLog {
  /** returns the data of its blocks from a height up to its end */
  read(
    from: Height,
    signal: AbortSignal
  ): Promise<
    ReadonlyArray<
      { readonly height: Height, readonly token: string, readonly timestamp: Timestamp, readonly data: Uint8Array }
    >
  >
  /** returns the last block; undefined if there is none */
  last(signal: AbortSignal): Promise<{ readonly height: Height, readonly data: Uint8Array } | undefined>
  /** Resolves once the block is committed. @throws {TailMismatchError} if the last block is another one */
  append(data: Uint8Array, after: string): Promise<{ readonly height: Height, readonly token: string }>
}

/** The stream behind a log: the part of a client's `Stream` that is used. */
export interface GroupLogStream {
  tail(options: { readonly signal: AbortSignal }): Promise<{ readonly token?: string }>
  fetch(
    token: string,
    options: { readonly signal: AbortSignal }
  ): Promise<{ readonly height: Height, readonly data: Uint8Array }>
  stream(options: { readonly from: Height, readonly fresh: true, readonly signal: AbortSignal }): AsyncIterable<
    { readonly height: Height, readonly token: string, readonly timestamp: Timestamp, readonly data: Uint8Array }
  >
  append(
    data: Uint8Array,
    options: { readonly expectTail: string }
  ): Promise<{ readonly height: Height, readonly token: string }>
}

export function logOf (stream: GroupLogStream): GroupLog {
  return {
    last: async signal => {
      const { token } = await stream.tail({ signal })
      return token == null ? undefined : await stream.fetch(token, { signal })
    },
    read: async (from, signal) => {
      const blocks: Array<{ height: Height, token: string, timestamp: Timestamp, data: Uint8Array }> = []
      for await (const { height, token, timestamp, data } of stream.stream({ from, fresh: true, signal })) {
        blocks.push({ height, token, timestamp, data })
      }
      return blocks
    },
    append: async (data, after) => await stream.append(data, { expectTail: after })
  }
}

/** The last snapshot of a group, and everything after it. */
export interface GroupHistory {
  readonly start: Extract<GroupCommand, { type: 'created' | 'snapshot' }>
  /** the commands committed since, with their times; the first entry has the time of `start` */
  readonly decided: ReadonlyArray<{ readonly timestamp: Timestamp, readonly commands: readonly GroupCommand[] }>
  /** token of the last block */
  readonly tail: string
  /** height after the last block */
  readonly end: Height
  readonly snapshotAt: Height
}

/** Reads a group's history from its stream. @throws {ClosedError} if the group hasn't been created yet */
export async function readHistory (log: GroupLog, stream: StreamId, signal: AbortSignal): Promise<GroupHistory> {
  const last = await log.last(signal)
  if (last == null) {
    throw new ClosedError(`group ${stream} is being created`)
  }
  const { commands: lastCommands, snapshotAt: before } = decodeGroupBlock(last.data)
  const snapshotAt = lastCommands.some(isStart) ? last.height : before
  const blocks = await log.read(snapshotAt, signal)
  const [block, ...rest] = blocks.map(({ data, timestamp }) => ({
    timestamp,
    commands: decodeGroupBlock(data).commands
  }))
  // the commands before a snapshot in its block are part of it
  const at = block?.commands.findLastIndex(isStart) ?? -1
  invariant(block != null && at !== -1, () => `group ${stream} has no snapshot at ${snapshotAt}`)

  return {
    start: block.commands[at] as GroupHistory['start'],
    decided: [{ timestamp: block.timestamp, commands: block.commands.slice(at + 1) }, ...rest],
    tail: blocks.at(-1)!.token,
    end: blocks.at(-1)!.height + 1,
    snapshotAt
  }
}

/** Computes a group's current state from its history. */
export function stateOf ({ start, decided }: GroupHistory, clock: Pick<Clock, 'nowMs' | 'nowMicros'>): GroupState {
  const nowMs = clock.nowMs()
  const nowMicros = clock.nowMicros()
  // delays count from the time of their commit
  const then = (timestamp: Timestamp): number => nowMs - Math.max(0, nowMicros - timestamp) / 1000
  const state = new GroupState(start, then(decided[0]!.timestamp))
  for (const { timestamp, commands } of decided) {
    state.nowMs = then(timestamp)
    commands.forEach(command => {
      state.apply(command)
    })
  }

  return state
}

function isStart ({ type }: GroupCommand): boolean {
  return type === 'created' || type === 'snapshot'
}

interface CommitListener {
  /** it needs a block of its own as proof */
  readonly isProven?: boolean
  readonly answers: readonly GroupAnswer[]
  /** called once the commands are committed */
  readonly then: () => void
}

export interface GroupLogWriterOptions {
  readonly log: GroupLog
  readonly state: GroupState
  /** ends all writes, with the reason */
  readonly signal: AbortSignal
  /** completes commands before they are written */
  readonly prepare: (commands: readonly GroupCommand[]) => Promise<readonly GroupCommand[]>
  /** called when everything is written */
  readonly onIdle: () => void
  /** called when a write fails: another coordinator may have written */
  readonly onError: (err: unknown) => void
}

/** Writes a group's commands, one block at a time, because each is conditional on the previous one. */
export class GroupLogWriter {
  readonly #options: GroupLogWriterOptions
  #tail: string
  #end: Height
  #snapshotAt: Height
  #bytes = 0
  /** number of bytes after which the next snapshot is due */
  #snapshotAfter = SNAPSHOT_EVERY_BYTES
  #commands: GroupCommand[] = []
  #waiting: CommitListener[] = []
  #writing = false

  /** @param history - where the state comes from. Its commands, which can take megabytes, aren't kept */
  constructor (history: Pick<GroupHistory, 'tail' | 'end' | 'snapshotAt'>, options: GroupLogWriterOptions) {
    this.#options = options
    this.#tail = history.tail
    this.#end = history.end
    this.#snapshotAt = history.snapshotAt
  }

  /** Returns true if the stream, whose data ends at this height, has blocks that another writer has appended. */
  isBehind (end: Height | undefined): boolean {
    return !this.#writing && end != null && end > this.#end
  }

  /** Returns true unless another writer has appended. A write in progress finds that out itself. */
  async isCurrent (signal: AbortSignal): Promise<boolean> {
    const last = await this.#options.log.last(signal).catch(() => undefined)

    return last != null && !this.isBehind(last.height + 1)
  }

  /** Adds commands that the state contains already. Call `write` after that. */
  add (commands: readonly GroupCommand[]): void {
    this.#commands.push(...commands)
  }

  /** Calls back once everything that was added is committed. */
  afterCommit (then: () => void, answers: readonly GroupAnswer[] = []): void {
    this.#waiting.push({ answers, then })
  }

  /**
   * Resolves once everything that was added is committed.
   *
   * @param isProven - a block is written in any case, which proves that no other coordinator has written before
   * @throws the reason if the writer ends before that
   */
  async committed (isProven = false): Promise<void> {
    const { signal } = this.#options
    const committed = Promise.withResolvers<void>()
    const stop = onAbort(signal, () => {
      committed.reject(signal.reason)
    })
    this.#waiting.push({ answers: [], isProven, then: committed.resolve })
    this.write()
    try {
      await committed.promise
    } finally {
      stop()
    }
  }

  write (): void {
    const { signal, onIdle, onError } = this.#options
    if (!this.#writing && !signal.aborted) {
      this.#writing = true
      this.#writeAll().then(onIdle, onError)
    }
  }

  async #writeAll (): Promise<void> {
    while ((this.#commands.length > 0 || this.#waiting.length > 0) && !this.#options.signal.aborted) {
      const taken = this.#commands
      const waiting = this.#waiting
      this.#commands = []
      this.#waiting = []
      const commands = await this.#options.prepare(taken)
      for (const part of inBlocks(commands)) {
        await this.#append(part, part.length === commands.length)
      }
      if (commands.length === 0 && waiting.some(({ answers, isProven }) => isProven === true || needsProof(answers))) {
        await this.#append([], false)
      }
      waiting.forEach(({ then }) => {
        then()
      })
    }
    // in this turn, so that the next event starts a new write
    this.#writing = false
  }

  /** @param isAll - true if no other commands wait */
  async #append (commands: readonly GroupCommand[], isAll: boolean): Promise<void> {
    const block = { commands, snapshotAt: this.#snapshotAt }
    // only if the state contains exactly these commands: others may have arrived during the lookup of tokens
    const whole = isAll && this.#commands.length === 0 && this.#bytes >= this.#snapshotAfter
      ? encodeGroupBlock({
        ...block,
        commands: [...commands, { type: 'snapshot', snapshot: snapshotOf(this.#options.state) }]
      })
      : undefined
    // a snapshot that is too large is postponed, which only means more to read for the next coordinator
    const hasSnapshot = whole != null && whole.length <= SNAPSHOT_BLOCK_BYTES_MAX
    if (whole != null) {
      // a large one takes long to create, so more commands have to follow before the next
      this.#snapshotAfter = (hasSnapshot ? 0 : this.#bytes) + Math.max(SNAPSHOT_EVERY_BYTES, whole.length)
    }
    const data = hasSnapshot ? whole : encodeGroupBlock(block)
    const { height, token } = await this.#options.log.append(data, this.#tail)
    this.#tail = token
    this.#end = height + 1
    this.#bytes = hasSnapshot ? 0 : this.#bytes + data.length
    this.#snapshotAt = hasSnapshot ? height : this.#snapshotAt
  }
}

function keyBytesOf (command: GroupCommand): number {
  switch (command.type) {
    case 'taken':
      return command.keys.byteLength
    case 'recalled':
      return command.keys.byteLength + command.wanted.byteLength
    case 'deferred':
      return command.keys.length * RUN_BYTES_MAX
    default:
      return 0
  }
}

/** Splits commands into as few blocks as possible. */
function inBlocks (commands: readonly GroupCommand[]): GroupCommand[][] {
  const parts: GroupCommand[][] = []
  let left = 0
  for (const command of commands) {
    const bytes = ('runs' in command ? command.runs.length * RUN_BYTES_MAX : 0) + keyBytesOf(command) +
      ('reason' in command ? Buffer.byteLength(command.reason ?? '') : 0)
    const part = parts.at(-1)
    if (part == null || part.length === COMMANDS_MAX || bytes > left) {
      parts.push([command])
      left = COMMANDS_BYTES_MAX - bytes
    } else {
      part.push(command)
      left -= bytes
    }
  }

  return parts
}
