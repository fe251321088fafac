import { Socket } from 'node:net'
import { expect } from 'chai'
import { HttpConnections } from '../../../src/features/http-api/server/connections.js'
import { ManualClock } from '../../manual-clock.js'

describe('an idle connection of an HTTP client', () => {
  for (const [isProxy, seconds] of [[false, 75], [true, 620]] as const) {
    it(`is closed after ${seconds} s if the client is ${isProxy ? 'a' : 'no'} known proxy`, async () => {
      const clock = new ManualClock()
      const connections = new HttpConnections(clock)
      const sockets = [new Socket(), new Socket()]
      for (const socket of sockets) {
        connections.add(socket, { isPrivate: true, isProxy, hasPermission: true })
      }
      await new Promise<void>(resolve => connections.enqueue(sockets[1]!, async () => resolve()))
      await clock.advance(0)
      await clock.advance(seconds * 1000 - 1)
      const before = sockets.map(({ destroyed }) => destroyed)
      await clock.advance(1)

      expect([...before, ...sockets.map(({ destroyed }) => destroyed)]).to.deep.equal([false, false, true, true])
    })
  }
})
