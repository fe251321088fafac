/**
 * Nodes that come and go under load, by the commands that an operator has: they join with tickets, drain, are resumed,
 * removed, killed permanently and replaced by others with an empty disk, while any of them may be killed and started
 * again. Afterwards everything that was acknowledged is looked for, and every segment must have as many copies as it
 * should.
 */
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { NodeProcess } from '../../../src/cli/testnet/node-process.js'
import { connect } from '../../../src/api/connect.js'
import { BusyError } from '../../../src/base/errors.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { Dice } from './dice.js'
import { startedInside } from './inside-options.js'
import { textOf } from './report.js'
import { say, underLoad, untilTaken, untilWhole } from './under-load.js'
import type { Client } from '../../../src/api/surface.js'
import type { PastFault } from './torment.js'
import type { Changing } from './under-load.js'
import type { Watched } from './watcher.js'

const NODES_MIN = 4
const NODES_MAX = 6
/** how many there are once one has grown, and what is left of them then */
const GROWN = 5
const SHRUNK = 3
/** the machine may have much to do: whether it is fast enough isn't asked here */
const PATIENT = { requestTimeoutMs: 15_000, deadlineMs: 120_000 }
/** of all changes, those in which another node is killed and started again */
const TWICE = 0.3
/** time between changes, so that a pause that begins with the last moment of one isn't prolonged by the next */
const REST_MS = 500
const SETTINGS = ['--repair-delay', '5s']

class Churn implements Changing {
  readonly nodes: Member[] = []
  readonly past: PastFault[] = []
  readonly #folder: string
  readonly #dice: Dice
  readonly #signal: AbortSignal
  #made = 0
  operator!: Client

  constructor (folder: string, seed: number, signal: AbortSignal) {
    this.#folder = folder
    this.#dice = new Dice(seed)
    this.#signal = signal
  }

  /** @param others - how many join concurrently */
  async found (others: number): Promise<void> {
    const first = await this.#start(['--init'])
    this.operator = await connect({
      peers: first.process.addresses,
      privateKey: await loadKey(this.operatorKey),
      ...PATIENT
    })
    if (others > 0) {
      const ticket = await this.#taken('a ticket', async () => await this.operator.cluster.ticket({ uses: others }))
      for (let count = 0; count < others; count++) {
        await this.#start(['--join', ticket])
      }
    }
  }

  get operatorKey (): string {
    return join(this.#folder, 'node-1', OPERATOR_KEY_FILE)
  }

  get peers (): string[] {
    return this.nodes.flatMap(({ process }) => process.addresses)
  }

  /** One change of the cluster's members. */
  async change (): Promise<void> {
    const other = this.#dice.next() < TWICE ? this.#dice.pick(this.nodes) : undefined
    const changes: ReadonlyArray<() => Promise<Change>> = [
      ...this.nodes.length < NODES_MAX ? [async () => await this.#join(other)] : [],
      ...this.nodes.length > NODES_MIN
        ? [async () => await this.#leave(this.#dice.pick(this.nodes), other), async () => await this.#lose()]
        : [],
      async () => await this.#drainAndResume(other),
      async () => await this.#replace()
    ]
    await this.#note(async () => {
      const change = await this.#dice.pick(changes)()
      // the moves and copies that follow a change belong to it, not to the next one
      await untilWhole(this, this.#signal)
      return change
    })
  }

  /** One node joins after the other, and then the oldest leave, the first one too. All is whole in between. */
  async growAndShrink (): Promise<void> {
    while (this.nodes.length < GROWN) {
      await this.#note(async () => await this.#join())
    }
    await this.#note(async () => {
      await untilWhole(this, this.#signal)
      return ['copy', `until ${GROWN} nodes have all that they should`]
    })
    while (this.nodes.length > SHRUNK) {
      await this.#note(async () => await this.#leave(this.nodes[0]!))
    }
  }

  async #note (change: () => Promise<Change>): Promise<void> {
    const fromMs = Date.now()
    const [planned, node, killed] = await change()
    // a pause that a kill may have caused says nothing about the planned change
    const [kind, detail] = killed == null ? [planned, node] : [`${planned}, with a kill`, `${node}; killed ${killed}`]
    this.past.push({ kind, detail, fromMs, toMs: Date.now() })
    say(`${kind}: ${detail}, ${((Date.now() - fromMs) / 1000).toFixed(1)} s`)
  }

