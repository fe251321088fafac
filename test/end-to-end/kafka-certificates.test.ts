import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { issuerOfAnother } from '../../src/features/logins/server/certificate-files.js'
import { kafka } from '../../src/features/kafka/feature.js'
import { logins } from '../../src/features/logins/feature.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { certify, loginFiles } from '../features/kafka/credentials.js'
import { encodeRequest, RawClient } from '../features/kafka/raw-client.js'
import { needs } from '../needs.js'
import type { ConnectionOptions } from 'node:tls'
import type { CertificateFiles } from '../../src/node/start/options.js'

describe('a node that trusts an intermediate CA for Kafka clients', () => {
  let folder: string
  let cluster: LocalCluster | undefined
  let port: number
  let root: CertificateFiles
  let clients: CertificateFiles
  let service: CertificateFiles
  let laptops: CertificateFiles
  let laptop: CertificateFiles

  const pemOf = async (...chain: CertificateFiles[]): Promise<string> =>
    (await Promise.all(chain.map(async ({ cert }) => await readFile(cert, 'utf8')))).join('')

  /** Sends a request with a chain of certificates. Returns `answered`, or the code of the client's error. */
  async function ask (chain: [CertificateFiles, ...CertificateFiles[]], options?: ConnectionOptions): Promise<unknown> {
    const own = { cert: await pemOf(...chain), key: await readFile(chain[0].key) }
    const socket = connect({ host: '127.0.0.1', port, ca: await pemOf(root), ...own, ...options })
    socket.once('secureConnect', () => socket.write(encodeRequest('ApiVersions', 0, {})))
    try {
      await Promise.race([once(socket, 'data'), once(socket, 'end')])
      return socket.readableEnded ? 'closed' : 'answered'
    } catch (err) {
      return (err as NodeJS.ErrnoException).code
    } finally {
      socket.on('error', () => {}).destroy()
    }
  }

  before(async function () {
    folder = await mkdtemp(join(tmpdir(), 'catenary-certificates-'))
    needs(this, 'OpenSSL')
    root = await certify(folder, 'root', '/CN=root')
    clients = await certify(folder, 'clients', '/CN=clients', root, true)
    laptops = await certify(folder, 'laptops', '/CN=laptops', root, true)
    service = await certify(folder, 'service', '/CN=billing', clients)
    laptop = await certify(folder, 'laptop', '/CN=billing', laptops)
    const tlsCertificate = await certify(folder, 'node', '/CN=node', root)
    port = (await freePorts(1))[0]!
    cluster = await LocalCluster.start(1, {
      tlsCertificate,
      tlsClientCa: clients.cert,
      kafkaPorts: [port],
      metrics: '0'
    })
  })
  after(async () => {
    await cluster?.stop()
    await rm(folder, { recursive: true })
  })

  it('accepts the certificates of that CA, however much of their chain a client sends', async () => {
    expect([await ask([service]), await ask([service, clients]), await ask([service, clients, root])])
      .to.deep.equal(['answered', 'answered', 'answered'])
  })

  const PROTOCOLS: Record<string, ConnectionOptions> = {
    'TLS 1.2': { maxVersion: 'TLSv1.2' },
    'TLS 1.3 with AES-128': { ciphers: 'TLS_AES_128_GCM_SHA256' },
    'TLS 1.3 with AES-256': { ciphers: 'TLS_AES_256_GCM_SHA384' },
    'TLS 1.3 with ChaCha20': { ciphers: 'TLS_CHACHA20_POLY1305_SHA256' }
  }
  for (const [name, options] of Object.entries(PROTOCOLS)) {
    it(`refuses the certificates of a sibling CA with an alert, in ${name}`, async () => {
      expect(await ask([laptop, laptops, root], options)).to.equal('ERR_SSL_TLSV1_ALERT_UNKNOWN_CA')
    })
  }

  it('refuses a certificate that names no user with another alert', async () => {
    expect(await ask([await certify(folder, 'empty', '/', clients)])).to.match(/ALERT_BAD_CERTIFICATE$/)
  })

  it('reports when its certificate and that CA expire', async () => {
    const text = await (await fetch(`${cluster!.node(0).metrics}/metrics`)).text()
    const samples = [...text.matchAll(/^catenary_kafka_certificate_left_seconds\{certificate="(\w+)"\} (\S+)$/gm)]

    expect(samples.map(([, name, seconds]) => [name, Math.round(Number(seconds) / 86_400)]))
      .to.deep.equal([['node', 1], ['client_ca', 1]])
  })

  it('notices a root that is trusted in addition', async () => {
    expect([issuerOfAnother(await pemOf(clients, root)), issuerOfAnother(await pemOf(clients, laptops))])
      .to.deep.equal(['CN=root', undefined])
  })
})

describe('a node that allows Kafka clients only one mechanism over TLS', () => {
  it('refuses other mechanisms, and connections without TLS', async function () {
    needs(this, 'OpenSSL')
    const folder = await mkdtemp(join(tmpdir(), 'catenary-mechanisms-'))
    const { ca, options } = await loginFiles(folder)
    const kafkaPorts = await freePorts(1)
    const port = kafkaPorts[0]!
    const only = { kafkaMechanisms: ['SCRAM-SHA-512'], kafkaRequireTls: true } as const
    const cluster = await LocalCluster.start(1, { ...options, ...only, kafkaPorts })
    try {
      const secure = new RawClient(connect({ host: '127.0.0.1', port, ca: await readFile(ca.cert) }))
      expect(await secure.ask('SaslHandshake', 1, { mechanism: 'PLAIN' }))
        .to.deep.equal({ errorCode: 33, mechanisms: ['SCRAM-SHA-512'] })
      const plain = await RawClient.connect(port)
      expect((await failureOf(plain.ask('ApiVersions', 0, {}))).message).to.contain('closed')
    } finally {
      await cluster.stop()
      await rm(folder, { recursive: true })
    }
  })

  it("doesn't start without the options that its choice needs", () => {
    const choices = [
      { kafkaRequireTls: true },
      { kafkaMechanisms: ['SCRAM-SHA-256'] },
      { kafkaMechanisms: ['OAUTHBEARER'] }
    ] as const
    for (const choice of choices) {
      expect(() => kafka({ kafka: ['9092'], ...choice }, undefined, logins({ tlsClientName: 'cn', ...choice }))).to
        .throw(InvalidArgumentError)
    }
  })
})
