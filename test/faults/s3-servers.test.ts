/** The S3 store against real servers. */
import { createHash, randomBytes } from 'node:crypto'
import { expect } from 'chai'
import { openStore } from '../../src/archive/open-store.js'
import { ArchiveUnavailableError, InvalidArgumentError } from '../../src/base/errors.js'
import { fromText, toText } from '../../src/chain/index.js'
import { S3Server, startOrSkip } from '../archive/s3-server.js'
import { bodyOf, keysIn, listed, rejectionOf, storeContract } from '../archive/store-contract.js'
import type { S3ServerKind } from '../archive/s3-server.js'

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

    more(() => server)
  })
}

describeServer('rclone', server => {
  it("can't tell its lifecycle rules", async () => {
    expect(await server().open(S3Server.BUCKET).harmfulRules()).to.equal(undefined)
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

  it('hides an object under object lock, and still lists its version', async () => {
    await server().request('PUT', '/locked', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } })
    const store = server().open('locked')
    const until = new Date(Date.now() + 86_400_000).toISOString()
    await store.put('s/1', fromText('a'), {
      headers: { 'x-amz-object-lock-mode': 'COMPLIANCE', 'x-amz-object-lock-retain-until-date': until }
    })
    await store.remove('s/1')
    await store.remove('s/1')

    expect(await store.get('s/1')).to.equal(undefined)
    expect((await listed(store, '', { versions: true })).map(({ key, version }) => [key, version != null]))
      .to.deep.equal([['s/1', true]])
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
