/**
 * Replaces a stream that can't be written to, because most shards of its last segment are permanently lost, with a new
 * one: under the same name, with all remaining blocks. Copied blocks are numbered, so repeating the call finishes an
 * interrupted recovery.
 */
import { Backoff } from '../../base/backoff.js'
import {
  CatenaryError,
  CorruptSegmentError,
  InvalidArgumentError,
  QuorumLostError,
  StreamNotFoundError,
  StreamRemovedError,
  StreamUnavailableError,
  UnknownSegmentError
} from '../../base/errors.js'
import type { Clock } from '../../base/clock.js'
import type { Height, HeightRange, SegmentId, Settings, StreamId } from '../../chain/index.js'
import type { NodeStatus, ShardStatus } from '../../protocols/admin/service.js'
import type { Stream } from '../stream.js'

/** name of the writer that copies the blocks */
const WRITER = 'recovery'
const LOOK = { firstMs: 100, maxMs: 2_000 }

/** A range of missing heights `[from, to)` in the recovered stream. */
export interface MissingBlocks {
  readonly from: Height
  readonly to: Height
}

export interface Recovery {
  /** the new stream, which has taken over the name */
  readonly stream: Stream
  /** id of the replaced stream, by which it can still be read */
  readonly ancestor: StreamId
  /** number of copied data blocks */
  readonly blocks: number
  /** end of the replaced stream's remaining blocks; any blocks written after it are lost */
  readonly end: Height
  /** blocks that are lost before `end` */
  readonly missing: readonly MissingBlocks[]
  /** heights in the last segment, which were copied on the word of one node: no majority is left to confirm them */
  readonly unconfirmed: HeightRange
}

export interface RecoverContext {
  /** peer id of the client that recovers */
  readonly peerId: string
  readonly clock: Clock
  readonly open: (nameOrId: string) => Promise<Stream>
  readonly create: (settings: Settings, ancestor: StreamId) => Promise<Stream>
  readonly status: () => Promise<ReadonlyArray<{ readonly peerId: string, readonly status?: NodeStatus }>>
  /** Returns true if each of these nodes answers that it doesn't have the segment. */
  readonly isAtNone: (nodes: Iterable<string>, stream: StreamId, segment: SegmentId) => Promise<boolean>
  readonly signal?: AbortSignal
}

/**
 * Recovers a stream; see `Client.recoverStream`. @throws {InvalidArgumentError} if the stream can be written to, or may
 * be again, or if data would be lost and `acceptLoss` isn't set
 */
export async function recoverStream (name: string, acceptLoss: boolean, context: RecoverContext): Promise<Recovery> {
  const { peerId, open, create, signal } = context
  const found = await open(name)
  // an unfinished recovery only lets its creator write
  const isBegun = found.ancestor != null && found.settings.writers.join() === peerId
  const old = isBegun ? await leftOf(found.ancestor, context) : found
  if (old == null) {
    // the replaced stream's writers aren't known any longer: its admins have to grant access again
    await found.alter({ writers: [] }, { signal })
    return { stream: found, ancestor: found.ancestor!, blocks: 0, end: 0, missing: [], unconfirmed: { from: 0, to: 0 } }
  }
  if (!isBegun) {
    await checkLost(old, acceptLoss, context)
  }
  const { settings } = await old.info({ signal })
  const stream = isBegun ? found : await create({ ...settings, writers: [peerId] }, old.id)
  const node = await untilReadable(old, context)
  const copied = await copy(old, stream, node, context)
  // never only the creator, who has access anyway: that would mark the recovery as unfinished
  await stream.alter({ writers: settings.writers.join() === peerId ? [] : settings.writers }, { signal })

  return { stream, ancestor: old.id, ...copied }
}

/**
 * Opens the replaced stream; undefined if all nodes answer and none has any of its data. @throws
 * {StreamUnavailableError} if an unreachable node may have some
 */
async function leftOf (ancestor: StreamId, { open, status }: RecoverContext): Promise<Stream | undefined> {
  try {
    return await open(ancestor)
  } catch (err) {
    const reports = await status()
    const { members, answering } = whoIsThere(reports)
    const isGone = (err instanceof StreamUnavailableError || err instanceof StreamNotFoundError ||
      (err instanceof StreamRemovedError && err.until === 0)) &&
      !reports.some(({ status }) => status?.shards.some(({ stream }) => stream === ancestor))
    if (!isGone || answering.size === 0 || [...members].some(peer => !answering.has(peer))) {
      throw err
    }
    return undefined
  }
}

