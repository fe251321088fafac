import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect } from 'chai'
import { issuerOfAnother } from '../../src/features/kafka/server/certificate-files.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { certify } from '../features/kafka/credentials.js'
import { encodeRequest } from '../features/kafka/raw-client.js'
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
    const kafkaCertificate = await certify(folder, 'node', '/CN=node', root)
    port = (await freePorts(1))[0]!
    cluster = await LocalCluster.start(1, { kafkaCertificate, kafkaClientCa: clients.cert, kafkaPorts: [port], http: '0' })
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
    const text = await (await fetch(`${cluster!.node(0).http}/metrics`)).text()
    const samples = [...text.matchAll(/^catenary_kafka_certificate_left_seconds\{certificate="(\w+)"\} (\S+)$/gm)]

    expect(samples.map(([, name, seconds]) => [name, Math.round(Number(seconds) / 86_400)]))
      .to.deep.equal([['node', 1], ['client_ca', 1]])
  })

  it('notices a root that is trusted in addition', async () => {
    expect([issuerOfAnother(await pemOf(clients, root)), issuerOfAnother(await pemOf(clients, laptops))])
      .to.deep.equal(['CN=root', undefined])
  })
})
