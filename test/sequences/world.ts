/** A real cluster and the models of its streams. It performs operations on both, and compares them after each. */
import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { StreamLockedError, TrimmedError } from '../../src/base/errors.js'
import { parseHeights } from '../../src/client/partitions/position.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { freePorts } from '../../src/node/free-ports.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { patienceMs } from '../patience.js'
import { checkCut, StreamModel } from './model.js'
import { KEYS } from './operations.js'
import { readAll, READINGS, readOffline } from './readings.js'
import { REFUSALS } from './refusals.js'
import type { Client, RecordData, Stream } from '../../src/api/surface.js'
import type { LocalOptions } from '../cluster/local-cluster.js'
import type { Results, Written } from './model.js'
import type { Operation, Sequence } from './operations.js'
import type { Refusal } from './refusals.js'

const SETTINGS = { content: 'records', segmentBytes: 64 * 1024 } as const
/** 15 of these fill a segment */
const VALUE_BYTES = 4_000
/** each stream of a sequence begins with these, so that few operations find nothing to do */
const FIRST_RECORDS = 20
/** the clients of the load, each with a key of its own, and the most transactions that each commits per operation */
const LOAD = { clients: 8, transactions: 40 }
/** these operations must meet transactions at one moment, so the load lasts longer */
const RACES: ReadonlyArray<Operation['op']> = ['backup', 'restore', 'grow']

export class World {
  readonly models: readonly StreamModel[]
  readonly #home: string
  readonly #options: LocalOptions & { readonly archive: string, readonly kafkaPorts: readonly number[] }
  readonly #proofs = new Map<StreamModel, Map<string, Uint8Array>>()
  #cluster!: LocalCluster
  #client!: Client
  /** only reads, so whatever it has cached becomes outdated */
  #reader!: Client
  /** only commits transactions, so it learns of changes from their errors */
  #writer!: Client
  readonly #handles = new Map<string, Stream>()
  #hasBackup = false
  /** numbers values and transactions */
  #count = 0

  private constructor (home: string, kafkaPorts: readonly number[], partitions: readonly number[]) {
    this.#home = home
    this.#options = { archive: join(home, 'archive'), kafkaPorts, trimDelayMs: 0 }
    this.models = partitions.map((count, index) => new StreamModel(`stream-${index}`, count))
  }

