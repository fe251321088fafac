/**
 * Runs the tests for Dynamic Consistency Boundaries of Python's library `eventsourcing` against three nodes. The
 * adapter in `dcb/recorder.py` writes the options `where` and `ifNone`, and this server passes them to the library
 * unchanged.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { connect } from '../../src/api/connect.js'
import { startTestnet } from '../../src/cli/testnet/testnet.js'
import { pythonPackage, SCRIPTS } from './kafka-logins/programs.js'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Client, RecordData } from '../../src/api/surface.js'

/** A request with `records` is an append, and any other is a read. */
interface RecorderRequest {
  readonly name: string
  readonly records?: RecordData[]
  readonly options: object
}

// Version 10 renames the classes.
const env = { ...process.env, PYTHONPATH: pythonPackage('eventsourcing', '9.5.11') }
const data = await mkdtemp(join(tmpdir(), 'catenary-dcb-'))
const testnet = await startTestnet({ nodes: 3, data })
try {
  await using client = await connect({ peers: testnet.peers })
  await using server = createServer((request, response) => {
    serveRecorder(client, request, response).catch(({ name, message }: Error) => {
      response.end(`${JSON.stringify({ error: name, message })}\n`)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const tests = spawn('python3', [join(SCRIPTS, 'dcb/recorder.py'), String(port)], { env, stdio: 'inherit' })
  const [code] = await once(tests, 'exit') as [number | null]
  process.exitCode = code ?? 1
} finally {
  await testnet.stop()
  await rm(data, { recursive: true })
}

/** Answers with lines of JSON: the result of an append, or the records of a read and then its position. */
async function serveRecorder (client: Client, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { name, records, options } = await json(request) as RecorderRequest
  const stream = await client.createStream(name, { indexedHeaders: ['type', 'tag'] }, { ifExists: 'open' })
  const send = (line: object): boolean => response.write(`${JSON.stringify(line)}\n`)
  response.flushHeaders()
  if (records == null) {
    const read = stream.stream(options)
    response.on('close', () => void read.return())
    for await (const block of read) {
      const headers = block.parts().headers.map(({ name, value }) => [name, new TextDecoder().decode(value)])
      send({ height: block.height, headers, value: block.text() })
    }
    send({ position: read.position })
  } else {
    send(await stream.append(records, options))
  }
  response.end()
}
