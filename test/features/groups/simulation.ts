/**
 * A group through everything that can happen to it, on a virtual clock: members that die, stall, come back late,
 * acknowledge twice and to a former coordinator; coordinators that are replaced while they decide. What comes of
 * it is compared with a model that knows only what was decided and what members received.
 */
import { decodeGroupBlock, encodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { GroupState } from '../../../src/features/groups/rules/group-state.js'
import { heightsOf, runsOf } from '../../../src/chain/heights.js'
import { needsProof, step, takeOver, neededKeys, needsSource } from '../../../src/features/groups/rules/step.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { snapshotOf } from '../../../src/features/groups/rules/snapshot.js'
import type { GroupRule } from '../../../src/features/groups/rules/work.js'
import type { GroupAnswer, GroupCommand, GroupEvent, GroupOrder } from '../../../src/features/groups/rules/types.js'
import type { Random } from '../../../src/replication/random.js'

/** Rules for the driver of the group, in addition to those of the group itself. */
export type DriverRule = 'early-answers' | 'unproven-answers' | 'no-fence' | 'growing-fences' | 'whole-snapshot'
export const BROKEN_RULES: ReadonlyArray<GroupRule | DriverRule> = [
  'lost-lease',
  'returned-first',
  'key-order',
  'innocent',
  'early-answers',
  'unproven-answers',
  'no-fence',
  'growing-fences',
  'whole-snapshot'
]

const BLOCKS = 300
const WINDOW_BLOCKS = 40
const KEYS = 12
const STEP_MS = 50
const STEPS_MAX = 6_000
const SESSION_TIMEOUT_MS = 5_000
const SOURCE = `b${'a'.repeat(52)}`
const SNAPSHOT_EVERY = 20

interface Member {
  session: string
  readonly holds: Map<number, { lease: number, fence: number, doneAt: number }>
  /** until when it does nothing */
  stalledUntil: number
  credit: number
}

/**
 * One coordinator: what it has written isn't decided before a later step, and not at all if another one wrote first.
 */
class Coordinator {
  readonly state: GroupState
  /** how much of the log it knows */
  known: number
  pending: Array<{ readonly bytes?: Uint8Array, readonly answers: readonly GroupAnswer[], readonly by?: string }> = []
  sourceAt: number
  dead = false

  constructor (log: readonly Uint8Array[], nowMs: number, broken: string | undefined) {
    const { snapshotAt } = decodeGroupBlock(log.at(-1)!)
    const [first, ...rest] = log.slice(snapshotAt).flatMap(bytes => decodeGroupBlock(bytes).commands)
    this.state = new GroupState(first as Extract<GroupCommand, { type: 'created' }>, nowMs)
    if (broken !== 'whole-snapshot') {
      rest.forEach(command => {
        this.state.apply(command)
      })
    }
    if (broken === 'growing-fences') {
      this.state.leases = 0
    }
    this.state.windowBlocks = WINDOW_BLOCKS
    takeOver(this.state, nowMs)
    this.known = log.length
    this.sourceAt = this.state.next.height
  }
}

export interface Outcome {
  /** what the model doesn't allow, the first of it */
  readonly wrong?: string
  readonly takeovers: number
  readonly redelivered: number
  readonly deadLettered: number
  readonly refused: number
  /** searches for blocks of keys that had been deferred */
  readonly recalls: number
}

export function simulate (seed: number, broken?: GroupRule | DriverRule): Outcome {
  const chance: Random = { seed }
  const below = (limit: number): number => randomInteger(chance, 0, limit)
  const order = (['any', 'key', 'strict'] as const satisfies readonly GroupOrder[])[below(3)]!
  const hasPoison = random(chance) < 0.5
  const poison = hasPoison ? below(BLOCKS) : -1
  const keyOf = (height: number): number => order === 'key' ? height * 7919 % KEYS : order === 'strict' ? 1 : 0
  const place = (height: number): { height: number, hash: string } => ({
    height,
    hash: height.toString(16).padStart(64, '0')
  })
  const isControl = (height: number): boolean => height % 50 === 49
  const settings = {
    source: SOURCE,
    order,
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    maxDeliveries: hasPoison ? 2 : 0,
    fenceBase: 1_000
  }
  const log = [encodeGroupBlock({ commands: [{ type: 'created', settings, start: place(0) }], snapshotAt: 0 })]
  const rules = broken as GroupRule | undefined

  // the model: which member holds which block, according to the log alone
  const holder = new Map<number, string>()
  const lastHolder = new Map<number, string>()
  const done = new Map<number, 'acked' | 'deadLettered'>()
  const fences = new Map<number, number>()
  const counts = { takeovers: 0, redelivered: 0, deadLettered: 0, refused: 0, recalls: 0 }
  let wrong: string | undefined
  const complain = (text: string): void => {
    wrong ??= text
  }

  const questions = new Map<number, { readonly member: Member, readonly height: number, readonly lease: number }>()
  let nowMs = 0
  let sessions = 0
  const newMember = (): Member => ({
    session: (++sessions).toString(16).padStart(32, '0'),
    holds: new Map(),
    stalledUntil: 0,
    credit: 1 + below(20)
  })
  const members = Array.from({ length: 4 }, newMember)
  let coordinator = new Coordinator(log, nowMs, broken)
  /** those that were replaced and don't know it yet */
  let old: Coordinator[] = []

  const data = Array.from({ length: BLOCKS }, (_, height) => height).filter(height => !isControl(height))
  const notDone = (): number[] => data.filter(height => !done.has(height))
  const isAllDone = (): boolean => done.size >= data.length

  const observe = (command: GroupCommand, by: string | undefined): void => {
    switch (command.type) {
      case 'leased':
        for (const height of heightsOf(command.runs)) {
          if (holder.has(height) || done.has(height)) {
            complain(
              `block ${height} is leased to ${command.session.slice(-3)} while ${
                holder.get(height)?.slice(-3) ?? 'no member'
              } has it`
            )
          }
          const key = keyOf(height)
          const other = key === 0
            ? undefined
            : [...holder].find(([held, session]) => session !== command.session && keyOf(held) === key)
          if (other != null) {
            complain(`key ${key} is at two members, with blocks ${other[0]} and ${height}`)
          }
          const before = key === 0
            ? undefined
            : notDone().find(lower =>
              lower < height && keyOf(lower) === key && holder.get(lower) !== command.session &&
              !inRuns(command.runs, lower)
            )
          if (before != null) {
            complain(`block ${height} is handed out before block ${before} of its key`)
          }
          counts.redelivered += fences.has(height) ? 1 : 0
          holder.set(height, command.session)
          lastHolder.set(height, command.session)
        }
        break
      case 'acked':
        for (const height of heightsOf(command.runs)) {
          if (done.has(height)) {
            complain(`block ${height} is done twice`)
          }
          if (by !== lastHolder.get(height)) {
            complain(
              `block ${height} is acknowledged by ${by?.slice(-3)}, and ${
                lastHolder.get(height)?.slice(-3)
              } had it since`
            )
          }
          const waiting = notDone().find(lower =>
            lower < height && keyOf(lower) === keyOf(height) && keyOf(height) !== 0 && holder.get(lower) !== by
          )
          if (waiting != null) {
            complain(`block ${height} is done, and block ${waiting} of its key awaits redelivery`)
          }
          done.set(height, 'acked')
          holder.delete(height)
        }
        break
      case 'released':
        for (const height of heightsOf(command.runs)) {
          holder.delete(height)
        }
        break
      case 'deadLettered':
        counts.deadLettered++
        if (command.height !== poison) {
          complain(`block ${command.height} is a dead letter, though it was valid`)
        }
        done.set(command.height, 'deadLettered')
        holder.delete(command.height)
        break
    }
  }

  const tell = (answer: GroupAnswer): void => {
    if (answer.type === 'settled') {
      // until then it is sent again
      const { member, height, lease } = questions.get(answer.id)!
      if (member.holds.get(height)?.lease === lease) {
        member.holds.delete(height)
      }
      return
    }
    if (answer.type === 'ended' || answer.type === 'paused') {
      return
    }
    const member = members.find(({ session }) => session === answer.session)
    for (const height of heightsOf(answer.runs)) {
      if (answer.type === 'lost') {
        member?.holds.delete(height)
        continue
      }
      if (answer.fence <= (fences.get(height) ?? 0)) {
        complain(`the fence of record ${height} doesn't grow: ${fences.get(height)}, then ${answer.fence}`)
      }
      fences.set(height, answer.fence)
      const early = [...member?.holds ?? []].find(([held, { fence }]) =>
        held > height && keyOf(held) === keyOf(height) && keyOf(held) !== 0 && fence < answer.fence
      )
      if (early != null) {
        complain(`block ${early[0]} has a smaller fence than block ${height}, which comes before it in its key`)
      }
      if (holder.get(height) !== answer.session && !done.has(height) && member != null) {
        complain(`${answer.session.slice(-3)} was given block ${height}, which isn't decided`)
      }
      member?.holds.set(height, { lease: answer.lease, fence: answer.fence, doneAt: nowMs + below(1_000) })
    }
  }

  const send = (to: Coordinator, event: GroupEvent): void => {
    if (to.dead) {
      return
    }
    const ready = step(to.state, event, rules)
    if (ready.commands.length === 0 && (!needsProof(ready.answers) || broken === 'unproven-answers')) {
      to.pending.length === 0 ? ready.answers.forEach(tell) : to.pending.push({ answers: ready.answers })
      return
    }
    const by = 'session' in event ? event.session : undefined
    const isSnapshot = (log.length + to.pending.length) % SNAPSHOT_EVERY === 0
    const commands: GroupCommand[] = isSnapshot
      ? [{ type: 'snapshot', snapshot: snapshotOf(to.state) }]
      : [...ready.commands]
    const at = log.length + to.pending.filter(({ bytes }) => bytes != null).length
    if (isSnapshot) {
      // what it rests on comes before it, in a block of its own
      to.pending.push({
        bytes: encodeGroupBlock({ commands: ready.commands, snapshotAt: snapshotBefore(to) }),
        answers: [],
        by
      })
    }
    to.pending.push({
      bytes: encodeGroupBlock({ commands, snapshotAt: isSnapshot ? at + 1 : snapshotBefore(to) }),
      answers: ready.answers,
      by
    })
    if (broken === 'early-answers') {
      ready.answers.forEach(tell)
    }
  }

  const snapshotBefore = (to: Coordinator): number =>
    decodeGroupBlock(to.pending.findLast(({ bytes }) => bytes != null)?.bytes ?? log.at(-1)!).snapshotAt

  /** The group's stream accepts a block only directly after the last one that its writer knows. */
  const decide = (from: Coordinator): void => {
    for (const { bytes, answers, by } of from.pending.splice(0)) {
      if (bytes != null) {
        if (from.known !== log.length && broken !== 'no-fence') {
          counts.refused++
          from.dead = true
          return
        }
        log.push(bytes)
        from.known = log.length
        decodeGroupBlock(bytes).commands.forEach(command => {
          observe(command, by)
        })
      }
      if (broken !== 'early-answers') {
        answers.forEach(tell)
      }
    }
  }

  try {
    for (let steps = 0; steps < STEPS_MAX && wrong == null && !isAllDone(); steps++) {
      nowMs += STEP_MS
      const isCalm = steps > STEPS_MAX / 2
      for (const each of [coordinator, ...old]) {
        send(each, { type: 'tick', nowMs })
        while (!each.dead && needsSource(each.state) && each.sourceAt < BLOCKS) {
          const from = each.state.backlog.at(-1)?.to ?? each.state.next.height
          const to = isControl(from)
            ? from + 1
            : Math.min(BLOCKS, (Math.floor(from / 50) * 50) + 49, from + 1 + below(20))
          each.sourceAt = to
          send(each, {
            type: 'source',
            blocks: [{
              from,
              to,
              isData: !isControl(from),
              keys: order === 'key' && !isControl(from)
                ? Int32Array.from({ length: to - from }, (_, index) => keyOf(from + index))
                : undefined,
              hash: place(to).hash
            }],
            hasMore: to < BLOCKS
          })
        }
        const wanted = each.dead || below(3) > 0 ? undefined : neededKeys(each.state)
        if (wanted != null) {
          counts.recalls++
          // it may stop on the way
          const to = Math.min(wanted.range.to, wanted.range.from + 50 + below(BLOCKS))
          const found = data.filter(height =>
            height >= wanted.range.from && height < to && wanted.keys.has(keyOf(height))
          )
          send(each, {
            type: 'recall',
            wanted: Int32Array.from(wanted.keys),
            runs: runsOf(found),
            keys: Int32Array.from(found, keyOf),
            to
          })
        }
      }

      for (const [index, member] of members.entries()) {
        if (member.stalledUntil > nowMs) {
          continue
        }
        // sometimes its message arrives at a former coordinator
        const to = old.length > 0 && below(4) === 0 ? old[below(old.length)]! : coordinator
        send(to, { type: 'credit', session: member.session, blocks: member.credit })
        const ready = [...member.holds].filter(([, { doneAt }]) => doneAt <= nowMs)
        if (ready.some(([height]) => height === poison)) {
          members[index] = newMember()
          send(coordinator, { type: 'gone', session: member.session, hasLeft: false })
          continue
        }
        for (const [height, { lease }] of ready) {
          const runs = runsOf([height])
          const id = questions.size + 1
          questions.set(id, { member, height, lease })
          if (!isCalm && below(20) === 0) {
            send(to, {
              type: 'settle',
              id,
              session: member.session,
              leases: [{ lease, runs, how: 'returned', delayMs: below(500), reason: '' }]
            })
          } else {
            for (let times = below(10) === 0 ? 2 : 1; times > 0; times--) {
              send(to, {
                type: 'settle',
                id,
                session: member.session,
                leases: [{ lease, runs, how: 'done', reason: '' }]
              })
            }
          }
        }
        const fate = isCalm ? 99 : below(400)
        if (fate === 0 && !hasPoison) {
          members[index] = newMember()
          send(coordinator, { type: 'gone', session: member.session, hasLeft: false })
        } else if (fate === 1 && !hasPoison) {
          member.stalledUntil = nowMs + below(2 * SESSION_TIMEOUT_MS)
        } else if (fate === 2) {
          members[index] = newMember()
          send(coordinator, { type: 'gone', session: member.session, hasLeft: true })
        }
      }

      if (below(2) === 0) {
        decide(coordinator)
      }
      old.filter(() => below(3) === 0).forEach(decide)
      if (coordinator.dead || (!isCalm && below(150) === 0)) {
        old = [...old, coordinator].filter(({ dead }) => !dead).slice(-2)
        coordinator = new Coordinator(log, nowMs, broken)
        counts.takeovers++
      }
    }
  } catch (err) {
    complain((err as Error).message)
  }
  if (!isAllDone()) {
    complain(`block ${notDone()[0]} is never done`)
  }

  return { wrong, ...counts }
}

function inRuns (runs: ReadonlyArray<{ readonly from: number, readonly to: number }>, height: number): boolean {
  return runs.some(({ from, to }) => from <= height && height < to)
}
