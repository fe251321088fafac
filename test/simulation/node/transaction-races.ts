/**
 * The races that the rules of transactions exist for. Most need a fault within a few milliseconds, which random faults
 * rarely hit, so each is brought about on purpose. The seed still chooses the placement and all latencies.
 */
import { DeadlineError, StreamLockedError } from '../../../src/base/errors.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { coordinatorOf, TRANSACTION_STREAMS } from '../../../src/features/transactions/rules/coordinator-streams.js'
import { peerIdOf } from './keys.js'
import { miscommit } from './miscommit.js'
import { GROUP, ID, RaceCluster } from './race-cluster.js'
import { must } from './violation.js'
import type { Client } from '../../../src/api/surface.js'
import type { TransactionalClient } from '../../features/kafka/transactional-client.js'
import type { TransactionMistake } from './miscommit.js'
import type { NodeOutcome } from './world.js'

/** longer than a commit waits for its records before it is answered, in ms */
const STALL_MS = 8_000
const HOUR_MICROS = 3_600_000_000
/** more than a segment of 64 KiB remembers */
const MANY_PRODUCERS = 220

/** Each gets a cluster, the producer with the id `ID`, and a topic. */
const RACES = {
  async 'a request to a coordinator that is cut off' (cluster, producer, topic) {
    const old = cluster.coordinator
    const once = await cluster.onceAt(old, producer)
    cluster.isolate(old)
    cluster.healIn(STALL_MS)
    const [code] = await once.add(topic).catch(() => [])
    await cluster.sleep(STALL_MS)
    const { transactionState } = await producer.describe()
    must(code !== KAFKA.none || transactionState === 'Ongoing', () => 'a transaction was opened, and is forgotten')
  },

  async 'a commit at a replaced coordinator, which takes it for a repeat' (cluster, producer, topic) {
    await commit(producer, { [topic]: 'first' })
    const old = cluster.coordinator
    const successor = await cluster.depose(old)
    await cluster.repeat(
      'it is open',
      async () => orUndefined(await (await cluster.onceAt(successor, producer)).add(topic))
    )
    const code = await (await cluster.onceAt(old, producer)).end('commit').catch(() => undefined)
    must(code !== KAFKA.none, () => 'a commit was confirmed, and its transaction is still open')
  },

  async 'a write of a replaced coordinator' (cluster, zombie, topic) {
    await stage(zombie, { [topic]: 'fenced' })
    const old = cluster.coordinator
    const next = await cluster.depose(old)
    const ending = (await cluster.onceAt(old, zombie)).end('commit').catch(() => undefined)
    const successor = await cluster.repeat('it has an epoch', async () => {
      const once = await cluster.onceAt(next, zombie)
      return await once.init() === KAFKA.none ? once : undefined
    })
    cluster.network.healAll()
    await ending
    await cluster.sleep(2_000)
    const { producerEpoch } = await zombie.describe()
    must(producerEpoch === successor.producer.epoch, () => `the id has gone back to epoch ${producerEpoch}`)
    await cluster.mustHave(topic)
  },

  async 'a commit of a producer that was replaced' (cluster, zombie, topic) {
    await stage(await cluster.producer(), { [topic]: 'never committed' })
    await (await cluster.onceAt(cluster.coordinator, zombie)).end('commit')
    await cluster.mustHave(topic)
  },

  async 'a timeout that the producer has not noticed' (cluster, _, topic) {
    const producer = await cluster.producer(ID, 1_000)
    await stage(producer, { [topic]: 'first half' })
    await cluster.sleep(2_500)
    await producer.add(topic)
    // the sequence that the coordinator expects, whether or not it has kept count
    await producer.produce(topic, ['second half'], { sequence: 1 })
    await producer.end('commit')
    await cluster.mustHave(topic)
  },

  async 'a batch that is sent twice' (cluster, producer, topic) {
    await stage(producer, { [topic]: 'once' })
    await producer.produce(topic, ['once'], { sequence: 0 })
    await producer.end('commit')
    await cluster.mustHave(topic, 'once')
  },

  async 'a sequence that is used again for another record' (cluster, producer, topic) {
    await stage(producer, { [topic]: 'given up' })
    const isAcknowledged = await producer.produce(topic, ['other'], { sequence: 0 }) >= 0
    await producer.end('commit')
    await cluster.mustHave(topic, 'given up', ...isAcknowledged ? ['other'] : [])
  },

  async 'a batch that arrives after its abort' (cluster, producer, topic) {
    const other = await cluster.topic()
    await producer.add(topic)
    await producer.end('abort')
    await stage(producer, { [other]: 'committed' })
    await producer.produce(topic, ['aborted'])
    await producer.end('commit')
    await cluster.mustHave(topic)
  },

  async 'an abort after a commit without an answer' (cluster, producer, topic) {
    await commit(producer, { [topic]: 'committed' })
    await cluster.mustHave(topic, ...await producer.end('abort') === KAFKA.none ? [] : ['committed'])
  },

  async 'a commit that is delayed on an older connection' (cluster, producer, topic) {
    const late = await cluster.onceAt(cluster.coordinator, producer)
    await commit(producer, { [topic]: 'first' })
    await stage(producer, { [topic]: 'never committed' })
    await late.end('commit')
    await cluster.mustHave(topic, 'first')
  },

  async 'a commit that is delayed until its node has become the coordinator' (cluster, producer, topic) {
    const lates = await Promise.all(cluster.machines.map(async machine => await cluster.onceAt(machine, producer)))
    await commit(producer, { [topic]: 'first' })
    await stage(producer, { [topic]: 'never committed' })
    cluster.coordinator.die(true)
    await cluster.sleep(3_000)
    await lates[cluster.machines.indexOf(cluster.coordinator)]!.end('commit')
    await cluster.mustHave(topic, 'first')
  },

  async 'offsets that are delayed on an older connection' (cluster, producer, topic) {
    const lates = await Promise.all(cluster.machines.map(async machine => await cluster.onceAt(machine, producer)))
    for (const offset of [1, 2]) {
      await sendOffset(producer, topic, offset)
      for (const late of offset === 2 ? lates : []) {
        await late.commitOffset(GROUP, topic, 1)
      }
      await producer.end('commit')
    }
    const offset = await producer.fetchOffset(GROUP, topic, true)
    must(offset === 2, () => `the group is at ${offset} after a commit of 2`)
  },

  async 'a decision that only its coordinator knows' (cluster, producer) {
    const old = cluster.coordinator
    const local = await cluster.topic(old, 1)
    await commit(producer, { [local]: 'first' })
    await stage(producer, { [local]: 'aborted' })
    const once = await cluster.onceAt(old, producer)
    await cluster.depose(old)
    await once.end('commit').catch(() => {})
    await cluster.producer()
    cluster.network.healAll()
    await cluster.sleep(2_000)
    await cluster.mustHave(local, 'first')
  },

  async 'a coordinator that dies between two targets' (cluster, producer, topic) {
    const stalled = await decideStalled(cluster, [[producer, 'once']], topic)
    cluster.restart(cluster.coordinator)
    cluster.network.healAll()
    await untilFinished(cluster)
    await cluster.mustHave(topic, 'once')
    await cluster.mustHave(stalled, 'once')
  },

  async 'a coordinator that dies with two decided transactions' (cluster, producer) {
    const twin = Array.from({ length: 200 }, (_, n) => `twin-${n}`).find(id => coordinatorOf(id) === coordinatorOf(ID))
    const stalled = await decideStalled(cluster, [[producer, 'first'], [await cluster.producer(twin), 'second']])
    // what it has sent must not arrive
    cluster.coordinator.die(true)
    await untilFinished(cluster)
    await cluster.mustHave(stalled, 'first', 'second')
  },

  async 'many other producers between two coordinators' (cluster, producer, topic) {
    await decideStalled(cluster, [[producer, 'once']], topic)
    const stream = await cluster.open(topic)
    for (let count = 0; count < MANY_PRODUCERS; count++) {
      await using writer = stream.writer()
      await writer.append({ value: '' })
    }
    cluster.restart(cluster.coordinator)
    cluster.network.healAll()
    await untilFinished(cluster)
    const values = (await cluster.valuesOf(topic)).filter(value => value !== '')
    must(values.length === 1, () => `a record was written ${values.length} times`)
  },

  async 'a successor that starts while a commit is being written' (cluster, producer) {
    const stalled = await decideStalled(cluster, [[producer, 'state']])
    cluster.healIn(STALL_MS)
    await cluster.producer()
    await cluster.mustHave(stalled, 'state')
  },

  async 'a fetch of offsets while their records are being written' (cluster, producer, topic) {
    await sendOffset(producer, topic, 1)
    const stalled = await decideStalled(cluster, [[producer, 'state']])
    cluster.healIn(STALL_MS)
    await stableOffset(cluster, producer, topic)
    await cluster.mustHave(stalled, 'state')
  },

  async 'offsets of a member that has lost its partition' (cluster, producer, topic) {
    const member = await producer.join(GROUP)
    await (await cluster.producer('successor')).join(GROUP)
    await producer.addGroup(GROUP)
    must(await producer.commitOffset(GROUP, topic, 1, member) !== KAFKA.none, () => 'a former member has sent offsets')
  },

  async 'a rebalance while a commit is being written' (cluster, producer, topic) {
    await sendOffset(producer, topic, 1)
    const stalled = await decideStalled(cluster, [[producer, 'state']])
    cluster.healIn(4_000)
    await (await cluster.producer('successor')).join(GROUP)
    await cluster.mustHave(stalled, 'state')
  },

  async 'the same with the consumer protocol' (cluster, producer, topic) {
    await sendOffset(producer, topic, 1)
    const successor = await cluster.producer('successor')
    const stalled = await decideStalled(cluster, [[producer, 'state']])
    cluster.healIn(4_000)
    await successor.subscribe(GROUP, topic)
    await cluster.mustHave(stalled, 'state')
  },

  async 'a rebalance while a transaction stays open' (cluster, producer, topic) {
    await sendOffset(producer, topic, 1)
    const successor = await cluster.producer('successor')
    const sinceMs = cluster.timeline.nowMs
    await successor.join(GROUP)
    const seconds = Math.floor((cluster.timeline.nowMs - sinceMs) / 1000)
    must(seconds === 5, () => `the rebalance has waited for ${seconds} s`)
    must(await producer.end('commit') === KAFKA.producerFenced, () => 'the transaction has survived')
  },

  // franz-go 1.22 sends a heartbeat between the offsets and the commit, and none during a rebalance
  async 'a rebalance of a member that commits only afterwards' (cluster, producer, topic) {
    const [other, output] = [await cluster.producer('other'), await cluster.topic()]
    let member = await producer.join(GROUP, { topics: [topic] })
    let memberId = ''
    for (const topics of [[topic, 'another'], ['another', topic]]) {
      await stage(producer, { [output]: 'state' })
      await producer.addGroup(GROUP)
      await producer.commitOffset(GROUP, topic, 1, member)
      let isAssigned = false
      // the first rebalance is started by the new member, and the second by the leader
      const joining = cluster.sleep(memberId === '' ? 0 : 30).then(async () => {
        const joined = await other.join(GROUP, { memberId, topics })
        isAssigned = true
        return joined
      })
      await cluster.sleep(memberId === '' ? 30 : 0)
      member = await producer.join(GROUP, { memberId: member.memberId, topics })
      await cluster.sleep(500)
      must(
        isAssigned === (topics[1] !== topic),
        () => `the owner of ${topics[1]} has ${isAssigned ? 'not ' : ''}waited`
      )
      must(await producer.end('commit') === KAFKA.none, () => 'the rebalance has aborted the transaction')
      memberId = (await joining).memberId
    }
  },

  async 'an abort with offsets' (cluster, producer, topic) {
    await sendOffset(producer, topic, 1)
    await producer.end('abort')
    must(await stableOffset(cluster, producer, topic) === -1, () => 'the group has an aborted offset')
  },

  async 'a request for the end at a replaced master' (cluster, producer, topic) {
    const old = cluster.masterOf(topic)!
    await producer.endOf(topic)
    const successor = await cluster.depose(old, topic)
    await appendAt(successor.life!.core!.client(), topic)
    const end = await (await cluster.onceAt(old, producer)).endOf(topic).catch(() => -1)
    must(end !== 0, () => 'a partition was reported as empty after a write')
  },

  async 'a batch at a master whose last blocks get lost' (cluster, producer) {
    const old = cluster.bystander
    const topic = await cluster.topic(old)
    await commit(producer, { [topic]: 'first' })
    await producer.add(topic)
    const [plain, once] = [await cluster.onceAt(old, producer), await cluster.onceAt(old, producer)]
    cluster.isolate(old)
    plain.produce(topic, Array<string>(20).fill('lost'), { producer: null, transactionalId: null }).catch(() => {})
    await cluster.sleep(10)
    const producing = once.produce(topic, ['second']).catch(() => -1)
    await cluster.depose(old, topic)
    cluster.network.healAll()
    const offset = await producing
    await producer.end('commit')
    const { height } = await (await cluster.open(topic)).tail()
    must(offset <= height!, () => `Produce has reported offset ${offset} for the record at ${height}`)
  },

  async 'a lock of a target of an open transaction' (cluster, producer, topic) {
    const locked = await cluster.topic()
    await stage(producer, { [topic]: 'half', [locked]: 'half' })
    await (await cluster.open(locked)).lock()
    await producer.end('commit')
    await cluster.mustHave(topic, ...await cluster.valuesOf(locked))
  },

  async 'a coordinator that is created during a lock' (cluster, producer, topic) {
    // the lock waits for this transaction
    const stalled = await decideStalled(cluster, [[producer, 'first']])
    const stream = await cluster.open(stalled)
    stream.lock().catch(() => {})
    await cluster.sleep(500)
    const id = ['one', 'two'].find(id => coordinatorOf(id) !== coordinatorOf(ID))!
    const late = await cluster.producer(id)
    cluster.healIn(3_000)
    await late.add(topic, stalled)
    await late.produce(topic, ['half'])
    const code = -await late.produce(stalled, ['half'])
    must(code === KAFKA.policyViolation, () => `a batch for a stream that is being locked got the code ${code}`)
    await cluster.sleep(3_000)
    await stream.lock()
    await cluster.mustHave(stalled, 'first')
  },

  async 'a native commit that is repeated' (cluster) {
    const { client, stalled, transact } = await stallNative(cluster)
    cluster.healIn(STALL_MS)
    await transact('once')
    await client.close()
    await cluster.mustHave(stalled, 'first', 'once')
  },

  async 'a native commit whose target is away until its deadline' (cluster) {
    const { stalled, transact } = await stallNative(cluster)
    const err = await transact('late').then(() => undefined, (err: unknown) => err)
    must(err instanceof DeadlineError, () => `an unconfirmed transaction has ended with ${String(err)}`)
    const [{ waitsFor, error } = {}] = await cluster.operator.transactions.list()
    must(waitsFor === stalled && error != null, () => `it is listed as waiting for ${waitsFor}, because of ${error}`)
    cluster.network.healAll()
    await untilFinished(cluster)
    await cluster.mustHave(stalled, 'first', 'late')
  },

  async 'two commits for one block of a group' (cluster, _, topic) {
    const [input, output] = [await cluster.open(await cluster.topic()), await cluster.open(topic)]
    await input.append({ value: 'job' })
    const stop = new AbortController()
    await input.group('workers', { from: 'start' }).consume(async delivery => {
      await Promise.allSettled([0, 1].map(async () =>
        await cluster.operator.transaction(tx => {
          tx.append(output, { value: 'result' })
          tx.ack(delivery)
        })
      ))
      stop.abort()
    }, { signal: stop.signal })
    await cluster.mustHave(topic, 'result')
  },

  async 'an hour with an aborted and an open transaction' (cluster, producer, topic) {
    await stage(producer, { [topic]: 'aborted' })
    await producer.end('abort')
    await stage(producer, { [topic]: 'open' })
    cluster.machines.forEach(({ wall }) => {
      wall.offsetMicros += HOUR_MICROS
    })
    const staging = await cluster.open(TRANSACTION_STREAMS[coordinatorOf(ID)]!)
    await cluster.repeat('it is trimmed', async () => await staging.heightOf('start') > 0 || undefined)
    for await (const { data } of staging.stream()) {
      must(!Buffer.from(data).includes('aborted'), () => 'an aborted record is still staged')
    }
    cluster.restart(cluster.coordinator) // the next one reads the open transaction from its disk
    await producer.end('commit')
    await cluster.mustHave(topic, 'open')
  },

  async 'a lock after which a native commit arrives' (cluster, _, topic) {
    const [kept, locked] = [await cluster.open(topic), await cluster.open(await cluster.topic())]
    const transact = async (value: string): Promise<unknown> =>
      await cluster.operator.transaction(tx => [kept, locked].forEach(stream => tx.append(stream, { value })))
    await transact('first')
    await locked.lock()
    must(await transact('half').catch((err: unknown) => err) instanceof StreamLockedError, () => 'it was not refused')
    await cluster.mustHave(topic, 'first')
  }
} satisfies Record<string, (cluster: RaceCluster, producer: TransactionalClient, topic: string) => Promise<void>>

