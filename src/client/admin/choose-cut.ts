/**
 * Finds the cut of a recovery, which is the point after which the stream continues. The cut consists of the stream's
 * last segment that any source can prove, and the height up to which that segment's blocks still exist.
 */
import { InvalidCertificateError, StreamUnavailableError } from '../../base/errors.js'
import { firstSegment, namedBySeal, verifyCertificate, verifySeal } from '../../chain/index.js'
import { SealWalk } from '../../protocols/directory/seal-walk.js'
import { producersOf, verifyProducers } from '../../protocols/open/producers.js'
import { Remains } from '../../chain/log/seal-by-recovery.js'
import { chooseBranch } from './choose-branch.js'
import type { Clock } from '../../base/clock.js'
import type { DescribedSegment, Height, Receipt, VerifySignature } from '../../chain/index.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { RemainingLog } from '../../chain/log/seal-by-recovery.js'
import type { Branch } from './choose-branch.js'
import type { RecoverySource, SourceSegment } from './stream-source.js'

/** The end of a stream's chain, and the blocks that remain of its last segment. */
export interface Cut extends Partial<Pick<Branch<unknown>, 'dissenters' | 'undecided'>> {
  /** the stream's last segment, which certified seals prove from the genesis */
  readonly segment: DescribedSegment
  readonly openProof: OpenProof
  /** true if the segment is sealed, because the stream is locked */
  readonly isLocked: boolean
  /** the height after the segment's last surviving block, which is the last block that a source still has */
  readonly height: Height
  /** the copy of the segment that has the remaining blocks; undefined if no block remains */
  readonly copy: SourceSegment | undefined
  readonly receipt: Receipt | undefined
  /** what each source has of the segment */
  readonly copies: ReadonlyMap<RecoverySource, SourceSegment | undefined>
}

export interface CutRequest {
  readonly genesisBytes: Uint8Array
  readonly sources: readonly RecoverySource[]
  readonly verify: VerifySignature
  readonly clock: Clock
  /**
   * the name of the source whose log is kept, if the shards have signed logs that contradict each other
   * @default none: the cut is `undecided`
   */
  readonly keep?: string | undefined
}

/**
 * Chooses the point from which a stream continues, and verifies everything up to it.
 *
 * The last segment is the newest one that any source can prove with certified seals. Its blocks come from the shard
 * that `chooseBranch` selects. If a backup has a receipt for blocks that this shard lacks, they come from that backup
 * instead.
 *
 * @throws {StreamUnavailableError} if no source has the seals before the last segment
 * @throws {BrokenChainError} {@link InvalidCertificateError} if the chosen source is damaged or forged
 */
export async function chooseCut (request: CutRequest, signal: AbortSignal): Promise<Cut> {
  const { sources, verify } = request
  const { segment, openProof } = await lastSegment(request, signal)
  const copies = new Map(
    await Promise.all(sources.map(async source => [source, await source.segment(segment.segment, signal)] as const))
  )
  const usable = [...copies.values()].flatMap(copy => copy == null || copy.shard?.hasFailed === true ? [] : [copy])
  const known = { segment, openProof, copies }

  const sealed = usable.find(({ certificate }) => certificate != null)
  if (sealed != null) {
    await verifyOwn(sealed.certificate!, segment, verify)
    return { ...known, isLocked: true, height: sealed.end, copy: sealed, receipt: undefined }
  }

  const read = new Map<SourceSegment | undefined, Remains>()
  const remainsOf = async (copy: SourceSegment | undefined): Promise<Remains> =>
    read.get(copy) ?? read.set(copy, await Remains.read(logOf({ ...known, copy }, signal))).get(copy)!
  const shards = [...copies].flatMap(([{ name }, copy]) =>
    copy?.shard?.hasFailed === false
      ? [{ ...copy.shard, name, copy, end: copy.end, read: async () => (await remainsOf(copy)).log }]
      : []
  ).sort((a, b) => b.logEpoch - a.logEpoch || b.end - a.end)
  const { shard: { copy: shard } = {}, ...branch } = shards.length === 0
    ? {}
    : await chooseBranch(shards, segment.descriptor.shards.length, request.keep)
  const [backup] = usable.filter(({ shard }) => shard == null).sort((a, b) =>
    (b.receipt?.end ?? 0) - (a.receipt?.end ?? 0) || b.end - a.end
  )
  const receipt = backup?.receipt
  if (receipt != null) {
    await verifyOwn(receipt, segment, verify)
  }
  // If no receipt decides between the shard's log and the backup's log, the longer log is used, because the shorter log
  // may just be behind.
  const prefersBackup = receipt == null && (shard?.end ?? 0) < (backup?.end ?? 0)
  const candidates = prefersBackup ? [backup] : [shard, backup]
  for (const copy of candidates) {
    const remains = await remainsOf(copy)
    if (receipt == null || remains.holds(receipt)) {
      return { ...known, ...branch, isLocked: false, height: remains.log.end, copy, receipt }
    }
  }

  throw new InvalidCertificateError(
    `no copy of segment ${segment.segment} has the records that its last receipt covers`
  )
}

/** Returns the remaining blocks of the last segment. The result can be iterated only once. */
export function logOf (
  { segment, openProof, copy }: Pick<Cut, 'segment' | 'openProof' | 'copy'>,
  signal: AbortSignal
): RemainingLog {
  return {
    segment,
    producers: producersOf(openProof),
    frames: copy?.frames(segment.descriptor.baseHeight, signal) ?? []
  }
}

async function verifyOwn (
  receipt: Receipt,
  { segment, descriptor }: DescribedSegment,
  verify: VerifySignature
): Promise<void> {
  if (receipt.segment !== segment) {
    throw new InvalidCertificateError(`it is of segment ${receipt.segment}, not of ${segment}`)
  }
  await verifyCertificate(receipt, descriptor, verify)
}

async function lastSegment (
  { genesisBytes, sources, verify, clock }: CutRequest,
  signal: AbortSignal
): Promise<Pick<Cut, 'segment' | 'openProof'>> {
  const first = firstSegment(genesisBytes)
  const { stream } = first
  const [best] = sources.flatMap(source => {
    const named = source.newest?.sealFrame == null ? undefined : namedBySeal(stream, source.newest.sealFrame)
    return named == null ? [] : [{ source, openProof: source.newest!, descriptor: named.descriptor }]
  }).sort((a, b) => b.descriptor.baseHeight - a.descriptor.baseHeight)
  if (best == null) {
    return { segment: first, openProof: { genesisBytes, producersFrames: [] } }
  }

  const { source, openProof, descriptor: { number } } = best
  // The source with the newest segment is asked first, because other sources may have seals of a history that a
  // recovery has cut off.
  const byName = new Map([source, ...sources].map(each => [each.name, each]))
  const walk = new SealWalk({
    peers: () => [...byName.keys()],
    ask: async (name, { from, limit }, signal) => await byName.get(name)!.seals(from, limit, signal),
    verify,
    clock
  })
  let before = first
  for await (const { next } of walk.toward(first, number - 1, signal)) {
    before = next
  }
  const { sealFrame, certificate } = openProof
  const segment = certificate == null
    ? undefined
    : await verifySeal(before, { frameBytes: sealFrame!, certificate }, verify)
  if (segment == null) {
    throw new StreamUnavailableError(stream, [source.name], [`${source.name} can't prove segment ${number}`])
  }
  verifyProducers(openProof)

  return { segment, openProof }
}
