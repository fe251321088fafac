/** What tests can do with every cluster, whether its nodes are simulated, in this process or in their own. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from '../../src/api/connect.js'
import { nodeFolder } from '../../src/node/start/cluster-file.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { dataFiles } from './data-files.js'
import { eventually } from './eventually.js'
import type { ConnectOptions } from '../../src/api/connect.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { NodeStatus } from '../../src/protocols/admin/service.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'

/** @typeParam N - the handle of a node */
export abstract class Cluster<N = unknown> {
  readonly dir: string
  readonly #members: readonly PeerAddresses[]
  readonly #clients = new Set<Client>()

  protected constructor (dir: string, members: readonly PeerAddresses[]) {
    this.dir = dir
    this.#members = members
  }

  abstract node (index: number): N

  /** Starts a node that was stopped. */
  abstract startNode (index: number): Promise<N>

  /** Shuts a node down cleanly. */
  abstract stopNode (index: number): Promise<void>

  /** Ends all nodes, before their files are deleted. */
  protected abstract stopNodes (): Promise<void>

  protected async newClient (nodes: readonly PeerAddresses[], options: Partial<ConnectOptions>): Promise<Client> {
    return await connect({ peers: nodes.flatMap(node => node.addresses), ...options })
  }

  /** Returns the hashes of a node's files of the segments with a number below `before`, by name. */
  async dataFiles (index: number, stream: string, before: number): Promise<Map<string, string>> {
    return await dataFiles(this.data(index), stream, before)
  }

  get size (): number {
    return this.#members.length
  }

  data (index: number): string {
    return nodeFolder(this.dir, index)
  }

  /** index of the node with this peer id */
  indexOf (peerId: string): number {
    return this.#members.findIndex(node => node.peerId === peerId)
  }

  /** A client over the wire that knows the nodes with these indexes, or all. Closed with the cluster. */
  async connect (
    indexes: readonly number[] = [...this.#members.keys()],
    options: Partial<ConnectOptions> = {}
  ): Promise<Client> {
    const client = await this.newClient(indexes.map(index => this.#members[index]!), options)
    this.#clients.add(client)

    return client
  }

  /** A client that may do everything. Closed with the cluster. */
  async operator (options: Partial<ConnectOptions> = {}): Promise<Client> {
    const privateKey = await loadKey(join(this.dir, OPERATOR_KEY_FILE))

    return await this.connect(undefined, { privateKey, ...options })
  }

  /** Status of a node; undefined while it doesn't answer. */
  async status (client: Client, { peerId }: PeerAddresses): Promise<NodeStatus | undefined> {
    return (await client.status()).find(report => report.peerId === peerId)?.status
  }

  /** The node that masters the stream, once there is one. */
  async masterOf (client: Client, stream: Stream): Promise<N> {
    const peerId = await eventually(`a master of ${stream.name}`, async () => {
      const reports = await client.status()
      const master = reports.find(({ status }) =>
        status?.shards.some(shard => shard.stream === stream.id && shard.role === 'master')
      )
      return master?.peerId
    })

    return this.node(this.indexOf(peerId))
  }

  /** Resolves once all nodes have the stream up to its end, sealed files alike. The number of sealed segments. */
  async caughtUp (client: Client, stream: Stream): Promise<number> {
    const { end } = await stream.tail()
    const { segments } = await stream.info()
    const open = segments.at(-1)!.number

    await eventually(`all nodes have ${stream.name} up to ${end}`, async () => {
      const reports = await client.status()
      return reports.every(({ status }) => {
        const shards = status?.shards.filter(shard => shard.stream === stream.id)
        return shards?.length === 1 && shards[0]!.number === open && shards[0]!.commitEnd === end &&
          shards[0]!.durableEnd === end
      })
    })

    // a node that was away may have the open segment before it has copied what was sealed meanwhile
    let difference = ''
    const alike = await eventually(`all nodes have the same sealed files of ${stream.name}`, async () => {
      const [first, ...others] = await Promise.all(
        this.#members.map(async (_, index) => await this.dataFiles(index, stream.id, open))
      )
      const expected = JSON.stringify([...first!])
      const index = others.findIndex(other => JSON.stringify([...other]) !== expected)
      difference = index === -1
        ? ''
        : `sealed files of node ${index + 1} differ: ${JSON.stringify([...others[index]!])}, not ${expected}`
      return index === -1 ? first : undefined
    }).catch((err: unknown) => {
      throw new Error(difference, { cause: err })
    })

    return alike.size
  }

  async stop (): Promise<void> {
    const closed = await Promise.allSettled([...this.#clients].map(async client => {
      await client.close()
    }))
    await this.stopNodes()
    await rm(this.dir, { recursive: true, force: true })
    const failed = closed.find(result => result.status === 'rejected')
    if (failed != null) {
      throw failed.reason
    }
  }
}
