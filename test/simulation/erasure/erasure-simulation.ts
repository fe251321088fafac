/**
 * Mixes erasures with everything that copies, moves or brings back records, on a virtual cluster. A seed determines the
 * whole run. These are the invariants:
 *
 * - `gone`: no file or version anywhere has the data of a done erasure. While only backups, former nodes and the
 *   archive are unfinished, the data is only in those of them that the report names.
 * - `ends`: every erasure ends if people do what its report asks, or the report says until when a lock keeps the data.
 * - `spared`: the records of other people stay readable.
 */
import { CatenaryError, TrimmedError } from '../../../src/base/errors.js'
import { describePlace, isHashId, reportLines, toText } from '../../../src/chain/index.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { collect } from '../../cluster/keyed-records.js'
import { runCommand } from '../../cluster/run-command.js'
import { ErasureSite } from './erasure-site.js'
import type { ErasureReport, Stream, StreamSettings } from '../../../src/api/surface.js'
import type { ErasurePlace } from '../../../src/chain/index.js'
import type { Random } from '../../../src/replication/random.js'
import type { Versioning } from '../../features/archive/memory-store.js'

const STEPS = 40
const STEP_MS_MAX = 600_000
/** Reports cost more than most operations, so they are asked for at most this often between operations, in ms. */
const LOOK_EVERY_MS = 5_000
/** how long the erasures may take after the last operation, and the pause between two looks at them, in ms */
const END = { withinMs: 420_000, everyMs: 15_000 }
const VERSIONINGS = [undefined, undefined, {}, { lockMs: 90_000 }, { refusesDeletions: true }]
const SETTINGS = { content: 'records', segmentBytes: 64 * 1024 } as const
/** About ten records fill a segment. */
const VALUE_BYTES = 6_000
/** the number of people who write to each source at a time */
const PEOPLE = 3
const SOURCES = ['orders', 'users'] as const
const TARGETS = ['invoices', 'mails', 'profiles', 'shipments', 'dead'] as const
const TABLES: readonly Role[] = ['users', 'profiles']
const PIPELINES: Array<[from: Role, to: Role]> = [['orders', 'invoices'], ['invoices', 'mails'], ['users', 'profiles']]

type Role = typeof SOURCES[number] | typeof TARGETS[number]
export type Invariant = 'gone' | 'ends' | 'spared'

export class BrokenInvariant extends Error {
  readonly invariant: Invariant

  constructor (invariant: Invariant, message: string) {
    super(message)
    this.invariant = invariant
  }
}

/** A person's request to be forgotten. */
interface Ticket {
  readonly reference: string
  readonly source: string
  readonly key: string
  /** set if only one record is erased */
  readonly token?: string
  /** what the erased records contain, and no others */
  readonly text: string
  /** true once the officer has erased the whole key in a target */
  isByKeyInTargets?: boolean
  /** `kept` and `done` are the last states that a report has shown */
  state: 'open' | 'kept' | 'done'
}

/** A record that was read or acknowledged. */
interface Readable {
  readonly key: string
  readonly text: string
  readonly sinceMs: number
}

/** A pipeline or a member of a group. */
interface Program {
  readonly stop: AbortController
  readonly ended: Promise<void>
}

export class ErasureSimulation {
  /** how often each operation was performed, and each line of a report was acted on */
  readonly counts = new Map<string, number>()
  readonly #seed: number
  readonly #random: Random
  readonly #trace: ((line: string) => void) | undefined
  readonly #tickets: Ticket[] = []
  readonly #people: Record<typeof SOURCES[number], string[]> = { orders: [], users: [] }
  /** A target that is removed gets a successor with another name. */
  readonly #names = new Map<Role, string>()
  /** for each stream's name, its records by their tokens. In a table, it has the latest ones by their keys */
  readonly #readable = new Map<string, Map<string, Readable>>()
  readonly #programs = new Map<string, Program>()
  readonly #failed = Promise.withResolvers<never>()
  #site!: ErasureSite
  #hasArchive = false
  #serial = 0

