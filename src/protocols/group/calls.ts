/**
 * `group/1`, the calls of a group's members and admins, and `subscribe/1`, through which a member receives its blocks.
 */
import { fromHex, hashToId, idToHash } from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { DEAD_LETTER_REASON_LENGTH_MAX, DEAD_LETTERS_MAX } from '../../groups/group-state.js'
import { countOf } from '../../groups/heights.js'
import { decodeRuns, encodeRuns } from '../../groups/run-codec.js'
import { CREDIT_MAX } from '../../groups/step.js'
import { defineCall, defineCalls, messageOf } from '../wire/calls.js'
import { choiceField, decodeWith, hexField, idField, integerField, millisecondsField, NOTHING } from '../wire/fields.js'
import {
  SubscriptionEvent as PbEvent,
  SubscribeRequest as PbSubscribe,
  SubscriberMessage as PbSaid,
  GroupReply as PbReply,
  GroupRequest as PbRequest
} from './group.pb.js'
import type { StreamId } from '../../chain/index.js'
import type { Run } from '../../groups/heights.js'
import type { GroupOrder } from '../../groups/types.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'
import type { BidiStream } from '../wire/streaming-rpc.js'
import type { SettledLease as PbLease } from './group.pb.js'
import type {
  SubscriptionEvent,
  SubscriberMessage,
  ControlRequest,
  CreateGroupRequest,
  DeadLetter,
  GroupMember,
  GroupReport,
  SettledLease,
  Settlement,
  SettleRequest,
  CreditRequest
} from './service.js'

/** most leases settled per message, and most blocks named in one message */
export const SETTLED_MAX = 4_096
const BLOCKS_MAX = 524_288
/** most runs of a lease: the number if a member settles every second block of all that it may hold */
const RUNS_MAX = CREDIT_MAX / 2
const ORDERS: readonly GroupOrder[] = ['any', 'key', 'strict']
const GIVEN = ['retry', 'skip', 'copied'] as const
const HOW: readonly Settlement[] = ['done', 'returned', 'failed', 'deadLettered', 'trimmed']

/** @throws {ProtocolError} */
function runsFromPb (bytes: Uint8Array): Run[] {
  const runs = decodeWith('Runs of blocks', () => decodeRuns(bytes, RUNS_MAX))
  if (countOf(runs) > BLOCKS_MAX) {
    throw new ProtocolError(`runs of more than ${BLOCKS_MAX} blocks`)
  }

  return runs
}

function leaseToPb ({ lease, runs, how, delayMs, reason }: SettledLease): PbLease {
  return {
    lease: BigInt(lease),
    runs: encodeRuns(runs),
    how: HOW.indexOf(how) + 1,
    delayMs: delayMs == null ? undefined : BigInt(delayMs),
    reason
  }
}

/** Decodes the runs on first use, after the sender's permissions were checked. @throws {ProtocolError} */
function leaseFromPb ({ lease, runs: bytes, how, delayMs, reason }: PbLease): SettledLease {
  let runs: readonly Run[] | undefined

  return {
    lease: integerField(lease, 'lease'),
    get runs () {
      return runs ??= runsFromPb(bytes)
    },
    how: choiceField(HOW, HOW[how - 1] ?? String(how), 'how'),
    delayMs: delayMs == null ? undefined : millisecondsField(delayMs, 'delay'),
    reason: reason.slice(0, DEAD_LETTER_REASON_LENGTH_MAX)
  }
}

/** Creates a group, or returns the existing one. Any node accepts it. @throws {GroupDiffersError} */
const createGroup = defineCall<PbRequest, PbReply, CreateGroupRequest, GroupReport>({
  right: 'alter',
  need: () => ({ right: 'find' }),
  asks: ({ create }) => create != null,
  encodeRequest: ({ order, start, sessionTimeoutMs, ...request }) => ({
    create: {
      ...request,
      order: order ?? 'any',
      anyOrder: order == null,
      sessionTimeoutMs: BigInt(sessionTimeoutMs),
      start: start == null ? undefined : BigInt(start)
    }
  }),
  decodeRequest: ({ create }) => ({
    source: create!.source,
    name: create!.name,
    order: create!.anyOrder ? undefined : choiceField(ORDERS, create!.order, 'order'),
    sessionTimeoutMs: integerField(create!.sessionTimeoutMs, 'lease'),
    maxDeliveries: create!.maxDeliveries,
    start: create!.start == null ? undefined : integerField(create!.start, 'start')
  }),
  answers: ({ info }) => info != null,
  encodeAnswer: report => ({ info: reportToPb(report) }),
  decodeAnswer: ({ info }) => reportFromPb(info!)
})

