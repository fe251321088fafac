import {
  anchorEndOf,
  decodeGenesis,
  firstKeptBy,
  firstSegment,
  haveSigned,
  majority,
  partitionClaimBytes,
  recoveryIdOf,
  verifyAnchor,
  verifyCertificate,
  verifyProof
} from '../../chain/index.js'
import { signatureMajority } from '../../chain/seals/signature-majority.js'
import {
  RecordNotFoundError,
  InvalidCertificateError,
  InvalidProofError,
  NotAllowedError,
  StreamLockedError,
  TrimmedError
} from '../../base/errors.js'
import { proofBlocksOf } from './proof-blocks-of.js'
import { Reader } from './reader.js'
import { isInvalidData } from './invalid-data.js'
import { reportBadCopy } from './report-bad-copy.js'
import type { Certificate, CertifiedSeal, DescribedSegment, Height, Proof } from '../../chain/index.js'
import type { SealStep } from '../../protocols/directory/seal-walk.js'
import type { CertifiedHeight, PeerAddresses } from '../../protocols/directory/service.js'
import type { BoundedSegment, ProvenRecovery } from './proven-segments.js'
import type { PROVE_OPTIONS, ProveOptions } from './read-options.js'
import type { ReaderContext } from './read-plan.js'

type ProvedRange =
  Pick<
    ReturnType<typeof PROVE_OPTIONS.of> & { readonly count: number },
    'height' | 'count' | 'token' | 'receipt' | 'producer' | 'signal'
  > &
  Pick<ProveOptions, 'bytesMax'>

/** The first attempt of `receipt` reuses the last search for the newest segment if it is at most this old, in ms. */
const RECENT_MS = 1_000

interface FoundSegment extends BoundedSegment {
  /** the recovery that has ended the segment, if any */
  readonly recovered: ProvenRecovery | undefined
}

/**
 * Creates proofs of a stream's blocks: collects the seals and hashes that link the stream's id to these blocks, and
 * verifies the proof before returning it. If a node returns invalid evidence, another node is asked.
 */
export class Prover {
  readonly #context: ReaderContext
  /** the seals that lead from the genesis to the last proof's segment. The next proof usually needs most of them too */
  #steps: readonly SealStep[] = []
  /**
   * the total number of heights that recoveries had skipped when `#steps` was collected. If that number has changed,
   * there was another recovery, which may have cut off the seals in `#steps`
   */
  #gaps: number | undefined
  /** the prover of partition 0, if this prover belongs to any other partition */
  #whole: Prover | undefined
  #genesisBytes: Uint8Array | undefined

  /** @param context - must have `trust: 'majority'`, so that a majority confirms the blocks that are read */
  constructor (context: ReaderContext) {
    this.#context = context
  }

