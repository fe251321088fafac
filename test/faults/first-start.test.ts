import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { connect } from '../../src/api/connect.js'
import { InvalidArgumentError, WrongDirectoryError } from '../../src/base/errors.js'
import { startTogether } from '../../src/node/start/first-start.js'
import { createNode } from '../../src/api/node/create-node.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { makeKey, peerIdOf } from '../../src/transport/keys.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { Client } from '../../src/api/surface.js'
import type { ClusterFile } from '../../src/node/start/cluster-file.js'
import type { LogLine } from '../../src/observe/log-lines.js'
import type { Node } from '../../src/api/node/create-node.js'

const FOUNDERS = ['pod-0', 'pod-1', 'pod-2']

describe('nodes that start with empty data directories', () => {
  let root: string
  let operator: Ed25519PrivateKey
  let ports: number[]
  let client: Client | undefined
  const nodes = new Map<number, Node>()
  const log: LogLine[] = []
  const folder = (number: number): string => join(root, `pod-${number}`)

  const options = (number: number): Parameters<typeof startTogether>[1] & { sources: string[] } => ({
    name: `pod-${number}`,
    listen: [`/ip4/127.0.0.1/tcp/${ports[number]}`],
    // one of them is configured with the address at which others reach it
    ...number === 3 ? { announce: [`localhost:${ports[number]}`] } : {},
    sources: ports.map(port => `/ip4/127.0.0.1/tcp/${port}`),
    joinSecret: join(root, 'secret'),
    founders: FOUNDERS,
    operators: [peerIdOf(operator)]
  })

  async function start (
    number: number,
    { signal, newDirectory, isAlone = false }: { signal?: AbortSignal, newDirectory?: boolean, isAlone?: boolean } = {}
  ): Promise<Node> {
    const { name, sources, joinSecret, listen, announce } = options(number)
    const cluster = await startTogether(folder(number), {
      ...options(number),
      newDirectory,
      signal,
      onLog: line => {
        log.push(line)
      }
    })
    const node = await createNode({
      cluster,
      data: folder(number),
      name,
      listen,
      announce,
      repairDelayMs: 2_000,
      ...isAlone ? {} : { firstPeers: { sources, joinSecret } }
    })
    nodes.set(number, node)

    return node
  }

  async function lose (number: number): Promise<void> {
    await nodes.get(number)!.stop()
    nodes.delete(number)
    await rm(folder(number), { recursive: true })
  }

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-first-start-'))
    operator = await makeKey(join(root, 'operator.key'))
    ports = await freePorts(4)
    await writeFile(join(root, 'secret'), 'a secret of more than thirty-two characters\n')
  })

  after(async () => {
    await client?.close()
    await Promise.all([...nodes.values()].map(async node => {
      await node.stop()
    }))
    await rm(root, { recursive: true, force: true })
  })

  it('wait for all founders, log the missing ones, and then form one cluster that only the operator may use', async () => {
    const first = start(0)
    await eventually(
      'the first one logs which nodes it waits for',
      () => log.some(({ message }) => message === 'waits for pod-1, pod-2')
    )
    await Promise.all([first, start(1), start(2)])

    client = await connect({ peers: [...nodes.values()].flatMap(({ addresses }) => addresses), privateKey: operator })
    const stream = await client.createStream('orders', { content: 'bytes', replication: 3 })
    await stream.append('first')
    expect((await client.cluster.nodes()).map(({ peerId }) => peerId)).to.have.members(
      [...nodes.values()].map(({ peerId }) => peerId)
    )
  })

  it('join an existing cluster: both a founder without its data and a new node', async () => {
    const before = nodes.get(0)!.peerId
    await lose(0)
    // a machine whose disk isn't mounted yet has the directory that it is mounted at, or that of another disk
    await mkdir(folder(0))
    expect(await failureOf(start(0))).to.be.instanceOf(WrongDirectoryError).with.property('message').that.includes(
      `${folder(0)} is an empty directory`
    )
    expect(await readdir(folder(0))).to.deep.equal([])
    await rm(folder(0), { recursive: true })
    expect(await failureOf(start(0))).to.be.instanceOf(WrongDirectoryError).with.property('message').that.includes(
      'began with one called pod-0'
    )
    await Promise.all([start(0, { newDirectory: true }), start(3)])

    expect(nodes.get(0)!.peerId).to.not.equal(before)
    await eventually(
      'the founder has replaced its former self',
      async () => (await client!.cluster.nodes()).length === 4
    )
    expect((await client!.cluster.nodes()).map(({ name, peerId }) => `${name} ${peerId}`)).to.have.members(
      [...nodes].map(([number, { peerId }]) => `pod-${number} ${peerId}`)
    )
    await (await client!.openStream('orders')).append('second')

    const { peerId, addresses } = nodes.get(3)!
    expect(addresses).to.deep.equal([`/dns/localhost/tcp/${ports[3]}/p2p/${peerId}`])
    expect((await client!.cluster.nodes()).find(node => node.peerId === peerId)).to.deep.include({ addresses })
  })

  it('log that their join secret is not that of the cluster, and admit no node with it', async () => {
    const joinSecret = join(root, 'changed secret')
    await writeFile(joinSecret, 'another secret of more than thirty-two characters\n')
    const problem = `${joinSecret}: this is not the cluster's join secret, so new nodes can't join with it`
    const { listen, announce } = options(3)
    await nodes.get(3)!.stop()
    const cluster = await startTogether(folder(3), options(3))
    const onLog = (line: LogLine): void => {
      log.push(line)
    }
    const changed = await createNode({ cluster, data: folder(3), listen, announce, firstPeers: { joinSecret }, onLog })
    try {
      expect(log.filter(({ message }) => message.startsWith(problem)).map(({ level }) => level)).to.deep.equal([
        'error'
      ])
      const joining = startTogether(join(root, 'late'), { name: 'late', sources: [...listen!], joinSecret })
      expect(await failureOf(joining)).to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes(
        problem
      )
    } finally {
      await changed.stop()
      await start(3)
    }
  })

  it('create nothing while the others are down, with an empty data directory or not', async () => {
    await lose(0)
    await Promise.all([1, 2, 3].map(async number => {
      await nodes.get(number)!.stop()
    }))
    log.length = 0

    const stop = new AbortController()
    const waiting = start(0, { signal: stop.signal, newDirectory: true }).catch((err: unknown) => err)
    await eventually('it waits', () => log.some(({ message }) => message === 'waits for pod-1, pod-2'))
    await Promise.all([1, 2, 3].map(async number => await start(number)))
    expect(await waiting).to.have.property('peerId')
    await eventually(
      'it is a member',
      async () =>
        (await client!.cluster.nodes()).some(({ peerId, connected }) => peerId === nodes.get(0)!.peerId && connected)
    )
  })

  it('find each other again when all of them restart at new addresses', async () => {
    const before = [...nodes.values()].map(({ peerId }) => peerId)
    await Promise.all([...nodes.values()].map(async node => {
      await node.stop()
    }))
    ports = await freePorts(4)
    await Promise.all([3, 1, 0, 2].map(async number => await start(number)))

    expect([...nodes.values()].map(({ peerId }) => peerId)).to.have.members(before)
    await client!.close()
    client = await connect({ peers: [...nodes.values()].flatMap(({ addresses }) => addresses), privateKey: operator })
    await (await client.openStream('orders')).append('third')
  })

  it('find each other again through an operator who knows their new addresses', async () => {
    await Promise.all([...nodes.values()].map(async node => {
      await node.stop()
    }))
    ports = await freePorts(4)
    await Promise.all([0, 1, 2, 3].map(async number => await start(number, { isAlone: true })))

    await client!.close()
    client = await connect({ peers: [...nodes.values()].flatMap(({ addresses }) => addresses), privateKey: operator })
    const connected = (await client.status()).flatMap(({ peerId, status }) =>
      status?.nodes.filter(other => other.connected && other.peerId !== peerId) ?? []
    )
    expect(connected).to.deep.equal([])
    // a node gives up a connection after some seconds, which a busy machine may need for it
    await eventually('nodes are introduced', async () => (await client!.cluster.introduce()).length > 0)
    await eventually('no node is left to introduce', async () => (await client!.cluster.introduce()).length === 0)
    await (await client.openStream('orders')).append('fourth')
  })

  it('start together once all have the same operator, whatever one of them had before', async () => {
    const listen = (await freePorts(2)).map(port => `/ip4/127.0.0.1/tcp/${port}`)
    const right = peerIdOf(operator)
    const wrong = peerIdOf(await makeKey(join(root, 'other.key')))
    const begin = (operators: readonly string[], signal?: AbortSignal): Array<Promise<ClusterFile>> =>
      operators.map(async (operator, index) =>
        await startTogether(join(root, `twin-${index}`), {
          name: `twin-${index}`,
          listen: [listen[index]!],
          sources: listen,
          joinSecret: join(root, 'secret'),
          founders: ['twin-0', 'twin-1'],
          operators: [operator],
          signal
        })
      )

    const stop = new AbortController()
    const differing = begin([right, wrong], stop.signal)
    expect(await Promise.all(differing).catch((err: unknown) => err)).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.includes('different operators')
    stop.abort()
    await Promise.allSettled(differing)
    // the first node that sees all others starts; the other one would then find it as a running node
    const begun = new AbortController()
    const agreeing = begin([right, right], begun.signal)
    expect((await Promise.race(agreeing)).genesis.founding!.operators).to.deep.equal([right])
    begun.abort()
    await Promise.allSettled(agreeing)
  })

  it('are in the zone in which they are started now, not the previous one', async () => {
    const [port] = await freePorts(1)
    const alone = {
      name: 'alone',
      listen: [`/ip4/127.0.0.1/tcp/${port}`],
      sources: [],
      joinSecret: join(root, 'secret'),
      founders: ['alone'],
      operators: [peerIdOf(operator)]
    }
    for (const zone of ['left', 'right']) {
      const cluster = await startTogether(join(root, 'alone'), { ...alone, zone })
      const node = await createNode({ cluster, data: join(root, 'alone'), listen: alone.listen })
      const own = node.client()
      try {
        await eventually(
          `the catalog has it in zone ${zone}`,
          async () => (await own.cluster.nodes())[0]!.zone === zone
        )
      } finally {
        await own.close()
        await node.stop()
      }
    }
  })

  it('report errors in their options', async () => {
    const failure = async (change: object): Promise<unknown> =>
      await startTogether(join(root, 'new'), { ...options(3), ...change }).catch((err: unknown) => err)
    await writeFile(join(root, 'short'), 'secret')

    expect(await failure({ joinSecret: join(root, 'short') })).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.includes('at least 32')
    expect(await failure({ joinSecret: join(root, 'none') })).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.includes('ENOENT')
    expect(await failure({ founders: ['pod-3'], operators: [] })).to.be.instanceOf(InvalidArgumentError).with.property(
      'message'
    ).that.includes('operators')
    expect(await failure({ sources: ['nowhere'] })).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .includes('nowhere')
  })
})
