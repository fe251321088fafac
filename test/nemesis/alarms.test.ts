import { appendFile, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { Alarms } from '../../scripts/stress/nemesis/alarms.js'
import { AlertRules } from '../../scripts/stress/nemesis/alert-rules.js'

const MINUTE_MS = 60_000

describe("the nemesis's alert rules", () => {
  let rules: AlertRules

  beforeEach(async () => {
    rules = new AlertRules(await readFile(new URL('../../../deploy/grafana/alerts.yml', import.meta.url), 'utf8'))
  })

  it("are all of the cluster's, except those about the machine, its version, certificates and backups", () => {
    expect(rules.ignored).to.deep.equal([
      'CatenaryNodeDown',
      'CatenaryErasureUnfinished',
      'CatenaryCatalogLimitNear',
      'CatenaryDiskSpaceLow',
      'CatenarySystemLimitNear',
      'CatenaryDiskSlow',
      'CatenaryOverloaded',
      'CatenaryUpgradeUnfinished',
      'CatenaryCertificateExpires',
      'CatenaryBackupOld',
      'CatenaryBackupMissing'
    ])
  })

  it('fire once a series with the right label has been too high without interruption', () => {
    const shards = (count: number): string =>
      `catenary_copies{state="sealed"} 9\ncatenary_copies{state="quarantined"} ${count}\n`
    const firing = [[0, 1], [4, 0], [5, 1], [9, 1], [10, 1]].map(([minutes, count]) =>
      rules.firing(shards(count!), minutes! * MINUTE_MS)
    )
    expect(firing).to.deep.equal([[], [], [], [], ['CatenaryCopyQuarantined']])
  })

  it("add up a counter's growth within its window, across restarts", () => {
    const firing = [[0, 4], [1, 2], [6, 2], [360, 2]].map(([minutes, count]) =>
      rules.firing(`catenary_compaction_failures_total ${count}\n`, minutes! * MINUTE_MS)
    )
    expect(firing).to.deep.equal([[], [], ['CatenaryCompactionLate'], []])
  })
})

describe("the nemesis's alarms", () => {
  it('are the error lines that no fault of the reporting or the named node explains', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-alarms-'))
    try {
      const nodes = ['one', 'two'].map(name => ({ name, peerId: `peer-${name}`, data: join(folder, name) }))
      const alarms = new Alarms(nodes, ['127.0.0.1:1', '127.0.0.1:1'])
      alarms.expect({ nodes: [nodes[0]!], pattern: /damaged/ })
      const log = async (name: string, ...lines: string[]): Promise<void> => {
        await appendFile(join(folder, `${name}.log`), lines.map(line => `2030-01-31T12:00:00.000Z ${line}\n`).join(''))
      }
      await log('one', 'error node: damaged', 'warn node: late')
      await log('two', 'error node: peer-one is damaged', 'error node: damaged')
      await alarms.look()
      await log('one', 'error node: no space')
      await alarms.look()

      expect(alarms.wrong).to.deep.equal(['two: error node: damaged', 'one: error node: no space'])
      expect(alarms.explained).to.equal(2)
    } finally {
      await rm(folder, { recursive: true })
    }
  })
})
