/**
 * Kafka producers keep starting, each with several batches in flight, and a native client commits transactions. The
 * topic is trimmed or compacted meanwhile, its master is paused, answers are lost, and the clocks are set.
 */
import { systemClock } from '../../../src/base/clock.js'
import { CompactionError } from '../../../src/base/errors.js'
import { isRetryable } from '../../../src/client/routing/attempts.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { batchOf } from '../../features/kafka/raw-client.js'
import { NumberedSalts } from '../../salts.js'
import { peerIdOf } from './keys.js'
import { oneOf } from './machine.js'
import { RaceCluster } from './race-cluster.js'
import { must } from './violation.js'
import type { Stream } from '../../../src/api/surface.js'
import type { NodeOutcome } from './world.js'

const TOPIC = 'orders'
const ROUNDS = 4
/** as in Kafka's Java producer */
const BATCHES_IN_FLIGHT = 5
const ATTEMPTS_MAX = 60
const HOUR_MICROS = 3_600_000_000
const HEAL_MS = 120_000
const COMMITTER = peerIdOf(100)

export class ProducerSimulation extends RaceCluster {
  /** the offsets of acknowledged records by their values; -1 if the answer had none */
  readonly #acknowledged = new Map<string, number>()
  /** the heights of all records that were ever in the topic */
  readonly #written = new Map<string, number>()
  /** the height up to which they were read */
  #readTo = 0
  #working = 0
  #isTroubled = true
  /** the node that producers take for the leader */
  #leader = 0

