/** Requests and stored records whose parts would fill a small heap if a node built an object for each of them. */
import { connect } from 'node:net'
import { expect } from 'chai'
import { asStored } from '../../src/client/write/record-input.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import { envelopesIn, HttpClient, succeeded } from '../features/http-api/http-client.js'
import type { Client } from '../../src/api/surface.js'

const TEXT = { 'content-type': 'text/plain' }
const MILLIONS = 4_000_000

function nested (depth: number): string {
  return `{"a":${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}}`
}

function listOf (element: string, count: number): string {
  return `[${`${element},`.repeat(count - 1)}${element}]`
}

function withHeaders (count: number): string {
  return `{"json":1,"headers":${listOf('["h",""]', count)}}`
}

describe('a node with a heap of 128 MiB', () => {
  let cluster: ProcessCluster
  let client: Client
  let http: HttpClient

  before(async () => {
    const [port] = await freePorts(1) as [number]
    cluster = await ProcessCluster.start(1, { heapMiB: 128, settings: ['--http-api', `${port}`] })
    client = await cluster.connect()
    http = new HttpClient(async () => connect(port, '127.0.0.1'))
  })
  after(async () => {
    await cluster.stop()
  })

  it('refuses records with too many headers, levels or parts of a field', async () => {
    succeeded(await http.put('stream/refused'))
    const wide = listOf('{}', 2_700_000)
    const requests = [
      ['stream', nested(10_001), 'nested 10001 levels deep'],
      ['stream', nested(MILLIONS), 'the limit is 10000'],
      ['records', `{"json":${nested(10_001)}}`, 'nested 10001 levels deep'],
      ['records', withHeaders(1_001), 'more than 1000 headers'],
      ['records', withHeaders(900_000), 'more than 1000 headers'],
      ['records', `{"json":1,"key":${wide}}`, 'in place of text'],
      ['records', `{"json":1,"headers":{"a":${wide}}}`, 'in place of text']
    ] as const
    for (const [route, body, reason] of requests) {
      const { status, text } = await http.post(`${route}/refused`, body)
      expect(status, reason).to.equal(400)
      expect(text).to.include(reason)
    }

    expect((await http.get('stream/refused')).text).to.equal('[]')
  })

  it('accepts and returns records at these limits, and a value with millions of parts', async () => {
    const wide = `{"a":${listOf('{}', 2_700_000)}}`
    succeeded(await http.put('stream/accepted', nested(10_000)))
    succeeded(await http.post('records/accepted', `{"json":${nested(10_000)}}`))
    succeeded(await http.post('records/accepted', withHeaders(1_000)))
    succeeded(await http.post('stream/accepted', wide))
    const { text } = await http.get('stream/accepted')

    expect(text === `[${nested(10_000)},${nested(10_000)},1,${wide}]`).to.equal(true)
    expect(envelopesIn(await http.get('records/accepted?from=2&limit=1'))[0]!.headers).to.have.length(1_000)
  })

  it('returns the records beyond these limits that the library has written', async () => {
    succeeded(await http.put('stream/stored'))
    const stream = await client.openStream('stored')
    // This record has no key, 2^21 headers with neither a name nor a value, and the value 1.
    const count = 2 ** 21
    const start = Buffer.of(0, 0, 0x80, 0x80, 0x80, 1)
    await stream.append(asStored(Buffer.concat([start, Buffer.alloc(2 * count), Buffer.from('1')])))
    await stream.append(nested(MILLIONS))
    const values = await http.get('stream/stored')
    const { text } = await http.get('records/stored')

    expect(values.text === `[1,${nested(MILLIONS)}]`).to.equal(true)
    expect(text.includes(`"headers":${listOf('["",null]', count)},"json":1}`)).to.equal(true)
    expect(text.endsWith(`"json":${nested(MILLIONS)}}]`)).to.equal(true)
  })

  it('sends a text with millions of lines as an event', async () => {
    succeeded(await http.put('stream/texts/lines', '\n'.repeat(2 * MILLIONS), { ...TEXT, 'stream-closed': 'true' }))
    const { text } = await http.get('stream/texts/lines?offset=-1&live=sse')

    expect(text.startsWith(`event: data\n${'data:\n'.repeat(2 * MILLIONS + 1)}id:`)).to.equal(true)
  })
})
