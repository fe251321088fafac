import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import { RequestMemory } from '../../src/features/logins/server/request-memory.js'
import { CellGroup } from '../../src/node/cells/cell-group.js'
import { joinMetrics } from '../../src/node/cells/cell-metrics.js'
import { addressesOfCell, autoCells, checkCellPorts, dividedLimits } from '../../src/node/cells/cell-options.js'
import { CellWatch } from '../../src/node/cells/cell-watch.js'
import { partLogger } from '../../src/observe/log.js'
import { PrometheusMeter } from '../../src/observe/prometheus.js'
import { Room } from '../../src/storage/room/room.js'
import { failureOf } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import type { CellProcess } from '../../src/node/cells/cell-process.js'
import type { CellParts } from '../../src/node/cells/cell-role.js'

const MIB = 1024 ** 2
const GIB = 1024 ** 3

describe("a node's cells", () => {
  it('are as many as the cores and the memory allow, with auto', () => {
    expect([0.5, 2, 3, 8, 64].map(cores => autoCells(cores, 64 * GIB))).to.deep.equal([1, 1, 2, 5, 8])
    expect([0.5, 3.9].map(gib => autoCells(64, gib * GIB))).to.deep.equal([1, 3])
  })

  it('add their number to each port', () => {
    const listen = ['/ip6/::1/tcp/4001', '/ip4/10.0.0.1/tcp/0']
    const kafka = ['9092', '10.0.0.1:9192=host-1:30900']

    expect(addressesOfCell({ listen, announce: ['host-1:80'], kafka }, 3)).to.deep.equal({
      listen: ['/ip6/::1/tcp/4004', '/ip4/10.0.0.1/tcp/0'],
      announce: ['/dns/host-1/tcp/83'],
      kafka: ['9095', '10.0.0.1:9195=host-1:30903']
    })
    expect(() => addressesOfCell({ kafka: ['65535'] }, 1)).to.throw('port 65536')
  })

  it('refuse a range of ports that contains the port of another option', async () => {
    const { message } = await failureOf(checkCellPorts({ kafka: ['9092'], metrics: '*:9094' }, [2]))

    expect(message).to.contain("Cell 2 can't listen on port 9094 of 127.0.0.1 for --kafka: --metrics uses it too")
  })

  it('divide the limits, down to their minimum', () => {
    expect(
      dividedLimits({ indexMemoryBytes: 256 * MIB, repairBytesPerSecond: 64 * MIB, archiveBytesPerSecond: MIB }, 4)
    )
      .to.deep.equal({ indexMemoryBytes: 64 * MIB, repairBytesPerSecond: 16 * MIB, archiveBytesPerSecond: MIB })
  })

  it("divide the memory for Kafka's requests, and can still receive the largest one", () => {
    const memory = new RequestMemory(256 * MIB, 16)

    expect([68 * MIB, 68 * MIB + 1].map(bytes => memory.admits('peer', bytes))).to.deep.equal([true, false])
  })

  for (const { what, limitBytes, disk } of [
    { what: 'below the limit', limitBytes: 1_000, disk: undefined },
    { what: 'on the disk', limitBytes: Infinity, disk: { freeBytes: 1_100, totalBytes: 2_000 } }
  ]) {
    it(`divide the space that is left ${what}, even if one of them has most of the data`, () => {
      const [first, second] = [0, 1].map(() => new Room(limitBytes, () => disk, () => 0)) as [Room, Room]
      first.promise({ bytes: 800, writtenBytes: 0 })
      first.shared = { cells: 2, others: second.usage(), promised: 800 }
      second.shared = { cells: 2, others: first.usage(), promised: 0 }
      expect([first.availableBytes, second.availableBytes]).to.deep.equal([100, 100])

      second.promise({ bytes: 60, writtenBytes: 0 })
      expect(second.availableBytes).to.equal(40)
      expect(() => second.promise({ bytes: 41, writtenBytes: 0 })).to.throw('Its 2 cells divide the rest')
    })
  }

  it("leave a cell the room of its files while it hasn't started yet", async () => {
    const data = await mkdtemp(join(tmpdir(), 'catenary-cells-'))
    try {
      for (const file of ['1/streams/a/0.data', '1/streams/a/0.keys', '1/reserved/a', '2/streams/b/0.packed']) {
        const path = join(data, 'cells', file)
        await mkdir(dirname(path), { recursive: true })
        await writeFile(path, new Uint8Array(300))
      }
      const room = new Room(1_200, () => undefined, () => 0)
      const runtime = { clock: new ManualClock(), log: partLogger('node', () => {}) }
      await new CellGroup(1, () => ['unused']).attach({ room, runtime, options: { data } } as unknown as CellParts)

      expect(room.availableBytes).to.equal(100)
    } finally {
      await rm(data, { recursive: true })
    }
  })

  for (const [state, seconds] of [['serving', 15], ['starting', 120]] as const) {
    it(`count as frozen after ${seconds} s of silence while they are ${state}, until they answer`, async () => {
      const clock = new ManualClock()
      const room = new Room(GIB, () => undefined, () => 0)
      const answer = Promise.withResolvers<undefined>()
      const call = async (): Promise<undefined> => await answer.promise
      const cell = { number: 1, pid: 7, state, missedChecks: 0, usage: room.usage(), call } as unknown as CellProcess
      const levels: string[] = []
      const log = partLogger('node', ({ level }) => levels.push(level))
      const watch = new CellWatch({ processes: new Map([[1, cell]]), room, clock, log })
      watch.start()
      await clock.advance(1000 * seconds - 1)
      expect(cell.frozen).to.equal(undefined)
      await clock.advance(1)
      expect(cell.frozen).to.equal(`cell 1 (process 7) has not responded for at least ${seconds} s`)

      await clock.advance(5_000)
      answer.resolve(undefined)
      await clock.advance(1_000)
      await watch.stop()
      expect(cell.frozen).to.equal(undefined)
      expect(levels).to.deep.equal(['error', 'warn'])
    })
  }

  for (const [accept, end] of [['text/plain', []], ['application/openmetrics-text', ['# EOF']]] as const) {
    it(`report their metrics together as ${accept}, and those of the whole node once`, async () => {
      const meter = new PrometheusMeter({ process: false })
      meter.gauge('catenary_copies', 'Shards', () => new Map([['a b', 3]]), 'state')
      meter.gauge('catenary_level', 'Level', () => 2)
      meter.gauge('catenary_forks', 'Forks', () => 0)
      const { text } = await meter.read(accept)

      expect(joinMetrics(new Map([[0, text], [1, text]])).split('\n')).to.deep.equal([
        '# HELP catenary_copies Shards',
        '# TYPE catenary_copies gauge',
        'catenary_copies{cell="0",state="a b"} 3',
        'catenary_copies{cell="1",state="a b"} 3',
        '# HELP catenary_level Level',
        '# TYPE catenary_level gauge',
        'catenary_level 2',
        '# HELP catenary_forks Forks',
        '# TYPE catenary_forks gauge',
        'catenary_forks{cell="0"} 0',
        'catenary_forks{cell="1"} 0',
        ...end,
        ''
      ])
    })
  }
})
