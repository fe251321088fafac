/** What the scripts of groups can say, and how what comes of it is written down. */
import { decodeGroupBlock, encodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { GroupState } from '../../../src/features/groups/rules/group-state.js'
import { nextDueMs, step, takeOver, needsSource } from '../../../src/features/groups/rules/step.js'
import { heightsOf } from '../../../src/chain/heights.js'
import { snapshotOf } from '../../../src/features/groups/rules/snapshot.js'
import type { Run } from '../../../src/chain/heights.js'
import type {
  GroupAnswer,
  GroupCommand,
  GroupEvent,
  GroupOrder,
  SourcePosition
} from '../../../src/features/groups/rules/types.js'
import type { Player } from '../../play-scripts.js'

const SOURCE = `b${'a'.repeat(52)}`

export class GroupScript implements Player {
  #state!: GroupState
  #end = 0
  #asked = 0

  run (line: string): string[] {
    const [command = '', ...words] = line.split(' ')
    const options = new Map(words.filter(word => word.includes('=')).map(word => word.split('=') as [string, string]))
    const [who = '', ...rest] = words.filter(word => !word.includes('='))

    switch (command) {
      case 'group': {
        const settings = {
          source: SOURCE,
          order: who as GroupOrder,
          sessionTimeoutMs: 30_000,
          maxDeliveries: Number(options.get('deliveries') ?? 0),
          fenceBase: 1_000
        }
        this.#state = new GroupState(copied({ type: 'created', settings, start: place(0) }), 0)
        this.#end = 0
        return []
      }
      case 'source':
      case 'control': {
        const count = Number(who)
        const keys = (options.get('keys') ?? '').split('').map(letter => letter === '-' ? 0 : letter.charCodeAt(0))
        const from = this.#end
        this.#end += count
        return this.#step({
          type: 'source',
          blocks: [{
            from,
            to: this.#end,
            isData: command === 'source',
            keys: keys.length > 0 ? Int32Array.from(keys) : undefined,
            hash: place(this.#end).hash
          }],
          hasMore: options.has('more')
        })
      }
      case 'credit':
        return this.#step({ type: 'credit', session: sessionOf(who), blocks: Number(rest[0]) })
      case 'left':
      case 'died':
        return this.#step({ type: 'gone', session: sessionOf(who), hasLeft: command === 'left' })
      case 'ack':
        return this.#step({
          type: 'settle',
          id: ++this.#asked,
          session: sessionOf(who),
          leases: [{ lease: Number(rest[0]), runs: runsIn(rest[1]!), how: 'done', reason: '' }]
        })
      case 'return':
      case 'fail':
      case 'dead-letter':
      case 'gone': {
        const how = { return: 'returned', fail: 'failed', 'dead-letter': 'deadLettered', gone: 'trimmed' } as const
        const delay = options.get('delay')
        return this.#step({
          type: 'settle',
          id: ++this.#asked,
          session: sessionOf(who),
          leases: [{
            lease: Number(rest[0]),
            runs: runsIn(rest[1]!),
            how: how[command],
            delayMs: delay == null ? undefined : Number(delay),
            reason: 'no reason'
          }]
        })
      }
      case 'time':
        return this.#step({ type: 'tick', nowMs: Number(who) })
      case 'move':
        this.#end = Number(who)
        return this.#step({ type: 'move', to: place(Number(who)) })
      case 'ended':
        return this.#step({ type: 'end' })
      case 'trim':
        this.#end = Number(who)
        return this.#step({ type: 'trim', to: place(Number(who)) })
      case 'retry':
      case 'skip':
        return this.#step({ type: command, heights: [...heightsOf(runsIn(who))] })
      case 'settings':
        return this.#step({ type: 'change', change: { maxDeliveries: Number(options.get('deliveries')) } })
      case 'pause':
        return this.#step({ type: 'pause', reason: 'an admin' })
      case 'resume':
        return this.#step({ type: 'resume' })
      // another coordinator goes on with what is decided
      case 'takeover': {
        const { nowMs } = this.#state
        this.#end = this.#state.next.height
        this.#state = new GroupState(copied({ type: 'snapshot', snapshot: snapshotOf(this.#state) }), nowMs)
        takeOver(this.#state, nowMs)
        return [
          `next ${this.#state.next.height}, ${this.#state.blocks} not done${
            this.#state.deadLetters.size > 0 ? `, ${this.#state.deadLetters.size} dead letters` : ''
          }${this.#state.lost > 0 ? `, ${this.#state.lost} lost` : ''}`
        ]
      }
      case 'due':
        return [`in ${nextDueMs(this.#state) - this.#state.nowMs} ms${needsSource(this.#state) ? ', needs more' : ''}`]
      default:
        throw new Error(`there is no command ${command}`)
    }
  }

  #step (event: GroupEvent): string[] {
    const { commands, answers } = step(this.#state, event)

    return [
      ...commands.map(command => `  ${wordsOf({ ...command, ...copied(command) })}`),
      ...answers.map(answer => `  to ${told(answer)}`)
    ]
  }
}

