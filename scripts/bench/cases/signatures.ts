import { withBuilds } from '../harness/builds.js'
import { inRounds } from '../harness/rounds.js'
import { OrderedProcess } from '../load/ordered-process.js'
import type { BenchCase } from '../harness/case.js'
import type { SignatureOrders } from '../load/signature-worker.js'

const WORKER = new URL('../load/signature-worker.js', import.meta.url)

const VARIANTS = [
  { name: 'plain', sign: false, requireSignatures: false, records: 100_000 },
  { name: 'signed', sign: true, requireSignatures: false, records: 10_000 },
  { name: 'signatures required', sign: true, requireSignatures: true, records: 10_000 }
]
const UNITS = [['perSecond', 'records/s'], ['mainThreadMicros', "µs of the client's main thread"]] as const

export const signatures: BenchCase = {
  name: 'signatures',
  summary: 'the rates of signed writes and of reads with authors, against plain ones',
  onlyByName: true,

  async run (context) {
    const { runs, seconds, report } = context
    await withBuilds(context, async (builds, stopLater) => {
      const clients = await Promise.all(builds.map(async ({ subject, target, execArgv }) => {
        return { subject, worker: stopLater(await OrderedProcess.start<SignatureOrders>(WORKER, target, execArgv)) }
      }))
      const turns = VARIANTS.flatMap(variant => clients.map(client => ({ ...client, variant })))
      const results = await inRounds(turns, { runs, seconds }, async ({ worker, variant }) => {
        return await worker.call('writeAndRead', variant)
      })

      for (const [index, { subject, variant }] of turns.entries()) {
        for (const call of Object.keys(results[index]![0]!)) {
          const setting = `1 KiB, ${variant.name}, ${call}`
          for (const [field, unit] of UNITS) {
            const figures = results[index]!.map(costs => costs[call]![field])
            report.add({ case: 'signatures', subject, setting, unit, runs: figures })
          }
        }
      }
    })
  }
}
