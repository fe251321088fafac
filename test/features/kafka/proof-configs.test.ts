import { expect } from 'chai'
import { QuotaError } from '../../../src/base/errors.js'
import { RESOURCE } from '../../../src/features/kafka/topics/config-definitions.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { PROOF_COST_BYTES, PROOF_TIMEOUT_MS, ProofConfigs } from '../../../src/features/kafka/admin/proof-configs.js'
import { SignedStream } from '../../chain/signed-stream.js'
import { ManualClock } from '../../manual-clock.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Session } from '../../../src/features/kafka/session.js'

describe('the proof that a Kafka client asks for', () => {
  const named = { name: 'orders', stream: 'id', genesis: { descriptor: { settings: { name: 'orders' } } } }
  let clock: ManualClock
  let charged: number
  let counted: number

  async function ask (prove: () => Promise<unknown>, over?: Error) {
    ;[clock, charged, counted] = [new ManualClock(), 0, 0]
    const count = (...[, , , { bytes }]: [string, string, string, { bytes: number }]): number => counted += bytes
    const runtime = {
      clock,
      access: { isFollowed: true, may: () => true, rates: { over: () => over, count } },
      catalog: { byName: () => named, byStream: () => named, partitionsOf: () => [named], partitionCount: () => 1 },
      segments: { newest: () => undefined, firstKept: () => undefined },
      client: { openPartition: async () => ({ prove }) }
    } as unknown as GatewayRuntime
    const proofs = new ProofConfigs(runtime, { charge: (_, bytes) => charged += bytes })
    const resource = { resourceType: RESOURCE.topic, resourceName: 'orders-0@0', configurationKeys: null }
    const session = { peer: 'client', signal: new AbortController().signal } as Session

    return (await clock.until(proofs.describe([resource], session)))[0]!
  }

  it('costs its budget the blocks that were hashed, and its quota the file', async () => {
    const stream = new SignedStream()
    stream.append(['four', 'a neighbour'])
    const proof = await stream.proof(0, 1)
    const { configs } = await ask(async () => proof)

    expect([charged, counted]).to.deep.equal([PROOF_COST_BYTES + 'foura neighbour'.length, configs![0]!.value!.length])
  })

  it('is refused while its quota is exhausted', async () => {
    const over = new QuotaError('bytes a second', 1, 'client', '*', 1_000)

    expect(await ask(async () => expect.fail(), over)).to.include({ errorCode: KAFKA.policyViolation })
  })

  it('fails after its deadline', async () => {
    expect(await ask(async () => await new Promise(() => {}))).to.include({ errorCode: KAFKA.requestTimedOut })
    expect(clock.nowMs() - new ManualClock().nowMs()).to.be.within(PROOF_TIMEOUT_MS, PROOF_TIMEOUT_MS + 1)
  })
})
