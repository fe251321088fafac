/**
 * Sixteen clients of one group move money between eight accounts, each of which is a stream. A transaction writes the
 * debit and the credit, and acknowledges the transfer. Afterwards each transfer must have exactly these two entries.
 */
import { json } from '../../../src/api/index.js'
import { ACCOUNTS, TELLERS, TRANSFERS } from './bank-options.js'
import { Dice } from './dice.js'
import { runnerCommand, Runners } from './runners.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { Entry, Transfer } from './bank-options.js'
import type { Workload, WorkloadOptions } from './runners.js'

const WRITE_EVERY_MS = 50
const AMOUNT_MAX = 1_000

export async function startBank (client: Client, { cluster, peers, folder, seed }: WorkloadOptions): Promise<Workload> {
  const create = async (name: string): Promise<Stream> =>
    await client.createStream(name, { content: 'records', segmentBytes: 64 * 1024 })
  const source = await create(TRANSFERS)
  const accounts = await Promise.all(ACCOUNTS.map(create))
  const dice = new Dice(seed)
  const runners = new Runners({
    folder,
    seed,
    commandOf: () => runnerCommand('bank-runner.js', { cluster, peers }),
    source,
    recordOf: () => {
      const from = dice.below(ACCOUNTS.length)
      const to = (from + 1 + dice.below(ACCOUNTS.length - 1)) % ACCOUNTS.length
      return { value: json({ from, to, amount: 1 + dice.below(AMOUNT_MAX) } satisfies Transfer) }
    },
    writeEveryMs: WRITE_EVERY_MS
  })
  await runners.start()

  return {
    wrong: runners.wrong,
    kill: () => {
      runners.kill()
    },
    finish: async () => {
      // a transaction acknowledges its transfer last, so all entries exist by then
      await runners.finish(async () => {
        const { lagRecords } = await source.group(TELLERS.name).info()
        return lagRecords === 0 ? undefined : `${lagRecords} transfers are left`
      })
      const { transfers, sum, wrong } = await audit(source, accounts)

      return {
        summary: `${transfers} transfers by tellers; ${runners.summary}; the sum of all accounts is ${sum}`,
        wrong: [...runners.wrong, ...wrong]
      }
    }
  }
}

async function audit (
  source: Stream,
  accounts: readonly Stream[]
): Promise<{ readonly transfers: number, readonly sum: number, readonly wrong: string[] }> {
  const entries = new Map<number, string[]>()
  let sum = 0
  for (const [index, account] of accounts.entries()) {
    for await (const block of account.stream({ fresh: true })) {
      const { transfer, amount } = block.json<Entry>()!
      entries.set(transfer, [...entries.get(transfer) ?? [], `${amount} in ${index}`])
      sum += amount
    }
  }
  const wrong = sum === 0 ? [] : [`the accounts add up to ${sum}`]
  let transfers = 0
  for await (const block of source.stream({ fresh: true })) {
    const { from, to, amount } = block.json<Transfer>()!
    const found = (entries.get(block.height) ?? []).sort().join(', ')
    if (found !== `${-amount} in ${from}, ${amount} in ${to}`) {
      wrong.push(`transfer ${block.height} of ${amount} from ${from} to ${to} has the entries [${found}]`)
    }
    transfers++
  }

  return { transfers, sum, wrong }
}
