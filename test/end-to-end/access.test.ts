/** Permissions with real nodes: a stranger is refused, a grant gives access, and a revocation ends it. */
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect } from 'chai'
import { InvalidArgumentError, NotAllowedError, StreamLockedError, StreamNotFoundError } from '../../src/base/errors.js'
import { accessAt } from '../../src/cli/proofs/access-before.js'
import { revoke } from '../../src/cli/commands/revoke.js'
import { eventually, refusalOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { statusOfAll } from '../cluster/statuses.js'
import type { Output, Terminal } from '../../src/cli/output/terminal.js'
import type { Client, From, Stream } from '../../src/api/surface.js'

const failureOf = async (promise: Promise<unknown>): Promise<unknown> =>
  await promise.then(() => 'nothing failed', (err: unknown) => err)

describe('a cluster with permissions', () => {
  let cluster: LocalCluster
  let operator: Client
  let stranger: Client
  let orders: Stream

  before(async () => {
    cluster = await LocalCluster.start(3, { closed: true })
    operator = await cluster.operator()
    stranger = await cluster.connect()
    orders = await operator.createStream('orders', { content: 'bytes' })
    await orders.append('first')
  })

  after(async () => {
    await cluster.stop()
  })

  it('rejects all requests of a client without permissions, and names the missing one', async () => {
    const refused = async (promise: Promise<unknown>, right: string): Promise<void> => {
      const err = await failureOf(promise)
      expect(err).to.be.instanceOf(NotAllowedError).with.property('right', right)
      expect(err).to.have.property('peer', stranger.peerId)
    }

    await refused(stranger.createStream('mine', { content: 'bytes' }), 'create')
    await refused(stranger.listStreams(), 'read')
    for (const name of ['orders', 'nothing', orders.id]) {
      await refused(stranger.openStream(name), 'read')
    }
    const [report] = await stranger.status()
    expect(report!.error).to.be.instanceOf(NotAllowedError)
    await refused(stranger.access.list(), 'read')
    await refused(stranger.access.grant({ subject: stranger.peerId, rights: ['read'], streams: '*' }), 'read')
  })

  it('rejects requests beyond the permissions of a client', async () => {
    await operator.access.grant({ subject: stranger.peerId, rights: ['read'], streams: 'orders' })
    await operator.createStream('secret', { content: 'bytes' })
    const mine = await stranger.openStream('orders')

    expect((await mine.poll({ fresh: true })).map(({ data }) => Buffer.from(data).toString())).to.deep.equal(['first'])
    expect(await failureOf(mine.append('no'))).to.be.instanceOf(NotAllowedError).with.property('right', 'append')
    expect(await failureOf(mine.lock())).to.be.instanceOf(NotAllowedError).with.property('right', 'admin')
    expect(await failureOf(mine.alter({ readers: ['*'] }))).to.be.instanceOf(NotAllowedError).with.property(
      'right',
      'admin'
    )
    expect((await stranger.listStreams()).map(({ name }) => name)).to.deep.equal(['orders'])
    expect(await failureOf(stranger.openStream('secret'))).to.be.instanceOf(StreamNotFoundError)
    const told = (await statusOfAll(stranger)).flatMap(({ shards }) => shards).map(({ name }) => name)
    expect(new Set(told)).to.deep.equal(new Set(['orders']))
  })

  it('accepts granted requests at every node, and lists the grant that allows them', async () => {
    await operator.access.grant({ subject: stranger.peerId, rights: ['create'], streams: 'team.*' })
    const mine = await stranger.createStream('team.a', { content: 'bytes' })
    await mine.append('mine')
    await mine.alter({ readers: ['*'] })

    // a node that answers may not have the change yet
    const settings = await eventually('the readers are known', async () => {
      const { settings } = await mine.info()
      return settings.readers.includes('*') && settings
    })
    const grants = await eventually('their grant is known', async () => {
      const all = (await stranger.access.list()).map(({ right, pattern }) => `${right} ${pattern}`)
      return all.includes('read team.a') && all
    })
    expect(settings).to.deep.include({ readers: ['*'], admins: [stranger.peerId] })
    expect(grants).to.have.members([
      'read orders',
      'create team.*',
      'read team.a',
      'admin team.a'
    ])
    expect(await failureOf(stranger.access.grant({ subject: stranger.peerId, rights: ['read'], streams: 'secret' }))).to
      .be.instanceOf(NotAllowedError).with.property('right', 'admin')

    const friend = await (await cluster.connect()).openStream('team.a')
    expect(await friend.poll({ fresh: true })).to.have.length(1)
    await mine.alter({ readers: [] })
    expect(await refusalOf(async () => await friend.poll())).to.be.instanceOf(NotAllowedError)
    await mine.lock()
  })

  it('reports that a stream is locked to a client that may only append', async () => {
    const locked = await operator.createStream('locked', { content: 'bytes' })
    await locked.append('last')
    const writer = await cluster.connect()
    await operator.access.grant({ subject: writer.peerId, rights: ['append'], streams: 'locked' })
    const mine = await writer.openStream('locked')
    await locked.lock()
    expect(await failureOf(mine.append('more'))).to.be.instanceOf(StreamLockedError)
    expect(await failureOf((await writer.openStream('locked')).append('more'))).to.be.instanceOf(StreamLockedError)
    const late = await cluster.connect()
    await operator.access.grant({ subject: late.peerId, rights: ['append'], streams: 'locked' })
    expect(await failureOf((await late.openStream('locked')).append('more'))).to.be.instanceOf(StreamLockedError)
  })

  it('ends the activities of a client whose grant is revoked: a following read, a waiting long poll, a writer', async () => {
    await operator.access.grant({ subject: stranger.peerId, rights: ['read', 'append'], streams: 'orders' })
    const mine = await stranger.openStream('orders')
    const following = Promise.withResolvers<void>()
    const reading = failureOf((async () => {
      for await (const { data } of mine.stream({ from: 'start', follow: true })) {
        if (Buffer.from(data).toString() === 'go') {
          following.resolve()
        }
      }
    })())
    await mine.append('go')
    await following.promise
    const writer = mine.writer()
    const { token } = await writer.append('last')
    const polling = failureOf(mine.longPoll({ after: token, waitMs: 60_000 }))

    await operator.access.revoke({ subject: stranger.peerId, streams: 'orders' })
    const ended = [
      ...await Promise.all([reading, polling]),
      await refusalOf(async () => await writer.append('too late'))
    ]

    expect(ended.map(err => (err as Error).name)).to.deep.equal(Array(3).fill('NotAllowedError'))
  })

  it('shows a group to a reader, and lets it join only with the permission to consume', async () => {
    const group = orders.group('billing', { from: 'start' })
    const { stream } = await group.create()
    const client = await cluster.connect()
    await operator.access.grant({ subject: client.peerId, rights: ['read'], streams: 'orders' })
    const own = (await client.openStream('orders')).group('billing')
    expect((await own.info()).lagRecords).to.be.greaterThan(0)
    expect(await failureOf(own.next())).to.be.instanceOf(NotAllowedError).with.property('right', 'consume')
    await own.close()

    await operator.access.grant({ subject: client.peerId, rights: ['consume'], streams: 'orders' })
    const delivery = await own.next()
    expect(delivery!.record.height).to.equal(0)
    await delivery!.ack()
    await own.close()
    expect((await group.info()).stream).to.equal(stream)
  })

  it('reports that the stream has data to a client that may only append', async () => {
    await (await operator.createStream('once', { content: 'bytes' })).append('first')
    await operator.access.grant({ subject: stranger.peerId, rights: ['append'], streams: 'once' })
    const appending = await eventually(
      'the grant is in effect',
      async () => await stranger.openStream('once').catch(() => undefined)
    )

    expect(await failureOf(appending.append('second', { expectTail: 'empty' }))).to.have.property(
      'name',
      'TailMismatchError'
    )
  })

  it('lists remaining wider grants in the command that revokes one', async () => {
    const subject = stranger.peerId
    await operator.access.grant({ subject, rights: ['append', 'admin'], streams: 'invoices*' })
    const notes: string[] = []
    const output = {
      summary: async () => {},
      note: (text: string) => {
        notes.push(text)
      }
    } as unknown as Output
    const terminal = { interrupt: new AbortController().signal } as unknown as Terminal
    await revoke(operator, { subject, rights: ['append'], streams: 'invoices*' }, terminal, output)
    await revoke(operator, { subject, streams: 'invoices*' }, terminal, output)

    expect(notes).to.have.length(1)
    expect(notes[0]).to.contain(`${subject} still has admin on invoices*`)
  })

  it("accepts a credential at every node, and after the node's restart", async () => {
    const issuer = await cluster.connect()
    await operator.access.grant({ subject: issuer.peerId, rights: ['append', 'read'], streams: 'orders' })
    const privateKey = await generateKeyPair('Ed25519')
    const until = new Date(Date.now() + 60_000)
    const credential = await issuer.access.credential({
      holder: peerIdFromPrivateKey(privateKey).toString(),
      rights: ['read'],
      streams: '*',
      until
    })
    const holder = await cluster.connect(undefined, { privateKey, credential })
    const read = await holder.openStream('orders')

    expect(await read.poll({ limit: 1, fresh: true })).to.have.length(1)
    expect(await failureOf(read.append('no'))).to.be.instanceOf(NotAllowedError)
    expect(await failureOf(holder.openStream('secret'))).to.be.instanceOf(StreamNotFoundError)
    await cluster.stopNode(0)
    await cluster.startNode(0)
    expect(await read.poll({ limit: 1, fresh: true })).to.have.length(1)

    const thief = await cluster.connect(undefined, { credential })
    expect(await failureOf(thief.openStream('orders'))).to.be.instanceOf(NotAllowedError).with.property('message').that
      .includes('use a credential for')
    expect(await failureOf(cluster.connect(undefined, { credential: credential.slice(0, -9) }))).to.be.instanceOf(
      InvalidArgumentError
    ).with.property('message').that.includes('incomplete')
    await operator.access.revoke({ subject: issuer.peerId, streams: 'orders' })
    expect(await refusalOf(async () => await read.poll({ limit: 1 }))).to.be.instanceOf(NotAllowedError)
  })

  it('shows an operator the permissions at any time, from the blocks of its catalog', async () => {
    const mayRead = async (at: From): Promise<string[]> =>
      (await accessAt(operator, at, { peer: stranger.peerId, pattern: 'past' }, new AbortController().signal)).map((
        { right }
      ) => right)
    const granted = await operator.access.grant({ subject: stranger.peerId, rights: ['read'], streams: 'past' })
    const revoked = await operator.access.revoke({ subject: stranger.peerId, streams: 'past' })

    expect(await Promise.all([granted - 1, granted, revoked, new Date(0), 'end'].map(mayRead))).to.deep.equal([
      [],
      ['read'],
      [],
      [],
      []
    ])
    expect(await failureOf(accessAt(stranger, 'end', {}, new AbortController().signal))).to.have.property('name').that
      .is.oneOf(['NotAllowedError', 'StreamNotFoundError'])
  })

  it('keeps its permissions after a restart of all nodes', async () => {
    await operator.access.grant({ subject: stranger.peerId, rights: ['read'], streams: 'orders' })
    await Promise.all([0, 1, 2].map(async index => {
      await cluster.stopNode(index)
    }))
    await Promise.all([0, 1, 2].map(async index => {
      await cluster.startNode(index)
    }))

    const again = await stranger.openStream('orders')
    expect(await again.poll({ limit: 1, fresh: true })).to.have.length(1)
    expect(await failureOf(again.append('no'))).to.be.instanceOf(NotAllowedError)
  })
})
