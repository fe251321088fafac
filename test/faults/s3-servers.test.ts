/** The S3 store against real servers. */
import { execFile } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { createMarker } from '../../src/features/archive/store/layout.js'
import { openStore } from '../../src/features/archive/store/open-store.js'
import { writeSealPages } from '../../src/features/archive/store/seal-pages.js'
import { systemClock } from '../../src/base/clock.js'
import { ArchiveUnavailableError, RecordNotFoundError, InvalidArgumentError } from '../../src/base/errors.js'
import { fromText, toText, verifyProof } from '../../src/chain/index.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { expectFailure } from '../features/archive/expect-failure.js'
import { upload } from '../features/archive/objects.js'
import { S3Server, startOrSkip } from '../features/archive/s3-server.js'
import { bodyOf, keysIn, listed, rejectionOf, storeContract } from '../features/archive/store-contract.js'
import { verifySignature } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { collect } from '../client/support.js'
import {} from '../needs.js'
import { needs } from '../needs.js'
import type { AddressInfo, Server } from 'node:net'
import type { S3ServerKind } from '../features/archive/s3-server.js'

const CATENARY = join(import.meta.dirname, '../../src/bin/catenary.js')
/** the blocks of each segment */
const TEXTS = [['a', 'b'], ['c', 'd'], ['e', 'f']]

const run = promisify(execFile)

/** Writes an archive of one stream, whose last seal is only in its object. */
async function archiveIn (server: S3Server, prefix: string): Promise<SignedStream> {
  const store = server.open(`${S3Server.BUCKET}/${prefix}`)
  const signed = new SignedStream()
  await createMarker(store, { format: 'archive', cluster: signed.stream })
  for (const [number, texts] of TEXTS.entries()) {
    signed.append(texts)
    await signed.seal([0, 1, 2])
    await upload(store, signed, number)
  }
  const seals = signed.seals.slice(0, -1)
  await writeSealPages(store, { stream: signed.stream, before: seals.length, seals: () => seals, clock: systemClock })

  return signed
}

function describeServer (kind: S3ServerKind, more: (server: () => S3Server) => void): void {
  describe(`a bucket of ${kind}`, () => {
    let server: S3Server
    before(async function () {
      server = await startOrSkip(this, kind)
    })
    after(async () => {
      await server?.close()
    })

    describe('as an object store', () => {
      storeContract(name => server.open(`${S3Server.BUCKET}/${name}`), 1_010)
    })

    it('rejects data that has another MD5', async () => {
      const store = server.open(`${S3Server.BUCKET}/md5`)
      const err = await rejectionOf(store.put('a', { ...bodyOf(randomBytes(1_000)), md5: new Uint8Array(16) }))

      expect(err).to.be.instanceOf(ArchiveUnavailableError).with.property('message').that.contains('status 400')
    })

    it('reports a wrong key without repeating it, and never as a missing object', async () => {
      const env = { ...server.env, AWS_SECRET_ACCESS_KEY: 'wrong-secret' }
      const store = openStore(`s3://${S3Server.BUCKET}`, { env })

      for (const call of [() => store.get('a'), () => listed(store), () => store.put('a', fromText('a'))]) {
        const err = await rejectionOf(call())
        expect(err).to.be.instanceOf(ArchiveUnavailableError)
        expect(err.message).to.match(/status 403 \(SignatureDoesNotMatch\)\. Check AWS_ACCESS_KEY_ID/)
          .and.not.match(/wrong-secret|test-access-key|[0-9a-f]{64}/)
      }
    })

    it('reports a bucket that does not exist', async () => {
      const err = await rejectionOf(listed(server.open('mistyped/prod')))

      expect(err).to.be.instanceOf(ArchiveUnavailableError).with.property('message').that.contains('NoSuchBucket')
    })

    it('has an archive that is read, proven and verified without a cluster', async () => {
      const signed = await archiveIn(server, 'archive')
      const archive = await openArchive(`s3://${S3Server.BUCKET}/archive`, { env: server.env })
      try {
        expect((await archive.listStreams()).map(({ stream }) => stream)).to.deep.equal([signed.stream])
        const stream = await archive.openStream(signed.stream)
        const blocks = await collect(stream.stream())
        const { token } = blocks[3]!

        expect(blocks.map(block => block.text())).to.deep.equal(TEXTS.flat())
        expect((await stream.fetch(token)).text()).to.equal('d')
        expect((await verifyProof(await stream.prove(token), verifySignature, { stream: signed.stream })).records[0])
          .to.include({ token })
        expect(await stream.verify()).to.include({ segments: 3, token: blocks.at(-1)!.token })
        await expectFailure(stream.fetch(`${token.split('.')[0]!}.${signed.stream}`), RecordNotFoundError)
      } finally {
        archive.close()
      }
    })

    more(() => server)
  })
}

