/** Runs the setup of `docs/learn/service.md`, and attacks the audit trail with the service's key. */
import { runInThisContext } from 'node:vm'
import { expect } from 'chai'
import { companionName, groupStreamName, idLogName } from '../../src/chain/index.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { snippetsOf } from '../docs/snippets.js'
import type { Client, Stream } from '../../src/api/surface.js'

describe("a service's key, as the page on services sets it up", () => {
  let cluster: VirtualCluster
  let operator: Client
  let creator: Client
  let service: Client
  let events: Stream
  let token: string

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true, hasArchive: true })
    const privateKey = cluster.newKey()
    operator = await cluster.operator()
    creator = await cluster.connect(undefined, { privateKey })
    service = await cluster.connect()
    await operator.access.group({ name: '@webhooks', peers: [service.peerId] })
    await operator.access.grant({ subject: creator.peerId, rights: ['operate'], streams: '*' })

    const program = snippetsOf('docs/learn/service.md', 'js')[0]!.replace(/^import .*/m, '')
    const setUp = runInThisContext(`async connect => {${program}}`) as (connect: () => Promise<Client>) => Promise<void>
    await setUp(async () => await cluster.connect(undefined, { privateKey }))
    await operator.access.revoke({ subject: creator.peerId, streams: '*' })

    events = await service.openStream('events')
    token = (await events.append({ key: 'ada', value: 'evidence' }, { id: 'one' })).token
  })
  after(async () => {
    await cluster.stop()
  })

  it('is refused every call that could destroy records, or gain the permission to', async () => {
    const { access, cluster: nodes, peerId } = service
    const node = cluster.file.nodes[0]!.peerId
    const group = events.group('count')
    const attacks: Array<() => Promise<unknown>> = [
      () => events.erase([token]),
      () => events.erase([token], { delayMs: 0 }),
      () => events.eraseKey('ada'),
      () => events.trim({ before: 'end' }),
      () => events.partitions[0]!.trim({ before: 'end' }),
      () => events.lock(),
      () => events.remove({ graceMs: 0 }),
      () => service.removeStream(events.id),
      () => events.compact(),
      () => events.alter({ compact: true }),
      () => events.alter({ retention: { segments: 1 } }),
      () => events.alter({ replication: 1 }),
      () => events.alter({ durability: 'interval' }),
      () => events.alter({ keyIndex: false }),
      () => events.alter({ partitions: 2 }),
      () => events.alter({ admins: [peerId] }),
      () => events.alter({ writers: ['*'] }),
      () => service.recoverStream('events', { acceptLoss: true }),
      () => service.createStream(companionName('events'), { content: 'bytes' }),
      () => service.createStream('events/pipelines/eraser', { content: 'bytes' }),
      async () => await (await service.openStream(idLogName('events'))).remove(),
      async () => await (await service.openStream(idLogName('events'))).trim({ before: 'end' }),
      async () => await (await service.openStream(groupStreamName('events', 'count'))).append('forged'),
      () => group.delete(),
      () => group.reset('end'),
      () => group.skip([0]),
      () => group.pause(),
      () => group.alter({ maxDeliveries: 1 }),
      () => access.grant({ subject: peerId, rights: ['admin'], streams: 'events' }),
      () => access.grant({ subject: peerId, rights: ['erase'], streams: 'events' }),
      () => access.grant({ subject: peerId, rights: ['operate'], streams: '*' }),
      () => access.revoke({ subject: operator.peerId, streams: '*' }),
      () => access.group({ name: '@webhooks', peers: [peerId, creator.peerId] }),
      () => service.users.set('thief', { password: 'a long password' }),
      () => nodes.setRecoveryKeys([peerId]),
      () => nodes.ticket(),
      () => nodes.drain(node),
      () => nodes.remove(node, { force: true, acceptLoss: true }),
      () => nodes.forget(node),
      () => nodes.archive.enable(),
      () => nodes.archive.configureStream(events.id, { keepLocalMs: 0 }),
      () => nodes.archive.discard(events.id)
    ]
    const notDenied: string[] = []
    for (const attack of attacks) {
      const outcome = await attack().then(() => 'it has worked', String)
      if (!outcome.startsWith('NotAllowedError')) {
        notDenied.push(`${String(attack)}: ${outcome}`)
      }
    }

    expect(notDenied).to.deep.equal([])
    expect((await events.poll({ fresh: true })).map(block => block.token)).to.deep.equal([token])
  })

  it("can't remove a record from the history by deleting its key", async () => {
    await events.table().delete('ada')
    const { value: first } = await events.stream({ key: 'ada', limit: 1 }).next()

    expect(first?.text()).to.equal('evidence')
  })

  it('is told the name of the stream in a refusal', async () => {
    expect((await failureOf(events.alter({ retention: { segments: 1 } }))).message).to.contain('to trim events,')
    expect((await failureOf(events.lock())).message).to.contain('to lock events,')
  })

  it('is told both possible causes once it has lost all permissions for an open stream', async () => {
    const counts = await service.openStream('counts')
    await operator.access.revoke({ subject: '@webhooks', streams: 'counts' })
    await cluster.sleep(2_000)
    const table = counts.table()
    const calls = [table.get('a'), table.update('b', () => '1'), table.put('c', '1'), counts.tail()]

    for (const err of await Promise.all(calls.map(failureOf))) {
      expect(err.message).to.match(/counts not found: it no longer exists, or .* permissions/)
      expect(err.cause ?? err).to.include({ name: 'StreamNotFoundError' })
    }
  })

  it('is replaced by a key with the same permissions, and the creator of the stream keeps none', async () => {
    const successor = await cluster.connect()
    await operator.access.group({ name: '@webhooks', peers: [successor.peerId] })
    await cluster.sleep(1_000)
    await (await successor.openStream('events')).append({ key: 'bob', value: 'more' })

    expect(await failureOf(events.append({ key: 'bob', value: 'late' }))).to.include({ category: 'denied' })
    const regain = creator.access.grant({ subject: creator.peerId, rights: ['admin'], streams: 'events' })
    expect(await failureOf(regain)).to.include({ category: 'denied' })
  })
})
