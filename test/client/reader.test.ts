import { expect } from 'chai'
import {
  BlockKind,
  decodeDescriptor,
  encodeDescriptor,
  encodeProducers,
  Frame,
  hashToId
} from '../../src/chain/index.js'
import { withErased } from '../chain/examples.js'
import {
  RecordNotFoundError,
  BrokenChainError,
  BusyError,
  InvalidArgumentError,
  InvalidCertificateError,
  InvalidTokenError,
  NotAllowedError,
  NotKnownYetError,
  StreamUnavailableError,
  UnconfirmedError
} from '../../src/base/errors.js'
import { Client } from '../../src/api/surface.js'
import { TAIL_EVERY_MS } from '../../src/protocols/read/service.js'
import { ManualClock } from '../manual-clock.js'
import { FakeConnector } from './fake-node.js'
import { appendNumbers, collect, numbers, rejection, setup, text } from './support.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Certificate } from '../../src/chain/index.js'
import type { From, StreamRecord } from '../../src/api/surface.js'
import type { ReadEvent } from '../../src/protocols/read/service.js'
import type { FakeNode } from './fake-node.js'
import type { Setup } from './support.js'

/** Changes the frames that a node sends. */
function garble (node: FakeNode, change: (bytes: Buffer, height: number) => void): void {
  node.readAs = event => {
    if (event.type !== 'frames') {
      return event
    }
    const bytes = Buffer.from(event.bytes)
    change(bytes, Number(bytes.readBigUInt64LE(16)))
    return { ...event, bytes }
  }
}

