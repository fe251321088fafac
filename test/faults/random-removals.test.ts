/**
 * Streams with one to three copies move, and are trimmed, locked and archived, while nodes restart and all gossip is
 * lost. Then a node dies. No caller that removes a member without `force` may lose an acknowledged record with it.
 */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { NodeNeededError } from '../../src/base/errors.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

const NODES = 4
const RUNS = Number(process.env.CATENARY_TEST_RUNS ?? 8)
/** how long a removal may take, in virtual ms */
const REMOVAL_MS = 20_000
/** The node whose second cell retires. */
const WITH_CELLS = 0
const CALLERS = ['an operator', 'a takeover', 'a retiring cell'] as const

const node = fc.nat(NODES - 1)
const stream = fc.nat(2)
const step = fc.oneof(
  fc.record({ op: fc.constantFrom('fill' as const, 'append', 'append', 'trim', 'lock', 'archive'), stream }),
  fc.record({ op: fc.constantFrom('move' as const, 'move', 'restart'), node })
)
const history = fc.record({
  copies: fc.array(fc.constantFrom(1, 1, 2, 3, 3), { minLength: 1, maxLength: 3 }),
  steps: fc.array(step, { minLength: 2, maxLength: 8 }),
  victim: fc.integer({ min: WITH_CELLS + 1, max: NODES - 1 }),
  /** A restart makes the others forget whatever they have only heard. */
  restartsAfterDeath: fc.boolean()
})

type History = typeof history extends fc.Arbitrary<infer T> ? T : never

interface Written {
  readonly stream: Stream
  values: string[]
  isLocked: boolean
}

async function append (written: Written, count: number): Promise<void> {
  for (let index = 0; index < count && !written.isLocked; index++) {
    const value = `${written.values.length} of ${count} `.padEnd(7_000, '.')
    await written.stream.append({ value })
    written.values.push(value)
  }
}

async function take (
  one: History['steps'][number],
  all: Written[],
  cluster: VirtualCluster,
  client: Client
): Promise<void> {
  const written = 'stream' in one ? all[one.stream % all.length]! : all[0]!
  switch (one.op) {
    case 'append':
      return await append(written, 1)
    case 'fill':
      return await append(written, 12)
    case 'trim':
      if (!written.isLocked) {
        await written.stream.trim({ before: 'end' })
        written.values = []
      }
      return
    case 'lock':
      written.isLocked = true
      return await written.stream.lock()
    case 'archive':
      await client.cluster.archive.configureStream(written.stream.id, { archive: true })
      await client.cluster.archive.flush({ stream: written.stream.id })
      return await cluster.sleep(5_000)
    case 'move':
      await client.cluster.drain(`node-${one.node + 1}`, { acceptFewerCopies: true })
      await cluster.sleep(2_000)
      return await client.cluster.resume(`node-${one.node + 1}`)
    case 'restart':
      await cluster.stopNode(one.node)
      await cluster.startNode(one.node)
      return await cluster.sleep(2_000)
  }
}

/** Tries to remove a member, and returns true if it is gone. */
async function remove (
  caller: typeof CALLERS[number],
  victim: number,
  cluster: VirtualCluster,
  client: Client
): Promise<boolean> {
  const name = `node-${victim + 1}`
  const leaving = caller === 'a retiring cell' ? cluster.cellsOf(WITH_CELLS)[1]! : cluster.world.machines[victim]!
  if (caller === 'a takeover') {
    await cluster.joinNode(name, client)
  } else if (caller === 'a retiring cell') {
    cluster.world.machines[WITH_CELLS]!.life!.core!.cellRoster.keep(1)
  } else {
    await client.cluster.drain(name, { acceptFewerCopies: true })
  }
  await cluster.sleep(REMOVAL_MS)
  if (caller === 'an operator') {
    await client.cluster.remove(name).catch((err: unknown) => expect(err).to.be.instanceOf(NodeNeededError))
  }
  const isRemoved = (await client.cluster.cells()).every(({ peerId }) => peerId !== leaving.peerId)
  if (isRemoved && caller === 'a retiring cell') {
    await cluster.setCells(WITH_CELLS, 1)
  }

  return isRemoved
}

async function run (
  caller: typeof CALLERS[number],
  { copies, steps, victim, restartsAfterDeath }: History
): Promise<boolean> {
  const cells = (index: number): number => index === WITH_CELLS ? 2 : 1
  const options = { gossipLoss: 1, hasArchive: true, repairDelayMs: 2_000, trimDelayMs: 1_000, cells }
  const cluster = await VirtualCluster.start(NODES, options)
  try {
    const client = await cluster.operator()
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    const all: Written[] = []
    for (const [index, replication] of copies.entries()) {
      const settings = { replication, content: 'records', segmentBytes: 64 * 1024 } as const
      const created = await client.createStream(`stream-${index}`, settings)
      await client.cluster.archive.configureStream(created.id, { archive: false })
      all.push({ stream: created, values: [], isLocked: false })
    }
    for (const one of steps) {
      await take(one, all, cluster, client)
    }
    await Promise.all(all.map(async written => await append(written, 1)))

    cluster.killNode(victim)
    for (const index of restartsAfterDeath ? [...cluster.file.nodes.keys()].filter(index => index !== victim) : []) {
      await take({ op: 'restart', node: index }, all, cluster, client)
    }
    const isRemoved = await remove(caller, victim, cluster, client)
    if (!isRemoved || caller === 'a retiring cell') {
      await cluster.startNode(victim)
    }

    const reader = await cluster.operator()
    for (const { stream: { name }, values } of all) {
      const blocks = await collect((await reader.openStream(name)).stream({ follow: false }))
      expect(blocks.map(block => block.text().slice(0, 12)), name).to.deep.equal(
        values.map(value => value.slice(0, 12))
      )
    }
    return isRemoved
  } finally {
    await cluster.stop()
  }
}

describe('the removal of a member after a random history', () => {
  for (const caller of CALLERS) {
    it(`by ${caller} loses no acknowledged record`, async () => {
      const outcomes = new Set<boolean>()
      const property = fc.property(history, async one => {
        outcomes.add(await run(caller, one))
      })
      const examples: Array<[History]> = [
        [{ copies: [3], steps: [{ op: 'fill', stream: 0 }], victim: 1, restartsAfterDeath: false }],
        // Four streams are spread over all nodes, so the dead one has the end of an archived one.
        [{
          copies: [1, 1, 1, 1],
          steps: [
            { op: 'move', node: 1 },
            { op: 'move', node: 2 },
            { op: 'move', node: 3 },
            ...[0, 1, 2, 3].map(stream => ({ op: 'archive' as const, stream }))
          ],
          victim: 1,
          restartsAfterDeath: true
        }]
      ]
      await fc.assert(property, { numRuns: RUNS, examples, endOnFailure: true })

      expect([...outcomes], 'whether the member was removed').to.include.members(
        caller === 'a retiring cell' ? [true] : [true, false]
      )
    })
  }
})
