/**
 * What Kubernetes does to nodes, without Kubernetes: pods by the manifests' command line, in networks of their own,
 * that find one another by the names of a headless service, and come back at other addresses, late, in any order, with
 * their volume or without it. They are restarted one by one and become more and fewer while they are written to; then
 * everything that was acknowledged is looked for.
 */
import { randomBytes } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseAllDocuments } from 'yaml'
import { connect } from '../../../src/api/connect.js'
import { loadKey, makeKey, peerIdOf } from '../../../src/transport/keys.js'
import { Dice } from './dice.js'
import { startedInside } from './inside-options.js'
import { NameServer } from './name-server.js'
import { Network } from './network.js'
import { Pod } from './pod.js'
import { textOf } from './report.js'
import { say, underLoad, untilTaken, untilWhole } from './under-load.js'
import type { Client } from '../../../src/api/surface.js'
import type { InsideOptions } from './inside-options.js'
import type { PastFault } from './torment.js'
import type { Changing } from './under-load.js'

const MANIFEST = new URL('../../../../deploy/kubernetes/catenary.yaml', import.meta.url)
const NAMESPACE = 'default'
const REPLICAS = 3
const REPLICAS_MAX = 5
/** addresses that pods may get: few, so that one has another's before long */
const HOSTS = Array.from({ length: 8 }, (_, index) => 11 + index)
/** how late a pod may be scheduled */
const LATE_MS_MAX = 10_000
/** how long a writer's block may take, as a client has it by default */
const DEADLINE_MS = 60_000

/** As much of a StatefulSet as is used. */
interface StatefulSetManifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: {
    readonly minReadySeconds: number,
    readonly template: { readonly spec: { readonly containers: ReadonlyArray<{ readonly args: readonly string[] }> } }
  }
}

