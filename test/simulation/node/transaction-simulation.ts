/**
 * Transactions while nodes are killed and cut off, requests are delayed, and a target is locked. Three jobs each count
 * their inputs: one like Kafka Streams, with its state in a changelog and its position in a group; one like a source
 * connector, with its position in the changelog; and native members of a group. Later clients replace earlier ones,
 * which continue as zombies.
 */
import { DeadlineError, LeaseLostError, StreamLockedError } from '../../../src/base/errors.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { CalmCluster } from './calm-cluster.js'
import { OPERATOR, peerIdOf } from './keys.js'
import { oneOf } from './machine.js'
import { gatewayOf, GATEWAYS } from './sim-gateway.js'
import { must } from './violation.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Session } from '../../../src/features/kafka/session.js'
import type { SimGateway } from './sim-gateway.js'
import type { Life, NodeOutcome } from './world.js'

const MACHINES = 3
const TROUBLE_MS = 10_000
const HEAL_MS = 90_000
/** a Kafka client repeats its request on a new connection after this time */
const REQUEST_TIMEOUT_MS = 300
const NATIVE_INPUTS = 30
const GROUP = 'counters'
const TOPICS = ['changelog', 'output', 'audit'] as const
const RETRIED: readonly number[] = [
  KAFKA.notLeader,
  KAFKA.unknownTopicOrPartition,
  KAFKA.coordinatorLoadInProgress,
  KAFKA.coordinatorNotAvailable,
  KAFKA.notCoordinator,
  KAFKA.notEnoughReplicas,
  KAFKA.concurrentTransactions,
  KAFKA.unstableOffsetCommit
]

type Topic = typeof TOPICS[number]
type Job = 'streams' | 'connector' | 'native'

/** The value of a record. */
interface Value {
  /** unique */
  readonly name: string
  readonly topic: Topic
  readonly job: Job
  readonly input: number
  /** the job's count after this input */
  readonly total: number
}

/** What a client has sent in one transaction, and what it was told. */
interface Attempt {
  readonly values: readonly Value[]
  wantsCommit: boolean
  told?: 'commit' | 'abort'
}

interface Answer {
  readonly errorCode?: number | undefined
}

type Ask = <T extends Answer>(
  purpose: string,
  handle: (gateway: SimGateway, session: Session) => Promise<T | undefined> | T | undefined,
  options?: { readonly tries?: number, readonly timeoutMs?: number, readonly mayBeLate?: boolean }
) => Promise<T | Answer>

export class TransactionSimulation extends CalmCluster {
  readonly #attempts: Attempt[] = []
  /** the offsets in the responses to Produce, by the records' names */
  readonly #offsets = new Map<string, number>()
  readonly #streams = new Map<string, Stream>()
  /** clients that are still working */
  #working = 0
  #isTroubled = true
  #isLocked = false

  constructor (seed: number, trace?: (line: string) => void) {
    super(seed, MACHINES, { trace, kafka: gatewayOf })
  }

  async run (): Promise<NodeOutcome> {
    return await this.outcomeOf(async () => {
      await this.#run()
    })
  }

