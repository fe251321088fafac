/** Judges tail records for this node, whether they come from gossip, the DHT or other nodes' answers. */
import { decodeCertificate, verifyCertificate } from '../chain/index.js'
import { CatenaryError, InvalidRecordError, StorageError } from '../base/errors.js'
import { isPlausible } from '../base/peer-claims.js'
import { compareTails, openTailRecord } from './tail-record.js'
import type { Certificate, StreamId, Timestamp, VerifySignature } from '../chain/index.js'
import type { TailCheck, TailStanding, ShardsOf } from './ports.js'
import type { Tail, TailPlace } from './tail-record.js'

export interface TailCheckOptions {
  readonly verify: VerifySignature
  /** compares certificates with valid signatures to this node's own; throws if one contradicts them */
  readonly checkForFork?: (certificate: Certificate) => Promise<void>
  /** returns undefined as long as the catalog isn't read */
  readonly isMember: (peer: string) => boolean | undefined
  /** returns the shards of this node's own segments, to verify certificates */
  readonly shardsOf: ShardsOf
  /** returns the newest tail that this node knows of a stream; undefined if it hasn't been announced for long */
  readonly known: (stream: StreamId) => TailPlace | undefined
  readonly nowMicros: () => Timestamp
}

/**
 * Creates the check. `bad` is only a record that no honest node could have created. A record that is old, or whose
 * master isn't a known member, may look so because this node is behind: it is ignored, and doesn't count against the
 * sender.
 */
export function tailCheck (
  { verify, checkForFork, isMember, shardsOf, known, nowMicros }: TailCheckOptions
): TailCheck {
  return async (record): Promise<TailStanding> => {
    let tail: Tail
    try {
      tail = await openTailRecord(record, verify)
      if (!isPlausible(tail.issuedAt, nowMicros())) {
        throw new InvalidRecordError(`it was issued at ${tail.issuedAt}, which is far from now`)
      }
      await checkShards(tail, { shardsOf, verify, checkForFork })
    } catch (err) {
      if (err instanceof StorageError) {
        return { standing: 'unknown', reason: err.message } // This node's own disk has failed, and not the sender.
      }
      if (err instanceof CatenaryError) {
        return { standing: 'bad', reason: err.message }
      }
      throw err
    }

    const newest = known(tail.stream)
    if (newest != null && compareTails(tail, newest) < 0) {
      return {
        standing: 'stale',
        reason: `epoch ${tail.epoch} of segment ${tail.number} is older than what is known`,
        tail
      }
    }

    const member = isMember(tail.master)
    if (member !== true) {
      return member == null
        ? { standing: 'unknown', reason: "the cluster's members aren't known yet", tail }
        : { standing: 'stranger', reason: `${tail.master} is not a node of the cluster`, tail }
    }

    return { standing: 'good', reason: '', tail }
  }
}

/** @throws {InvalidCertificateError} {@link InvalidRecordError} if this node's own data contradicts it */
async function checkShards (
  tail: Tail,
  { shardsOf, verify, checkForFork }: Pick<TailCheckOptions, 'shardsOf' | 'verify' | 'checkForFork'>
): Promise<void> {
  const own = await shardsOf(tail.segment)
  if (own != null && !own.some(shard => shard.peerId === tail.master)) {
    throw new InvalidRecordError(`${tail.master} is not a shard of ${tail.segment}`)
  }
  if (tail.certificate.length === 0) {
    return
  }

  const certificate = decodeCertificate(tail.certificate)
  const signers = await shardsOf(certificate.segment)
  // a recovery is verified together with its seal, when the next segment is opened
  if (signers != null && certificate.recovered !== true) {
    await verifyCertificate(certificate, { shards: signers }, verify)
    await checkForFork?.(certificate)
  }
}