/** Settles blocks. Returns once that is committed, with the blocks that another member has by now. */
const settleLeases = defineCall<PbRequest, PbReply, SettleRequest, readonly Run[]>({
  right: 'consume',
  need: ({ stream }) => ({ right: 'consume', stream }),
  asks: ({ settle }) => settle != null,
  encodeRequest: ({ stream, session, leases, leaves, credit }) => ({
    settle: {
      streamId: idToHash(stream),
      session: fromHex(session),
      leases: leases.map(leaseToPb),
      leaves,
      credit
    }
  }),
  decodeRequest: ({ settle }) => ({
    stream: idField(settle!.streamId, 'stream id'),
    session: hexField(settle!.session, 'session'),
    leases: settle!.leases.map(leaseFromPb),
    leaves: settle!.leaves,
    credit: settle!.credit
  }),
  answers: ({ settled }) => settled != null,
  encodeAnswer: runs => ({ settled: { runs: encodeRuns(runs) } }),
  decodeAnswer: ({ settled }) => runsFromPb(settled!.runs)
})

/** Sends a heartbeat of a member, with the number of blocks that it can hold. */
const groupCredit = defineCall<PbRequest, PbReply, CreditRequest, void>({
  right: 'consume',
  need: ({ stream }) => ({ right: 'consume', stream }),
  asks: ({ credit }) => credit != null,
  encodeRequest: ({ stream, session, blocks }) => ({
    credit: { streamId: idToHash(stream), session: fromHex(session), blocks }
  }),
  decodeRequest: ({ credit }) => ({
    stream: idField(credit!.streamId, 'stream id'),
    session: hexField(credit!.session, 'session'),
    blocks: credit!.blocks
  }),
  answers: ({ done }) => done,
  encodeAnswer: () => ({ done: true }),
  decodeAnswer: () => undefined
})

const groupInfo = defineCall<PbRequest, PbReply, StreamId, GroupReport>({
  right: 'read',
  need: stream => ({ right: 'read', stream }),
  asks: ({ info }) => info.length > 0,
  encodeRequest: stream => ({ info: idToHash(stream) }),
  decodeRequest: ({ info }) => idField(info, 'stream id'),
  answers: ({ info }) => info != null,
  encodeAnswer: report => ({ info: reportToPb(report) }),
  decodeAnswer: ({ info }) => reportFromPb(info!)
})

const groupMembers = defineCall<PbRequest, PbReply, StreamId, readonly GroupMember[]>({
  right: 'read',
  need: stream => ({ right: 'read', stream }),
  asks: ({ members }) => members.length > 0,
  encodeRequest: stream => ({ members: idToHash(stream) }),
  decodeRequest: ({ members }) => idField(members, 'stream id'),
  answers: ({ members }) => members != null,
  encodeAnswer: members => ({
    members: {
      members: members.map(({ session, silentMs, ...rest }) => ({
        ...rest,
        session: fromHex(session),
        silentMs: BigInt(silentMs)
      }))
    }
  }),
  decodeAnswer: ({ members }) =>
    members!.members.map(({ session, silentMs, ...rest }) => ({
      ...rest,
      session: hexField(session, 'session'),
      silentMs: integerField(silentMs, 'silence')
    }))
})

/** Returns a group's dead letters. */
const groupDeadLetters = defineCall<PbRequest, PbReply, StreamId, readonly DeadLetter[]>({
  right: 'read',
  need: stream => ({ right: 'read', stream }),
  asks: ({ deadLetters }) => deadLetters.length > 0,
  encodeRequest: stream => ({ deadLetters: idToHash(stream) }),
  decodeRequest: ({ deadLetters }) => idField(deadLetters, 'stream id'),
  answers: ({ deadLetters }) => deadLetters != null,
  encodeAnswer: deadLetters => ({
    deadLetters: {
      deadLetters: deadLetters.map(({ height, token, timestamp, deliveries, reason, isUncertain: uncertain }) => ({
        height: BigInt(height),
        token,
        timestamp: BigInt(timestamp),
        deliveries,
        reason,
        uncertain
      }))
    }
  }),
  decodeAnswer: ({ deadLetters }) =>
    deadLetters!.deadLetters.map(({ height, timestamp, uncertain: isUncertain, ...rest }) => ({
      ...rest,
      isUncertain,
      height: integerField(height, 'height'),
      timestamp: integerField(timestamp, 'time')
    }))
})

