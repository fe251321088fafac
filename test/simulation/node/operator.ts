/**
 * Acts as the operator: lets nodes join, drains them, cancels drains, removes nodes, and forcibly removes those that
 * are permanently gone. Streams are removed and restored meanwhile, and other peers try what they may not do.
 */
import { random } from '../../../src/replication/random.js'
import { withTimeout } from '../../../src/base/deadline.js'
import {
  CatenaryError,
  DeadlineError,
  NodeLossError,
  NodeNeededError,
  NotAllowedError,
  StreamExistsError,
  StreamNotFoundError
} from '../../../src/base/errors.js'
import { signCommand } from '../../../src/chain/index.js'
import { Client } from '../../../src/api/surface.js'
import { wireConnector } from '../../../src/client/wire-connector.js'
import { dialCalls } from '../../../src/protocols/wire/calls.js'
import { OPEN } from '../../../src/protocols/open/calls.js'
import { judgeOptions } from './blame.js'
import { forgeSegment } from './forgery.js'
import { OPERATOR, peerIdOf, signerOf, verify } from './keys.js'
import { oneOf } from './machine.js'
import { SimHost } from './sim-network.js'
import { SimProcess } from './sim-process.js'
import { Violation } from './violation.js'
import type { Height, CatalogChange } from '../../../src/chain/index.js'
import type { NodeConnector } from '../../../src/api/surface.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { Harm } from './harm.js'
import type { SimMachine, World } from './world.js'

/** so many nodes stay: streams have three shards */
const STAYING_MIN = 3
const STAYING_MAX = 6
const PAUSE_MS = 300
const COMMAND_TIMEOUT_MS = 2_000
/** in which a removed stream is taken back */
const GRACE_MS = 60_000
/** a peer without a ticket */
const STRANGER = peerIdOf(51)

export class SimOperator {
  readonly process: SimProcess
  readonly #world: World
  readonly #harm: Harm
  readonly #cluster: ClusterFile
  readonly #connector: NodeConnector
  readonly #client: Client
  /** peer ids of those that were removed, and may not know it yet */
  readonly #removed = new Set<string>()
  #spares = 0
  #isStopping = false
  #work: Promise<void> = Promise.resolve()

