import { SELF } from '../harness/figure.js'
import { inRounds } from '../harness/rounds.js'
import { percentile } from '../harness/statistics.js'
import type { BenchCase } from '../harness/case.js'
import type { Figure } from '../harness/figure.js'
import type { Member } from '../harness/member.js'

const COPIES = 3
const SIZE = 100
const MEMBERS = 4
const KEYS = 10_000
/** so that a run has some length; a peer has as many as it takes in the time of two runs */
const RECORDS = 8_000_000
const RECORDS_QUICK = 200_000
/** handed out and acknowledged one at a time */
const ONE_AT_A_TIME = 1_000
const PLAIN = `${SELF}, a plain reader`
const ONE_APPEND = `${SELF}, an append`

interface Topic {
  readonly member: Member
  readonly name: string
  readonly records: number
}

/** Something that is measured in turns with the others: the rate of a run. */
interface Reading {
  readonly setting: string
  readonly subject: string
  readonly isReference?: boolean
  readonly run: () => Promise<number>
}

export const groups: BenchCase = {
  name: 'groups',
  summary:
    'records handled by a consumer group, compared with a plain reader and a pull consumer, and how long one acknowledgement takes',

  async run ({ quick, runs, seconds, report, fleet }) {
    const [own, ...peers] = await fleet.need({ copies: COPIES, load: 'consume', peers: true })
    const records = quick ? RECORDS_QUICK : RECORDS
    const plain = await fill(own!, { records })
    const keyed = await fill(own!, { records, keys: KEYS })
    const setting = `${SIZE} B, acknowledged in runs`
    const readings: Reading[] = [
      { setting, subject: PLAIN, isReference: true, run: async () => await readOnce(plain) },
      {
        setting,
        subject: `${SELF}, a group of one`,
        run: async () => await consume(plain, 1)
      },
      ...quick
        ? []
        : [{
          setting,
          subject: `${SELF}, a group of ${MEMBERS}`,
          run: async () => await consume(plain, MEMBERS)
        }],
      {
        setting: `${setting}, ${KEYS} keys`,
        subject: PLAIN,
        isReference: true,
        run: async () => await readOnce(keyed)
      },
      {
        setting: `${setting}, ${KEYS} keys`,
        subject: `${SELF}, a group of one, in order key`,
        run: async () => await consume(keyed, 1, 'key')
      }
    ]
    for (const peer of peers) {
      const topic = await fill(peer, { seconds: 2 * seconds })
      readings.push({ setting, subject: pullConsumer(peer.name), run: async () => await consume(topic, 1) })
    }
    const rates = await inRounds(readings, { runs, seconds }, async ({ run }) => await run())
    report.add(
      ...readings.map(({ run, ...reading }, index): Figure => ({
        case: 'groups',
        unit: 'records/s',
        runs: rates[index]!,
        ...reading
      }))
    )

    const times = await inRounds(
      [oneAppend, oneAcknowledgement],
      { runs, seconds },
      async measure => await measure(own!, plain)
    )
    const latency = { case: 'groups', setting: 'one at a time', unit: 'ms, p50' }
    report.add(
      { ...latency, subject: ONE_APPEND, isReference: true, runs: times[0]!.map(each => percentile(each, 0.5)) },
      {
        ...latency,
        subject: `${SELF}, from hand-out to acknowledgement`,
        runs: times[1]!.map(each => percentile(each, 0.5))
      }
    )
  }
}

function pullConsumer (name: string): string {
  return `${name}, a pull consumer, each record acknowledged`
}

async function fill (
  member: Member,
  { records = 1, seconds = 0.5, keys }: { readonly records?: number, readonly seconds?: number, readonly keys?: number }
): Promise<Topic> {
  const { client, topic } = await member.makeTopic({ copies: COPIES, keys })
  let written = 0
  while (written < records) {
    written += (await client.run('append', { topic, size: SIZE, ack: 'quorum', seconds })).records
  }

  return { member, name: topic, records: written }
}

async function readOnce ({ member, name: topic, records }: Topic): Promise<number> {
  const [client] = await member.clients(1)
  const { seconds } = await client!.run('read', { topic, records })

  return records / seconds
}

let groupCount = 0

async function begin ({ member, name: topic }: Topic, order?: 'any' | 'key'): Promise<string> {
  const group = `group-${++groupCount}`
  const [client] = await member.clients(1)
  await client!.run('begin', { topic, group, order })

  return group
}

/** Of all members together. */
async function consume (topic: Topic, members: number, order?: 'any' | 'key'): Promise<number> {
  const group = await begin(topic, order)
  const clients = await topic.member.clients(members)
  const results = await Promise.all(
    clients.map(async client => client.run('consume', { topic: topic.name, group, order }))
  )
  const records = results.reduce((sum, result) => sum + result.records, 0)
  if (records !== topic.records) {
    throw new Error(`${records} records were handled, and there are ${topic.records}`)
  }

  return records / Math.max(...results.map(({ seconds }) => seconds))
}

async function oneAppend (member: Member): Promise<number[]> {
  const { client, topic } = await member.makeTopic({ copies: COPIES })

  return await client.run('oneInFlight', { topic, size: SIZE, ack: 'quorum', seconds: 1 })
}

async function oneAcknowledgement (member: Member, topic: Topic): Promise<number[]> {
  const group = await begin(topic)
  const [client] = await member.clients(1)

  return await client!.run('acknowledge', { topic: topic.name, group, records: ONE_AT_A_TIME })
}
