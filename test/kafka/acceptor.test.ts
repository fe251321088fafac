import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { unlessAborted } from '../../src/base/abort.js'
import { freePorts } from '../../src/node/free-ports.js'
import { Acceptor } from '../../src/kafka/acceptor.js'
import { DamagingProxy } from '../damaging-proxy.js'
import { ManualClock } from '../manual-clock.js'
import { giveUpSignal } from '../patience.js'
import type { Socket } from 'node:net'

const run = promisify(execFile)
const log = Object.assign(() => {}, { error: () => {}, trace: () => {} })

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
  let folder: string
  let port: number
  let hasCertificate: boolean
  const clock = new ManualClock()
  const certificate = (): { readonly cert: string, readonly key: string } => ({
    cert: join(folder, 'cert.pem'),
    key: join(folder, 'key.pem')
  })

  async function start (
    withTls: boolean,
    onConnection: (socket: Socket, isPrivate: boolean) => void
  ): Promise<Acceptor> {
    const listener = { host: '127.0.0.1', port, advertised: `127.0.0.1:${port}` }
    const acceptor = new Acceptor({
      listener,
      certificate: withTls ? certificate() : undefined,
      onConnection,
      mayConnect: () => true,
      clock,
      log
    })
    await acceptor.start()

    return acceptor
  }

  async function secure (socket: Socket): Promise<Socket> {
    return connectTls({ socket, servername: 'localhost', ca: await readFile(certificate().cert) })
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-tls-'))
    port = (await freePorts(1))[0]!
    const { cert, key } = certificate()
    hasCertificate = await run('openssl', [
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:prime256v1',
      '-nodes',
      '-subj',
      '/CN=localhost',
      '-addext',
      'subjectAltName=DNS:localhost',
      '-keyout',
      key,
      '-out',
      cert
    ]).then(() => true, () => false)
  })
  after(async () => {
    await rm(folder, { recursive: true })
  })

  it('accepts connections with TLS and without (where openssl is installed)', async function () {
    if (!hasCertificate) {
      this.skip()
    }
    const acceptor = await start(true, echo)
    try {
      for (const client of [connect(port, '127.0.0.1'), await secure(connect(port, '127.0.0.1'))]) {
        await expectEcho(client)
        client.destroy()
      }
    } finally {
      await acceptor.stop()
    }
  })

  it('closes a connection whose handshake takes ten seconds, and no other (where openssl is installed)', async function () {
    if (!hasCertificate) {
      this.skip()
    }
    const acceptor = await start(true, echo)
    try {
      const slow = connect(port, '127.0.0.1').on('error', () => {})
      await new Promise(resolve => slow.write(Buffer.of(22, 3, 1), resolve))
      const complete = await secure(connect(port, '127.0.0.1'))
      await expectEcho(complete)

      await Promise.all([closeOf(slow), clock.advance(10_000)])
      await expectEcho(complete)
      complete.destroy()
    } finally {
      await acceptor.stop()
    }
  })

  it('closes a connection after an invalid TLS record (where openssl is installed)', async function () {
    if (!hasCertificate) {
      this.skip()
    }
    const accepted = Promise.withResolvers<Socket>()
    const acceptor = await start(true, socket => {
      accepted.resolve(socket)
      echo(socket)
    })
    const proxy = await DamagingProxy.start(port)
    try {
      const client = await secure(connect(proxy.port, '127.0.0.1'))
      await expectEcho(client)

      proxy.damageNext()
      client.on('error', () => {}).write('ping')
      await closeOf(await accepted.promise)
      client.destroy()
    } finally {
      await proxy.stop()
      await acceptor.stop()
    }
  })

  it('closes connections with TLS if it has no certificate', async () => {
    const acceptor = await start(false, () => {
      throw new Error('it was accepted')
    })
    try {
      const client = connect(port, '127.0.0.1')
      client.on('error', () => {})
      client.write(Buffer.of(22, 3, 1))
      await once(client.resume(), 'close')
    } finally {
      await acceptor.stop()
    }
  })
})
