import { bytesEqual, fromText, isHashId, publicKeyOf, recoveryOf, toText } from '../../chain/index.js'
import { pause } from '../../base/deadline.js'
import { systemClock } from '../../base/clock.js'
import {
  BusyError,
  CatenaryError,
  InvalidArgumentError,
  InvalidLogError,
  RecoveryNotAcceptedError,
  TrimmedError
} from '../../base/errors.js'
import {
  abortSignal,
  callback,
  custom,
  flag,
  listOf,
  milliseconds,
  objectWith,
  Options,
  text
} from '../../base/options.js'
import { loadOrMakeKey, signerOf } from '../../transport/keys.js'
import {
  checkpointBody,
  findSignature,
  formatCheckpoint,
  formatNoteKey,
  LOG_KEY,
  parseCheckpoint,
  signatureLine
} from './checkpoint.js'
import { addEntries, addStored } from './entries.js'
import { parsePolicy } from './policy.js'
import { readEntries, storedSize, TileBuilder, TileTree } from './tiles.js'
import { cosign } from './witnesses.js'
import { heightAfter, indexOf, readRecoveries, writeRecoveries } from './logged-recoveries.js'
import { partsOf } from '../../client/partitions/partitions.js'
import { formatCount } from '../../base/format-count.js'
import { shell } from '../../base/shell.js'
import type { Height, Receipt, Recovery, Signer } from '../../chain/index.js'
import type { OptionTable } from '../../base/options.js'
import type { Partition } from '../../client/partition.js'
import type { Checkpoint, NoteKey } from './checkpoint.js'
import type { LogFiles } from './log-files.js'
import type { Policy } from './policy.js'
import type { EntriesOptions } from './entries.js'
import type { LoggedRecovery } from './logged-recoveries.js'
import type { StreamHandle } from '../../client/partitions/partitions.js'

/** file with the newest checkpoint */
export const CHECKPOINT_FILE = 'checkpoint'
/** file with the log's public key */
export const KEY_FILE = 'log.vkey'

/**
 * While the log is far behind its stream, a checkpoint is written after about this many blocks. After a crash, the
 * publisher repeats at most this much work.
 */
const ROUND_BLOCKS = 1_000_000
/**
 * The lowest `minLagMs` that a compacted stream must have to be published. It gives the publisher time to read each
 * block before a compaction removes it.
 */
const COMPACT_LAG_MS = 3_600_000
const ORIGIN_BYTES_MAX = 255
const PATH_LENGTH_MAX = 4096
const POLICY_LENGTH_MAX = 1_000_000
/**
 * How often witnesses sign a checkpoint again if there are no new blocks, in ms. The new signatures show that the log
 * is still maintained.
 */
const RENEW_MS = 10 * 60_000

export interface PublishOptions {
  /** where to store the log: `folder(path)`, `bucket(url)`, or your own functions */
  readonly to: LogFiles
  /**
   * the log's unique name, by convention a URL without its scheme, such as `example.com/orders`. It can never change
   */
  readonly origin: string
  /** file of the log's private key, created if it doesn't exist. Use it for this log only, and don't publish it */
  readonly keyFile: string
  /**
   * the witnesses that are asked to sign each checkpoint, as the text of a tlog-policy file (c2sp.org/tlog-policy). A
   * checkpoint is published once the policy's quorum has signed it @default none
   */
  readonly policy?: string
  /**
   * The ids of the stream's recoveries that the stream's owner has confirmed. The log only continues past a recovery
   * that is listed here. Recoveries that the log's checkpoint already includes needn't be given again. @default none
   */
  readonly recoveries?: readonly string[] | undefined
  /** time between checkpoints, in ms @default 10000 */
  readonly everyMs?: number | undefined
  /** stop at the stream's current end @default false */
  readonly once?: boolean | undefined
  readonly signal?: AbortSignal | undefined
  /** receives each new checkpoint */
  readonly onCheckpoint?: ((checkpoint: Checkpoint) => void) | undefined
  /**
   * receives errors after which the publisher continues or tries again, such as the failure of an individual witness.
   */
  readonly onFailure?: ((error: Error) => void) | undefined
}

const PUBLISH_OPTIONS = new Options(
  'publish',
  {
    to: objectWith<LogFiles>('the files of a log, as returned by folder(path)', 'read', 'write').needed,
    origin: custom<string>(
      `a name of 1 to ${ORIGIN_BYTES_MAX} bytes without spaces or +, such as example.com/orders`,
      value =>
        typeof value === 'string' && /^[^\s+]+$/.test(value) && value.isWellFormed() &&
        fromText(value).length <= ORIGIN_BYTES_MAX
    ).needed,
    keyFile: text(PATH_LENGTH_MAX).needed,
    policy: text(POLICY_LENGTH_MAX).notUndefined('publish without witnesses'),
    recoveries: listOf(custom<string>('the id of a recovery', value => typeof value === 'string' && isHashId(value)))
      .or([]),
    everyMs: milliseconds(1).or(10_000),
    once: flag.or(false),
    signal: abortSignal,
    onCheckpoint: callback(),
    onFailure: callback()
  } satisfies OptionTable<PublishOptions>
)

