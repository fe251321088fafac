/** The frozen files of 0.4.0. Its backup is restored, and its other files are only read. */
import { existsSync } from 'node:fs'
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { expect } from 'chai'
import { verifyErasureFile, verifySignature } from '../../src/api/index.js'
import { InvalidBackupError, InvalidProofError, StorageError } from '../../src/base/errors.js'
import { LEVEL_MAX } from '../../src/base/level.js'
import { describePlace, fromText, reportLines } from '../../src/chain/index.js'
import { backup, restore, verifyBackup } from '../../src/features/backup/index.js'
import { AccessPart, CatalogSnapshot } from '../../src/chain/pb/catalog.pb.js'
import { restoreCluster } from '../../src/features/backup/node/restore-cluster.js'
import { openFileStorage } from '../../src/storage/index.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { checkErasures } from '../cluster/auditor.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { pythonWith } from '../python.js'
import { describeBackup, describeProofs, describeStore, ERASURES_FILE, OF_CLUSTER, textOf } from './contents.js'
import { expectSame, frozenJson, MIGRATED_VERSION, NOT_RESTORED, runsJustAfter } from './expectations.js'
import { adminAt } from './features.js'
import { optionsIn, RELEASES, unpack } from './release.js'
import type { Client } from '../../src/api/surface.js'
import type { RestoreReport } from '../../src/features/backup/index.js'
import type { Contents } from './contents.js'
import type { Running } from './release.js'

/** the fields that 0.5.0 has renamed */
const RENAMED = { frameBytesMax: 'batchBytesMax', blockBytesMax: 'recordBytesMax', lagBlocks: 'lagRecords' }
/** 0.4.0 had other HTTP requests in its frozen files, which have a test of their own. */
const OF_HTTP = ['HTTP writers', 'HTTP records']

const expected = JSON.parse(
  Object.entries(RENAMED).reduce(
    (json, [before, now]) => json.replaceAll(`"${before}"`, `"${now}"`),
    JSON.stringify(frozenJson(MIGRATED_VERSION, 'expected.json'))
  )
) as Contents