  constructor (world: World, harm: Harm, cluster: ClusterFile) {
    this.#world = world
    this.#cluster = cluster
    this.#harm = harm
    this.process = new SimProcess('operator', world.timeline, world.random, { offsetMicros: 0 })
    const host = new SimHost(world.network, OPERATOR, this.process)
    world.network.attach(host)
    this.#connector = wireConnector(signerOf(OPERATOR), host, verify, async () => {})
    this.#client = new Client(this.#connector, {
      ...judgeOptions(world),
      peers: world.machines.map(({ peerId }) => ({ peerId, addresses: [] })),
      requestTimeoutMs: 500,
      deadlineMs: 5_000,
      clock: this.process
    })
  }

  start (): void {
    this.#work = this.#run().catch((err: unknown) => {
      this.#world.fail(err)
    })
  }

  /**
   * Cancels all drains but one. Faults have ended, so that node's data moves to the others, and it is removed.
   */
  async stop (): Promise<void> {
    this.#isStopping = true
    await this.#work
    for (const { peerId } of this.#staying) {
      await this.#until(async () => {
        await this.#client.cluster.resume(peerId)
      })
    }
    if (this.#staying.length > STAYING_MIN) {
      const { name, peerId } = oneOf(this.#world, this.#staying)!
      this.#world.trace?.(`${name} is the last one to drain`)
      await this.#until(async () => {
        await this.#client.cluster.drain(peerId, { acceptFewerCopies: true })
      })
      await this.#until(async () => {
        await this.#client.cluster.remove(peerId)
      })
      this.#removed.add(peerId)
    }
  }

  get #staying (): SimMachine[] {
    return this.#world.machines.filter(({ isGone, peerId }) => !isGone && !this.#removed.has(peerId))
  }

  async #run (): Promise<void> {
    while (!this.#isStopping) {
      const machine = oneOf(this.#world, this.#staying)!
      if (random(this.#world.random) < 0.15) {
        await this.#trespass(machine)
      }
      if (random(this.#world.random) < 0.1) {
        await this.#removeStream()
      } else if (this.#staying.length < STAYING_MAX && random(this.#world.random) < 0.3) {
        await this.#join()
      } else if (this.#staying.length > STAYING_MIN && random(this.#world.random) < 0.25) {
        await this.#lose(machine)
      } else {
        await this.#drain(machine)
      }
      await this.process.delay(PAUSE_MS * random(this.#world.random))
    }
  }

  /** A machine with an empty disk, which knows the cluster only from the node that admits it. */
  async #join (): Promise<void> {
    const machine = this.#world.newMachine()
    const { name, peerId, incarnation } = machine
    this.#world.trace?.(`${name} starts to join`)
    const asOf = await this.#until(async () => await this.#admit(peerId, incarnation), () => this.#isStopping)
    const seen = await this.#until(async () => await this.#client.cluster.nodes(), () => this.#isStopping)
    // as a ticket has it
    const newest = await this.#until(
      async () => (await (await this.#client.openStream(this.#cluster.cluster)).info()).segments.at(-1),
      () => this.#isStopping
    )
    if (asOf == null || seen == null || newest == null) {
      return
    }
    const { number, segment } = newest
    this.#world.coverage.count('nodes joined')
    const others = seen.filter(node => node.peerId !== peerId).map(({ peerId }) => ({
      peerId,
      incarnation: '',
      zone: '',
      addresses: []
    }))
    this.#world.add(machine, {
      ...this.#cluster,
      isJoined: true,
      asOf,
      ...(number === 0 ? {} : { checkpoint: { number, segment } }),
      nodes: [{ peerId, incarnation, zone: '', addresses: [] }, ...others]
    })
  }

  async #admit (peerId: string, incarnation: string): Promise<Height> {
    return await this.#command(OPERATOR, {
      nodeAdmitted: { name: '', peerId, incarnation: Buffer.from(incarnation, 'hex'), zone: '', addresses: [] }
    })
  }

  async #command (author: string, order: CatalogChange): Promise<Height> {
    const { nowMicros = this.process.nowMicros() } =
      (await this.#client.status()).flatMap(({ status }) => status ?? [])[0] ?? {}
    const command = await signCommand(order, {
      cluster: this.#cluster.cluster,
      signer: signerOf(author),
      nonce: this.process.randomHex(16),
      issuedAt: nowMicros
    })

    const { peerId: asked } = oneOf(this.#world, this.#staying)!

    return await withTimeout(
      this.process,
      COMMAND_TIMEOUT_MS,
      new AbortController().signal,
      async signal => await this.#connector.command({ peerId: asked, addresses: [] }, command, signal)
    )
      .catch((err: unknown) => {
        throw err instanceof CatenaryError ? err : new DeadlineError(String(err))
      })
  }

  /**
   * A member lies about what came before a segment, a stranger comes with a ticket of its own making, or a node would
   * have another one gone.
   */
  async #trespass (machine: SimMachine): Promise<void> {
    const { name, peerId } = machine
    const other = this.#staying.find(machine => machine.peerId !== peerId)!
    if (random(this.#world.random) < 0.4) {
      await this.#forge(machine, other)
      return
    }
    const mayOperate = this.#cluster.genesis.founding?.operators.includes(peerId) === true
    const [author, order, what]: [string, CatalogChange, string] = mayOperate || random(this.#world.random) < 0.5
      ? [
        STRANGER,
        { nodeAdmitted: { name: '', peerId: STRANGER, incarnation: Buffer.alloc(16, 1), zone: '', addresses: [] } },
        'a stranger was let in, by a ticket that no operator issued'
      ]
      : [peerId, { nodeRemoved: { peerId: other.peerId, draining: 0 } }, `${name} had ${other.name} removed`]
    try {
      await this.#command(author, order)
    } catch (err) {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      this.#world.coverage.count('trespassers refused', err instanceof NotAllowedError ? 1 : 0)
      return
    }
    throw new Violation(what)
  }

  async #forge ({ name, peerId, incarnation, life }: SimMachine, to: SimMachine): Promise<void> {
    const { cluster, genesis: { descriptor } } = this.#cluster
    const { request, before } = await forgeSegment(
      cluster,
      descriptor,
      { peerId, incarnation, zone: '' },
      { peerId: to.peerId, incarnation: to.incarnation, zone: '' }
    )
    this.#world.madeUp.set(before.segment, before)
    if (life == null) {
      return
    }
    try {
      await withTimeout(
        this.process,
        COMMAND_TIMEOUT_MS,
        new AbortController().signal,
        async signal => await dialCalls(life.host, OPEN).open({ peerId: to.peerId, addresses: [] }, request, signal)
      )
    } catch {
      this.#world.coverage.count('forged segments refused')
      return
    }
    throw new Violation(`${to.name} opened a segment on one that ${name} made up`)
  }

  /** Removes a stream and restores it in time; then removes it permanently. */
  async #removeStream (): Promise<void> {
    const name = `spare-${this.#spares++}`
    const isGivenUp = (): boolean => this.#isStopping
    const stream = await this.#until(
      async () =>
        await this.#client.createStream(name, { content: 'bytes', segmentBytes: 64 * 1024 }).catch(
          async (err: unknown) => {
            if (err instanceof StreamExistsError) {
              return await this.#client.openStream(name) // the answer was lost
            }
            throw err
          }
        ),
      isGivenUp
    )
    const token = stream == null
      ? undefined
      : await this.#until(async () => (await stream.append('kept')).token, isGivenUp)
    if (stream == null || token == null) {
      return
    }
    this.#world.trace?.(`${name} is removed, and taken back`)
    await this.#until(async () => {
      await stream.remove({ graceMs: GRACE_MS })
    })
    await this.#until(async () => {
      await this.#client.undeleteStream(name)
    })
    await this.#until(async () => {
      const restored = await this.#client.openStream(name).catch((err: unknown) => {
        throw err instanceof StreamNotFoundError
          ? new Violation(`${name} was taken back in time, and is gone: ${err.message}`)
          : err
      })
      await restored.fetch(token)
    })
    this.#world.purging.add(stream.id)
    await this.#until(async () => {
      await stream.remove({ graceMs: 0 })
    })
    this.#world.coverage.count('streams removed and restored')
  }

  /** Destroys its machine permanently. */
  async #lose (machine: SimMachine): Promise<void> {
    if (!await this.#harm.mayLose(machine)) {
      return
    }
    this.#world.trace?.(`FAULT ${machine.name} is permanently gone`)
    this.#world.coverage.count('machines lost permanently')
    await this.expel(machine)
  }

  /** Stops a machine permanently, and removes it. */
  async expel (machine: SimMachine): Promise<void> {
    machine.leave()
    this.#removed.add(machine.peerId)
    await this.#until(async () => {
      await this.#client.cluster.remove(machine.peerId, { force: true })
    })
  }

  async #drain ({ name, peerId }: SimMachine): Promise<void> {
    const { trace, coverage, random: generator } = this.#world
    trace?.(`${name} starts to drain`)
    await this.#until(async () => {
      await this.#client.cluster.drain(peerId, { acceptFewerCopies: true })
    })
    coverage.count('drains')
    const isTakenBack = this.#staying.length <= STAYING_MIN || random(generator) < 0.5
    if (isTakenBack) {
      await this.process.delay(3_000 * random(generator))
    } else {
      await this.#until(async () => {
        await this.#client.cluster.remove(peerId)
      }, () => this.#isStopping)
    }
    if (isTakenBack || this.#isStopping) {
      trace?.(`${name} stays`)
      coverage.count('drains taken back')
      await this.#until(async () => {
        await this.#client.cluster.resume(peerId)
      })
    } else {
      coverage.count('nodes removed')
      this.#removed.add(peerId)
    }
  }

  /** Again and again, as an operator would: nodes may be away, and what a node has may not be elsewhere yet. */
  async #until<T> (act: () => Promise<T>, isGivenUp = (): boolean => false): Promise<T | undefined> {
    while (!isGivenUp()) {
      try {
        return await act()
      } catch (err) {
        if (!(err instanceof CatenaryError) || err.name === 'NodeNotFoundError' || err instanceof StreamNotFoundError) {
          if (err instanceof CatenaryError) {
            return undefined // it was done, and the answer lost
          }
          throw err
        }
        this.#world.trace?.(`operator: ${err.name}: ${err.message}`)
        if (err instanceof NodeNeededError || err instanceof NodeLossError) {
          this.#world.coverage.count('removals refused')
        }
      }
      await this.process.delay(PAUSE_MS)
    }

    return undefined
  }
}
