/** The permissions that `group/1` and `subscribe/1` need. `group.proto` describes their messages. */
import { NO_BYTES } from '../../../base/protobuf.js'
import { defineCalls } from '../../../protocols/wire/calls.js'
import { CoordinatorMessage, CreditRequest, GroupCall, GroupResult, SubscriberMessage } from './group.pb.js'
import type { ServiceOf } from '../../../protocols/wire/calls.js'
import type { BidiStream } from '../../../protocols/wire/streaming-rpc.js'
import type { SubscriptionEvent } from './service.js'

export const GROUP = defineCalls('/catenary/group/1', {
  between: 'anyone',
  requestBytesMax: 1024 * 1024,
  answerBytesMax: 1024 * 1024,
  maxConcurrent: 64,
  request: GroupCall,
  answer: GroupResult
}, {
  createGroup: {
    right: 'alter',
    does: 'store',
    charge: 'room',
    need: ({ source }) => ({ right: 'consume', stream: source })
  },
  settleLeases: {
    right: 'consume',
    does: 'store',
    charge: 'room',
    need: ({ stream }) => ({ right: 'consume', stream })
  },
  groupCredit: {
    right: 'consume',
    does: 'change',
    charge: 'budget',
    isHeartbeat: true,
    need: ({ stream }) => ({ right: 'consume', stream })
  },
  groupInfo: { right: 'read', does: 'report', charge: 'budget', need: stream => ({ right: 'read', stream }) },
  groupMembers: { right: 'read', does: 'report', charge: 'budget', need: stream => ({ right: 'read', stream }) },
  groupDeadLetters: { right: 'read', does: 'report', charge: 'budget', need: stream => ({ right: 'read', stream }) },
  controlGroup: {
    right: 'alter',
    does: 'store',
    charge: 'room',
    // Members copy dead letters, so reporting a copy only needs the permission to consume.
    need: request => ({
      right: 'deadLetters' in request && request.deadLetters.given === 'copied' ? 'consume' : 'alter',
      stream: request.stream
    })
  }
})

export type GroupService = ServiceOf<typeof GROUP>

export const SUBSCRIBE: BidiStream<CreditRequest, SubscriptionEvent, SubscriberMessage> = {
  protocol: '/catenary/subscribe/1',
  between: 'anyone',
  right: 'consume',
  does: 'store',
  charge: 'room',
  requestBytesMax: 1024 * 1024,
  answerBytesMax: 1024 * 1024,
  maxConcurrent: 256,
  encodeRequest: CreditRequest.encode,
  decodeRequest: CreditRequest.decode,
  mayWait: () => true,
  encodeClientMessage: SubscriberMessage.encode,
  decodeClientMessage: SubscriberMessage.decode,
  encodeEvent: event => [CoordinatorMessage.encode({ [event.type]: event } as unknown as CoordinatorMessage)],
  // Events don't count against the memory limit, because a member only gets leases for as many blocks as it accepts.
  bytesOf: () => 0,
  decodeAnswer: bytes => {
    const message = CoordinatorMessage.decode(bytes)
    if ('failure' in message) {
      return { last: true, failure: message.failure }
    }
    const [type, fields] = Object.entries<unknown>(message)[0]!

    return { event: { type, ...fields as object } as SubscriptionEvent, last: false, failure: NO_BYTES }
  }
}