class StatefulSet implements Changing {
  readonly past: PastFault[] = []
  /** from the start of the first pods to an append's acknowledgement */
  firstAppendMs = 0
  operator!: Client
  readonly #options: {
    readonly folder: string,
    readonly manifest: StatefulSetManifest,
    readonly network: Network,
    readonly signal: AbortSignal
  }
  readonly #dice: Dice
  readonly #names: NameServer
  readonly #all: Pod[]
  /** those that should be there */
  readonly #present = new Set<Pod>()
  #telling = Promise.resolve()

  constructor (options: InsideOptions, manifest: StatefulSetManifest, operator: string, signal: AbortSignal) {
    const { folder, pid = 0, seed } = options
    const network = Network.of(pid, REPLICAS_MAX)
    const { name } = manifest.metadata
    this.#options = { folder, manifest, network, signal }
    this.#dice = new Dice(seed)
    this.#names = new NameServer(folder, network.clients, `${name}.${NAMESPACE}.svc.cluster.local`)
    this.#all = Array.from({ length: REPLICAS_MAX }, (_, index) => {
      const values: Readonly<Record<string, string>> = { OPERATOR: operator, NAMESPACE, ZONE: `machine-${index}` }
      const args = manifest.spec.template.spec.containers[0]!.args
        .filter(arg => arg !== 'node' && !arg.startsWith('--data='))
        .map(arg =>
          arg.replaceAll(/\$\((\w+)\)/g, (_, name: string) => values[name]!).replace('=/secret/', `=${folder}/`)
        )
      return new Pod(`${name}-${index}`, { folder, args, command: network.command(index) })
    })
  }

  get operatorKey (): string {
    return join(this.#options.folder, 'operator.key')
  }

  get nodes (): readonly Pod[] {
    return [...this.#present]
  }

  /** by their names, since their addresses change */
  get peers (): string[] {
    return this.#all.slice(0, REPLICAS).map(pod => `/dns4/${this.#names.nameOf(pod.name)}/tcp/4001/p2p/${pod.peerId}`)
  }

  /** unrequested exits */
  get deaths (): string[] {
    return this.#all.flatMap(({ name, deaths }) => deaths.map(how => `${name} ended: ${how}`))
  }

  /** Starts the first pods concurrently, with empty volumes. */
  async begin (): Promise<void> {
    const fromMs = performance.now()
    const pods = this.#all.slice(0, REPLICAS)
    await this.#start(this.#dice.shuffled(pods))
    await this.#ready(pods)
    say(`${REPLICAS} pods are ready after ${seconds(performance.now() - fromMs)}`)
    this.operator = await connect({ peers: this.peers, privateKey: await loadKey(this.operatorKey) })
    const stream = await this.operator.createStream('first', { content: 'bytes' })
    await stream.append('the first block')
    this.firstAppendMs = performance.now() - fromMs
    say(`the first append is acknowledged after ${seconds(this.firstAppendMs)}`)
  }

  /** All that is done to pods, each once. */
  async change (goesOn: () => Promise<void>): Promise<void> {
    const { signal } = this.#options
    await this.#note('rolling restart', async () => {
      await this.#restartOneByOne()
    }, goesOn)
    await this.#note('scaled from 3 to 5 to 3', async () => {
      await this.#scaleUp()
      await goesOn()
      await this.#scaleDown()
    }, goesOn)
    await untilWhole(this, signal)
    await this.#note('all back elsewhere, late', async () => {
      await this.#moveAll()
    }, goesOn)
    await untilWhole(this, signal)
    await this.#note('volume lost', async () => {
      await this.#loseVolume()
    }, goesOn)
    await untilWhole(this, signal)
  }

  async end (): Promise<void> {
    await this.operator?.close()
    await Promise.all(this.#all.map(async pod => {
      await pod.end()
    }))
    await this.#names.stop()
  }

  async #note (kind: string, act: () => Promise<void>, goesOn: () => Promise<void>): Promise<void> {
    const fromMs = Date.now()
    await act()
    await goesOn()
    this.past.push({ kind, detail: '', fromMs, toMs: Date.now() })
    say(`${kind}: ${seconds(Date.now() - fromMs)}`)
  }

  /** As a StatefulSet does it: from the last to the first, each once the one before has been ready for a while. */
  async #restartOneByOne (): Promise<void> {
    const { manifest: { spec: { minReadySeconds } }, signal } = this.#options
    for (const pod of this.nodes.toReversed()) {
      await this.#delete(pod)
      await this.#start([pod])
      await this.#ready([pod])
      await delay(minReadySeconds * 1000, undefined, { signal })
    }
  }

  async #scaleUp (): Promise<void> {
    const pods = this.#all.slice(REPLICAS)
    await this.#start(this.#dice.shuffled(pods))
    await this.#ready(pods)
  }

  /** Follows the procedure that is documented for operators. */
  async #scaleDown (): Promise<void> {
    const { signal } = this.#options
    for (const pod of this.#all.slice(REPLICAS).toReversed()) {
      const { peerId, name } = pod
      await untilTaken(`draining ${name}`, async () => {
        await this.operator.cluster.drain(peerId, { acceptFewerCopies: true })
      }, signal)
      await untilTaken(`removing ${name}`, async () => {
        await this.operator.cluster.remove(peerId)
      }, signal)
      await this.#delete(pod)
      await pod.loseVolume()
    }
  }

  /** Kills their machines together. They come back one at a time, each possibly at another one's former address. */
  async #moveAll (): Promise<void> {
    const { signal } = this.#options
    const pods = this.nodes
    await Promise.all(pods.map(async pod => {
      await this.#delete(pod, 'SIGKILL')
    }))
    await Promise.all(
      this.#dice.shuffled(pods).map(async pod => {
        await delay(this.#dice.between(0, LATE_MS_MAX), undefined, { signal })
        await this.#start([pod])
      })
    )
    await this.#ready(pods)
  }

  async #loseVolume (): Promise<void> {
    const { signal } = this.#options
    const pod = this.#dice.pick(this.nodes)
    const { peerId, name } = pod
    await this.#delete(pod, 'SIGKILL')
    await pod.loseVolume()
    await this.#start([pod])
    await this.#ready([pod])
    await untilTaken(`removing what ${name} was`, async () => {
      await this.operator.cluster.remove(peerId, { force: true })
    }, signal)
  }

  async #start (pods: readonly Pod[]): Promise<void> {
    for (const pod of pods) {
      const taken = new Set(this.nodes.map(({ address }) => address))
      const index = this.#all.indexOf(pod)
      const free = HOSTS.filter(host => !taken.has(Network.at(host)) && pod.address !== Network.at(host))
      pod.start(await this.#options.network.renumber(index, this.#dice.pick(free)))
      this.#present.add(pod)
      await this.#tellNames()
    }
  }

  async #delete (pod: Pod, signal?: 'SIGKILL'): Promise<void> {
    this.#present.delete(pod)
    await Promise.all([pod.end(signal), this.#tellNames()])
  }

  async #ready (pods: readonly Pod[]): Promise<void> {
    await Promise.all(pods.map(async pod => {
      await pod.untilReady(this.#options.signal)
    }))
  }

  async #tellNames (): Promise<void> {
    this.#telling = this.#telling.then(async () => {
      await this.#names.serve(new Map(this.nodes.map(({ name, address }) => [name, address])))
    })
    await this.#telling
  }
}

function seconds (ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

const { options, interrupted } = startedInside()
process.exitCode = await main()

async function main (): Promise<number> {
  const { folder, minutes, json } = options
  await writeFile(join(folder, 'join-secret'), randomBytes(32).toString('hex'))
  const operator = peerIdOf(await makeKey(join(folder, 'operator.key')))
  const manifest = parseAllDocuments(await readFile(MANIFEST, 'utf8')).map(document =>
    document.toJS() as StatefulSetManifest
  ).find(({ kind }) => kind === 'StatefulSet')
  const pods = new StatefulSet(options, manifest!, operator, interrupted)
  try {
    await pods.begin()
    const report = await underLoad(pods, {
      ...options,
      on: 'network namespaces',
      deadlineMs: DEADLINE_MS,
      signal: interrupted
    }, async goesOn => {
      const endsAtMs = Date.now() + minutes * 60_000
      do {
        await pods.change(goesOn)
      } while (Date.now() < endsAtMs)
    })
    const wrong = [...report.wrong, ...pods.deaths]
    process.stdout.write(
      json
        ? `${JSON.stringify({ ...report, wrong, firstAppendMs: pods.firstAppendMs })}\n`
        : `${REPLICAS} pods at once: first append after ${seconds(pods.firstAppendMs)}\n${
          textOf({ ...report, wrong })
        }\n`
    )

    return wrong.length === 0 ? 0 : 1
  } finally {
    await pods.end()
  }
}
