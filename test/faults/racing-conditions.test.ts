import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect } from 'chai'
import { toText } from '../../src/chain/index.js'
import { collect } from '../client/support.js'
import { eventually } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { ChildProcess } from 'node:child_process'
import type { StreamRecord } from '../../src/api/surface.js'
import type { RacedCondition, RaceResult } from '../cluster/racing-writers.js'

const PROGRAM = new URL('../cluster/racing-writers.js', import.meta.url)
const PROCESSES = 4
const WRITERS_PER_PROCESS = 5
const KILLS = 3
/** the number of records that each master writes at least */
const RECORDS_PER_MASTER = 120

interface RacedRecord extends RacedCondition {
  readonly height: number
  readonly headers: ReadonlyMap<string, string>
  /** the number of records that its writer's read has returned */
  readonly seen: number
}

function racedRecordOf (block: StreamRecord): RacedRecord {
  const headers = new Map(block.parts().headers.map(({ name, value }) => [name, toText(value!)]))

  return { ...JSON.parse(block.text()) as RacedRecord, height: block.height, headers }
}

/** Doesn't use Catenary's own `matches`, so that a fault in it can't hide. */
function isSelected ({ where }: RacedCondition, record: RacedRecord): boolean {
  return where.some(({ headers }) =>
    Object.entries(headers).every(([name, value]) => record.headers.get(name) === value)
  )
}

describe('twenty writers with ifNone in four processes', () => {
  let cluster: ProcessCluster
  let children: ChildProcess[] = []

  before(async () => {
    cluster = await ProcessCluster.start(3)
  })
  after(async () => {
    children.forEach(child => child.kill('SIGKILL'))
    await cluster.stop()
  })

  it('never write past a matching record, while masters are killed', async function () {
    const client = await cluster.connect()
    const stream = await client.createStream('race', { indexedHeaders: ['type', 'tag'], segmentBytes: 64 * 1024 })
    const args = [stream.name, String(WRITERS_PER_PROCESS), ...cluster.nodes.flatMap(({ addresses }) => addresses)]
    children = Array.from({ length: PROCESSES }, () => fork(PROGRAM, args))
    const heightOfTail = async (): Promise<number> => (await stream.tail()).height ?? 0
    const untilProgress = async (): Promise<void> => {
      const wanted = await heightOfTail() + RECORDS_PER_MASTER
      await eventually('the writers make progress', async () => await heightOfTail() >= wanted, 60_000)
      expect(children.filter(({ exitCode }) => exitCode != null), 'the processes that have failed').to.have.length(0)
    }

    await untilProgress()
    for (let kills = 0; kills < KILLS; kills++) {
      const master = await cluster.masterOf(client, stream)
      await master.kill('SIGKILL')
      await master.restart()
      await untilProgress()
    }
    const results = await Promise.all(children.map(async child => {
      child.send('stop')
      return (await once(child, 'message'))[0] as RaceResult
    }))

    const blocks = await collect(stream.stream({ fresh: true }))
    const records = blocks.map(racedRecordOf)
    const conflicts = results.reduce((sum, { conflicts }) => sum + conflicts, 0)
    const frames = new Set(blocks.map(({ timestamp }) => timestamp)).size
    this.test!.title += ` (${records.length} records in ${frames} frames, ${conflicts} conflicts)`
    const countSelected = (record: RacedRecord, from: number, to: number): number =>
      records.filter(other => other.height >= from && other.height < to && isSelected(record, other)).length
    const overtaken = records.filter(record => countSelected(record, record.from, record.height) > 0)
    const misread = records.filter(record => countSelected(record, 0, record.from) !== record.seen)

    expect(overtaken.length, 'the records with a match between their position and their height').to.equal(0)
    expect(misread.length, 'the records whose read differs from the stream below their position').to.equal(0)
    expect(records.map(({ height }) => height)).to.deep.equal(
      results.flatMap(({ heights }) => heights).sort((a, b) => a - b)
    )
    expect([conflicts > 0, frames < records.length], 'the writers have raced, and shared frames').to.deep.equal([
      true,
      true
    ])
  })
})
