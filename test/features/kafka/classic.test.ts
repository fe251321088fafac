import { expect } from 'chai'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import {
  commitError,
  emptyGroup,
  MEMBERS_MAX,
  nextTickMs,
  PROTOCOLS_MAX,
  step
} from '../../../src/features/kafka/groups/classic.js'
import type { Answer, ClassicGroup, GroupEvent, Join } from '../../../src/features/kafka/groups/classic.js'

const SESSION_MS = 10_000
const REBALANCE_MS = 60_000

/** A group with a clock, whose answers are collected by the number of their request. */
class Script {
  readonly group: ClassicGroup = emptyGroup()
  readonly answers = new Map<number, Answer>()
  nowMs = 0
  saved = 0
  #requests = 0

  /** Returns the number of the request. */
  send (event: object): number {
    const request = ++this.#requests
    const { answers, isChanged } = step(this.group, { ...event, request } as GroupEvent, this.nowMs)
    answers.forEach(answer => {
      this.answers.set(answer.request, answer)
    })
    this.saved += isChanged ? 1 : 0

    return request
  }

  join (member: string, options: Partial<Join> & { readonly range?: string } = {}): number {
    const protocols = [{ name: options.range ?? 'range', metadata: Buffer.from('topics') }]

    return this.send({
      type: 'join',
      version: 5,
      member,
      instance: null,
      client: 'c',
      host: '/h',
      sessionMs: SESSION_MS,
      rebalanceMs: REBALANCE_MS,
      kind: 'consumer',
      protocols,
      newId: `new ${this.#requests}`,
      ...options
    })
  }

  /** Joins as a client does: the first answer has the id for the second request. */
  enter (options: Partial<Join> = {}): { readonly id: string, readonly request: number } {
    const id = this.answers.get(this.join('', options))!.memberId!

    return { id, request: this.join(id, options) }
  }

  sync (member: string, assignments: Record<string, string> = {}): number {
    return this.send({
      type: 'sync',
      generation: this.group.generation,
      member,
      instance: null,
      assignments: Object.entries(assignments).map(([member, part]) => ({ member, assignment: Buffer.from(part) }))
    })
  }

  heartbeat (member: string, generation = this.group.generation): number | undefined {
    return this.answers.get(this.send({ type: 'heartbeat', generation, member, instance: null }))!.errorCode
  }

  /** Moves the clock, with a tick whenever the group wants one. */
  pass (ms: number): void {
    const untilMs = this.nowMs + ms
    for (let next = nextTickMs(this.group); next <= untilMs; next = nextTickMs(this.group)) {
      this.nowMs = Math.max(next, this.nowMs)
      this.send({ type: 'tick' })
    }
    this.nowMs = untilMs
  }

  /** Two members with a partition each. */
  static stable (): { readonly script: Script, readonly leader: string, readonly follower: string } {
    const script = new Script()
    const [leader, follower] = [script.enter().id, script.enter().id]
    script.pass(300)
    script.sync(follower)
    script.sync(leader, { [leader]: 'p0', [follower]: 'p1' })

    return { script, leader, follower }
  }
}

