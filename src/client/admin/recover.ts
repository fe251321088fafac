/**
 * Recovers a stream whose last segment has permanently lost a majority of its shards. It chooses the cut, which is the
 * point after which the stream continues. Then it signs a seal there, records the seal in the catalog, and uploads the
 * segment to the nodes that should hold it. Each step can be repeated, by any operator.
 */
import {
  InvalidArgumentError,
  NotAllowedError,
  StreamExistsError,
  StreamNotFoundError,
  StreamRemovedError,
  TrimmedError,
  UnknownSegmentError
} from '../../base/errors.js'
import { throwFirstFailure } from '../../base/in-parallel.js'
import {
  decodeGenesis,
  nextCapacity,
  encodeCertificate,
  majority,
  namedBySeal,
  recoveryOf,
  streamIdOf,
  verifySeal
} from '../../chain/index.js'
import { verifyProducers } from '../../protocols/open/producers.js'
import { checkSigner, framesAfterCut, sealByRecovery } from '../../chain/log/seal-by-recovery.js'
import { CREATE_TIMEOUT_MS } from '../routing/router.js'
import { chooseCut, logOf } from './choose-cut.js'
import { offerSegments } from './offer-segments.js'
import { askMember, MemberSource } from './stream-source.js'
import { shell } from '../../base/shell.js'
import type {
  CertifiedSeal,
  DescribedSegment,
  Descriptor,
  Frame,
  Height,
  HeightRange,
  Recovery,
  SegmentId,
  Settings,
  Signer,
  StreamId
} from '../../chain/index.js'
import type { StreamReturned } from '../../chain/pb/catalog.pb.js'
import type { RecordedRun } from '../../chain/pb/descriptor.pb.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { ClientContext } from '../client-context.js'
import type { Partition } from '../partition.js'
import type { CatalogClient } from './catalog-client.js'
import type { Cut } from './choose-cut.js'
import type { RecoverySource, SourceSegment, StreamSource } from './stream-source.js'

/** maximum difference between the signer's clock and the nodes', in µs */
const CLOCKS_APART_MICROS = 10 * 60_000_000
/**
 * For this long after a recovery, in µs, another call to recover the same stream counts as a repetition, and succeeds.
 * Later calls fail, because the stream has nothing to recover.
 */
const REPEATED_MICROS = 60 * 60_000_000

/** The result of `Client.recoverStream`. */
export interface RecoveredStream<S> {
  readonly stream: S
  readonly recovery: Recovery
  /** false if an earlier or concurrent call has recorded the recovery, and this one has only completed it */
  readonly isNew: boolean
  /** the heights of older segments that no node has. Reads of them fail until a backup provides them */
  readonly missing: readonly HeightRange[]
}

/** What each member of the cluster has of a stream. Every member has read the current catalog before it answered. */
export interface Survey {
  readonly stream: StreamId
  readonly name: string
  readonly genesisBytes: Uint8Array
  readonly members: readonly MemberSource[]
  /** the stream's last recovery in the catalog */
  readonly listed: CertifiedSeal | undefined
  /** the stream's segments with a number below this one are archived */
  readonly archivedBelow: number
  /** peer id of the shard whose log is kept, if the shards have signed logs that contradict each other */
  readonly keep?: string | undefined
}

/** A recovery's seal, and the frames between the cut and the end of that seal. */
export interface SignedRecovery {
  readonly recovery: Recovery
  readonly seal: CertifiedSeal
  readonly frames: readonly Frame[]
}

export type RecoveryPlan =
  Survey &
  { readonly cut: Cut } &
  (
    /**
     * The last segment still has a majority of its shards, or the stream is locked. `recovery` is the stream's last
     * recovery, if any.
     */
    | { readonly needs: 'nothing', readonly recovery: Recovery | undefined }
    /** The catalog already has a recovery, but the recovered segment may still have to be uploaded to the nodes. */
    | { readonly needs: 'serving', readonly signed: SignedRecovery }
    | { readonly needs: 'signing' }
  )

export interface SigningOptions {
  /** a recovery key @default the client's key */
  readonly signer?: Signer | undefined
  /** heights to skip after the cut, in addition to the gap that every recovery leaves @default 0 */
  readonly skip?: number | undefined
  /** the settings of the next segment @default those of the recovered segment */
  readonly settings?: Settings | undefined
  /**
   * allows a signer that isn't among the segment's recovery keys
   * @default true if the signer is one of the client's `trustKeys`
   */
  readonly isNewKey?: boolean | undefined
  /** the hash of the run that a restore has taken. The recovery is refused unless the stream waits for that run */
  readonly run?: RecordedRun['hash'] | undefined
}