export type RaceName = keyof typeof RACES

export const RACE_NAMES = Object.keys(RACES) as RaceName[]

export async function simulateRace (
  seed: number,
  race: RaceName,
  trace?: (line: string) => void,
  mistake?: TransactionMistake
): Promise<NodeOutcome> {
  const cluster = new RaceCluster(seed, trace)
  const undo = mistake == null ? () => {} : miscommit(mistake, cluster)
  const run = async (): Promise<void> => {
    const producer = await cluster.producer()
    await producer.createGroup(GROUP)
    await RACES[race](cluster, producer, await cluster.topic())
  }

  return await cluster.outcomeOf(async () => {
    await cluster.pass(1_500)
    await cluster.until(run())
  }).finally(undo)
}

/** Opens a transaction with one record for each topic. */
async function stage (producer: TransactionalClient, values: Readonly<Record<string, string>>): Promise<void> {
  await producer.add(...Object.keys(values))
  for (const [topic, value] of Object.entries(values)) {
    must(await producer.produce(topic, [value]) >= 0, () => `${value} was not staged`)
  }
}

async function commit (producer: TransactionalClient, values: Readonly<Record<string, string>>): Promise<void> {
  await stage(producer, values)
  must(await producer.end('commit') === KAFKA.none, () => 'a commit has failed')
}

