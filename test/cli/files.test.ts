import { chmod, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { clusterFileOf, keyOf } from '../../src/cli/options/files.js'
import { initCluster } from '../../src/api/node/index.js'
import { makeKey, peerIdOf } from '../../src/transport/keys.js'
import { needs } from '../needs.js'

describe('a file on the command line', () => {
  let folder: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-key-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('is read as a key if it contains one', async () => {
    const made = await makeKey(join(folder, 'key'))

    expect(peerIdOf(await keyOf('key', folder))).to.equal(peerIdOf(made))
  })

  it('that is not a key is rejected with its name and the reason, and left unchanged', async function () {
    needs(this, 'file modes')
    await writeFile(join(folder, 'other'), 'no key')
    await chmod(join(folder, 'other'), 0o644)

    for (
      const [file, message] of [
        ['nothing', /^--key: nothing .*--record-key.*--key-separator/],
        ['other', /^--key: other .*Ed25519/],
        ['.', /^--key: \. .*Ed25519/],
        ['other/key', /^--key: other\/key .*ENOTDIR/]
      ] as const
    ) {
      const err = await keyOf(file, folder).then(() => undefined, (err: Error) => err)

      expect(err).to.have.property('name', 'UsageError')
      expect(err?.message).to.match(message)
    }
    expect((await stat(join(folder, 'other'))).mode & 0o777).to.equal(0o644)
  })

  it("is a cluster's file or its folder, and is otherwise rejected with its name", async () => {
    const { cluster } = await initCluster(join(folder, 'made'), { nodes: 1 })
    await writeFile(join(folder, 'other'), '{}')

    expect(await clusterFileOf('made/cluster.json', folder)).to.include({ cluster })
    expect(await clusterFileOf('made', folder)).to.include({ cluster })
    for (
      const [file, message] of [
        ['nothing', /^--cluster: nothing /],
        ['made/node-1', /^--cluster: made\/node-1\/cluster\.json /],
        ['other', /^--cluster: other .*genesis/]
      ] as const
    ) {
      const err = await clusterFileOf(file, folder).then(() => undefined, (err: Error) => err)

      expect(err).to.have.property('name', 'UsageError')
      expect(err?.message).to.match(message)
    }
  })
})
