import { readFile } from 'node:fs/promises'
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { lineOf } from '../cluster/lines.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { Client } from '../../src/api/surface.js'

const BLOCKS = 1_000
/** whatever there is in a cluster */
const SERIES_MAX = 300

describe('monitoring a cluster', () => {
  let cluster: LocalCluster
  let client: Client

  before(async () => {
    cluster = await LocalCluster.start(3, { metrics: '0', kafkaPorts: await freePorts(3) })
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  const scrape = async (): Promise<string[]> =>
    Promise.all(
      cluster.file.nodes.map(async (_, index) => (await fetch(`${cluster.node(index).metrics}/metrics`)).text())
    )
  const sum = (texts: readonly string[], name: string): number =>
    texts.reduce(
      (sum, text) => sum + Number(new RegExp(`^${name.replaceAll(/[{}"]/g, '\\$&')} (\\S+)$`, 'm').exec(text)?.[1]),
      0
    )

  it('counts exactly the written and read blocks', async () => {
    const stream = await client.createStream('counted', { content: 'bytes' })
    // the catalog's blocks count too: one for the stream, and one for each node, which announces its addresses after
    // its start
    const before = await eventually('a catalog that is at rest', async () => {
      const texts = await scrape()
      return sum(texts, 'catenary_appended_records_total') === cluster.size + 1 && texts
    })
    await using writer = stream.writer()
    for (let index = 0; index < BLOCKS; index++) {
      writer.write(lineOf(index))
    }
    await writer.flush()
    const written = await scrape()
    expect(sum(written, 'catenary_appended_records_total') - sum(before, 'catenary_appended_records_total')).to.equal(
      BLOCKS
    )
    expect(sum(written, 'catenary_append_seconds_count')).to.be.above(sum(before, 'catenary_append_seconds_count'))
    expect(sum(written, 'catenary_sync_seconds_count')).to.be.above(sum(before, 'catenary_sync_seconds_count'))

    // nodes read their catalog from one another now and then, which counts like any reading: not in each interval
    await eventually('exactly what was read, with no other reader', async () => {
      const quiet = await scrape()
      let blocks = 0
      let bytes = 0
      for await (const batch of stream.frames({ limit: BLOCKS })) {
        blocks += batch.count
        bytes += batch.frames.reduce((sum, frame) => sum + frame.length, 0)
      }
      const read = await scrape()
      expect(blocks).to.equal(BLOCKS)
      return sum(read, 'catenary_read_records_total') - sum(quiet, 'catenary_read_records_total') === blocks &&
        sum(read, 'catenary_read_bytes_total') - sum(quiet, 'catenary_read_bytes_total') === bytes
    })
  })

  it('needs the same number of series for any number of streams', async () => {
    const seriesOf = (text: string): number =>
      text.split('\n').filter(line => line !== '' && !line.startsWith('#')).length
    for (let index = 0; index < 10; index++) {
      await client.createStream(`stream-${index}`, { content: 'bytes' })
    }
    // eleven streams and the catalog
    const texts = await eventually('a master for each stream', async () => {
      const texts = await scrape()
      return sum(texts, 'catenary_masterships') === 12 && texts
    })

    expect(Math.max(...texts.map(seriesOf))).to.be.below(SERIES_MAX)
    expect(sum(texts, 'catenary_members{connected="yes"}')).to.equal(6)
  })

  it('provides every metric that the alerts and the dashboard use, and a section for each alert', async () => {
    const [text = ''] = await scrape()
    const [alerts, dashboard, page] = await Promise.all(
      ['deploy/grafana/alerts.yml', 'deploy/grafana/dashboard.json', 'docs/operations/runbooks.md'].map(async file =>
        readFile(new URL(`../../../${file}`, import.meta.url), 'utf8')
      )
    )
    const named = new Set(`${alerts}${dashboard}`.match(/\b(?:catenary|nodejs)_[a-z0-9_]+/g))
    expect(named.size).to.be.above(10)
    expect(
      [...named].filter(name =>
        !new RegExp(`^# TYPE ${name.replace(/_(total|bucket)$/, '')}(_total)? `, 'm').test(text)
      )
    ).to.deep.equal([])

    const headings = [...alerts!.matchAll(/alert: (\w+)/g)].map(([, name]) => `## ${name}\n`)
    expect(headings.filter(heading => !page!.includes(heading))).to.deep.equal([])
  })

  it('reports when a node is ready, and what lacks a lost one', async () => {
    await eventually('a node that is ready', async () => (await fetch(`${cluster.node(0).metrics}/readyz`)).ok)
    const { metrics: http } = cluster.node(2)
    await cluster.stopNode(2)

    expect(await fetch(`${http}/livez`).then(() => 'there', () => 'gone')).to.equal('gone')
    await eventually('a member that is missed', async () => {
      const text = await (await fetch(`${cluster.node(0).metrics}/metrics`)).text()
      return text.includes('catenary_members{connected="no"} 1')
    })
  })

  it('reports streams that can not be written to after the loss of a majority, even idle ones', async () => {
    const masterless = async (): Promise<string | undefined> =>
      /^catenary_masterless_copies (\d+)$/m.exec(await (await fetch(`${cluster.node(0).metrics}/metrics`)).text())?.[1]
    await eventually('a master for each shard', async () => await masterless() === '0')
    await cluster.stopNode(1)
    await eventually('no master for any shard', async () => Number(await masterless()) > 10)
  })
})
