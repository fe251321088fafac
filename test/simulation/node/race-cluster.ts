/** Three simulated nodes with Kafka clients, and the faults with which a test brings about one particular race. */
import { decodeRecord, toText } from '../../../src/chain/index.js'
import { streamNameOfGroup } from '../../../src/features/kafka/group-streams.js'
import { random } from '../../../src/replication/random.js'
import { coordinatorOf, TRANSACTION_STREAMS } from '../../../src/features/transactions/rules/coordinator-streams.js'
import { exchange } from '../../features/kafka/raw-client.js'
import { TransactionalClient } from '../../features/kafka/transactional-client.js'
import { CalmCluster } from './calm-cluster.js'
import { OPERATOR } from './keys.js'
import { gatewayOf, GATEWAYS } from './sim-gateway.js'
import { must } from './violation.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Session } from '../../../src/features/kafka/session.js'
import type { Brokers } from '../../features/kafka/transactional-client.js'
import type { CalmOptions } from './calm-cluster.js'
import type { Machine } from './machine.js'

export const GROUP = 'counters'
/** the transactional id of the producer whose coordinator the faults are aimed at */
export const ID = 'producer'

const MACHINES = 3
/** longer than a coordinator delays an answer, in ms */
const REQUEST_TIMEOUT_MS = 7_000
const PATIENCE_MS = 30_000

export class RaceCluster extends CalmCluster implements Brokers {
  #topics = 0

  constructor (seed: number, trace?: (line: string) => void, options: CalmOptions & { readonly nodes?: number } = {}) {
    super(seed, options.nodes ?? MACHINES, { ...options, trace, kafka: gatewayOf })
  }

  get count (): number {
    return this.machines.length
  }

  /** the node that coordinates the transactions of `ID` */
  get coordinator (): Machine {
    return this.masterOf(TRANSACTION_STREAMS[coordinatorOf(ID)]!)!
  }

  /** a node that coordinates neither `ID` nor `GROUP` */
  get bystander (): Machine {
    return this.machines.find(one => one !== this.coordinator && one !== this.masterOf(streamNameOfGroup(GROUP)))!
  }

  /** Returns a producer that has its epoch. */
  async producer (id = ID, timeoutMs?: number): Promise<TransactionalClient> {
    const producer = new TransactionalClient(this, id)
    await producer.init({ timeoutMs })

    return producer
  }

  /** Creates a topic, and returns its name. @param at - its master @default any */
  async topic (at?: Machine, replication = MACHINES): Promise<string> {
    return await this.repeat('a topic is placed there', async () => {
      const name = `topic-${this.#topics++}`
      await this.operator.createStream(name, { content: 'records', segmentBytes: 64 * 1024, replication })
      const master = await this.repeat('it has a master', async () => this.masterOf(name))
      await this.sleep(100) // until all nodes know it
      return master === (at ?? master) ? name : undefined
    })
  }

  /** Returns the values in a topic. */
  async valuesOf (topic: string): Promise<string[]> {
    const values = []
    for await (const { data } of (await this.open(topic)).stream({ fresh: true })) {
      values.push(toText(decodeRecord(data).value!))
    }

    return values
  }

  /** Checks the values in a topic. */
  async mustHave (topic: string, ...expected: string[]): Promise<void> {
    const values = await this.valuesOf(topic)
    must(values.join() === expected.join(), () => `${topic} has [${values.join()}] in place of [${expected.join()}]`)
  }

  async open (topic: string): Promise<Stream> {
    return await this.operator.openStream(topic)
  }

  /** Returns a node that takes itself for a stream's master. */
  masterOf (name: string, except?: Machine): Machine | undefined {
    return this.machines.find(machine =>
      machine !== except &&
      [...machine.life?.core?.owners ?? []].some(({ descriptor, role, isServed, certificate }) =>
        descriptor.settings.name === name && role === 'master' && isServed && certificate == null
      )
    )
  }

  /** Cuts a node off from others, by default from all nodes. Clients still reach it. */
  isolate ({ peerId }: Machine, others: readonly Machine[] = this.machines): void {
    for (const other of others) {
      this.network.cut(peerId, other.peerId)
      this.network.cut(other.peerId, peerId)
    }
  }

  /** Isolates a stream's master, and returns its successor while the old master still takes itself for the master. */
  async depose (machine: Machine, name = TRANSACTION_STREAMS[coordinatorOf(ID)]!): Promise<Machine> {
    this.isolate(machine)
    this.lives.forEach(({ host }) => {
      host.disconnect(machine.peerId)
    })

    return await this.repeat('there is a new master', async () => this.masterOf(name, machine))
  }

  /** Ends all cuts after some time, in ms. */
  healIn (ms: number): void {
    this.timeline.plan(ms, () => {
      this.network.healAll()
    })
  }

  restart (machine: Machine): void {
    machine.die(true)
    this.timeline.plan(500 + 1_000 * random(this.random), () => {
      machine.start(this.cluster)
    })
  }

  /** Returns a client that sends each request once to a node, on a connection that is opened now. */
  async onceAt (machine: Machine, producer: TransactionalClient): Promise<TransactionalClient> {
    return await producer.onceAt(this.machines.indexOf(machine))
  }

  async repeat<T> (what: string, attempt: () => Promise<T | undefined>): Promise<T> {
    for (const endMs = this.timeline.nowMs + PATIENCE_MS;; await this.sleep(5 + 10 * random(this.random))) {
      const result = await attempt()
      if (result !== undefined) {
        return result
      }
      must(this.timeline.nowMs < endMs, () => `waited in vain until ${what}`)
    }
  }

  readonly wallMs = (): number => Math.floor(this.lives[0]!.process.nowMicros() / 1000)

  async connect (node: number): ReturnType<Brokers['connect']> {
    await this.sleep(1)
    const { life } = this.machines[node]!
    const gateway = life == null ? undefined : GATEWAYS.get(life)
    if (gateway == null) {
      throw new Error('The connection is refused')
    }
    const { process } = life!
    let isClosed = false
    const close = (): void => {
      isClosed = true
    }
    const connection = { openedMs: process.nowMs(), closeAfterResponse: close, afterResponse: (_: () => void) => {} }
    const { signal } = new AbortController()
    const session = { peer: OPERATOR, clientId: '', host: '', listener: 0, signal, leaving: signal }
    const send: Parameters<typeof exchange>[3] = async (bytes, api) =>
      await new Promise((resolve, reject) => {
        this.timeline.plan(isClosed || !process.alive ? 1 : REQUEST_TIMEOUT_MS, () => {
          reject(new Error('The connection is closed'))
        })
        process.plan(isClosed ? Infinity : 2, () => {
          gateway.handle(bytes, api, { ...session, connection, version: bytes.readInt16BE(6) } as Session)
            .then(resolve, (err: unknown) => this.fail(err))
        })
      })

    return { ask: async (name, version, request) => await exchange(name, version, request, send), close }
  }
}
