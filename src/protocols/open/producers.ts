/** The producers that an open proof hands over to a segment. */
import { BrokenChainError } from '../../base/errors.js'
import { BlockKind, bytesEqual, decodeProducers, decodeSealFrame, parseFrame, soleFrame } from '../../chain/index.js'
import type { ProducerEntry } from '../../chain/index.js'
import type { OpenProof } from './service.js'

/**
 * Verifies that the producers' frames chain up to the seal, which contains the last one's hash.
 *
 * @param isOld - the open proof is of a sealed segment with a successor. It may then lack these frames, which are lost
 *   if the segment comes from an archive that has trimmed its predecessor
 * @throws {BrokenChainError}
 */
export function verifyProducers (openProof: OpenProof, isOld = false): void {
  if (isOld && openProof.producersFrames.length === 0) {
    return
  }
  const seal = soleFrame(openProof.sealFrame!, BlockKind.seal)
  const { producersHash } = decodeSealFrame(seal)
  const frames = openProof.producersFrames.map(bytes => soleFrame(bytes, BlockKind.producers))
  const last = frames.at(-1)
  if ((last == null) !== (producersHash == null) || (last != null && !bytesEqual(last.lastHash, producersHash!))) {
    throw new BrokenChainError("the producers' blocks are not those that the seal names", seal.height)
  }

  let next = seal
  for (const frame of frames.reverse()) {
    if (frame.end !== next.height || !bytesEqual(frame.lastHash, next.prevHash)) {
      throw new BrokenChainError("the producers' blocks do not lead to the seal", frame.height)
    }
    next = frame
  }
}

/** Returns the producers in an open proof. */
export function producersOf (openProof: OpenProof): ProducerEntry[] {
  return openProof.producersFrames.flatMap(bytes =>
    [...parseFrame(bytes).data()].flatMap(data => decodeProducers(data).producers)
  )
}