  async run (): Promise<NodeOutcome> {
    const undo = numberSalts()

    return await this.outcomeOf(async () => {
      await this.pass(1_500)
      const isCompacted = random(this.random) < 0.5
      const topic = await this.until(
        this.operator.createStream(TOPIC, { content: 'records', segmentBytes: 64 * 1024, compact: isCompacted })
      )
      this.#work(this.#startProducers())
      this.#work(this.#commit())
      for (let round = 0; round < ROUNDS; round++) {
        await this.pass(500 + 500 * random(this.random))
        await this.until(this.#shorten(topic, isCompacted))
        if (random(this.random) < 0.6) {
          await this.#pauseMaster()
        } else {
          await this.#loseAnswers()
        }
      }
      this.#isTroubled = false
      await this.pass(HEAL_MS, () => this.#working === 0)
      must(this.#working === 0, () => `${this.#working} clients are stuck`)
      await this.until(this.repeat('all transactions are written', async () => {
        return (await this.operator.transactions.list()).length === 0 || undefined
      }))
      await this.until(this.#read(topic))
      this.#check()
    }).finally(undo)
  }

  async #pauseMaster (): Promise<void> {
    const process = this.masterOf(TOPIC)?.life?.process
    this.coverage.count('pauses of masters')
    process?.stop()
    await this.pass(1_500 + 2_000 * random(this.random))
    process?.goOn()
  }

  /** Keeps all answers from the native client while the clocks of one node or of all are set. */
  async #loseAnswers (): Promise<void> {
    const micros = (random(this.random) < 0.7 ? 2 : -2) * HOUR_MICROS
    this.machines.forEach(({ peerId }) => this.network.cut(peerId, COMMITTER))
    await this.pass(500)
    this.coverage.count('clock jumps')
    for (const { wall } of random(this.random) < 0.7 ? this.machines : [oneOf(this, this.machines)!]) {
      wall.offsetMicros += micros
    }
    await this.pass(3_000)
    this.lives.forEach(({ host }) => host.disconnect(COMMITTER))
    this.network.healAll()
  }

  /** Compacts the topic, in which all keys differ, or trims what was read. */
  async #shorten (topic: Stream, isCompacted: boolean): Promise<void> {
    await this.#read(topic)
    const shortening = isCompacted ? topic.compact() : topic.trim({ before: this.#readTo })
    await shortening.then(() => {
      this.coverage.count(isCompacted ? 'compactions' : 'trims')
    }, (err: unknown) => {
      must(err instanceof CompactionError || isRetryable(err), () => `the topic can't be shortened: ${String(err)}`)
    })
  }

  async #read (topic: Stream): Promise<void> {
    for await (const block of topic.stream({ from: this.#readTo === 0 ? 'start' : this.#readTo, fresh: true })) {
      const value = block.text()
      must(!this.#written.has(value), () => `record ${value} was written twice`)
      this.#written.set(value, block.height)
      this.#readTo = block.height + 1
    }
  }

  #check (): void {
    const hasBatches = [...this.#acknowledged.values()].some(offset => offset >= 0)
    must(hasBatches, () => "none of the producers' batches was acknowledged")
    for (const [value, offset] of this.#acknowledged) {
      const height = this.#written.get(value)
      must(height != null, () => `record ${value} was acknowledged with offset ${offset}, and is lost`)
      must(offset === -1 || offset === height, () => `record ${value} is at ${height}, and not at ${offset}`)
    }
    const last = new Map<string, number>()
    for (const [producer, number] of [...this.#written.keys()].map(value => value.split('.') as [string, string])) {
      must(Number(number) > (last.get(producer) ?? -1), () => `record ${producer}.${number} follows a later one`)
      last.set(producer, Number(number))
    }
    this.coverage.count('appends acknowledged', this.#acknowledged.size)
  }

  async #startProducers (): Promise<void> {
    for (let id = 1; this.#isTroubled; id++) {
      this.#work(this.#produce(id))
      await this.sleep(800 * random(this.random))
    }
  }

  /** Sends each batch without waiting for the one before it, but repeats them in order. */
  async #produce (id: number): Promise<void> {
    let before = Promise.resolve(true)
    for (let sequence = 0, left = BATCHES_IN_FLIGHT; left > 0; left--) {
      const values = Array.from({ length: randomInteger(this.random, 1, 3) }, (_, at) => `${id}.${sequence + at}`)
      const batch = batchOf(values, { id, epoch: 0, sequence }, values.map(() => this.wallMs()), values)
      before = this.#deliver(batch, values, before)
      sequence += values.length
      await this.sleep(600 * random(this.random) ** 2)
    }
    await before
  }

  /** Returns false if the batch, or one before it, has failed. */
  async #deliver (batch: Buffer, values: readonly string[], before: Promise<boolean>): Promise<boolean> {
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: [batch] }] }]
    for (let attempt = 0; attempt < ATTEMPTS_MAX && (attempt === 0 || await before); attempt++) {
      const paused = this.machines.find(({ life }) => life?.process.isStopped === true)
      this.#leader = this.machines.indexOf(this.masterOf(TOPIC, paused) ?? this.machines[this.#leader]!)
      const answer = await (await this.connect(this.#leader))
        .ask('Produce', 7, { transactionalId: null, acks: -1, timeoutMs: 5_000, topicData })
        .then(({ responses }) => responses![0]!.partitionResponses![0]!, () => undefined)
      if (answer?.errorCode === KAFKA.none) {
        values.forEach((value, at) =>
          this.#acknowledged.set(value, answer.baseOffset! < 0 ? -1 : answer.baseOffset! + at)
        )
        return await before
      }
      await this.sleep(100)
    }

    return false
  }

  async #commit (): Promise<void> {
    const { client, process } = this.start(COMMITTER)
    const topic = await client.openStream(TOPIC)
    for (let count = 0; this.#isTroubled; count++) {
      const value = `transaction ${count}.0`
      await client.transaction(tx => tx.append(topic, { key: value, value })).then(() => {
        this.coverage.count('transactions')
        this.#acknowledged.set(value, -1)
      }, (err: unknown) => {
        this.trace?.(`${value} has failed: ${String(err)}`)
      })
      await process.delay(300 * random(this.random))
    }
  }

  #work (client: Promise<void>): void {
    this.#working++
    client.finally(() => {
      this.#working--
    }).catch((err: unknown) => {
      this.fail(err)
    })
  }
}

/** Makes the gateway's salts the same in each run, until the returned function is called. */
function numberSalts (): () => void {
  const { fillRandom } = Object.getOwnPropertyDescriptors(systemClock)
  const salts = new NumberedSalts()
  systemClock.fillRandom = (target, from, to) => salts.fillRandom(target, from, to)

  return () => {
    Object.defineProperties(systemClock, { fillRandom })
  }
}