  /** Starts a cluster with one stream for each number of partitions. Stop it after use. */
  static async start (nodes: number, partitions: readonly number[]): Promise<World> {
    const world = new World(await mkdtemp(join(tmpdir(), 'catenary-sequence-')), await freePorts(nodes), partitions)
    await world.#use(await LocalCluster.start(nodes, world.#options))
    try {
      await copyFile(join(world.#cluster.dir, OPERATOR_KEY_FILE), join(world.#home, OPERATOR_KEY_FILE))
      const { archive } = world.#client.cluster
      await archive.enable({ keepLocalMs: 0 })
      await Promise.all(world.models.map(async ({ name, shape: { partitions } }) => {
        const { id } = await world.#client.createStream(name, { ...SETTINGS, partitions })
        await archive.configureStream(id, { archive: false })
      }))
    } catch (err) {
      await world.stop()
      throw err
    }

    return world
  }

  async stop (): Promise<void> {
    await this.#cluster.stop()
    await rm(this.#home, { recursive: true })
  }

  /**
   * Performs an operation, and checks the streams that it concerns. Returns the reason if it was refused.
   *
   * @param isChecked - false saves time: the streams are only read in one way
   */
  async perform (operation: Operation, isChecked = true): Promise<Refusal | undefined> {
    const { op, stream = 0, busy = false } = operation
    const [model, next] = [this.models[stream]!, this.models[(stream + 1) % this.models.length]!]
    const targets = [...new Set(busy || (op === 'transaction' && operation.isAlone !== true) ? [model, next] : [model])]
    const shapes = (op === 'transaction' ? targets : [model]).map(({ shape }) => ({ ...shape }))
    let refusal: Refusal | undefined
    if (busy && (op === 'backup' || (op === 'restore' && !this.#hasBackup))) {
      await this.#drainGroup(model) // so that the load acknowledges blocks, too
    }
    try {
      await this.#run(
        operation,
        model,
        targets,
        async work => await (busy ? this.#underLoad(targets, op, work) : work())
      )
    } catch (err) {
      refusal = REFUSALS.find(({ of, when, error }) => of.includes(op) && shapes.some(when) && error.test(String(err)))
      if (refusal == null) {
        throw err
      }
    }
    for (const other of ['restore', 'restart'].includes(op) ? this.models : targets) {
      await this.#check(other, isChecked ? READINGS : {})
    }

    return refusal
  }

  /** Appends records unless the stream is locked, and only learns their positions. */
  async write (stream: number, count: number): Promise<void> {
    const model = this.models[stream]!
    if (!model.shape.isLocked) {
      await this.#run({ op: 'append', key: 0, count }, model, [model], async work => await work())
      await this.#check(model, {})
    }
  }

  /** Lets the groups and pipelines of these streams catch up, which shows work that was lost or is repeated. */
  async finish (models = this.models): Promise<void> {
    for (const model of models) {
      await (model.results.group && this.#drainGroup(model))
      await (model.results.pipeline && this.#runPipeline(model))
    }
  }

  /** Compares a read of a stream with its model, and then these other ways of reading it. */
  async #check (model: StreamModel, readings: typeof READINGS): Promise<void> {
    const stream = await this.#reader.openStream(model.name)
    model.observe(await readAll(stream))
    const proofs = this.#proofs.get(model) ?? this.#proofs.set(model, new Map()).get(model)!
    const kafkaPortOf = (peerId: string): number | undefined => this.#options.kafkaPorts[this.#cluster.indexOf(peerId)]
    for (const [way, read] of Object.entries(readings)) {
      await read({ model, client: this.#reader, stream, proofs, kafkaPortOf }).catch((err: unknown) => {
        throw new Error(`${model.name} disagrees with its model in ${way}`, { cause: err })
      })
    }
  }

  async #use (cluster: LocalCluster): Promise<void> {
    this.#cluster = cluster
    this.#client = await cluster.operator()
    this.#reader = await cluster.operator()
    this.#writer = await cluster.operator()
    this.#handles.clear()
  }

  /** @param loaded - runs the part of the operation that meets the load, if there is one */
  async #run (
    operation: Operation,
    model: StreamModel,
    targets: readonly StreamModel[],
    loaded: (work: () => Promise<unknown>) => Promise<unknown>
  ): Promise<unknown> {
    const stream = await this.#client.openStream(model.name)
    switch (operation.op) {
      case 'append': {
        const records = this.#records(operation.key, operation.count)
        await Promise.all(records.map(async record => await stream.append(padded(record))))
        return model.records.push(...records)
      }
      case 'transaction':
        return await this.#commit(targets, this.#records(operation.key, operation.count), padded)
      case 'put':
      case 'delete':
      case 'transfer':
        return await loaded(async () => await this.#writeTable(model, stream, operation.op, operation.key))
      case 'group':
        return await this.#drainGroup(model)
      case 'pipeline':
        return await this.#runPipeline(model)
      case 'grow':
        return await loaded(async () => {
          await stream.alter({ partitions: model.shape.partitions + 1 })
          model.shape = { ...model.shape, partitions: model.shape.partitions + 1, isGrown: true }
        })
      case 'compact': {
        const count = model.records.length
        await loaded(async () => {
          await stream.alter({ compact: true })
          model.shape = { ...model.shape, isIndexed: true, isCompacted: true }
          await stream.compact()
        })
        return model.compact(count)
      }
      case 'trim':
        return await loaded(async () => await this.#trim(model, stream, operation.share))
      case 'archive':
        return await this.#archive(model, stream, loaded)
      case 'erase': {
        const { live } = model
        const token = live[Math.floor(operation.share * (live.length - 1))]?.token
        return token && await loaded(async () => {
          await stream.erase([token], { delayMs: 0 })
          await this.#untilErased(stream, model.erase(token))
        })
      }
      case 'eraseKey': {
        const key = `key-${operation.key}`
        const tokens = model.live.filter(seen => seen.key === key).map(({ token }) => token)
        await stream.eraseKey(key, { delayMs: 0 })
        if (tokens.length > 0 && model.shape.isIndexed && !model.shape.isLocked) {
          model.records.push({ key, value: '' })
        }
        return await this.#untilErased(stream, tokens.flatMap(token => model.erase(token)))
      }
      case 'lock':
        await loaded(async () => await stream.lock())
        return model.shape.isLocked = true
      case 'backup':
        return await this.#backUp(targets, loaded)
      case 'restore':
        await (this.#hasBackup || this.#backUp(targets, loaded))
        return await this.#restore(operation.archive)
      case 'restart':
        return await loaded(async () => {
          await this.#cluster.stopNode(operation.node % this.#cluster.size)
          await this.#cluster.startNode(operation.node % this.#cluster.size)
        })
    }
  }

  #records (key: number, count: number): Written[] {
    return Array.from({ length: count }, (_, index) => ({ key: `key-${(key + index) % KEYS}`, value: this.#value() }))
  }

  /** Returns a text that no other record or file contains. */
  #value (): string {
    return `<value ${++this.#count}>`
  }

  /** Writes the records to each of the streams, with other values. */
  async #commit (
    models: readonly StreamModel[],
    records: readonly Written[],
    toData: (record: Written) => RecordData
  ): Promise<void> {
    const transaction = ++this.#count
    const streams = await Promise.all(models.map(async ({ name }) => await this.#handle(name)))
    const written = models.map(() => records.map(({ key }) => ({ key, value: this.#value(), transaction })))
    await this.#writer.transaction(tx => {
      written.forEach((records, index) => records.forEach(record => tx.append(streams[index]!, toData(record))))
    })
    models.forEach((model, index) => model.records.push(...written[index]!))
  }

  async #handle (name: string): Promise<Stream> {
    return this.#handles.get(name) ?? this.#handles.set(name, await this.#writer.openStream(name)).get(name)!
  }

  /** Runs `work` while transactions write to the streams. If nothing is removed meanwhile, a group works, too. */
  async #underLoad (models: readonly StreamModel[], op: Operation['op'], work: () => Promise<unknown>): Promise<void> {
    const open = models.filter(({ shape }) => !shape.isLocked)
    const stop = new AbortController()
    const begun = Promise.withResolvers<void>()
    const clients = Promise.all(Array.from({ length: open.length > 0 ? LOAD.clients : 0 }, async (_, client) => {
      for (let left = LOAD.transactions * (RACES.includes(op) ? 5 : 1); left > 0 && !stop.signal.aborted; left--) {
        try {
          await this.#commit(open, [{ key: `load-${client}`, value: '' }], ({ key, value }) => ({ key, value }))
        } catch (err) {
          if (op === 'lock' && err instanceof StreamLockedError) {
            return
          }
          throw err
        }
        begun.resolve()
      }
    }))
    const worked = ['trim', 'erase', 'compact'].includes(op) ? [] : models.filter(({ results }) => results.group)
    const load = Promise.all([clients, ...worked.map(async model => await this.#work(model, stop.signal))])
    await Promise.race([begun.promise, clients, load])
    const [result] = await Promise.allSettled([work().finally(() => stop.abort()), load])
    await load
    for (const model of worked) {
      await this.#check(model, {})
      await this.#drainGroup(model)
    }
    if (result.status === 'rejected') {
      throw result.reason
    }
  }

  async #writeTable (model: StreamModel, stream: Stream, op: string, number: number): Promise<void> {
    if (!model.shape.isIndexed) {
      await stream.alter({ keyIndex: true })
      model.shape.isIndexed = true
    }
    await stream.info()
    const records = this.#records(number, op === 'transfer' ? 2 : 1)
    const { key } = records[0]!
    const conditionOf = (key: string): { ifHeight: number } | { ifAbsent: true } =>
      model.table.has(key) ? { ifHeight: model.table.get(key)!.height } : { ifAbsent: true }
    if (op === 'delete') {
      await stream.table().delete(key)
    } else if (op === 'put') {
      await stream.table().put(key, padded(records[0]!).value, conditionOf(key))
    } else {
      await this.#client.transaction(tx => {
        records.forEach(record => tx.append(stream, padded(record), conditionOf(record.key)))
      })
    }
    model.records.push(...op === 'delete' ? [{ key, value: '' }] : records)
  }

  async #trim (model: StreamModel, stream: Stream, share: number): Promise<void> {
    const { live } = model
    const ends = Array.from({ length: model.shape.partitions }, () => 0)
    for (const { partition, height } of live.slice(0, Math.round(share * live.length))) {
      ends[partition] = Math.max(ends[partition]!, height + 1)
    }
    const position = await stream.trim({ before: ends.map((end, index) => `${index}:${end}`).join() })
    const kept = typeof position === 'number' ? [position] : parseHeights(position) ?? []
    model.trim(ends.map((end, index) => Math.min(end, kept[index] ?? 0)))
  }

  async #archive (
    model: StreamModel,
    stream: Stream,
    loaded: (work: () => Promise<unknown>) => Promise<unknown>
  ): Promise<void> {
    const { archive } = this.#client.cluster
    const count = model.records.length
    await loaded(async () => {
      await archive.configureStream(stream.id, { archive: true })
      model.shape.isArchived = true
      await archive.flush({ stream: stream.id })
      for (const  of of['group', 'pipeline'] as const) {
        const results = model.results[of] && await this.#client.openStream(`${model.name}-${of}`)
        await (results && archive.flush({ stream: results.id }))
      }
    })
    for (const record of model.records.slice(0, count)) {
      record.isArchived = true
    }
    model.observe(await readAll(stream))
    await readOffline(this.#options.archive, model, stream, count)
  }

  /** Waits for the nodes' statements, and looks for the data in all their files. */
  async #untilErased (stream: Stream, erased: readonly Written[]): Promise<void> {
    const gone = async (): Promise<unknown> =>
      await stream.erasures.gone({ signal: AbortSignal.timeout(patienceMs(150_000)) })
    await gone().catch(async (err: unknown) => {
      if (!String(err).includes('archive discard')) {
        throw err
      }
      await this.#client.cluster.archive.discard(stream.id)
      await gone()
    })
    for (const { value } of erased.filter(({ value }) => value !== '').slice(-2)) {
      const files = await Promise.all(
        [this.#cluster.dir, this.#options.archive].map(async dir => await filesWith(dir, value))
      )
      expect(files.flat(), `the files with ${value}, which is erased`).to.deep.equal([])
    }
  }

  async #backUp (
    targets: readonly StreamModel[],
    loaded: (work: () => Promise<unknown>) => Promise<unknown>
  ): Promise<void> {
    const location = join(this.#home, 'backup')
    const counts = targets.map(({ records }) => records.length)
    this.models.forEach(model => model.beginBackup())
    await loaded(async () => await backup(this.#client, location))
    this.models.forEach(model => model.endBackup())
    this.#hasBackup = true
    for (const [index, model] of targets.entries()) {
      const stream = await this.#reader.openStream(model.name)
      model.observe(await readAll(stream))
      await (model.shape.isCompacted || readOffline(location, model, stream, counts[index]!))
    }
  }

  /** Follows docs/operations/disaster-recovery.md. */
  async #restore (withArchive: boolean): Promise<void> {
    const [location, { size }] = [join(this.#home, 'backup'), this.#cluster]
    await this.#cluster.stop()
    const keyFile = join(this.#home, OPERATOR_KEY_FILE)
    await this.#use(await LocalCluster.restore(location, size, { ...this.#options, keyFile }))
    const options = withArchive ? { archive: this.#options.archive, acceptErased: true } : {}
    await eventually('no stream is skipped', async () => {
      const { skipped, streams } = await restore(this.#client, location, options)
      // a busy node may answer too late, and a repeat completes the restore
      expect(skipped.filter(({ reason }) => !reason.includes("doesn't answer"))).to.deep.equal([])
      expect(streams.filter(({ missing }) => missing.length > 0)).to.deep.equal([])
      return skipped.length === 0
    })
    await (withArchive || this.#client.cluster.archive.enable({ takeOver: true }))

    const before = new Set(this.models.flatMap(({ records }) => records.filter(({ gone }) => gone !== 'lost')))
    const repeats = []
    for (const model of this.models) {
      const { shape } = model
      const erased = model.restore(withArchive)
      const stream = await this.#reader.openStream(model.name)
      if (withArchive) {
        // the archive may know of added partitions, and of a lock
        const { partitions, locked } = await stream.info()
        expect(partitions.length, `partitions of ${model.name}`).to.be.within(model.shape.partitions, shape.partitions)
        model.shape.isGrown ||= partitions.length > model.shape.partitions
        model.shape.partitions = partitions.length
        model.shape.isLocked ||= shape.isLocked && locked
      }
      model.observe(await readAll(stream))
      for (const  of of['group', 'pipeline'] as const) {
        await (model.results[of] && this.#checkResults(model, of))
      }
      // the restore has made a backup
      model.beginBackup()
      model.endBackup()
      repeats.push({ model, stream, tokens: erased.filter(({ gone }) => gone == null).map(({ seen }) => seen!.token) })
    }
    checkCut(this.models, before)
    for (const { model, stream, tokens } of repeats.filter(({ tokens }) => tokens.length > 0)) {
      await stream.erase(tokens, { delayMs: 0 })
      await this.#untilErased(stream, tokens.flatMap(token => model.erase(token)))
    }
  }

  /** Opens the stream of results, and makes the model need all present records in it. */
  async #results (model: StreamModel, of: 'group' | 'pipeline'): Promise<[Stream, Results]> {
    const name = `${model.name}-${of}`
    const target = model.results[of] == null
      ? await this.#client.createStream(name, { ...SETTINGS, partitions: of === 'group' ? 1 : 2 })
      : await this.#client.openStream(name)

    return [target, model.results[of] ??= { needed: new Set(), allowed: new Set() }]
  }

  async #checkResults (model: StreamModel, of: 'group' | 'pipeline'): Promise<void> {
    model.observeResults(of, await readAll(await this.#reader.openStream(`${model.name}-${of}`)))
  }

  /** Commits each batch of the stream's group in one transaction, together with its results. */
  async #work (model: StreamModel, signal: AbortSignal): Promise<void> {
    const [[target], stream] = [await this.#results(model, 'group'), await this.#client.openStream(model.name)]
    const failed = new AbortController()
    await stream.group('work', { from: 'start', order: 'key' }).consumeBatch(
      async deliveries =>
        await this.#client.transaction(tx => {
          for (const delivery of deliveries) {
            tx.append(target, { key: delivery.block.record().key!, value: delivery.block.token })
            tx.ack(delivery)
          }
        }),
      {
        size: 8,
        waitMs: 0,
        repeatKeys: true,
        signal: AbortSignal.any([signal, failed.signal]),
        // the member was stopped, or has lost its coordinator
        onError: err => (err as Error).name === 'LeaseLostError' || signal.aborted || failed.abort(err)
      }
    )
    failed.signal.throwIfAborted()
  }

  async #drainGroup (model: StreamModel): Promise<void> {
    const [, { needed }] = await this.#results(model, 'group')
    model.live.forEach(({ token }) => needed.add(token))
    const group = (await this.#client.openStream(model.name)).group('work', { from: 'start', order: 'key' })
    await group.create()
    await this.#until(
      'the group has caught up',
      async signal => await this.#work(model, signal),
      async () => await this.#hasAll(model, 'group') && (await group.info()).lagBlocks === 0
    )
    await this.#checkResults(model, 'group')
  }

  async #runPipeline (model: StreamModel): Promise<void> {
    const [target, { needed, allowed }] = await this.#results(model, 'pipeline')
    const tokens = model.live.map(({ token }) => token).filter(token => !needed.has(token))
    const isOvertaken = model.records.some(({ gone, seen }) => gone === 'trimmed' && !needed.has(seen!.token))
    tokens.forEach(token => needed.add(token))
    const stream = await this.#client.openStream(model.name)
    try {
      await this.#until(
        'the pipeline has caught up',
        async signal =>
          await stream.pipe(target, {
            name: 'copy',
            map: block => ({ key: block.record().key!, value: block.token }),
            signal
          }),
        async () => await this.#hasAll(model, 'pipeline')
      )
    } catch (err) {
      // a pipeline never skips records silently
      if (!(err instanceof TrimmedError && isOvertaken)) {
        throw err
      }
      tokens.forEach(token => needed.delete(token) && allowed.add(token))
    }
    await this.#checkResults(model, 'pipeline')
  }

  async #hasAll (model: StreamModel, of: 'group' | 'pipeline'): Promise<boolean> {
    const found = new Set(
      (await readAll(await this.#reader.openStream(`${model.name}-${of}`))).map(({ value }) => value)
    )

    return [...model.results[of]!.needed].every(token => found.has(token))
  }

  /** Runs `work` until it fails, or the condition holds. */
  async #until (
    what: string,
    work: (signal: AbortSignal) => Promise<void>,
    holds: () => Promise<boolean>
  ): Promise<void> {
    const stop = new AbortController()
    let hasFailed = false
    const working = work(stop.signal)
    working.catch(() => hasFailed = true)
    try {
      await eventually(what, async () => hasFailed || await holds())
    } finally {
      stop.abort()
      await working
    }
  }
}

function padded ({ key, value }: Written): { key: string, value: string } {
  return { key, value: value.padEnd(VALUE_BYTES) }
}

/**
 * Runs a sequence on a cluster of its own.
 *
 * @param onStep - is called after each operation
 * @throws an error that names the step, with the difference as its cause
 */
export async function runSequence (
  { nodes, partitions, operations }: Sequence,
  onStep?: (operation: Operation, refusal: Refusal | undefined) => void
): Promise<void> {
  const world = await World.start(nodes, partitions)
  let step = 'the start'
  try {
    for (const stream of partitions.keys()) {
      await world.write(stream, FIRST_RECORDS)
    }
    for (const [index, operation] of operations.entries()) {
      step = `step ${index + 1}, ${JSON.stringify(operation)}`
      const refusal = await world.perform(operation)
      onStep?.(operation, refusal)
    }
    step = 'the end'
    await world.finish()
  } catch (err) {
    throw new Error(`The sequence failed at ${step}`, { cause: err })
  } finally {
    await world.stop()
  }
}
