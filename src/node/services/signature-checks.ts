/** Refuses signed records that readers would reject, and unsigned ones in a stream with `requireSignatures`. */
import { nextTurn } from '../../base/clock.js'
import { MalformedRecordError } from '../../base/errors.js'
import {
  authorOf,
  ID_HEADER,
  idOfRecord,
  idWindowMsOf,
  SIGNATURE_HEADER,
  SIGNATURE_VALID_MS,
  signatureOfRecord
} from '../../chain/index.js'
import { signingTimesOf, whyUntimely } from '../../chain/records/record-signature.js'
import type { Clock } from '../../base/clock.js'
import type { Frame, Settings, StreamId, Timestamp } from '../../chain/index.js'

/** After so many records, which take a few milliseconds to verify, the node does its other work. */
const RECORDS_PER_TURN = 16

/**
 * @param sender - a native client's peer id. It must be the author, so that it can't replay another writer's record
 * @throws {MalformedRecordError} for the first record that has no valid signature for the partition
 */
export async function checkSignatures (
  frames: readonly Frame[],
  partition: StreamId,
  clock: Clock,
  sender?: string
): Promise<void> {
  let index = 0
  for (const frame of frames) {
    for (const data of frame.data()) {
      const problem = signatureProblemOf(data, partition, sender)
      if (problem != null) {
        throw new MalformedRecordError(`the stream requires signatures, and record ${index} ${problem}`, 0)
      }
      index++
      if (index % RECORDS_PER_TURN === 0) {
        await nextTurn(clock)
      }
    }
  }
}

/**
 * Checks the times of signatures in advance, for frames that must be written together or that can't be refused later.
 * The master checks each other frame when it gives the frame its time.
 *
 * @param timestamp - the time that the partition's next block would get
 * @throws {MalformedRecordError}
 */
export function checkSigningTimes (frames: readonly Frame[], partition: StreamId, timestamp: Timestamp): void {
  for (const frame of frames) {
    const refusal = whyUntimely(signingTimesOf(frame, partition), timestamp)
    if (refusal != null) {
      throw refusal
    }
  }
}

/**
 * Checks that a gateway's client can't set a key back by replaying another author's record. Once a compaction has
 * removed the original, readers can't recognize the copy. So the master must recognize it, by its signed id.
 *
 * @param settings - those of the genesis. A stream that requires signatures can't get compaction later, and the
 *   originals stay lost if it is turned off
 * @throws {MalformedRecordError} if the stream was created with compaction, and would accept one of the records again
 */
export function checkReplayProtection (records: Iterable<Uint8Array>, settings: Settings): void {
  if (settings.compact == null) {
    return
  }
  const reason = 'a replayed record could set a key back in this stream, which was created with compaction'
  if (idWindowMsOf(settings) < SIGNATURE_VALID_MS) {
    const minutes = SIGNATURE_VALID_MS / 60_000
    const remedy = `Use Catenary's own client, or a stream whose id window has at least ${minutes} minutes`
    throw new MalformedRecordError(`${reason}. ${remedy}`, 0)
  }
  if ([...records].some(data => idOfRecord(data) == null)) {
    throw new MalformedRecordError(`${reason}. Give each record a unique header ${ID_HEADER} before you sign it`, 0)
  }
}

function signatureProblemOf (data: Uint8Array, partition: StreamId, sender?: string): string | undefined {
  const signature = signatureOfRecord(data)
  if (signature == null) {
    return `has none. Write it with sign: true, or give it a well-formed ${SIGNATURE_HEADER} as its last header`
  }
  if (sender != null && signature.author !== sender) {
    return `names the author ${signature.author}, but was sent by ${sender}. Write it with sign: true`
  }
  if (authorOf(data, partition) == null) {
    return `has an invalid one. Sign its time, key, headers and value for the partition ${partition}`
  }

  return undefined
}