/** What a round of publishing works with. */
interface Publication {
  readonly stream: Partition
  readonly to: LogFiles
  readonly key: NoteKey
  readonly signer: Signer
  readonly policy: Policy | undefined
  /** the ids of the recoveries past which the log may continue */
  readonly accepted: readonly string[]
  readonly signal: AbortSignal
  readonly onCheckpoint: PublishOptions['onCheckpoint']
  readonly onFailure: PublishOptions['onFailure']
}

/**
 * Publishes a stream as a transparency log: the entries are the hashes of its records, in order. Continues an existing
 * log, and only includes records that a majority of their copies has certified. It ends when the stream is locked and
 * completely published, when the signal aborts or, with `once`, at the stream's end. It resolves with the log's newest
 * checkpoint, or undefined if the stream has no records.
 *
 * @throws {InvalidLogError} if the files belong to another stream, origin or key, or are damaged
 * @throws {RecoveryNotAcceptedError} if the stream has a new recovery whose id isn't in `recoveries`
 * @throws {TrimmedError} if the stream's next record was deleted before it was published
 * @throws {InvalidArgumentError} if an option is invalid, or the stream has the durability `interval`
 */
export async function publish (handle: StreamHandle, options: PublishOptions): Promise<Checkpoint | undefined> {
  const stream = partsOf(handle, 'publish: the stream').single('A transparency log')
  const {
    to,
    origin,
    keyFile,
    policy: policyText,
    recoveries: accepted,
    everyMs,
    once,
    signal = new AbortController().signal,
    onCheckpoint,
    onFailure
  } = PUBLISH_OPTIONS.of(options)
  checkPublishable(stream)
  const policy = policyText == null ? undefined : parsePolicy(policyText)
  const signer = signerOf(await loadOrMakeKey(keyFile))
  const key: NoteKey = { name: origin, type: LOG_KEY, publicKey: publicKeyOf(signer.peerId)! }
  let renewAtMs = 0
  const publication: Publication = {
    stream,
    to,
    signer,
    policy,
    accepted,
    key,
    signal,
    onCheckpoint: checkpoint => {
      renewAtMs = systemClock.nowMs() + RENEW_MS
      onCheckpoint?.(checkpoint)
    },
    onFailure
  }
  await claim(publication)

  let checkpoint: Checkpoint | undefined
  let reached: Height = 0
  while (!signal.aborted) {
    let isBehind = false
    try {
      // The lock is checked before the end is read. If the stream was locked by then, no block can follow that end.
      const isLast = once || (await stream.info({ last: 1, signal })).locked
      const { end } = await stream.tail({ signal })
      if (end > reached) {
        await stream.info({ last: 1, signal }) // The new blocks may have been written with other settings.
        checkPublishable(stream)
      }
      const round = end === 0
        ? undefined
        : await extend(publication, end, policy != null && systemClock.nowMs() >= renewAtMs)
      checkpoint = round?.checkpoint
      isBehind = round != null && round.end < end && round.end > reached
      reached = round?.end ?? 0
      if (!isBehind && isLast) {
        break
      }
    } catch (err) {
      if (signal.aborted) {
        break
      }
      if (once || !(err instanceof CatenaryError && err.retryable)) {
        throw err
      }
      onFailure?.(err)
    }
    if (!isBehind) {
      await pause(systemClock, everyMs, signal).catch(() => {})
    }
  }

  return checkpoint
}

/**
 * @throws {InvalidArgumentError} if the stream could lose a block after it was published, or before it can be published
 */
function checkPublishable (stream: Partition): void {
  if (stream.settings.durability === 'interval') {
    throw new InvalidArgumentError(
      `publish: ${stream.name} has the durability interval, so a power failure could undo what was published. Change it to sync first`
    )
  }
  if ((stream.settings.compact?.minLagMs ?? Infinity) < COMPACT_LAG_MS) {
    throw new InvalidArgumentError(
      `publish: ${stream.name} could be compacted before its records are published. First run: ${shell`catenary stream alter ${stream.name} --min-lag 1h`}`
    )
  }
}

/**
 * Writes the log's public key. If the log has a key already, that key must be the same as ours.
 *
 * @throws {InvalidLogError}
 */