/** A segment that a backup is about to copy. */
export interface WantedSegment {
  readonly segment: DescribedSegment
  /** the verified seal of the previous segment; undefined for a stream's first segment */
  readonly after: CertifiedSeal | undefined
  /** the height after the last block that the backup needs */
  readonly end: Height
  /**
   * true if a later segment has blocks. This segment's open proof, which a node needs to open the segment, may then
   * lack the table of the producers' last sequences
   */
  readonly isOld?: boolean
  /**
   * true if no member had the segment at the last backup. The backup then doesn't wait for members that don't answer
   */
  readonly wasLost: boolean
}

/** The nodes of a cluster, by peer id. */
export interface Membership {
  readonly members: ReadonlyMap<string, PeerAddresses>
  readonly removed: ReadonlyMap<string, unknown>
}

export class Recoverer {
  readonly #context: ClientContext
  readonly #catalog: CatalogClient
  /** when each node last made progress in copying the segments that this client offers, by peer id */
  readonly #progressMs = new Map<string, number>()
  /** until this time, a member that doesn't answer may still be starting */
  #startingUntilMs = -Infinity

  constructor (context: ClientContext, catalog: CatalogClient) {
    this.#context = context
    this.#catalog = catalog
  }

  /** the client's time, in µs since 1970 */
  get nowMicros (): number {
    return this.#context.options.clock.nowMicros()
  }

  /**
   * Runs all steps of a recovery, with the cluster's nodes as the only sources of blocks; see `Client.recoverStream`.
   */
  async recover (
    nameOrId: string,
    options: SigningOptions & Pick<Survey, 'keep'> & { readonly acceptLoss: boolean },
    signal: AbortSignal
  ): Promise<Pick<RecoveredStream<never>, 'recovery' | 'isNew'>> {
    const plan = await this.plan({ ...await this.survey(nameOrId, signal), keep: options.keep }, [], signal)
    const { name, cut } = plan
    if (plan.needs === 'nothing') {
      if (plan.recovery == null || !this.#isRecent(plan.recovery)) {
        throw new InvalidArgumentError(
          `${name} ${cut.isLocked ? 'is locked' : 'still has a majority of its copies'}: there is nothing to recover`
        )
      }
      return { recovery: plan.recovery, isNew: false }
    }

    if (plan.needs === 'signing' && cut.segment.descriptor.number < plan.archivedBelow) {
      throw new InvalidArgumentError(
        `${name} has archived segments after the last one that a node knows, and this recovery would cut them off. To keep them, restore it with any backup of this cluster: catenary restore DIRECTORY --archive URL`
      )
    }
    if (plan.needs === 'signing' && !options.acceptLoss) {
      this.checkKey(plan, options)
      checkDecided(plan)
      throw new InvalidArgumentError(
        `${name} has lost most copies of its last segment${
          cut.dissenters?.length ? ', or a faulty master has made them differ' : ''
        }, and any records that they had from height ${cut.height} on. To continue without those, pass acceptLoss (--accept-loss on the command line). If a backup has them, run catenary restore instead, because they can't return after this recovery`
      )
    }
    const { recovery, isNew } = await this.carryOut(plan, [], options, signal)

    return { recovery: recovery!, isNew }
  }

  /**
   * Carries out a plan. It signs the recovery and records it in the catalog, unless another call has already done so.
   * Then it uploads the recovered segment to the nodes, so that they open the next segment. Returns the stream's last
   * recovery, and the plan that was finally used.
   *
   * @param backups - the sources besides the cluster's nodes with which the plan was made
   */
  async carryOut (
    plan: RecoveryPlan,
    backups: readonly RecoverySource[],
    options: SigningOptions,
    signal: AbortSignal
  ): Promise<{ readonly plan: RecoveryPlan, readonly recovery: Recovery | undefined, readonly isNew: boolean }> {
    if (plan.needs === 'nothing') {
      return { plan, recovery: plan.recovery, isNew: false }
    }
    let signed = plan.needs === 'serving' ? plan.signed : undefined
    if (signed == null) {
      try {
        signed = await this.sign(plan, options, signal)
        await this.record({ ...plan, run: options.run }, signed, signal)
      } catch (err) {
        // A concurrent call may have recorded a recovery first. In that case, a new plan completes that recovery.
        const survey = await this.survey(plan.stream, signal).catch(() => plan)
        if (idOf(survey.listed) === idOf(plan.listed)) {
          throw err
        }
        return await this.carryOut(await this.plan(survey, backups, signal), backups, options, signal)
      }
    }
    const { recovery } = signed
    const sources = [recoveredSource(plan.cut, signed), ...backups]
    await this.serve(plan, { from: recovery.number, to: recovery.number + 1, sources }, signal)

    return { plan, recovery, isNew: plan.needs === 'signing' }
  }

