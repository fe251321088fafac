import { expect } from 'chai'
import * as fc from 'fast-check'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { ASSIGNORS, partitionId } from '../../../src/features/kafka/groups/assignors.js'
import { ConsumerGroup, JOIN, LEAVE } from '../../../src/features/kafka/groups/consumer.js'
import { SESSION_MS } from '../../../src/features/kafka/topics/config-definitions.js'
import { decodeMember, encodeMember } from '../../../src/features/kafka/groups/consumer-codec.js'
import type { AssignorName, Partition, Subscriber, Topic } from '../../../src/features/kafka/groups/assignors.js'
import type { Heartbeat, HeartbeatAnswer, Surroundings } from '../../../src/features/kafka/groups/consumer.js'

const partitionsIn = (topics: readonly Topic[]): Partition[] =>
  topics.flatMap(({ id, partitions }) => Array.from({ length: partitions }, (_, index) => partitionId(id, index)))

describe('the assignors', () => {
  const subscriber = (id: string, topics: readonly Topic[], assigned: readonly Partition[] = []): Subscriber => ({
    id,
    topics,
    assigned,
    target: []
  })
  /** subscribers of some of four topics, with arbitrary earlier assignments */
  const groups = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 4, maxLength: 4 }).chain(sizes => {
    const topics = sizes.map((partitions, index) => ({ id: `t${index}`, partitions }))
    return fc.tuple(
      fc.array(fc.subarray(topics), { minLength: 1, maxLength: 6 }),
      fc.array(fc.nat(6), { size: 'large' })
    )
      .map(([lists, owners]) =>
        lists.map((list, index) =>
          subscriber(`m${index}`, list, partitionsIn(topics).filter((_, at) => owners[at] === index))
        )
      )
  })

  for (const [name, assign] of Object.entries(ASSIGNORS)) {
    it(`${name} gives each partition to exactly one of its subscribers`, async () => {
      await fc.assert(fc.property(groups, members => {
        const result = assign(members)

        expect(result.flat()).to.have.members([...new Set(members.flatMap(({ topics }) => partitionsIn(topics)))])
        result.forEach((own, index) => expect(partitionsIn(members[index]!.topics)).to.include.members(own))
      }))
    })
  }

  it('uniform leaves no owner with two more than another subscriber, and then moves nothing', async () => {
    await fc.assert(fc.property(groups, members => {
      const result = ASSIGNORS.uniform(members)
      members.forEach(({ topics }, index) => {
        const richer = result.filter(own => own.length >= result[index]!.length + 2).flat()
        expect(richer.filter(partition => partitionsIn(topics).includes(partition))).to.deep.equal([])
      })

      const again = ASSIGNORS.uniform(members.map((member, index) => ({ ...member, assigned: result[index]! })))
      again.forEach((own, index) => expect(own).to.have.members(result[index]!))
    }))
  })

  it('uniform moves only the partitions that a new member gets, or that one has left', () => {
    const topics = [{ id: 'a', partitions: 31 }, { id: 'b', partitions: 9 }]
    let owned: Partition[][] = []
    const next = (kept: Partition[][]): number => {
      owned = ASSIGNORS.uniform(kept.map((assigned, index) => subscriber(`m${index}`, topics, assigned)))
      return kept.flatMap((before, index) => before.filter(partition => !owned[index]!.includes(partition))).length
    }

    expect([1, 2, 3, 4, 5, 6].map(() => next([...owned, []]))).to.deep.equal([0, 20, 13, 10, 8, 6])
    expect([1, 2, 3].map(() => next(owned.slice(1)))).to.deep.equal([0, 0, 0])
  })

  it('range lines up topics of equal size, in the order of the instance ids', () => {
    const topics = [{ id: 'a', partitions: 3 }, { id: 'b', partitions: 3 }]

    expect(ASSIGNORS.range([{ ...subscriber('1', topics), instance: 'z' }, subscriber('2', [...topics])]))
      .to.deep.equal([['a:2', 'b:2'], ['a:0', 'a:1', 'b:0', 'b:1']])
  })
})