/**
 * Pauses or resumes a group, changes its settings, moves its position (which ends all leases), or retries or skips dead
 * letters. Returns once that is committed.
 */
const controlGroup = defineCall<PbRequest, PbReply, ControlRequest, void>({
  right: 'alter',
  // members copy dead letters
  need: request => ({
    right: 'given' in request && request.given === 'copied' ? 'consume' : 'alter',
    stream: request.stream
  }),
  asks: ({ control }) => control != null,
  encodeRequest: request => ({
    control: {
      streamId: idToHash(request.stream),
      pause: 'pause' in request ? request.pause : '',
      resume: 'resume' in request,
      moveTo: 'moveTo' in request ? BigInt(request.moveTo) : undefined,
      given: 'given' in request ? request.given : '',
      change: 'change' in request
        ? {
          sessionTimeoutMs: request.change.sessionTimeoutMs == null
            ? undefined
            : BigInt(request.change.sessionTimeoutMs),
          maxDeliveries: request.change.maxDeliveries
        }
        : undefined,
      heights: 'given' in request ? request.heights.map(height => BigInt(height)) : []
    }
  }),
  decodeRequest: ({ control }) => {
    const { streamId, pause, resume, moveTo, given, heights, change } = control!
    const stream = idField(streamId, 'stream id')
    if (moveTo != null) {
      return { stream, moveTo: integerField(moveTo, 'place') }
    }
    if (change != null) {
      const { sessionTimeoutMs, maxDeliveries } = change
      return {
        stream,
        change: {
          ...(sessionTimeoutMs == null ? {} : { sessionTimeoutMs: integerField(sessionTimeoutMs, 'lease') }),
          ...(maxDeliveries == null ? {} : { maxDeliveries })
        }
      }
    }
    if (given !== '') {
      return {
        stream,
        given: choiceField(GIVEN, given, 'given'),
        heights: heights.map(height => integerField(height, 'height'))
      }
    }
    if (!resume && pause === '') {
      throw new ProtocolError('A request to change a group contains no change')
    }
    return resume ? { stream, resume } : { stream, pause }
  },
  answers: ({ done }) => done,
  encodeAnswer: () => ({ done: true }),
  decodeAnswer: () => undefined
})

export const GROUP = defineCalls(
  '/catenary/group/1',
  {
    between: 'anyone',
    requestBytesMax: 1024 * 1024,
    answerBytesMax: 1024 * 1024,
    maxConcurrent: 64,
    request: messageOf(
      'A request of a group',
      PbRequest,
      { info: NOTHING, members: NOTHING, deadLetters: NOTHING },
      { settle: { leases: SETTLED_MAX }, control: { heights: DEAD_LETTERS_MAX } }
    ),
    answer: messageOf('An answer of a group', PbReply, { done: false, failure: NOTHING })
  },
  { createGroup, settleLeases, groupCredit, groupInfo, groupMembers, groupDeadLetters, controlGroup }
)

export type GroupService = ServiceOf<typeof GROUP>
export type GroupDialer = DialerOf<typeof GROUP>