  /** Each operation returns false if it had nothing to do. The number is its weight. */
  readonly #operations: Record<string, readonly [number, () => Promise<unknown>]> = {
    'append': [6, async () => await this.#append(false)],
    'transaction': [2, async () => await this.#append(true)],
    'pipeline': [5, async () => await this.#pipe(...this.#pick(PIPELINES))],
    'dead letters': [2, async () => await this.#failRecords()],
    "group's transactions": [1, async () => await this.#shipRecords()],
    'stop a program': [2, async () => await this.#stopProgram(this.#pick([...this.#programs.keys()]))],
    'delete a pipeline': [1, async () => await this.#deletePipeline(...this.#pick(PIPELINES))],
    'trim': [3, async () => await this.#trim(this.#pick([...SOURCES, ...TARGETS]))],
    'compaction': [2, async () => await (await this.#open(this.#pick(TABLES))).compact()],
    'archive': [2, async () => await this.#archive()],
    'remove a target': [
      1,
      async () => await this.#removeTarget(this.#pick(['invoices', 'mails', 'shipments'] as const))
    ],
    'backup': [3, async () => await this.#site.backUp(this.#pick([1, 2, 30]))],
    'standby': [1, async () => await this.#site.follow()],
    'restore': [1, async () => await this.#restore()],
    'kill a node': [1, async () => this.#site.kill(this.#below(6))],
    'restart a node': [3, async () => await this.#site.revive()],
    'remove a node': [1, async () => await this.#site.replaceNode(this.#below(6))],
    'erase a key': [4, async () => await this.#eraseKey()],
    'erase a record': [1, async () => await this.#eraseRecord()],
    'follow the reports': [3, async () => await this.#look(true)],
    'wait': [3, async () => await this.#site.cluster.sleep(this.#pick([2_000, 15_000, 40_000]))]
  }

  constructor (seed: number, trace?: (line: string) => void) {
    this.#seed = seed
    this.#random = { seed: Math.imul(seed + 1, 0x9e3779b1) >>> 0 }
    this.#trace = trace
  }

  /** @throws {BrokenInvariant} or the error of an operation that should have worked */
  async run (): Promise<void> {
    const versioning = (): Versioning | undefined => structuredClone(this.#pick(VERSIONINGS))
    this.#hasArchive = random(this.#random) < 0.7
    const profile = { hasArchive: this.#hasArchive, archive: versioning(), backups: versioning() }
    this.#trace?.(JSON.stringify(profile))
    this.#site = await ErasureSite.start(this.#seed, profile)
    this.#site.cluster.time.onFailure = this.#failed.reject
    try {
      await Promise.race([this.#failed.promise, this.#perform()])
    } finally {
      this.#programs.forEach(({ stop }) => stop.abort())
      await this.#site.stop()
    }
  }

  async #perform (): Promise<void> {
    const weighted = Object.entries(this.#operations).flatMap(([name, [weight]]) => Array<string>(weight).fill(name))
    let lookAtMs = 0
    await this.#site.prepare()
    for (const source of SOURCES) {
      this.#people[source] = Array.from({ length: PEOPLE }, () => this.#newKey())
    }
    for (const name of ['append', 'append', ...Array.from({ length: STEPS }, () => this.#pick(weighted))]) {
      await this.#step(name, async () => {
        if (await this.#operations[name]![1]() !== false) {
          this.#count(name)
        }
        if (this.#site.cluster.now() >= lookAtMs) {
          await this.#look(false)
          lookAtMs = this.#site.cluster.now() + LOOK_EVERY_MS
        }
      })
    }
    await this.#step('the end', async () => await this.#finish(), 2 * END.withinMs)
  }

  async #step (name: string, work: () => Promise<void>, limitMs = STEP_MS_MAX): Promise<void> {
    this.#log(name)
    await this.#site.cluster.time.within(name, work(), limitMs)
  }

  /** Lets the backups run and the people act, until all erasures have ended. */
  async #finish (): Promise<void> {
    const site = this.#site
    const endMs = site.cluster.now() + END.withinMs
    await site.revive()
    for (let open = await this.#look(true); open.length > 0; open = await this.#look(true)) {
      if (site.cluster.now() > endMs) {
        throw new BrokenInvariant('ends', `An erasure doesn't end:\n${reportLines(open[0]!).join('\n')}`)
      }
      await site.cluster.sleep(END.everyMs)
      // A run that no report waits for would hide that the report has missed the backup.
      const isAwaited = open.some(({ places }) => places.some(one => one.kind === 'backup' && one.state !== 'done'))
      if (isAwaited && site.backups.has('backup')) {
        await site.backUp(1)
      }
    }
    await site.cluster.sleep(END.everyMs)
    this.#checkDone()
    await this.#checkReadable()
    for (const { state } of this.#tickets) {
      this.#count(`erasures that are ${state} at the end`)
    }
  }

  /**
   * Compares the reports with the files, and returns those that haven't ended.
   *
   * @param acts - true if people also do what the reports ask of them
   */
  async #look (acts: boolean): Promise<ErasureReport[]> {
    const open: ErasureReport[] = []
    for (const ticket of this.#tickets.filter(({ state }) => state !== 'done')) {
      const source = await this.#site.client.openStream(ticket.source)
      const report = await source.erasures.report({ reference: ticket.reference }).catch(unlessRetryable)
      if (report == null) {
        return [...open, { name: ticket.source, state: 'in progress', places: [], groups: [], statements: [] }]
      }
      const left = report.places.filter(({ state }) => state !== 'done')
      this.#checkNamed(ticket, report, left)
      ticket.state = report.state === 'done' || report.state === 'kept' ? report.state : 'open'
      if (ticket.state === 'open') {
        open.push(report)
      }
      if (acts) {
        this.#log(reportLines(report).slice(0, -1).join('\n'))
        await this.#actOnAll(ticket, left)
      }
    }
    this.#checkDone()

    return open
  }

  #checkDone (): void {
    const done = this.#tickets.filter(({ state }) => state === 'done')
    const [held] = this.#site.holders.with(done.map(({ text }) => text))
    if (held != null) {
      const { reference } = done.find(({ text }) => text === held.text)!
      throw new BrokenInvariant('gone', `${reference} was done, but ${held.place} has ${held.text} in ${held.path}`)
    }
  }

  /** Checks that the data is only where the report says, once the running nodes have finished. */
  #checkNamed ({ text }: Ticket, report: ErasureReport, left: readonly ErasurePlace[]): void {
    const isOutside = ({ kind, state, name }: ErasurePlace): boolean =>
      kind === 'backup' || (kind === 'archive' && state === 'kept') || name.startsWith('the former node')
    if (!left.every(isOutside)) {
      return
    }
    for (const { place, path, lockedUntilMs = 0 } of this.#site.holders.with([text])) {
      const lines = left.filter(line => describePlace(line).includes(place))
      if (!lines.some(({ state, until = 0 }) => state !== 'kept' || until >= lockedUntilMs * 1000)) {
        const found = `${place} has ${text} in ${path}, against this report`
        throw new BrokenInvariant('gone', `${found}:\n${reportLines(report).join('\n')}`)
      }
    }
  }

  /** Does what the lines of a report ask of people. A backup may have several lines, but is only retired once. */
  async #actOnAll (ticket: Ticket, places: readonly ErasurePlace[]): Promise<void> {
    const retired = new Set<string>()
    for (const place of places) {
      if (retired.has(place.name)) {
        continue
      }
      if (place.kind === 'backup' && await this.#site.retire(place.name.split(' ').at(-1)!)) {
        this.#count('asked: backup forget')
        retired.add(place.name)
      } else if (place.state === 'action') {
        await this.#act(ticket, place)
      }
    }
  }

  /** Does what a line in the state `action` asks of a person. */
  async #act (ticket: Ticket, place: ErasurePlace): Promise<void> {
    const site = this.#site
    const { kind, name, detail } = place
    const [, command, argument = ''] = /catenary (stream erase|node forget|archive discard) (\S+)/.exec(detail) ?? []
    if (command != null) {
      this.#count(`asked: ${command}`)
      await this.#runCommand(ticket, command, argument)
    } else if (detail.includes('Repeat the erasure')) {
      this.#count('asked: repeat the erasure')
      await this.#request(ticket)
    } else if (detail.includes('s3:DeleteObjectVersion')) {
      this.#count('asked: allow the deletion of versions')
      site.allowDeletions(kind === 'archive' ? name : name.split(' ').at(-1)!)
    } else {
      throw new BrokenInvariant('ends', `Nothing in this run is a reason for the line "${describePlace(place)}"`)
    }
  }

  async #runCommand (ticket: Ticket, command: string, argument: string): Promise<void> {
    const { client, cluster } = this.#site
    if (command === 'node forget') {
      return await this.#site.forget(argument)
    }
    if ((await client.listRemoved()).some(({ name }) => name === argument)) {
      const options = ['--record-key', ticket.key, '--reference', ticket.reference, '--now']
      // The command fails if the stream has just been purged, and then the line ends too.
      await runCommand(cluster, ['stream', 'erase', argument, ...options])
      return
    }
    if (command === 'archive discard') {
      // A stream that a restore has lost is named by its id, and can't be opened.
      const id = isHashId(argument) ? argument : (await client.openStream(argument)).id
      // The command fails if the bucket keeps versions. The next report has to say why.
      await client.cluster.archive.discard(id).catch((err: Error) => {
        if (!err.message.includes('it keeps a version')) {
          throw err
        }
      })
      return
    }
    const stream = await client.openStream(argument)
    if (stream.settings.erasable !== true) {
      await stream.trim({ before: 'end' })
      this.#readable.delete(stream.name)
    }
    ticket.isByKeyInTargets = true
    await stream.eraseKey(ticket.key, { delayMs: 0, reference: ticket.reference })
  }

  async #eraseKey (): Promise<void> {
    const source = this.#pick(SOURCES)
    const [key] = this.#people[source].splice(this.#below(PEOPLE), 1, this.#newKey()) as [string]
    await this.#open(source)
    await this.#newTicket({ source, key, text: `<${key} ` })
  }

  /** The person writes nothing afterwards, because a target may only be searchable by the key. */
  async #eraseRecord (): Promise<boolean> {
    const people = this.#people.orders
    const records = (await this.#read('orders')).filter(({ key }) => people.includes(key))
    if (records.length === 0) {
      return false
    }
    const { key, token, text } = this.#pick(records)
    people[people.indexOf(key)] = this.#newKey()
    await this.#newTicket({ source: 'orders', key, token, text: text.trim() })

    return true
  }

  async #newTicket (subject: Omit<Ticket, 'reference' | 'state'>): Promise<void> {
    const ticket: Ticket = { ...subject, reference: `T-${this.#tickets.length + 1}`, state: 'open' }
    this.#log(JSON.stringify(ticket))
    this.#tickets.push(ticket)
    await this.#request(ticket)
  }

  async #request ({ source, key, token, reference }: Ticket): Promise<void> {
    const stream = await this.#site.client.openStream(source)
    const options = { delayMs: this.#pick([0, 0, 5_000]), reference }
    if (token == null) {
      await stream.eraseKey(key, options)
    } else {
      await stream.erase([token], options)
    }
  }

  async #append (inTransaction: boolean): Promise<void> {
    const { client, cluster } = this.#site
    for (const source of SOURCES) {
      const stream = await this.#open(source)
      const records = Array.from({ length: 1 + this.#below(inTransaction ? 2 : 8) }, () => {
        const key = this.#pick(this.#people[source])
        return { key, value: `<${key} ${++this.#serial}>`.padEnd(VALUE_BYTES) }
      })
      if (inTransaction) {
        await client.transaction(tx => records.forEach(record => tx.append(stream, record)))
        continue
      }
      for (const { key, value } of records) {
        const { token } = await stream.append({ key, value })
        this.#readableIn(source).set(isTable(source) ? key : token, { key, text: value, sinceMs: cluster.now() })
      }
    }
  }

  async #pipe (from: Role, to: Role): Promise<boolean> {
    const source = await this.#open(from)
    const target = await this.#open(to)

    return await this.#startProgram(`${from} to ${to}`, async signal => {
      await source.pipe(target, { name: `of-${source.name}`, from: 'start', signal })
    })
  }

  async #deletePipeline (from: Role, to: Role): Promise<boolean> {
    if (!await this.#stopProgram(`${from} to ${to}`)) {
      return false
    }
    const pipeline = (await this.#open(to)).pipeline(`of-${this.#nameOf(from)}`)

    // The program may have been stopped before it had created its pipeline.
    return await pipeline.delete().then(() => true, (err: Error) => {
      if (err.name !== 'StreamNotFoundError') {
        throw err
      }
      return false
    })
  }

  /** Every other record becomes a dead letter, with an error that quotes it. */
  async #failRecords (): Promise<boolean> {
    const { name: deadLetters } = await this.#open('dead')
    const group = (await this.#open('orders')).group('failing', { from: 'start', maxDeliveries: 1, deadLetters })

    return await this.#startProgram('dead letters', async signal => {
      await group.consume(({ record: block }) => {
        if (block.height % 2 === 1) {
          throw new Error(`no account for ${block.text().trim()}`)
        }
      }, { signal, onError: () => {}, onPause: () => {} })
    })
  }

  async #shipRecords (): Promise<boolean> {
    const { client } = this.#site
    const target = await this.#open('shipments')
    const group = (await this.#open('orders')).group('shipping', { from: 'start' })

    return await this.#startProgram('shipments', async signal => {
      await group.consumeBatch(async deliveries => {
        await client.transaction(tx => {
          for (const delivery of deliveries) {
            tx.append(target, { key: delivery.record.parts().key!, value: delivery.record.text().trim() })
            tx.ack(delivery)
          }
        })
      }, { size: 8, waitMs: 0, signal, onError: () => {} })
    })
  }

  /** Lets a program run until it is stopped, or a trim overtakes it. Returns false if it was started before. */
  async #startProgram (name: string, run: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    if (this.#programs.has(name)) {
      return false
    }
    const stop = new AbortController()
    const ended = run(stop.signal).catch((err: unknown) => {
      if (!(err instanceof TrimmedError || stop.signal.aborted)) {
        this.#failed.reject(new Error(`The program "${name}" has failed`, { cause: err }))
      }
    })
    this.#log(name)
    this.#programs.set(name, { stop, ended })
    await this.#site.cluster.sleep(this.#pick([50, 2_000, 2_000]))

    return true
  }

  async #stopProgram (name: string): Promise<boolean> {
    const program = this.#programs.get(name)
    this.#programs.delete(name)
    program?.stop.abort()
    await program?.ended

    return program != null
  }

  async #trim (role: Role): Promise<void> {
    const stream = await this.#open(role)
    await this.#checkReadable()
    this.#log(stream.name)
    const records = await this.#read(stream.name)
    const below = stream.partitions.map(() => 0)
    for (const { partition, height } of records.slice(0, this.#below(records.length + 1))) {
      below[partition] = height + 1
    }
    const isWhole = random(this.#random) < 0.5
    await stream.trim({ before: isWhole ? 'end' : below.map((end, index) => `${index}:${end}`).join() })
    this.#readable.delete(stream.name)
  }

  async #archive (): Promise<boolean> {
    if (this.#hasArchive) {
      for (const role of [...SOURCES, ...TARGETS].filter(one => !isTable(one) && random(this.#random) < 0.6)) {
        await this.#site.client.cluster.archive.flush({ stream: (await this.#open(role)).id })
      }
    }

    return this.#hasArchive
  }

  async #removeTarget (role: Role): Promise<void> {
    const { name } = await this.#open(role)
    for (const [from, to] of PIPELINES.filter(ends => ends.some(end => end === role))) {
      await this.#stopProgram(`${from} to ${to}`)
    }
    await this.#stopProgram(role)
    this.#log(name)
    await this.#site.client.removeStream(name, { graceMs: this.#pick([0, 60_000]) })
    this.#readable.delete(name)
    this.#names.set(role, `${role}-${++this.#serial}`)
  }

  /** Afterwards the officer repeats the requests that the backup didn't have. */
  async #restore (): Promise<boolean> {
    const site = this.#site
    if (site.backups.size === 0) {
      return false
    }
    await this.#checkReadable()
    for (const name of [...this.#programs.keys()]) {
      await this.#stopProgram(name)
    }
    const kind = this.#pick([...site.backups.keys()])
    const withArchive = random(this.#random) < 0.5
    this.#log(`from the ${kind}, ${withArchive ? 'with' : 'without'} the archive`)
    const completeToMs = await site.restore(kind, withArchive)
    for (const records of this.#readable.values()) {
      for (const [id] of [...records].filter(([, { sinceMs }]) => sinceMs >= completeToMs)) {
        records.delete(id)
      }
    }
    for (const ticket of this.#tickets.filter(({ state }) => state !== 'done')) {
      const listed = await (await site.client.openStream(ticket.source)).erasures.list()
      if (listed.every(({ reference }) => reference !== ticket.reference)) {
        await this.#repeatLost(ticket)
      }
    }
    await this.#checkReadable()

    return true
  }

  /** A token may name a record that the restore has lost, so the officer erases the whole key. */
  async #repeatLost (lost: Ticket): Promise<void> {
    const { token: _, ...byKey } = lost
    const ticket = { ...byKey, text: `<${lost.key} ` }
    this.#tickets[this.#tickets.indexOf(lost)] = ticket
    await this.#request(ticket)
  }

  /** Checks that no record has vanished that wasn't erased, and remembers the new ones. */
  async #checkReadable (): Promise<void> {
    for (const role of [...SOURCES, ...TARGETS]) {
      const isErased = (record: Readable): boolean =>
        this.#tickets.some(({ text, key, source, isByKeyInTargets = false }) =>
          record.text.includes(text) || (isByKeyInTargets && role !== source && record.key === key)
        )
      const { name } = await this.#open(role)
      const known = this.#readableIn(name)
      const records = (await this.#read(name)).filter(({ text }) => text !== '')
      const present = new Map(records.map(record => [isTable(role) ? record.key : record.token, record]))
      const [, lost] = [...known].find(([id, record]) => !present.has(id) && !isErased(record)) ?? []
      if (lost != null) {
        throw new BrokenInvariant('spared', `${name} has lost ${lost.text.trim()}, which wasn't erased`)
      }
      for (const [id, record] of present) {
        if (!known.has(id)) {
          known.set(id, record)
        }
      }
    }
  }

  async #read (name: string): Promise<Array<Readable & { token: string, partition: number, height: number }>> {
    const { client, cluster } = this.#site
    const blocks = await collect((await client.openStream(name)).stream())

    return blocks.map(block => {
      const { key, value } = block.parts()
      const { token, partition, height } = block
      const text = value == null ? '' : toText(value)
      return { key: key == null ? '' : toText(key), text, sinceMs: cluster.now(), token, partition, height }
    })
  }

  #readableIn (name: string): Map<string, Readable> {
    return this.#readable.get(name) ?? this.#readable.set(name, new Map()).get(name)!
  }

  /** Opens a stream, and creates it if it is new, or a restore has lost it. */
  async #open (role: Role): Promise<Stream> {
    const { client } = this.#site
    const name = this.#nameOf(role)

    return await client.openStream(name).catch(async (err: Error) => {
      if (err.name !== 'StreamNotFoundError') {
        throw err
      }
      return await client.createStream(name, { ...SETTINGS, ...this.#settingsOf(role) })
    })
  }

  #settingsOf (role: Role): StreamSettings {
    if (isTable(role)) {
      return { compact: { minLagMs: 24 * 3_600_000 } }
    }

    return {
      partitions: role === 'dead' ? 1 : this.#pick([1, 1, 2]),
      compression: this.#pick(['none', 'zstd']),
      erasable: role !== 'mails' || this.#pick([true, true, false])
    }
  }

  #nameOf (role: Role): string {
    return this.#names.get(role) ?? role
  }

  #newKey (): string {
    return `person-${++this.#serial}`
  }

  #below (end: number): number {
    return randomInteger(this.#random, 0, end)
  }

  #pick<const T> (choices: readonly T[]): T {
    return choices[this.#below(choices.length)]!
  }

  #count (what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }

  #log (line: string): void {
    this.#trace?.(`${(this.#site.cluster.time.timeline.nowMs / 1000).toFixed(1).padStart(7)} ${line}`)
  }
}

function isTable (role: Role): boolean {
  return TABLES.includes(role)
}

function unlessRetryable (err: unknown): undefined {
  if (!(err instanceof CatenaryError && err.retryable)) {
    throw err
  }
}
