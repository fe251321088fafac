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
import type { StreamsOfCluster } from '../../../client/partition.js'

/**
 * A snapshot is written after this many bytes of commands. If the previous snapshot was larger than that, the next one
 * waits for as many bytes of commands as that snapshot had. The next coordinator reads only the last snapshot and the
 * commands after it.
 */
const SNAPSHOT_EVERY_BYTES = 256 * 1024
/** the maximum size of a block with a snapshot, which has to fit into one frame */
const SNAPSHOT_BLOCK_BYTES_MAX = 900 * 1024
/** the maximum number of commands in a block, which is below the limit of the decoder */
const COMMANDS_MAX = 8_192
/**
 * `RUN_BYTES_MAX` is the maximum size of one encoded run (a range of heights). `COMMANDS_BYTES_MAX` limits the total
 * size of the runs, keys and reasons in the commands of one block.
 */
const RUN_BYTES_MAX = 18
const COMMANDS_BYTES_MAX = 512 * 1024
/** time limit for reading a group's state from its stream, in ms */
export const GROUP_READ_TIMEOUT_MS = 10_000

/** A group's own stream. Appends are conditional on the last block, so at most one coordinator can make progress. */
export interface GroupLog {
  /** Returns the stream's blocks from a height up to its end. */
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
  /**
   * Appends a block after the block with the token `after`, and resolves once it is committed.
   *
   * @throws {TailMismatchError} if the stream has another last block
   */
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
  /**
   * The commands that were committed after `start`, with one entry for each block of the group's stream, and that
   * block's timestamp. The first entry has the commands that follow `start` in the same block.
   */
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
  // A snapshot already includes the effects of the commands that precede it in its block.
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
  // A delay in a command, such as the delay before a redelivery, begins when that command is committed. So while each
  // command is replayed, the state's clock is set to the time of the command's block.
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

/** Reads a group's state from its stream, without coordinating it. */
export async function readGroupState (
  { client, clock }: { readonly client: Pick<StreamsOfCluster, 'openPartition'>, readonly clock: Clock },
  stream: StreamId,
  signal: AbortSignal
): Promise<GroupState> {
  const group = await client.openPartition(stream, { signal })

  return stateOf(await readHistory(logOf(group), stream, signal), clock)
}

function isStart ({ type }: GroupCommand): boolean {
  return type === 'created' || type === 'snapshot'
}

interface CommitListener {
  /** true if a block must be written even without commands, to prove that this node is still the coordinator */
  readonly isProven?: boolean
  readonly answers: readonly GroupAnswer[]
  /** called once the commands are committed */
  readonly then: () => void
}

export interface GroupLogWriterOptions {
  readonly log: GroupLog
  readonly state: GroupState
  /** when this signal aborts, all writes fail with its reason */
  readonly signal: AbortSignal
  /** fills in what commands still lack before they are written, such as the tokens of dead letters */
  readonly prepare: (commands: readonly GroupCommand[]) => Promise<readonly GroupCommand[]>
  /** called when everything is written */
  readonly onIdle: () => void
  /** called when a write fails: another coordinator may have written */
  readonly onError: (err: unknown) => void
}

/** Writes a group's commands. Only one block is in flight, because each append is conditional on the previous block. */
export class GroupLogWriter {
  readonly #options: GroupLogWriterOptions
  #tail: string
  #end: Height
  #snapshotAt: Height
  #bytes = 0
  /** the value of `#bytes`, the size of the commands since the last snapshot, at which the next snapshot is due */
  #snapshotAfter = SNAPSHOT_EVERY_BYTES
  #commands: GroupCommand[] = []
  #waiting: CommitListener[] = []
  #writing = false

  /**
   * @param history - the history from which the state was computed. Its commands, which can take megabytes, aren't kept
   */
  constructor (history: Pick<GroupHistory, 'tail' | 'end' | 'snapshotAt'>, options: GroupLogWriterOptions) {
    this.#options = options
    this.#tail = history.tail
    this.#end = history.end
    this.#snapshotAt = history.snapshotAt
  }

  /**
   * Returns true if another writer has appended to the group's stream, given the height `end` at which the stream's
   * data ends now.
   */
  isBehind (end: Height | undefined): boolean {
    return !this.#writing && end != null && end > this.#end
  }

  /**
   * Returns true if no other writer has appended to the stream. While this writer is writing, it doesn't check that,
   * because its conditional append would fail in that case anyway.
   */
  async isCurrent (signal: AbortSignal): Promise<boolean> {
    const last = await this.#options.log.last(signal).catch(() => undefined)

    return last != null && !this.isBehind(last.height + 1)
  }

  /** Queues commands that were already applied to the state. Call `write` afterwards. */
  add (commands: readonly GroupCommand[]): void {
    this.#commands.push(...commands)
  }

  /** Calls `then` once all commands that were queued with `add` are committed. */
  afterCommit (then: () => void, answers: readonly GroupAnswer[] = []): void {
    this.#waiting.push({ answers, then })
  }

  /**
   * Resolves once all commands that were queued with `add` are committed.
   *
   * @param isProven - if true, a block is written even if there are no commands. The append is conditional, so its
   *   success proves that no other coordinator has written since this one's last block
   * @throws the reason of the writer's signal, if that aborts before the commit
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
    // `#writing` is cleared without any `await` after the last check of the queue, so that the next event starts a new
    // write.
    this.#writing = false
  }

  /**
   * Writes one block with these commands, and adds a snapshot if one is due.
   *
   * @param isAll - true if all commands that were taken from the queue fit into this one block
   */
  async #append (commands: readonly GroupCommand[], isAll: boolean): Promise<void> {
    const block = { commands, snapshotAt: this.#snapshotAt }
    // A snapshot is only valid if no commands have been applied to the state after those in this block. More commands
    // may have been applied while the tokens of dead letters were looked up.
    const whole = isAll && this.#commands.length === 0 && this.#bytes >= this.#snapshotAfter
      ? encodeGroupBlock({
        ...block,
        commands: [...commands, { type: 'snapshot', snapshot: snapshotOf(this.#options.state) }]
      })
      : undefined
    // A snapshot that is too large is postponed. The next coordinator then merely has more commands to read.
    const hasSnapshot = whole != null && whole.length <= SNAPSHOT_BLOCK_BYTES_MAX
    if (whole != null) {
      // A large snapshot takes long to create, so the larger this one is, the more commands have to follow before the
      // next snapshot is attempted.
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
