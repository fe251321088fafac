/** A bank whose transfers are booked in transactions, to check what a restore keeps of them. */
import { collect } from '../client/support.js'
import { eventually } from './eventually.js'
import type { Client, Delivery, Stream } from '../../src/api/surface.js'

const ACCOUNTS = 500
const RECORDS = { content: 'records', segmentBytes: 64 * 1024 } as const

export class Bank {
  private constructor (
    readonly client: Client,
    readonly transfers: Stream,
    readonly debits: Stream,
    readonly credits: Stream,
    /** has the number of each booked transfer */
    readonly booked: Stream
  ) {}

  static async create (client: Client): Promise<Bank> {
    await (await client.createStream('transfers', RECORDS)).group('bank', { from: 'start' }).create()
    await client.createStream('debits', { ...RECORDS, partitions: 2 })
    await client.createStream('credits', RECORDS)
    await client.createStream('booked', { keyIndex: true })

    return await Bank.open(client)
  }

  static async open (client: Client): Promise<Bank> {
    const open = async (name: string): Promise<Stream> => await client.openStream(name)

    return new Bank(client, await open('transfers'), await open('debits'), await open('credits'), await open('booked'))
  }

  /** Requests the transfers with the numbers `[from, to)`. */
  async request (from: number, to: number): Promise<void> {
    const writer = this.transfers.writer()
    for (let number = from; number < to; number++) {
      writer.write({ value: String(number) })
    }
    await writer.close()
  }

  /** Books transfers until the signal aborts. */
  async book (signal: AbortSignal): Promise<void> {
    await this.transfers.group('bank').consume(async delivery => await this.#book(delivery), { concurrency: 8, signal })
  }

  /** Books transfers while `work` runs, and afterwards until none is left. */
  async whileBooking<T> (work: () => Promise<T>, patienceMs?: number): Promise<T> {
    const group = this.transfers.group('bank')
    const stop = new AbortController()
    const running = this.book(stop.signal)
    try {
      const result = await work()
      await eventually('all transfers are booked', async () => (await group.info()).lagRecords === 0, patienceMs)
      return result
    } finally {
      stop.abort()
      await running
    }
  }

  /** Counts the records of each stream, and the accounts whose balance isn't what the booked transfers add up to. */
  async audit (): Promise<Record<'transfers' | 'booked' | 'debits' | 'credits' | 'wrongBalances', number>> {
    const recordsOf = async (stream: Stream) => await collect(stream.stream({ fresh: true }))
    const [transfers, booked] = [await recordsOf(this.transfers), await recordsOf(this.booked)]
    const [debits, credits] = [await recordsOf(this.debits), await recordsOf(this.credits)]
    const differences = new Array<number>(ACCOUNTS).fill(0)
    for (const [account, amount] of [...debits, ...credits].map(block => block.text().split(' ').map(Number))) {
      differences[account!]! += amount!
    }
    for (const { from, to, amount } of [...new Set(booked.map(block => Number(block.text())))].map(transferOf)) {
      differences[from]! += amount
      differences[to]! -= amount
    }

    return {
      transfers: transfers.length,
      booked: booked.length,
      debits: debits.length,
      credits: credits.length,
      wrongBalances: differences.filter(difference => difference !== 0).length
    }
  }

  async #book (delivery: Delivery): Promise<void> {
    const number = delivery.record.text()
    const { from, to, amount } = transferOf(Number(number))
    await this.client.transaction(tx => {
      tx.append(this.debits, { key: String(from), value: `${from} ${-amount}` })
      tx.append(this.credits, { key: String(to), value: `${to} ${amount}` })
      tx.append(this.booked, { key: number, value: number })
      tx.ack(delivery)
    })
  }
}

function transferOf (number: number): { readonly from: number, readonly to: number, readonly amount: number } {
  return { from: number * 7 % ACCOUNTS, to: (number * 13 + 1) % ACCOUNTS, amount: 1 + number % 97 }
}
