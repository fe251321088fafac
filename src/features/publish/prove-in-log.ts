import {
  BlockKind,
  bytesEqual,
  concat,
  decodeRecord,
  hashedHeaderOf,
  HASH_BYTES,
  rootOfPath,
  sha256,
  toBase64,
  toText
} from '../../chain/index.js'
import { RecordNotFoundError, InvalidLogError, NotPublishedYetError } from '../../base/errors.js'
import { abortSignal, custom, objectWith, Options } from '../../base/options.js'
import { formatCheckpoint, LOG_KEY, parseNoteKey } from './checkpoint.js'
import { logAt } from './log-files.js'
import { KEY_FILE, readCheckpoint } from './publish.js'
import { TileTree } from './tiles.js'
import { indexOf, readRecoveries } from './logged-recoveries.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import { partsOf } from '../../client/partitions/partitions.js'
import type { OptionTable } from '../../base/options.js'
import type { Height } from '../../chain/index.js'
import type { Partition } from '../../client/partition.js'
import type { Checkpoint, NoteKey } from './checkpoint.js'
import type { LogFiles } from './log-files.js'
import type { StreamHandle } from '../../client/partitions/partitions.js'

export interface LogOptions {
  /** the log's URL or directory, or an object that reads its files */
  readonly log: string | Pick<LogFiles, 'read'>
  readonly signal?: AbortSignal | undefined
}

const LOG_OPTIONS = new Options(
  'proveInLog',
  {
    log: custom<string | Pick<LogFiles, 'read'>>(
      'the URL or directory of a log',
      value => typeof value === 'string' ? value !== '' : files.check(value, 'log') != null
    ).needed,
    signal: abortSignal
  } satisfies OptionTable<LogOptions>
)
const files = objectWith<Pick<LogFiles, 'read'>>('the files of a log', 'read')

/** A record and its proof. */
export interface LoggedRecord {
  readonly height: Height
  /** the record's data; in a stream of records, the value */
  readonly data: Uint8Array
  /** the text of a `.tlog-proof` file (c2sp.org/tlog-proof) */
  readonly proof: string
}

/** A log with its newest checkpoint, whose signature is valid. */
export interface OpenedLog {
  readonly files: Pick<LogFiles, 'read'>
  readonly key: NoteKey
  readonly checkpoint: Checkpoint
}

/** Reads a log's key and checkpoint. @throws {InvalidLogError} if there is no log, or its checkpoint is invalid */
export async function openLog ({ log, signal }: LogOptions): Promise<OpenedLog> {
  const files = typeof log === 'string' ? logAt(log, signal) : log
  const keyText = await files.read(KEY_FILE)
  const key = keyText == null ? undefined : parseNoteKey(toText(keyText).trim(), LOG_KEY)
  const checkpoint = key == null ? undefined : await readCheckpoint(files, key)
  if (key == null || checkpoint == null) {
    throw new InvalidLogError(
      `${typeof log === 'string' ? log : 'it'} has no ${key == null ? KEY_FILE : 'checkpoint yet'}`
    )
  }

  return { files, key, checkpoint }
}

/**
 * Returns a record's data, and a proof that a published log contains it, which others can verify with their own tools.
 * The proof is verified before it is returned.
 *
 * @param block - its token or height
 * @throws {NotPublishedYetError} if the log's checkpoint doesn't include the record
 * @throws {InvalidLogError} if the log is invalid, or doesn't belong to the stream
 * @throws {RecordNotFoundError} {@link TrimmedError} if the stream has no such record, or no longer has it
 */
export async function proveInLog (
  handle: StreamHandle,
  block: string | Height,
  options: LogOptions
): Promise<LoggedRecord> {
  const stream = partsOf(handle, 'proveInLog: the stream').single('A transparency log')
  const { log, signal } = LOG_OPTIONS.of(options)
  const height = typeof block === 'number' ? block : (await stream.fetch(block, { signal })).height
  const { files, checkpoint } = await openLog({ log, signal })
  const index = indexOf((await readRecoveries(files)).filter(each => each.index < checkpoint.size), height)
  if (index >= checkpoint.size) {
    throw new NotPublishedYetError(height, checkpoint.size)
  }

  const { entry, extra, data } = await readBlock(stream, height, signal)
  const path = await new TileTree(async path => await files.read(path), checkpoint.size).inclusion(index)
  const root = rootOfPath(entry, index, checkpoint.size, path)
  if (root == null || !bytesEqual(root, checkpoint.root)) {
    throw new InvalidLogError(`it does not have the record of stream ${stream.id} at height ${height}`)
  }
  const lines = [
    'c2sp.org/tlog-proof@v1',
    `extra ${toBase64(extra)}`,
    `index ${index}`,
    ...path.map(toBase64),
    '',
    formatCheckpoint(checkpoint)
  ]

  return { height, data, proof: lines.join('\n') }
}

/**
 * Reads a data block for a proof. `entry` is the block's hash. `data` is the block's data, or in a stream of records
 * the record's value. `extra` has the other bytes that are needed to compute the hash from `data`.
 */
async function readBlock (
  stream: Partition,
  height: Height,
  signal: AbortSignal | undefined
): Promise<{ readonly entry: Uint8Array, readonly extra: Uint8Array, readonly data: Uint8Array }> {
  for await (const { frames } of stream.batches({ from: height, until: height + 1, horizon: ANY_HORIZON, signal })) {
    for (const frame of frames) {
      for (const cursor = frame.cursor(); frame.kind === BlockKind.data && cursor.next();) {
        if (cursor.height === height && !cursor.isErased) {
          const header = hashedHeaderOf(cursor)
          const data = stream.settings.content === 'records'
            ? decodeRecord(cursor.data).value ?? new Uint8Array()
            : cursor.data

          return {
            entry: sha256(header),
            extra: concat([
              header.subarray(HASH_BYTES),
              cursor.salt,
              cursor.data.subarray(0, cursor.data.length - data.length)
            ]),
            data: Uint8Array.from(data)
          }
        }
      }
    }
  }

  throw new RecordNotFoundError(`${height}`)
}