async function claim ({ to, key }: Publication): Promise<void> {
  await to.tidy?.('')
  const expected = formatNoteKey(key)
  const found = await to.read(KEY_FILE)
  if (found == null) {
    await to.write(KEY_FILE, fromText(`${expected}\n`))
  } else if (toText(found).trim() !== expected) {
    throw new InvalidLogError(
      `it has the key ${
        toText(found).trim()
      } instead of ${expected}. Use its origin and private key, or publish to another place`
    )
  }
}

/**
 * Adds the stream's next certified blocks to the log. Returns the log's newest checkpoint, and the height after the
 * last block that the checkpoint includes.
 *
 * @param isRenewal - whether witnesses sign the checkpoint again if there are no new blocks
 */
async function extend (
  publication: Publication,
  end: Height,
  isRenewal: boolean
): Promise<{ readonly checkpoint: Checkpoint, readonly end: Height }> {
  const { stream, to, key, accepted, signal, onCheckpoint } = publication
  const previous = await readCheckpoint(to, key)
  const builder = await TileBuilder.resume(async path => await to.read(path), previous?.size ?? 0)
  if (previous != null && !bytesEqual(await builder.root(), previous.root)) {
    throw new InvalidLogError('its tiles do not have the root of its checkpoint. Restore it from a copy')
  }
  const recoveries = await stream.recoveries({ signal })
  const listed = await readRecoveries(to)
  // The list of recoveries is written before the checkpoint, so it may have recoveries that no checkpoint includes yet.
  const logged = listed.filter(({ index }) => index < builder.size)
  const added = recoveries.filter(({ id }) => logged.every(each => each.id !== id))
  const unknown = added.find(({ id }) => !accepted.includes(id))
  if (unknown != null) {
    throw new RecoveryNotAcceptedError(stream.id, unknown.id, unknown.key, unknown.timestamp, unknown.cut)
  }
  const from = heightAfter(logged, builder.size)
  if (added.length === 0 && from > end) {
    throw new InvalidLogError(
      `it has ${
        formatCount(from, 'entry', 'entries')
      }, and stream ${stream.id} has ${end}. It belongs to another stream`
    )
  }

  const until = added.at(-1)?.end ?? Math.min(end, from + ROUND_BLOCKS)
  const height = (recoveries.find(({ resumeAt }) => resumeAt === until)?.end ?? until) - 1
  const receipt = await receiptFor(publication, { height, end, recoveries, hasCheckpoint: previous != null })
  if (receipt == null) {
    return { checkpoint: previous!, end: from }
  }
  /** folders with new full tiles */
  const grown = new Set<string>()
  const adding: Adding = {
    follow: true,
    signal,
    onFull: async files => {
      await writeAll(to, files)
      for (const path of files.keys()) {
        grown.add(path.slice(0, path.lastIndexOf('/')))
      }
    }
  }
  const all = added.length === 0
    ? logged
    : await addRecoveries(publication, builder, { recoveries, added, listed }, adding)
  await addEntries(stream, builder, { ...adding, from: heightAfter(all, builder.size), until: receipt.end })
  if (!bytesEqual(builder.lastEntry!, receipt.hash)) {
    throw new InvalidLogError(
      `its last record is not that of stream ${stream.id} at height ${receipt.end - 1}. It belongs to another stream`
    )
  }
  if (builder.size === previous?.size && !isRenewal) {
    return { checkpoint: previous, end: from }
  }

  await writeAll(to, builder.partial())
  // A power failure before this sync may lose new tiles. The next publisher then writes them again, because it
  // continues from the last checkpoint.
  await to.sync?.()
  for (const folder of grown) {
    await to.tidy?.(folder)
  }
  const checkpoint = await signedCheckpoint(publication, builder, previous?.size ?? 0)
  await to.write(CHECKPOINT_FILE, fromText(formatCheckpoint(checkpoint)))
  onCheckpoint?.(checkpoint)

  return { checkpoint, end: heightAfter(all, builder.size) }
}

/**
 * Returns a receipt that covers the block at `height`. Returns undefined if all blocks are trimmed, and the log already
 * has a checkpoint.
 *
 * @throws {BusyError} if the receipt's proof includes a recovery that isn't among `recoveries`
 */