async function sendOffset (producer: TransactionalClient, topic: string, offset: number): Promise<void> {
  await producer.addGroup(GROUP)
  must(await producer.commitOffset(GROUP, topic, offset) === KAFKA.none, () => `offset ${offset} was refused`)
}

async function stableOffset (cluster: RaceCluster, producer: TransactionalClient, topic: string): Promise<number> {
  return await cluster.repeat('the offset is stable', async () => {
    await cluster.sleep(500)
    const offset = await producer.fetchOffset(GROUP, topic, true)
    return offset === -KAFKA.unstableOffsetCommit ? undefined : offset
  })
}

/**
 * Commits transactions to a new topic that their coordinator can't reach, and returns its name.
 *
 * @param others - further topics, which get the same values
 */
async function decideStalled (
  cluster: RaceCluster,
  transactions: ReadonlyArray<readonly [TransactionalClient, value: string]>,
  ...others: string[]
): Promise<string> {
  const { coordinator, bystander } = cluster
  const stalled = await cluster.topic(bystander, 1)
  for (const [producer, value] of transactions) {
    await stage(producer, Object.fromEntries([stalled, ...others].map(topic => [topic, value])))
  }
  cluster.isolate(coordinator, [bystander])
  for (const [producer] of transactions) {
    must(await producer.end('commit') === KAFKA.none, () => 'a commit has failed')
  }

  return stalled
}