/** Returns the cluster's members and those that are reachable, as reported by the nodes that answer. */
function whoIsThere (
  reports: Awaited<ReturnType<RecoverContext['status']>>
): { readonly members: ReadonlySet<string>, readonly answering: ReadonlySet<string> } {
  return {
    members: new Set(reports.flatMap(({ status }) => status?.nodes ?? []).map(({ peerId }) => peerId)),
    answering: new Set(reports.flatMap(({ peerId, status }) => status == null ? [] : [peerId]))
  }
}

async function checkLost (old: Stream, acceptLoss: boolean, { status, signal }: RecoverContext): Promise<void> {
  const failure = await old.tail({ signal }).then(() => undefined, (err: unknown) => err as Error)
  if (failure == null) {
    throw new InvalidArgumentError(`${old.name} can be written to: there is nothing to recover`)
  }
  if (!(failure instanceof CatenaryError) || !failure.retryable) {
    throw failure
  }

  const { segments } = await old.info({ signal })
  const shards = new Set([
    ...segments.at(-1)?.shards.map(({ peerId }) => peerId) ?? [],
    ...failure instanceof QuorumLostError ? failure.missing : []
  ])
  const { members, answering } = whoIsThere(await status())
  const away = [...shards].filter(peer => members.has(peer) && !answering.has(peer))
  if (away.length > 0) {
    throw new InvalidArgumentError(
      `${
        away.join(', ')
      } may come back with the missing data of ${old.name}: start it, or remove it with force if it is permanently lost`
    )
  }
  if (!acceptLoss) {
    throw new InvalidArgumentError(
      `${old.name} has lost most shards of its last segment, and the blocks that only they had. To continue with the remaining blocks, pass acceptLoss`
    )
  }
}

/**
 * Waits until all reachable shards of the last segment know that it has ended; resolves with the node that has most of
 * it.
 */
async function untilReadable (old: Stream, { status, clock, signal }: RecoverContext): Promise<string | undefined> {
  const backoff = new Backoff(LOOK)
  while (true) {
    const shards = (await status()).flatMap(({ peerId, status }) =>
      (status?.shards ?? [])
        .filter(({ stream, state }) => stream === old.id && state === 'opened').map(shard => ({ peerId, shard }))
    )
    if (shards.every(({ shard }) => isReadable(shard))) {
      return shards.sort((a, b) =>
        b.shard.number - a.shard.number || b.shard.epoch - a.shard.epoch || b.shard.end - a.shard.end
      )[0]?.peerId
    }
    await clock.delay(backoff.next(), signal)
  }
}

function isReadable ({ end, commitEnd, endKnown }: ShardStatus): boolean {
  return endKnown && commitEnd === end
}

async function copy (
  old: Stream,
  stream: Stream,
  node: string | undefined,
  { status, isAtNone, signal }: RecoverContext
): Promise<Pick<Recovery, 'blocks' | 'end' | 'missing' | 'unconfirmed'>> {
  const { segments } = await old.info({ signal })
  const { members } = whoIsThere(await status())
  const writer = stream.writer({ name: WRITER })
  const missing: MissingBlocks[] = []
  let end = segments[0]?.baseHeight ?? 0
  let blocks = 0

  for (const [index, { segment }] of segments.entries()) {
    const until = segments[index + 1]?.baseHeight
    // reading a segment that no node has would wait for it, and there may be many. A segment that can't be read for
    // another reason isn't lost
    const isLost = await isAtNone(members, old.id, segment) ||
      await read(until).then(() => false, async (err: unknown) => {
        // another segment may have followed the last listed one, without any remaining copy
        const lacked =
          until == null && err instanceof StreamUnavailableError && err.cause instanceof UnknownSegmentError
            ? err.cause.segment as SegmentId
            : segment
        if (
          !(err instanceof StreamUnavailableError || err instanceof UnknownSegmentError ||
            err instanceof CorruptSegmentError) || !await isAtNone(members, old.id, lacked)
        ) {
          throw err
        }
        return lacked === segment
      })
    if (until != null) {
      if (isLost) {
        const before = missing.at(-1)?.to === end ? missing.pop() : undefined
        missing.push({ from: before?.from ?? end, to: until })
      }
      end = until
    }
  }
  await writer.close()

  return { blocks, end, missing, unconfirmed: { from: Math.min(end, segments.at(-1)?.baseHeight ?? 0), to: end } }

  async function read (until: Height | undefined): Promise<void> {
    const trust = until == null ? 'node' : 'majority'
    for await (const block of old.stream({ from: end, until, fresh: false, node, trust, signal })) {
      if (!writer.write(old.settings.content === 'records' ? block.record() : block.data)) {
        await writer.drained({ signal })
      }
      end = block.height + 1
      blocks++
    }
  }
}
