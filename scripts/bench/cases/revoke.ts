/**
 * Measures how long a client continues after its permissions are revoked: from the command until its following read,
 * its long poll and its writer have ended.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startTestnet } from '../../../src/cli/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { SELF } from '../harness/figure.js'
import type { Client } from '../../../src/api/surface.js'
import type { BenchCase } from '../harness/case.js'

/** pause between two appends of the writer whose permission is revoked */
const WRITE_EVERY_MS = 5
const STREAM = 'revoked'

export const revoke: BenchCase = {
  name: 'revoke',
  summary: 'time from a revocation to the end of what goes on by it',
  onlyByName: true,

  async run ({ runs, report }) {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes: 3, data })
    const clients: Client[] = []
    try {
      const operator = await connect({ peers: testnet.peers, privateKey: await loadKey(join(data, OPERATOR_KEY_FILE)) })
      clients.push(operator)
      await operator.createStream(STREAM)
      await operator.access.revoke({ subject: '*', streams: '*' })
      const times = new Map<string, number[]>([['a read that follows', []], ['a long poll', []], ['a writer', []]])
      for (let run = 0; run <= runs; run++) {
        const client = await connect({ peers: testnet.peers })
        clients.push(client)
        const ended = await revoked(operator, client)
        for (const [what, ms] of run === 0 ? [] : ended) {
          times.get(what)!.push(ms)
        }
      }
      for (const [what, each] of times) {
        report.add({
          case: 'revoke',
          setting: `${what}, 3 nodes`,
          subject: SELF,
          unit: 'ms',
          runs: each,
          note: 'at most 1,000 wanted'
        })
      }
    } finally {
      await Promise.all(clients.map(async client => {
        await client.close().catch(() => {/* what it wrote was refused */})
      }))
      await testnet.stop()
      await rm(data, { recursive: true, force: true })
    }
  }
}

/** By what went on, in ms since the revocation was asked for. */
async function revoked (operator: Client, client: Client): Promise<Map<string, number>> {
  await operator.access.grant({ subject: client.peerId, rights: ['append', 'read'], streams: STREAM })
  const stream = await client.openStream(STREAM)
  const { token } = await stream.append('first')
  const ends = new Map<string, number>()
  const until = async (what: string, work: Promise<unknown>): Promise<void> => {
    await work.then(() => {
      throw new Error(`${what} ended unexpectedly`)
    }, () => {
      ends.set(what, performance.now())
    })
  }
  const going = Promise.all([
    until(
      'a read that follows',
      (async () => {
        for await (const block of stream.stream({ from: 'end', follow: true })) void block
      })()
    ),
    until(
      'a long poll',
      (async () => {
        for (let after = token;;) after = (await stream.longPoll({ after, waitMs: 60_000 })).at(-1)?.token ?? after
      })()
    ),
    until(
      'a writer',
      (async () => {
        for (;;) {
          await stream.append('more')
          await new Promise(resolve => {
            setTimeout(resolve, WRITE_EVERY_MS)
          })
        }
      })()
    )
  ])
  await new Promise(resolve => {
    setTimeout(resolve, 500)
  })

  const startedMs = performance.now()
  await operator.access.revoke({ subject: client.peerId, streams: STREAM })
  await going

  return new Map([...ends].map(([what, ms]) => [what, ms - startedMs]))
}
