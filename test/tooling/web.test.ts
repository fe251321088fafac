/** `catenary/chain` where there is no Node.js: what a bundler makes of it, and its types. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createContext, runInContext } from 'node:vm'
import { expect } from 'chai'
import { build } from 'esbuild'
import { createMarker } from '../../src/features/archive/store/layout.js'
import { encodeProof } from '../../src/chain/index.js'
import * as native from '../../src/chain/platform/native.js'
import * as sha256 from '../../src/chain/platform/sha256.js'
import * as webNative from '../../src/chain/platform/web-native.js'
import * as webSha256 from '../../src/chain/platform/web-sha256.js'
import { MemoryStore } from '../features/archive/memory-store.js'
import { upload } from '../features/archive/objects.js'
import { SignedStream } from '../chain/signed-stream.js'
import { compile } from '../compiler.js'
import { lacks } from '../needs.js'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const BROWSERS = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']

/** Verifies a proof, and one with a wrong signature. Gives the result to `tell`, as text. */
const program = (file: string, forged: string): string => `
  import { verifyProofFile, verifyWithWebCrypto } from 'catenary/chain'
  import { overLibp2p } from 'catenary/client'

  const strangers = { peerId: { publicKey: undefined, toString: () => 'somebody' } }
  const refused = call => { try { call() } catch (err) { return err.name } }
  const verify = async text => await verifyProofFile(new TextEncoder().encode(text), verifyWithWebCrypto)
  const outcome = async () => {
    const { stream, records } = await verify(${JSON.stringify(file)})
    const refusal = await verify(${JSON.stringify(forged)}).catch(err => err.message)
    return { stream, texts: records.map(({ data }) => new TextDecoder().decode(data)), refusal, client: refused(() => overLibp2p(strangers, {})), node: typeof process + typeof Buffer }
  }
  outcome().catch(err => ({ failed: String(err) })).then(result => { tell(JSON.stringify(result)) })
`

async function inBareRealm (script: string): Promise<string> {
  return await new Promise(resolve => {
    runInContext(
      script,
      createContext({
        crypto: globalThis.crypto,
        performance,
        DOMException,
        EventTarget,
        TextEncoder,
        TextDecoder,
        tell: resolve
      })
    )
  })
}

function findBrowser (): string | undefined {
  return (process.env.PATH ?? '').split(delimiter).flatMap(folder => BROWSERS.map(name => join(folder, name))).find(
    existsSync
  )
}

async function bundled (contents: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: ROOT },
    bundle: true,
    platform: 'browser',
    format: 'iife',
    write: false,
    logLevel: 'silent'
  })

  return outputFiles[0]!.text
}

/** Answers like the public bucket `logs`. */
function serveBucket ({ objects }: MemoryStore, request: IncomingMessage, response: ServerResponse): void {
  const { pathname, searchParams } = new URL(request.url!, 'http://127.0.0.1')
  const prefix = searchParams.get('prefix')
  const data = objects.get(pathname.slice('/logs/'.length))?.data
  const [, from, to] = /(\d+)-(\d+)/.exec(request.headers.range ?? '') ?? []
  if (prefix != null) {
    const listed = [...objects].filter(([key]) => key.startsWith(prefix)).map(([key, { data }]) =>
      `<Contents><Key>${key}</Key><Size>${data.length}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>`
    )
    response.end(`<ListBucketResult>${listed.join('')}</ListBucketResult>`)
  } else if (from == null) {
    response.end(data)
  } else {
    response.writeHead(206, { 'content-range': `bytes ${from}-${to!}/${data!.length}` }).end(
      data!.subarray(Number(from), Number(to) + 1)
    )
  }
}

async function inBrowser (browser: string, script: string, bucket?: MemoryStore): Promise<string> {
  const profile = await mkdtemp(join(tmpdir(), 'catenary-browser-'))
  const page =
    `<!doctype html><meta charset="utf-8"><script>const tell = text => { fetch('/told', { method: 'POST', body: text }) }</script><script src="/script.js"></script>`
  const told = Promise.withResolvers<string>()
  const server = createServer((request, response) => {
    if (request.method === 'POST') {
      const chunks: Buffer[] = []
      request.on('data', (chunk: Buffer) => {
        chunks.push(chunk)
      }).on('end', () => {
        response.end()
        told.resolve(Buffer.concat(chunks).toString())
      })
    } else if (bucket != null && request.url!.startsWith('/logs')) {
      serveBucket(bucket, request, response)
    } else {
      const isScript = request.url === '/script.js'
      response.setHeader('content-type', isScript ? 'text/javascript; charset=utf-8' : 'text/html').end(
        isScript ? script : page
      )
    }
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')

  const child = spawn(browser, [
    '--headless=new',
    '--disable-gpu',
    '--disable-dev-shm-usage',
    '--no-first-run',
    '--no-proxy-server',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1',
    `--user-data-dir=${profile}`,
    // it refuses to be root's with a sandbox
    ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  ], { stdio: ['ignore', 'ignore', 'pipe'] })
  let said = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said += text
  })
  const ended = once(child, 'close').then(([status]) => {
    told.reject(new Error(`${browser} ended with ${status}: ${said}`))
  })

  try {
    return await told.promise
  } finally {
    child.kill()
    await ended
    server.closeAllConnections()
    server.close()
    await rm(profile, { recursive: true, maxRetries: 10 })
  }
}

