/**
 * Followers that wait together: each has read its first batch separately, and every frame came in a buffer of 1 MiB.
 */
import { appendNumbers, setup } from '../client/support.js'
import { reportGrowth, usedBytes } from './heap.js'

const FOLLOWERS = 40
const BUFFER_BYTES = 1024 * 1024

const { client, cluster, stream } = await setup({ deadlineMs: 60_000 })
for (const node of cluster.nodes) {
  const read = node.read.bind(node)
  node.read = async function* (request, signal) {
    for await (const event of read(request, signal)) {
      if (event.type === 'frames') {
        const bytes = new Uint8Array(new ArrayBuffer(BUFFER_BYTES), 0, event.bytes.length)
        bytes.set(event.bytes)
        yield { ...event, bytes }
      } else {
        yield event
      }
    }
  }
}

const stop = new AbortController()
const ends = Array<number>(FOLLOWERS).fill(0)
let wake = (): void => {}
async function allHave (blocks: number): Promise<void> {
  while (ends.some(end => end < blocks)) {
    await new Promise<void>(resolve => {
      wake = resolve
    })
  }
}
async function follow (index: number): Promise<void> {
  for await (const { height } of stream.stream({ follow: true, signal: stop.signal })) {
    ends[index] = height + 1
    wake()
  }
}

const before = await usedBytes()
await appendNumbers(stream, 0, 1)
const following = Promise.allSettled(ends.map(async (_, index) => {
  await follow(index)
}))
await allHave(1)
for (let number = 1; number < 4; number++) {
  await appendNumbers(stream, number, number + 1)
  await allHave(number + 1)
}
await reportGrowth(before, client)

stop.abort()
await following
await client.close()
