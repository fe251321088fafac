/**
 * `npm run check -- standby [DRILLS]`: promotes a standby five times after all nodes were killed under load, and then
 * makes a planned switch. Each promoted cluster is the next one's source, with a new backup, as on the way back.
 */
import { deepStrictEqual, ok, strictEqual } from 'node:assert'
import { randomInt } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { verifyProof } from '../../src/chain/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { collect } from '../../test/client/support.js'
import { eventually } from '../../test/cluster/eventually.js'
import { BankLoad } from '../bench/standby/bank-load.js'
import { Region } from '../bench/standby/region.js'
import type { Proof } from '../../src/chain/index.js'
import type { AcknowledgedRecord } from '../bench/standby/bank-load.js'

const DRILLS = Number(process.argv[2] ?? 5)
/** The region fails within this time after the standby's second run, and its nodes die within `SPREAD_MS`. */
const FAILURE_MS = 6_000
const SPREAD_MS = 1_000
/** more than the transfers of one round */
const ROUND_TRANSFERS = 100_000

/** Returns the age that a standby reports as its metric, in ms. */
async function reportedAgeMs (port: number): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()

  return 1000 * Number(/^catenary_standby_age_seconds (.*)$/m.exec(metrics)![1])
}

/** Runs a standby under load, and ends the region. Returns the age that was reported when the last node had died. */
async function lose (
  region: Region,
  load: BankLoad,
  backup: string,
  isPlanned: boolean
): Promise<{ ageMs: number, endedMs: number }> {
  const [port] = await freePorts(1)
  const standby = await region.follow(backup, '--metrics', String(port))
  await eventually('the standby has a light run', () => standby.lines.some(({ isFull }) => isFull === false))
  await delay(randomInt(FAILURE_MS))
  if (isPlanned) {
    await load.stop()
    strictEqual(await standby.stop(), 0, "the standby's exit code")
    return { ageMs: 0, endedMs: Date.now() }
  }
  await Promise.all(region.testnet.nodes.map(async node => {
    await delay(randomInt(SPREAD_MS))
    await node.kill('SIGKILL')
  }))
  const endedMs = Date.now()
  const ageMs = await reportedAgeMs(port!)
  strictEqual(await standby.stop(), 1, "the standby's exit code")

  return { ageMs, endedMs }
}

/** Returns the acknowledged records that the promoted cluster doesn't have with their tokens and heights. */
async function lostOf (
  { bank, events }: BankLoad,
  acknowledged: readonly AcknowledgedRecord[]
): Promise<AcknowledgedRecord[]> {
  const blocks = await Promise.all(
    [bank.transfers, events].map(async stream => await collect(stream.stream({ fresh: true })))
  )
  const heights = new Map(blocks.flat().map(({ token, height }) => [token, height]))

  return acknowledged.filter(({ token, height }) => heights.get(token) !== height)
}

/** Checks the sums as they were restored, and again after the group has caught up. Returns the number of transfers. */
async function checkSums ({ bank }: BankLoad): Promise<number> {
  const restored = await bank.audit()
  const { transfers, booked } = restored
  deepStrictEqual(restored, { transfers, booked, debits: booked, credits: booked, wrongBalances: 0 })
  await bank.whileBooking(async () => {})
  deepStrictEqual(await bank.audit(), {
    transfers,
    booked: transfers,
    debits: transfers,
    credits: transfers,
    wrongBalances: 0
  })

  return transfers
}

/** Verifies an old proof, and a new proof of the same record. Both only need the stream's id. */
async function checkProof ({ bank: { transfers } }: BankLoad, old: Proof): Promise<void> {
  const tokenIn = async (proof: Proof): Promise<string> =>
    (await verifyProof(proof, verifySignature, { stream: transfers.id })).records[0]!.token
  const token = await tokenIn(old)
  strictEqual(await tokenIn(await transfers.prove(token)), token)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-standby-'))
let region = await Region.found(join(folder, 'region-0'))
try {
  let load = await BankLoad.create(await region.connect())
  const { token } = await load.bank.transfers.append({ value: '0' })
  const proof = await load.bank.transfers.prove(token)
  let kept: AcknowledgedRecord[] = []
  for (let round = 1; round <= DRILLS + 1; round++) {
    const isPlanned = round > DRILLS
    const backup = join(folder, `backup-${round}`)
    load.start(round * ROUND_TRANSFERS)
    const losing = lose(region, load, backup, isPlanned)
    await Promise.allSettled([losing])
    await Promise.all([region.end(), load.stop()])
    const { ageMs, endedMs } = await losing
    const acknowledged = [...kept, ...load.acknowledged]
    region = await region.successor(join(folder, `region-${round}`), backup)
    await region.run('restore', backup, '--yes')
    load = await BankLoad.open(await region.connect())

    const lost = await lostOf(load, acknowledged)
    const lostMs = endedMs - (lost[0]?.atMs ?? endedMs)
    ok(isPlanned ? lost.length === 0 : lostMs <= ageMs, `${lostMs} ms were lost, and the reported age was ${ageMs} ms`)
    kept = acknowledged.filter(record => !lost.includes(record))
    const transfers = await checkSums(load)
    await checkProof(load, proof)
    const loss = `${lost.length} of ${acknowledged.length} records lost`
    const times = `of the last ${(lostMs / 1000).toFixed(1)} s, at a reported age of ${(ageMs / 1000).toFixed(1)} s`
    const outcome = isPlanned ? `planned switch: ${loss}` : `drill ${round}: ${loss}, ${times}`
    console.log(`${outcome}. The sums of ${transfers} transfers hold, and the proofs verify`)
  }
} finally {
  await region.end()
  await rm(folder, { recursive: true, force: true })
}
