import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { etcdSource } from '../../src/bootstrap/etcd.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { partLogger } from '../../src/observe/log.js'
import { eventually } from '../cluster/eventually.js'
import { SAVED_FORMS } from '../cluster/saved-forms.js'
import { somePeer } from '../protocols/world.js'
import { giveUpSignal } from '../patience.js'
import { needs } from '../needs.js'
import type { ChildProcess } from 'node:child_process'
import type { IncomingMessage } from 'node:http'
import type { EtcdTlsOptions } from '../../src/bootstrap/etcd.js'
import type { PeerSource } from '../../src/bootstrap/peer-source.js'

const addressOf = (peer: number, port = 4001): string => `/ip4/10.0.0.${peer}/tcp/${port}/p2p/${somePeer(peer)}`

// a real one, as Debian's etcd-server has it
describe('nodes by etcd', function () {
  let folder: string
  let port: number
  let peerPort: number
  let etcd: ChildProcess | undefined
  const sources: PeerSource[] = []
  const said: string[] = []

  async function startEtcd (more: readonly string[] = []): Promise<void> {
    const [client, peer] = [`http${more.length > 0 ? 's' : ''}://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`]
    etcd = spawn('etcd', [
      '--data-dir',
      join(folder, 'etcd'),
      '--listen-client-urls',
      client,
      '--advertise-client-urls',
      client,
      '--listen-peer-urls',
      peer,
      '--initial-advertise-peer-urls',
      peer,
      '--initial-cluster',
      `default=${peer}`,
      // With the usual cost, checking a password can take longer on a busy machine than a request may.
      '--bcrypt-cost',
      '4',
      '--heartbeat-interval',
      '10',
      '--election-timeout',
      '100',
      ...more
    ], { stdio: 'ignore' })
    if (more.length > 0) {
      return
    }
    await eventually('etcd answers', async () => await fetch(`${client}/health`).then(({ ok }) => ok, () => false))
  }

  async function killEtcd (): Promise<void> {
    const ended = once(etcd!, 'exit')
    etcd!.kill('SIGKILL')
    await ended
    etcd = undefined
  }

  async function tell (path: string, question: object, token?: string): Promise<Record<string, string>> {
    const response = await fetch(`http://127.0.0.1:${port}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(question),
      headers: token == null ? {} : { authorization: token }
    })
    return await response.json() as Record<string, string>
  }

  function open (credentials?: string): PeerSource {
    const log = partLogger('test', ({ message }) => {
      said.push(message)
    })
    const source = etcdSource(`etcd:http://127.0.0.1:${port}/catenary/orders`, { log, credentials, leaseSeconds: 1 })
    sources.push(source)

    return source
  }

  const look = async (source: PeerSource): Promise<readonly string[]> => await source.look(giveUpSignal())
  const finds = async (source: PeerSource, ...addresses: string[]): Promise<void> => {
    await eventually(
      `there are ${addresses.join(', ')}`,
      async () => (await look(source).catch(() => [])).join() === addresses.join()
    )
  }

  before(async function () {
    needs(this, 'etcd')
    folder = await mkdtemp(join(tmpdir(), 'catenary-etcd-'))
    ;[port, peerPort] = await freePorts(2) as [number, number]
  })

  afterEach(async () => {
    await Promise.all(
      sources.splice(0).map(async source => {
        await source.stop?.()
      })
    )
  })

  after(async () => {
    if (etcd != null) {
      await killEtcd()
    }
    if (folder != null) {
      await rm(folder, { recursive: true, force: true })
    }
  })

  it('are found once etcd is up, if it was down when they started, and removed after they have stopped', async () => {
    const [one, two] = [open(), open()]
    one.announce!([addressOf(1)])
    expect(await look(two).catch((err: unknown) => err)).to.be.instanceOf(Error).with.property('message').that.includes(
      'ECONNREFUSED'
    )
    await eventually(
      'the node logs that it is not registered',
      () => said.some(line => line.startsWith('could not register in etcd: '))
    )

    await startEtcd()
    await finds(two, addressOf(1))
    await eventually('the node logs that it is registered again', () => said.includes('registered in etcd again'))
    two.announce!([addressOf(2)])
    await finds(two, addressOf(1), addressOf(2))
    two.announce!([addressOf(2, 5000)])
    await finds(one, addressOf(1), addressOf(2, 5000))
    await one.stop!()
    expect(await look(two)).to.deep.equal([addressOf(2, 5000)])
  })

  it('are found again after etcd was killed or compacted, or has lost their leases or all data', async () => {
    const source = open()
    source.announce!([addressOf(1)])
    await finds(source, addressOf(1))

    await killEtcd()
    await startEtcd()
    await finds(source, addressOf(1))

    const { header } = await tell('kv/range', { key: 'AA==' }) as unknown as { header: { revision: string } }
    await tell('kv/compaction', { revision: header.revision, physical: true })
    const { leases } = await tell('lease/leases', {}) as unknown as { leases: Array<{ ID: string }> }
    await Promise.all(leases.map(async lease => await tell('lease/revoke', lease)))
    expect(await look(source)).to.deep.equal([])
    await finds(source, addressOf(1))

    await killEtcd()
    await rm(join(folder, 'etcd'), { recursive: true })
    await startEtcd()
    await finds(source, addressOf(1))
  })

  it('authenticate if etcd requires it, and again when it has forgotten them', async () => {
    const source = open('root:a:secret')
    source.announce!([addressOf(1)])
    await finds(source, addressOf(1))

    await tell('auth/user/add', { name: 'root', password: 'a:secret' })
    await tell('auth/role/add', { name: 'root' })
    await tell('auth/user/grant', { user: 'root', role: 'root' })
    await tell('auth/enable', {})
    await look(source) // It is refused at first, and signs in.
    // The node's lease of one second may have expired while etcd checked the password.
    await finds(source, addressOf(1))
    await killEtcd()
    await startEtcd()
    await finds(source, addressOf(1))
    const stranger = open('root:wrong')
    expect(await look(stranger).catch((err: unknown) => err)).to.be.instanceOf(Error).with.property('message').that
      .includes('authentication failed').and.not.include('wrong')
    expect(source.name).to.equal(`etcd:http://127.0.0.1:${port}/catenary/orders`)
  })

  it('are found again after etcd was stalled or unreachable for longer than their leases, also with authentication', async () => {
    const source = open('root:a:secret')
    source.announce!([addressOf(1)])
    await finds(source, addressOf(1))
    const signIn = async (): Promise<string> =>
      (await tell('auth/authenticate', { name: 'root', password: 'a:secret' }))['token']!
    const leases = async (): Promise<string[]> =>
      (await tell('lease/leases', {}, await signIn()) as unknown as { leases?: Array<{ ID: string }> }).leases?.map((
        { ID }
      ) => ID) ?? []

    const [before] = await leases()
    etcd!.kill('SIGSTOP')
    said.length = 0
    await eventually(
      'the node logs that it is not registered',
      () => said.some(line => line.startsWith('could not register in etcd: '))
    )
    etcd!.kill('SIGCONT')
    await eventually('the node logs that it is registered again', () => said.includes('registered in etcd again'))
    await finds(source, addressOf(1))

    await killEtcd()
    said.length = 0
    await eventually(
      'the node logs that it is not registered',
      () => said.some(line => line.startsWith('could not register in etcd: '))
    )
    await startEtcd()
    const token = await signIn()
    const { header } = await tell('kv/range', { key: 'AA==' }, token) as unknown as { header: { revision: string } }
    await tell('kv/compaction', { revision: header.revision, physical: true }, token)
    await Promise.all((await leases()).map(async ID => await tell('lease/revoke', { ID }, token)))
    await eventually('a lease that is another one', async () => (await leases()).some(ID => ID !== before))
    await finds(source, addressOf(1))
  })

  it('are found over TLS, with a client certificate if etcd requires one, and otherwise the reason is logged', async () => {
    const file = (name: string): string => join(folder, name)
    const make = (...args: string[]): void => {
      const { status, stderr } = spawnSync('openssl', args, { cwd: folder })
      expect(status, stderr?.toString()).to.equal(0)
    }
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
    make('req', '-x509', ...key, '-keyout', 'ca.key', '-subj', '/CN=ca', '-days', '2', '-out', 'ca.pem')
    await writeFile(file('extensions'), 'subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n')
    make('req', ...key, '-keyout', 'etcd.key', '-subj', '/CN=etcd', '-out', 'etcd.csr')
    make(
      'x509',
      '-req',
      '-in',
      'etcd.csr',
      '-CA',
      'ca.pem',
      '-CAkey',
      'ca.key',
      '-CAcreateserial',
      '-days',
      '2',
      '-extfile',
      'extensions',
      '-out',
      'etcd.pem'
    )
    if (etcd != null) {
      await killEtcd()
    }
    await rm(file('etcd'), { recursive: true, force: true })
    await startEtcd([
      '--cert-file',
      file('etcd.pem'),
      '--key-file',
      file('etcd.key'),
      '--client-cert-auth',
      '--trusted-ca-file',
      file('ca.pem')
    ])

    const openTls = (tls?: EtcdTlsOptions): PeerSource => {
      const source = etcdSource(`etcd:https://127.0.0.1:${port}/catenary/orders`, {
        log: partLogger('test'),
        tls,
        leaseSeconds: 1
      })
      sources.push(source)
      return source
    }
    const source = openTls({ ca: file('ca.pem'), cert: file('etcd.pem'), key: file('etcd.key') })
    source.announce!([addressOf(1)])
    await finds(source, addressOf(1))
    for (const [form, save] of Object.entries(SAVED_FORMS)) {
      const saved = async (name: string): Promise<string> => {
        await writeFile(file(`${form} ${name}`), save(`\n${await readFile(file(name), 'utf8')}\n`))
        return file(`${form} ${name}`)
      }
      const tls = { ca: await saved('ca.pem'), cert: await saved('etcd.pem'), key: await saved('etcd.key') }
      await finds(openTls(tls), addressOf(1))
    }
    expect(await look(openTls()).catch((err: unknown) => err)).to.be.instanceOf(Error).with.property('message').that
      .matches(/certificate/)
    expect(await look(openTls({ ca: file('ca.pem') })).catch((err: unknown) => err)).to.be.instanceOf(Error).with
      .property('message').that.matches(/certificate/)
  })

  it('report that etcd refuses a certificate with a common name once it requires a user', async () => {
    const tls = { ca: join(folder, 'ca.pem'), cert: join(folder, 'etcd.pem'), key: join(folder, 'etcd.key') }
    const files = { ca: await readFile(tls.ca), cert: await readFile(tls.cert), key: await readFile(tls.key) }
    const steps = {
      'user/add': { name: 'root', password: 'secret' },
      'user/grant': { user: 'root', role: 'root' },
      enable: {}
    }
    for (const [path, question] of Object.entries(steps)) {
      const sent = request(`https://127.0.0.1:${port}/v3/auth/${path}`, { method: 'POST', ...files })
      const [response] = await once(sent.end(JSON.stringify(question)), 'response') as [IncomingMessage]
      expect(response.resume().statusCode, path).to.equal(200)
    }
    const options = { log: partLogger('test'), credentials: 'root:secret', tls }
    const source = etcdSource(`etcd:https://127.0.0.1:${port}/catenary/orders`, options)

    expect(await look(source).catch((err: unknown) => err)).to.have.property('message').that.includes('without a CN')
  })

  it('need a URL with a prefix, and never log its password', () => {
    const log = partLogger('test')
    for (const text of ['etcd:', 'etcd:http://127.0.0.1:2379', 'etcd:ftp://a/b', 'etcd:http://a:secret@b:2379/']) {
      expect(() => etcdSource(text, { log }), text).to.throw(InvalidArgumentError).with.property('message').that.does
        .not.include('secret')
    }
    expect(etcdSource('etcd:http://a:secret@b:2379,http://c:2379/d/', { log }).name).to.equal(
      'etcd:http://b:2379,http://c:2379/d'
    )
  })
})