  async #start (first: readonly string[]): Promise<Member> {
    const name = `node-${++this.#made}`
    const data = join(this.#folder, name)
    await mkdir(data, { recursive: true })
    const process = new NodeProcess(name, { data, first, settings: SETTINGS, logFile: `${data}.log` })
    if (first.length === 0) {
      await process.start()
    } else {
      await this.#taken(`starting ${name}`, async () => {
        await process.start()
      })
    }
    const member = {
      name,
      process,
      data,
      get peerId () {
        return process.peerId
      }
    }
    this.nodes.push(member)

    return member
  }

  /** Kills a node that the change doesn't concern, and restarts it after a moment. Returns its name. */
  async #killBeside (other: Member | undefined, victim?: Member): Promise<string | undefined> {
    if (other == null || other === victim) {
      return undefined
    }
    await other.process.kill('SIGKILL')
    await delay(this.#dice.between(500, 5_000))
    await other.process.restart()

    return other.name
  }

  async #join (other?: Member): Promise<Change> {
    const ticket = await this.#taken('a ticket', async () => await this.operator.cluster.ticket())
    const [{ name }, killed] = await Promise.all([this.#start(['--join', ticket]), this.#killBeside(other)])

    return ['join', name, killed]
  }

  async #drainAndResume (other?: Member): Promise<Change> {
    const node = this.#dice.pick(this.nodes)
    await this.#taken(`draining ${node.name}`, async () => {
      await this.operator.cluster.drain(node.peerId, { acceptFewerCopies: true })
    })
    const [killed] = await Promise.all([this.#killBeside(other, node), delay(this.#dice.between(1_000, 10_000))])
    await this.#taken(`resuming ${node.name}`, async () => {
      await this.operator.cluster.resume(node.peerId)
    })

    return ['drain and resume', node.name, killed]
  }

  async #leave (node: Member, other?: Member): Promise<Change> {
    await this.#taken(`draining ${node.name}`, async () => {
      await this.operator.cluster.drain(node.peerId, { acceptFewerCopies: true })
    })
    const killed = await this.#killBeside(other, node)
    await this.#taken(`removing ${node.name}`, async () => {
      await this.operator.cluster.remove(node.peerId)
    })
    await node.process.exited
    await this.#forget(node)

    return ['drain and remove', node.name, killed]
  }

  async #lose (): Promise<Change> {
    const node = await this.#killPermanently()
    await this.#taken(`removing ${node.name} by force`, async () => {
      await this.operator.cluster.remove(node.peerId, { force: true })
    })

    return ['kill permanently', node.name]
  }

  async #replace (): Promise<Change> {
    const node = await this.#killPermanently()
    const { name: place } = await this.#taken(
      `finding ${node.name}`,
      async () => (await this.operator.cluster.nodes()).find(({ peerId }) => peerId === node.peerId)!
    )
    const ticket = await this.#taken('getting a ticket', async () => await this.operator.cluster.ticket())
    const { name } = await this.#start(['--join', ticket, '--name', place!])
    await this.#taken(`the takeover from ${node.name}`, async () => {
      if ((await this.operator.cluster.nodes()).some(({ peerId }) => peerId === node.peerId)) {
        throw new BusyError(`${node.name} is still a member`)
      }
    })

    return ['kill and replace', `${node.name} by ${name}`]
  }

  /** Kills a node and deletes its data. */
  async #killPermanently (): Promise<Member> {
    const node = this.#dice.pick(this.nodes)
    await node.process.kill('SIGKILL')
    await this.#forget(node)

    return node
  }

  async #taken<T> (what: string, act: () => Promise<T>): Promise<T> {
    return await untilTaken(what, act, this.#signal)
  }

  async #forget (node: Member): Promise<void> {
    this.nodes.splice(this.nodes.indexOf(node), 1)
    for (const name of await readdir(node.data)) {
      if (name !== OPERATOR_KEY_FILE) {
        await rm(join(node.data, name), { recursive: true, force: true })
      }
    }
  }
}

type Member = Watched & { readonly process: NodeProcess }
type Change = [kind: string, detail: string, killed?: string]

const { options, interrupted } = startedInside()
process.exitCode = await main()

async function main (): Promise<number> {
  const churn = new Churn(options.folder, options.seed, interrupted)
  try {
    await churn.found(options.scenario === 'growth' ? 0 : NODES_MIN)
    return await run(churn)
  } finally {
    await churn.operator?.close()
    await Promise.all(churn.nodes.map(async ({ process }) => {
      await process.stop()
    }))
  }
}

async function run (churn: Churn): Promise<number> {
  const fromMs = Date.now()
  const report = await underLoad(churn, { ...options, on: 'loopback', signal: interrupted }, async recovered => {
    if (options.scenario === 'growth') {
      await churn.growAndShrink()
      await recovered()
      return
    }
    for (const endsAtMs = Date.now() + options.minutes * 60_000; Date.now() < endsAtMs;) {
      await churn.change()
      await delay(REST_MS)
      await recovered()
    }
  })
  const minutes = options.scenario === 'growth' ? Math.round((Date.now() - fromMs) / 6_000) / 10 : options.minutes
  process.stdout.write(`${options.json ? JSON.stringify({ ...report, minutes }) : textOf({ ...report, minutes })}\n`)

  return report.wrong.length === 0 ? 0 : 1
}
