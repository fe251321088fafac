/**
 * Verifies the sender and the receipt of an acknowledgement. Both are checked against the segment's list of shards,
 * which the client has proven by following the stream's seals.
 */
import { bytesEqual, encodeCertificate, erasedRangesIn, verifyAnchor, verifyCertificate } from '../../chain/index.js'
import { InvalidCertificateError, InvalidProofError } from '../../base/errors.js'
import { ErasureCheck } from '../read/erasure-check.js'
import type { DescribedSegment } from '../../chain/index.js'
import type { AppendAck } from '../../protocols/append/service.js'
import type { ReaderContext } from '../read/read-plan.js'

const NO_ANCHOR = { blocksBytes: new Uint8Array(0), path: [] }

export class AckVerifier {
  readonly #context: ReaderContext
  /** the segment of the last acknowledgement, and the shard that has sent it */
  #last: { readonly segment: DescribedSegment, readonly node: string } | undefined
  /**
   * the last receipt whose signatures were verified, encoded. Consecutive frames often have the same receipt, which
   * then needn't be verified again
   */
  #receiptBytes: Uint8Array = new Uint8Array(0)

  constructor (context: ReaderContext) {
    this.#context = context
  }

  /**
   * Returns true if an acknowledgement without a receipt needs no further check. Only a node's first acknowledgement
   * for each segment has to be checked with `verifySender`.
   */
  isPlausible (ack: AppendAck, node: string): boolean {
    const { connector, options } = this.#context

    return (this.#last?.node === node && this.#last.segment.segment === ack.segment) || options.trust === 'node' ||
      connector.isLocal(node)
  }

  /**
   * Verifies that the node is a shard of the segment that it claims to master, and returns that segment.
   *
   * @throws {InvalidCertificateError} if it isn't; {@link StreamUnavailableError} if no node proves the segment
   */
  async verifySender (ack: AppendAck, node: string, signal: AbortSignal): Promise<DescribedSegment> {
    const { proven, stream } = this.#context
    const { segmentNumber = 0 } = ack
    // If the blocks were repeats, the acknowledgement names the segment in which they were first written, which may be
    // earlier than the segment that the node is master of.
    const isMastered = ({ segment, descriptor: { shards } }: DescribedSegment): boolean =>
      (segment === ack.segment || ack.isRepeat === true) && shards.some(({ peerId }) => peerId === node)
    let segment = await proven.at(this.#context, segmentNumber, signal)
    if (!isMastered(segment)) {
      await proven.newest(this.#context, signal) // A recovery may have replaced the segment with this number.
      segment = await proven.at(this.#context, segmentNumber, signal)
    }
    if (!isMastered(segment)) {
      throw new InvalidCertificateError(
        `${node} acknowledged an append to ${stream}, but has no copy of its segment ${ack.segment}`
      )
    }
    this.#last = { segment, node }

    return segment
  }

  /**
   * Verifies the sender of an acknowledgement, the receipt's signatures, and that the first `count` acknowledged blocks
   * lead to the receipt. Returns the peer ids of the shards that haven't signed. The caller checks that the
   * acknowledgement's `lastHash` matches the blocks that the caller has sent.
   *
   * @throws as {@link verifySender}; {@link BrokenChainError} if the node reports blocks as erased that aren't
   */
  async verifyReceipt (ack: AppendAck, count: number, node: string, signal: AbortSignal): Promise<string[]> {
    const { proven, stream } = this.#context
    const { receipt, anchor = NO_ANCHOR, height, lastHash } = ack
    const mastered = await this.verifySender(ack, node, signal)
    const { segment, descriptor } = (await proven.containing(this.#context, height, mastered, signal)).segment
    const invalid = (why: string): Error =>
      new InvalidCertificateError(`${node} acknowledged heights ${height} to ${height + count} ${why}`)
    if (receipt?.stream !== stream || receipt.segment !== segment || ack.segment !== segment) {
      throw invalid('without a receipt of their segment')
    }

    const receiptBytes = encodeCertificate(receipt)
    if (!bytesEqual(receiptBytes, this.#receiptBytes)) {
      await verifyCertificate(receipt, descriptor, proven.verify)
      this.#receiptBytes = receiptBytes
    }
    try {
      const end = height + count
      verifyAnchor({ from: end, to: end, prevHash: lastHash }, anchor, receipt, descriptor.baseHeight)
    } catch (err) {
      throw err instanceof InvalidProofError ? invalid(`with a receipt of other records: ${err.reason}`) : err
    }
    // If a repeated block was erased after it was first written, the node supplies the hash of its data, and could
    // supply the hash of any other data. So other nodes must confirm that the block was really erased.
    const erased = ack.stored == null ? [] : erasedRangesIn(ack.stored, height, count)
    const unconfirmed = erased.length === 0 ? undefined : await new ErasureCheck(this.#context).confirm(erased, signal)
    if (unconfirmed != null) {
      throw unconfirmed
    }

    return descriptor.shards.map(({ peerId }) => peerId).filter(id => !receipt.signatures.some(it => it.peerId === id))
  }
}
