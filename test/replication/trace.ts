/** Events and Readies as short lines: what scripts compare and what the simulation prints. */
import { BlockKind } from '../../src/chain/index.js'
import type { Frame, Receipt } from '../../src/chain/index.js'
import type {
  HardState,
  InboundMessage,
  Outbound,
  OutboundMessage,
  Ready,
  Repeated,
  Settlement,
  ShardEvent
} from '../../src/replication/index.js'

export function frameText (frame: Frame): string {
  const kind = frame.kind === BlockKind.data ? '' : `${BlockKind[frame.kind]} `
  const sequence = frame.sequence === 0 ? '' : ` #${frame.sequence}${frame.count > 1 ? `-${frame.lastSequence}` : ''}`

  return `${kind}[${frame.height},${frame.end})${sequence}`
}

export function hardStateText ({ epoch, votedFor, logEpoch, doubt, signed }: HardState): string {
  return `epoch ${epoch} votedFor ${votedFor ?? 'none'} logEpoch ${logEpoch}${doubtText(doubt)}${
    signed == null ? '' : ` signed ${signed.end}`
  }`
}

function doubtText (doubt: number | undefined): string {
  return doubt == null ? '' : ` in doubt of e${doubt}`
}

export function othersText ({ othersEnd }: { readonly othersEnd?: number }): string {
  return othersEnd == null ? '' : ` others ${othersEnd}`
}

export function messageText (message: OutboundMessage | InboundMessage): string {
  switch (message.type) {
    case 'preVote':
    case 'vote':
      return `${message.type} e${message.epoch} log e${message.logEpoch} end ${message.end}`
    case 'preVoteAnswer':
    case 'voteAnswer':
      return `${message.type} e${message.epoch} ${message.granted ? 'yes' : 'no'}${doubtText(message.doubt)}`
    case 'append': {
      const frames = 'range' in message
        ? message.range.from === message.range.to ? '' : ` [${message.range.from},${message.range.to})`
        : message.frames.map(frame => ` ${frameText(frame)}`).join('')
      return `append e${message.epoch} start ${message.start} prev ${message.prev}${frames} commit ${message.commitEnd}${
        othersText(message)
      } round ${message.round}${message.proofEnd == null ? '' : ` proof ${message.proofEnd}`}${
        message.certificate == null ? '' : ' certificate'
      }`
    }
    case 'appendAnswer':
      return `appendAnswer e${message.epoch} ${message.adopted ? '' : 'not '}adopted${
        doubtText(message.doubt)
      } durable ${message.durableEnd} round ${message.round}${
        message.conflict == null ? '' : ` conflict ${message.conflict}`
      }${signedText(message)}${message.hasReaders === true ? ' readers' : ''}`
    case 'sealed':
      return `sealed e${message.epoch} end ${message.certificate.end}${message.behind === true ? ' behind' : ''}`
    case 'stepDown':
      return `stepDown e${message.epoch}${message.waits === true ? ' waits' : ''}`
    default:
      return `${message.type} e${message.epoch}`
  }
}

function signedText (
  { sign, proof }: { readonly sign?: { readonly end: number }, readonly proof?: { readonly end: number } }
): string {
  const signed = sign ?? proof

  return signed == null ? '' : ` signed ${signed.end}`
}

function receiptText ({ receipt }: { readonly receipt?: Receipt }): string {
  return receipt == null
    ? ''
    : ` receipt end ${receipt.end} epoch ${receipt.epoch} signatures ${receipt.signatures.length}`
}

export function outboundText ({ to, message }: Outbound): string {
  return `${to} ${messageText(message)}`
}

function repeatedText ({ height, exact, first, until }: Repeated): string {
  return `at ${height}${exact ? '' : ' or before'}, #${first}${until === first ? '' : `-${until}`}`
}

export function settlementText (settlement: Settlement): string {
  if ('placed' in settlement) {
    return `${settlement.id} placed at ${settlement.placed.height}${receiptText(settlement)}`
  }
  if ('repeated' in settlement) {
    return `${settlement.id} repeated ${repeatedText(settlement.repeated)}${receiptText(settlement)}`
  }
  if ('confirmed' in settlement) {
    return `${settlement.id} confirmed below ${settlement.confirmed}`
  }
  if ('certified' in settlement) {
    return `${settlement.id} certified${receiptText(settlement)}`
  }

  const { refused } = settlement
  switch (refused.reason) {
    case 'notMaster':
      return `${settlement.id} refused: notMaster, master ${refused.master ?? 'unknown'}${
        refused.isTaken ? ', taken before' : ''
      }`
    case 'gap':
      return `${settlement.id} refused: gap, expected ${refused.expected}`
    case 'tooLarge':
      return `${settlement.id} refused: tooLarge, limit ${refused.limit}`
    case 'tailMismatch':
      return `${settlement.id} refused: tailMismatch${refused.tail == null ? ', empty' : ''}`
    case 'invalid':
      return `${settlement.id} refused: invalid, ${refused.message}`
    default:
      return `${settlement.id} refused: ${refused.reason}`
  }
}

export function eventText (event: ShardEvent): string {
  switch (event.type) {
    case 'message':
      return `from ${event.from}: ${messageText(event.message)}`
    case 'propose':
      return `propose ${event.id} ${event.frame.count} blocks${
        event.frame.sequence === 0 ? '' : ` #${event.frame.sequence} follows ${event.follows}`
      } ack ${event.ack}${event.proof === true ? ' proof' : ''}`
    case 'tick':
      return `tick ${event.nowMs}`
    case 'synced':
    case 'written':
      return `${event.type} ${event.writeId}`
    case 'heard':
    case 'connected':
    case 'disconnected':
      return `${event.type} ${event.from}`
    case 'certify':
      return `certify ${event.id} height ${event.height}`
    case 'confirm':
      return `confirm ${event.id}`
    default:
      return event.type
  }
}

/** One line for each thing that a Ready asks; none if it asks nothing. */
export function readyLines (ready: Ready): string[] {
  const lines: string[] = []
  if (ready.cut != null) {
    lines.push(`cut ${ready.cut}`)
  }
  if (ready.write.length !== 0) {
    lines.push(`write ${ready.write.map(frameText).join(' ')}`)
  }
  if (ready.hardState != null) {
    lines.push(`hard state ${hardStateText(ready.hardState)}`)
  }
  if (ready.certificate != null) {
    lines.push(
      `certificate end ${ready.certificate.end} epoch ${ready.certificate.epoch} signatures ${ready.certificate.signatures.length}`
    )
  }
  for (const outbound of ready.sendNow) {
    lines.push(`send ${outboundText(outbound)}`)
  }
  for (const outbound of ready.sendAfterSync) {
    lines.push(`after sync send ${outboundText(outbound)}`)
  }
  for (const settlement of ready.settled) {
    lines.push(`settle ${settlementText(settlement)}`)
  }
  if (ready.sign != null) {
    lines.push(`sign epoch ${ready.sign.epoch} end ${ready.sign.end}`)
  }
  if (ready.behind != null) {
    lines.push(`behind end ${ready.behind.end}`)
  }
  if (ready.refusedCut != null) {
    lines.push(`refuse cut ${ready.refusedCut.height} of ${ready.refusedCut.from}`)
  }

  return lines
}
