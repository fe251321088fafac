import { expect } from 'chai'
import {
  RecordNotFoundError,
  InvalidCertificateError,
  NotErasableError,
  ProtocolError,
  TrimmedError
} from '../../src/base/errors.js'
import { parseToken } from '../../src/chain/index.js'
import { decodeRuns } from '../../src/chain/run-codec.js'
import { allErasures } from '../../src/client/read/erasure-pages.js'
import { checkErasable } from '../../src/node/services/erasable.js'
import { appendNumbers, rejection, setup } from './support.js'
import type { Erasure } from '../../src/protocols/admin/service.js'
import type { Setup } from './support.js'

describe('a request to erase blocks', () => {
  let all: Setup
  let tokens: string[]

  beforeEach(async () => {
    all = await setup()
    tokens = await appendNumbers(all.stream, 0, 5)
  })
  afterEach(async () => {
    await all.client.close()
  })

  const hashOf = (index: number): Uint8Array => parseToken(tokens[index]!).block
  const check = async (from: number, to: number, lastHash = hashOf(to - 1)): Promise<void> =>
    checkErasable({ ranges: [{ from, to }], lastHash }, all.stream.parts.first)

  it('contains the hash of the last block, however the blocks are given', async () => {
    await all.stream.erase([tokens[3]!, 1])
    await all.stream.erase([3, 1])
    await all.stream.erase([1, { height: 3, token: tokens[3]! }])
    for (const { change } of all.connector.commands) {
      expect(decodeRuns(change.erasureRequested!.runs)).to.deep.equal([{ from: 1, to: 2 }, { from: 3, to: 4 }])
      expect(Buffer.from(change.erasureRequested!.lastHash)).to.deep.equal(Buffer.from(hashOf(3)))
    }
    expect(all.connector.commands).to.have.length(3)
  })

  it('is forwarded only if a majority of the shards lists it, whatever other nodes say', async () => {
    const { cluster, log, stream } = all
    const { signal } = new AbortController()
    const [outside, first, second] = cluster.nodes.map(({ peerId }) => peerId) as [string, string, string]
    const erasure = { height: 9, ranges: [], records: 1, by: '', reference: '', requestedAt: 1, dueAt: 1, due: 9 }
    log.seal(cluster.shards.slice(1))

    cluster.erasures = [{ ...erasure, nodes: [outside, first] }]
    expect(await stream.parts.first.erasures.confirmedDue(signal, 0)).to.have.length(0)
    cluster.erasures = [{ ...erasure, nodes: [first, second] }]
    expect(await stream.parts.first.erasures.confirmedDue(signal, 0)).to.have.length(1)
  })

  it('is forwarded without a majority of the shards only if all other nodes agree', async () => {
    const { cluster, log, stream } = all
    const { signal } = new AbortController()
    const erasure = { height: 9, ranges: [], records: 1, by: '', reference: '', requestedAt: 1, dueAt: 1, due: 9 }
    log.seal(cluster.shards.slice(0, 1))
    cluster.node(0).isDown = true

    cluster.erasures = [{ ...erasure, nodes: [cluster.node(1).peerId] }]
    expect(await stream.parts.first.erasures.confirmedDue(signal, 0)).to.have.length(0)
    cluster.erasures = [erasure]
    expect(await stream.parts.first.erasures.confirmedDue(signal, 0)).to.have.length(1)
  })

  it('is confirmed by shards that a walk over the seals finds, which continues after an interruption', async () => {
    const { cluster, connector, log, stream } = all
    for (let count = 0; count < 2; count++) {
      log.seal(cluster.shards)
    }
    const seals = connector.seals.bind(connector)
    const stop = new AbortController()
    const asked: number[] = []
    connector.seals = async (peer, request, signal) => {
      if (asked.push(request.from) === 2) {
        stop.abort(new Error('interrupted'))
      }
      return seals(peer, { ...request, limit: 1 }, signal)
    }

    expect((await rejection(stream.parts.first.erasures.confirmedDue(stop.signal, 0))).message).to.equal('interrupted')
    asked.fill(-1)
    expect(await stream.parts.first.provenDescriptor(new AbortController().signal)).to.have.property('number', 2)
    expect(asked.find(from => from >= 0)).to.equal(1)
  })

  it('is not listed without end', async () => {
    const page = Array<Erasure>(1_000).fill({ height: 1 } as Erasure)

    expect(await rejection(allErasures(async () => page))).to.be.instanceOf(ProtocolError)
  })

  it('names existing blocks, never the ones that follow trimmed ones', async () => {
    expect(await rejection(all.stream.erase([50]))).to.be.instanceOf(NotErasableError)
    expect(await rejection(all.stream.erase([`${all.stream.id}.${all.stream.id}`]))).to.be.instanceOf(
      RecordNotFoundError
    )
    all.stream.parts.first.fetch = async () => {
      throw new TrimmedError(all.stream.id, 5, all.stream.id)
    }
    expect(await rejection(all.stream.erase([tokens[0]!]))).to.be.instanceOf(TrimmedError)
    expect(all.connector.commands).to.have.length(0)
  })

  it('is accepted only for the blocks that were named, not for others at their heights', async () => {
    await check(1, 4)
    expect(await rejection(check(1, 4, hashOf(2)))).to.be.instanceOf(NotErasableError).with.property('height', 3)
    expect(await rejection(check(1, 40, hashOf(2)))).to.be.instanceOf(NotErasableError).with.property('height', 39)
  })

  it('is accepted only once the blocks are on the disks of a majority, so that no others can take their heights', async () => {
    all.cluster.nodes.forEach(node => {
      node.certifiesWith = []
    })
    expect(await rejection(check(1, 4))).to.be.instanceOf(InvalidCertificateError)
  })

  it('is rejected for blocks that were written while the stream was not erasable', async () => {
    await all.stream.alter({ erasable: false })
    const { height, token } = await all.stream.append(Buffer.from('kept'))
    await all.stream.alter({ erasable: true })
    const after = await all.stream.append(Buffer.from('after'))
    tokens[after.height] = after.token
    const last = after.height

    await check(1, 4)
    await check(last, last + 1)
    for (const from of [0, height]) {
      expect(await rejection(check(from, last + 1))).to.be.instanceOf(NotErasableError).with.property('reason').that
        .contains('settings')
    }
    expect(await rejection(check(height, height + 1, parseToken(token).block))).to.be.instanceOf(NotErasableError).with
      .property('height', height)
  })
})
