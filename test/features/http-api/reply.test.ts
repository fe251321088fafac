import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { expect } from 'chai'
import { ClosedError } from '../../../src/base/errors.js'
import { Reply, STALL_MS } from '../../../src/features/http-api/server/reply.js'
import { eventually, failureOf } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'
import type { ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

/** more than the operating system buffers for a connection */
const BODY_BYTES = 64 * 1024 * 1024

describe('a response over HTTP', () => {
  it('is cut off once its client has accepted nothing for too long', async () => {
    const clock = new ManualClock()
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {}).pause()
    try {
      client.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
      const [, response] = await once(server, 'request') as [unknown, ServerResponse]
      const reply = new Reply(response, clock)
      const failure = failureOf(reply.send(200, {}, new Uint8Array(BODY_BYTES)))
      await eventually('the response waits for its client', () => reply.hasUnsent)
      await clock.advance(STALL_MS - 1)
      expect(reply.signal.aborted).to.equal(false)
      await clock.advance(STALL_MS)

      expect(await failure).to.be.instanceOf(ClosedError)
      expect(response.req.socket.destroyed).to.equal(true)
    } finally {
      client.destroy()
      server.close()
    }
  })
})
