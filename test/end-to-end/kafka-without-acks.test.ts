/** A Kafka producer with `acks=0` gets no responses, and closes its connection right after its last request. */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { expect } from 'chai'
import { ANONYMOUS } from '../../src/access/users.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { certify } from '../features/kafka/credentials.js'
import { batchOf, encodeRequest, RawClient } from '../features/kafka/raw-client.js'
import { needs } from '../needs.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Socket } from 'node:net'
import type { Client, Stream } from '../../src/api/surface.js'
import type { LocalOptions } from '../cluster/local-cluster.js'

const TOPIC = 'metrics'
const VALUES = Array.from({ length: 1_000 }, (_, index) => `${index}`.padEnd(200, '.'))

describe('the records of a Kafka producer with acks=0', () => {
  let folder: string
  let cluster: LocalCluster | undefined
  let operator: Client
  let stream: Stream
  let port: number

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-acks-'))
  })
  afterEach(async () => {
    await cluster?.stop()
    cluster = undefined
  })
  after(async () => {
    await rm(folder, { recursive: true })
  })

  async function start (recordsPerSecond?: number, options: LocalOptions = {}): Promise<void> {
    ;[port] = await freePorts(1) as [number]
    cluster = await LocalCluster.start(1, { closed: true, kafkaPorts: [port], ...options })
    operator = await cluster.operator()
    stream = await operator.createStream(TOPIC, { content: 'records' })
    const quota = recordsPerSecond == null ? undefined : { recordsPerSecond }
    await operator.access.grant(onlyGiven({ subject: ANONYMOUS, rights: ['append'], streams: TOPIC, quota }))
    await stream.append({ value: 'first' })
  }

  /** Sends one request for each value, and closes. Resolves when the system has all bytes. */
  async function send (socket: Socket): Promise<void> {
    await new RawClient(socket).ask('ApiVersions', 0, {})
    const requests = VALUES.map(value => {
      const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: [batchOf([value])] }] }]
      return encodeRequest('Produce', 7, { acks: 0, timeoutMs: 30_000, topicData })
    })
    socket.end(Buffer.concat(requests))
    await once(socket, 'finish')
  }

  async function written (): Promise<string[]> {
    await stream.append({ value: 'last' })
    const values = []
    for await (const block of stream.stream()) {
      values.push(block.text())
    }

    return values.slice(1, -1)
  }

  it('are all written', async () => {
    await start()
    const socket = connect(port, '127.0.0.1')
    await Promise.all([send(socket), once(socket, 'close')])

    expect(await written()).to.deep.equal(VALUES)
  })

  it('are all written with TLS, and although several connections share a quota', async function () {
    needs(this, 'OpenSSL')
    await start(1_500, { tlsCertificate: await certify(folder, 'node', '/CN=node') })
    const sockets = [0, 1, 2].map(() => connectTls({ host: '127.0.0.1', port, rejectUnauthorized: false }))
    await Promise.all(sockets.flatMap(socket => [send(socket), once(socket, 'close')]))

    expect((await written()).sort()).to.deep.equal([...VALUES, ...VALUES, ...VALUES].sort())
  })

  it('are all written if one request exceeds a quota by more than a request may', async () => {
    await start(20_000)
    const records = [batchOf(Array<string>(15_000).fill(''))]
    const topicData = [{ name: TOPIC, partitionData: Array(7).fill({ index: 0, records }) }]
    const socket = connect(port, '127.0.0.1').resume()
    socket.end(encodeRequest('Produce', 7, { acks: 0, timeoutMs: 30_000, topicData }))
    await once(socket, 'close')

    expect((await stream.append({ value: 'last' })).height).to.equal(1 + 7 * 15_000)
  })

  it('are all written if the node stops while they wait for a quota', async () => {
    await start(1)
    await send(connect(port, '127.0.0.1'))
    await cluster!.stopNode(0)
    await cluster!.startNode(0)

    expect(await written()).to.deep.equal(VALUES)
  })
})
