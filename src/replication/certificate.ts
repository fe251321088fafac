/** Handles the certificate of the segment's seal: the segment has ended, so there are no more elections. */
import { BlockKind, bytesEqual, follows, verifyFrame } from '../chain/index.js'
import { advance } from './commit.js'
import { appendFrame, cutLog, raiseCommitEnd } from './outbox.js'
import { enterEpoch } from './role.js'
import { settleProofs } from './proving.js'
import { holdsSealed } from './shard-state.js'
import { settleReached } from './settling.js'
import type { Certificate, Frame } from '../chain/index.js'
import type { ShardState } from './shard-state.js'

/** Returns true if the segment is known to be sealed and committed, here or elsewhere. */
export function knowsSealed (state: ShardState): boolean {
  return knownCertificate(state) != null
}

export function knownCertificate (state: ShardState): Certificate | undefined {
  return state.certificate ?? state.certificateWaiting ?? state.behind
}

/**
 * Applies a verified certificate of this segment's seal. All certified blocks are committed; other blocks of this log
 * were never acknowledged, and are cut. Returns false if the log lacks certified blocks. A certificate of blocks before
 * the seal (an append's receipt) doesn't end the segment, and is ignored.
 */
export function takeCertified (state: ShardState, certificate: Certificate): boolean {
  if (holdsSealed(state)) {
    return true
  }
  if (!state.log.holds(certificate.end, certificate.hash)) {
    return false
  }
  const rows = state.log.indexOf(certificate.end)
  if (rows === 0 || state.log.kind(rows - 1) !== BlockKind.seal) {
    return true
  }

  if (state.log.end > certificate.end) {
    cutLog(state, certificate.end)
  }
  raiseCommitEnd(state, certificate.end)
  state.certificateWaiting = certificate
  settleReached(state, state.log.base)
  settleProofs(state, certificate, true)
  followCertificate(state, certificate)
  advance(state)

  return true
}

/**
 * Like `takeCertified`, for a certificate that arrives without blocks: if some are missing, `Ready.behind` reports that
 * to the driver.
 */
export function learnCertificate (state: ShardState, certificate: Certificate): void {
  if (!takeCertified(state, certificate) && state.behind == null) {
    state.behind = certificate
    state.out.behind = certificate
    followCertificate(state, certificate)
  }
}

/**
 * The shards that signed were in the certificate's epoch, so the log that is copied from them has at least that epoch.
 */
function followCertificate (state: ShardState, { epoch }: Certificate): void {
  state.preVotes = undefined
  if (epoch > state.hard.epoch) {
    enterEpoch(state, epoch)
  }
}

/**
 * Takes blocks copied from another shard, all of them or none. Blocks of this log that aren't among them were never
 * committed, and are cut.
 */
export function takeCopied (state: ShardState, certificate: Certificate, frames: readonly Frame[]): void {
  if (holdsSealed(state) || !isCertifiedRun(state, certificate, frames)) {
    return
  }

  followCertificate(state, certificate)
  const held = frames.findIndex(frame => !state.log.holds(frame.end, frame.lastHash))
  const missing = held === -1 ? [] : frames.slice(held)
  if (missing.length !== 0 && (missing[0] as Frame).height < state.log.end) {
    cutLog(state, (missing[0] as Frame).height)
  }
  for (const frame of missing) {
    appendFrame(state, frame)
  }
  learnCertificate(state, certificate)
}

function isCertifiedRun (state: ShardState, certificate: Certificate, frames: readonly Frame[]): boolean {
  const first = frames[0]
  const last = frames.at(-1)
  if (
    first == null || last == null || last.kind !== BlockKind.seal || last.end !== certificate.end ||
    !bytesEqual(last.lastHash, certificate.hash)
  ) {
    return false
  }

  const boundary = state.log.indexOf(first.height)
  if (boundary === -1) {
    return false
  }

  let end = first.height
  let hash = state.log.hashTo(boundary)
  let timestamp = state.log.timestampTo(boundary)
  for (const frame of frames) {
    if (follows(frame, end, hash, timestamp) != null || !verifyFrame(frame)) {
      return false
    }
    end = frame.end
    hash = frame.lastHash
    timestamp = frame.timestamp
  }

  return true
}
