import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect } from 'chai'
import { NotAllowedError } from '../../src/base/errors.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand, Sink } from '../cluster/run-command.js'
import type { GrantedRight } from '../../src/access/rules.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { CommandOptions } from '../cluster/run-command.js'

describe('the commands for erasures and backups, in a cluster with permissions', () => {
  let cluster: LocalCluster
  let operator: Client

  before(async () => {
    cluster = await LocalCluster.start(2, { closed: true, metrics: '127.0.0.1:0' })
    operator = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  const catenary = async (line: string, options?: CommandOptions): ReturnType<typeof runCommand> =>
    await runCommand(cluster, line.split(' '), options)
  const keyWith = async (rights: GrantedRight[], streams: string): Promise<{ connect: () => Promise<Client> }> => {
    const privateKey = await generateKeyPair('Ed25519')
    await operator.access.grant({ subject: peerIdFromPrivateKey(privateKey).toString(), rights, streams })
    return { connect: async () => await cluster.connect(undefined, { privateKey }) }
  }
  const create = async (name: string, keys: readonly string[] = [], settings = {}): Promise<Stream> => {
    const stream = await operator.createStream(name, { content: 'records', segmentBytes: 65_536, ...settings })
    for (const key of keys) {
      await stream.append({ key, value: `${name} of ${key}` })
    }
    return stream
  }
  const erasedIn = async (stream: Stream): Promise<number[]> =>
    (await stream.erasures.list()).flatMap(({ ranges }) => ranges.map(({ from }) => from))

  it('say why --derived and --backup are not needed', async () => {
    const derived = await catenary('stream erase orders --record-key ada --derived')
    const backup = await catenary('stream erase orders --record-key ada --backup nightly')
    expect([derived.code, backup.code]).to.deep.equal([2, 2])
    expect(derived.stderr).to.contain("--derived isn't needed, because the nodes always erase")
    expect(backup.stderr).to.contain("--backup isn't needed, because each backup erases")
  })

  it('let a key with only `erase` request an erasure by height, and name what else it would need', async () => {
    const stream = await create('calls', ['alan', 'ada'])
    const officer = await keyWith(['erase'], 'calls')
    expect((await catenary('stream erase calls 1', officer)).code).to.equal(0)
    expect(await erasedIn(stream)).to.deep.equal([1])
    expect((await catenary('stream erase calls 7', officer)).stderr).to.contain('there is no such record')
    expect((await catenary('stream erase calls --record-key ada', officer)).stderr).to.contain("needs 'read'")
    expect((await catenary('read calls', officer)).code).to.equal(1)

    const [stop, stderr] = [new AbortController(), new Sink()]
    const waiting = catenary('stream erasures calls --wait', { ...officer, stderr, interrupt: stop.signal })
    await eventually('it says why it waits', async () => /^waiting for the request \d+: it can be/.test(stderr.text))
    stop.abort()
    await waiting
  })

  it('need only one permission on a stream for all its partitions, also for added ones', async () => {
    const parcels = await operator.createStream('parcels', { content: 'records', segmentBytes: 65_536, partitions: 2 })
    await parcels.group('couriers', { order: 'key' }).create()
    const [sender, courier] = [await keyWith(['append'], 'parcels'), await keyWith(['consume'], 'parcels')]
    await parcels.alter({ partitions: 3 })

    const appended = await catenary('append parcels --key-separator :', { ...sender, input: 'a:1\nb:1\ng:1\n' })
    expect(appended.code, appended.stderr).to.equal(0)
    const { stdout, stderr } = await catenary('consume parcels --group couriers --limit 3 --format %p', courier)
    expect(stdout.trim().split('\n'), stderr).to.have.members(['0', '1', '2'])
  })

  it('let that key wait for a topic, and write a statement that shows every change', async () => {
    const mail = await operator.createStream('mail', { content: 'records', segmentBytes: 65_536, partitions: 2 })
    for (const [partition, key] of [[0, 'ada'], [0, 'alan'], [0, 'ada'], [1, 'ada']] as const) {
      await mail.append({ key, value: `mail of ${key}` }, { partition })
    }
    await catenary('stream erase mail --record-key ada --now --reference TICKET-9')
    const officer = await keyWith(['erase'], 'mail')
    const done = await catenary('stream erasures mail --wait --statement ticket.json', officer)
    expect(done.stdout.match(/^\d+ +done .*TICKET-9/gm), done.stderr).to.have.length(2)
    expect(done.stderr).to.contain('waiting for')

    const path = join(cluster.dir, 'ticket.json')
    const text = await readFile(path, 'utf8')
    const verified = async (changed: string, stream = mail.id): ReturnType<typeof runCommand> => {
      await writeFile(path, changed)
      return await catenary(`verify-proof ticket.json --erasures --stream ${stream}`)
    }
    expect(text).to.contain('"heights": "0, 2"')
    const { stdout } = await verified(text.replaceAll('\n', '\r\n'))
    expect(stdout).to.match(
      /^ticket.json is valid\nstream +mail\b.*\nerasure +\d+ \(TICKET-9\): 2 records[^]*\nstream +mail\/1\b/
    )
    expect(stdout.match(/^signed by/gm), 'two nodes for each partition').to.have.length(4)

    expect((await verified(text, (await create('other')).id)).code).to.equal(1)
    for (
      const [from, to] of [
        ['TICKET-9', 'TICKET-8'],
        ['"0, 2"', '"0-2"'],
        ['"mail"', '"orders"'],
        ['"statedAt": "2', '"statedAt": "3'],
        ['"requestedAt": "2', '"requestedAt": "x'],
        ['"reference"', '"reference": "TICKET-8", "reference"']
      ] as const
    ) {
      expect((await verified(text.replace(from, to))).stderr, to).to.contain('InvalidProof:')
    }
    expect((await verified(text.replace('mail: done', 'mail: kept'))).stderr).to.contain('InvalidProof:')
  })

  it('back up with `observe` and `read`, and report the age of the last backup as a metric', async () => {
    const age = async (): Promise<number> => {
      const metrics = await (await fetch(`${cluster.node(0).metrics}/metrics`)).text()
      return Number(/^catenary_backup_age_seconds\S* (.*)$/m.exec(metrics)?.[1])
    }
    await (await create('people')).group('billing').create()
    const partly = await keyWith(['observe'], '*')
    await operator.access.grant({ subject: (await partly.connect()).peerId, rights: ['read'], streams: 'people' })
    expect((await catenary('backup nightly', partly)).stderr).to.contain("needs 'read'")
    expect((await catenary('backup nightly', await keyWith(['read'], '*'))).stderr).to.contain("needs 'observe'")
    const report = { id: 'ab'.repeat(16), location: '/backup', isStandby: false }
    const lie = (await partly.connect()).cluster.reportBackup(report, new AbortController().signal)
    expect(await failureOf(lie)).to.be.instanceOf(NotAllowedError)

    const beganMs = Date.now()
    const { code, stderr } = await catenary('backup nightly', await keyWith(['observe', 'read'], '*'))
    expect([code, stderr.includes(' and 2 groups ')], stderr).to.deep.equal([0, true])
    await eventually('the node reports it', async () => await age() * 1000 <= Date.now() - beganMs)
  })

  it('read, follow, prove and erase by a header, in all partitions', async () => {
    const shop = await create('shop', [], { indexedHeaders: ['customer'], partitions: 2 })
    const sell = async (key: string, customer: string): Promise<unknown> =>
      await shop.append({ key, headers: { customer }, value: `${key} for ${customer}` })
    const linesOf = async (line: string): Promise<string[]> => (await catenary(line)).stdout.trim().split('\n').sort()
    await sell('old', 'ada')
    await shop.trim({ before: 'end' })
    await Promise.all([sell('a', 'ada'), sell('d', 'ada'), sell('d', 'alan')])

    expect(await linesOf('read shop --header customer=ada')).to.deep.equal(['a for ada', 'd for ada'])
    expect(await linesOf('read shop --header customer=ada --record-key d')).to.deep.equal(['d for ada'])
    expect(await linesOf('follow shop --header customer=alan --from start --limit 1')).to.deep.equal(['d for alan'])

    const proved = await catenary('prove shop --header customer=ada --out ada --json')
    const { proofs } = JSON.parse(proved.stdout) as { proofs: string[] }
    expect(proofs.map(file => file.split('-')[0])).to.have.members(['0', '1'])
    for (const file of proofs) {
      const verified = await catenary(`verify-proof ada/${file} --stream ${shop.id}`)
      expect(verified.code, verified.stderr).to.equal(0)
    }
    expect((await catenary('prove shop --header customer=alan --out ada')).stderr).to.contain("isn't empty")
    for (const line of [
      'prove shop',
      'prove shop 3 --header a=b --out x',
      'stream erase shop --header customer',
      'stream erase shop --header'
    ]) {
      expect((await catenary(line)).code, line).to.equal(2)
    }

    expect((await catenary('stream erase shop --header customer=ada --now --yes')).code).to.equal(
      0
    )
    expect(await erasedIn(shop)).to.have.length(2)
    await eventually('only one record is left', async () => (await linesOf('read shop')).join() === 'd for alan')

    await sell('d', 'bob')
    expect((await catenary('stream erase shop --header customer=bob --yes')).stderr).to.contain('--as-events')
    expect((await catenary('stream erase shop --header customer=bob --as-events --yes')).code).to.equal(0)
  })
})
