import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError, WitnessError } from '../../../src/base/errors.js'
import { folder, publish } from '../../../src/features/publish/index.js'
import { parsePolicy } from '../../../src/features/publish/policy.js'
import { rejection, setup } from '../../client/support.js'
import { FakeWitness } from './fake-witness.js'
import type { Setup } from '../../client/support.js'

describe('the witnesses of a published log', () => {
  let all: Setup
  let directory: string
  let witnesses: FakeWitness[]

  beforeEach(async () => {
    all = await setup()
    directory = await mkdtemp(join(tmpdir(), 'catenary-witnesses-'))
    witnesses = await Promise.all(['one', 'two', 'three'].map(async name => await FakeWitness.start(name)))
  })
  afterEach(async () => {
    await all.client.close()
    await Promise.all(witnesses.map(async witness => {
      await witness.stop()
    }))
    await rm(directory, { recursive: true })
  })

  const append = async (count: number): Promise<void> => {
    await Promise.all(
      Array.from({ length: count }, async (_, index) => await all.stream.append(Buffer.from(`order ${index}`)))
    )
  }
  /** Publishes once. Returns the names of the witnesses that failed. */
  const publishWith = async (quorum: string): Promise<string[]> => {
    const failed: string[] = []
    await publish(all.stream, {
      to: folder(join(directory, 'log')),
      origin: 'example.com/orders',
      keyFile: join(directory, 'key'),
      policy: [...witnesses.map(({ line }) => line), `group most ${quorum} one two three`, 'quorum most'].join('\n'),
      once: true,
      onFailure: err => {
        failed.push((err as WitnessError).witness)
      }
    })
    return failed
  }
  /** Returns the size of the checkpoint, and who signed it. */
  const published = async (): Promise<string[]> => {
    const [, size, , , ...signatures] = (await readFile(join(directory, 'log/checkpoint'), 'utf8')).trimEnd().split(
      '\n'
    )
    return [size!, ...signatures.map(line => line.split(' ')[1]!)]
  }

  it('sign each checkpoint after a proof that the log only grew', async () => {
    for (const [count, size] of [[5, '5'], [300, '305'], [1, '306']] as const) {
      await append(count)
      expect(await publishWith('all')).to.deep.equal([])
      expect(await published()).to.have.members([size, 'example.com/orders', 'one', 'two', 'three'])
    }
    expect(witnesses.map(({ requests }) => requests)).to.deep.equal([3, 3, 3])
  })

  it('that fail do not stop the others, and catch up later', async () => {
    await append(5)
    witnesses[0]!.refusal = { status: 500, text: 'out of order' }
    expect(await publishWith('2')).to.deep.equal(['one'])
    await append(5)
    witnesses[0]!.refusal = undefined
    expect(await publishWith('2')).to.deep.equal([])
    expect(await published()).to.have.members(['10', 'example.com/orders', 'one', 'two', 'three'])
  })

  it('keep the previous checkpoint if too few of them sign the next one', async () => {
    await append(5)
    await publishWith('all')
    await append(5)
    witnesses[1]!.refusal = { status: 200, text: '— two AAAA\n' }
    expect(await rejection(publishWith('all'))).to.be.instanceOf(WitnessError).and.to.have.property('retryable', true)
    expect(await published()).to.include('5')
    witnesses[1]!.refusal = undefined
    await publishWith('all')
    expect(await published()).to.include('10')
  })

  it('reveal that an old copy of the log, or a stolen key, is in use', async () => {
    await append(5)
    witnesses[2]!.size = 17
    const failed = await rejection(publishWith('all'))
    expect(failed).to.be.instanceOf(WitnessError)
    expect(await publishWith('2')).to.deep.equal(['three'])
  })

  it('are listed in a policy, whose groups and quorum decide which are enough', () => {
    const [one, two, three] = witnesses.map(({ line }) => line)
    const { isMet } = parsePolicy(
      `# two levels\n${one}\n\t${two}  \n${three}\n\ngroup any-of any one two\ngroup both all any-of three\nquorum both\n`
    )
    expect(
      [['one'], ['one', 'two'], ['three'], ['two', 'three'], ['one', 'two', 'three']].map(names =>
        isMet(new Set(names))
      )
    ).to.deep.equal([false, false, false, true, true])
    expect(parsePolicy('quorum none').isMet(new Set())).to.equal(true)

    for (const invalid of [
      '',
      `${one}`,
      'quorum one',
      `${one}\n${one}\nquorum one`,
      `${one}\nquorum one\nquorum one`,
      `${one}\ngroup g 2 one\nquorum g`,
      `${one}\ngroup g 0 one\nquorum g`,
      `${one}\ngroup g all\nquorum g`,
      `${one}\ngroup g all one\ngroup h all one\nquorum g`,
      `${one}\ngroup none all one\nquorum none`,
      'witness one key\nquorum one',
      'log key\nquorum none',
      'other\nquorum none'
    ]) {
      expect(() => parsePolicy(invalid), invalid).to.throw(InvalidArgumentError)
    }
  })
})
