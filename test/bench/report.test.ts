import { expect } from 'chai'
import { toRows } from '../../scripts/bench/harness/figure.js'
import { formatBytes, formatNumber, Report } from '../../scripts/bench/harness/report.js'
import type { Figure } from '../../scripts/bench/harness/figure.js'

const figures: readonly Figure[] = [
  {
    case: 'append',
    setting: '3 copies',
    subject: 'Catenary',
    unit: 'records/s',
    runs: [100, 300, 200],
    cpu: [new Map([['client', 1], ['node 1', 2]]), new Map([['client', 3], ['node 1', 4]])]
  },
  { case: 'append', setting: '3 copies', subject: 'a peer', unit: 'records/s', runs: [50] },
  { case: 'append', setting: '1 copy', subject: 'a peer', unit: 'records/s', runs: [70] },
  { case: 'latency', setting: '3 copies', subject: 'Catenary', unit: 'ms, p50', runs: [3] },
  {
    case: 'latency',
    setting: '3 copies',
    subject: 'fsync and a round trip',
    unit: 'ms, p50',
    runs: [2],
    isReference: true
  }
]

describe('bench report', () => {
  it('compares each figure with the reference of its setting and unit, or with Catenary', () => {
    expect(toRows(figures).map(({ ofReference }) => ofReference)).to.deep.equal([1, 0.25, undefined, 1.5, 1])
  })

  it('reports CPU time as medians by process', () => {
    const [row] = toRows(figures)

    expect(row!.cpuSecondsPerMillion).to.deep.equal({ client: 2, 'node 1': 3 })
    expect(row!.cpu).to.equal(5)
  })

  it('prints lines of JSON, or a table for each case', () => {
    const json: string[] = []
    const text: string[] = []
    for (const [lines, isJson] of [[json, true], [text, false]] as const) {
      const report = new Report({
        json: isJson,
        print: line => {
          lines.push(line)
        },
        tell: () => {}
      })
      report.add(...figures)
      report.note('a peer is left out')
      report.note('a peer is left out')
      report.finish()
    }

    expect(
      json.map(line => JSON.parse(line) as { median?: number, note?: string }).map(({ median, note }) => median ?? note)
    ).to.deep.equal([200, 50, 70, 3, 2, 'a peer is left out'])
    expect(text.join('\n')).to.match(/append\n.*3 copies.*records\/s.*200.*100 to 300.*latency\n.*1.5/s)
    expect(text.filter(line => line === 'a peer is left out')).to.have.length(1)
  })

  it('makes Markdown of the same rows', () => {
    const report = new Report({ json: false, print: () => {}, tell: () => {} })
    report.add(...figures)

    expect(report.markdown()).to.contain('## append\n\n| setting | subject |').and.to.contain(
      '| 3 copies | a peer | records/s | 50 |  | 1 | 0.25 |  |  |'
    )
  })

  it('formats numbers by their significant digits', () => {
    expect([1234567.8, 12.345, 0.012345, 0, NaN].map(formatNumber)).to.deep.equal([
      '1,234,568',
      '12.3',
      '0.0123',
      '0',
      'NaN'
    ])
    expect([100, 1024, 16_384].map(formatBytes)).to.deep.equal(['100 B', '1 KiB', '16 KiB'])
  })
})