describe('reading a stream', () => {
  let all: Setup
  let tokens: string[]

  /** three segments: 0 to 9, seal, 11 to 20 (block 10 to 19), producers and seal, then block 20 to 29 */
  beforeEach(async () => {
    all = await setup()
    const { log, stream, cluster } = all
    tokens = await appendNumbers(stream, 0, 10)
    log.seal(cluster.shards)
    tokens.push(...await appendNumbers(stream, 10, 20))
    log.control(BlockKind.producers, encodeProducers(0, 1, []))
    log.seal(cluster.shards.slice(1))
    cluster.master = cluster.node(1)
    tokens.push(...await appendNumbers(stream, 20, 30))
  })
  afterEach(async () => all.client.close())

  const read = async (from: From, limit?: number): Promise<string[]> =>
    (await collect(all.stream.stream(onlyGiven({ from, limit })))).map(block => text(block.data))

  const readTrusting = async (): Promise<string[]> =>
    (await collect(all.stream.stream({ trust: 'node' }))).map(block => text(block.data))

  /** Expects a read to fail at a height whose erasure one of two shards denies, which proves no lie. */
  const expectUndecided = async (reading: Promise<unknown>, height: number): Promise<void> => {
    expect(await rejection(reading)).to.be.instanceOf(StreamUnavailableError)
      .with.property('message').that.includes(`the data at height ${height} was erased`)
  }

  const onlyNode = (index: number): FakeNode => {
    all.cluster.nodes.forEach((node, other) => {
      node.isDown = other !== index
    })
    return all.cluster.node(index)
  }

  it('passes through all segments, and yields only data', async () => {
    const blocks = await collect(all.stream.stream())

    expect(blocks.map(block => text(block.data))).to.deep.equal(numbers(0, 30))
    expect(blocks.map(block => block.token)).to.deep.equal(tokens)
    expect(blocks[10]?.height).to.equal(11)
    expect(blocks[20]?.height).to.equal(23)
    expect(
      blocks.every((block, index) => index === 0 || block.timestamp >= (blocks[index - 1] as StreamRecord).timestamp)
    ).to.equal(true)
  })

  it('starts at a token, a height, a time, or the end', async () => {
    const time = new Date(Math.ceil((all.log.segments[1]?.frames[5]?.timestamp ?? 0) / 1000))

    expect(await read(tokens[12] as string)).to.deep.equal(numbers(12, 30))
    expect(await read(12)).to.deep.equal(numbers(11, 30))
    expect(await read(21)).to.deep.equal(numbers(20, 30))
    expect(await read(time)).to.deep.equal([])
    expect(await read(new Date(0))).to.deep.equal(numbers(0, 30))
    expect(await read('end')).to.deep.equal([])
  })

  it('follows at one node until that is silent for longer than allowed', async () => {
    const clock = new ManualClock()
    const { cluster, client, stream } = await setup({ clock, requestTimeoutMs: 200 })
    const reads = (): number => cluster.nodes.reduce((sum, node) => sum + node.reads.length, 0)
    const following = stream.stream({ from: 0, follow: true })
    const next = following.next()
    await clock.advance(0)
    const before = reads()
    await clock.advance(TAIL_EVERY_MS + 199)
    expect(reads()).to.equal(before)
    await clock.advance(1)
    await clock.advance(5) // the pause before another one is asked
    expect(reads()).to.equal(before + 1)

    await appendNumbers(stream, 0, 1)
    expect(text((await next).value!.data)).to.equal('block 0')
    await following.return()
    await client.close()
  })

  it('returns nothing for an empty range, and does not wait for data that a node sends beyond the end', async () => {
    expect(await collect(all.stream.stream({ from: new Date(0), until: 0 }))).to.deep.equal([])
    all.cluster.nodes.forEach(node => {
      let before: ReadEvent
      // in the place of the end comes the frame before it again
      node.readAs = event => event.type === 'end' ? before : before = event
    })
    expect((await collect(all.stream.stream({ from: 3, limit: 1 }))).map(({ data }) => text(data))).to.deep.equal([
      'block 3'
    ])
  })

  it('does not wait for a node that has sent everything and falls silent', async () => {
    all.cluster.nodes.forEach(node => {
      node.readAs = event => {
        node.isStalled = event.type === 'frames'
        return event
      }
    })
    expect((await collect(all.stream.stream({ from: 3, limit: 1 }))).map(({ data }) => text(data))).to.deep.equal([
      'block 3'
    ])
    expect(all.cluster.nodes.reduce((sum, { reads }) => sum + reads.length, 0)).to.equal(1)
  })

  it('counts back from a height like from the end', async () => {
    const page = async (until?: number): Promise<string[]> =>
      (await collect(all.stream.stream(onlyGiven({ last: 7, until })))).map(({ data }) => text(data))
    expect(await page()).to.deep.equal(numbers(23, 30))
    expect(await page(26)).to.deep.equal(numbers(16, 23))
    expect(await page(5)).to.deep.equal(numbers(0, 5))
  })

  it('takes a single request for a number of blocks after a token', async () => {
    expect(await all.stream.poll({ after: tokens[2]!, limit: 3 })).to.have.length(3)
    expect(all.cluster.nodes.reduce((sum, { reads }) => sum + reads.length, 0)).to.equal(1)
  })

  it('continues after a token, with or without further blocks', async () => {
    const after = async (token: string, follow = false): Promise<string[]> =>
      (await collect(all.stream.stream({ after: token, limit: follow ? 1 : 0, follow }))).map(block => text(block.data))

    expect(await after(tokens[12]!)).to.deep.equal(numbers(13, 30))
    expect(await after(tokens[29]!)).to.deep.equal([])
    const following = after(tokens[29]!, true)
    await appendNumbers(all.stream, 30, 31)
    expect(await following).to.deep.equal(['block 30'])
  })

  it('counts back from the end in data blocks, across seals', async () => {
    const last = async (last: number): Promise<string[]> =>
      (await collect(all.stream.stream({ last }))).map(block => text(block.data))

    for (const count of [0, 1, 9, 10, 11, 25, 30, 31, 1000]) {
      expect(await last(count)).to.deep.equal(numbers(Math.max(0, 30 - count), 30))
    }
    expect(() => all.stream.stream({ last: 3, after: tokens[0]! })).to.throw(InvalidArgumentError, 'after and last')
  })

  it('starts in the middle of a frame with many blocks', async () => {
    const writer = all.stream.writer()
    await writer.sink(numbers(30, 50).map(block => Buffer.from(block)))
    const blocks = await collect(all.stream.stream({ from: 40 }))

    expect(blocks.map(block => text(block.data))).to.deep.equal(numbers(37, 50))
    expect(await read(blocks[3]?.token as string, 2)).to.deep.equal(numbers(40, 42))
  })

  it('stops at a limit, or before a height', async () => {
    expect(await read('start', 15)).to.deep.equal(numbers(0, 15))
    expect((await collect(all.stream.stream({ from: 5, until: 14 }))).map(block => text(block.data))).to.deep.equal(
      numbers(5, 13)
    )
    expect(await collect(all.stream.stream({ from: 5, until: 5 }))).to.deep.equal([])
  })

  it('continues from another node when one breaks off, without a repeat or a gap', async () => {
    for (const node of all.cluster.nodes) {
      node.breakAfter = 3
    }

    expect(await read('start')).to.deep.equal(numbers(0, 30))
  })

  it('continues from another node when one stops answering', async () => {
    const seen: string[] = []
    for await (const block of all.stream.stream({ node: all.cluster.node(0).peerId })) {
      seen.push(text(block.data))
      all.cluster.node(0).isStalled = seen.length >= 3
    }

    expect(seen).to.deep.equal(numbers(0, 30))
  })

  it('skips nothing when its consumer was slow and its master was away for a moment', async () => {
    const clock = new ManualClock()
    const { cluster: { nodes: [master, ...others] }, client, stream } = await setup({
      clock,
      requestTimeoutMs: 3_000,
      deadlineMs: 30_000
    })
    await appendNumbers(stream, 0, 3)
    others[0]!.behindFrom = 3
    others[1]!.readAs = () => {
      throw new BusyError('it only confirms')
    }
    await appendNumbers(stream, 3, 9)
    // what the node lacks that it begins with comes from the master
    const blocks = stream.stream({ node: others[0]!.peerId })
    const seen = [await blocks.next(), await blocks.next(), await blocks.next(), await blocks.next()].map(({ value }) =>
      text(value!.data)
    )
    master!.isDown = true
    await clock.advance(60_000)
    const { asked } = master!
    const rest = collect(blocks)
    while (master!.asked === asked) {
      await clock.advance(0)
    }
    master!.isDown = false

    expect([...seen, ...(await clock.until(rest)).map(({ data }) => text(data))]).to.deep.equal(numbers(0, 9))
    await client.close()
  })

  it('continues after a moment without any node, however slow its consumer was before', async () => {
    const clock = new ManualClock()
    const { cluster: { nodes }, client, stream } = await setup({ clock, requestTimeoutMs: 3_000, deadlineMs: 30_000 })
    await appendNumbers(stream, 0, 2)
    const blocks = stream.stream({ follow: true })
    await blocks.next()
    nodes.forEach(node => {
      node.isDown = true
    })
    await clock.advance(60_000)
    const next = blocks.next()
    next.catch(() => {/* thrown below */})
    await clock.advance(100)
    nodes.forEach(node => {
      node.isDown = false
    })

    expect(text((await clock.until(next)).value!.data)).to.equal('block 1')
    await blocks.return()
    await client.close()
  })

  it('reads a segment from any node that holds it', async () => {
    const [first, second, third] = all.log.segments.map(segment => segment.id) as [string, string, string]
    all.cluster.node(0).lacks.add(second).add(third)
    all.cluster.node(1).lacks.add(first).add(third)
    all.cluster.node(2).lacks.add(first).add(second)

    expect(await read('start', 20)).to.deep.equal(numbers(0, 20))
    expect(await readTrusting()).to.deep.equal(numbers(0, 30))
  })

  for (
    const [what, change, reason] of [
      ['data', (bytes: Buffer) => {
        bytes[135] = (bytes[135] ?? 0) ^ 0xff
      }, /hashes of the records/],
      ['a hash', (bytes: Buffer) => {
        bytes[96 + 5] = (bytes[96 + 5] ?? 0) ^ 1
      }, /hashes of the records|prevHash/],
      ['a height', (bytes: Buffer) => {
        bytes.writeBigUInt64LE(1000n, 16)
      }, /height/],
      ['a time', (bytes: Buffer) => {
        bytes.writeBigUInt64LE(1n, 24)
      }, /time/],
      ['a link', (bytes: Buffer) => {
        bytes.fill(7, 64, 96)
      }, /prevHash/],
      ['data erased', (bytes: Buffer) => {
        bytes.set(withErased(new Frame(bytes), 0).bytes)
      }, /wasn't erased/],
      ['the frame itself', (bytes: Buffer) => {
        bytes[0] = 0
      }, /CTN2/]
    ] as const
  ) {
    it(`reads from another node what one sends with ${what} changed, and fails if no other node has it`, async () => {
      const change4 = (bytes: Buffer, height: number): void => {
        if (height === 4) {
          change(bytes)
        }
      }
      garble(all.cluster.node(0), change4)
      garble(all.cluster.node(1), change4)
      expect(await read('start')).to.deep.equal(numbers(0, 30))

      garble(all.cluster.node(2), change4)
      const seen: string[] = []
      const error = await rejection((async () => {
        for await (const block of all.stream.stream()) {
          seen.push(text(block.data))
        }
      })())
      expect(error).to.be.instanceOf(BrokenChainError).with.property('message').that.matches(reason)
      expect(error.message).to.contain(`(from ${all.cluster.node(0).peerId.slice(0, 8)}`)
      expect((error as BrokenChainError).height).to.be.oneOf([4, 1000])
      expect(seen).to.deep.equal(numbers(0, 4))
    })
  }

  it('skips erased data once a majority of the nodes confirms that it was erased', async () => {
    const { cluster, stream } = all
    const change = (bytes: Buffer, height: number): void => {
      if (height === 4) {
        bytes.set(withErased(new Frame(bytes), 0).bytes)
      }
    }
    cluster.nodes.forEach(node => {
      garble(node, change)
    })
    const erasure = {
      height: 9,
      ranges: [{ from: 4, to: 5 }],
      records: 1,
      by: '',
      reference: '',
      requestedAt: 1,
      dueAt: 1
    }
    // the newest segment has no shard on the first node
    const [outside, first, second] = cluster.nodes.map(({ peerId }) => peerId) as [string, string, string]
    cluster.erasures = [{ ...erasure, due: 9, nodes: [outside, first] }]
    await expectUndecided(read('start'), 4)
    for (const wrong of [erasure, { ...erasure, ranges: [{ from: 5, to: 9 }], due: 9 }]) {
      cluster.erasures = [wrong]
      expect(await rejection(read('start'))).to.be.instanceOf(BrokenChainError).with.property('height', 4)
    }
    cluster.erasures = [{ ...erasure, due: 9, nodes: [first, second] }]
    expect(await read('start')).to.deep.equal(numbers(0, 30).filter(text => text !== numbers(4, 5)[0]))
    expect((await stream.verify()).erased).to.equal(1)

    // another node confirms in the place of a shard that has left
    cluster.erasures = [{ ...erasure, due: 9, nodes: [outside, first] }]
    cluster.node(2).isDown = true
    expect(await readTrusting()).to.have.length(29)
  })

  it('gives shards that are behind a second chance to confirm an erasure', async () => {
    const { cluster, connector } = all
    cluster.nodes.forEach(node => {
      garble(node, (bytes, height) => {
        if (height === 4) {
          bytes.set(withErased(new Frame(bytes), 0).bytes)
        }
      })
    })
    const erasure = { height: 9, records: 1, by: '', reference: '', requestedAt: 1, dueAt: 1, due: 9 }
    cluster.erasures = [{ ...erasure, ranges: [{ from: 4, to: 5 }] }]
    const list = connector.listErasures.bind(connector)
    connector.listErasures = async (peer, request, signal) =>
      request.fresh === true ? await list(peer, request, signal) : []

    expect(await read('start')).to.have.length(29)
  })

  it('does not let a node confirm its own erasure by calling itself the only shard', async () => {
    const { cluster } = all
    const [, liar] = cluster.shards
    cluster.nodes.forEach(node => {
      garble(node, (bytes, height) => {
        if (height === 14) {
          bytes.set(withErased(new Frame(bytes), 0).bytes)
        }
      })
      const garbled = node.readAs!
      node.readAs = event =>
        event.type !== 'segment' ? garbled(event) : {
          ...event,
          descriptorBytes: encodeDescriptor({ ...decodeDescriptor(event.descriptorBytes), shards: [liar!], master: 0 })
        }
    })
    const erasure = { height: 9, records: 1, by: '', reference: '', requestedAt: 1, dueAt: 1, due: 9 }
    cluster.erasures = [{ ...erasure, ranges: [{ from: 14, to: 15 }], nodes: [liar!.peerId] }]

    expect(await rejection(read(12, 5))).to.be.instanceOf(BrokenChainError).with.property('height', 12)
  })

  it('does not believe an erasure that one node lists together with a real one', async () => {
    const { cluster } = all
    cluster.nodes.forEach(node => {
      garble(node, (bytes, height) => {
        if (height === 4 || height === 6) {
          bytes.set(withErased(new Frame(bytes), 0).bytes)
        }
      })
    })
    const erasure = { records: 1, by: '', reference: '', requestedAt: 1, dueAt: 1, due: 9 }

    all.log.seal(cluster.shards)
    for (const { peerId: liar } of cluster.nodes) {
      cluster.erasures = [
        { ...erasure, height: 8, ranges: [{ from: 4, to: 5 }] },
        { ...erasure, height: 9, ranges: [{ from: 6, to: 7 }], nodes: [liar] }
      ]
      expect(await rejection(read('start'))).to.be.instanceOf(BrokenChainError).with.property('height', 6)
    }
  })

  it('yields the valid frames before an invalid one in the same piece, if it trusts the node', async () => {
    const node = onlyNode(0)
    const frames = all.log.segments[0]?.frames ?? []
    const bytes = Buffer.concat(frames.slice(0, 4).map(frame => frame.bytes))
    const bad = Buffer.from(frames[4]?.bytes ?? [])
    bad[130] = 0xff
    node.readAs = event => event.type === 'frames' ? { ...event, bytes: Buffer.concat([bytes, bad]) } : event

    const seen: string[] = []
    const error = await rejection((async () => {
      for await (const block of all.stream.stream({ trust: 'node' })) {
        seen.push(text(block.data))
      }
    })())
    expect(seen).to.deep.equal(numbers(0, 4))
    expect(error).to.be.instanceOf(BrokenChainError)
    expect(await rejection(all.stream.stream().next())).to.be.instanceOf(BrokenChainError).with.property('height', 4)
  })

  it('rejects a segment other than the one that the seal names', async () => {
    const other = all.log.segments[2]
    onlyNode(0).readAs = (event: ReadEvent) =>
      event.type === 'segment' && event.number === 1
        ? { ...event, descriptorBytes: other?.descriptorBytes ?? event.descriptorBytes }
        : event

    expect((await rejection(read('start'))).message).to.contain("is not the one that the stream's seals name")
    expect((await rejection(readTrusting())).message).to.contain('does not match the chain')
  })

  it('rejects a segment that ends without a seal', async () => {
    const node = onlyNode(0)
    node.readAs = event =>
      event.type === 'frames' && event.bytes[4] === BlockKind.seal ? { type: 'end', reason: 'sealed' } : event

    expect((await rejection(read('start'))).message).to.contain('without a seal')
  })

  it('rejects a seal whose successor begins elsewhere', async () => {
    all.log.seal(all.cluster.shards, { baseHeight: 1000 })

    expect((await rejection(read('start'))).message).to.contain("the seal's successor doesn't follow")
  })

  it('rejects data after the table of producers', async () => {
    all.log.control(BlockKind.producers, encodeProducers(0, 1, []))
    await appendNumbers(all.stream, 30, 31)

    expect((await rejection(read('start'))).message).to.contain('data comes after the table of producers')
  })

  it('fails immediately when no node gives permission', async () => {
    for (const node of all.cluster.nodes) {
      node.readAs = () => {
        throw new NotAllowedError(all.client.peerId, 'read', all.stream.id)
      }
    }

    expect(await rejection(read('start'))).to.be.instanceOf(NotAllowedError)
  })

  it('names the nodes that were tried when none answers', async () => {
    for (const node of all.cluster.nodes) {
      node.isDown = true
    }
    const error = await rejection(read('start'))

    expect(error).to.be.instanceOf(StreamUnavailableError)
    expect(error.message).to.contain(all.cluster.node(1).peerId)
  })

  it('follows across a seal, and after the loss of the node that it follows', async () => {
    const abort = new AbortController()
    const seen: string[] = []
    const done = (async () => {
      for await (const block of all.stream.stream({ from: 'end', follow: true, signal: abort.signal })) {
        seen.push(text(block.data))
        if (seen.length === 30) {
          return
        }
      }
    })()
    await appendNumbers(all.stream, 0, 10)
    all.log.seal(all.cluster.shards)
    await appendNumbers(all.stream, 10, 20)
    const serving = all.cluster.nodes.filter(node => node.reads.length > 0).at(-1) as FakeNode
    serving.isDown = true
    all.cluster.elect(all.cluster.nodes.find(node => node !== serving) as FakeNode)
    await appendNumbers(all.stream, 20, 30)
    await done

    expect(seen).to.deep.equal(numbers(0, 30))
  })

  it('stops following when the stream is locked', async () => {
    const reading = collect(all.stream.stream({ follow: true }))
    await all.stream.lock()

    expect(await reading).to.have.length(30)
  })

  it('waits for a time in the future, and yields the first block that is not older and all later ones, without complaints about nodes', async () => {
    const { log, stream, connector } = all
    const time = Math.ceil(log.clock / 1000) + 8000
    const following = collect(stream.stream({ from: new Date(time), follow: true, limit: 12 }))
    await appendNumbers(stream, 30, 40)
    log.seal(all.cluster.shards)
    await appendNumbers(stream, 40, 45)
    log.clock = time * 1000
    await appendNumbers(stream, 45, 50)
    log.seal(all.cluster.shards)
    await appendNumbers(stream, 50, 60)

    expect((await following).map(block => text(block.data))).to.deep.equal(numbers(45, 57))
    expect(connector.scrubs).to.deep.equal([])
  })

  it('searches for a time again at each node, since one that was away can not find it', async () => {
    const { log, cluster, stream, connector } = all
    cluster.elect(cluster.node(2))
    cluster.node(0).behindFrom = 27
    await appendNumbers(stream, 30, 31)
    log.clock = Math.ceil(log.clock / 1000) * 1000 + 5000
    const from = new Date(log.clock / 1000)
    await appendNumbers(stream, 31, 33)

    for (const node of cluster.nodes) {
      expect((await collect(stream.stream({ from, node: node.peerId }))).map(block => text(block.data))).to.deep.equal(
        numbers(31, 33)
      )
    }
    expect(connector.scrubs).to.deep.equal([])
  })

  it('returns the blocks from a time on, whatever position a node reports, and blames it for a later one', async () => {
    const { log, cluster, stream, connector } = all
    log.clock = Math.ceil(log.clock / 1000) * 1000 + 5000
    const from = new Date(log.clock / 1000)
    await appendNumbers(stream, 30, 35)
    const liar = cluster.node(0)
    for (const [height, blamed] of [[30, []], [34, [liar.peerId]]] as const) {
      liar.readFrom = request =>
        request.from.type === 'time' ? { ...request, from: { type: 'height', height } } : request

      expect((await collect(stream.stream({ from, node: liar.peerId }))).map(block => text(block.data))).to.deep.equal(
        numbers(30, 35)
      )
      expect(connector.scrubs.map(({ peerId }) => peerId)).to.deep.equal(blamed)
    }
  })

  it('waits for a future height, across any number of segments', async () => {
    const { log, stream, cluster, connector } = all
    const following = collect(stream.stream({ from: 60, follow: true, limit: 5 }))
    for (let number = 30; number < 80; number += 2) {
      await appendNumbers(stream, number, number + 2)
      log.seal(cluster.shards)
    }
    const whole = await collect(stream.stream())

    expect((await following).map(({ height }) => height)).to.deep.equal(
      whole.map(({ height }) => height).filter(height => height >= 60).slice(0, 5)
    )
    expect(connector.scrubs).to.deep.equal([])
  })

  it('waits for a height at nodes that are behind, one after the other', async () => {
    const { log, stream, cluster } = all
    cluster.elect(cluster.node(2))
    cluster.node(0).behindFrom = 5
    cluster.node(1).behindFrom = 27
    cluster.nodes.forEach(node => {
      node.patienceMs = 1
    })
    const following = collect(
      stream.stream({ from: 36, follow: true, limit: 2, node: cluster.node(0).peerId, trust: 'node' })
    )
    await appendNumbers(stream, 30, 32)
    log.seal(cluster.shards)
    await appendNumbers(stream, 32, 34)

    expect((await following).map(block => text(block.data))).to.deep.equal(numbers(32, 34))
  })

  it('finds a height at the node that has its segment, though another one has the segments before and after it', async () => {
    const [, second] = all.log.segments.map(({ id }) => id)
    all.cluster.node(0).lacks.add(second!)
    all.cluster.nodes.forEach(node => {
      // no node reports which segment it is in
      node.lookupAs = answer => ({ ...answer, segments: answer.segments.filter(({ number }) => number !== 1) })
    })

    expect(
      (await collect(all.stream.stream({ from: 14, limit: 3, node: all.cluster.node(0).peerId }))).map(({ height }) =>
        height
      )
    ).to.deep.equal([14, 15, 16])
  })

  it('yields nothing beyond the end, whether the stream is open or locked', async () => {
    const beyond = [33, 34, 1000, new Date(8e12)]
    for (const from of beyond) {
      expect(await read(from)).to.deep.equal([])
    }
    const following = beyond.map(async from => collect(all.stream.stream({ from, follow: true })))
    await all.stream.lock()

    expect(await Promise.all(following)).to.deep.equal([[], [], [], []])
    for (const from of beyond) {
      expect(await read(from)).to.deep.equal([])
      expect(await collect(all.stream.stream({ from, follow: true }))).to.deep.equal([])
    }
    expect(all.connector.scrubs).to.deep.equal([])
  })

  it('treats a segment as sealed only if it sees the seal', async () => {
    onlyNode(0).readAs = event => event.type === 'frames' ? { type: 'end', reason: 'sealed' } : event

    for (const from of ['start', 5, tokens[5] as string] as const) {
      expect(await rejection(read(from))).to.be.instanceOf(BrokenChainError).with.property('message').that.contains(
        from === tokens[5] ? 'no record shows where the read begins' : 'a sealed segment has no seal'
      )
    }
  })

  it('stops following when its signal aborts', async () => {
    const abort = new AbortController()
    const reason = new Error('enough')
    const reading = (async () => {
      for await (const block of all.stream.stream({ follow: true, signal: abort.signal })) {
        if (text(block.data) === 'block 29') {
          setImmediate(() => {
            abort.abort(reason)
          })
        }
      }
    })()

    expect(await rejection(reading)).to.equal(reason)
  })

  it('polls the blocks after a token, perhaps none', async () => {
    expect((await all.stream.poll({ limit: 12 })).map(block => text(block.data))).to.deep.equal(numbers(0, 12))
    expect((await all.stream.poll({ after: tokens[9] })).map(block => text(block.data))).to.deep.equal(numbers(10, 30))
    expect(await all.stream.poll({ after: tokens[29] })).to.deep.equal([])
  })

  it('polls long until there is a block', async () => {
    const polled = all.stream.longPoll({ after: tokens[29], waitMs: 5000 })
    await appendNumbers(all.stream, 30, 31)

    expect((await polled).map(block => text(block.data))).to.deep.equal(['block 30'])
    expect(await all.stream.longPoll({ after: (await all.stream.tail()).token, waitMs: 10 })).to.deep.equal([])
  })

  it('polls across the end of a segment, up to the limit, without waiting for more', async () => {
    const all = await setup()
    const { token } = await all.stream.append('block 0')
    const polls = [100, 3].map(async limit => all.stream.longPoll({ after: token, limit, waitMs: 600_000 }))
    await all.stream.append('block 1')
    all.log.seal(all.cluster.shards)
    await appendNumbers(all.stream, 2, 5)
    await Promise.all(polls)
    // after a block that is the last one of its segment
    const there = async (limit: number): Promise<string[]> =>
      (await all.stream.longPoll({ after: token, limit, waitMs: 600_000 })).map(block => block.text())
    expect(await there(100)).to.deep.equal(numbers(1, 5))
    expect(await there(3)).to.deep.equal(numbers(1, 4))
    all.log.seal(all.cluster.shards)
    expect(await there(100)).to.deep.equal(numbers(1, 5))
    await all.client.close()
  })

  it('fetches one block by its token, and the blocks between two tokens', async () => {
    const block = await all.stream.fetch(tokens[13] as string)
    expect(text(block.data)).to.equal('block 13')
    expect(text((await all.client.fetch(tokens[25] as string)).data)).to.equal('block 25')

    const between = await all.stream.fetchBatch({ from: tokens[8] as string, to: tokens[21] })
    expect(between.map(block => text(block.data))).to.deep.equal(numbers(8, 22))
    expect(await rejection(all.stream.fetchBatch({ from: tokens[8] as string, to: tokens[7] }))).to.be.instanceOf(
      InvalidArgumentError
    )
    expect(await all.stream.fetchBatch({ from: tokens[8] as string, limit: 3 })).to.have.length(3)
  })

  it('finds no block for an unknown token or one of a control block', async () => {
    const seal = all.log.segments[0]?.frames.at(-1)
    const bogus = `${all.stream.id}.${hashToId(Buffer.alloc(32, 1))}`

    expect(await rejection(all.stream.fetch(bogus))).to.be.instanceOf(RecordNotFoundError).with.property(
      'message',
      `No record at ${bogus}`
    )
    expect(await rejection(all.stream.fetch(`${all.stream.id}.${hashToId(seal?.lastHash ?? Buffer.alloc(32))}`))).to.be
      .instanceOf(RecordNotFoundError)
    expect(await rejection(all.stream.fetch('nonsense'))).to.be.instanceOf(InvalidTokenError)
    expect(await rejection(read(-1))).to.be.instanceOf(InvalidArgumentError)
  })

  it("reports a token's block as missing only if every node reports that its segment doesn't exist", async () => {
    const nowhere = hashToId(Buffer.alloc(32, 1))
    const token = `${nowhere}.${nowhere}`
    for (const reading of [
      all.client.fetch(token),
      all.stream.fetch(token),
      all.stream.poll({ after: token }),
      collect(all.stream.stream({ from: token, follow: true }))
    ]) {
      expect(await rejection(reading)).to.be.instanceOf(RecordNotFoundError)
    }

    all.cluster.nodes[1]!.isDown = true
    expect(await rejection(all.stream.fetch(token))).to.be.instanceOf(StreamUnavailableError)
  })

  it('retries from a height or a time, too, while no node can be reached', async () => {
    const { timestamp } = await all.stream.fetch(tokens[13] as string)
    for (const from of [13, new Date(timestamp / 1000)]) {
      all.cluster.nodes.forEach(node => {
        node.isDown = true
      })
      const asked = (): number => all.cluster.nodes.reduce((sum, node) => sum + node.asked, 0)
      const before = asked()
      const reading = collect(all.stream.stream({ from, limit: 1 }))
      reading.catch(() => {})
      while (asked() < before + 20) {
        await new Promise(resolve => {
          setTimeout(resolve, 1)
        })
      }
      all.cluster.nodes.forEach(node => {
        node.isDown = false
      })
      expect((await reading).map(({ height }) => height)).to.have.length(1)
    }
  })

  it('rejects a block that does not match the token', async () => {
    const node = onlyNode(1)
    node.readAs = event => event.type === 'segment' ? { ...event, height: event.height + 1 } : event

    expect(await rejection(all.stream.fetch(tokens[3] as string))).to.be.instanceOf(BrokenChainError)
  })

  it('knows the tail: the end, and the last data block even if control blocks follow it', async () => {
    expect(await all.stream.tail()).to.include({ end: 33, token: tokens[29], height: 32 })
    all.log.seal(all.cluster.shards)
    expect(await all.stream.tail()).to.include({ end: 34, token: tokens[29], height: 32 })
    await all.stream.lock()
    expect(await all.stream.tail()).to.include({ end: 35, token: tokens[29], height: 32 })

    const empty = await all.client.createStream('empty', { content: 'bytes' })
    expect(await empty.tail()).to.deep.equal({ end: 0 })
  })

  it('finds the last data block at the master right after a seal, not at a node that still copies it', async () => {
    all.cluster.elect(all.cluster.node(2))
    const sealed = all.log.segments.at(-1)!.id
    all.log.seal(all.cluster.shards)
    const copying = [all.cluster.node(0), all.cluster.node(1)]
    copying.forEach(node => node.lacks.add(sealed))
    expect(await all.stream.tail()).to.include({ end: 34, token: tokens[29], height: 32 })
    expect(copying.flatMap(node => node.reads.filter(({ segment }) => segment === sealed))).to.deep.equal([])
  })

  it('asks the master for fresh data', async () => {
    all.cluster.elect(all.cluster.node(2))
    await all.stream.tail()

    expect(all.cluster.node(2).reads.some(request => request.fresh)).to.equal(true)
  })

  it('sees everything acknowledged, though the node that it reads from was away', async () => {
    all.cluster.elect(all.cluster.node(2))
    for (const behind of [5, 15, 27]) {
      all.cluster.node(0).behindFrom = behind
      expect((await collect(all.stream.stream({ node: all.cluster.node(0).peerId }))).map(block => text(block.data))).to
        .deep.equal(numbers(0, 30))
      expect((await all.stream.verify()).entries.data).to.equal(30)
    }
    expect(await collect(all.stream.stream({ node: all.cluster.node(0).peerId, fresh: false }))).to.have.length(24)
  })

  it("doesn't end before blocks that the master has sent and too few shards confirm", async () => {
    all.cluster.elect(all.cluster.node(2))
    all.cluster.node(1).behindFrom = 27

    expect(await rejection(collect(all.stream.stream({ from: 23, node: all.cluster.node(1).peerId }))))
      .to.be.instanceOf(UnconfirmedError).that.deep.includes({
        height: 27,
        missing: [all.cluster.node(1).peerId],
        copies: 2
      })
  })

  it('reads the available data while there is no master, unless it must be fresh', async () => {
    all.cluster.master = undefined
    expect(await read('start')).to.deep.equal(numbers(0, 30))
    expect(await rejection(collect(all.stream.stream({ fresh: true })))).to.be.instanceOf(StreamUnavailableError)
  })

  describe('while nodes that have just started do not know what is committed', () => {
    beforeEach(() => {
      all.cluster.master = undefined
      all.cluster.nodes.forEach(node => {
        node.unknownFrom = 27
      }) // 23 to 27 are known of the open segment
    })

    const known = async (source: AsyncIterable<StreamRecord>): Promise<{ blocks: string[], err: unknown }> => {
      const blocks: string[] = []
      try {
        for await (const block of source) {
          blocks.push(text(block.data))
        }
        return { blocks, err: undefined }
      } catch (err) {
        return { blocks, err }
      }
    }

    it('yields the known blocks, and then reports that there may be more', async () => {
      for (const fresh of [undefined, false]) {
        const { blocks, err } = await known(all.stream.stream({ fresh }))
        expect(blocks).to.deep.equal(numbers(0, 24))
        expect(err).to.be.instanceOf(NotKnownYetError).that.includes({ end: 27, retryable: true })
      }
      expect((await known(all.stream.stream({ until: 27 }))).err).to.equal(undefined)
    })

    it('does not report a block as missing that may exist, and does not take a position for the end', async () => {
      const last = tokens.at(-1)!
      const failures = await Promise.all([
        all.stream.fetch(last),
        all.stream.poll({ after: last }),
        all.stream.longPoll({ after: last, waitMs: 10 }),
        all.stream.fetchBatch({ from: tokens[0]!, to: last }),
        all.stream.fetchBatch({ from: tokens[0]! }),
        all.stream.tail({ fresh: false }),
        all.stream.heightAt(Number.MAX_SAFE_INTEGER),
        all.stream.verify(),
        all.stream.verify({ to: last }),
        all.stream.verify({ to: 33 }),
        all.stream.poll({ after: tokens[23]! })
      ].map(rejection))
      expect(failures.map(({ name }) => name)).to.deep.equal(Array(failures.length).fill('NotKnownYetError'))
      expect(text((await all.stream.fetch(tokens[23]!)).data)).to.equal('block 23')
      expect(await all.stream.poll({ after: tokens[20]! })).to.have.length(3)
    })

    it('waits until a majority of the shards knows', async () => {
      const following = known(all.stream.stream({ follow: true, limit: 30 }))
      const polled = all.stream.poll()
      const fetched = all.stream.fetch(tokens.at(-1)!)
      await new Promise(resolve => {
        setImmediate(resolve)
      })
      all.cluster.node(1).unknownFrom = Infinity
      all.cluster.node(2).unknownFrom = Infinity

      expect(await following).to.deep.equal({ blocks: numbers(0, 30), err: undefined })
      expect(await polled).to.have.length(30)
      expect(text((await fetched).data)).to.equal('block 29')
    })
  })

  it('does not report a block as missing because the stream could not be read to its end', async () => {
    all.cluster.master = undefined
    all.cluster.nodes.forEach(node => {
      node.behindFrom = 27
    })
    expect(await rejection(all.stream.verify({ to: 33 }))).to.be.instanceOf(NotKnownYetError)
    expect(await rejection(all.stream.fetchBatch({ from: tokens[0]!, to: tokens.at(-1) }))).to.be.instanceOf(
      NotKnownYetError
    )
    expect(await rejection(all.stream.verify({ to: tokens.at(-1)! }))).to.be.instanceOf(NotKnownYetError)
    all.cluster.elect(all.cluster.node(0))
    all.cluster.nodes.forEach(node => {
      node.behindFrom = Infinity
    })
    expect(await rejection(all.stream.verify({ to: 34 }))).to.be.instanceOf(RecordNotFoundError)
  })

  it('sees the seal of a locked stream, though the node that it reads from was away', async () => {
    all.cluster.elect(all.cluster.node(2))
    await all.stream.lock()
    all.cluster.node(0).behindFrom = 27
    all.cluster.node(1).behindFrom = 27

    const other = new Client(new FakeConnector(all.cluster), { peers: all.cluster.peers.slice(0, 2) })
    const stream = await other.openStream('orders')
    for (let times = 0; times < 5; times++) {
      expect((await stream.verify()).locked).to.equal(true)
    }
    await other.close()
  })

  it('returns the height at a time', async () => {
    const frame = all.log.segments[1]?.frames[5]

    expect(await all.stream.heightAt(frame?.timestamp ?? 0)).to.equal(frame?.height)
    expect(await all.stream.heightAt(0)).to.equal(0)
    expect(await all.stream.heightAt(Number.MAX_SAFE_INTEGER)).to.equal(33)
  })

  it('accepts a time as text wherever it accepts a position', async () => {
    all.log.clock = Date.parse('2030-01-31T12:00Z') * 1000
    await appendNumbers(all.stream, 30, 35)
    const time = '2030-01-31T13:00+01:00'

    expect(await Promise.all([time, 'start', 'end', '1s'].map(async position => all.stream.heightOf(position)))).to.deep
      .equal([33, 0, 38, 33])
    expect(await all.stream.heightAt(time)).to.equal(33)
    expect((await collect(all.stream.stream({ from: time }))).map(({ height }) => height)).to.deep.equal([
      33,
      34,
      35,
      36,
      37
    ])
    expect((await collect(all.stream.stream({ from: 30, until: time }))).map(({ height }) => height)).to.deep.equal([
      30,
      31,
      32
    ])
    expect(() => all.stream.stream({ from: '2030-02-30' })).to.throw(InvalidArgumentError, '2030-02-30')
  })

  it('verifies from genesis to tail, and counts', async () => {
    const seen: number[] = []
    const result = await all.stream.verify({
      onProgress: ({ height }) => {
        seen.push(height)
      }
    })

    expect(result).to.deep.include({ from: 0, to: 33, genesis: true, locked: false, segments: 3, batches: 33 })
    expect(result.entries).to.deep.equal({ data: 30, seal: 2, producers: 1 })
    expect(result.certificates).to.equal(2)
    expect(seen.at(-1)).to.equal(33)

    await all.stream.lock()
    expect(await all.stream.verify({ from: tokens[5] })).to.include({ from: 5, to: 34, locked: true })
    expect(await all.stream.verify({ from: 2, to: tokens[15] })).to.include({ from: 2, to: 17 })
    expect(await all.stream.verify({ to: 7 })).to.include({ to: 7, certificates: 0 })
    const [sealEnd] = all.log.segments.slice(1).map(({ descriptor }) => descriptor.baseHeight)
    expect(await all.stream.verify({ to: sealEnd })).to.include({ to: sealEnd, certificates: 1 })
    expect(await rejection(all.stream.verify({ to: 1000 }))).to.be.instanceOf(RecordNotFoundError)
  })

  it('rejects a seal without a valid certificate, and names the segment', async () => {
    const segment = all.log.segments[1]!
    const [first, second] = segment.certificate!.signatures
    const lies: Array<[Certificate, RegExp]> = [
      [{ ...segment.certificate!, signatures: [first!] }, /1 of 3 copies are no majority/],
      [{ ...segment.certificate!, signatures: [first!, first!] }, /signed twice/],
      [
        { ...segment.certificate!, signatures: [first!, { ...second!, incarnation: 'f'.repeat(32) }] },
        /has no copy of/
      ],
      [
        { ...segment.certificate!, signatures: [first!, { ...second!, signature: first!.signature }] },
        /signature of .* is wrong/
      ],
      [
        { ...segment.certificate!, signatures: [first!, all.log.receipt(segment, { epoch: 7 }).signatures[1]!] },
        /signature of .* is wrong/
      ],
      [{ ...segment.certificate!, end: segment.certificate!.end - 1 }, /signature of .* is wrong/],
      [all.log.segments[0]!.certificate!, /it is of segment/]
    ]

    for (const [certificate, reason] of lies) {
      for (const node of all.cluster.nodes) {
        node.readAs = event =>
          event.type === 'segment' && event.certificate?.segment === segment.id ? { ...event, certificate } : event
      }
      // a client verifies the signatures of a segment once
      await using client = new Client(new FakeConnector(all.cluster), {
        peers: all.cluster.peers,
        onInvalidData: () => {}
      })
      const stream = await client.openStream('orders')
      const err = await rejection(stream.verify())
      expect(err).to.be.instanceOf(InvalidCertificateError)
      expect(err.message).to.match(reason).and.contain(`of segment 1 (${segment.id})`)
      expect(await readTrusting()).to.deep.equal(
        numbers(0, 30)
      )

      // one node that has it is enough
      all.cluster.node(1).readAs = undefined
      expect((await stream.verify()).certificates).to.equal(2)
    }
  })

  it('rejects a broken chain', async () => {
    for (const node of all.cluster.nodes) {
      garble(node, (bytes, height) => {
        if (height === 17) {
          bytes[134] = 0xff
        }
      })
    }

    expect(await rejection(all.stream.verify())).to.be.instanceOf(BrokenChainError).with.property('height', 17)
  })
})