export const SUBSCRIBE: BidiStream<CreditRequest, SubscriptionEvent, SubscriberMessage> = {
  protocol: '/catenary/subscribe/1',
  between: 'anyone',
  right: 'consume',
  requestBytesMax: 1024 * 1024,
  answerBytesMax: 1024 * 1024,
  maxConcurrent: 256,
  encodeRequest: ({ stream, session, blocks }) =>
    PbSubscribe.encode({ streamId: idToHash(stream), session: fromHex(session), blocks }),
  decodeRequest: bytes => {
    const { streamId, session, blocks } = decodeWith('A subscribe request', () => PbSubscribe.decode(bytes))

    return { stream: idField(streamId, 'stream id'), session: hexField(session, 'session'), blocks }
  },
  encodeClientMessage: ({ id, leases, credit }) =>
    PbSaid.encode({ id: BigInt(id), leases: leases.map(leaseToPb), credit }),
  decodeClientMessage: bytes => {
    const { id, leases, credit } = decodeWith(
      "A member's message",
      () => PbSaid.decode(bytes, { limits: { leases: SETTLED_MAX } })
    )

    return { id: integerField(id, 'id'), leases: leases.map(leaseFromPb), credit }
  },
  encodeEvent: event => {
    const none = { whole: false, ended: false, resumed: false, failure: NOTHING }
    switch (event.type) {
      case 'leased':
        return [
          PbEvent.encode({
            ...none,
            leased: {
              lease: BigInt(event.lease),
              fence: BigInt(event.fence),
              runs: encodeRuns(event.runs),
              deliveries: event.deliveries
            }
          })
        ]
      case 'lost':
        return [PbEvent.encode({ ...none, lost: { runs: encodeRuns(event.runs) } })]
      case 'whole':
        return [PbEvent.encode({ ...none, whole: true, paused: event.pause })]
      case 'paused':
        return [PbEvent.encode({ ...none, paused: event.pause, resumed: event.pause == null })]
      case 'ended':
        return [PbEvent.encode({ ...none, ended: true })]
      case 'settled':
        return [
          PbEvent.encode({ ...none, answer: { id: BigInt(event.id), settled: { runs: encodeRuns(event.runs) } } })
        ]
    }
  },
  // a member's credit already limits what it holds
  bytesOf: () => 0,
  decodeAnswer: bytes => {
    const { leased, lost, whole, ended, answer, paused, resumed, failure } = decodeWith(
      'An event of a group',
      () => PbEvent.decode(bytes)
    )
    const event: SubscriptionEvent | undefined = leased != null
      ? {
        type: 'leased',
        lease: integerField(leased.lease, 'lease'),
        fence: integerField(leased.fence, 'fence'),
        runs: runsFromPb(leased.runs),
        deliveries: leased.deliveries
      }
      : answer != null
      ? { type: 'settled', id: integerField(answer.id, 'id'), runs: runsFromPb(answer.settled?.runs ?? NOTHING) }
      : lost != null
      ? { type: 'lost', runs: runsFromPb(lost.runs) }
      : whole
      ? { type: 'whole', pause: paused }
      : paused != null || resumed
      ? { type: 'paused', pause: paused }
      : ended
      ? { type: 'ended' }
      : undefined

    return { event, last: failure.length > 0, failure }
  }
}

function reportToPb (
  { stream, source, sessionTimeoutMs, next, floor, end, lost, lagBlocks, lagBytes, oldestMs, ...rest }: GroupReport
): NonNullable<PbReply['info']> {
  return {
    ...rest,
    streamId: idToHash(stream),
    source: idToHash(source),
    sessionTimeoutMs: BigInt(sessionTimeoutMs),
    next: BigInt(next),
    floor: BigInt(floor),
    end: BigInt(end),
    lost: BigInt(lost),
    lagBlocks: BigInt(lagBlocks),
    lagBytes: BigInt(lagBytes),
    oldestMs: oldestMs == null ? undefined : BigInt(oldestMs)
  }
}

function reportFromPb (
  { streamId, source, order, sessionTimeoutMs, next, floor, end, lost, lagBlocks, lagBytes, oldestMs, ...rest }:
    NonNullable<
      PbReply['info']
    >
): GroupReport {
  return {
    ...rest,
    stream: idField(streamId, 'stream id'),
    source: hashToId(source),
    order: choiceField(ORDERS, order, 'order'),
    sessionTimeoutMs: integerField(sessionTimeoutMs, 'lease'),
    next: integerField(next, 'next'),
    floor: integerField(floor, 'floor'),
    end: integerField(end, 'end'),
    lost: integerField(lost, 'lost'),
    lagBlocks: integerField(lagBlocks, 'lag in blocks'),
    lagBytes: integerField(lagBytes, 'lag in bytes'),
    ...oldestMs == null ? {} : { oldestMs: integerField(oldestMs, 'age') }
  }
}