describe('a classic Kafka group', () => {
  it('gives a new member its id first, and forgets that id after the session timeout', () => {
    const script = new Script()
    const { errorCode, memberId } = script.answers.get(script.join(''))!
    expect(errorCode).to.equal(KAFKA.memberIdRequired)
    script.pass(SESSION_MS)
    expect(script.answers.get(script.join(memberId!))!.errorCode).to.equal(KAFKA.unknownMemberId)
  })

  it('leaves time for SyncGroup to a member whose rebalance timeout is 0', () => {
    const script = new Script()
    const { id } = script.enter({ rebalanceMs: 0 })
    script.pass(400)
    expect(script.answers.get(script.sync(id, { [id]: 'p0' }))!.assignment).to.deep.equal(Buffer.from('p0'))
  })

  it('waits for a member that has been given its id, until that id ends', () => {
    const { script, leader, follower } = Script.stable()
    script.join('')
    const requests = [script.join(leader), script.join(follower)]
    script.pass(SESSION_MS - 1)
    expect(requests.map(request => script.answers.has(request))).to.deep.equal([false, false])
    script.pass(1)
    expect(requests.map(request => script.answers.get(request)?.generationId)).to.deep.equal([2, 2])
  })

  it('removes a member that sends heartbeats, but never asks for its assignment', () => {
    const script = new Script()
    const [leader, follower] = [script.enter().id, script.enter().id]
    script.pass(300)
    script.sync(leader, { [leader]: 'p0', [follower]: 'p1' })
    for (let ms = 0; ms < REBALANCE_MS; ms += SESSION_MS / 2) {
      expect([script.heartbeat(leader), script.heartbeat(follower)]).to.deep.equal([KAFKA.none, KAFKA.none])
      script.pass(SESSION_MS / 2)
    }

    expect([script.heartbeat(leader), script.heartbeat(follower)])
      .to.deep.equal([KAFKA.rebalanceInProgress, KAFKA.unknownMemberId])
  })

  it('lets a restarted member keep its assignment although its metadata differs, but not while one is computed', () => {
    const script = new Script()
    const restart = (owned: string): Answer | undefined =>
      script.answers.get(
        script.join('', { instance: 'b', protocols: [{ name: 'range', metadata: Buffer.from(owned) }] })
      )
    const first = script.join('', { instance: 'a' })
    restart('nothing')
    script.pass(300)
    const leader = script.answers.get(first)!.memberId!
    script.sync(leader)
    expect(restart('p1')).to.include({ generationId: 1 })

    script.join(leader, { instance: 'a' })
    expect([restart('p1')?.generationId, script.group.phase]).to.deep.equal([2, 'syncing'])
    expect([restart('p1'), script.group.phase]).to.deep.equal([undefined, 'joining'])
  })

  it('waits a moment for further members, and only tells the leader who they are', () => {
    const script = new Script()
    const [one, two] = [script.enter(), script.enter()]
    script.pass(299)
    expect(script.answers.has(one.request)).to.equal(false)
    script.pass(1)
    const { leader, members, generationId } = script.answers.get(one.request)!
    expect([leader, generationId]).to.deep.equal([one.id, 1])
    expect(members).to.have.length(2)
    expect(script.answers.get(two.request)).to.deep.include({ leader: one.id, members: [], protocolName: 'range' })
  })

  it('hands out the assignment once the leader has sent it, and saves it before', () => {
    const script = new Script()
    const [leader, follower] = [script.enter().id, script.enter().id]
    script.pass(300)
    const waiting = script.sync(follower)
    expect(script.answers.has(waiting)).to.equal(false)
    expect(script.saved).to.equal(0)
    script.sync(leader, { [follower]: 'p1' })
    expect(script.saved).to.equal(1)
    expect(script.answers.get(waiting)!.assignment).to.deep.equal(Buffer.from('p1'))
  })

  it('makes all members join again when another one comes, and removes those that do not', () => {
    const { script, leader, follower } = Script.stable()
    const next = script.enter()
    expect(script.heartbeat(leader)).to.equal(KAFKA.rebalanceInProgress)
    script.join(leader)
    for (let ms = 0; ms < REBALANCE_MS; ms += 5_000) {
      expect(script.answers.has(next.request)).to.equal(false)
      script.heartbeat(follower)
      script.pass(5_000)
    }
    expect(script.answers.get(next.request)).to.include({ generationId: 2, leader })
    expect([...script.group.members.keys()]).to.have.members([leader, next.id])
    expect(script.heartbeat(follower)).to.equal(KAFKA.unknownMemberId)
  })

  it('removes a silent member, but none that waits for an answer', () => {
    const { script, leader, follower } = Script.stable()
    script.pass(SESSION_MS - 1)
    expect(script.heartbeat(leader)).to.equal(KAFKA.none)
    script.pass(1)
    expect(script.heartbeat(leader)).to.equal(KAFKA.rebalanceInProgress)
    const request = script.join(leader)
    expect(script.answers.get(request)!.members).to.have.length(1)
    expect(script.group.members.has(follower)).to.equal(false)
    // the leader has to send an assignment in time
    const waiting = script.enter()
    script.join(leader)
    script.sync(waiting.id)
    for (let ms = 0; ms < REBALANCE_MS; ms += 5_000) {
      expect(script.heartbeat(leader)).to.equal(KAFKA.none)
      script.pass(5_000)
    }
    expect(script.group.members.has(leader)).to.equal(false)
    expect(script.group.members.has(waiting.id)).to.equal(true)
  })

  it('is not disturbed by a member that repeats its request, or restarts with the same instance', () => {
    const { script, follower } = Script.stable()
    expect(script.answers.get(script.join(follower))!.generationId).to.equal(1)
    expect(script.group.phase).to.equal('stable')

    const fixed = new Script()
    const first = fixed.join('', { instance: 'a' })
    fixed.pass(300)
    const { memberId: before } = fixed.answers.get(first)!
    fixed.sync(before!, { [before!]: 'p0' })
    const { memberId: after, leader, generationId } = fixed.answers.get(fixed.join('', { instance: 'a' }))!
    expect([generationId, leader]).to.deep.equal([1, before])
    expect(fixed.answers.get(fixed.sync(after!))!.assignment).to.deep.equal(Buffer.from('p0'))
    expect(
      fixed.answers.get(fixed.send({ type: 'heartbeat', generation: 1, member: before, instance: 'a' }))!.errorCode
    ).to
      .equal(KAFKA.fencedInstanceId)
    // a later client can be the leader without another assignment
    expect(fixed.answers.get(fixed.join('', { instance: 'a', version: 9 }))).to.include({ skipAssignment: true })
  })

  it('rejects members with other protocols, wrong timeouts, and too many', () => {
    const { script } = Script.stable()
    expect(script.answers.get(script.join('', { range: 'other' }))!.errorCode).to.equal(KAFKA.inconsistentGroupProtocol)
    expect(script.answers.get(script.join('', { kind: 'connect' }))!.errorCode).to.equal(
      KAFKA.inconsistentGroupProtocol
    )
    expect(script.answers.get(script.join('', { sessionMs: 999 }))!.errorCode).to.equal(KAFKA.invalidSessionTimeout)
    for (let count = 2; count < MEMBERS_MAX; count++) {
      script.join('', { version: 0 })
    }
    expect(script.answers.get(script.join('', { version: 0 }))!.errorCode).to.equal(KAFKA.groupMaxSizeReached)
  })

  it('limits the protocols of a member, and the ids that it has handed out in number and time', () => {
    const script = new Script()
    const errorOf = (options: Partial<Join>): number | undefined =>
      script.answers.get(script.join('', options))!.errorCode
    const protocols = Array.from({ length: PROTOCOLS_MAX + 1 }, (_, at) => ({ name: `${at}`, metadata: Buffer.of() }))

    expect(errorOf({ protocols })).to.equal(KAFKA.inconsistentGroupProtocol)
    for (let count = 0; count < MEMBERS_MAX; count++) {
      expect(errorOf({ sessionMs: 600_000 })).to.equal(KAFKA.memberIdRequired)
    }
    expect(errorOf({})).to.equal(KAFKA.groupMaxSizeReached)
    script.pass(60_000)
    expect(errorOf({})).to.equal(KAFKA.memberIdRequired)
  })

  it('accepts offsets from its present members, and from anybody while it is empty', () => {
    const { script: { group }, script, leader, follower } = Script.stable()
    const error = (member: string, generation: number): number =>
      commitError(group, { member, generation, instance: null }, script.nowMs)
    expect(error(leader, 1)).to.equal(KAFKA.none)
    expect(error(leader, 0)).to.equal(KAFKA.illegalGeneration)
    expect(error('other', 1)).to.equal(KAFKA.unknownMemberId)
    expect(error('', -1)).to.equal(KAFKA.unknownMemberId)
    script.send({ type: 'leave', members: [{ member: leader, instance: null }] })
    script.join(follower)
    expect(error(follower, 2)).to.equal(KAFKA.rebalanceInProgress)
    script.send({ type: 'leave', members: [{ member: follower, instance: null }] })
    expect(group.phase).to.equal('empty')
    expect(error('', -1)).to.equal(KAFKA.none)
  })
})
