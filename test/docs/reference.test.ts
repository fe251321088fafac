import { readFile } from 'node:fs/promises'
import { expect } from 'chai'
import { KAFKA_FILE, kafkaPage, reference } from '../../scripts/build/reference.js'

describe('docs/reference/commands.md', () => {
  it('describes the commands and node options', async () => {
    const page = await reference()

    expect(page).to.contain('\n### catenary stream create\n')
      .and.contain('\n| `--trim-delay <duration>` | `CATENARY_TRIM_DELAY` | `trimDelayMs` | time until')
      .and.contain('\n| `--etcd-ca <file>` | `CATENARY_ETCD_CA` | `firstPeers.etcd.ca` |')
  })
})

describe('docs/reference/kafka.md', () => {
  it('lists the APIs and versions that are served; npm run reference updates it', async () => {
    const page = await kafkaPage()

    expect(page).to.match(/\nProduce 0–13, .*\sOffsetDelete\s0,/s)
    expect((await readFile(KAFKA_FILE, 'utf8')).split('\n')).to.deep.equal(page.split('\n'))
  })
})
