/** Catenary whose metrics are read once a second, as Prometheus does it. */
import { freePorts } from '../../../src/node/start/free-ports.js'
import { catenary, startCatenary } from './catenary.js'
import type { Subject } from './subject.js'

const EVERY_MS = 1_000

export const scraped: Subject = {
  ...catenary,
  name: 'Catenary, scraped every second',

  async start (copies, folder) {
    const ports = await freePorts(copies)
    const running = await startCatenary(copies, folder, index => ['--metrics', String(ports[index])])
    let failure: Error | undefined
    const timer = setInterval(() => {
      Promise.all(ports.map(async port => await (await fetch(`http://127.0.0.1:${port}/metrics`)).text())).catch(
        (err: unknown) => {
          failure = err as Error
        }
      )
    }, EVERY_MS)

    return {
      get processes () {
        return running.processes
      },
      target: running.target,
      async stop () {
        clearInterval(timer)
        await running.stop()
        if (failure != null) {
          throw new Error(`metrics could not be read: ${failure.message}`, { cause: failure })
        }
      }
    }
  }
}
