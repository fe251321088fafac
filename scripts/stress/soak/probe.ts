/**
 * Loaded into each process of a soak with `--import`. It answers a `ProbeRequest` on a Unix socket with the process's
 * memory after a full collection, and holds the planted leak.
 */
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { getHeapSpaceStatistics, setFlagsFromString, writeHeapSnapshot } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { isMainThread } from 'node:worker_threads'

export interface ProbeRequest {
  /** how many bytes the process is to have leaked by now */
  readonly leakedBytes?: number
  /** a file to write a heap snapshot to */
  readonly snapshot?: string
}

export interface ProbeAnswer {
  /** bytes, without compiled code, which V8 adds and drops as it likes */
  readonly heap: number
  /** bytes of buffers and other memory outside the heap */
  readonly external: number
  /** CPU time since the start in ms, without that of the probe */
  readonly cpuMs: number
}

/** what one collection frees may hold something that only the next one frees */
const COLLECTIONS = 2
const NUMBER_BYTES = 8

setFlagsFromString('--expose-gc')
// at these rates V8 would go on optimizing for hours, and what it keeps for each function would look like a leak
setFlagsFromString('--max-optimized-bytecode-size=0')
setFlagsFromString('--no-maglev')
const collect = runInNewContext('gc') as () => void
const leaked: number[][] = []
let [leakedSoFar, ownCpuMs] = [0, 0]

function cpuMs (): number {
  const { user, system } = process.cpuUsage()

  return (user + system) / 1000
}

async function answer ({ leakedBytes = 0, snapshot }: ProbeRequest): Promise<ProbeAnswer> {
  const beforeMs = cpuMs()
  if (leakedBytes > leakedSoFar) {
    leaked.push(new Array<number>(Math.round((leakedBytes - leakedSoFar) / NUMBER_BYTES)).fill(0.5))
    leakedSoFar = leakedBytes
  }
  for (let round = 0; round < COLLECTIONS; round++) {
    await turn()
    collect()
  }
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !/code|trusted/.test(name))
  const heap = spaces.reduce((sum, space) => sum + space.space_used_size, 0)
  const result = { heap, external: process.memoryUsage().external, cpuMs: beforeMs - ownCpuMs }
  if (snapshot != null) {
    writeHeapSnapshot(snapshot)
  }
  ownCpuMs += cpuMs() - beforeMs

  return result
}

if (isMainThread) {
  createServer(socket => {
    socket.once('data', request => {
      void answer(JSON.parse(String(request)) as ProbeRequest).then(result => socket.end(JSON.stringify(result)))
    })
  }).listen(join(process.env.SOAK_PROBES!, `${process.pid}.socket`)).unref()
}
