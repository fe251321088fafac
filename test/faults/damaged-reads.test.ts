import { open, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { freePorts } from '../../src/node/start/free-ports.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { RawClient } from '../features/kafka/raw-client.js'
import type { Stream } from '../../src/api/surface.js'

const WRITTEN = 'pay 100 to ada'
const DAMAGED = 'pay 900 to ada'

describe("a record that has changed on its master's disk", () => {
  let cluster: LocalCluster
  let stream: Stream
  let brokers: RawClient[]
  let errors: string[]

  /** Returns each broker's answer to a fetch from an offset. */
  async function fetchAll (fetchOffset = 0): Promise<Array<{ error: number, records: string }>> {
    const topics = [{ topic: 'payments', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1000 }] }]

    return await Promise.all(brokers.map(async broker => {
      const { responses } = await broker.ask('Fetch', 7, { maxBytes: 1000, sessionEpoch: -1, topics })
      const { errorCode = 0, records } = responses![0]!.partitions![0]!

      return { error: errorCode, records: Buffer.from(records as unknown as Uint8Array ?? []).toString() }
    }))
  }

  /** Writes the record and some more, and damages it. Returns the index of the node. */
  async function begin (nodes: number, fillers: number): Promise<number> {
    const kafkaPorts = await freePorts(nodes)
    errors = []
    cluster = await LocalCluster.start(nodes, {
      kafkaPorts,
      onLog: ({ level, message }) => level === 'error' && errors.push(message)
    })
    stream = await (await cluster.connect()).createStream('payments', {
      content: 'bytes',
      segmentBytes: 65_536,
      replication: nodes
    })
    for (const text of [WRITTEN, ...Array<string>(fillers).fill('x'.repeat(6000)), 'last']) {
      await stream.append(text, { ack: 'all' })
    }
    const master = cluster.indexOf((await stream.info()).master!.peerId)
    const [path] = await filesWith(join(cluster.data(master), 'streams'), WRITTEN)
    const file = await open(path!, 'r+')
    await file.write(DAMAGED, (await readFile(path!)).indexOf(WRITTEN))
    await file.close()
    brokers = await Promise.all(kafkaPorts.map(async port => await RawClient.connect(port)))

    return master
  }

  afterEach(async () => {
    brokers.forEach(broker => broker.close())
    await cluster.stop()
  })

  for (const [kind, fillers] of [['a sealed', 12], ['the open', 0]] as const) {
    it(`is served from another copy, reported and repaired in ${kind} segment`, async () => {
      const master = await begin(3, fillers)
      let records: string | undefined
      await eventually('a broker serves the record', async () => {
        records = (await fetchAll()).find(({ records }) => records !== '')?.records
        return records != null
      })

      expect(records).to.contain(WRITTEN)
      await eventually('the node has a good copy again', async () => {
        await fetchAll() // a segment that was just being closed is checked after the next read
        return (await filesWith(join(cluster.data(master), 'streams'), WRITTEN)).length === 1
      })
      expect(errors.filter(line => line.startsWith('quarantined segment'))).to.have.length(1)
      await stream.append('later')
    })
  }

  it('is an error if there is no other copy, and the stream continues', async () => {
    await begin(1, 0)

    expect(await fetchAll()).to.deep.equal([{ error: KAFKA.kafkaStorageError, records: '' }])
    await eventually('the damage is logged', () => errors.some(line => line.includes('found a damaged batch')))
    const { height } = await stream.append('later')
    expect((await fetchAll(height))[0]!.records).to.contain('later')
  })
})
