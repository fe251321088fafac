/** Backups and published logs in a real bucket. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { backup, verifyBackup } from '../../src/features/backup/index.js'
import { ArchiveUnavailableError } from '../../src/base/errors.js'
import { toText } from '../../src/chain/index.js'
import { S3Server, startOrSkip } from '../features/archive/s3-server.js'
import { keysIn } from '../features/archive/store-contract.js'
import { collect } from '../client/support.js'
import { failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { Client, Stream } from '../../src/api/surface.js'

const CATENARY = join(import.meta.dirname, '../../src/bin/catenary.js')
const BACKUP = `s3://${S3Server.BUCKET}/backup`

describe('a bucket', () => {
  const env = { ...process.env }
  let server: S3Server
  let home: string
  let cluster: LocalCluster
  let client: Client
  let orders: Stream

  const succeeds = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await runCommand(cluster, args)
    expect(code, stderr).to.equal(0)
    return stdout + stderr
  }
  const append = async (count: number): Promise<void> => {
    const { end } = await orders.tail()
    await Promise.all(
      Array.from({ length: count }, async (_, at) => await orders.append(`order ${end + at}.`.padEnd(400)))
    )
  }
  const tokensOf = async (stream: Stream): Promise<string[]> =>
    (await collect(stream.stream({ fresh: true }))).map(({ token }) => token)

  before(async function () {
    server = await startOrSkip(this, 'rclone')
    Object.assign(process.env, server.env)
    home = await mkdtemp(join(tmpdir(), 'catenary-bucket-'))
    cluster = await LocalCluster.start(1, { closed: true })
    client = await cluster.operator()
    orders = await client.createStream('orders', { content: 'bytes', segmentBytes: 64 * 1024, erasable: true })
    await append(200)
  })
  after(async () => {
    if (server != null) {
      Object.keys(server.env).forEach(name => Reflect.deleteProperty(process.env, name))
      Object.assign(process.env, env)
      await Promise.all([cluster.stop(), server.close(), rm(home, { recursive: true })])
    }
  })

  it('gets a published log, whose partial tiles are deleted once they are full', async () => {
    const url = `s3://${S3Server.BUCKET}/log`
    const publish = ['publish', 'orders', url, '--origin', 'example.com/orders', '--once']
    const store = server.open(`${S3Server.BUCKET}/log`)
    expect((await runCommand(cluster, publish)).stderr).to.contain('A bucket needs --log-key')
    await succeeds(...publish, '--log-key', join(home, 'log.key'))
    expect(await keysIn(store, 'tile/0/')).to.deep.equal([`tile/0/000.p/${(await orders.tail()).end}`])
    await append(100)
    await succeeds(...publish, '--log-key', join(home, 'log.key'))

    const { end } = await orders.tail()
    expect(await keysIn(store, 'tile/0/')).to.deep.equal(['tile/0/000', `tile/0/001.p/${end - 256}`])
    expect(toText((await store.get('checkpoint'))!).split('\n').slice(0, 2)).to.deep.equal([
      'example.com/orders',
      `${end}`
    ])
  })

  it('gets an old file of a backup again after it was damaged', async () => {
    const url = `s3://${S3Server.BUCKET}/rotting`
    await succeeds('backup', url)
    const store = server.open(`${S3Server.BUCKET}/rotting`)
    const key = (await keysIn(store, `streams/${orders.id}/`)).find(key => key.endsWith('.segment'))!
    await store.put(key, (await store.get(key))!.subarray(0, 20_000))
    expect((await runCommand(cluster, ['backup', 'verify', url])).code).to.equal(1)

    expect(await succeeds('backup', url)).to.contain(`${key} was damaged or unreadable`)
    await succeeds('backup', 'verify', url, '--run', '1')
    await succeeds('backup', 'forget', url)
  })

  it('gets a backup, which follows erasures and survives an outage of the server', async () => {
    await succeeds('backup', BACKUP)
    const store = server.open(`${S3Server.BUCKET}/backup`)
    const keysWith = async (text: string): Promise<string[]> => {
      const keys = await keysIn(store)
      const contents = await Promise.all(keys.map(async key => Buffer.from((await store.get(key))!)))
      return keys.filter((_, index) => contents[index]!.includes(text))
    }
    const blocks = await collect(orders.stream({ fresh: true }))
    const secrets = [blocks[3]!, blocks.at(-1)!]
    const kindsWithSecrets = async (): Promise<string[]> =>
      (await Promise.all(secrets.map(async block => await keysWith(block.text())))).flat().map(key =>
        key.split('.')[1]!
      )
    expect(await kindsWithSecrets()).to.deep.equal(['segment', 'frames'])

    await orders.erase(secrets.map(({ token }) => token), { delayMs: 0 })
    await server.stop()
    expect(await failureOf(backup(client, BACKUP))).to.be.instanceOf(ArchiveUnavailableError)
    await server.resume()
    await succeeds('backup', BACKUP)

    expect(await kindsWithSecrets()).to.deep.equal([])
    expect(await keysIn(store, 'in-use')).to.deep.equal([])
    expect(await succeeds('backup', 'verify', BACKUP)).to.contain('run 2 of').and.contain('signatures are valid')
    expect(await verifyBackup(BACKUP, { run: 1 })).to.deep.include({ errors: [] })
    expect(JSON.parse(await succeeds('backup', 'list', BACKUP, '--json'))).to.have.length(2)
  })

  it('serves that backup to a reader without a cluster', async () => {
    const read = await succeeds('read', 'orders', '--archive', BACKUP, '--accept-erased')

    const kept = (await collect(orders.stream({ fresh: true }))).map(block => /order \d+\./.exec(block.text())![0])
    expect(read.match(/order \d+\./g)).to.have.length(298).and.deep.equal(kept)
  })

  it('restores a cluster from that backup', async () => {
    const tokens = await tokensOf(orders)
    const init = ['cluster', 'init', join(home, 'drill'), '--restore', BACKUP, '--new-key']
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [CATENARY, ...init], {
      env: { ...process.env, HOME: home, XDG_CONFIG_HOME: home }
    })
    expect(stdout + stderr).to.contain(`catenary restore ${BACKUP} --peer ${join(home, 'drill', 'cluster.json')} `)
    await cluster.stop()
    cluster = await LocalCluster.restore(BACKUP, 1)
    await succeeds('restore', BACKUP, '--yes')

    expect(await tokensOf(await (await cluster.operator()).openStream('orders'))).to.have.length(298).and.deep.equal(
      tokens
    )
  })
})
