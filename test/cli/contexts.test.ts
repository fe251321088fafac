import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { settings, signer } from '../chain/examples.js'
import { someId } from '../protocols/world.js'
import { needs } from '../needs.js'
import { FakeShell } from './support.js'

describe('contexts', () => {
  let shell: FakeShell
  let home: string
  let peers: string

  beforeEach(async () => {
    home = await mkdtemp(join(tmpdir(), 'catenary-contexts-'))
    shell = new FakeShell()
    peers = shell.env.CATENARY_PEERS!
    delete shell.env.CATENARY_PEERS
    shell.env.HOME = home
  })

  afterEach(async () => {
    await rm(home, { recursive: true, force: true })
  })

  it('select the cluster, and the first one is the default', async function () {
    needs(this, 'file modes')
    const [first, second] = peers.split(',') as [string, string]
    expect(await shell.run('stream list')).to.have.property('code', 2)

    expect(await shell.run(`context add prod --peer ${first} --key prod.key`)).to.include({ code: 0 })
    await shell.run(`context add test --peer ${second}`)
    expect((await shell.run('stream list')).code).to.equal(0)
    expect(shell.peers).to.deep.equal([first])
    await shell.run('stream list --context test')
    expect(shell.peers).to.deep.equal([second])
    await shell.run(`stream list --peer ${second}`)
    expect(shell.peers).to.deep.equal([second])

    await shell.run('context use test')
    const others = peers.split(',').slice(2)
    expect(JSON.parse((await shell.run('context list --json')).stdout)).to.deep.equal({
      used: 'test',
      contexts: {
        prod: { peers: [first, second, ...others], key: '/nowhere/prod.key' },
        test: { peers: [second, first, ...others] }
      }
    })
    expect((await stat(join(home, '.config/catenary/contexts.json'))).mode & 0o077).to.equal(0)
  })

  it('select the key, unless the command line or the environment does', async () => {
    const keys = async (line: string): Promise<string | undefined> => {
      expect(await shell.run(line)).to.include({ code: 0 })
      return shell.came?.keyFile
    }
    await shell.run(`context add prod --peer ${peers} --key prod.key`)
    expect(await keys('stream list')).to.equal('/nowhere/key')
    expect(await keys('stream list --key mine')).to.equal('mine')
    // an empty variable counts as unset
    Object.assign(shell.env, { CATENARY_KEY: '', CATENARY_CONTEXT: '', CATENARY_CREDENTIAL: '' })
    expect(await keys('stream list')).to.equal('/nowhere/prod.key')
    expect(shell.came).to.have.property('credential', undefined)
  })

  it('learn of the other nodes', async () => {
    const [first] = peers.split(',') as [string]
    await shell.run(`context add prod --peer ${first}`)
    const listed = async (): Promise<readonly string[]> =>
      (JSON.parse((await shell.run('context list --json')).stdout) as { contexts: { prod: { peers: string[] } } })
        .contexts.prod.peers
    expect(await listed()).to.deep.equal([first])
    await shell.run('stream list')
    expect(await listed()).to.deep.equal(peers.split(','))
  })

  it('yield to a testnet or the environment if one of those is specified', async () => {
    const [first, second] = peers.split(',') as [string, string]
    const named = join(home, 'named')
    for (const [folder, peer] of [[named, first], [join(home, 'testnet'), second]] as const) {
      await mkdir(folder)
      await writeFile(join(folder, 'testnet.json'), JSON.stringify({ nodes: [{ addresses: [peer] }] }))
    }
    const key = join(named, 'operator.key')
    await writeFile(key, '')
    shell.cwd = home

    await shell.run(`context add named --testnet ${named}`)
    shell.env.CATENARY_PEERS = first
    await shell.run('context add told')
    const { contexts } = JSON.parse((await shell.run('context list --json')).stdout) as { contexts: object }
    expect(contexts).to.deep.equal({ named: { peers: [first], key }, told: { peers: [first] } })
  })

  it('that do not exist cause an error that lists the existing ones', async () => {
    await shell.run(`context add prod --peer ${peers}`)

    expect(await shell.run('stream list --context prot')).to.include({ code: 2 }).and.have.property('stderr').that
      .matches(/context prot .*prod/)
    expect(await shell.run(`stream list --context prod --peer ${peers}`)).to.include({ code: 2 })
    expect(await shell.run('context remove prod')).to.include({ code: 0 })
    expect(await shell.run('stream list')).to.include({ code: 2 })
  })

  it("record the catalog's position when nodes are changed, and reject a different catalog", async () => {
    const catalog = shell.cluster.create(
      { settings: { ...settings, name: 'catalog' }, nonce: '00'.repeat(16) },
      signer(0).peerId
    )
    const noted = async (): Promise<unknown> =>
      (JSON.parse((await shell.run('context list --json')).stdout) as { contexts: { prod: { catalog?: unknown } } })
        .contexts.prod.catalog
    shell.cluster.id = catalog.stream
    await shell.run(`context add prod --peer ${peers}`)
    await shell.run('node list')
    expect(await noted()).to.equal(undefined)

    expect(await shell.run('cluster ticket')).to.include({ code: 0 })
    expect(await noted()).to.deep.equal({ cluster: catalog.stream, number: 0, segment: catalog.stream })
    catalog.seal(catalog.tail.descriptor.shards)
    expect(await shell.run('cluster ticket')).to.include({ code: 0 })
    expect(await noted()).to.deep.equal({ cluster: catalog.stream, number: 1, segment: catalog.tail.id })

    // nodes with another history of it, as if they had been removed before this segment
    const file = join(home, '.config/catenary/contexts.json')
    await writeFile(file, (await readFile(file, 'utf8')).replace(catalog.tail.id, someId(7)))
    expect(await shell.run('cluster ticket')).to.include({ code: 1 }).and.have.property('stderr').that.includes(
      `segment 1 is ${catalog.tail.id} there, and is known to be ${someId(7)}`
    )
    // or restored from a backup
    const restored = await shell.run('cluster ticket')
    expect(restored.stderr).to.include('catenary: HistoryMismatch:').and.include('catenary context add prod')
    const again = restored.stderr.split('\n').find(line => line.includes('catenary context add'))!.replace(
      /.*: catenary /,
      ''
    )
    expect(await shell.run(again)).to.include({ code: 0 })
    expect(await shell.run('cluster ticket')).to.include({ code: 0 })
    shell.cluster.id = someId(8)
    expect(await shell.run('grant * read orders')).to.include({ code: 1 }).and.have.property('stderr').that.includes(
      `cluster ${someId(8)}, not ${catalog.stream}`
    )
  })
})