describe('a group of the consumer protocol', () => {
  /** A client, which may use the partitions in `owned`. */
  interface Consumer {
    readonly id: string
    topics: readonly string[]
    epoch: number
    owned: Set<Partition>
    /** the last assignment that it has received */
    given: readonly Partition[]
    /** earlier requests of this membership, which may still arrive */
    sent: Heartbeat[]
  }

  class World {
    group = new ConsumerGroup()
    nowMs = 0
    readonly consumers = ['a', 'b', 'c', 'd'].map((id): Consumer => newConsumer(id))
    readonly pending = new Set<Partition>()
    sizes: Record<string, number> = { x: 5, y: 2 }
    readonly #stored = new Map<string, Uint8Array>()
    #storedEpoch = 0

    constructor (readonly assignor: AssignorName) {}

    get surroundings (): Surroundings {
      return {
        version: this.sizes,
        topicsOf: ({ subscription }) => subscription.topics.map(id => ({ id, partitions: this.sizes[id]! })),
        isPending: partition => this.pending.has(partition)
      }
    }

    deliver (request: Heartbeat): HeartbeatAnswer {
      const before = new Set(this.group.members.get(request.member)?.assigned.keys())
      const answer = this.group.heartbeat(request, this.surroundings, this.nowMs)
      const gained = [...this.group.members.get(request.member)?.assigned.keys() ?? []].filter(one => !before.has(one))
      expect(gained.filter(partition => this.pending.has(partition)), 'pending').to.deep.equal([])
      this.save()

      return answer
    }

    save (): void {
      for (const id of this.group.takeChanged()) {
        const member = this.group.members.get(id)
        member == null ? this.#stored.delete(id) : this.#stored.set(id, encodeMember(member))
        this.#storedEpoch = this.group.epoch
      }
    }

    load (): void {
      this.group = new ConsumerGroup(this.#storedEpoch, Array.from(this.#stored.values(), decodeMember), this.nowMs)
    }

    /** Sends a heartbeat. Its request may be held back, or its response lost. */
    beat (consumer: Consumer, fate: 'arrives' | 'delayed' | 'unanswered' = 'arrives'): void {
      const request = this.requestOf(consumer)
      // a join that arrives late is a new one, which takes the member's partitions from under it, as in Kafka
      consumer.sent.push(...request.epoch === JOIN ? [] : [request])
      const answer = fate === 'delayed' ? undefined : this.deliver(request)
      if (fate === 'arrives') {
        expect(answer!.errorCode).to.equal(KAFKA.none)
        consumer.epoch = answer!.epoch!
        consumer.given = answer!.assigned ?? consumer.given
        consumer.given.forEach(partition => consumer.owned.add(partition))
      }
    }

    requestOf ({ id, epoch, topics, owned }: Consumer): Heartbeat {
      const unchanged = { instance: undefined, client: 'c', host: 'h', peer: 'p', pattern: undefined }

      return {
        ...unchanged,
        member: id,
        epoch,
        rebalanceMs: 1e6,
        topics,
        assignor: this.assignor,
        owned: new Set(owned)
      }
    }

    /** Lets every member send a heartbeat, give up what it must, and report that. */
    round (): void {
      for (const consumer of this.consumers.filter(({ id }) => this.group.members.has(id))) {
        this.beat(consumer)
        consumer.owned = new Set(consumer.given)
        this.beat(consumer)
      }
    }
  }

  const newConsumer = (id: string): Consumer => ({
    id,
    topics: ['x'],
    epoch: JOIN,
    owned: new Set(),
    given: [],
    sent: []
  })

  const ACTIONS: Record<string, (world: World, consumer: Consumer, choice: number) => void> = {
    beat: (world, consumer, choice) => {
      world.beat(consumer, (['arrives', 'arrives', 'delayed', 'unanswered'] as const)[choice % 4])
    },
    revoke: (_, consumer) => {
      consumer.owned = new Set(consumer.given)
    },
    late: (world, { sent }, choice) => {
      if (sent.length > 0) {
        world.deliver(sent[choice % sent.length]!)
      }
    },
    subscribe: (_, consumer, choice) => {
      consumer.topics = [['x'], ['y'], ['x', 'y'], []][choice % 4]!
    },
    leave: (world, consumer, choice) => {
      const request = { ...world.requestOf(consumer), epoch: LEAVE }
      Object.assign(consumer, newConsumer(consumer.id))
      if (choice % 2 === 0) {
        world.deliver(request)
      }
    },
    grow: world => {
      world.sizes = { ...world.sizes, y: world.sizes.y! + 1 }
    },
    transact: (world, _, choice) => {
      world.pending.delete(`x:${choice % 5}`) || world.pending.add(`x:${choice % 5}`)
    },
    load: world => {
      world.load()
    }
  }
  const histories = fc.array(
    fc.tuple(
      fc.constantFrom('beat', 'beat', 'beat', 'beat', 'revoke', 'late', ...Object.keys(ACTIONS)),
      fc.nat(3),
      fc.nat(59)
    ),
    { maxLength: 120, size: 'max' }
  )

  it('never has two owners of a partition, and reaches its target once it is quiet, whatever is lost, late or repeated', async () => {
    await fc.assert(
      fc.property(fc.constantFrom<AssignorName>('uniform', 'range'), histories, (assignor, history) => {
        const world = new World(assignor)
        for (const [action, index, choice] of history) {
          ACTIONS[action]!(world, world.consumers[index]!, choice)
          const used = world.consumers.flatMap(({ owned }) => [...owned])
          expect(used).to.have.length(new Set(used).size)
        }

        world.pending.clear()
        // the first round also delivers the subscriptions
        for (let rounds = 0; rounds < 4; rounds++) {
          world.round()
        }
        const members = world.consumers.filter(({ id }) => world.group.members.has(id))
        const topics = [...new Set(members.flatMap(({ topics }) => topics))]
        expect(members.flatMap(({ owned }) => [...owned]))
          .to.have.members(partitionsIn(topics.map(id => ({ id, partitions: world.sizes[id]! }))))
        expect(world.group.state).to.equal(members.length === 0 ? 'Empty' : 'Stable')

        const epochs = members.map(({ epoch }) => epoch)
        world.load()
        world.round()
        expect(members.map(({ epoch }) => epoch), 'a load changes nothing').to.deep.equal(epochs)
      }),
      { numRuns: 300 }
    )
  })

  it('is stable two rounds after a member has joined, and one after it has expired', () => {
    const world = new World('uniform')
    const [a, b] = world.consumers as [Consumer, Consumer]
    world.beat(a)
    world.beat(b)
    world.round()
    expect([world.group.state, a.owned.size, b.owned.size]).to.deep.equal(['Stable', 3, 2])

    world.nowMs = SESSION_MS - 1
    world.beat(a)
    world.group.expire(world.group.nextExpiryMs)
    world.round()
    expect([world.group.state, a.owned.size, [...world.group.members.keys()]]).to.deep.equal(['Stable', 5, ['a']])
  })
})