/** Returns the checksum of each file below a folder. */
async function filesIn (folder: string): Promise<string[]> {
  const files = (await readdir(folder, { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
  const paths = files.map(({ parentPath, name }) => join(parentPath, name)).sort()

  return await Promise.all(paths.map(async path => `${path} ${hash('sha256', await readFile(path))}`))
}

describe(`the release ${MIGRATED_VERSION}`, () => {
  let home: string

  before(async () => {
    home = await unpack(join(RELEASES, MIGRATED_VERSION))
  })

  runsJustAfter(expected.frozenAt)

  after(async () => {
    await rm(home, { recursive: true })
  })

  it('has proofs and statements that are valid', async () => {
    expectSame(await describeProofs(join(home, 'proofs'), expected.cluster), expected.proofs)
  })

  it("has statements that say what they don't cover, and that can't be changed", async () => {
    const file = await readFile(join(home, 'proofs', ERASURES_FILE), 'utf8')
    const [proven] = await verifyErasureFile(fromText(file), verifySignature)

    expect(proven!.report.state).to.equal('done')
    expect(proven!.report.places.map(describePlace)).to.deep.equal([
      "erased: the nodes have destroyed the data. A statement of 0.4.0 doesn't cover backups or other streams"
    ])
    const changed = fromText(file.replace('"0, 5-6', '"0, 5-7'))
    expect(await failureOf(verifyErasureFile(changed, verifySignature))).to.be.instanceOf(InvalidProofError)
      .with.property('message').that.includes('about other erasures')
  })

  it('has statements of which erasure.py prints the same report', async function () {
    const python = pythonWith(this, 'cryptography')
    const file = await readFile(join(home, 'proofs', ERASURES_FILE), 'utf8')
    const [proven] = await verifyErasureFile(fromText(file), verifySignature)
    const { code, output } = checkErasures(python, file, proven!.stream)

    expect(output.split('\n').slice(0, 3)).to.deep.equal(reportLines(proven!.report))
    expect(code).to.equal(0)
    expect(checkErasures(python, file.replace('"0, 5-6', '"0, 5-7'), proven!.stream).code).to.equal(1)
  })

  it('has an archive that is valid, with the same records', async () => {
    expectSame(await describeStore(join(home, 'archive'), false), expected.archive)
  })

  it('has a backup that is valid, with the same records', async () => {
    expectSame(await describeBackup(join(home, 'backup')), expected.backup)
  })

  it('has data directories that are refused unchanged, with the commands that migrate them', async () => {
    const folder = join(home, 'cluster/node-1')
    const before = await filesIn(folder)

    expect(await failureOf(openFileStorage(folder))).to.be.instanceOf(StorageError)
      .with.property('message').that.includes('was written by Catenary 0.4.0')
    expect(await filesIn(folder)).to.deep.equal(before)
  })

  describe('and a copy of its backup', () => {
    let copy: string
    const refusal = async (): Promise<string> => {
      const failure = await failureOf(
        restoreCluster(join(home, 'refused'), { backup: copy, nodes: 1, recoveryKey: 'new' })
      )
      expect(failure).to.be.instanceOf(InvalidBackupError)
      expect(existsSync(join(home, 'refused'))).to.equal(false)
      expect((await verifyBackup(copy)).errors.map(({ message }) => message)).to.include(failure.message)
      return failure.message
    }

    beforeEach(async () => {
      copy = join(home, 'copy')
      await cp(join(home, 'backup'), copy, { recursive: true })
    })

    afterEach(async () => {
      await rm(copy, { recursive: true })
    })

    it("is refused if the replay lacks a grant of 0.4.0's state", async () => {
      const saved = CatalogSnapshot.decode(await readFile(join(copy, 'catalog.state')))
      const parts = saved.parts.map(({ name, state }) => {
        const access = name === 'access' ? AccessPart.decode(state) : undefined
        const rules = access &&
          [...access.rules, { ...access.rules[0]!, subject: '@lost', right: 'read', pattern: 'x' }]
        return { name, state: rules == null ? state : AccessPart.encode({ ...access!, rules }) }
      })
      await writeFile(join(copy, 'catalog.state'), CatalogSnapshot.encode({ ...saved, parts }))

      expect(await refusal()).to.include("can't reproduce the grant of read on x to @lost.")
    })

    it('is valid without its saved state, because none of its commands is void', async () => {
      await rm(join(copy, 'catalog.state'))

      expect((await verifyBackup(copy)).errors).to.deep.equal([])
    })
  })

  describe('and nodes that are restored from its backup and its archive', () => {
    let running: Running
    let client: Client
    let report: RestoreReport
    let oldFiles: string[]
    const oldLocations = async (): Promise<string[]> => [
      ...await filesIn(join(home, 'backup')),
      ...await filesIn(join(home, 'archive'))
    ]

    before(async () => {
      oldFiles = await oldLocations()
      const options = { ...await optionsIn(home, 1), archive: join(home, 'archive') }
      const keyFile = join(home, 'cluster', OPERATOR_KEY_FILE)
      running = {
        ...options,
        home,
        cluster: await LocalCluster.restore(join(home, 'backup'), 1, { ...options, keyFile })
      }
      client = await running.cluster.operator()
      report = await restore(client, join(home, 'backup'), { archive: join(home, 'archive') })
    })

    after(async () => {
      await running.cluster.stop()
    })

    it('lack nothing, and have the newest level', async () => {
      expect(report).to.deep.include({ skipped: [], damage: [], leftOut: [], copiesArchive: true })
      expect(report.streams.flatMap(({ missing }) => missing)).to.deep.equal([])
      expect(report).to.not.have.property('untraced')
      expect((await client.cluster.version()).level).to.equal(LEVEL_MAX)
    })

    for (const what of Object.keys(expected.cluster).filter(what => ![...NOT_RESTORED, ...OF_HTTP].includes(what))) {
      it(`have the same ${what}`, async () => {
        expectSame(await OF_CLUSTER[what]!(client, running), expected.cluster[what])
      })
    }

    it('serve the same records over HTTP, and continue at an old offset', async () => {
      const { text, offset } = expected.cluster['HTTP records'] as { text: string, offset: string }
      const http = adminAt(running.httpPorts[0]!)
      expect((await http.get('stream/notes')).text).to.equal(text)
      await http.post('stream/notes', 'later', { 'content-type': 'text/plain' })

      expect((await http.get(`stream/notes?offset=${offset}`)).text).to.equal('later')
    })

    it('let a group continue after its commits', async () => {
      const group = (await client.openStream('orders')).group('billing')
      const delivery = await group.next()
      await delivery!.ack()
      await group.close()

      expect(textOf(delivery!.record.parts().value)).to.equal('4')
    })

    it('erase the copies of an old pipeline, and name the other places that have the data', async () => {
      const orders = await client.openStream('orders')
      await orders.eraseKey('order', { delayMs: 0 })
      const { places } = await erasedInCluster(orders)
      const copies = await collect((await client.openStream('piped')).stream({ fresh: true }))
      const actions = places.filter(({ state, name }) => state === 'action' && !name.startsWith('the former node'))

      expect(expected.cluster.records.piped![0]!.list.split(' ')).to.have.length(6)
      expect(copies.filter(({ isErased }) => !isErased)).to.deep.equal([])
      expect(actions.map(({ name }) => name)).to.have.members([
        'invoices',
        `the backup ${join(home, 'backup')}`,
        'the former archive',
        'other backups of 0.4.0, and the results of its deleted groups and untraced pipelines'
      ])
    })

    it('write nothing to the old locations', async () => {
      const refusals = [
        await failureOf(backup(client, join(home, 'backup'))),
        await failureOf(client.cluster.archive.enable({ takeOver: true }))
      ]

      for (const { message } of refusals) {
        expect(message).to.include('of Catenary 0.4.0, which this version only reads')
      }
      expect(report.backup).to.have.property('omitted').that.includes('Choose an empty location')
      expect(await oldLocations()).to.deep.equal(oldFiles)
    })

    it('make a backup from which the cluster is restored again', async () => {
      const location = join(home, 'new-backup')
      const records = await OF_CLUSTER.records!(client, running)
      await backup(client, location)
      expect(await verifyBackup(location)).to.deep.include({ run: 1, holes: [], errors: [] })
      await running.cluster.stop()
      const keyFile = join(home, 'cluster', OPERATOR_KEY_FILE)
      running = { ...running, cluster: await LocalCluster.restore(location, 1, { keyFile }) }
      client = await running.cluster.operator()

      expect(await restore(client, location)).to.deep.include({ skipped: [], damage: [] })
      expect(await OF_CLUSTER.records!(client, running)).to.deep.equal(records)
    })
  })
})
