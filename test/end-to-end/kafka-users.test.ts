import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { expect } from 'chai'
import { NotAllowedError } from '../../src/base/errors.js'
import { certificateName } from '../../src/features/logins/certificate-name.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { certify, Issuer, loginFiles, salted, scramFinal } from '../features/kafka/credentials.js'
import { batchOf, RawClient } from '../features/kafka/raw-client.js'
import { needs } from '../needs.js'
import type { Client } from '../../src/api/surface.js'
import type { CertificateFiles } from '../../src/node/start/options.js'
import type { LocalOptions } from '../cluster/local-cluster.js'

const [TOPIC, GROUP, CLUSTER, ID] = [2, 3, 4, 5]
const [ANY, ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE] = [1, 2, 3, 4, 5, 6, 7, 8]
const [MATCH, LITERAL, PREFIXED] = [2, 3, 4]
const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER']
const FILTER = { resourceTypeFilter: ANY, patternTypeFilter: ANY, operation: ANY, permissionType: ANY }

describe('the users of Kafka clients', () => {
  const issuer = new Issuer()
  const opened: RawClient[] = []
  let folder: string
  let ca: CertificateFiles
  let options: LocalOptions
  let cluster: LocalCluster | undefined
  let port: number
  let operator: Client
  let admin: RawClient

  async function open (certificate?: CertificateFiles | 'none'): Promise<RawClient> {
    if (certificate == null) {
      opened.push(await RawClient.connect(port))
      return opened.at(-1)!
    }
    const own = certificate === 'none'
      ? {}
      : { cert: await readFile(certificate.cert), key: await readFile(certificate.key) }
    const socket = connectTls({ host: '127.0.0.1', port, ca: await readFile(ca.cert), ...own })
    const client = new RawClient(socket)
    opened.push(client)
    await once(socket, 'secureConnect')

    return client
  }
  async function send (client: RawClient, text: string): Promise<{ code: number, reply: string, lifetimeMs: number }> {
    const { errorCode, authBytes, sessionLifetimeMs } = await client.ask('SaslAuthenticate', 1, {
      authBytes: Buffer.from(text)
    })

    return { code: errorCode!, reply: Buffer.from(authBytes!).toString(), lifetimeMs: sessionLifetimeMs! }
  }
  async function begin (mechanism: string, given?: RawClient): Promise<RawClient> {
    const client = given ?? await open()
    expect((await client.ask('SaslHandshake', 1, { mechanism })).errorCode).to.equal(0)

    return client
  }
  async function logIn (name: string, password = 'secret', given?: RawClient): Promise<RawClient> {
    const client = await begin('PLAIN', given)
    expect(await send(client, `\0${name}\0${password}`)).to.deep.equal({ code: 0, reply: '', lifetimeMs: 0 })

    return client
  }
  /** Returns the code of each message. After an error, it waits until the connection is closed. */
  async function scram (
    first: string,
    password = 'secret',
    edit?: (text: string) => string,
    bits = 256
  ): Promise<number[]> {
    const client = await begin(`SCRAM-SHA-${bits}`)
    const { code, reply: challenge } = await send(client, first)
    const final = code === 0 ? scramFinal({ first, challenge, password, bits }, edit) : undefined
    const last = final == null ? undefined : await send(client, final.message)
    if (last?.code === 0) {
      expect(last.reply).to.equal(final!.answer)
    } else {
      await client.closed
    }

    return last == null ? [code] : [code, last.code]
  }
  const bearer = (token: string, id = ''): string => `n,${id},\u0001auth=Bearer ${token}\u0001other=1\u0001\u0001`
  const codesOf = (results?: ReadonlyArray<{ readonly errorCode?: number }> | null): unknown[] =>
    results!.map(({ errorCode }) => errorCode)
  const alter = async (request: object, by = admin) =>
    codesOf((await by.ask('AlterUserScramCredentials', 0, request)).results)
  const acl = (user: string, operation: number, resourceName: string, more: object = {}): object => ({
    resourceType: TOPIC,
    resourceName,
    resourcePatternType: LITERAL,
    principal: `User:${user}`,
    host: '*',
    operation,
    permissionType: 3,
    ...more
  })
  const create = async (creations: object[], by = admin) =>
    codesOf((await by.ask('CreateAcls', 1, { creations })).results)
  const list = async (filter: object, by = admin): Promise<string[]> =>
    (await by.ask('DescribeAcls', 1, { ...FILTER, ...filter })).resources!.flatMap((
      { resourceName, patternType, acls }
    ) => acls!.map(({ operation }) => `${resourceName} ${patternType} ${operation}`)).sort()
  const quota = (name: string | null, key: string, value: number, entityType = 'user'): object => ({
    entity: [{ entityType, entityName: name }],
    ops: [{ key, value }]
  })
  const limit = async (entries: object[], by = admin) =>
    codesOf((await by.ask('AlterClientQuotas', 0, { entries })).entries)
  /** Returns the code of Metadata for a topic: 29 if the client may not know of it. */
  const find = async (client: RawClient, name = 'orders') =>
    codesOf((await client.ask('Metadata', 4, { topics: [{ name }], allowAutoTopicCreation: false })).topics)[0]
  const produce = async (client: RawClient, value = 'a') =>
    await client.ask('Produce', 7, {
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: 'orders', partitionData: [{ index: 0, records: [batchOf([value])] }] }]
    })
  async function catenary (args: string, input?: string): Promise<string> {
    const { code, stdout, stderr } = await runCommand(cluster!, args.split(' '), { input })
    expect(code, stderr).to.equal(0)

    return stdout
  }

  before(async function () {
    folder = await mkdtemp(join(tmpdir(), 'catenary-users-'))
    needs(this, 'OpenSSL')
    const files = await loginFiles(folder)
    ;[ca, port] = [files.ca, (await freePorts(1))[0]!]
    options = { ...files.options, oauth: await issuer.start(), kafkaPorts: [port], closed: true }
    cluster = await LocalCluster.start(1, options)
    operator = await cluster.operator()
    await operator.createStream('orders', { content: 'records', replication: 1, segmentBytes: 1024 * 1024 })
    await catenary('user set admin', 'secret\n')
    await catenary('grant User:admin admin *')
    await catenary('grant @nodes admin *')
    admin = await logIn('admin')
    await operator.users.set('billing', { password: 'secret' })
    expect(await create([acl('billing', WRITE, 'orders')])).to.deep.equal([0])
  })
  after(async () => {
    opened.forEach(client => {
      client.close()
    })
    issuer.stop()
    await cluster?.stop()
    await rm(folder, { recursive: true })
  })

  it('log in with SCRAM, with any name and password, and with what clients add to the messages', async () => {
    expect(await alter({ upsertions: [salted('zoë', 'x²'), salted('a,b=c', 'secret', 2)] })).to.deep.equal([0, 0])

    expect(
      await Promise.all([
        scram('n,,n=billing,r=abc'),
        scram('n,a=billing,n=billing,r=abc,other=1', 'secret', text => `${text},more=2`, 512),
        scram('n,,n=billing,r=abc', 'secret', text => text.replace('r=', 'r=abc')),
        scram('n,,n=zoë,r=abc', 'x²'),
        scram('n,,n=a=2Cb=3Dc,r=abc', 'secret', undefined, 512)
      ])
    ).to.deep.equal(Array(5).fill([0, 0]))
    await Promise.all([logIn('zoë', 'x²'), logIn('a,b=c')])
  })

  it("are refused with a wrong password or message, and can't tell whether a user exists", async () => {
    const saltOf = async (name: string) =>
      /,s=.*/.exec((await send(await begin('SCRAM-SHA-256'), `n,,n=${name},r=a`)).reply)![0]
    const plain = async (text: string) => (await send(await begin('PLAIN'), text)).code
    const [salts, ...codes] = await Promise.all([
      Promise.all(['unknown', 'unknown', 'other'].map(saltOf)),
      scram('n,,n=billing,r=abc', 'wrong'),
      scram('n,,n=unknown,r=abc'),
      scram('n,,n=billing,r=abc', 'secret', text => `${text}0`),
      scram('n,,n=billing,r=abc', 'secret', text => text.replace('biws', 'eSws')),
      scram('p=tls-unique,,n=billing,r=abc'),
      scram('n,a=admin,n=billing,r=abc'),
      Promise.all(['\0admin\0wrong', '\0nobody\0secret', 'admin\0billing\0secret', '\0billing\0', ''].map(plain))
    ])

    expect(codes).to.deep.equal([[0, 58], [0, 58], [0, 58], [0, 58], [58], [58], [58, 58, 58, 58, 58]])
    expect(salts.map(salt => salts.indexOf(salt))).to.deep.equal([0, 0, 2])
  })

  it('lose their connection after an unknown mechanism, without a handshake, or for another request during a login', async () => {
    const [unknown, early, between] = [await open(), await open(), await begin('PLAIN')]

    expect(await unknown.ask('SaslHandshake', 1, { mechanism: 'GSSAPI' })).to.deep.equal({
      errorCode: 33,
      mechanisms: MECHANISMS
    })
    await unknown.closed
    expect((await failureOf(send(early, '\0billing\0secret'))).message).to.contain('closed')
    expect((await failureOf(find(between))).message).to.contain('closed')
  })

  it('send messages without headers after version 0 of the handshake', async () => {
    const [plain, wrong, client] = [await open(), await open(), await open()]
    await Promise.all(
      [plain, wrong, client].map(async one =>
        await one.ask('SaslHandshake', 0, { mechanism: one === client ? 'SCRAM-SHA-256' : 'PLAIN' })
      )
    )
    const first = 'n,,n=billing,r=abc'
    const { message, answer } = scramFinal({
      first,
      challenge: String(await client.send(Buffer.from(first))),
      password: 'secret'
    })

    expect([await client.send(Buffer.from(message)), await plain.send(Buffer.from('\0billing\0secret'))].map(String)).to
      .deep.equal([answer, ''])
    expect([await find(client), await find(plain)]).to.deep.equal([0, 0])
    expect((await failureOf(wrong.send(Buffer.from('\0a\0')))).message).to.contain('closed')
  })

  it('log in again only as the same user', async () => {
    const client = await begin('PLAIN', await logIn('billing', 'secret', await logIn('billing')))

    expect((await send(client, '\0admin\0secret')).code).to.equal(58)
    await client.closed
  })

  it('keep their connections when their password changes, and lose them when it is deleted', async () => {
    await catenary('user set gone', 'secret')
    const client = await logIn('gone')
    await operator.users.set('gone', { password: 'new' })
    expect(await find(client)).to.equal(29)
    await catenary('user remove gone')

    await client.closed
    expect((await runCommand(cluster!, ['user', 'remove', 'gone'])).stderr).to.contain('has no password')
  })

  const mechanismsOf = async (user: string): Promise<unknown> =>
    (await operator.users.list()).find(({ name }) => name === user)?.mechanisms

  it("lose a password of Catenary's own client if Kafka's tools change it, but keep their connections", async () => {
    await operator.users.set('changed', { password: 'secret' })
    const client = await logIn('changed')
    await alter({ upsertions: [salted('changed', 'new', 2)] })

    expect((await send(await begin('PLAIN'), '\0changed\0secret')).code).to.equal(58)
    expect([await mechanismsOf('changed'), await find(client)]).to.deep.equal([['SCRAM-SHA-512'], 29])
  })

  it("lose such a password if Kafka's tools delete it, even if they had another before", async () => {
    await alter({ upsertions: [salted('mixed', 'first', 2)] })
    await operator.users.set('mixed', { password: 'secret' })
    await alter({ deletions: [{ name: 'mixed', mechanism: 2 }] })

    expect(await mechanismsOf('mixed')).to.equal(undefined)
  })

  it("keep a password that Kafka's tools have set for the other mechanism", async () => {
    for (const mechanism of [1, 2, 2]) {
      await alter({ upsertions: [salted('both', 'secret', mechanism)] })
    }

    expect(await mechanismsOf('both')).to.deep.equal(['SCRAM-SHA-256', 'SCRAM-SHA-512'])
  })

  it('log in with a token until it expires', async () => {
    const [client, brief, other] = [await begin('OAUTHBEARER'), await begin('OAUTHBEARER'), await begin('OAUTHBEARER')]

    expect((await send(client, bearer(await issuer.token({ iat: undefined })))).lifetimeMs).to.be.within(
      3_500_000,
      3_600_000
    )
    expect(await find(client)).to.equal(0)
    expect((await send(other, bearer(await issuer.token(), 'a=admin'))).code).to.equal(58)
    expect((await send(brief, bearer(await issuer.token({ exp: Date.now() / 1000 + 2 })))).code).to.equal(0)
    await eventually('a request is refused', async () => await find(brief).then(() => false, () => true))
  })

  it('log in with a large token', async () => {
    const token = await issuer.token({ groups: 'x'.repeat(80_000) })

    expect((await send(await begin('OAUTHBEARER'), bearer(token))).code).to.equal(0)
  })

  it('are refused with a token that is invalid in any way', async () => {
    const tokens = await Promise.all([
      ...[
        { exp: Date.now() / 1000 - 31 },
        { iss: 'other' },
        { aud: 'other' },
        { sub: undefined },
        { sub: '' },
        { exp: undefined },
        { nbf: 2 ** 32 }
      ]
        .map(async claims => await issuer.token(claims)),
      issuer.token({}, generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey),
      issuer.token({}, Buffer.from(issuer.keys.publicKey.export({ type: 'spki', format: 'pem' }))),
      issuer.token().then(token => `${Buffer.from('{"alg":"none"}').toString('base64url')}.${token.split('.')[1]}.`)
    ])
    for (const token of tokens) {
      const client = await begin('OAUTHBEARER')
      expect(await send(client, bearer(token))).to.deep.equal({
        code: 0,
        reply: '{"status":"invalid_token"}',
        lifetimeMs: 0
      })
      expect((await send(client, '\u0001')).code).to.equal(58)
      await client.closed
    }
  })

  it('have the subject of their certificate as Java prints it, unless they log in with SASL', async () => {
    const subjects = {
      '/C=DE/O=Acme, Inc./OU=Pay/CN=billing': String.raw`CN=billing,OU=Pay,O=Acme\, Inc.,C=DE`,
      '/O=Acme/CN=a=b#c+UID=u': String.raw`CN=a\=b\#c+UID=u,O=Acme`,
      '/serialNumber=7/CN= zoë': String.raw`CN=\ zoë,2.5.4.5=#130137`,
      '/CN=a/CN=b': 'CN=b,CN=a'
    }
    const commonNames = []
    for (const [subject, name] of Object.entries(subjects)) {
      const certificate = await certify(folder, 'client', subject, ca)
      const client = await open(certificate)
      expect([await find(client), await create([acl(name, DESCRIBE, 'orders')]), await find(client)], name).to.deep
        .equal([29, [0], 0])
      expect(await find(await logIn('zoë', 'x²', client))).to.equal(29)
      commonNames.push(
        certificateName(Buffer.from((await readFile(certificate.cert, 'utf8')).split('-----')[2]!, 'base64'), 'cn')
      )
    }

    expect(commonNames).to.deep.equal(['billing', 'a=b#c', ' zoë', ''])
  })

  it('are anonymous without a certificate, and lose their connection with an untrusted or empty one', async () => {
    await create([acl('*', DESCRIBE, 'public')])
    expect([await find(await open('none'), 'public'), await find(await logIn('billing'), 'public')]).to.deep.equal([
      29,
      3
    ])

    await (await open(await certify(folder, 'forged', '/CN=a/CN=b'))).closed
    await (await open(await certify(folder, 'empty', '/', ca))).closed
  })

  it("get Kafka's answers for passwords", async () => {
    const user = (name: string, more: object): object => ({ ...salted(name, 'secret'), ...more })
    const upsertions = [
      user('few', { iterations: 4095 }),
      user('many', { iterations: 16_385 }),
      user('', {}),
      user('x'.repeat(1025), {}),
      user('short', { saltedPassword: Buffer.alloc(31) }),
      user('unknown', { mechanism: 3 }),
      user('twice', {}),
      salted('twice', 'secret', 2),
      user('valid', {})
    ]
    expect(await alter({ deletions: [{ name: 'nobody', mechanism: 1 }], upsertions })).to.deep.equal([
      91,
      93,
      93,
      93,
      93,
      93,
      33,
      92,
      0
    ])
    const { results } = await admin.ask('DescribeUserScramCredentials', 0, {
      users: ['valid', 'twice', 'admin', 'admin'].map(name => ({ name }))
    })

    expect(codesOf(results)).to.deep.equal([0, 91, 92])
    expect(results![0]!.credentialInfos).to.deep.equal([{ mechanism: 1, iterations: 4096 }])
  })

  it('read back exactly the ACLs that were created, and no native grants', async () => {
    const principalFilter = 'User:reader'
    await catenary('grant User:reader read native')
    const acls = [
      acl('reader', ALL, 'orders'),
      acl('reader', READ, 'ord', { resourcePatternType: PREFIXED }),
      acl('reader', READ, '*'),
      acl('reader', WRITE, 'a group', { resourceType: GROUP })
    ]
    expect(await create([...acls, acls[0]!])).to.deep.equal([0, 0, 0, 0, 0])

    expect(await list({ principalFilter })).to.deep.equal(['* 3 3', 'a group 3 4', 'ord 4 3', 'orders 3 2'])
    expect(await list({ principalFilter, resourceNameFilter: 'orders', patternTypeFilter: MATCH })).to.deep.equal([
      '* 3 3',
      'ord 4 3',
      'orders 3 2'
    ])
    expect(await list({ principalFilter, resourceNameFilter: 'orders' })).to.deep.equal(['orders 3 2'])
    expect([await list({ principalFilter, operation: DESCRIBE }), await list({ resourceTypeFilter: 6 })]).to.deep.equal(
      [[], []]
    )
    const { filterResults } = await admin.ask('DeleteAcls', 1, {
      filters: [{ ...FILTER, principalFilter }, { ...FILTER, principalFilter: 'User:nobody' }]
    })
    expect(filterResults!.map(({ errorCode, matchingAcls }) => [errorCode, matchingAcls!.length])).to.deep.equal([
      [0, 4],
      [0, 0]
    ])
    expect(
      (await operator.access.list({ peer: 'User:reader', pattern: 'n*' })).map(({ subject, pattern }) =>
        `${subject} ${pattern}`
      )
    ).to.deep.equal(['User:reader native'])
  })

  it("can't create an ACL that wouldn't have its effect", async () => {
    const invalid = [
      { principal: 'bad' },
      { principal: 'Group:x' },
      { principal: 'User:ANONYMOUS' },
      { principal: `User:${operator.peerId}` },
      { resourceName: '' },
      { resourceType: CLUSTER },
      { resourceType: ANY },
      { operation: ANY },
      { resourcePatternType: ANY },
      { resourcePatternType: MATCH },
      { host: 'example.com' },
      { resourceName: 'ord*' },
      { resourceName: '*', resourcePatternType: PREFIXED }
    ]

    expect(await create(invalid.map(more => acl('bad', READ, 'orders', more)))).to.deep.equal(invalid.map(() => 42))
    expect(await list({ principalFilter: 'User:bad' })).to.deep.equal([])
  })

  it('administer only what they and the nodes are admins of', async () => {
    const client = await logIn('billing')
    const answers = async (): Promise<unknown[]> => [
      ...await create([acl('member', READ, 'team-a'), acl('member', READ, 'orders')], client),
      ...await alter({ upsertions: [salted('admin', 'mine')] }, client),
      ...await limit([quota('admin', 'producer_byte_rate', 1)], client),
      (await client.ask('DescribeAcls', 1, FILTER)).errorCode,
      (await client.ask('DescribeUserScramCredentials', 0, {})).errorCode,
      (await client.ask('DescribeClientQuotas', 0, {})).errorCode
    ]
    expect(await answers()).to.deep.equal([31, 31, 31, 31, 31, 31, 31])
    await catenary('grant User:billing admin team-*')
    expect(await answers()).to.deep.equal([0, 31, 31, 31, 0, 31, 31])
    expect(await list({}, client)).to.deep.equal(['team-a 3 3'])
    expect(await catenary('access team-a')).to.match(
      /User:member +read \(ACL: READ on a topic\) +team-a .* for User:billing/
    )
    await catenary('revoke @nodes *')
    expect([
      ...await create([acl('member', READ, 'team-b')], client),
      ...await alter({ upsertions: [salted('new', 'secret')] })
    ]).to.deep.equal([44, 44])
    await catenary('grant @nodes admin *')

    expect((await client.ask('DeleteAcls', 1, { filters: [FILTER] })).filterResults![0]!.matchingAcls).to.have.length(1)
    expect(await failureOf((await cluster!.connect()).users.list())).to.be.instanceOf(NotAllowedError)
  })

  it('gain nothing by creating a topic, and manage one without reading it', async () => {
    const client = await logIn('valid')
    const grow = async () =>
      codesOf((await client.ask('CreatePartitions', 0, { topics: [{ name: 'made', count: 2 }] })).results)
    const remove = async () => codesOf((await client.ask('DeleteTopics', 1, { topicNames: ['made'] })).responses)
    await create([acl('valid', CREATE, 'kafka-cluster', { resourceType: CLUSTER }), acl('valid', DESCRIBE, 'made')])
    const topics = [{
      name: 'made',
      numPartitions: 1,
      replicationFactor: 1,
      configs: [{ name: 'segment.bytes', value: '1000000' }]
    }]
    expect(codesOf((await client.ask('CreateTopics', 2, { topics })).topics)).to.deep.equal([0])
    expect([await grow(), await remove()]).to.deep.equal([[29], [29]])
    await create([acl('valid', ALTER, 'made'), acl('valid', DELETE, 'made')])
    const { responses } = await client.ask('Fetch', 4, { topics: [{ topic: 'made', partitions: [{ partition: 0 }] }] })

    expect([codesOf(responses![0]!.partitions), await grow(), await remove()]).to.deep.equal([[29], [0], [0]])
  })

  it('monitor offsets and groups with DESCRIBE, and use a transactional id with WRITE on it', async () => {
    const client = await logIn('zoë', 'x²')
    const coordinator = async (keyType: number) =>
      (await client.ask('FindCoordinator', 1, { key: 'orders', keyType })).errorCode
    await produce(await logIn('billing'))
    await create([acl('zoë', DESCRIBE, '*')])
    const { topics } = await client.ask('ListOffsets', 1, {
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp: 1 }] }]
    })
    expect(topics![0]!.partitions![0]).to.include({ errorCode: 0, offset: 0 })
    expect([await coordinator(0), await coordinator(1)]).to.deep.equal([30, 53])
    await create([
      acl('zoë', DESCRIBE, 'orders', { resourceType: GROUP }),
      acl('zoë', WRITE, 'orders', { resourceType: ID })
    ])
    await eventually('both have coordinators', async () => await coordinator(0) === 0 && await coordinator(1) === 0)
    expect(await client.ask('OffsetFetch', 2, { groupId: 'orders' })).to.deep.include({ errorCode: 0, topics: [] })

    expect(
      (await client.ask('DescribeGroups', 3, { groups: ['orders'], includeAuthorizedOperations: true })).groups![0]
    ).to.include({ errorCode: 0, authorizedOperations: 1 << DESCRIBE })
    expect(codesOf((await client.ask('DeleteGroups', 0, { groupsNames: ['orders'] })).results)).to.deep.equal([30])
    expect(codesOf((await produce(client)).responses![0]!.partitionResponses)).to.deep.equal([29])
  })

  it('have quotas, which delay their writes', async () => {
    const invalid = [
      quota('a', 'producer_byte_rate', 0),
      quota('b', 'producer_byte_rate', 1.5),
      quota('c', 'other', 1),
      quota('d', 'request_percentage', 50),
      quota('e', 'producer_byte_rate', 1, 'ip'),
      quota('f', 'producer_byte_rate', Number.NaN)
    ]
    expect(
      await limit([...invalid, quota('billing', 'producer_byte_rate', 100_000), quota(null, 'consumer_byte_rate', 5e6)])
    ).to.deep.equal([42, 42, 42, 42, 42, 42, 0, 0])
    const { entries } = await admin.ask('DescribeClientQuotas', 0, {
      components: [{ entityType: 'user', matchType: 1 }]
    })
    expect(entries).to.deep.equal([{
      entity: [{ entityType: 'user', entityName: null }],
      values: [{ key: 'consumer_byte_rate', value: 5e6 }]
    }])
    const client = await logIn('billing')

    await eventually('a write waits', async () => (await produce(client, 'x'.repeat(60_000))).throttleTimeMs! > 0)
  })

  it('keep their passwords, ACLs and quotas in a cluster that is restored from a backup', async () => {
    expect(await create([acl('billing', READ, 'denied', { permissionType: 2, host: '::1' })])).to.deep.equal([0])
    const before = [await catenary('user list --json'), await list({})]
    await catenary(`backup ${join(folder, 'backup')}`)
    await cluster!.stop()
    cluster = await LocalCluster.restore(join(folder, 'backup'), 1, options)
    admin = await logIn('admin')

    expect([await catenary('user list --json'), await list({})]).to.deep.equal(before)
    expect(await (await cluster.operator()).users.list()).to.deep.include({
      name: 'billing',
      mechanisms: MECHANISMS.slice(1, 3),
      producerByteRate: 100_000
    })
  })
})
