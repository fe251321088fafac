import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidLogError, RecoveryNotAcceptedError, WitnessError } from '../../../src/base/errors.js'
import { folder, proveInLog, publish, verifyLog } from '../../../src/features/publish/index.js'
import { rejection, setup, text } from '../../client/support.js'
import { FakeWitness } from './fake-witness.js'
import type { Recovery } from '../../../src/chain/index.js'
import type { Setup } from '../../client/support.js'

describe('the published log of a recovered stream', () => {
  let all: Setup
  let directory: string
  let log: string
  let witnesses: FakeWitness[]

  beforeEach(async () => {
    all = await setup()
    directory = await mkdtemp(join(tmpdir(), 'catenary-recovered-log-'))
    log = join(directory, 'log')
    witnesses = await Promise.all(['one', 'two'].map(async name => await FakeWitness.start(name)))
    put(100)
  })
  afterEach(async () => {
    await all.client.close()
    await Promise.all(witnesses.map(async witness => await witness.stop()))
    await rm(directory, { recursive: true })
  })

  /** Appends records in frames of ten, which contain their heights. */
  function put (count: number): void {
    for (let done = 0; done < count; done += 10) {
      all.log.put(Array.from({ length: 10 }, (_, index) => Buffer.from(`${all.log.end + index}`)))
    }
  }

  /** Publishes once, with both witnesses. Returns the log's size. */
  async function publishWith (...recoveries: Recovery[]): Promise<number | undefined> {
    const checkpoint = await publish(all.stream, {
      to: folder(log),
      origin: 'example.com/orders',
      keyFile: join(directory, 'key'),
      policy: [...witnesses.map(({ line }) => line), 'group both all one two', 'quorum both'].join('\n'),
      recoveries: recoveries.map(({ id }) => id),
      once: true
    })

    return checkpoint?.size
  }

  async function expectProven (height: number, index: number): Promise<void> {
    const { data, proof } = await proveInLog(all.stream, height, { log })
    expect([text(data), proof.split('\n')[2]]).to.deep.equal([`${height}`, `index ${index}`])
  }

  const lost = async (): Promise<number> => (await verifyLog(all.stream, { log })).lost
  const listed = async (): Promise<unknown> => JSON.parse(await readFile(join(log, 'recoveries.json'), 'utf8'))

  it('keeps the lost entries, and follows the recovery only with its id, which it needs once', async () => {
    put(200)
    await publishWith()
    const recovery = await all.log.recover(50)
    const { id, resumeAt } = recovery
    expect(await rejection(publishWith())).to.be.instanceOf(RecoveryNotAcceptedError).and.include({ id })
    expect(await lost()).to.equal(250)

    expect(await publishWith(recovery)).to.equal(301)
    expect(await publishWith()).to.equal(301)
    put(300)
    expect(await publishWith()).to.equal(601)
    expect(await listed()).to.deep.equal([{ id, index: 300, from: 50, end: 51, resumeAt }])
    await expectProven(49, 49)
    await expectProven(resumeAt + 299, 600)
    expect(await lost()).to.equal(250)
  })

  it('begins after two recoveries, without entries for their gaps', async () => {
    const first = await all.log.recover(50)
    put(10)
    const second = await all.log.recover(all.log.end)
    put(10)

    expect(await rejection(publishWith(second))).to.be.instanceOf(RecoveryNotAcceptedError).and.include({
      id: first.id
    })
    expect(await publishWith(first, second)).to.equal(72)
    await expectProven(first.resumeAt, 51)
    await expectProven(second.resumeAt, 62)
    expect(await lost()).to.equal(0)
  })

  for (const cut of [0, 50, 110]) {
    it(`continues after entries that only a witness has signed, with a cut at ${cut}`, async () => {
      await publishWith()
      put(200)
      witnesses[1]!.refusal = { status: 500, text: 'out of order' }
      expect(await rejection(publishWith())).to.be.instanceOf(WitnessError)
      const recovery = await all.log.recover(cut)
      // a repeated round adds nothing
      expect(await rejection(publishWith(recovery))).to.be.instanceOf(WitnessError)
      witnesses[1]!.refusal = undefined

      expect(await publishWith(recovery)).to.equal(301)
      expect(witnesses.map(({ size }) => size)).to.deep.equal([301, 301])
      expect(await lost()).to.equal(300 - cut)
    })
  }

  it('follows a restore from an older backup, which replaces the first recovery', async () => {
    await publishWith()
    await publishWith(await all.log.recover(50))
    put(10)
    await publishWith()
    const second = await all.log.recover(20)
    put(10)
    expect(await lost()).to.equal(91)

    expect(await publishWith(second)).to.equal(122)
    await expectProven(second.resumeAt, 112)
    expect(await lost()).to.equal(91)
    expect(await verifyLog(all.stream, { log })).to.not.have.property('unexplainedFrom')
  })

  it('follows a second recovery that cuts off everything since the first', async () => {
    const first = await all.log.recover(50)
    put(10)
    await publishWith(first)

    expect(await publishWith(await all.log.recover(first.resumeAt))).to.equal(62)
    expect(await lost()).to.equal(10)
  })

  it('is invalid with a made-up or damaged list', async () => {
    await publishWith()
    const madeUp = { id: all.stream.id, index: 90, from: 10, end: 11, resumeAt: 20 }
    for (
      const content of [JSON.stringify([madeUp]), JSON.stringify([{ ...madeUp, from: 95, end: 96, resumeAt: 99 }]), '{']
    ) {
      await writeFile(join(log, 'recoveries.json'), content)
      expect(await rejection(lost())).to.be.instanceOf(InvalidLogError)
      expect(await rejection(publishWith())).to.be.instanceOf(InvalidLogError)
    }
  })
})