  /**
   * Proves a range of blocks. A proof covers one segment, so it ends early if the range continues in the next segment.
   *
   * A recovery may have ended the segment. If the range begins below the last receipt that the shards had signed before
   * the recovery, the proof ends at that receipt at the latest. A verifier then needn't accept the recovery.
   *
   * @throws {InvalidCertificateError} and other errors of `verifyProof`, if the given receipt is invalid, or if all
   * nodes return invalid receipts
   * @throws {RecordNotFoundError} if the first block doesn't exist, or has another token
   * @throws {NotAllowedError} without the permission to read
   * @throws {TooLargeError} if the blocks have too much data for one proof
   * @throws {StreamUnavailableError} if no node has the required data
   */
  async prove (
    { height, count, token, receipt: given, producer, bytesMax, signal = new AbortController().signal }: ProvedRange
  ): Promise<Proof> {
    const { metadata, proven, stream } = this.#context
    const genesisBytes = await this.#genesis(signal)
    const isHashAlone = count === 0 && given != null
    const found = await this.#segmentAt(height, signal, isHashAlone ? given.end - 1 : height)
    const { segment, end, recovered } = found
    if (isHashAlone && segment.segment !== given.segment && end === Infinity) {
      throw metadata.unavailable(stream) // The nodes that have answered don't know the receipt's segment yet.
    }
    const to = isHashAlone ? height : Math.min(height + count, end, endOfShardsReceipt(found, height) ?? end)
    const last = Math.max(height, to - 1)
    const tail = isHashAlone
      ? { receipt: given, path: [], prevHash: given.hash, blocksBytes: new Uint8Array(0) }
      : await this.#certified(found, last, signal, async ({ receipt, path }) => {
        const wanted = { producer, token, bytesMax }
        const blocks = await this.#blocks(segment, height, to, anchorEndOf(to, receipt), wanted, signal)
        const anchor = { blocksBytes: blocks.blocksBytes, path }
        verifyAnchor({ from: height, to, prevHash: blocks.prevHash }, anchor, receipt, segment.descriptor.baseHeight)
        return { receipt, path, ...blocks }
      })

    const proof: Proof = {
      genesisBytes,
      seals: await this.#sealsBefore(segment, signal),
      from: height,
      to,
      ...tail,
      ...tail.receipt.recovered === true ? { recoveryFrame: recovered?.seal.frameBytes } : {}
    }
    await verifyProof(proof, proven.verify, { recoveries: 'any' })

    return { ...proof, ...await this.link([tail.receipt], signal) }
  }

  /** Returns a verified receipt that covers a block, without reading any blocks. @throws as {@link prove} */
  async receipt (height: Height, signal: AbortSignal): Promise<Proof['receipt']> {
    // A backup calls this while transactions wait to commit, so it has to be fast. The backup has just looked for the
    // newest segment, so the first attempt reuses that result.
    let maxAgeMs = RECENT_MS

    return await this.#context.router.repeat(signal, async signal => {
      const finding = this.#segmentAt(height, signal, height, maxAgeMs)
      maxAgeMs = 0
      return await this.#certified(await finding, height, signal, async one => one.receipt)
    })
  }

  /**
   * Returns the evidence that this partition belongs to its stream. The stream's id is that of partition 0.
   *
   * Partition 0 itself needs no such evidence. None is returned either if partition 0 is locked and its shards don't
   * answer, because they may be gone permanently.
   *
   * @param certificates - the certificates that the verifier gets too. If a majority of the shards of partition 0's
   * first segment has signed them, no further signatures are needed
   * @throws {StreamUnavailableError} if no majority of the shards of partition 0 confirms the partition
   */
  async link (certificates: readonly Certificate[], signal: AbortSignal): Promise<Pick<Proof, 'link'>> {
    const { connector, metadata, proven, router, stream } = this.#context
    const { partitionOf } = decodeGenesis(await this.#genesis(signal))
    if (partitionOf == null) {
      return {}
    }
    this.#whole ??= new Prover({
      ...this.#context,
      stream: partitionOf,
      genesisBytes: undefined,
      kept: undefined
    })
    const whole = this.#whole
    const genesisBytes = await whole.#genesis(signal)
    if (haveSigned(firstSegment(genesisBytes).descriptor, certificates)) {
      return { link: { genesisBytes, seals: [], signatures: [] } }
    }
    const newest = await proven.newest(whole.#context, signal)
    const failures = new Map<string, Error>()
    const signatures = await signatureMajority(newest.descriptor.shards, async ({ peerId, incarnation }) => {
      const confirm = async (peer: PeerAddresses, signal: AbortSignal): Promise<Uint8Array> => {
        const { signature } = await connector.confirmPartition(peer, stream, signal)
        if (!await proven.verify(peerId, partitionClaimBytes(stream, incarnation), signature)) {
          throw new InvalidCertificateError(`${peerId} hasn't signed for a copy of ${newest.segment}`)
        }
        return signature
      }
      return await router.ask(metadata.peer(peerId), confirm, signal)
    }, failures)
    if (signatures != null) {
      return { link: { genesisBytes, signatures, seals: await whole.#sealsBefore(newest, signal) } }
    }
    metadata.forget(partitionOf)
    this.#context.masters.forget(partitionOf) // A cached master would hide that partition 0 has been locked since.
    if (await whole.#masterIfOpen(signal) != null) {
      throw metadata.unavailable(partitionOf, failures)
    }

    return {}
  }

  /**
   * Returns the stream's genesis, and the seals that lead from there to its newest segment. For any partition other
   * than partition 0, `link` is the evidence that the partition belongs to its stream.
   */
  async chainToNewest (signal: AbortSignal): Promise<Pick<Proof, 'genesisBytes' | 'seals' | 'link'>> {
    const { proven, router } = this.#context

    return await router.repeat(signal, async signal => {
      const genesisBytes = await this.#genesis(signal)
      const seals = await this.#sealsBefore(await proven.newest(this.#context, signal), signal)
      return { genesisBytes, seals, ...await this.link(seals.map(({ certificate }) => certificate), signal) }
    })
  }

  async #genesis (signal: AbortSignal): Promise<Uint8Array> {
    const { metadata, stream } = this.#context
    this.#genesisBytes ??= this.#context.genesisBytes ?? await metadata.genesis(stream, signal)
    if (this.#genesisBytes == null) {
      throw metadata.unavailable(stream)
    }

    return this.#genesisBytes
  }

  /**
   * Resolves if a block is on the disks of a majority of its segment's shards, so that no other block can take its
   * height. Returns its segment.
   *
   * @throws {RecordNotFoundError} {@link TrimmedError} {@link StreamUnavailableError}
   */
  async certify (height: Height, signal: AbortSignal): Promise<DescribedSegment> {
    return await this.#context.router.repeat(signal, async signal => {
      const found = await this.#segmentAt(height, signal)
      // Only a block in the newest segment needs a receipt. An earlier segment has a proven seal, which covers all its
      // blocks, even if they are archived and can't be read now.
      return found.end === Infinity
        ? await this.#certified(found, height, signal, async () => found.segment)
        : found.segment
    })
  }

  /**
   * Returns the segment that contains the block at the height `block`, which by default is `height`.
   *
   * @throws {TrimmedError} if `height` was trimmed
   * @throws {RecordNotFoundError} if a recovery has skipped the block's height
   * @throws {StreamUnavailableError} if no node proves the segment
   */
  async #segmentAt (height: Height, signal: AbortSignal, block = height, maxAgeMs = 0): Promise<FoundSegment> {
    const { proven, stream } = this.#context
    const newest = await proven.newest(this.#context, signal, maxAgeMs)
    const kept = firstKeptBy(newest.descriptor, newest.segment)
    if (kept != null && height < kept.height) {
      throw new TrimmedError(stream, kept.height, kept.id)
    }

    const { segment, end } = await proven.containing(this.#context, block, newest, signal)
    const recovered = end === Infinity
      ? undefined
      : (await proven.recoveriesBefore(this.#context, newest, signal)).find(({ recovery }) =>
        recovery.segment === segment.segment
      )
    if (recovered != null && block >= recovered.recovery.end) {
      throw new RecordNotFoundError(`height ${block}, which recovery ${recovered.recovery.id} has skipped`)
    }

    return { segment, end: recovered?.recovery.end ?? end, recovered }
  }

  /**
   * Requests a receipt that covers a height, and returns what `use` makes of it. For the open segment, the master is
   * asked first. For a sealed segment, any node that has the segment can answer.
   *
   * @param use - gets a verified receipt, and throws `InvalidProofError` if the path of hashes that came with the
   * receipt is invalid
   */
  async #certified<T> (
    found: FoundSegment,
    height: Height,
    signal: AbortSignal,
    use: (certified: CertifiedHeight) => Promise<T>
  ): Promise<T> {
    const { connector, metadata, proven, router, stream } = this.#context
    const { segment: described, end, recovered } = found
    const { segment, descriptor: { shards } } = described
    const master = end === Infinity ? await this.#masterIfOpen(signal) : undefined
    const holders = await metadata.holders(stream, segment, shards, signal)
    const failures = new Map<string, unknown>()

    for (
      const peer of [...master == null ? [] : [master], ...holders.filter(({ peerId }) => peerId !== master?.peerId)]
    ) {
      const failed = (err: unknown): undefined => {
        signal.throwIfAborted()
        reportBadCopy(this.#context, peer.peerId, err, segment)
        failures.set(peer.peerId, err)
        return undefined
      }
      const certified = await router.ask(peer, async (peer, signal) => {
        const certified = await connector.certify(peer, { stream, segment, height }, signal)
        const { receipt } = certified
        if (receipt.stream !== stream || receipt.segment !== segment || receipt.end <= height) {
          throw new InvalidCertificateError(`it doesn't cover the record at height ${height}`)
        }
        const isRecoveryNeeded = recovered != null && endOfShardsReceipt(found, height) == null
        if (receipt.recovered === true && !(isRecoveryNeeded && recoveryIdOf(receipt) === recovered.recovery.id)) {
          throw new InvalidCertificateError(`the record at height ${height} doesn't rest on this recovery`)
        }
        await verifyCertificate(receipt, described.descriptor, proven.verify)
        return certified
      }, signal).catch(failed)
      try {
        if (certified != null) {
          return await use(certified)
        }
      } catch (err) {
        if (!(err instanceof InvalidProofError)) {
          throw err
        }
        failed(new InvalidCertificateError(`its path is invalid: ${err.reason}`))
      }
    }

    const errors = [...failures.values()]
    // "Not found" is only believed for the newest segment. In an earlier segment, the seal proves that the block
    // exists.
    const notFound = end === Infinity ? errors.find(err => err instanceof RecordNotFoundError) : undefined
    const refusals = errors.filter(err => err instanceof NotAllowedError)
    throw notFound ?? (refusals.length >= majority(shards.length) ? refusals[0] : undefined) ??
      (errors.every(isInvalidData) ? errors[0] : undefined) ?? metadata.unavailable(stream, failures, errors[0])
  }

  /** Returns the master of the stream's last segment; undefined if the stream is locked, which needs none. */
  async #masterIfOpen (signal: AbortSignal): Promise<PeerAddresses | undefined> {
    const { masters, stream } = this.#context
    const master = await masters.master(stream, signal).catch((err: unknown) => {
      if (!(err instanceof StreamLockedError)) {
        throw err
      }
      return undefined
    })

    return master?.peer
  }

  /** Returns a short chain of seals from the genesis to a segment. The chain skips segments where that is possible. */
  async #sealsBefore ({ descriptor: { number } }: DescribedSegment, signal: AbortSignal): Promise<CertifiedSeal[]> {
    const { proven } = this.#context
    const gaps = proven.lastKnown(this.#context.stream)?.descriptor.lastRecovery?.gaps
    const steps = gaps === this.#gaps ? this.#steps.filter(({ next }) => next.descriptor.number <= number) : []
    if ((steps.at(-1)?.next.descriptor.number ?? 0) < number) {
      // The last two steps of the cached chain are collected again, because one step that skips more segments may now
      // replace them. Otherwise the chain would grow from proof to proof.
      steps.splice(-2)
      const known = steps.at(-1)?.next ?? await proven.first(this.#context, signal)
      for await (const step of proven.walk.toward(known, number, signal)) {
        steps.push(step)
      }
      this.#steps = steps
      this.#gaps = gaps
    }

    return steps.flatMap(({ seals }) => seals)
  }

  /**
   * Reads the blocks from `from` to `until`, and encodes them for a proof. Only the blocks before `to` include their
   * data.
   */
  async #blocks (
    { segment, descriptor: { shards } }: DescribedSegment,
    from: Height,
    to: Height,
    until: Height,
    wanted: Pick<ProvedRange, 'producer' | 'token' | 'bytesMax'>,
    signal: AbortSignal
  ): Promise<Pick<Proof, 'prevHash' | 'blocksBytes'>> {
    const reader = new Reader(this.#context, {
      from: { type: 'height', height: from },
      segment,
      shards,
      until,
      limit: 0,
      waitMs: 0,
      fresh: 'decided',
      signal
    })
    const blocks = await proofBlocksOf(reader.batches(), { from, to, until, ...wanted })
    if (blocks == null) {
      throw this.#context.metadata.unavailable(this.#context.stream)
    }

    return blocks
  }
}

/** Returns the end of the shards' last receipt in a recovered segment, if that receipt covers the height. */
function endOfShardsReceipt ({ recovered }: FoundSegment, height: Height): Height | undefined {
  const end = recovered?.recovery.receipt?.end

  return end != null && height < end ? end : undefined
}
