/**
 * Native transactions, one after the other, so that a fault always finds some in flight. The client repeats a call
 * whose answer is lost, and each record must still be written exactly once.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { CheckedLoad } from './checked-load.js'
import { RecordChecker } from './record-checker.js'
import type { Client } from '../../../src/api/surface.js'
import type { Workload } from './runners.js'

const STREAM = 'payments'
const WRITERS = 4
const PAUSE_MS = 20

export async function startTransactionLoad (client: Client): Promise<Workload> {
  const stream = await client.createStream(STREAM, { content: 'bytes', segmentBytes: 256 * 1024 })
  const checker = new RecordChecker(STREAM)
  const load = new CheckedLoad([checker])
  const { ending, stopped: signal } = load

  const write = async (name: string): Promise<void> => {
    for (let number = 0, failures = 0; !ending.aborted; number++, await delay(PAUSE_MS)) {
      const value = `${name}/${number}`
      // a call that has failed may still take effect after later ones
      checker.sent(`${name} ${failures}`, value)
      await client.transaction(tx => {
        tx.append(stream, value)
      }, { signal }).then(() => {
        checker.acknowledged(value)
      }, (err: unknown) => {
        failures++
        load.failUnlessRetryable(STREAM, err)
      })
    }
  }

  for (let index = 1; index <= WRITERS; index++) {
    load.addWriter(write(`writer-${index}`))
  }
  load.add(load.poll(stream, block => {
    checker.read(block.height, block.text())
  }))

  return load
}
