/** A search begins with two requests that need no vote if all goes well. Otherwise the vote takes them over. */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { Client } from '../../src/api/client.js'
import { BusyError } from '../../src/base/errors.js'
import { fromText } from '../../src/chain/index.js'
import { keyTerm } from '../../src/chain/records/selector.js'
import { KeyFinder } from '../../src/client/read/key-finder.js'
import { OTHERS_AFTER_MS } from '../../src/client/routing/majority-votes.js'
import { FIND } from '../../src/protocols/find/calls.js'
import { changedCalls } from '../client/changed-connector.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'
import type { FindAnswer, FindRequest } from '../../src/protocols/find/service.js'

type Change = (answer: FindAnswer) => FindAnswer | Promise<FindAnswer>

const CHANGES = {
  unvouched: answer => ({ ...answer, isVouched: false }),
  'no descriptor': answer => ({ ...answer, descriptorBytes: undefined }),
  ahead: answer => ({ ...answer, end: answer.end + 1 }),
  behind: answer => ({ ...answer, end: answer.end - 1 }),
  'ends before its records': answer => ({ ...answer, end: 1 }),
  'a record less': answer => ({ ...answer, records: answer.records.slice(1) }),
  reordered: answer => ({ ...answer, records: answer.records.toReversed() }),
  'has more': answer => ({ ...answer, hasMore: true }),
  compacted: answer => ({ ...answer, horizon: 1 }),
  costly: answer => ({ ...answer, examinedBytes: 1 << 20 }),
  busy: () => {
    throw new BusyError('busy')
  }
} satisfies Record<string, Change>
const changes = fc.array(fc.constantFrom(...Object.keys(CHANGES) as Array<keyof typeof CHANGES>), { maxLength: 2 })

describe("a search's first requests", () => {
  let cluster: VirtualCluster
  let reader: Client
  let stream: Stream
  /** what happens to the first answer of the master, and to that of the first follower */
  let planned: { master?: Change, follower?: Change } = {}
  let requests: Array<FindRequest & { node: string, atMs: number }> = []
  let votes = 0

  before(async () => {
    cluster = await VirtualCluster.start(3)
    const client = await cluster.operator()
    const written = await client.createStream('orders', { keyIndex: true })
    for (const key of ['ada', 'ada', 'alan']) {
      await written.append({ key, value: key }, { ack: 'all' })
    }
    await cluster.sleep(100)
    const { connector, options: { clock, peers } } = client.context
    const changed = changedCalls({
      async find (peer, request, signal) {
        const role = request.fresh ? 'master' : 'follower'
        const change = planned[role]
        planned[role] = undefined
        requests.push({ ...request, node: peer.peerId, atMs: cluster.now() })
        const answer = await connector.dialer(FIND).find(peer, request, signal)
        return await change?.(answer) ?? answer
      }
    }, connector)
    reader = new Client({ ...connector, ...changed, close: async () => {} }, { peers, clock })
    stream = await reader.openStream(written.id)
    const take = reader.context.votes.take.bind(reader.context.votes)
    reader.context.votes.take = async question => {
      votes++
      return await take(question)
    }
    await search(false)
  })
  after(async () => {
    await reader.close()
    await cluster.stop()
  })

  async function search (newestFirst: boolean): Promise<unknown> {
    const query = { selector: [[keyTerm(fromText('ada'))]], from: 0, limit: 10, newestFirst, fresh: true }
    requests = []
    votes = 0
    const finder = new KeyFinder(stream.parts.first.context, { ...query, trust: reader.context.options.trust })
    const { found, end, hasMore, horizon, examinedBytes } = await finder.find(new AbortController().signal)

    return { heights: found.map(({ survivor }) => survivor.height), end, hasMore, horizon, examinedBytes }
  }

  it('decide without a vote if both nodes vouch for the same records', async () => {
    expect(await search(false)).to.deep.include({ heights: [0, 1], end: 3, hasMore: false })
    expect([requests.length, votes]).to.deep.equal([2, 0])
  })

  it('give the same result as a vote alone, with the same requests, whatever the nodes answer', async () => {
    await fc.assert(
      fc.asyncProperty(changes, changes, changes, fc.boolean(), async (ofBoth, ofMaster, ofFollower, newestFirst) => {
        const changeOf = (names: typeof ofBoth): Change => answer =>
          [...ofBoth, ...names].reduce((changed, name) => CHANGES[name](changed), answer)
        const outcome = async (): Promise<unknown> => {
          planned = { master: changeOf(ofMaster), follower: changeOf(ofFollower) }
          const page = await search(newestFirst).catch(({ name }: Error) => name)
          await cluster.sleep(200)
          return { page, sent: requests.map(({ fresh, to, wholeLog }) => `${fresh} ${to} ${wholeLog != null}`).sort() }
        }
        await search(newestFirst)
        const withFirstRequests = await outcome()
        // Without a known master, a search begins with the vote.
        reader.context.masters.forget(stream.id)

        expect(withFirstRequests).to.deep.equal(await outcome())
      })
    )
  })

  it('ask the other follower as early as a vote would, and no node twice, if the first one is silent', async () => {
    await search(false)
    planned = { follower: async answer => await cluster.sleep(1_000).then(() => answer) }

    expect(await search(false)).to.deep.include({ heights: [0, 1] })
    expect(new Set(requests.map(({ node }) => node)).size).to.equal(3)
    expect(requests).to.have.length(3)
    expect(requests[2]!.atMs - requests[0]!.atMs).to.be.within(OTHERS_AFTER_MS, 1.5 * OTHERS_AFTER_MS)
    await cluster.sleep(1_000)
  })
})