/** As it comes out of the group's stream. */
function copied<T extends GroupCommand> (command: T): T {
  return decodeGroupBlock(encodeGroupBlock({ commands: [command], snapshotAt: 0 })).commands[0] as T
}

function place (height: number): SourcePosition {
  return { height, hash: height.toString(16).padStart(64, '0') }
}

function sessionOf (letter: string): string {
  return letter.charCodeAt(0).toString(16).padStart(32, '0')
}

function nameOf (session: string): string {
  return String.fromCharCode(Number.parseInt(session, 16))
}

/** `3` or `3-5`, which has 3 and 4. */
function runsIn (text: string): Run[] {
  return text.split(',').map(run => {
    const [from, to] = run.split('-').map(Number) as [number, number | undefined]
    return { from, to: to ?? from + 1 }
  })
}

function shown (runs: readonly Run[]): string {
  return runs.map(({ from, to }) => to === from + 1 ? String(from) : `${from}-${to}`).join(',')
}

function wordsOf (command: GroupCommand): string {
  switch (command.type) {
    case 'taken':
      return `taken ${shown(command.runs)} up to ${command.to.height}`
    case 'leased':
      return `leased ${shown(command.runs)} to ${nameOf(command.session)}`
    case 'acked':
      return `acked ${shown(command.runs)}`
    case 'released':
      return `released ${shown(command.runs)}${command.failed ? ' failed' : ''}${
        command.delayMs > 0 ? ` for ${command.delayMs} ms` : ''
      }${command.most > 0 ? ` at most ${command.most} together` : ''}`
    case 'deadLettered':
      return `dead letter ${command.height} after ${command.deliveries}: ${command.reason}`
    case 'restored':
    case 'retried':
    case 'skipped':
      return `${command.type} ${shown(command.runs)}`
    case 'trimmed':
      return `trimmed ${shown(command.runs)} up to ${command.to.height}`
    case 'moved':
      return `moved to ${command.to.height}`
    case 'changed':
      return `changed: ${command.settings.maxDeliveries} deliveries`
    case 'paused':
      return `paused: ${command.reason}`
    case 'suspended':
      return `suspended for ${command.delayMs} ms: ${command.reason}`
    default:
      return command.type
  }
}

function told (answer: GroupAnswer): string {
  switch (answer.type) {
    case 'leased':
      return `${nameOf(answer.session)}: lease ${answer.lease} fence ${answer.fence} has ${
        shown(answer.runs)
      }, delivery ${answer.deliveries}`
    case 'ended':
      return `${nameOf(answer.session)}: that was all`
    case 'paused':
      return `${nameOf(answer.session)}: ${
        answer.pause == null
          ? 'resumed'
          : `${answer.pause.resumesItself ? 'suspended' : 'paused'}: ${answer.pause.reason}`
      }`
    case 'lost':
      return `${nameOf(answer.session)}: lost ${shown(answer.runs)}`
    case 'settled':
      return `question ${answer.id}: ${answer.lost.length === 0 ? 'done' : `lost ${shown(answer.lost)}`}`
  }
}
