/** The S3 store against a server that answers as each test says. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect } from 'chai'
import { openStore } from '../../../src/features/archive/store/open-store.js'
import { systemClock } from '../../../src/base/clock.js'
import { ArchiveUnavailableError } from '../../../src/base/errors.js'
import { inParallel } from '../../../src/base/in-parallel.js'
import { fromText, toText } from '../../../src/chain/index.js'
import { bodyOf, keysIn, rejectionOf } from './store-contract.js'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { ObjectStore } from '../../../src/features/archive/store/object-store.js'
import type { Clock } from '../../../src/base/clock.js'

type Answer = (response: ServerResponse, request: IncomingMessage) => void

const RANGE = { range: { from: 2, to: 5 } }
const NO_VERSIONS = '<ListVersionsResult></ListVersionsResult>'

function answer (status: number, body = '', headers: Record<string, string> = {}): Answer {
  return response => response.writeHead(status, headers).end(body)
}

function error (status: number, code: string, headers?: Record<string, string>): Answer {
  return answer(status, `<Error><Code>${code}</Code><Message>the key is secret</Message></Error>`, headers)
}

function page (keys: readonly string[], token?: string): Answer {
  const contents = keys.map(key =>
    `<Contents><Key>${key}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>`
  )
  const next = token == null
    ? ''
    : `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`

  return answer(200, `<ListBucketResult>${next}${contents.join('')}</ListBucketResult>`)
}

describe('a bucket whose server misbehaves', () => {
  let server: Server
  let endpoint: string
  let env: Record<string, string>
  let store: ObjectStore
  /** the last one is repeated */
  let answers: Answer[]
  let requests: IncomingMessage[]
  let endSilence = (): void => {}
  /** Retries don't wait, and the time for an answer only ends when the test says so. */
  const clock: Clock = {
    ...systemClock,
    after: (ms, call) => {
      endSilence = ms === 30_000 ? call : endSilence
      return ms === 30_000 ? () => {} : systemClock.defer(call)
    }
  }

  beforeEach(async () => {
    requests = []
    server = createServer((request, response) => {
      requests.push(request)
      answers[Math.min(requests.length, answers.length) - 1]!(response, request)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    env = { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' }
    store = openStore('s3://logs/prod', { env, clock })
  })
  afterEach(async () => {
    store.close()
    server.closeAllConnections()
    await once(server.close(), 'close')
  })

  async function reasonOf (call: Promise<unknown>): Promise<string> {
    const err = await rejectionOf(call)
    expect(err).to.be.instanceOf(ArchiveUnavailableError).with.property('message').that.does.not.contain('secret')
    return (err as ArchiveUnavailableError).reason
  }

  it('repeats a read after a server error, throttling and a reset', async () => {
    answers = [error(503, 'SlowDown'), answer(429), response => response.destroy(), answer(200, 'data')]

    expect(toText((await store.get('a'))!)).to.equal('data')
  })

  it('repeats a read after silence, before the answer and within it', async () => {
    answers = [() => endSilence(), response => response.write('da', () => endSilence()), answer(200, 'data')]

    expect([toText((await store.get('a'))!), requests.length]).to.deep.equal(['data', 3])
  })

  it('gives up after four attempts', async () => {
    answers = [error(500, 'InternalError')]

    expect(await reasonOf(store.get('a'))).to.equal(
      'could not read a: the server answered with status 500 (InternalError)'
    )
    await reasonOf(store.put('a', fromText('a')))
    expect(requests.map(({ method }) => method)).to.deep.equal(['GET', 'GET', 'GET', 'GET', 'PUT', 'PUT', 'PUT', 'PUT'])
  })

  it('repeats a small upload that the server has refused, but none that may still be in progress', async () => {
    const bodies: string[] = []
    const reset: Answer = response => response.destroy()
    const read = (then: Answer): Answer => (response, request) => {
      void request.toArray().then(chunks => {
        bodies.push(chunks.join(''))
        then(response, request)
      })
    }
    answers = [error(503, 'SlowDown'), answer(429), answer(200), reset, answer(429)].map(read)
    await store.put('a', fromText('first'))
    await reasonOf(store.put('b', fromText('second')))
    await reasonOf(store.put('c', bodyOf(fromText('third'))))

    expect(bodies).to.deep.equal(['first', 'first', 'first', 'second', 'third'])
  })

  it("keeps a harmful rule when the rules become unreadable, and otherwise doesn't know them", async () => {
    const expiring = '<Rule><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>'
    const [denied, none] = [error(403, 'AccessDenied'), error(404, 'NoSuchLifecycleConfiguration')]
    const harmful = answer(200, `<LifecycleConfiguration>${expiring}</LifecycleConfiguration>`)
    const countsOf = async (store: ObjectStore): Promise<Array<number | undefined>> => {
      ;[answers, requests] = [[denied, harmful, denied, none, denied], []]
      return await inParallel(answers, 1, async () => (await store.harmfulRules())?.length)
    }
    expect(await countsOf(store)).to.deep.equal([undefined, 1, 1, 0, undefined])

    store.close()
    store = openStore('s3://logs/prod', { env: { ...env, CATENARY_BUCKET_RULES: 'harmless' }, clock })
    expect(await countsOf(store)).to.deep.equal([0, 1, 1, 0, 0])
  })

  it('lists and deletes the generations of Google Cloud Storage', async () => {
    const generation = (id: number, next = ''): Answer =>
      answer(
        200,
        `<ListBucketResult>${next}<Version><Key>prod/a</Key><Generation>${id}</Generation><IsLatest>false</IsLatest><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Version></ListBucketResult>`
      )
    const more =
      '<IsTruncated>true</IsTruncated><NextMarker>prod/a</NextMarker><NextGenerationMarker>7</NextGenerationMarker>'
    answers = [generation(7), answer(204), generation(7, more), generation(8), answer(204), error(403, 'AccessDenied')]

    expect(await store.remove('a')).to.equal('retained')
    expect(requests.slice(3).map(({ method, url }) => `${method} ${url}`)).to.deep.equal([
      'GET /logs?versions=&prefix=prod%2Fa&marker=prod%2Fa&generation-marker=7',
      'DELETE /logs/prod/a?generation=7',
      'DELETE /logs/prod/a?generation=8'
    ])
  })

  it('marks the objects of a listing that are in cold storage', async () => {
    const contents = ['STANDARD', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'].map(name =>
      `<Contents><Key>prod/${name}</Key><LastModified>2026-01-01T00:00:00Z</LastModified><StorageClass>${name}</StorageClass></Contents>`
    )
    answers = [answer(200, `<ListBucketResult>${contents.join('')}</ListBucketResult>`)]

    expect((await Array.fromAsync(store.list(''))).filter(({ isCold }) => isCold).map(({ key }) => key))
      .to.deep.equal(['GLACIER', 'DEEP_ARCHIVE'])
  })

  it('is reached through the proxy that the environment names', async () => {
    answers = [answer(200, 'data')]
    store.close()
    store = openStore('s3://logs', { env: { ...env, AWS_ENDPOINT_URL: 'http://127.0.0.1:1', HTTP_PROXY: endpoint } })

    expect(toText((await store.get('a'))!)).to.equal('data')
    expect(requests[0]!.url).to.equal('http://127.0.0.1:1/logs/a')
  })

  it('reports a refusal that arrives during an upload', async () => {
    answers = [error(403, 'AccessDenied')]

    expect(await reasonOf(store.put('a', new Uint8Array(32 * 1024 * 1024)))).to.contain('AccessDenied')
  })

  it('uses one connection for consecutive requests', async () => {
    answers = [(response, request) => request.resume().on('end', () => response.end(NO_VERSIONS))]
    await store.put('a', fromText('a'))
    await store.get('a')
    await store.remove('a')

    expect(new Set(requests.map(({ socket }) => socket)).size).to.equal(1)
  })

  for (
    const [refusal, remedy] of [
      [error(403, 'AccessDenied'), "(AccessDenied). Check the credentials, and that the bucket's policy"],
      [error(403, 'RequestTimeTooSkewed'), "Correct this machine's clock"],
      [error(403, 'InvalidObjectState'), 'Restore the object from its storage class'],
      [error(307, 'TemporaryRedirect', { location: '/elsewhere' }), 'Set AWS_REGION'],
      [error(404, 'NoSuchBucket'), 'Check the name of the bucket'],
      [answer(404, 'Not found'), 'status 404']
    ] as const
  ) {
    it(`reports a refusal after one request, and not as a missing object: ${remedy}`, async () => {
      answers = [refusal]

      expect(await reasonOf(store.get('a'))).to.contain(remedy)
      expect(await reasonOf(openStore(`${endpoint}/logs`).get('a'))).to.contain(remedy)
      expect(requests).to.have.length(2)
    })
  }

  it('accepts status 200 for a range only with exactly its bytes', async () => {
    const range = { 'content-range': 'bytes 2-4/9' }
    const wrong = [
      answer(200, 'abc'),
      answer(206, 'abc', { 'content-range': 'bytes 1-3/9' }),
      answer(206, 'cd', range),
      // it never ends
      (response: ServerResponse) => response.writeHead(206, range).write('cdef')
    ]
    answers = [answer(200, 'cde', range), ...wrong]

    expect(toText((await store.get('a', RANGE))!)).to.equal('cde')
    for (let left = wrong.length; left > 0; left--) {
      expect(await reasonOf(store.get('a', RANGE))).to.equal(
        'could not read a: the server sent other bytes than 2 to 4'
      )
    }
    expect(requests.map(({ headers }) => headers.range)).to.deep.equal(new Array(5).fill('bytes=2-4'))
  })

  it('rejects a listing that repeats its token, is cut off, or never ends', async () => {
    answers = [page(['prod/s/1'], 'a'), page(['prod/s/2'], 'b'), page(['prod/s/3'], 'a')]
    expect(await reasonOf(keysIn(store, 's/')))
      .to.equal('could not list the objects of s/: the server repeats a page of the listing')
    answers = [answer(200, '<ListBucketResult><Contents>')]
    expect(await reasonOf(keysIn(store, 's/'))).to.contain('not a listing')
    answers = [response => response.write(new Uint8Array(9 * 1024 * 1024))]
    expect(await reasonOf(keysIn(store, 's/'))).to.contain('more than 8388608 bytes')
  })

  it('ignores listed folders, and keys outside of the prefix', async () => {
    answers = [page(['prod/s/', 'prod/s/a&amp;&#34;&#x27;', 'prod/t', 'other/s/1'])]

    expect(await keysIn(store, 's/')).to.deep.equal(['s/a&"\''])
  })

  it("deletes the versions of an object even if the server's answer doesn't show that it has any", async () => {
    const version =
      '<Version><Key>prod/a</Key><VersionId>7</VersionId><LastModified>2026-01-01</LastModified></Version>'
    const versions = answer(200, `<ListVersionsResult>${version}</ListVersionsResult>`)
    answers = [versions, answer(204), versions, error(403, 'AccessDenied')]

    expect(await store.remove('a')).to.equal('retained')
    expect(requests.at(-1)).to.include({ method: 'DELETE', url: '/logs/prod/a?versionId=7' })
  })

  it("fails if it may not list versions, but not if the server doesn't have any", async () => {
    answers = [page(['prod/a']), error(501, 'NotImplemented'), page(['prod/a']), error(403, 'AccessDenied')]

    expect(await keysIn(store, '', { versions: true })).to.deep.equal(['a'])
    expect(await reasonOf(keysIn(store, '', { versions: true }))).to.contain('could not list the versions')
  })

  it('lists a public bucket that its host names', async () => {
    answers = [error(404, 'NoSuchKey'), page(['prod/s/1'])]
    const open = openStore(`${endpoint}/prod`)

    expect([await keysIn(open), await keysIn(open, 's/')]).to.deep.equal([['s/1'], ['s/1']])
    expect(requests.map(({ url }) => url)).to.deep.equal([
      '/prod?list-type=2&prefix=',
      '/?list-type=2&prefix=prod%2F',
      '/?list-type=2&prefix=prod%2Fs%2F'
    ])
  })

  it("signs with the credentials of a container's role if the environment has no keys", async () => {
    const role = {
      AccessKeyId: 'role-id',
      SecretAccessKey: 's',
      Token: 'role-token',
      Expiration: '2999-01-01T00:00:00Z'
    }
    answers = [answer(200, JSON.stringify(role), { connection: 'close' }), answer(200, 'data')]
    const own = process.env
    process.env = {
      AWS_ENDPOINT_URL: endpoint,
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${endpoint}/role`,
      AWS_CONFIG_FILE: import.meta.dirname,
      AWS_SHARED_CREDENTIALS_FILE: import.meta.dirname,
      AWS_EC2_METADATA_DISABLED: 'true'
    }
    try {
      store = openStore('s3://logs')
      await store.get('a')
      await store.get('b')
    } finally {
      process.env = own
    }

    expect(requests.map(({ url }) => url)).to.deep.equal(['/role', '/logs/a', '/logs/b'])
    expect(requests[2]!.headers).to.include({ 'x-amz-security-token': 'role-token' })
      .and.have.property('authorization').that.contains('Credential=role-id/')
  })
})