/** Commits `first` to a new topic, and then cuts the client's coordinator off from it. */
async function stallNative (
  cluster: RaceCluster
): Promise<{ client: Client, stalled: string, transact: (value: string) => Promise<unknown> }> {
  const client = cluster.client(peerIdOf(100))
  const transactTo = async (topic: string, value: string): Promise<unknown> => {
    const stream = await client.openStream(topic)
    return await client.transaction(tx => tx.append(stream, { value }))
  }
  const exists = (name: string): boolean => cluster.masterOf(name) != null
  const before = TRANSACTION_STREAMS.filter(exists)
  await transactTo(await cluster.topic(), 'any')
  const created = TRANSACTION_STREAMS.find(name => exists(name) && !before.includes(name))
  const coordinator = cluster.masterOf(created ?? before[0]!)!
  const other = cluster.machines.find(machine => machine !== coordinator)!
  const stalled = await cluster.topic(other, 1)
  await transactTo(stalled, 'first')
  cluster.isolate(coordinator, [other])

  return { client, stalled, transact: async value => await transactTo(stalled, value) }
}

async function untilFinished (cluster: RaceCluster): Promise<void> {
  await cluster.repeat('all transactions are finished', async () => {
    await cluster.sleep(500)
    return (await cluster.operator.transactions.list()).length === 0 || undefined
  })
}

async function appendAt (client: Client, topic: string): Promise<void> {
  await (await client.openStream(topic)).append({ value: 'new' })
}

function orUndefined ([code]: readonly number[]): true | undefined {
  return code === KAFKA.none || undefined
}
