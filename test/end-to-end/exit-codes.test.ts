/** Runs the rows of the table of exit codes in `docs/reference/command-line.md`. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { mountStore } from '../cluster/memory-directory.js'
import { pipeAll } from '../cluster/pipe-all.js'
import { runCommand } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const PAGE = join(import.meta.dirname, '../../../docs/reference/command-line.md')
const BACKUP = '/virtual/exit-codes'
/** It needs Apache Kafka, so `npm run check -- kafka java 'mirror-*'` runs it. */
const ELSEWHERE = ['kafka compare']

describe('the exit code', () => {
  let cluster: VirtualCluster
  let store: MemoryStore
  let unmount: () => void
  let cwd: string
  let orders: Stream

  const run = async (line: string): ReturnType<typeof runCommand> => await runCommand(cluster, line.split(' '), { cwd })
  const save = async (name: string, line: string): Promise<void> =>
    await writeFile(join(cwd, name), (await run(line)).stdout)
  const stopNode = async (): Promise<void> => {
    await cluster.stopNode(2)
    await cluster.sleep(40_000)
  }
  const damageBackup = (ending: string): void => {
    const [key, file] = [...store.objects].find(([key]) => key.endsWith(ending) && !key.startsWith('catenary'))!
    store.objects.set(key, { ...file, data: file.data.slice(0, 40) })
  }

  /** Each returns a command line that succeeds, and a change after which it fails. A change may return another line. */
  const ROWS: Record<string, () => Promise<[string, () => unknown]>> = {
    status: async () => ['status', stopNode],
    'node can-stop': async () => ['node can-stop node-1 --dry-run', stopNode],
    scrub: async () => ['scrub', () => {
      const [path] = cluster.pathsOf(0, orders.id).filter(path => cluster.files(0).get(path)!.includes('order 0.'))
      const file = cluster.files(0).get(path!)!
      file[file.indexOf('order 0.')]! ^= 1
    }],
    'archive status': async () => {
      await (await cluster.operator()).cluster.archive.enable()
      return ['archive status', () => Object.assign(cluster.world.bucket.memory, { rules: undefined })]
    },
    backup: async () => [`backup ${BACKUP}`, async () => {
      damageBackup('.segment')
      await orders.trim({ before: 'end' })
    }],
    'backup list': async () => {
      await run(`backup ${BACKUP}`)
      return [`backup list ${BACKUP}`, () => damageBackup('000001.json')]
    },
    'backup verify': async () => {
      await run(`backup ${BACKUP}`)
      return [`backup verify ${BACKUP}`, () => damageBackup('.segment')]
    },
    'stream verify': async () => {
      const { token } = await orders.append('kept')
      return [`stream verify orders --has ${token}`, async () => await orders.trim({ before: 'end' })]
    },
    'verify-proof': async () => {
      await save('kept', 'prove orders --from start')
      await save('today', 'prove orders --from start')
      return [`verify-proof kept today --stream ${orders.id}`, async () => {
        await save('today', 'prove orders --from start --until 5')
      }]
    },
    'stream erasures --wait': async () => {
      await run('stream erase orders 1 --now --yes')
      await orders.erasures.gone()
      return ['stream erasures orders --wait', async () => {
        await stopNode()
        await run('node remove node-3 --force')
      }]
    },
    'pipeline verify': async () => {
      const copies = await (await cluster.operator()).createStream('copies')
      await pipeAll(orders, copies)
      await writeFile(join(cwd, 'other.mjs'), "export default () => 'other'")
      return ['pipeline verify copies copy', () => 'pipeline verify copies copy --map other.mjs']
    },
    'table get': async () => {
      await run('stream create prices --key-index')
      await run('table put prices apple 1')
      return ['table get prices apple', async () => await run('table delete prices apple')]
    }
  }

  beforeEach(async () => {
    cwd = await mkdtemp(join(tmpdir(), 'catenary-exit-'))
    cluster = await VirtualCluster.start(3, { hasArchive: true })
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
    orders = await (await cluster.operator()).createStream('orders', { compression: 'none', segmentBytes: 64 * 1024 })
    for (let order = 0; order < 12; order++) {
      await orders.append(`order ${order}`.padEnd(7_000, '.'), { ack: 'all' })
    }
    await cluster.sleep(5_000)
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
    await rm(cwd, { recursive: true })
  })

  it('has a row in the manual for each command that is tried here', async () => {
    const [, section] = /## Exit codes\n(.*?)\n## /s.exec(await readFile(PAGE, 'utf8'))!

    expect(section!.match(/(?<=^\| `)[^`]+/gm)).to.have.members([...Object.keys(ROWS), ...ELSEWHERE])
  })

  for (const [command, prepare] of Object.entries(ROWS)) {
    it(`of ${command} is 0 for yes, and 1 for no`, async () => {
      const [line, change] = await prepare()
      const yes = await run(line)
      expect(yes.code, yes.stdout + yes.stderr).to.equal(0)

      const changed = await change()
      const no = await run(typeof changed === 'string' ? changed : line)
      expect(no.code, no.stdout + no.stderr).to.equal(1)
    })
  }

  it("of verify-proof is 2 without the stream's id", async () => {
    await save('proof', 'prove orders 0')

    expect(await run('verify-proof proof')).to.include({ code: 2 })
    expect(await run('verify-proof proof --any-stream')).to.include({ code: 0 })
  })

  it('is 1 for a new name that no quoting makes safe, and a suggestion quotes any other', async () => {
    expect(await run('stream create orders*')).to.include({ code: 1 })
    expect(await run('group create orders a$(b) --from end')).to.include({ code: 1 })
    await run('stream create a;b')

    expect((await run('stream remove a;b')).stderr).to.contain("catenary stream undelete 'a;b'")
  })
})