  async #run (): Promise<void> {
    await this.pass(1_500)
    for (const name of [...TOPICS, 'input']) {
      this.#streams.set(
        name,
        await this.until(this.operator.createStream(name, { content: 'records', segmentBytes: 64 * 1024 }))
      )
    }
    const input = this.#streams.get('input')!
    await this.until(Promise.all(Array.from({ length: NATIVE_INPUTS }, async () => await input.append({ value: 'x' }))))
    await this.until(input.group('native', { from: 'start', sessionTimeoutMs: 1_000 }).create())
    await this.until(
      this.#asker()('any', async ({ groups }, session) => {
        await groups.handlers.FindCoordinator(
          { key: GROUP, keyType: 0, coordinatorKeys: [] },
          { ...session, version: 2 }
        )
        return {}
      }, { timeoutMs: 10_000 })
    )

    const stop = new AbortController()
    for (const peer of [100, 101]) {
      this.#watch(this.#consume(peer, stop.signal))
    }
    this.#work(this.#commitNatively(102))
    this.#work(this.#lockAudit())
    await this.#makeTrouble()

    const group = input.group('native')
    await this.pass(HEAL_MS, () => this.#working === 0)
    must(this.#working === 0, () => `${this.#working} clients are stuck`)
    await this.until(this.#atRest(async () => Number((await group.info()).floor) >= NATIVE_INPUTS))
    stop.abort()
    await this.until(this.#atRest(async () => (await this.operator.transactions.list()).length === 0))
    await this.until(this.#check())
  }

  /** Kills nodes and cuts them off, one at a time, and starts new Kafka clients. */
  async #makeTrouble (): Promise<void> {
    const endMs = this.timeline.nowMs + TROUBLE_MS
    let instances = 0
    const pass = async (ms: number): Promise<void> => {
      for (let left = ms; left > 0; left -= 250) {
        if (instances === 0 || random(this.random) < 0.15) {
          this.#work(this.#kafkaClient('streams', `streams-${instances++ % 3}`))
        }
        if (instances === 1 || random(this.random) < 0.15) {
          this.#work(this.#kafkaClient('connector', 'connector'))
          instances = Math.max(instances, 2)
        }
        await this.pass(250)
      }
    }
    while (this.timeline.nowMs < endMs) {
      await pass(500 + 1_500 * random(this.random))
      const machine = oneOf(this, this.machines)!
      if (random(this.random) < 0.6) {
        machine.die(random(this.random) < 0.7)
        await pass(250 + 1_000 * random(this.random))
        machine.start(this.cluster)
      } else {
        for (const { peerId } of this.machines) {
          this.network.cut(machine.peerId, peerId)
          this.network.cut(peerId, machine.peerId)
        }
        await pass(1_000 + 1_000 * random(this.random))
        this.network.healAll()
      }
    }
    this.#isTroubled = false
  }

  async #atRest (isDone: () => Promise<boolean>): Promise<void> {
    while (!await isDone()) {
      await this.sleep(500)
    }
  }

  async #check (): Promise<void> {
    const blocks = (await Promise.all(TOPICS.map(async topic => await this.#read(topic)))).flat()
    const written = new Set<string>()
    for (const { name, height } of blocks) {
      must(!written.has(name), () => `record ${name} was written twice`)
      must((this.#offsets.get(name) ?? 0) <= height, () => `Produce reported too high an offset for record ${name}`)
      written.add(name)
    }
    for (const { values, wantsCommit, told } of this.#attempts) {
      const count = values.filter(({ name }) => written.has(name)).length
      const what = `the transaction of record ${values[0]!.name}`
      must(count === 0 || count === values.length, () => `${what} is torn`)
      must(count === 0 || (wantsCommit && told !== 'abort'), () => `${what} was written, although it was aborted`)
      must(count > 0 || told !== 'commit', () => `${what} was committed, and is lost`)
    }
    const outputOf = (job: Job): Value[] => blocks.filter(block => block.topic === 'output' && block.job === job)
    for (const job of ['streams', 'connector'] as const) {
      outputOf(job).forEach(({ input, total }, index) => {
        must(input === index, () => `${job} has processed input ${input} in place of ${index}`)
        must(total === index + 1, () => `${job} has counted ${total} after ${index + 1} inputs`)
      })
    }
    const { offset } = await this.#fetchOffset(this.#asker())
    must(
      offset === outputOf('streams').length,
      () => `the group is at ${offset} after ${outputOf('streams').length} inputs`
    )
    const inputs = outputOf('native').filter(({ input }) => input >= 0).map(({ input }) => input).sort((a, b) => a - b)
    must(
      inputs.length === NATIVE_INPUTS && inputs.every((input, index) => input === index),
      () => `the members have committed for the blocks ${inputs.join()}`
    )
    this.coverage.count('transactions', this.#attempts.filter(({ told }) => told === 'commit').length)
  }

  /** Processes the inputs 0, 1, 2 … of a job, until it is fenced. */
  async #kafkaClient (job: Job, id: string): Promise<void> {
    const ask = this.#asker()
    let producer = { id: -1, epoch: -1 }
    const fields = () => ({ transactionalId: id, producerId: producer.id, producerEpoch: producer.epoch })
    while (this.#isTroubled) {
      const init = { ...fields(), transactionTimeoutMs: 3_000 }
      const started = await ask('id', async ({ producers }, session) => await producers.init(id, init, session))
      const member = !('producerId' in started) ? undefined : job === 'streams' ? await this.#join(ask) : {}
      if (!('producerId' in started) || member == null) {
        return
      }
      producer = { id: started.producerId!, epoch: started.producerEpoch! }
      // as Kafka Streams does, it restores its state first, and fetches its offset afterwards
      let total = (await this.#read('changelog')).findLast(block => block.job === job)?.total ?? 0
      let input = job === 'streams' ? (await this.#fetchOffset(ask)).offset : total
      const sequences = { changelog: 0, output: 0, audit: 0 }

      for (let failure: number | undefined; input != null && !failure && this.#isTroubled;) {
        const attempt = this.#attempt(job, input, total + 1)
        const [current, sequence] = [fields(), { ...sequences }]
        const topics = attempt.values.map(({ topic }) => ({ name: topic, partitions: [0] }))
        failure = (await ask(
          'id',
          async ({ producers }, session) =>
            (await producers.handlers.AddPartitionsToTxn({ ...current, topics }, session))!.results![0]!.results![0]
        )).errorCode
        for (const value of failure ? [] : attempt.values) {
          const batch = {
            id,
            producer: { ...producer, sequence: sequence[value.topic] },
            topic: value.topic,
            value: JSON.stringify(value)
          }
          const answer = await ask(value.topic, async (gateway, session) => await gateway.produce(batch, session), {
            mayBeLate: true
          })
          failure ||= answer.errorCode
          sequences[value.topic]++
          this.#offsets.set(value.name, 'offset' in answer ? answer.offset ?? 0 : 0)
        }
        await this.#maybePause()
        if (job === 'streams' && !failure) {
          failure = await this.#sendOffset(ask, current, member, input + 1)
          if (failure === KAFKA.illegalGeneration || failure === KAFKA.unknownMemberId) {
            return
          }
          await this.#maybePause()
        }
        if (!failure) {
          failure = await this.#end(ask, current, attempt)
        }
        if (attempt.told === 'commit') {
          ;[input, total] = [input + 1, total + 1]
        }
        await this.sleep(100 * random(this.random))
      }
    }
  }

  /** Joins the group. The coordinator removes the former member, which never answers a rebalance. */
  async #join (ask: Ask): Promise<{ readonly generationId?: number, readonly memberId?: string } | undefined> {
    const protocols = [{ name: 'range', metadata: new Uint8Array(0) }]
    const request = { groupId: GROUP, memberId: '', groupInstanceId: null, protocolType: 'streams', protocols }
    const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 50 }
    const joined = await ask(
      'group',
      async ({ groups }, session) =>
        await groups.handlers.JoinGroup({ ...request, ...timeouts, reason: null }, { ...session, version: 3 }),
      { timeoutMs: 1_000 }
    )
    // the leader gets the only partition
    if (!('memberId' in joined) || joined.errorCode || joined.leader !== joined.memberId) {
      return undefined
    }
    const member = { generationId: joined.generationId!, memberId: joined.memberId! }
    const sync = { ...request, ...member, protocolName: null, assignments: [] }
    const { errorCode } = await ask(
      'group',
      async ({ groups }, session) => await groups.handlers.SyncGroup(sync, session),
      { timeoutMs: 8_000 }
    )

    return errorCode ? undefined : member
  }

  async #fetchOffset (ask: Ask): Promise<{ readonly offset?: number }> {
    const request = {
      groupId: GROUP,
      topics: [{ name: 'input', partitionIndexes: [0] }],
      groups: [],
      requireStable: true
    }
    const answer = await ask('group', async ({ groups }, session) => {
      const { errorCode, topics } = (await groups.handlers.OffsetFetch(request, { ...session, version: 7 }))!
      return errorCode ? { errorCode } : topics![0]!.partitions![0]
    }, { tries: 200, timeoutMs: 2_000 })

    return 'committedOffset' in answer && !answer.errorCode
      ? { offset: Math.max(0, answer.committedOffset as number) }
      : {}
  }

  async #sendOffset (
    ask: Ask,
    fields: ProducerFields,
    member: object,
    committedOffset: number
  ): Promise<number | undefined> {
    const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: null }]
    const anonymous = { generationId: -1, memberId: '', groupInstanceId: null }
    const request = { ...fields, ...anonymous, ...member, groupId: GROUP, topics: [{ name: 'input', partitions }] }

    return (await ask(
      'id',
      async ({ producers }, session) => await producers.handlers.AddOffsetsToTxn(request, session)
    )).errorCode ||
      (await ask(
        'group',
        async ({ groups }, session) =>
          (await groups.handlers.TxnOffsetCommit(request, session))!.topics![0]!.partitions![0],
        { mayBeLate: true }
      )).errorCode
  }

  async #end (ask: Ask, fields: ProducerFields, attempt: Attempt): Promise<number | undefined> {
    const end = async (outcome: 'commit' | 'abort', tries?: number): Promise<number | undefined> => {
      const request = { ...fields, committed: outcome === 'commit' }
      const { errorCode } = await ask(
        'id',
        async ({ producers }, session) => await producers.handlers.EndTxn(request, session),
        { tries, mayBeLate: true }
      )
      attempt.told = errorCode ? undefined : outcome
      return errorCode
    }
    attempt.wantsCommit = random(this.random) < 0.75
    const failure = await end(attempt.wantsCommit ? 'commit' : 'abort', randomInteger(this.random, 1, 8))

    // some clients let the application abort after a commit without an answer
    return failure === KAFKA.requestTimedOut ? await end('abort') : failure
  }

  /** A member that sometimes commits twice for a block, as it would together with a member that was thought dead. */
  async #consume (peer: number, signal: AbortSignal): Promise<void> {
    const { client, process } = this.start(peerIdOf(peer))
    const streams = await Promise.all(TOPICS.map(async topic => await client.openStream(topic)))
    await (await client.openStream('input')).group('native').consume(async delivery => {
      const commit = async (afterMs: number): Promise<void> => {
        const attempt = this.#attempt('native', delivery.record.height, 0, false)
        attempt.wantsCommit = true
        await client.transaction(async tx => {
          attempt.values.forEach((value, index) => {
            tx.append(streams[index]!, { value: JSON.stringify(value) })
          })
          tx.ack(delivery)
          await process.delay(afterMs)
        }).then(() => {
          attempt.told = 'commit'
        }, (err: unknown) => {
          attempt.told = err instanceof LeaseLostError ? 'abort' : undefined
          throw err
        })
      }
      await process.delay(600 * random(this.random))
      await Promise.all([commit(0), ...random(this.random) < 0.3 ? [commit(60 * random(this.random) ** 2)] : []])
    }, { concurrency: 1, signal, onError: () => {}, onPause: () => {} })
  }

  async #commitNatively (peer: number): Promise<void> {
    const { client, process } = this.start(peerIdOf(peer))
    const streams = await Promise.all(TOPICS.map(async topic => await client.openStream(topic)))
    while (this.#isTroubled) {
      const attempt = this.#attempt('native', -1, 0)
      attempt.wantsCommit = true
      attempt.told = await client.transaction(tx => {
        attempt.values.forEach((value, index) => {
          tx.append(streams[index]!, { value: JSON.stringify(value) })
        })
      }).then(() => 'commit', (err: unknown) => {
        must(
          err instanceof StreamLockedError || err instanceof DeadlineError,
          () => `a transaction failed: ${String(err)}`
        )
        return err instanceof DeadlineError ? undefined : 'abort'
      })
      await process.delay(100 * random(this.random))
    }
  }

  async #lockAudit (): Promise<void> {
    await this.sleep(TROUBLE_MS * random(this.random))
    await this.#streams.get('audit')!.lock()
    this.#isLocked = true
  }

  #attempt (job: Job, input: number, total: number, mayAudit = true): Attempt {
    const topics = TOPICS.slice(0, mayAudit && !this.#isLocked ? 3 : 2)
    const values = topics.map(topic => ({ name: `${this.#attempts.length}.${topic}`, topic, job, input, total }))
    this.#attempts.push({ values, wantsCommit: false })

    return this.#attempts.at(-1)!
  }

  async #read (topic: Topic): Promise<Array<Value & { readonly height: number }>> {
    const values = []
    for await (const block of this.#streams.get(topic)!.stream({ fresh: true })) {
      values.push({ ...block.json<Value>()!, height: block.height })
    }

    return values
  }

  /** Returns how one Kafka client sends requests: to one node after the other, on connections that it keeps. */
  #asker (): Ask {
    const nodes = new Map<string, number>()
    const connections = new Map<string, { readonly life: Life, readonly session: Session }>()

    return async (purpose, handle, { tries = 30, timeoutMs = REQUEST_TIMEOUT_MS, mayBeLate = false } = {}) => {
      for (let left = tries; left > 0;) {
        const node = nodes.get(purpose) ?? 0
        const { life } = this.machines[node]!
        const key = `${purpose} ${node}`
        const gateway = life?.core == null ? undefined : GATEWAYS.get(life)
        if (life != null && gateway != null) {
          if (connections.get(key)?.life !== life) {
            const connection = {
              openedMs: life.process.nowMs(),
              closeAfterResponse: () => connections.delete(key),
              afterResponse: () => {}
            }
            const { signal } = new AbortController()
            const session = { peer: OPERATOR, clientId: '', version: 4, connection, signal, leaving: signal }
            connections.set(key, { life, session: session as unknown as Session })
          }
          const { session } = connections.get(key)!
          const isLate = mayBeLate && this.#isTroubled && random(this.random) < 0.1
          const answer = await new Promise<Awaited<ReturnType<typeof handle>>>(resolve => {
            this.timeline.plan(timeoutMs, () => resolve(undefined))
            life.process.plan(isLate ? timeoutMs + 200 * random(this.random) : 1, () => {
              Promise.resolve(handle(gateway, session)).then(resolve, (err: unknown) => this.fail(err))
            })
          })
          if (answer != null && !RETRIED.includes(answer.errorCode ?? KAFKA.none)) {
            return answer
          }
          if (answer == null) {
            connections.delete(key)
            left--
            continue
          }
        }
        nodes.set(purpose, (node + 1) % MACHINES)
        left -= 0.1
        await this.sleep(10)
      }

      return { errorCode: KAFKA.requestTimedOut }
    }
  }

  async #maybePause (): Promise<void> {
    await this.sleep(random(this.random) < 0.08 ? 1_500 * random(this.random) : 0)
  }

  #work (client: Promise<void>): void {
    this.#working++
    this.#watch(client.finally(() => {
      this.#working--
    }))
  }

  #watch (work: Promise<unknown>): void {
    work.catch((err: unknown) => {
      this.fail(err)
    })
  }
}

interface ProducerFields {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}
