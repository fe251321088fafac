/** Commits the transaction of a native client, which arrives in one call. */
import { withDeadline } from '../../../base/deadline.js'
import {
  BusyError,
  DeadlineError,
  InvalidArgumentError,
  LeaseLostError,
  PartitionsChangedError,
  ProducerForgottenError,
  StreamLockedError,
  StreamNotFoundError,
  StreamRemovedError,
  TooLargeError
} from '../../../base/errors.js'
import {
  checkRecordFrame,
  FRAME_HEADER_BYTES,
  FrameBuilder,
  governingName,
  groupOfStream,
  kindOf,
  NO_IDS_IN_TRANSACTIONS,
  sourceOfGroupStream
} from '../../../chain/index.js'
import { TRANSACTION_RECORDS_MAX } from '../../../chain/pb/options.pb.js'
import { ensureCopier } from '../../../cluster/add-copier.js'
import { failedBlocksOf } from '../../groups/node/dead-letter-blocks.js'
import { coordinatorOf, TRANSACTION_STREAMS } from '../rules/coordinator-streams.js'
import { COMMIT_BYTES_MAX, commitBytesOf, stagedFrameBytesMax } from '../rules/limits.js'
import { Refusal } from '../rules/refusal.js'
import { idOfKey, nativeKey } from '../rules/transaction-state.js'
import { checkSignatures, checkSigningTimes } from '../../../node/services/signature-checks.js'
import { signingTimesOf } from '../../../chain/records/record-signature.js'
import type { Access } from '../../../access/access.js'
import type { Clock } from '../../../base/clock.js'
import type { Frame, Height, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'
import type { CommitRequest, TargetRecords } from '../protocol/transaction.pb.js'
import type { FrameToStage } from '../rules/transaction-state.js'
import type { CatalogStream } from '../../../node/components/catalog-stream.js'
import type { TransactionCoordinator } from './transaction-coordinator.js'
import type { GroupAcks } from '../../groups/rules/pb/group.pb.js'

/**
 * How long a call waits for other transactions, and for its own transaction to be written, in ms. After that, the
 * client repeats the call.
 */
const WAIT_MS = 5_000
const REPEAT_AFTER_MS = 50
/** the maximum number of bytes that a block takes in a frame besides its data: its length and its salt */
const BLOCK_EXTRA_BYTES = 36
/** the maximum number of bytes that a block takes besides its data if it is the only block of its frame */
const LARGE_BLOCK_EXTRA_BYTES = 20

export interface NativeCommitOptions {
  readonly access: Access
  readonly catalog:
    Pick<CatalogActor, 'byName' | 'byStream' | 'nameOf' | 'partitionCount' | 'partitionsOf' | 'state'> &
    Pick<CatalogActor, 'firstErasedIn' | 'lastDueOf' | 'unsearchedBelow'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp' | 'recheck' | 'submit'>
  /** id of the catalog */
  readonly cluster: StreamId
  readonly client: CoreClient
  readonly clock: Clock
}

/**
 * Commits a transaction, unless the call repeats an earlier call. Once the records are written, resolves with the end
 * height of each stream that they went to.
 *
 * @throws {DeadlineError} if writing the records takes long. The client then repeats the call
 * @throws {BusyError} if the coordinator can't decide the transaction now
 * @throws {ProducerForgottenError} if the coordinator can't tell whether the call is a repeat
 */
export async function commitNative (
  request: CommitRequest,
  peer: string,
  coordinator: TransactionCoordinator,
  options: NativeCommitOptions
): Promise<Height[]> {
  const key = nativeKey(peer, request.name)
  await coordinator.answer(async state => {
    const lastCall = (): number => state.get(key)?.call ?? 0
    if (request.call === 0 || request.call < lastCall()) {
      throw new InvalidArgumentError(`A transaction has the number ${request.call}, after ${lastCall()}`)
    }
    // Another attempt of the same call may be decided during any await, so `isRepeat` is called more than once.
    const isRepeat = (): boolean => {
      if (state.mayHaveForgotten(key, request.since)) {
        throw new ProducerForgottenError(idOfKey(key))
      }
      return request.call <= lastCall()
    }
    try {
      if (!isRepeat()) {
        await decide({ request, peer, key, coordinator, isRepeat }, options)
      }
    } catch (err) {
      if (!isRepeat()) {
        throw err instanceof Refusal ? new BusyError(err.message, REPEAT_AFTER_MS) : err
      }
    }
  })
  const ends = await coordinator.finished(key, WAIT_MS)
  if (ends == null) {
    const { waitsFor, error } = coordinator.reports().find(({ id }) => id === idOfKey(key)) ?? {}
    throw new DeadlineError(
      `The coordinator has committed it, and is still writing to ${waitsFor ?? 'its streams'}${
        error == null ? '' : `: ${error}`
      }`
    )
  }

  // A repeated call skips the permission checks for the streams that it names. So a stream's end is only looked up if
  // the peer may find that stream.
  return await Promise.all(
    request.targets.map(async ({ stream }) =>
      ends.get(stream) ?? (options.access.may(peer, 'find', { stream }) ? await endOf(stream, options) : 0)
    )
  )
}

interface Call {
  readonly request: CommitRequest
  readonly peer: string
  readonly key: string
  readonly coordinator: TransactionCoordinator
  readonly isRepeat: () => boolean
}

async function decide (call: Call, options: NativeCommitOptions): Promise<void> {
  const { request: { targets, acks }, key, coordinator } = call
  checkSize(call.request)
  if (acks != null) {
    await checkGroup(acks, call, options)
  }
  const frames = (await Promise.all(targets.map(async target => await framesOf(target, call, options)))).flat()
  await coordinator.finished(key, WAIT_MS)
  await coordinator.targets.charging(frames, async () => await commit(frames, call, options))
}

/**
 * Records in the catalog that a group's transactions write to these streams. An erasure in the group's source can't
 * find such results, because a transaction may mix the records of many people. So its report names the streams.
 */
async function recordTargets (
  group: StreamId,
  targets: readonly TargetRecords[],
  options: NativeCommitOptions
): Promise<void> {
  const { catalog } = options
  const groupName = catalog.nameOf(group) ?? ''
  const source = sourceOf(group, options)
  for (const target of new Set(targets.map(({ stream }) => catalog.byStream(stream)?.genesis.partitionOf ?? stream))) {
    await ensureCopier(options, { source, target, name: groupOfStream(groupName), kind: 'transactions' })
  }
}

function sourceOf (group: StreamId, { catalog }: NativeCommitOptions): StreamId {
  const source = catalog.byName(sourceOfGroupStream(catalog.nameOf(group) ?? ''))?.stream
  if (source == null) {
    throw new StreamNotFoundError(group)
  }

  return source
}

/**
 * Refuses the results of a record that an erasure has covered since the member read it. A person may already have
 * searched the targets. Returns a check for the moment of the decision, which fails if another erasure has become due.
 *
 * @throws {LeaseLostError} if a record is erased, or is among the lost ones that a search couldn't see
 */
async function checkOriginals ({ group, blocks }: GroupAcks, options: NativeCommitOptions): Promise<() => void> {
  const { catalog, client, clock } = options
  const source = sourceOf(group, options)
  const lastDue = catalog.lastDueOf(source)
  const heights = lastDue == null ? [] : blocks.map(({ height }) => height)
  const erased = heights.find(from => catalog.firstErasedIn(source, { from, to: from + 1 }) != null)
  if (erased != null) {
    throw new LeaseLostError(erased, 'it was erased')
  }
  const searchedFrom = catalog.unsearchedBelow(source)
  const older = heights.filter(height => height < searchedFrom)
  if (older.length > 0) {
    // Only a new read shows which of these records are left, such as the survivors of a compaction.
    const late = (): Error => new BusyError("The group's records can't be read", REPEAT_AFTER_MS)
    const left = await withDeadline(
      clock,
      WAIT_MS,
      { late },
      async signal => await failedBlocksOf(await client.openPartition(source, { signal }), older, signal)
    )
    const lost = older.find(height => !left.has(height))
    if (lost != null) {
      throw new LeaseLostError(lost, "it was trimmed or compacted, so an erasure couldn't search it")
    }
  }

  return () => {
    if (catalog.lastDueOf(source) !== lastDue) {
      throw new BusyError("An erasure has become due in the group's stream", REPEAT_AFTER_MS)
    }
  }
}

async function commit (frames: readonly FrameToStage[], call: Call, options: NativeCommitOptions): Promise<void> {
  const { request: { targets, acks, call: number }, peer, key, coordinator, isRepeat } = call
  const { access, catalog, clock } = options
  let release = (): void => {}
  try {
    if (acks != null) {
      const late = (): Error =>
        new BusyError('Another transaction is acknowledging one of the records', REPEAT_AFTER_MS)
      const { reserved, signal } = coordinator
      for (let other = reserved.conflictOf(acks); other != null; other = reserved.conflictOf(acks)) {
        await withDeadline(clock, WAIT_MS, { signal, late }, async () => {
          await other
        })
      }
      release = reserved.reserve(acks)
      await coordinator.checkUnhandled(acks)
      await recordTargets(acks.group, targets, options)
    }
    const checkNoErasure = acks == null || targets.length === 0 ? undefined : await checkOriginals(acks, options)
    if (coordinator.pause.isOn) {
      await coordinator.pause.over()
    }
    checkNoErasure?.()
    for (const target of targets) {
      access.demand(peer, 'append', { stream: target.stream })
      checkStillOpen(target, coordinator, options)
    }
    if (acks != null) {
      access.demand(peer, 'consume', { stream: acks.group })
    }
    if (!isRepeat()) {
      const payer = acks == null
        ? access.quotaOwnerOf(peer, 'append', frames[0]!.target)
        : access.quotaOwnerOf(peer, 'consume', catalog.byName(governingName(catalog.nameOf(acks.group) ?? ''))?.stream)
      coordinator.complete(coordinator.state.commit({ key, peer, payer, call: number, frames, acks }, coordinator.now))
      for (const { target, bytes, count } of frames) {
        access.rates.count(peer, 'append', target, { bytes: bytes.length, blocks: count })
      }
    }
  } finally {
    release()
  }
}

/**
 * Checks that a target isn't locked, and has no more partitions than the client knew. Nothing may be awaited between
 * this check and the decision, because locking a stream and adding partitions only wait for transactions that are
 * already decided.
 */
function checkStillOpen (
  { stream, partitions }: TargetRecords,
  { state }: TransactionCoordinator,
  { catalog }: NativeCommitOptions
): void {
  if (state.isClosed(stream)) {
    throw new StreamLockedError(stream)
  }
  const whole = catalog.byStream(stream)?.genesis.partitionOf ?? stream
  const count = Math.max(catalog.partitionCount(stream), state.fenceOf(whole))
  if (partitions > 0 && partitions < count) {
    throw new PartitionsChangedError(whole, count)
  }
}

function checkSize ({ targets, acks }: CommitRequest): void {
  const all = targets.flatMap(({ records }) => records)
  if (all.length + (acks?.blocks.length ?? 0) === 0) {
    throw new InvalidArgumentError('A transaction must write or acknowledge a record')
  }
  const bytes = commitBytesOf(all.reduce((sum, { length }) => sum + length, 0), largestOf(all))
  if (bytes > COMMIT_BYTES_MAX) {
    throw new TooLargeError('A transaction', bytes, COMMIT_BYTES_MAX)
  }
  if (all.length > TRANSACTION_RECORDS_MAX) {
    throw new InvalidArgumentError(
      `A transaction has ${all.length} records, and the limit is ${TRANSACTION_RECORDS_MAX}`
    )
  }
}

async function checkGroup (
  { group }: GroupAcks,
  { peer, coordinator }: Call,
  options: NativeCommitOptions
): Promise<void> {
  await options.access.check(peer, 'consume', { stream: group })
  const name = TRANSACTION_STREAMS[coordinatorOf(group)]!
  if (options.catalog.nameOf(coordinator.stream) !== name) {
    throw new InvalidArgumentError(`The coordinator for the records of group ${group} is ${name}`)
  }
}

/** Checks the records for one target as its master would, and puts them into frames. */
async function framesOf (
  { stream: target, records }: TargetRecords,
  { peer, coordinator }: Call,
  options: NativeCommitOptions
): Promise<FrameToStage[]> {
  const { access, clock } = options
  await access.check(peer, 'append', { stream: target })
  const { name, genesis } = await namedTarget(target, options)
  const over = access.rates.over(peer, 'append', target)
  if (over != null) {
    throw over
  }
  const largest = largestOf(records)
  const { batchBytesMax, largeBytesMax, ...rules } = await coordinator.targets.admit(target)
  const bytesMax = stagedFrameBytesMax(batchBytesMax)
  const allowedBytes = Math.max(largeBytesMax, bytesMax - FRAME_HEADER_BYTES - LARGE_BLOCK_EXTRA_BYTES)
  if (largest > allowedBytes) {
    throw new TooLargeError(`A record of a transaction for ${name}`, largest, allowedBytes)
  }

  const frames: Frame[] = []
  let leftBytes = records.reduce((sum, { length }) => sum + BLOCK_EXTRA_BYTES + length, FRAME_HEADER_BYTES)
  for (let index = 0; index < records.length;) {
    const builder = new FrameBuilder({ bytesMax, largeBytesMax, bytesExpected: leftBytes, clock })
    for (; index < records.length && builder.add(records[index]!); index++) {
      leftBytes -= records[index]!.length
    }
    frames.push(builder.finish())
  }

  if (genesis.descriptor.settings.content === 'records') {
    for (const frame of frames) {
      const hasIds = checkRecordFrame(frame, rules)
      if (hasIds) {
        throw new InvalidArgumentError(NO_IDS_IN_TRANSACTIONS)
      }
    }
  }
  try {
    if (genesis.descriptor.settings.requireSignatures === true) {
      await checkSignatures(frames, target, clock, peer)
    }
    if (genesis.descriptor.settings.content === 'records' && frames.some(frame => signingTimesOf(frame, target))) {
      // The master is asked again, because its time may have jumped since its last answer.
      coordinator.targets.forget(target)
      const { timestamp } = await coordinator.targets.admit(target)
      checkSigningTimes(frames, target, timestamp)
    }
  } catch (err) {
    const bytes = frames.reduce((sum, { length }) => sum + length, 0)
    access.rates.count(peer, 'append', target, { bytes, blocks: records.length })
    throw err
  }

  return frames.map(({ count, bytes }) => ({ target, count, bytes }))
}

function largestOf (records: readonly Uint8Array[]): number {
  return records.reduce((most, { length }) => Math.max(most, length), 0)
}

async function namedTarget (
  target: StreamId,
  { catalog, catalogStream, cluster }: NativeCommitOptions
): Promise<NamedStream> {
  if (catalog.byStream(target) == null) {
    await catalogStream.recheck()
  }
  const named = catalog.byStream(target)
  if (named == null) {
    throw new StreamNotFoundError(target)
  }
  if (kindOf(named.name).holds !== 'data' || target === cluster) {
    throw new InvalidArgumentError(`A transaction can't write to the internal stream ${named.name}`)
  }

  return named
}

/** Returns the end of a target that an earlier coordinator has written to; 0 if the target was removed. */
async function endOf (target: StreamId, { client, clock }: NativeCommitOptions): Promise<Height> {
  const signal = clock.timeout(WAIT_MS)
  try {
    return (await (await client.openPartition(target, { signal })).tail({ signal })).end
  } catch (err) {
    if (err instanceof StreamRemovedError) {
      return 0
    }
    throw new DeadlineError(
      `The transaction is written, but the end of ${target} is unknown: ${(err as Error).message}`
    )
  }
}
