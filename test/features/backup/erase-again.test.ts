import { cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect } from 'chai'
import { backup } from '../../../src/features/backup/index.js'
import { ErasedError } from '../../../src/base/errors.js'
import { run } from '../../../src/cli/run.js'
import { failureOf } from '../../cluster/eventually.js'
import { LocalCluster } from '../../cluster/local-cluster.js'
import type { Backend } from '../../../src/cli/backend.js'

describe('a cluster whose disks were all restored from older copies', () => {
  let folder: string
  let cluster: LocalCluster

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-again-'))
    cluster = await LocalCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
    await rm(folder, { recursive: true })
  })

  it('has the data of erased blocks again, until the erasures of its backup are repeated', async () => {
    const stream = await (await cluster.operator()).createStream('people')
    await stream.append('Alan')
    const { token } = await stream.append('Ada')
    await cluster.stopNode(0)
    await cp(cluster.data(0), join(folder, 'older'), { recursive: true })
    await cluster.startNode(0)
    await stream.erase([token], { delayMs: 0 })
    await backup(await cluster.operator(), join(folder, 'backup'))

    await cluster.stopNode(0)
    await rm(cluster.data(0), { recursive: true })
    await rename(join(folder, 'older'), cluster.data(0))
    await cluster.startNode(0)
    const again = await (await cluster.operator()).openStream('people')
    expect((await again.fetch(token)).text()).to.equal('Ada')

    const erase = async (...blocks: string[]): Promise<void> => {
      const output = new PassThrough()
      const code = await run(['stream', 'erase', ...blocks, '--now', '--yes'], {
        stdin: new PassThrough().end(),
        stdout: output,
        stderr: output,
        env: { CATENARY_PEERS: cluster.file.nodes[0]!.addresses.join() },
        cwd: folder,
        interrupt: new AbortController().signal,
        startedAtMs: Date.now()
      }, { connect: async () => await cluster.operator() } as unknown as Backend)
      expect(code, String(output.read())).to.equal(0)
    }
    await erase('--again', join(folder, 'backup'))
    expect(await failureOf(again.fetch(token))).to.be.instanceOf(ErasedError)
    expect((await again.poll()).map(block => block.text())).to.deep.equal(['Alan'])
    // a list may contain blocks that are erased already
    await erase('people', token)
  })
})
