import { expect } from 'chai'
import { writeSealPages } from '../../../src/features/archive/store/seal-pages.js'
import { ArchiveSource } from '../../../src/features/backup/sources/archive-source.js'
import { systemClock } from '../../../src/base/clock.js'
import { ArchiveUnavailableError } from '../../../src/base/errors.js'
import { namedBySeal } from '../../../src/chain/index.js'
import { verifySignature } from '../../../src/transport/signatures.js'
import { MemoryStore } from '../archive/memory-store.js'
import { upload } from '../archive/objects.js'
import { keyOf, SignedStream } from '../../chain/signed-stream.js'
import { failureOf } from '../../cluster/eventually.js'

describe('an archive as the source of a restore', () => {
  let store: MemoryStore
  let chain: SignedStream

  const seal = async (by?: readonly number[]): Promise<void> => {
    chain.append(['a record'])
    await chain.seal([0, 1, 2], by)
    await upload(store, chain, chain.seals.length - 1)
  }
  const open = async (endsWithBackup = false): Promise<ArchiveSource> =>
    await ArchiveSource.open({
      store,
      genesisBytes: chain.genesisBytes,
      backup: undefined,
      end: 0,
      endsWithBackup,
      due: [],
      verify: verifySignature,
      signal: new AbortController().signal
    })
  /** Returns the segment with which the stream would continue. */
  const newestOf = ({ newest }: ArchiveSource): string | undefined =>
    newest?.sealFrame && namedBySeal(chain.stream, newest.sealFrame)!.segment

  beforeEach(async () => {
    store = new MemoryStore()
    chain = new SignedStream(undefined, [keyOf(4).peerId], { partitions: 2 })
    await seal()
    await seal()
  })

  it('ends before a seal that no majority has signed, in a page and in an object', async () => {
    await seal([0])
    await writeSealPages(store, { stream: chain.stream, before: 3, seals: () => chain.seals, clock: systemClock })

    expect(newestOf(await open())).to.equal(chain.segments[2]!.segment)
  })

  it('follows a recovery rather than the longer history that it has cut off', async () => {
    await seal()
    chain.frames.length = 3
    chain.segments.length = 2
    chain.seals.length = 1
    await chain.recover()
    await upload(store, chain, 1)

    expect(newestOf(await open())).to.equal(chain.segment.segment)
  })

  it('leaves out the segments after the backup on request', async () => {
    const source = await open(true)

    expect([newestOf(source), source.laterSeals.length]).to.deep.equal([undefined, 2])
  })

  it('fails rather than end early if the store fails', async () => {
    store.before = (operation, key) => {
      if (operation === 'get' && key.includes('/0000000001-')) {
        throw new ArchiveUnavailableError('memory', 'status 503')
      }
    }

    expect(await failureOf(open())).to.be.instanceOf(ArchiveUnavailableError)
  })
})
