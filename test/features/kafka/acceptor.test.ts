import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { unlessAborted } from '../../../src/base/abort.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { Acceptor, UNOPENED_MAX } from '../../../src/features/logins/server/acceptor.js'
import { DamagingProxy } from '../../damaging-proxy.js'
import { ManualClock } from '../../manual-clock.js'
import { giveUpSignal } from '../../patience.js'
import {} from '../../needs.js'
import { needs } from '../../needs.js'
import type { Socket } from 'node:net'
import type { AcceptorOptions } from '../../../src/features/logins/server/acceptor.js'
import type { CertificateFiles } from '../../../src/node/start/options.js'

const HANDSHAKE_BEGUN = Buffer.of(22, 3, 1)

const run = promisify(execFile)
const log = Object.assign(() => {}, { error: () => {}, warn: () => {}, trace: () => {} })

function echo (socket: Socket): void {
  socket.on('error', () => {}).on('data', bytes => socket.write(bytes))
}

async function expectEcho (client: Socket): Promise<void> {
  client.write('\0ping')
  let answer = ''
  while (answer.length < 5) {
    answer += String((await once(client, 'data'))[0])
  }
  expect(answer).to.equal('\0ping')
}

/** Resolves when a socket closes, with an error or without. */
async function closeOf (socket: Socket): Promise<void> {
  await unlessAborted(new Promise(resolve => socket.resume().once('close', resolve)), giveUpSignal())
}

describe('a port for Kafka clients', () => {
  const clock = new ManualClock()
  let port: number
  let acceptor: Acceptor | undefined
  const clients: Socket[] = []

  async function start (options: Partial<AcceptorOptions>): Promise<void> {
    port = (await freePorts(1))[0]!
    acceptor = new Acceptor({
      clients: 'Kafka clients',
      listener: { host: '127.0.0.1', port },
      certificate: undefined,
      onConnection: echo,
      clock,
      log,
      ...options
    })
    await acceptor.start()
  }

  function open (to = port): Socket {
    const client = connect(to, '127.0.0.1').on('error', () => {})
    clients.push(client)

    return client
  }

  afterEach(async () => {
    clients.splice(0).forEach(client => client.destroy())
    await acceptor?.stop()
  })

  it('closes connections with TLS if it has no certificate', async () => {
    await start({
      onConnection: () => {
        throw new Error('it was accepted')
      }
    })
    const client = open()
    client.write(HANDSHAKE_BEGUN)
    await closeOf(client)
  })

  it('closes the oldest connection that has sent nothing when there are too many', async () => {
    await start({})
    for (let count = 0; count <= UNOPENED_MAX; count++) {
      await once(open(), 'connect')
    }
    await closeOf(clients[0]!)
    await expectEcho(clients[1]!)
  })

  it('passes on no connection whose address is unknown, because the client has already reset it', async () => {
    const hosts = new Set<string | undefined>()
    await start({
      onConnection: socket => {
        hosts.add(socket.remoteAddress)
        echo(socket)
      }
    })
    // This process is blocked meanwhile, so it only accepts the connection after the reset.
    execFileSync(process.execPath, [
      '-e',
      `const socket = net.connect(${port}, '127.0.0.1'); socket.write('request', () => socket.resetAndDestroy())`
    ])
    await expectEcho(open())

    expect([...hosts]).to.deep.equal(['127.0.0.1'])
  })

  describe('with a certificate (where openssl is installed)', () => {
    let folder: string
    let certificate: CertificateFiles

    async function openTls (to = port): Promise<Socket> {
      const ca = await readFile(certificate.cert)

      return connectTls({ socket: open(to), servername: 'localhost', ca }).on('error', () => {})
    }

    before(async function () {
      folder = await mkdtemp(join(tmpdir(), 'catenary-tls-'))
      needs(this, 'OpenSSL')
      certificate = { cert: join(folder, 'cert.pem'), key: join(folder, 'key.pem') }
      const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost ' +
        '-addext subjectAltName=DNS:localhost'
      await run('openssl', [...request.split(' '), '-keyout', certificate.key, '-out', certificate.cert])
    })
    after(async () => {
      await rm(folder, { recursive: true })
    })

    it('accepts connections with TLS and without', async () => {
      await start({ certificate })
      await expectEcho(open())
      await expectEcho(await openTls())
    })

    it('closes a connection whose handshake takes ten seconds, and no other', async () => {
      await start({ certificate })
      const slow = open()
      await new Promise(resolve => slow.write(HANDSHAKE_BEGUN, resolve))
      const complete = await openTls()
      await expectEcho(complete)

      await Promise.all([closeOf(slow), clock.advance(10_000)])
      await expectEcho(complete)
    })

    it('closes a connection after an invalid TLS record', async () => {
      const accepted = Promise.withResolvers<Socket>()
      await start({
        certificate,
        onConnection: socket => {
          accepted.resolve(socket)
          echo(socket)
        }
      })
      const proxy = await DamagingProxy.start(port)
      try {
        const client = await openTls(proxy.port)
        await expectEcho(client)

        proxy.damageNext()
        client.write('ping')
        await closeOf(await accepted.promise)
      } finally {
        await proxy.stop()
      }
    })
  })
})
