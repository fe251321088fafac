import { expect } from 'chai'
import { decodeGenesis, encodeCertificate, firstSegment } from '../../src/chain/index.js'
import { decodeState, encodeState, partOf } from '../../src/cluster/state/catalog-state.js'
import { recoveries } from '../../src/cluster/state/recoveries.js'
import { sealByRecovery } from '../../src/chain/log/seal-by-recovery.js'
import { keyOf, SignedStream } from '../chain/signed-stream.js'
import {
  ALICE,
  apply,
  closedCatalog,
  grant,
  NODE,
  OPERATOR,
  SECOND,
  signed,
  START,
  streamGenesis,
  streamNamed
} from './commands.js'
import { members } from '../../src/cluster/state/members.js'
import type { CatalogCommand, CertifiedSeal, DescribedSegment } from '../../src/chain/index.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'
import type { RecoveredSegment } from '../../src/chain/log/seal-by-recovery.js'

async function recover (segment: DescribedSegment, afterSeconds: number): Promise<RecoveredSegment> {
  const { shards, capacity } = segment.descriptor

  return await sealByRecovery({
    segment,
    createdAt: decodeGenesis(streamGenesis(OPERATOR, 'a')).createdAt,
    producers: [],
    frames: [],
    successor: { shards, master: 0, capacity },
    now: START + afterSeconds * SECOND,
    signer: keyOf(4),
    isNewKey: true
  })
}

function recorded (
  author: string,
  ...streams: ReadonlyArray<readonly [{ readonly seal: CertifiedSeal }, previous?: RecoveredSegment]>
): CatalogCommand {
  return signed(author, {
    streamsRecovered: {
      streams: streams.map(([{ seal }, previous]) => ({
        sealFrame: seal.frameBytes,
        certificate: encodeCertificate(seal.certificate),
        previous: previous?.recovery.id
      }))
    }
  })
}

describe("the catalog's recoveries", () => {
  const [a, b] = ['a', 'b'].map(name => firstSegment(streamGenesis(OPERATOR, name))) as [
    DescribedSegment,
    DescribedSegment
  ]
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
    apply(state, streamNamed(OPERATOR, 'a'), streamNamed(OPERATOR, 'b'), grant(OPERATOR, ALICE, 'admin', '*'))
  })

  const outcomes = (...commands: CatalogCommand[]): unknown[] => apply(state, ...commands).map(err => err?.name)
  const listed = ({ stream }: DescribedSegment): unknown =>
    partOf(state, recoveries).get(stream)?.all.map(({ id }) => id)

  it('refuse a next segment with two shards on one node', async () => {
    const { members: all } = partOf(state, members)
    all.set(ALICE, { ...all.get(NODE)!, peerId: ALICE, host: NODE, cell: 1 })
    const shards = [NODE, ALICE].map(peerId => ({ ...a.descriptor.shards[0]!, peerId }))
    const recovered = await recover({ ...a, descriptor: { ...a.descriptor, shards } }, 1)

    expect(apply(state, recorded(OPERATOR, [recovered]))[0]?.message).to.contain('cells of one node')
  })

  it('are recorded by operators only, for streams of the cluster other than the catalog', async () => {
    const first = await recover(a, 1)
    const ordinary = { seal: await new SignedStream().seal([0, 1, 2]) }

    expect(outcomes(
      recorded(ALICE, [first]),
      recorded(OPERATOR, [await recover(firstSegment(streamGenesis(OPERATOR, 'c')), 1)]),
      recorded(OPERATOR, [await recover(firstSegment(state.genesisBytes), 1)]),
      recorded(OPERATOR, [ordinary]),
      recorded(OPERATOR, [{ seal: { ...first.seal, frameBytes: Uint8Array.of(1) } }]),
      recorded(OPERATOR, [{ seal: { ...first.seal, frameBytes: (await recover(a, 2)).seal.frameBytes } }]),
      recorded(OPERATOR, [first], [first])
    )).to.deep.equal(['NotAllowedError', 'StreamNotFoundError', ...Array<string>(5).fill('InvalidArgumentError')])
    expect(partOf(state, recoveries).size).to.equal(0)
  })

  it("are void, for all streams of the command, unless each names its stream's last one and continues above it", async () => {
    const [earlier, first, later] = [await recover(a, 1), await recover(a, 2), await recover(a, 3)]

    expect(outcomes(
      recorded(OPERATOR, [first]),
      recorded(OPERATOR, [await recover(b, 1)], [later]),
      recorded(OPERATOR, [earlier, first])
    )).to.deep.equal([undefined, 'InvalidArgumentError', 'InvalidArgumentError'])
    expect([listed(a), listed(b)]).to.deep.equal([[first.recovery.id], undefined])
  })

  it('replace those of the same or later segments, also after a snapshot', async () => {
    const first = await recover(a, 1)
    const [second, again] = [await recover(first.successor, 2), await recover(first.successor, 3)]
    const older = await recover(a, 10_000)

    apply(state, recorded(OPERATOR, [first]), recorded(OPERATOR, [second, first]))
    expect(listed(a)).to.deep.equal([first.recovery.id, second.recovery.id])
    state = decodeState(encodeState(state))
    apply(state, recorded(OPERATOR, [again, second]))
    expect(listed(a)).to.deep.equal([first.recovery.id, again.recovery.id])
    apply(state, recorded(OPERATOR, [older, again]))
    expect(listed(a)).to.deep.equal([older.recovery.id])
  })
})
