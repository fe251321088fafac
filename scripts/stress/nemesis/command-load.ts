/**
 * An event store's commands, which compete for one account after the other. Each reads the account's events by their
 * header, and appends the next version with `ifNone`. No version may be written twice, or be left out.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { SelectorConflictError } from '../../../src/base/errors.js'
import { collect } from '../../../test/cluster/keyed-records.js'
import { CheckedLoad } from './checked-load.js'
import { RecordChecker } from './record-checker.js'
import type { Client } from '../../../src/api/surface.js'
import type { Workload } from './runners.js'

const STREAM = 'accounts'
const WRITERS = 3
const VERSIONS_PER_ACCOUNT = 20
const PAUSE_MS = 100

export async function startCommandLoad (client: Client): Promise<Workload> {
  const stream = await client.createStream(STREAM, { indexedHeaders: ['account'], segmentBytes: 64 * 1024 })
  const checker = new RecordChecker(STREAM)
  const load = new CheckedLoad([checker])
  const { ending, stopped: signal } = load
  let currentAccount = 0

  const command = async (value: string, writer: string): Promise<void> => {
    const account = currentAccount
    const where = { headers: { account: `${account}` } }
    const history = stream.stream({ where, signal })
    const events = await collect(history)
    const version = events.length
    if (version >= VERSIONS_PER_ACCOUNT) {
      currentAccount = Math.max(currentAccount, account + 1)
      return
    }
    checker.sent(writer, value)
    try {
      const headers = { ...where.headers, version: `${version}` }
      const { height } = await stream.append({ value, headers }, { ifNone: { where, from: history.position }, signal })
      checker.acknowledged(value, height)
    } catch (err) {
      if (!(err instanceof SelectorConflictError)) {
        throw err
      }
      checker.aborted(value)
    }
  }

  const write = async (name: string): Promise<void> => {
    for (let number = 0, failures = 0; !ending.aborted; number++, await delay(PAUSE_MS)) {
      // A call that has failed may still take effect after later ones.
      await command(`${name}/${number}`, `${name} ${failures}`).catch((err: unknown) => {
        failures++
        load.failUnlessRetryable(STREAM, err)
      })
    }
  }

  for (let index = 1; index <= WRITERS; index++) {
    load.addWriter(write(`writer-${index}`))
  }
  const nextVersions = new Map<unknown, number>()
  load.add(load.poll(stream, block => {
    const { account, version } = block.headers()
    const expected = nextVersions.get(account) ?? 0
    if (Number(version) !== expected) {
      load.fail(`${STREAM}: height ${block.height} has version ${version} of account ${account}, not ${expected}`)
    }
    nextVersions.set(account, Number(version) + 1)
    checker.read(block.height, block.text())
  }))

  return load
}
