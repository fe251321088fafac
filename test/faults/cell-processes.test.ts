/** One cluster of three nodes with two cells each passes through all these tests, in their order. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rename, rm, truncate } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { connect } from '../../src/api/connect.js'
import { createNode } from '../../src/api/node/create-node.js'
import { addon } from '../../src/base/addon.js'
import { exists } from '../../src/base/files/fresh-file.js'
import { backupFromData } from '../../src/features/backup/from-data.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { CLUSTER_FILE, readClusterFile } from '../../src/node/start/cluster-file.js'
import { cellFolder, cellsIn } from '../../src/storage/cell-folders.js'
import { KEY_FILE, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { CellMachine, hasEnded, MACHINE_PORTS } from '../cluster/cell-machine.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { UNOPTIMIZED } from '../cluster/process-cluster.js'
import { lacks, needs } from '../needs.js'
import { watchLogFile } from '../node-logs.js'
import type { Client } from '../../src/api/surface.js'
import type { LogLine } from '../../src/observe/log-lines.js'

const CATENARY = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))
const STREAMS = ['a', 'b', 'c', 'd']
const RECORD = 'a record that must survive'
const GIB = 1024 ** 3

describe('a node whose cells are processes', () => {
  let dir: string
  let keyFile: string
  let machines: CellMachine[] = []
  let machine: CellMachine
  let client: Client
  const cleanUps: Array<() => unknown> = []

  const start = async (cells = 2, ...more: string[]): Promise<void> => {
    await machine.start(cells, '--log-format', 'json', '--log-level', 'info', '--disk-space', '2GiB', ...more)
  }
  const logged = async (): Promise<LogLine[]> =>
    (await readFile(machine.logFile, 'utf8')).split('\n').slice(0, -1).map(line => JSON.parse(line) as LogLine)
  const errors = async (): Promise<string[]> =>
    (await logged()).filter(({ level }) => level === 'error').map(({ message }) => message)
  const untilReady = async (): Promise<void> => {
    await Promise.all(machines.map(async one => await one.until('/readyz')))
  }
  const expectRecords = async (reader = client): Promise<void> => {
    for (const name of STREAMS) {
      const blocks = await (await reader.openStream(name)).poll({ fresh: true })
      expect(blocks.map(block => block.text()), name).to.deep.equal([RECORD])
    }
  }
  const expectRefusal = async (reason: string): Promise<void> => {
    expect((await failureOf(start())).message).to.contain('exited with 1').and.contain(reason)
    expect(await errors()).to.have.length(1)
  }

  before(async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    dir = await mkdtemp(join(tmpdir(), 'catenary-cells-'))
    cleanUps.push(async () => await rm(dir, { recursive: true, maxRetries: 5 }))
    keyFile = join(dir, OPERATOR_KEY_FILE)
    machines = await CellMachine.create(dir, 3, { command: UNOPTIMIZED })
    machine = machines[2]!
    for (const one of machines) {
      cleanUps.push(watchLogFile(one.name, one.logFile), async () => await one.process.kill('SIGKILL'))
    }
    await Promise.all([machines[0]!.start(2), machines[1]!.start(2), start()])
    client = await connect({ peers: machines.flatMap(one => one.process.addresses), keyFile })
    cleanUps.push(async () => await client.close())
  })
  afterEach(async function () {
    if (this.currentTest?.isPassed() === true) {
      await truncate(machine.logFile)
    }
  })
  after(async () => {
    for (const cleanUp of cleanUps.reverse()) {
      await cleanUp()
    }
  })

  it('runs all of them, with one log', async () => {
    for (const one of machines) {
      await eventually(`${one.name} has a second cell`, async () => (await cellsIn(one.data)).length === 1)
    }
    await untilReady()
    expect((await logged()).filter(({ message }) => message.startsWith('started')).map(({ cell }) => cell)).to.deep
      .equal([0, 1])

    for (const name of STREAMS) {
      const stream = await client.createStream(name, { content: 'bytes' })
      await stream.append(RECORD, { ack: 'all' })
      await stream.alter({ erasable: false }) // This seals the segment.
    }
    expect(await filesWith(join(cellFolder(machine.data, 1), 'streams'), RECORD)).to.not.be.empty
  })

  it('serves the metrics of all cells, which count nodes and divide the room', async () => {
    const { text } = await machine.get('/metrics')

    expect(text.match(/^catenary_(capacity_bytes|members).*/gm)).to.deep.equal([
      `catenary_capacity_bytes{cell="0"} ${GIB}`,
      `catenary_capacity_bytes{cell="1"} ${GIB}`,
      'catenary_members{connected="yes"} 2',
      'catenary_members{connected="no"} 0'
    ])
  })

  it('reserves the right to stop once for all cells', async () => {
    await machine.until('/can-stop?reserve=true')
    await machine.until('/can-stop?reserve=true')

    expect(await client.cluster.stopObstacles('node-1'))
      .to.deep.equal([{ reason: 'reserved', stream: '', number: 0, nodes: [machine.process.peerId] }])
  })

  it('reports a frozen cell once, and kills it when it stops', async () => {
    const { pid } = (await machine.cells())[1]!
    const reason = `cell 1 (process ${pid}) has not responded for at least 15 s`
    process.kill(pid, 'SIGSTOP')
    await eventually('/livez fails', async () => (await machine.get('/livez')).status === 503)
    expect((await machine.get('/livez')).text).to.equal(`${reason}\n`)
    expect((await machine.get('/readyz')).text).to.contain('cell 1 does not respond\n')
    await expectRecords()

    await machine.process.kill('SIGTERM')
    expect(await hasEnded(pid)).to.equal(true)
    expect((await errors()).map(message => message.split('.')[0])).to.deep.equal([reason])
  })

  it('stops and fails if a cell is killed', async () => {
    await start()
    process.kill((await machine.cells())[1]!.pid, 'SIGKILL')
    await machine.process.exited

    expect(await errors()).to.have.length(1)
    expect((await errors())[0]).to.contain('Cell 1 was killed by SIGKILL, so the whole node has stopped')
  })

  it('leaves no cell behind after SIGKILL, not even a frozen one', async function () {
    if (addon.process == null) {
      lacks(this, 'the addon')
    }
    await start()
    const { pid } = (await machine.cells())[1]!
    process.kill(pid, 'SIGSTOP')
    await machine.process.kill('SIGKILL')

    await eventually('the cell ends', async () => await hasEnded(pid))
  })

  it('refuses to start if a port of its range is taken', async () => {
    const port = MACHINE_PORTS.kafka + 1
    const server = createServer().listen(port, machine.host)
    await once(server, 'listening')

    await expectRefusal(`Cell 1 can't listen on port ${port} of ${machine.host} for --kafka: the port is taken`)
      .finally(() => server.close())
  })

  it("creates no cluster if a cell's port is unfit", async () => {
    const data = join(dir, 'unfit')
    const args = ['node', '--init', '--data', data, '--cells', '2', '--listen', '/ip4/127.0.0.1/tcp/65535']
    const { message } = await failureOf(promisify(execFile)(process.execPath, [CATENARY, ...args]))

    expect(message).to.contain('Cell 1 would need port 65536')
    expect(await exists(data)).to.equal(false)
  })

  it("refuses to start with a cell's directory in the place of another", async () => {
    await rename(cellFolder(machine.data, 1), cellFolder(machine.data, 2))
    await expectRefusal("doesn't have the key of cell 2 of this node")
    await rename(cellFolder(machine.data, 2), cellFolder(machine.data, 1))
  })

  it('runs neither of its cells alone in a program', async () => {
    const refusalOf = async (folder: string, data: string): Promise<string> =>
      (await failureOf(createNode({ cluster: await readClusterFile(join(folder, CLUSTER_FILE)), data }))).message
    const cell = cellFolder(machine.data, 1)

    expect(await refusalOf(dir, machine.data)).to.contain('has several cells')
    expect(await refusalOf(cell, cell)).to.contain('is only cell 1 of a node')
  })

  it("refuses to start without a cell's directory, and gets its data back with --new-directory", async () => {
    await rm(join(machine.data, 'cells'), { recursive: true })
    await expectRefusal('is missing or has no database, but this node has a cell 1')

    await start(2, '--new-directory')
    await untilReady()
    expect(await filesWith(join(machine.data, 'cells/1/streams'), RECORD)).to.not.be.empty
  })

  it('keeps a surplus cell whose data has no room to move', async () => {
    await machine.start(1, '--log-format', 'json', '--disk-space', '1MiB')

    expect((await errors()).filter(message => message.startsWith('could not go down to --cells 1'))).to.have.length(1)
    await machine.process.stop()
  })

  it('deletes a surplus cell once its data has moved, and can add that cell again', async () => {
    const keyOfCell = async (): Promise<string> => await readFile(join(cellFolder(machine.data, 1), KEY_FILE), 'hex')
    const before = await keyOfCell()
    await start(1)
    await eventually('the directory is deleted', async () => (await cellsIn(machine.data)).length === 0)
    expect(await filesWith(join(machine.data, 'streams'), RECORD)).to.have.length(STREAMS.length)

    await start(2)
    await untilReady()
    expect(await keyOfCell()).to.not.equal(before)
    expect(await errors()).to.deep.equal([])
    await expectRecords()
  })

  it('keeps the directories of its cells when it is removed', async () => {
    await client.cluster.drain(machine.name, { acceptFewerCopies: true })
    await eventually(
      'the node is removed',
      async () => await client.cluster.remove(machine.name, { force: true }).then(() => true, () => false)
    )
    await machine.process.exited

    expect(await cellsIn(machine.data)).to.deep.equal([1])
  })

  it('is backed up with all its cells, running or stopped, and restored', async () => {
    await backup(client, join(dir, 'running'))
    await Promise.all(machines.map(async one => await one.process.stop()))
    const data = machines.slice(0, 2).map(one => one.data)
    expect(await backupFromData(join(dir, 'stopped'), data, { signal: new AbortController().signal }))
      .to.deep.include({ streams: STREAMS.length, missing: [], holes: [], missingCells: [] })
    const lost = cellFolder(data[0]!, 1)
    await rm(lost, { recursive: true })
    expect(await backupFromData(join(dir, 'partial'), data, { signal: new AbortController().signal }))
      .to.deep.include({ missingCells: [lost] })

    for (const folder of [join(dir, 'running'), join(dir, 'stopped')]) {
      const restored = await LocalCluster.restore(folder, 1, { keyFile })
      cleanUps.push(async () => await restored.stop())
      const operator = await restored.connect(undefined, { keyFile })
      await restore(operator, folder)
      await expectRecords(operator)
    }
  })
})
