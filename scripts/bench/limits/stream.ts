/** How long a round trip takes on one encrypted stream of libp2p, between two processes of this machine. */
import { once } from 'node:events'
import { multiaddr } from '@multiformats/multiaddr'
import { startHelper } from './helper.js'
import { createStreamHost, ECHO } from './stream-host.js'
import type { Connection } from '@libp2p/interface'

const MESSAGE_BYTES = 128
const ROUND_TRIPS = 500

/** Returns the times of each run, in ms. A first run isn't counted. */
export async function measureRoundTrips (runs: number): Promise<number[][]> {
  const helper = await startHelper<string>('stream-far-end.js')
  const host = await createStreamHost([])
  try {
    const connection = await host.dial(multiaddr(helper.ready))
    const roundTrips: number[][] = []
    for (let run = 0; run <= runs; run++) {
      roundTrips.push(await goBackAndForth(connection))
    }

    return roundTrips.slice(1)
  } finally {
    await host.stop()
    await helper.stop()
  }
}

async function goBackAndForth (connection: Connection): Promise<number[]> {
  const stream = await connection.newStream(ECHO)
  const message = new Uint8Array(MESSAGE_BYTES)
  const times: number[] = []
  let wanted = 0
  let back: PromiseWithResolvers<void> | undefined
  stream.addEventListener('message', ({ data }) => {
    wanted -= data.byteLength
    if (wanted <= 0) {
      back?.resolve()
    }
  })

  for (let trip = 0; trip < ROUND_TRIPS; trip++) {
    wanted += MESSAGE_BYTES
    back = Promise.withResolvers()
    const startedMs = performance.now()
    stream.send(message)
    await back.promise
    times.push(performance.now() - startedMs)
  }
  const closed = once(stream as unknown as EventTarget, 'close')
  await stream.close()
  await closed

  return times
}
