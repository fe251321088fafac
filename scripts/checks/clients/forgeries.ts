/** Puts a lying proxy before one node, and tries each forgery on each reader. */
import { deepStrictEqual, match, ok, strictEqual } from 'node:assert'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { decodeProof, encodeProof, fromText } from '../../../src/chain/index.js'
import { LENGTH_ERASED, LENGTH_LEFT_OUT } from '../../../src/chain/frames/frame-layout.js'
import { firstAndRest, stripped } from '../../../test/chain/forged-proofs.js'
import { proofsIn } from '../../../test/cluster/auditor.js'
import { trueLinesOf } from './reader-program.js'
import type { AddressInfo } from 'node:net'
import type { Proof } from '../../../src/chain/index.js'
import type { ProcessCluster } from '../../../test/cluster/process-cluster.js'
import type { ReaderArguments, ReaderOutput, ReaderProgram } from './reader-program.js'

/** They fill more than two segments. */
const RECORDS = 24
const SETTINGS = { segmentBytes: 64 * 1024, partitions: 2 } as const

interface Lie {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Iterable<Uint8Array>
  /** keeps the response open after its body */
  readonly isEndless?: true
}

interface Forgery {
  /** Returns the response to every request, given the true proofs of the whole partition. */
  readonly lie: (proofs: readonly Proof[]) => Lie
  /** the error of a reader that has no other node. A mere claim has none, because such a reader has to believe it */
  readonly error?: RegExp
}

const sending = (proofs: readonly Proof[]): Lie => ({ body: proofs.map(encodeProof) })
const withSecond = (change: (proof: Proof) => Proof) => (proofs: readonly Proof[]): Lie =>
  sending(proofs.with(1, change(proofs[1]!)))
/** Changes the first two records of the second proof. */
const withRecords = (change: (first: Buffer, second: Buffer) => Buffer[]) =>
  withSecond(proof => {
    const [first, others] = firstAndRest(proof.blocksBytes)
    const [second, rest] = firstAndRest(others)
    const records = change(first, second)
    return { ...proof, to: proof.to + records.length - 2, blocksBytes: Buffer.concat([...records, rest]) }
  })
const changed = (block: Buffer): Buffer => Buffer.concat([block.subarray(0, -1), fromText('!')])

function* forever (chunk: Uint8Array): Generator<Uint8Array> {
  while (true) {
    yield chunk
  }
}

function forgeriesOf (ofOtherStream: Proof[], ofOtherPartition: Proof[]): Record<string, Forgery> {
  const WRONG_CHAIN = /its (range|path) is wrong|don't end with the receipt's hash/
  const gone = fromText('{"title":"TrimmedError","detail":"The records were trimmed"}')

  return {
    'a dropped record': { lie: withRecords(first => [first]), error: WRONG_CHAIN },
    'a changed record': { lie: withRecords((first, second) => [first, changed(second)]), error: WRONG_CHAIN },
    'reordered records': { lie: withRecords((first, second) => [second, first]), error: WRONG_CHAIN },
    'an invented record': { lie: withRecords((first, second) => [first, changed(first), second]), error: WRONG_CHAIN },
    'a dropped proof': { lie: proofs => sending(proofs.toSpliced(1, 1)), error: /it goes on at height/ },
    'repeated old proofs': { lie: ([first]) => ({ body: forever(encodeProof(first!)) }), error: /goes on at height 0/ },
    'another stream': { lie: () => sending(ofOtherStream), error: /it is of another stream/ },
    'another partition': { lie: () => sending(ofOtherPartition), error: /it is of another partition/ },
    'a false "left out"': {
      lie: withSecond(proof => stripped(proof, LENGTH_LEFT_OUT)),
      error: /leaves out the record/
    },
    'a cut-off body': { lie: ([first]) => ({ body: [encodeProof(first!).subarray(0, -9)] }), error: /is cut off/ },
    'an endless body': { lie: () => ({ body: forever(Buffer.alloc(65_536, ' ')) }), error: /has no end/ },
    'a body that stalls': { lie: () => ({ body: [fromText('{')], isEndless: true }), error: /answered in time/ },
    'an endless error': { lie: () => ({ status: 403, body: forever(gone) }), error: /status 403/ },
    'a false mark "erased"': { lie: withSecond(proof => stripped(proof, LENGTH_ERASED)) },
    'a false 410': { lie: () => ({ status: 410, body: [gone] }) },
    'a later start': { lie: proofs => sending(proofs.slice(1)) },
    'an early end': { lie: proofs => sending(proofs.slice(0, 1)) },
    'a false "closed"': { lie: () => ({ status: 204, headers: { 'stream-closed': 'true' } }) }
  }
}

/** Runs a reader whose first URL lies. */
async function readWith (lie: () => Lie, reader: ReaderProgram, given: ReaderArguments): Promise<ReaderOutput> {
  let lies = 0
  const proxy = createServer((_, response) => {
    const { status = 200, headers, body = [], isEndless } = lie()
    lies++
    response.writeHead(status, headers)
    // A reader closes the connection as soon as it has noticed the lie.
    pipeline(Readable.from(body), response, { end: isEndless == null }).catch(() => response.destroy())
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  try {
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    const output = await reader.read({ ...given, urls: [url, ...given.urls] })
    ok(lies > 0, `${reader.language} hasn't asked the proxy: ${output.errors}`)
    return output
  } finally {
    proxy.close()
    proxy.closeAllConnections()
  }
}

export async function tryForgeries (
  cluster: ProcessCluster,
  readers: readonly ReaderProgram[],
  passed: (step: string) => void
): Promise<void> {
  const [proxied, ...honest] = cluster.httpServers as [string, ...string[]]
  const client = await cluster.operator()
  const [whole, other] = [await client.createStream('lied', SETTINGS), await client.createStream('other', SETTINGS)]
  for (const partition of [...whole.partitions, other.partitions[1]!]) {
    for (let number = 0; number < RECORDS; number++) {
      await partition.append({ value: `event ${number}`.padEnd(6_000, '.') })
    }
  }
  const proofsOf = async (name: string): Promise<Proof[]> => {
    const response = await fetch(`${proxied}/v1/proofs/${encodeURIComponent(name)}`)
    return proofsIn(await response.text()).map(text => decodeProof(fromText(text)))
  }
  const proofs = await proofsOf('lied/1')
  const forgeries = forgeriesOf(await proofsOf('other/1'), await proofsOf('lied/0'))
  const truth = await trueLinesOf(whole.partitions[1]!)
  const stream = { name: 'lied/1', id: whole.id }
  strictEqual(truth.length, RECORDS)

  for (const [name, { lie, error }] of Object.entries(forgeries)) {
    await Promise.all(readers.map(async reader => {
      const what = `${reader.language} and ${name}`
      const timeoutSeconds = name === 'a body that stalls' ? 1 : 30
      const helped = await readWith(() => lie(proofs), reader, { stream, urls: honest, timeoutSeconds })
      strictEqual(helped.code, 0, `${what}: ${helped.errors}`)
      deepStrictEqual(helped.lines, truth, what)
      if (error != null) {
        const alone = await readWith(() => lie(proofs), reader, { stream, urls: [], timeoutSeconds, retrySeconds: 0.1 })
        match(`${alone.code} ${alone.errors}`, new RegExp(`^1 [^]*(${error.source})`))
        deepStrictEqual(alone.lines, truth.slice(0, alone.lines.length), what)
      }
    }))
    passed(`both readers withstand ${name}`)
  }
}
