/** Compares the numbers of copies that the cluster reports with the records that its nodes have. */
import { expect } from 'chai'
import { TRANSACTION_STREAMS } from '../../src/features/transactions/rules/coordinator-streams.js'
import { packsIn } from '../cluster/data-files.js'
import { collect } from '../cluster/keyed-records.js'
import { VALUE_START } from './model.js'
import { seenOf } from './readings.js'
import type { Stream } from '../../src/api/surface.js'
import type { StreamModel } from './model.js'
import type { Site } from './site.js'

/** A copy counts as in sync until it lags by two seconds, and a gateway repeats a count for another second. */
export const SETTLED_MS = 3_100
/** The header of a segment's file has its stream's name within these bytes. */
const HEADER_BYTES = 4096

/** What one report says about a partition. */
interface Claim {
  readonly report: string
  readonly partition: number
  /** All but one of this many nodes can be lost. */
  readonly copies: number
  /** the nodes that are said to have every record, if the report names any */
  readonly nodes: readonly number[]
}

/** Collects what `stream info` and Kafka's tools report about the copies of a stream's partitions. */
async function claimsOf ({ operator, kafkaAdmin }: Site, model: StreamModel, stream: Stream): Promise<Claim[]> {
  const moving = model.assigned.size === 0 ? [] : await kafkaAdmin.moving(model.name)
  const described = await kafkaAdmin.describe(model.name)
  const counts = await operator.countCopies({ streams: stream.partitions.map(({ id }) => id) })

  return stream.partitions.flatMap(({ id }, partition) => {
    const { copies } = counts.find(count => count.stream === id)!
    const inSync = described[partition]?.inSync ?? []
    const claims: Claim[] = [
      { report: 'the count of copies', partition, copies, nodes: [] },
      { report: 'the replicas in sync', partition, copies: inSync.length, nodes: [] }
    ]
    const assigned = model.assigned.get(partition)
    if (assigned != null && !moving.includes(partition)) {
      claims.push({ report: 'the end of the reassignment', partition, copies: assigned.length, nodes: assigned })
    }
    return claims
  })
}

/** Returns the values of the records in some files. */
function valuesIn (files: Iterable<Uint8Array>): Set<string> {
  const values = new Set<string>()
  for (const file of files) {
    const bytes = Buffer.from(file.buffer, file.byteOffset, file.length)
    for (const part of [bytes, ...packsIn(bytes)]) {
      for (let at = part.indexOf(VALUE_START); at !== -1; at = part.indexOf(VALUE_START, at + 1)) {
        values.add(part.toString('latin1', at, part.indexOf('>', at) + 1))
      }
    }
  }

  return values
}

/** Returns false for the files of transactions' coordinators: a record that was staged there isn't a copy. */
function hasCopies (file: Buffer): boolean {
  const header = file.subarray(0, HEADER_BYTES)

  return !TRANSACTION_STREAMS.some(name => header.includes(name))
}

/** Looks for each record on the disks of all nodes. That shows for any choice of nodes whether it could be lost. */
export async function checkDisks (site: Site, model: StreamModel, stream: Stream): Promise<void> {
  const { cluster } = site
  const records = model.liveFor(SETTLED_MS).filter(({ value }) => value !== '')
  if (records.length === 0) {
    return
  }
  const claims = await claimsOf(site, model, stream)
  const archived = valuesIn([...cluster.world.bucket.memory.objects.values()].map(({ data }) => data))
  const onNodes = cluster.file.nodes.map((_, index) => valuesIn([...cluster.files(index).values()].filter(hasCopies)))
  for (const { value, partition, height } of records.filter(({ value }) => !archived.has(value))) {
    const holders = [...onNodes.keys()].filter(index => onNodes[index]!.has(value))
    for (const { report, copies, nodes } of claims.filter(claim => claim.partition === partition)) {
      if (holders.length < copies || !nodes.every(node => holders.includes(node))) {
        const claimed = nodes.length === 0 ? `${copies} copies` : `copies on the nodes [${nodes.join()}]`
        const found = `${value} at ${partition}:${height} is only on the nodes [${holders.join()}]`
        expect.fail(`By ${report}, ${model.name} has ${claimed}, but ${found}`)
      }
    }
  }
}

/**
 * Kills as many nodes as the reports allow for a partition, reads it from the others, and starts the nodes again.
 *
 * @param choice - selects the replica that remains
 */
export async function loseNodes (site: Site, model: StreamModel, partition: number, choice: number): Promise<void> {
  const { cluster } = site
  await cluster.sleep(SETTLED_MS)
  const stream = await site.operator.openStream(model.name)
  const expected = model.liveFor(SETTLED_MS).filter(seen => seen.partition === partition)
  const claims = (await claimsOf(site, model, stream)).filter(claim => claim.partition === partition)
  const copies = Math.max(...claims.map(claim => claim.copies))
  const { replicas } = (await site.kafkaAdmin.describe(model.name))[partition]!
  const remaining = replicas[choice % replicas.length]
  const lost = replicas.filter(index => index !== remaining).slice(0, Math.max(0, copies - 1))

  lost.forEach(index => cluster.killNode(index))
  const client = await cluster.connect(undefined, { privateKey: cluster.operatorKey, trust: 'node' })
  try {
    const survivor = await client.openPartition(stream.partitions[partition]!.id)
    const read = (await collect(survivor.stream({ fresh: false }))).map(seenOf)
    const tokens = new Set(read.map(({ token }) => token))
    const missing = expected.filter(({ token }) => !tokens.has(token))
    expect(missing, `the records that are lost with the nodes ${lost.join()}, of ${copies} copies`).to.deep.equal([])
  } finally {
    await client.close()
  }
  await Promise.all(lost.map(async index => await cluster.startNode(index)))
}
