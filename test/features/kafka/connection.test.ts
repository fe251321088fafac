import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { mock } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import {
  Connection,
  IN_FLIGHT_BYTES_MAX,
  LATE_BEGIN_MS_MAX,
  PRODUCE_BYTES_MAX,
  REQUEST_BYTES_MAX,
  STRANGER_BYTES_MAX,
  versionsOf
} from '../../../src/features/kafka/server/connection.js'
import { BUDGET_BYTES, REQUEST_COST_BYTES, RequestBudget } from '../../../src/features/kafka/server/request-budget.js'
import { RequestMemory } from '../../../src/features/logins/server/request-memory.js'
import { eventually } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'
import { Pressure } from '../../../src/base/pressure.js'
import { Admission } from '../../../src/protocols/wire/admission.js'
import type { AddressInfo, Socket } from 'node:net'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { Handler, Session } from '../../../src/features/kafka/session.js'

const log = Object.assign(() => {}, { error: () => {}, warn: () => {}, trace: () => {} })

/** Returns a request with its length. */
function request (key: number, version: number, body = Buffer.alloc(0), correlation = 1): Buffer {
  const head = Buffer.alloc(14)
  head.writeInt32BE(10 + body.length)
  head.writeInt16BE(key, 4)
  head.writeInt16BE(version, 6)
  head.writeInt32BE(correlation, 8)
  head.writeInt16BE(-1, 12)

  return Buffer.concat([head, body])
}

/** Returns the beginning of a request that claims to have this length. */
function headOf (key: number, length: number): Buffer {
  const head = request(key, 0)
  head.writeInt32BE(length)

  return head
}

const PRODUCE = 0
const API_VERSIONS = 18
const HEARTBEAT = 12
const LIST_GROUPS = 16