describe('the library without Node.js', () => {
  it('verifies a proof and makes a client, bundled, in a realm that has WebCrypto and little else, and in Chromium where there is one', async () => {
    const stream = new SignedStream()
    stream.append(['zero'])
    await stream.seal([2, 3, 4])
    stream.append(['one', 'zwei ü', 'three'])
    const proof = await stream.proof(2, 5)
    const [first, second] = proof.receipt.signatures
    const forged = {
      ...proof,
      receipt: { ...proof.receipt, signatures: [first!, { ...second!, signature: first!.signature }] }
    }

    const script = await bundled(
      program(Buffer.from(encodeProof(proof)).toString(), Buffer.from(encodeProof(forged)).toString())
    )
    const browser = findBrowser()
    const results = [await inBareRealm(script), ...(browser == null ? [] : [await inBrowser(browser, script)])]

    for (const result of results) {
      expect(JSON.parse(result)).to.deep.equal({
        stream: stream.stream,
        texts: ['one', 'zwei ü', 'three'],
        refusal: `Invalid certificate: the signature of ${second!.peerId} is wrong`,
        client: 'InvalidArgumentError',
        node: 'undefinedundefined'
      })
    }
  })

  it('reads, proves and verifies a public archive in Chromium (where that is installed)', async function () {
    const browser = findBrowser() ?? lacks(this, 'Chromium')
    const stream = new SignedStream()
    const bucket = new MemoryStore()
    await createMarker(bucket, { format: 'archive', cluster: stream.stream })
    for (const number of [0, 1]) {
      stream.append(Array.from({ length: 40 }, (_, index) => `${number}.${index}`))
      await stream.seal([0, 1, 2])
      await upload(bucket, stream, number)
    }
    const script = await bundled(`
      import { openArchive } from 'catenary/archive'

      const outcome = async () => {
        const stream = await (await openArchive(location.origin + '/logs')).openStream('${stream.stream}')
        const records = []
        for await (const record of stream.stream({ from: 39, limit: 2 })) records.push(record)
        return { texts: records.map(record => record.text()), proven: (await stream.prove(records[1].token)).from, to: (await stream.verify()).to }
      }
      outcome().catch(err => ({ failed: String(err) })).then(result => { tell(JSON.stringify(result)) })
    `)

    expect(JSON.parse(await inBrowser(browser, script, bucket))).to.deep.equal({
      texts: ['0.39', '1.0'],
      proven: 41,
      to: 82
    })
  })

  it('has the same bytes and hashes as with it', () => {
    const pairs: ReadonlyArray<readonly [typeof native & typeof sha256, string]> = [
      [{ ...native, ...sha256 }, 'Node.js'],
      [{ ...webNative, ...webSha256 }, 'the web']
    ]
    const bytes = Uint8Array.from({ length: 300 }, (_, at) => at)
    const [expected, found] = pairs.map(([platform]) => {
      const hashes = platform.quickBytes(new Uint8Array(2 * platform.HASH_BYTES))
      hashes.set(platform.sha256(bytes))
      platform.sha256Into(bytes, hashes, platform.HASH_BYTES)
      const hex = platform.toHex(hashes)
      const text = '\ufeffä€😀'

      return {
        names: Object.keys(platform).sort(),
        hex,
        isSame: [
          platform.bytesEqual(bytes, Uint8Array.from(bytes)),
          platform.bytesEqual(bytes, hashes),
          platform.bytesEqual(hashes, platform.fromHex(hex))
        ],
        base64: [1, 2, 3].map(length => platform.toBase64(bytes.subarray(250, 250 + length))),
        read: ['', '+/8=', 'AAAA'].map(text => [...platform.fromBase64(text)]),
        refused: ['=', 'A', 'AB==', 'AA', 'A A=', 'ä'].map(text =>
          platform.toBase64(platform.fromBase64(text)) === text
        ),
        joined: [...platform.concat([bytes.subarray(0, 2), new Uint8Array(0), bytes.subarray(9, 10)])],
        allocated: platform.allocate(70).length,
        text: [platform.toText(platform.fromText(text)) === text, platform.toText(Uint8Array.of(0x61, 0xff, 0x62)), [
          ...platform.fromText('\ud800')
        ]]
      }
    })

    expect(found).to.deep.equal(expected)
    expect(expected?.isSame).to.deep.equal([true, false, true])
    expect(expected?.refused).to.deep.equal([false, false, false, false, false, false])
  })

  it('has types that need none of Node.js, and so has the client', async () => {
    const file = join(ROOT, 'dist/web-program.ts')
    await writeFile(
      file,
      `
      import { verifyProofFile, verifyWithWebCrypto, decodeRecord } from 'catenary/chain'
      import { Client, overLibp2p } from 'catenary/client'
      export { openArchive } from 'catenary/archive'

      export const text = async (file: Uint8Array): Promise<string[]> =>
        (await verifyProofFile(file, verifyWithWebCrypto)).records.map(({ data }) => new TextDecoder().decode(data))
      export const client = (...own: Parameters<typeof overLibp2p>): Client => new Client(overLibp2p(...own), { peers: [] })
      export const value: Uint8Array = decodeRecord(new Uint8Array(3)).value!
      // @ts-expect-error there is no Buffer here
      export const buffer: Buffer = value
    `
    )
    const said = await compile(
      file,
      '--noEmit',
      '--lib',
      'es2022,dom',
      '--types',
      '',
      '--module',
      'esnext',
      '--moduleResolution',
      'bundler',
      '--skipLibCheck',
      'false',
      '--pretty',
      'false'
    )
    await rm(file)

    // what other packages say of theirs is theirs
    const problems = said.split('\n').filter(line => /^\S/.test(line) && !line.includes('node_modules/'))
    expect(problems).to.deep.equal([])
  })
})
