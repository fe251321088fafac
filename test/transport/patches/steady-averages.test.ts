import { AdaptiveTimeout } from '@libp2p/utils'
import { expect } from 'chai'
import { createClientHost } from '../../../src/transport/client-host.js'

const HOUR_MS = 3_600_000

describe("libp2p's adaptive timeouts", () => {
  const { now } = Date
  afterEach(() => {
    Date.now = now
  })

  for (const stepMs of [-24 * HOUR_MS, -HOUR_MS, -60_000, HOUR_MS]) {
    it(`stay the same after a step of the clock by ${stepMs} ms`, async () => {
      await createClientHost()
      let wallMs = now()
      Date.now = () => wallMs
      const timeouts = new AdaptiveTimeout()
      const ping = (tookMs: number): number => {
        const signal = timeouts.getTimeoutSignal()
        wallMs += tookMs
        timeouts.cleanUp(signal)
        return signal.timeout
      }

      const before = ping(3)
      wallMs += stepMs
      expect([before, ping(1), ping(2), ping(1)]).to.deep.equal([5_000, 5_000, 5_000, 5_000])
    })
  }
})