  /** Returns true if a recovery is so recent that another call counts as its repetition. */
  #isRecent ({ timestamp }: Recovery): boolean {
    return this.nowMicros - timestamp <= REPEATED_MICROS
  }

  /** Lets surveys wait for nodes and cells that are starting. All surveys together wait for one deadline at most. */
  expectStartingMembers (): void {
    const { clock, deadlineMs } = this.#context.options
    this.#startingUntilMs = clock.nowMs() + deadlineMs
  }

  /**
   * Asks every member about a stream.
   *
   * @param purged - the stream's genesis, in case the stream was purged and the nodes no longer have it
   * @throws {InvalidArgumentError} if a member doesn't answer; {@link StreamNotFoundError} {@link NotAllowedError}
   */
  async survey (nameOrId: string, signal: AbortSignal, purged?: Uint8Array): Promise<Survey> {
    const { connector, metadata, router } = this.#context
    const { genesisBytes: known, members: peers } = await router.call(
      { anyNodeTo: `inspect stream ${nameOrId}` },
      async (peer, signal) => await connector.inspectStream(peer, nameOrId, signal),
      { signal }
    )
    const genesisBytes = known.length > 0 ? known : purged
    if (genesisBytes == null) {
      throw new StreamRemovedError(nameOrId, 0)
    }
    const stream = streamIdOf(genesisBytes)
    const { name } = decodeGenesis(genesisBytes).descriptor.settings
    if (![name, `${name}/0`, stream].includes(nameOrId)) {
      throw new StreamNotFoundError(nameOrId)
    }
    if (stream === await this.#catalog.clusterId(signal)) {
      throw new InvalidArgumentError("The catalog can't be recovered in a running cluster: restore it from a backup")
    }
    metadata.learn(peers)

    // An answer may name further members. The loop below asks them too, because a Map's iteration includes entries that
    // are added meanwhile.
    const members = new Map(peers.map(({ peerId }) => [peerId, this.#inspect(peerId, stream, name, signal)]))
    await Promise.all(members.values())
    const answered: MemberSource[] = []
    for (const asking of members.values()) {
      const member = await asking
      answered.push(member)
      const other = member.inspected.members.find(({ peerId }) => !members.has(peerId))
      if (other != null) {
        metadata.learn([other])
        members.set(other.peerId, this.#inspect(other.peerId, stream, name, signal))
      }
    }
    const [listed] = answered.flatMap(({ inspected }) => inspected.recovery ?? [])
      .sort((a, b) => (recoveryOf(b)?.resumeAt ?? 0) - (recoveryOf(a)?.resumeAt ?? 0))

    const archivedBelow = Math.min(...answered.map(({ inspected }) => inspected.archivedBelow))

    return { stream, name, genesisBytes, members: answered, listed, archivedBelow }
  }

  async #inspect (peerId: string, stream: StreamId, name: string, signal: AbortSignal): Promise<MemberSource> {
    const { connector, metadata, options: { clock } } = this.#context
    const peer = metadata.peer(peerId)
    try {
      const inspect = async (_: unknown, signal: AbortSignal) => await connector.inspectStream(peer, stream, signal)
      const inspected = await askMember(this.#context, peer, inspect, signal, this.#startingUntilMs - clock.nowMs())
      return new MemberSource(this.#context, stream, peer, inspected)
    } catch (err) {
      if (signal.aborted || err instanceof NotAllowedError) {
        throw err
      }
      throw new InvalidArgumentError(
        `${name} can't be recovered while ${peerId} doesn't answer, because it may come back with more data. Try again once it runs. If it is permanently lost, remove it: ${shell`catenary node remove ${peerId} --force`}`,
        { cause: err }
      )
    }
  }

  /**
   * Chooses the cut, and finds out which steps of the recovery are still needed. It changes nothing.
   *
   * @param backups - sources of the stream besides the members
   * @throws as {@link chooseCut}
   */
  async plan (survey: Survey, backups: readonly RecoverySource[], signal: AbortSignal): Promise<RecoveryPlan> {
    const { proven: { verify }, options: { clock } } = this.#context
    const { genesisBytes, members, listed, keep } = survey
    const cut = await chooseCut({ genesisBytes, sources: [...members, ...backups], verify, clock, keep }, signal)
    const { segment, descriptor: { shards, baseHeight } } = cut.segment
    const recovery = listed == null ? undefined : recoveryOf(listed)
    const wasPurged = members.some(({ inspected }) => inspected.wasPurged)
    // A shard counts even if it isn't open yet, because it can still vote. A dissenter, which has committed or signed
    // blocks that the best candidate lacks, doesn't count, because it would refuse every new master.
    const hasMajority = (shards: Descriptor['shards'], copies?: Cut['copies']): boolean =>
      !wasPurged &&
      members.filter(member =>
        shards.some(({ peerId, incarnation }) =>
          peerId === member.name && incarnation === member.inspected.incarnation
        ) && copies?.get(member)?.shard?.hasFailed !== true &&
        (copies == null || cut.dissenters?.includes(member.name) !== true)
      ).length >= majority(shards.length)

    if (recovery?.segment === segment) {
      // The recorded recovery can only be completed if the next segment still has a majority. Otherwise that segment
      // may have had blocks that are lost too, and a new recovery is needed.
      const isUsable = hasMajority(namedBySeal(survey.stream, listed!.frameBytes)!.descriptor.shards)
      const frames = isUsable ? await framesAfterCut(logOf(cut, signal), listed!) : undefined
      // The recorded seal is replaced by a new recovery if no source has its blocks, or if no recovery key has signed
      // it.
      if (frames != null && await verifySeal(cut.segment, listed!, verify).then(() => true, () => false)) {
        return { ...survey, cut, needs: 'serving', signed: { recovery, seal: listed!, frames } }
      }
    } else if (cut.isLocked || hasMajority(shards, cut.copies)) {
      return {
        ...survey,
        cut,
        needs: 'nothing',
        recovery: (recovery?.resumeAt ?? 0) <= baseHeight ? recovery : undefined
      }
    }

    return { ...survey, cut, needs: 'signing' }
  }

  /** @throws {InvalidArgumentError} if the key may not sign this recovery. The error names the keys that may */
  checkKey ({ cut: { segment } }: RecoveryPlan, options: SigningOptions): void {
    checkSigner({ segment, ...this.#signing(options) })
  }

  #signing (options: SigningOptions): { readonly signer: Signer, readonly isNewKey: boolean } {
    const { connector, options: { trustKeys = [] } } = this.#context
    const { signer = connector.signer, isNewKey = trustKeys.includes(signer.peerId) } = options

    return { signer, isNewKey }
  }

  /**
   * Lets a node choose the shards of the next segment, and signs the recovery's seal. The seal has no effect until
   * `record` has added it to the catalog.
   *
   * @throws {InvalidArgumentError} if the key may not sign the recovery, or this machine's clock is wrong;
   * {@link NoSpaceError}
   */
  async sign (plan: RecoveryPlan, options: SigningOptions, signal: AbortSignal): Promise<SignedRecovery> {
    const { connector, router, options: { clock } } = this.#context
    const { stream, name, genesisBytes, members, listed, cut } = plan
    const { skip, settings = cut.segment.descriptor.settings } = options
    this.checkKey(plan, options)
    checkDecided(plan)
    const { descriptorBytes } = cut.segment
    const { shards, master, nowMicros, recoveryKeys } = await router.call(
      { anyNodeTo: `choose new copies for ${name}` },
      async (peer, signal) => ({
        ...await connector.proposeShards(peer, { stream, descriptorBytes }, signal),
        ...await connector.inspectStream(peer, stream, signal)
      }),
      { signal, answerMs: CREATE_TIMEOUT_MS }
    )
    const now = clock.nowMicros()
    if (Math.abs(now - nowMicros) > CLOCKS_APART_MICROS) {
      throw new InvalidArgumentError(
        `${name} can't be recovered: this machine's clock is ${
          Math.round(Math.abs(now - nowMicros) / 60_000_000)
        } minutes ${now < nowMicros ? 'behind' : 'ahead of'} the nodes'. Correct it`
      )
    }
    // All members must report the same recovery keys. Otherwise one malicious node could add its own key.
    if (members.some(({ inspected }) => inspected.recoveryKeys.join() !== recoveryKeys.join())) {
      throw new InvalidArgumentError(
        `${name} can't be recovered while the nodes report different recovery keys. Try again`
      )
    }

    const log = logOf(cut, signal)
    const capacity = nextCapacity(log.segment.descriptor, settings, false)
    const { recovery, seal, frames } = await sealByRecovery({
      ...log,
      createdAt: decodeGenesis(genesisBytes).createdAt,
      receipt: cut.receipt,
      epoch: Math.max(0, ...[...cut.copies.values()].map(copy => copy?.shard?.epoch ?? 0)),
      successor: { shards, master, capacity, settings, recoveryKeys },
      earlier: listed && recoveryOf(listed),
      skip,
      now,
      ...this.#signing(options)
    })

    return { recovery, seal, frames }
  }

  /**
   * Records a signed recovery in the catalog.
   *
   * @throws {InvalidArgumentError} if the stream has had another recovery since `survey` was called, or doesn't
   *   wait for `run`
   */
  async record (
    { listed, run }: Pick<Survey, 'listed'> & Pick<SigningOptions, 'run'>,
    { seal }: SignedRecovery,
    signal: AbortSignal
  ): Promise<void> {
    const certificate = encodeCertificate(seal.certificate)
    const streams = [{ sealFrame: seal.frameBytes, certificate, previous: idOf(listed), run }]
    await this.#catalog.command({ streamsRecovered: { streams } }, signal)
  }

  /**
   * Records that the archive has all segments of a stream with a number below `archivedBelow`. It succeeds without a
   * change if the catalog already has this number or a higher one.
   */
  async recordArchived ({ stream, listed }: Survey, archivedBelow: number, signal: AbortSignal): Promise<void> {
    const streams = [{ streamId: stream, archivedBelow, recovery: idOf(listed) }]
    await this.#catalog.command({ segmentsArchived: { streams } }, signal).catch(async (err: unknown) => {
      if ((await this.survey(stream, signal)).archivedBelow < archivedBelow) {
        throw err
      }
    })
  }

  /** Adds a purged stream to the catalog again, where it then waits for its restore. */
  async bringBack (streamReturned: StreamReturned, signal: AbortSignal): Promise<void> {
    const stream = streamIdOf(streamReturned.genesis)
    await this.#catalog.command({ streamReturned }, signal).catch((err: unknown) => {
      // If the catalog already has this very stream, a concurrent restore has added it, which isn't an error.
      if (!(err instanceof StreamExistsError) || err.stream !== stream) {
        throw err
      }
    })
  }

  /** Records another run for streams that wait for their restore. @throws {InvalidArgumentError} if one doesn't wait */
  async chooseRun (streams: readonly StreamId[], run: RecordedRun, signal: AbortSignal): Promise<void> {
    await this.#catalog.command({ runChosen: { streams, run } }, signal)
  }

  /** Records that a locked stream no longer waits for its restore. Any other stream stops waiting with its recovery. */
  async recordRestored ({ stream, listed }: Survey, run: RecordedRun['hash'], signal: AbortSignal): Promise<void> {
    await this.#catalog.command({ lockedStreamRestored: { streamId: stream, previous: idOf(listed), run } }, signal)
  }

  /**
   * Offers sealed segments to all members, until each member has the segments that it should store.
   *
   * @throws {StreamUnavailableError} if a member makes no progress
   */
  async serve (
    { stream, members }: Survey,
    { from, to, sources }: { readonly from: number, readonly to: number, readonly sources: readonly StreamSource[] },
    signal: AbortSignal
  ): Promise<void> {
    const ends = await Promise.allSettled(members.map(async ({ peer }) => {
      await offerSegments(this.#context, peer, { stream, from, to, sources }, this.#progressMs, signal)
    }))
    throwFirstFailure(ends)
  }

  /**
   * Returns a segment's open proof, which a node needs to open the segment. It comes from a node that has the segment's
   * blocks. Returns undefined if every member lacks these blocks.
   *
   * @throws {StreamUnavailableError} if the only members that may have them don't answer
   */
  async openProofOf (
    { segment: { stream, segment, descriptor }, after, end, wasLost, isOld }: WantedSegment,
    { members, removed }: Membership,
    signal: AbortSignal
  ): Promise<OpenProof | undefined> {
    const { connector, metadata, router } = this.#context
    const ask = async (peer: PeerAddresses, signal: AbortSignal) =>
      await connector.openProof(peer, { stream, segment, end }, signal)

    return await router.repeat(signal, async signal => {
      const holders = await metadata.holders(stream, segment, descriptor.shards, signal)
      const others = [...members.values()].filter(({ peerId }) => !holders.some(peer => peer.peerId === peerId))
      const failures = new Map<string, unknown>()
      for (const peer of [...holders.filter(({ peerId }) => !removed.has(peerId)), ...others]) {
        try {
          const proof = await router.ask(peer, ask, signal)
          if (after == null) {
            return proof
          }
          const { producersFrames, lastData, lastDataSegment } = proof
          const { frameBytes: sealFrame, certificate } = after
          const openProof = { sealFrame, certificate, producersFrames, lastData, lastDataSegment }
          verifyProducers(openProof, isOld)
          return openProof
        } catch (err) {
          signal.throwIfAborted()
          if (!(err instanceof UnknownSegmentError || err instanceof TrimmedError)) {
            failures.set(peer.peerId, err)
          }
        }
      }
      if (failures.size > 0 && !wasLost) {
        throw metadata.unavailable(stream, failures)
      }
      return undefined
    })
  }

  /** Returns the heights of a stream's sealed segments that no member has, and that aren't archived. */
  async missing (stream: Partition, signal: AbortSignal): Promise<HeightRange[]> {
    // The stream is in use again, so a segment that is sealed or trimmed during a check may seem missing. A segment
    // therefore only counts if two checks miss it.
    const suspected = await this.#missing(stream, () => true, signal)
    const isSuspected = (height: Height): boolean => suspected.some(({ from, to }) => from <= height && height < to)

    return suspected.length === 0 ? [] : await this.#missing(stream, isSuspected, signal)
  }

  async #missing (
    stream: Partition,
    shouldCheck: (baseHeight: Height) => boolean,
    signal: AbortSignal
  ): Promise<HeightRange[]> {
    const { segments } = await stream.info({ signal })
    const { members, archivedBelow } = await this.survey(stream.id, signal)
    const missing: HeightRange[] = []
    for (const [index, { segment, number, baseHeight, shards }] of segments.slice(0, -1).entries()) {
      const isHolder = (member: MemberSource): number => Number(shards.some(({ peerId }) => peerId === member.name))
      if (
        number >= archivedBelow &&
        shouldCheck(baseHeight) &&
        !await isComplete(members.toSorted((a, b) => isHolder(b) - isHolder(a)), segment, signal)
      ) {
        const before = missing.at(-1)?.to === baseHeight ? missing.pop() : undefined
        missing.push({ from: before?.from ?? baseHeight, to: segments[index + 1]!.baseHeight })
      }
    }

    return missing
  }
}

/** @throws {InvalidArgumentError} if the shards' logs contradict each other, and the operator has to choose one */
function checkDecided ({ name, cut: { undecided } }: RecoveryPlan): void {
  if (undecided != null) {
    const branches = undecided.map(({ name, signedEnd }) => `${name} below height ${signedEnd}`).join(', ')
    throw new InvalidArgumentError(
      `${name} has several histories that may have receipts: ${branches}. Remove the node that has caused this, and name the one whose history continues: ${shell`catenary stream recover ${name} --keep PEER_ID`}. The others are quarantined`
    )
  }
}

async function isComplete (
  sources: readonly RecoverySource[],
  segment: SegmentId,
  signal: AbortSignal
): Promise<boolean> {
  for (const source of sources) {
    if ((await source.segment(segment, signal))?.certificate != null) {
      return true
    }
  }

  return false
}

/**
 * Returns a source for the recovered segment. It has the blocks below the cut, followed by the frames that the recovery
 * has added.
 */
export function recoveredSource (cut: Cut, { recovery, seal, frames }: SignedRecovery): StreamSource {
  const recovered: SourceSegment = {
    openProof: cut.openProof,
    certificate: seal.certificate,
    end: recovery.end,
    async *frames (from, signal) {
      if (from < recovery.cut) {
        for await (const frame of cut.copy!.frames(from, signal)) {
          if (frame.height >= recovery.cut) {
            break
          }
          yield frame
        }
      }
      yield* frames.filter(({ height }) => height >= from)
    }
  }

  return {
    seals: async from => from === recovery.number ? [seal] : [],
    segment: async segment => segment === recovery.segment ? recovered : undefined
  }
}

function idOf (seal: CertifiedSeal | undefined): Recovery['id'] | undefined {
  return seal == null ? undefined : recoveryOf(seal)?.id
}
