import { expect } from 'chai'
import { PrometheusMeter } from '../../src/observe/prometheus.js'

describe('a meter for Prometheus', () => {
  it('exports exact counts, with the names and types of OpenMetrics', async () => {
    const meter = new PrometheusMeter({ process: false })
    const blocks = meter.counter('catenary_blocks_total', 'Blocks')
    meter.counter('catenary_blocks_total', 'Blocks').add(2 ** 40)
    blocks.add()
    meter.gauge('catenary_free_bytes', 'Room', () => 7)
    let refused = new Map([['strangers', 1]])
    meter.total('catenary_refused_total', 'Refused', () => refused, 'reason')
    meter.seconds('catenary_sync_seconds', 'Syncs').record(0.004)
    refused = new Map([['strangers', 3]])

    const accept = 'application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.1'
    const { text, contentType } = await meter.read(accept)
    expect(contentType).to.match(/^application\/openmetrics-text/)
    expect(text.split('\n').filter(line => !line.startsWith('#') && !line.includes('_bucket'))).to.deep.equal([
      `catenary_blocks_total ${2 ** 40 + 1}`,
      'catenary_free_bytes 7',
      'catenary_refused_total{reason="strangers"} 3',
      'catenary_sync_seconds_sum 0.004',
      'catenary_sync_seconds_count 1',
      ''
    ])
    expect(text).to.contain('catenary_sync_seconds_bucket{le="0.0025"} 0\ncatenary_sync_seconds_bucket{le="0.005"} 1')
      .and.to.match(/# EOF\n$/)
    // looking changes nothing
    expect(await meter.read(accept)).to.deep.include({ text })
  })

  it('exports them in the text format of Prometheus by default', async () => {
    const meter = new PrometheusMeter()
    meter.counter('catenary_blocks_total', 'Blocks').add(3)
    const { text, contentType } = await meter.read('text/plain;version=0.0.4')
    expect(contentType).to.match(/^text\/plain; version=0\.0\.4/)
    expect(text).to.contain('# TYPE catenary_blocks_total counter\ncatenary_blocks_total 3\n').and.to.match(
      /^process_resident_memory_bytes \d+/m
    ).and.not.to.contain('# EOF')
    expect((await meter.read('application/openmetrics-text')).text).to.contain(
      '# TYPE catenary_blocks counter\ncatenary_blocks_total 3\n'
    ).and.to.match(/^process_resident_memory_bytes \d+/m)
  })

  it('keeps the names and counts of counters when both formats are read in turns', async () => {
    const meter = new PrometheusMeter()
    const blocks = meter.counter('catenary_blocks_total', 'Blocks')
    for (const [index, accept] of ['application/openmetrics-text', '', 'application/openmetrics-text'].entries()) {
      blocks.add()
      const { text } = await meter.read(accept)

      expect(text).to.contain(`\ncatenary_blocks_total ${index + 1}\n`).and.to.contain('\nprocess_cpu_seconds_total ')
    }
  })

  it('shares nothing with another meter in the same process', async () => {
    const [one, other] = [new PrometheusMeter(), new PrometheusMeter()]
    one.counter('catenary_blocks_total', 'Blocks').add()
    other.counter('catenary_blocks_total', 'Blocks')

    expect((await other.read()).text).to.contain('catenary_blocks_total 0')
  })
})
