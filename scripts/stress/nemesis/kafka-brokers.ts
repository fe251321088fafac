/** The nodes as the nemesis's own Kafka clients see them. */
import { setTimeout as delay } from 'node:timers/promises'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { splitAddress } from '../../../src/node/start/listener.js'
import { RawClient } from '../../../test/features/kafka/raw-client.js'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'

/** as `request.timeout.ms`: longer than an election, and shorter than some pauses of a node */
export const REQUEST_MS = 5_000
const METADATA_EVERY_MS = 500

/** A connection that is opened on demand, and closed if a request takes too long, as those of Kafka's clients are. */
export class BrokerConnection {
  readonly #address: string
  #client: Promise<RawClient> | undefined

  constructor (address: string) {
    this.#address = address
  }

  async ask<Name extends ApiName> (name: Name, version: number, request: object): Promise<ResponseOf<Name>> {
    const { host, port } = splitAddress(this.#address)
    const client = this.#client ??= RawClient.connect(port, host)
    const late = Promise.withResolvers<never>()
    const timer = setTimeout(late.reject, REQUEST_MS, new Error(`${this.#address} did not answer`))
    try {
      return await Promise.race([client.then(async open => await open.ask(name, version, request)), late.promise])
    } catch (err) {
      if (this.#client === client) {
        this.close()
      }
      throw err
    } finally {
      clearTimeout(timer)
    }
  }

  close (): void {
    this.#client?.then(client => {
      client.close()
    }).catch(() => {/* it was never open */})
    this.#client = undefined
  }
}

/** One client's connections. */
export class BrokerConnections {
  readonly #connections = new Map<string, BrokerConnection>()

  to (address: string): BrokerConnection {
    const connection = this.#connections.get(address) ?? new BrokerConnection(address)
    this.#connections.set(address, connection)

    return connection
  }

  close (): void {
    this.#connections.forEach(connection => {
      connection.close()
    })
  }
}

/** The leaders of existing topics, according to the node that has answered last. */
export class Leaders {
  /** of all nodes */
  readonly addresses: readonly string[]
  readonly #leaders = new Map<string, string>()

  constructor (addresses: readonly string[]) {
    this.addresses = addresses
  }

  of (topic: string): string {
    return this.#leaders.get(topic) ?? this.addresses[0]!
  }

  /** Asks each node again and again, until the signal aborts. */
  async follow (topics: readonly string[], signal: AbortSignal, onWrong: (reason: string) => void): Promise<void> {
    const request = { topics: topics.map(name => ({ name })), allowAutoTopicCreation: false }
    await Promise.all(this.addresses.map(async address => {
      const connection = new BrokerConnection(address)
      while (!signal.aborted) {
        const { brokers = [], topics = [] }: ResponseOf<'Metadata'> = await connection.ask('Metadata', 7, request)
          .catch(() => ({}))
        for (const { name, errorCode, partitions = [] } of topics) {
          const leader = brokers.find(({ nodeId }) => nodeId === partitions[0]?.leaderId)
          if (leader != null) {
            this.#leaders.set(name!, `${leader.host}:${leader.port}`)
          } else if (errorCode === KAFKA.unknownTopicOrPartition) {
            onWrong(`${address} has answered that topic ${name} doesn't exist`)
          }
        }
        await delay(METADATA_EVERY_MS)
      }
      connection.close()
    }))
  }
}