async function receiptFor (
  { stream, signal }: Publication,
  { height, end, recoveries, hasCheckpoint }: {
    readonly height: Height,
    readonly end: Height,
    readonly recoveries: readonly Recovery[],
    readonly hasCheckpoint: boolean
  }
): Promise<Receipt | undefined> {
  const proof = await stream.prove({ height, signal }).catch(
    (err: unknown) => {
      if (err instanceof TrimmedError && err.height >= end && hasCheckpoint) {
        return undefined // All blocks are trimmed, so the shards can certify nothing until the next block is written.
      }
      throw err
    }
  )
  if (proof == null) {
    return undefined
  }
  const { receipt, recoveryFrame, seals } = proof
  const used = [...seals, ...recoveryFrame == null ? [] : [{ frameBytes: recoveryFrame, certificate: receipt }]]
  if (used.flatMap(seal => recoveryOf(seal) ?? []).some(({ id }) => recoveries.every(each => each.id !== id))) {
    throw new BusyError(`Stream ${stream.id} has just been recovered`)
  }
  return receipt
}

/** Returns a new checkpoint, signed by the log and its witnesses. @param known - the previous checkpoint's size */
async function signedCheckpoint (
  { to, key, signer, policy, signal, onFailure }: Publication,
  builder: TileBuilder,
  known: number
): Promise<Checkpoint> {
  const root = await builder.root()
  const body = checkpointBody(key.name, builder.size, root)
  const own: Checkpoint = {
    origin: key.name,
    size: builder.size,
    root,
    body,
    signatures: [signatureLine(key, await signer.sign(fromText(body)))]
  }
  const tree = new TileTree(async path => await to.read(path), builder.size)
  return policy == null ? own : await cosign(policy, { checkpoint: own, tree, known, signal, onFailure })
}

type Adding = Omit<EntriesOptions, 'from' | 'until'>

interface NewRecoveries {
  /** all recoveries of the stream */
  readonly recoveries: readonly Recovery[]
  /** the recoveries that the log's checkpoint doesn't include */
  readonly added: readonly Recovery[]
  /**
   * The recoveries in the log's `recoveries.json`. They may include some of `added`, if an earlier round of publishing
   * was interrupted.
   */
  readonly listed: readonly LoggedRecovery[]
}

/**
 * Adds the stream's blocks to the log, up to the seal of the last recovery, and returns the log's new list of
 * recoveries. The log's files may already have entries for blocks that a recovery has cut off. These entries stay. That
 * holds even if no published checkpoint includes them, because a witness may have signed them.
 */
async function addRecoveries (
  { stream, to }: Publication,
  builder: TileBuilder,
  { recoveries, added, listed }: NewRecoveries,
  adding: Adding
): Promise<LoggedRecovery[]> {
  const read = async (path: string): Promise<Uint8Array | undefined> => await to.read(path)
  const logged = listed.filter(({ index }) => index < builder.size)
  const size = await storedSize(read, builder.size)

  for (const { id, cut, end, resumeAt } of added) {
    // A restore from an older backup replaces the recoveries that the stream had after that backup.
    const replaced = logged.slice(1 + logged.findLastIndex(each => recoveries.some(({ id }) => id === each.id)))
    const from = Math.min(cut, ...replaced.map(each => each.from))
    await addEntries(stream, builder, { ...adding, from: heightAfter(logged, builder.size), until: from })
    let before = from === 0 ? undefined : builder.lastEntry
    if (from > 0 && heightAfter(logged, builder.size) > from) {
      const at = indexOf(logged, (logged.find(each => each.resumeAt === from)?.end ?? from) - 1)
      before = (await readEntries(read, at, at + 1, size).next()).value
    }

    const begun = listed[logged.length]
    await addStored(builder, read, { ...adding, until: begun?.id === id ? begun.index : size, size })
    logged.push({ id, index: builder.size, from, end, resumeAt })
    if (begun?.id !== id) {
      await writeAll(to, builder.partial())
      await to.sync?.()
      await writeRecoveries(to, logged)
    }
    builder.lastEntry = before
    await addEntries(stream, builder, { ...adding, from, until: end })
  }

  return logged
}

async function writeAll (to: LogFiles, files: ReadonlyMap<string, Uint8Array>): Promise<void> {
  await Promise.all([...files].map(async ([path, bytes]) => {
    await to.write(path, bytes)
  }))
}

/**
 * Returns a log's newest checkpoint; undefined if there is none.
 *
 * @throws {InvalidLogError} if the key didn't sign the checkpoint
 */
export async function readCheckpoint (files: Pick<LogFiles, 'read'>, key: NoteKey): Promise<Checkpoint | undefined> {
  const bytes = await files.read(CHECKPOINT_FILE)
  if (bytes == null) {
    return undefined
  }
  const checkpoint = parseCheckpoint(bytes)
  if (checkpoint.origin !== key.name || findSignature(checkpoint.body, checkpoint.signatures, key) == null) {
    throw new InvalidLogError(`its checkpoint is not signed by ${formatNoteKey(key)}`)
  }

  return checkpoint
}
