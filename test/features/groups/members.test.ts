/** Members with a real coordinator: only the transport between them is faked. */
import { expect } from 'chai'
import { GroupCoordinator } from '../../../src/features/groups/node/coordinator.js'
import { onAbort, unlessAborted } from '../../../src/base/abort.js'
import { UnreachableError } from '../../../src/base/errors.js'
import { fillFrame, FrameBuilder } from '../../../src/chain/index.js'
import { NodeHealth } from '../../../src/client/routing/node-health.js'
import { Router } from '../../../src/client/routing/router.js'
import { Member } from '../../../src/features/groups/client/member.js'
import { VerifiedBatch } from '../../../src/client/read/stream-record.js'
import { encodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { ManualClock } from '../../manual-clock.js'
import { patientClock } from '../../patient-clock.js'
import { changedCalls } from '../../client/changed-connector.js'
import type { Clock } from '../../../src/base/clock.js'
import type { Logger } from '../../../src/base/log.js'
import type { MemberOptions } from '../../../src/features/groups/client/member.js'
import type { GroupOrder } from '../../../src/features/groups/rules/types.js'
import type { GroupReport } from '../../../src/features/groups/protocol/service.js'
import type { CallsByName } from '../../client/changed-connector.js'

const STREAM = `b${'a'.repeat(52)}`
const HASH = '00'.repeat(32)
const SESSION_TIMEOUT_MS = 30_000
const DEADLINE_MS = 300
/** from the coordinator to a member */
const WAY_MS = 1

const eachWith = <T>(heights: readonly number[], block: T): Map<number, T> =>
  new Map(heights.map(height => [height, block]))

describe('members of a group', () => {
  const ends: Array<() => unknown> = []
  afterEach(async () => {
    await Promise.all(ends.splice(0).map(end => end()))
  })

  /** A group of a source with so many blocks; `cut` has the coordinator be away for a while. */
  const start = async (
    order: GroupOrder,
    blocks: number,
    clock: Clock = patientClock
  ): Promise<{ readonly member: Member, readonly cut: (ms: number) => void }> => {
    const builder = new FrameBuilder()
    for (let n = 0; n < blocks; n++) {
      builder.add(Buffer.from(`${n}`))
    }
    const frame = builder.finish()
    fillFrame(frame, { height: 0, timestamp: 1, prevHash: new Uint8Array(32) })
    const written = [
      encodeGroupBlock({
        commands: [{
          type: 'created',
          settings: { source: STREAM, order, sessionTimeoutMs: SESSION_TIMEOUT_MS, maxDeliveries: 0, fenceBase: 0 },
          start: { height: 0, hash: HASH }
        }],
        snapshotAt: 0
      })
    ]
    const ending = new AbortController()
    const coordinator = await GroupCoordinator.start({
      stream: STREAM,
      log: {
        last: async () => ({ height: written.length - 1, data: written.at(-1)! }),
        read: async from =>
          written.slice(from).map((data, index) => ({
            height: from + index,
            token: String(from + index),
            timestamp: 0,
            data
          })),
        append: async data => {
          const height = written.push(data) - 1
          return { height, token: String(height) }
        }
      },
      source: () => ({
        failedBlocks: async heights => eachWith(heights, { token: '', reasonKey: new Uint8Array(32) }),
        search: async ({ to }) => ({ runs: [], keys: new Int32Array(0), to }),
        async *follow () {
          yield { blocks: [{ from: 0, to: blocks, isData: true, hash: HASH }], hasMore: false }
          await unlessAborted(new Promise(() => {}), ending.signal)
        }
      }),
      clock,
      logger: (() => {}) as unknown as Logger,
      onEnd: () => {}
    }, ending.signal)

    let cut = new AbortController()
    let isAway = false
    const check = (): void => {
      if (isAway) {
        throw new UnreachableError('the coordinator', 'it is away')
      }
    }
    const connector: Pick<CallsByName, 'subscribe' | 'settleLeases' | 'groupCredit'> = {
      async *subscribe (_peer, { session, blocks }, signal, onOpen) {
        check()
        const connection = new AbortController()
        const stop = [
          onAbort(signal, () => {
            connection.abort()
          }),
          onAbort(cut.signal, () => {
            connection.abort()
          })
        ]
        try {
          for await (const told of coordinator.subscribe(
            { session, blocks, peer: 'a peer' },
            connection.signal,
            hear => {
              onOpen?.(said => {
                if (!isAway) {
                  hear(said)
                }
              })
            }
          )) {
            await clock.delay(WAY_MS)
            yield told
          }
        } finally {
          stop.forEach(end => {
            end()
          })
        }
        throw new UnreachableError('the coordinator', 'the connection is cut')
      },
      async settleLeases (_peer, { session, credit, leases, leaves }) {
        check()
        const lost = await coordinator.settle({ session, credit, leases })
        if (leaves) {
          await coordinator.submit({ type: 'gone', session, hasLeft: true })
        }
        return lost
      },
      async groupCredit (_peer, { session, blocks }) {
        check()
        await coordinator.submit({ type: 'credit', session, blocks })
      }
    }
    const masters = { master: async () => ({ peer: { peerId: 'the coordinator', addresses: [] } }), suspect: () => {} }
    const metadata = {
      unavailable: () => new UnreachableError('the coordinator', 'it is away'),
      nodeHealth: new NodeHealth(clock)
    }
    const options = { clock, backoff: {}, requestTimeoutMs: DEADLINE_MS, deadlineMs: DEADLINE_MS }
    const context = {
      stream: STREAM,
      connector: changedCalls(connector),
      metadata,
      masters,
      options,
      router: new Router(metadata as never, masters as never, options as never)
    } as unknown as MemberOptions['context']
    const member = new Member({
      context,
      group: { order, sessionTimeoutMs: SESSION_TIMEOUT_MS } as GroupReport,
      concurrency: 1,
      maxHandleMs: SESSION_TIMEOUT_MS,
      isDoneFirst: false,
      async *read (from, until, signal) {
        yield new VerifiedBatch({
          segment: STREAM,
          number: 0,
          shards: [],
          confirmedBy: 0,
          frames: [frame],
          from,
          to: blocks,
          commitEnd: blocks,
          node: 'a node'
        })
        if (until == null) {
          await unlessAborted(new Promise(() => {}), signal)
        }
      }
    }, ending.signal)
    ends.push(async () => {
      if (clock instanceof ManualClock) {
        await clock.until(member.leave())
      } else {
        await member.leave()
      }
      ending.abort()
      coordinator.end()
    })

    return {
      member,
      cut: ms => {
        isAway = true
        cut.abort()
        cut = new AbortController()
        const disarm = patientClock.after(ms, () => {
          isAway = false
        })
        ends.push(disarm)
      }
    }
  }

  it('get one block each if two wait at the same time', async () => {
    const { member } = await start('any', 5)
    const next = async (): Promise<number> => {
      member.demand(1)
      return (await member.take(1))[0]!.record.height
    }
    expect((await Promise.all([next(), next()])).sort()).to.deep.equal([0, 1])
  })

  it('still get later blocks after another one has waited in vain', async () => {
    const { member } = await start('any', 1)
    const [only] = await member.take(1)
    const late = new Error('the caller no longer waits')
    const waiting = new AbortController()
    const vain = member.take(1, { signal: waiting.signal }).catch((err: unknown) => err)
    waiting.abort(late)
    expect(await vain).to.equal(late)
    await only!.release()
    expect(await member.take(1, { firstMs: 5_000 })).to.have.length(1)
  })

  it('can give a reason of any length for a failure, or none', async () => {
    const { member } = await start('any', 1)
    for (const reason of ['', 'x'.repeat(5_000), '\udc00', undefined]) {
      const [only] = await member.take(1, { firstMs: 5_000 })
      await only!.nack({ delayMs: 0, reason })
    }
  })

  it('get blocks each time they ask, although others got those reserved for them, and there is no delay', async () => {
    const clock = new ManualClock()
    const { member } = await start('any', 3, clock)
    for (const height of [0, 1, 2]) {
      for (let ms = 0; ms < 2 * SESSION_TIMEOUT_MS; ms += 1_000) {
        await clock.advance(1_000)
      }
      const taken = await clock.until(member.take(1, { firstMs: 0 }))
      expect(taken.map(({ record: block }) => block.height)).to.deep.equal([height])
      await clock.until(taken[0]!.ack())
    }
  })

  it('continue in order after the coordinator was unreachable for longer than they retry', async () => {
    const { member, cut } = await start('strict', 4)
    const handled: number[] = []
    while (new Set(handled).size < 4) {
      const taken = await member.take(1, { firstMs: 5_000 })
      expect(taken, `after ${handled.join()}`).to.have.length(1)
      if (handled.push(taken[0]!.record.height) === 2) {
        cut(3 * DEADLINE_MS)
      }
      member.settle(taken, 'done').catch(() => {/* it comes again */})
    }
    expect([...new Set(handled)]).to.deep.equal([0, 1, 2, 3])
  })
})