describe("a Kafka client's connection", () => {
  let handlers: { [Name in ApiName]?: Handler<Name> }
  let clock: ManualClock
  let budget: RequestBudget
  let memory: RequestMemory
  let hasAnyRight: boolean
  /** the next waits for the quota, in ms */
  let delays: number[]
  let server: ReturnType<typeof createServer>
  let connections: Connection[]
  /** the node's ends of the connections */
  let sockets: Socket[]
  let client: Socket

  beforeEach(async () => {
    clock = new ManualClock()
    budget = new RequestBudget(clock)
    memory = new RequestMemory(3 * REQUEST_BYTES_MAX)
    hasAnyRight = true
    delays = []
    connections = []
    sockets = []
    handlers = { ApiVersions: () => ({ apiKeys: versionsOf(handlers) }) }
    server = createServer(socket => {
      sockets.push(socket)
      connections.push(new Connection({
        socket,
        listener: 0,
        isPrivate: true,
        peer: 'nobody',
        handlers,
        delaysMs: { ListGroups: () => delays.shift() ?? 0 },
        hasAnyRight: () => hasAnyRight,
        admission: new Admission({ clock, pressure: new Pressure(clock) }),
        memory,
        budget,
        onResponse: () => {},
        clock,
        log
      }))
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    await once(client, 'connect')
  })
  afterEach(async () => {
    client.destroy()
    server.close()
    await once(server, 'close')
  })

  /** Returns the correlation ids of the next responses. */
  async function responses (count: number): Promise<number[]> {
    const ids: number[] = []
    let bytes = Buffer.alloc(0)
    while (ids.length < count) {
      const [chunk] = await once(client, 'data') as [Buffer]
      bytes = Buffer.concat([bytes, chunk])
      while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE()) {
        ids.push(bytes.readInt32BE(4))
        bytes = bytes.subarray(4 + bytes.readInt32BE())
      }
    }

    return ids
  }

  it('answers the requests that began before its login expired, and carries out no later one', async () => {
    const begun = Promise.withResolvers<void>()
    const answer = Promise.withResolvers<ResponseOf<'ListGroups'>>()
    let calls = 0
    handlers.ListGroups = async (_, session) => {
      calls++
      session.logIn('billing', 1_000)
      begun.resolve()
      return await answer.promise
    }
    client.write(request(LIST_GROUPS, 0, undefined, 1))
    await begun.promise
    await clock.advance(1_000)
    const refused = once(sockets[0]!, 'data')
    client.write(request(LIST_GROUPS, 0, undefined, 2))
    await refused
    const closed = once(client, 'close')
    answer.resolve({})

    expect(await responses(1)).to.deep.equal([1])
    await closed
    expect(calls).to.equal(1)
  })

  describe('with a request that waits behind a slow one', () => {
    let answer: PromiseWithResolvers<ResponseOf<'ListGroups'>>
    let calls: number

    beforeEach(async () => {
      const arrived = Promise.withResolvers<void>()
      answer = Promise.withResolvers()
      calls = 0
      handlers.ListGroups = async () => {
        calls++
        return await answer.promise
      }
      handlers.Heartbeat = () => {
        arrived.resolve()
        return {}
      }
      await eventually('the node has the connection', () => connections.length === 1)
      connections[0]!.logIn('billing', 1_000)
      const lists = [1, 2].map(id => request(LIST_GROUPS, 0, undefined, id))
      client.write(Buffer.concat([...lists, request(HEARTBEAT, 0, Buffer.alloc(8), 3)]))
      await arrived.promise
      await turn()
    })

    async function expectOnlyFirst (): Promise<void> {
      const closed = once(client, 'close')
      answer.resolve({})
      expect(await responses(1)).to.deep.equal([1])
      expect(calls).to.equal(1)
      await closed
    }

    it('begins it if the login has only just expired', async () => {
      await clock.advance(1_000)
      answer.resolve({})
      expect(await responses(3)).to.deep.equal([1, 2, 3])
    })

    it('drops it if the login has expired earlier', async () => {
      await clock.advance(1_000 + LATE_BEGIN_MS_MAX)
      await expectOnlyFirst()
    })

    it('drops it if the login is revoked', async () => {
      await Promise.all([connections[0]!.close({ isLoginRevoked: true }), expectOnlyFirst()])
    })
  })

  for (const [what, bytes] of Object.entries({
    'a port scan': Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    'a negative length': Buffer.from('ffffffff00120000', 'hex'),
    'the header of a request that is too large': headOf(HEARTBEAT, REQUEST_BYTES_MAX + 1),
    'the header of a Produce request that is too large': headOf(PRODUCE, PRODUCE_BYTES_MAX + 1),
    'an unknown request': request(999, 0),
    'a version that is not served': request(API_VERSIONS + 1, 0),
    'a request that is cut off': request(API_VERSIONS, 3)
  })) {
    it(`is closed after ${what}`, async () => {
      client.on('error', () => {})
      client.write(bytes)
      await once(client.resume(), 'close')
    })
  }

  it('is closed if the client sends nothing, or much without any permission', async () => {
    const closed = once(client.resume(), 'close')
    await clock.advance(10_000)
    await closed

    hasAnyRight = false
    client = connect((server.address() as AddressInfo).port, '127.0.0.1').resume()
    client.on('error', () => {})
    const large = Buffer.alloc(4)
    large.writeInt32BE(STRANGER_BYTES_MAX + 1)
    client.write(large)
    await once(client, 'close')
  })

  it('accepts a Produce request with room for two records of 8 MiB', async () => {
    handlers.Produce = () => ({})
    client.on('error', () => {}).write(request(PRODUCE, 0, Buffer.alloc(17 * 1024 * 1024), 7))

    expect(await Promise.race([responses(1), once(client, 'close')])).to.deep.equal([7])
  })

  it('returns the list of requests also for a version that is not known yet', async () => {
    client.write(request(API_VERSIONS, 99))
    const [answer] = await once(client, 'data') as [Buffer]
    expect(answer.readInt16BE(8)).to.equal(35)
    expect(answer.readInt32BE(10)).to.equal(Object.keys(handlers).length)
  })

  it('reports how long a request has waited for its quota', async () => {
    handlers.ListGroups = () => ({})
    delays = [300, 200]
    const throttleMs = async (): Promise<number> => (await once(client, 'data') as [Buffer])[0].readInt32BE(8)
    const first = throttleMs()
    client.write(request(LIST_GROUPS, 1))
    await eventually('the request waits', () => delays.length === 1)
    await clock.advance(500)
    expect(await first).to.equal(500)

    client.write(request(LIST_GROUPS, 1))
    expect(await throttleMs()).to.equal(0)
  })

  it('sends responses in the order of the requests, and runs heartbeats alongside other requests', async () => {
    const groups = Promise.withResolvers<undefined>()
    const beat = Promise.withResolvers<Session>()
    handlers.ListGroups = async () => {
      await groups.promise
      return {}
    }
    handlers.Heartbeat = (_, session) => {
      beat.resolve(session)
      return {}
    }
    client.write(Buffer.concat([request(LIST_GROUPS, 0, undefined, 7), request(HEARTBEAT, 0, Buffer.alloc(8), 8)]))
    await beat.promise
    groups.resolve(undefined)
    expect(await responses(2)).to.deep.equal([7, 8])
  })

  it('processes one request at a time for a client without permissions', async () => {
    hasAnyRight = false
    let [running, most] = [0, 0]
    handlers.Heartbeat = async () => {
      most = Math.max(most, ++running)
      await turn()
      running--
      return {}
    }
    client.write(Buffer.concat([1, 2, 3].map(id => request(HEARTBEAT, 0, Buffer.alloc(8), id))))

    expect(await responses(3)).to.deep.equal([1, 2, 3])
    expect(most).to.equal(1)
  })

  it('begins no further request while those in flight are large', async () => {
    const answer = Promise.withResolvers<ResponseOf<'Heartbeat'>>()
    let begun = 0
    handlers.Heartbeat = async () => {
      begun++
      return await answer.promise
    }
    const bodies = [Buffer.alloc(IN_FLIGHT_BYTES_MAX), Buffer.alloc(8)]
    client.write(Buffer.concat(bodies.map((body, id) => request(HEARTBEAT, 0, body, id))))
    await eventually('the first has begun', () => begun > 0)
    await turn()
    expect(begun).to.equal(1)

    answer.resolve({})
    expect(await responses(2)).to.deep.equal([0, 1])
  })

  it('counts an incomplete request for 30 s at most, while only small ones of the same client pass', async () => {
    const length = Buffer.alloc(4)
    length.writeInt32BE(REQUEST_BYTES_MAX)
    client.write(request(API_VERSIONS, 0))
    await responses(1)
    client.write(length)
    await eventually('it is counted', () => !memory.admits('nobody', 1))

    const first = client
    const waits = mock.method(memory, 'onAdmitted')
    client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    client.write(Buffer.concat([7, 8].map(id => request(API_VERSIONS, 0, undefined, id))))
    expect(await responses(2)).to.deep.equal([7, 8])
    client.write(request(API_VERSIONS, 0, Buffer.alloc(STRANGER_BYTES_MAX), 9))
    await eventually('the large one waits', () => waits.mock.callCount() === 1)

    const [ids] = await Promise.all([responses(1), once(first.resume(), 'close'), clock.advance(30_000)])
    expect(ids).to.deep.equal([9])
  })

  it('leaves the node time for others between many small requests', async () => {
    let handled = 0
    const others = Promise.withResolvers<number>()
    handlers.ListGroups = () => {
      if (handled++ === 0) {
        setImmediate(() => {
          others.resolve(handled)
        })
      }
      return {}
    }
    client.resume().write(Buffer.concat(Array.from({ length: 500 }, () => request(LIST_GROUPS, 0))))
    // The connection handles 32 requests in this turn, and 32 at the beginning of the next.
    expect(await others.promise).to.equal(64)
  })

  it('waits once its client has used up its budget, which heartbeats that succeed do not use', async () => {
    const self = { peer: 'nobody', host: '127.0.0.1' }
    const paused = Promise.withResolvers<void>()
    const pauseMs = budget.pauseMs.bind(budget)
    budget.pauseMs = client => {
      if (pauseMs(client) > 0) {
        paused.resolve()
      }
      return pauseMs(client)
    }
    let listed = 0
    handlers.Heartbeat = () => ({})
    handlers.ListGroups = () => ({ throttleTimeMs: listed++ })
    budget.charge(self, BUDGET_BYTES - REQUEST_COST_BYTES / 2)
    client.write(Buffer.concat([1, 2, 3].map(id => request(HEARTBEAT, 0, Buffer.alloc(8), id))))
    await responses(3)
    client.write(request(LIST_GROUPS, 0, undefined, 4))
    await responses(1)

    client.write(request(LIST_GROUPS, 0, undefined, 5))
    await paused.promise
    expect(listed).to.equal(1)
    expect(pauseMs({ ...self, host: '192.0.2.1' })).to.equal(0)
    expect(pauseMs({ ...self, peer: 'another' })).to.equal(0)
    const [ids] = await Promise.all([responses(1), clock.advance(1_000)])
    expect(ids).to.deep.equal([5])
  })

  it('interrupts a waiting request when it closes', async () => {
    const events: string[] = []
    handlers.ListGroups = async (_, session) => {
      events.push('waits')
      await new Promise<void>(resolve => {
        session.onInterruption(resolve)
      })
      events.push('ended')
      return {}
    }
    client.write(request(LIST_GROUPS, 0, undefined, 7))
    await eventually('it waits', () => events.length === 1)

    client.destroy()
    await eventually('it has ended', () => events.length === 2)
  })

  describe('that the client ends right after its requests', () => {
    const COUNT = 200
    const IDS = Array.from({ length: COUNT }, (_, id) => id)
    let listed: number

    beforeEach(() => {
      listed = 0
      handlers.ListGroups = () => {
        listed++
        return {}
      }
    })

    const requests = (): Buffer => Buffer.concat(IDS.map(id => request(LIST_GROUPS, 0, undefined, id)))
    const ended = async (): Promise<void> => {
      await new Promise<void>(resolve => {
        connections[0]!.onEnd(resolve)
      })
    }
    /** Sends one request that waits for its quota, and then the others, which the paused socket keeps. */
    async function sendWhileWaiting (): Promise<void> {
      delays = [1_000]
      client.write(request(LIST_GROUPS, 0))
      await eventually('the request waits', () => delays.length === 0)
      client.write(requests())
      await eventually('the socket has read the others', () => sockets[0]!.readableLength === requests().length)
    }

    it('answers all complete ones if the client has closed only its half, and then closes', async () => {
      const closed = once(client, 'close')
      client.end(Buffer.concat([requests(), headOf(LIST_GROUPS, 100)]))

      expect(await Promise.race([responses(COUNT), closed])).to.deep.equal(IDS)
      await closed
    })

    it('carries them out after a reset, when the quota allows it', async () => {
      await sendWhileWaiting()
      sockets[0]!.destroy(new Error('ECONNRESET'))
      await once(client.resume(), 'close')
      expect(listed).to.equal(0)

      await Promise.all([ended(), clock.advance(1_000)])
      expect(listed).to.equal(1 + COUNT)
    })

    it('carries them out without waiting for the quota when the node is about to stop', async () => {
      await sendWhileWaiting()
      client.resume().end()

      await connections[0]!.finishWrites()
      await ended()
      expect(listed).to.equal(1 + COUNT)
    })

    it('drops them if the node closes the connection, as after the deletion of its user', async () => {
      await sendWhileWaiting()

      await Promise.all([connections[0]!.close(), ended()])
      await clock.advance(1_000)
      expect(listed).to.equal(0)
    })

    it('carries out none that follows an invalid one', async () => {
      client.on('error', () => {}).end(Buffer.concat([request(LIST_GROUPS, 0), request(999, 0), requests()]))
      await once(client.resume(), 'close')

      await ended()
      expect(listed).to.equal(1)
    })
  })

  it('stops its waits when the node stops', async () => {
    const begun = Promise.withResolvers<void>()
    handlers.ListGroups = async (_, { signal }) => {
      begun.resolve()
      await once(signal, 'abort')
      return { errorCode: 16 }
    }
    client.write(Buffer.concat([request(LIST_GROUPS, 0), request(API_VERSIONS, 0, undefined, 2)]))
    await begun.promise
    const [answer] = await Promise.all([once(client, 'data'), connections[0]!.close()]) as [Buffer[], void]
    expect(answer[0]!.readInt16BE(8)).to.equal(16)
  })
})