describeServer('rclone', server => {
  it("can't tell its lifecycle rules", async () => {
    const env = { ...server().env, CATENARY_BUCKET_RULES: '' }

    expect(await openStore(`s3://${S3Server.BUCKET}`, { env }).harmfulRules()).to.equal(undefined)
    expect(await server().open(S3Server.BUCKET).harmfulRules()).to.deep.equal([])
  })

  it('is unavailable while its server is down, and has its objects afterwards', async () => {
    const store = server().open(`${S3Server.BUCKET}/restart`)
    await store.put('a', fromText('kept'))
    await server().stop()
    const err = await rejectionOf(store.get('a'))
    await server().resume()

    expect(err).to.be.instanceOf(ArchiveUnavailableError).and.include({ retryable: true })
    expect(toText((await store.get('a'))!)).to.equal('kept')
  })

  describe('behind TLS with a private authority (where openssl is installed)', () => {
    let folder: string
    let proxy: Server | undefined
    let signed: SignedStream
    let env: Record<string, string>

    /** Runs a process, because Node.js reads its authorities only at the start. */
    const read = async (more: Record<string, string> = {}): Promise<{ stdout: string, stderr: string }> =>
      await run(process.execPath, [CATENARY, 'read', signed.stream, '--archive', `s3://${S3Server.BUCKET}/tls`], {
        env: { ...env, HOME: folder, ...more }
      })

    before(async function () {
      folder = await mkdtemp(join(tmpdir(), 'catenary-tls-'))
      needs(this, 'OpenSSL')
      const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
      for (const rest of [
        '-subj /CN=authority -keyout ca.key -out ca.pem',
        '-subj /CN=bucket -addext subjectAltName=IP:127.0.0.1 -CA ca.pem -CAkey ca.key -keyout key.pem -out cert.pem'
      ]) {
        await run('openssl', `${request} ${rest}`.split(' '), { cwd: folder })
      }
      const [key, cert] = await Promise.all(
        ['key.pem', 'cert.pem'].map(async name => await readFile(join(folder, name)))
      )
      proxy = createServer({ key, cert }, socket => {
        const bucket = connect(Number(new URL(server().endpoint).port), '127.0.0.1')
        pipeline(socket, bucket, socket, () => {/* the client reports errors */})
      })
      await once(proxy.listen(0, '127.0.0.1'), 'listening')
      env = { ...server().env, AWS_ENDPOINT_URL_S3: `https://127.0.0.1:${(proxy.address() as AddressInfo).port}` }
      signed = await archiveIn(server(), 'tls')
    })
    after(async () => {
      if (proxy != null) {
        await once(proxy.close(), 'close')
      }
      await rm(folder, { recursive: true })
    })

    it('is read with NODE_EXTRA_CA_CERTS', async () => {
      const { stdout } = await read({ NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem') })

      expect(stdout).to.equal(`${TEXTS.flat().join('\n')}\n`)
    })

    it('is not read without it, and the error names the remedy', async () => {
      const { code, stderr } = await rejectionOf(read()) as Error & { code: number, stderr: string }

      expect(code).to.equal(1)
      expect(stderr).to.contain("the server's certificate isn't trusted").and.contain('NODE_EXTRA_CA_CERTS')
    })
  })
})

describeServer('SeaweedFS', server => {
  async function configure (path: string, body: string): Promise<void> {
    await server().request('PUT', path, {
      body,
      headers: { 'content-md5': createHash('md5').update(body).digest('base64') }
    })
  }

  it('lists earlier versions, and deletes all of them', async () => {
    await server().request('PUT', '/versioned')
    await configure(
      '/versioned?versioning',
      '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
    )
    const store = server().open('versioned/prod')
    for (const [key, text] of [['s/1', 'a'], ['s/1', 'bb'], ['s/10', 'ccc'], ['s/2', 'dddd']] as const) {
      await store.put(key, fromText(text))
    }
    await server().request('DELETE', '/versioned/prod/s/2')
    const versions = async (): Promise<string[]> =>
      (await listed(store, 's/', { versions: true })).map(({ key, bytes, version }) =>
        `${key} ${bytes}${version == null ? '' : ' earlier'}`
      ).sort()

    expect(await keysIn(store)).to.deep.equal(['s/1', 's/10'])
    expect(await versions()).to.deep.equal(['s/1 1 earlier', 's/1 2', 's/10 3', 's/2 4 earlier'])
    await store.remove('s/1')
    await store.remove('s/2')
    expect(await versions()).to.deep.equal(['s/10 3'])
    expect(await server().request('GET', '/versioned?versions')).not.to.contain('DeleteMarker')
  })

  it('hides a locked object behind one marker, and deletes its version once the lock has ended', async () => {
    await server().request('PUT', '/locked', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } })
    const store = server().open('locked')
    const lock = { mode: 'COMPLIANCE', untilMs: 1000 * Math.ceil(Date.now() / 1000 + 4) }
    await store.put('s/1', fromText('a'), { lock })
    expect(await store.lockOf({ key: 's/1' })).to.deep.equal(lock)
    expect([await store.remove('s/1'), await store.remove('s/1')]).to.deep.equal(['retained', 'retained'])

    const versions = await listed(store, '', { versions: true })
    expect(await store.get('s/1')).to.equal(undefined)
    expect(versions.map(({ key, version }) => [key, version != null])).to.deep.equal([['s/1', true]])
    expect(await store.lockOf(versions[0]!)).to.deep.equal(lock)
    expect((await server().request('GET', '/locked?versions')).match(/<DeleteMarker>/g)).to.have.length(1)
    await systemClock.delay(lock.untilMs + 100 - Date.now())
    expect(await store.remove('s/1')).to.equal('deleted')
    expect(await server().request('GET', '/locked?versions')).not.to.contain('<Key>')
  })

  it('finds a lifecycle rule that expires its objects', async () => {
    await server().request('PUT', '/expiring')
    expect(await server().open('expiring/prod').harmfulRules()).to.deep.equal([])
    await configure(
      '/expiring?lifecycle',
      '<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix>prod/</Prefix></Filter><Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>'
    )

    expect(await server().open('expiring/prod').harmfulRules()).to.deep.equal([
      'rule "old" deletes objects after 30 days'
    ])
    expect(await server().open('expiring/production').harmfulRules()).to.deep.equal([])
  })

  it('is read without credentials if it is public', async () => {
    await server().request('PUT', `/${S3Server.PUBLIC_BUCKET}`)
    await server().open(`${S3Server.PUBLIC_BUCKET}/prod`).put('s/1', fromText('12345'))
    const store = openStore(`${server().endpoint}/${S3Server.PUBLIC_BUCKET}/prod/`)

    expect(await keysIn(store)).to.deep.equal(['s/1'])
    expect(toText((await store.get('s/1', { range: { from: 1, to: 3 } }))!)).to.equal('23')
    expect(await store.get('s/2')).to.equal(undefined)
    expect(await rejectionOf(store.remove('s/1'))).to.be.instanceOf(InvalidArgumentError)
    expect((await rejectionOf(listed(openStore(`${server().endpoint}/${S3Server.BUCKET}`)))).message)
      .to.contain('status 403 (AccessDenied)')
  })
})
