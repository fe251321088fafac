import { expect } from 'chai'
import { decodeGenesis, encodeCertificate, firstSegment, idToHash } from '../../src/chain/index.js'
import { archive, CLAIMS_MAX, detachArchive } from '../../src/cluster/state/archive.js'
import { decodeState, encodeState, partOf } from '../../src/cluster/state/catalog-state.js'
import { members } from '../../src/cluster/state/members.js'
import { streams } from '../../src/cluster/state/streams.js'
import { sealByRecovery } from '../../src/chain/log/seal-by-recovery.js'
import { keyOf } from '../chain/signed-stream.js'
import {
  ALICE,
  apply,
  BOB,
  closedCatalog,
  grant,
  hashOf,
  NODE,
  OPERATOR,
  SECOND,
  signed,
  START,
  streamGenesis,
  streamNamed
} from './commands.js'
import { RUN } from './recorded-run.js'
import type { CatalogChange, CatalogCommand, SegmentId, StreamId } from '../../src/chain/index.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'

describe("the catalog's state of the archive", () => {
  const [a, b, unknown] = ['a', 'b', 'c'].map(name => hashOf(streamGenesis(OPERATOR, name)).id) as [
    StreamId,
    StreamId,
    StreamId
  ]
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
    apply(
      state,
      streamNamed(OPERATOR, 'a'),
      streamNamed(OPERATOR, 'b'),
      grant(OPERATOR, ALICE, 'admin', '*'),
      signed(OPERATOR, { archiveConfigured: { enabled: true } })
    )
  })

  const outcomes = (...commands: CatalogCommand[]): unknown[] => apply(state, ...commands).map(err => err?.name)
  const archiving = (stream: StreamId): unknown => partOf(state, streams).byId.get(stream)?.archiving
  const below = (): unknown[] => [a, b].map(id => partOf(state, streams).byId.get(id)?.archiving?.archivedBelow)
  const archived = (author: string, ...entries: Array<[StreamId, number, SegmentId?]>): CatalogCommand =>
    signed(author, {
      segmentsArchived: {
        streams: entries.map(([streamId, archivedBelow, recovery]) => ({ streamId, archivedBelow, recovery }))
      }
    })

  it('is configured by operators, claimed by nodes too, and keeps the last claims', () => {
    const ids = Array.from({ length: CLAIMS_MAX + 1 }, (_, index) => index.toString(16).padStart(32, '0'))

    expect(outcomes(
      signed(ALICE, { archiveConfigured: { enabled: false } }),
      signed(NODE, { archiveConfigured: { enabled: false } }),
      signed(ALICE, { archiveClaimed: { id: ids[0]! } }),
      signed(OPERATOR, { archiveConfigured: { enabled: true, keepLocalMs: 0 } }),
      signed(OPERATOR, { archiveConfigured: { enabled: false } })
    )).to.deep.equal(['NotAllowedError', 'NotAllowedError', 'NotAllowedError', undefined, undefined])
    apply(state, ...ids.map((id, index) => signed(index % 2 === 0 ? NODE : OPERATOR, { archiveClaimed: { id } })))

    expect(partOf(decodeState(encodeState(state)), archive))
      .to.deep.equal({ enabled: false, keepLocalMs: 0, claims: ids.slice(1), claimedAt: START, formerArchives: 0 })
  })

  it('ignores segments that a client records, of unknown streams, with a lower number, or while it is disabled', () => {
    expect(outcomes(
      archived(NODE, [a, 5]),
      archived(ALICE, [a, 6]),
      archived(NODE, [unknown, 6]),
      archived(NODE, [state.cluster, 6]),
      archived(NODE, [a, 5]),
      archived(NODE, [a, 4], [unknown, 9], [b, 3], [b, 2]),
      signed(OPERATOR, { archiveConfigured: { enabled: false } }),
      archived(NODE, [a, 6])
    )).to.deep.equal([
      undefined,
      'NotAllowedError',
      ...Array<string>(3).fill('InvalidArgumentError'),
      undefined,
      undefined,
      'InvalidArgumentError'
    ])
    state = decodeState(encodeState(state))
    expect(below()).to.deep.equal([5, 3])
  })

  it('no longer counts recovered segments as archived, even if a late record names them', async () => {
    const segment = firstSegment(streamGenesis(OPERATOR, 'a'))
    const { shards, capacity } = segment.descriptor
    const { seal, recovery } = await sealByRecovery({
      segment,
      createdAt: decodeGenesis(streamGenesis(OPERATOR, 'a')).createdAt,
      producers: [],
      frames: [],
      successor: { shards, master: 0, capacity },
      now: START + SECOND,
      signer: keyOf(4),
      isNewKey: true
    })
    const recovered = { sealFrame: seal.frameBytes, certificate: encodeCertificate(seal.certificate) }

    expect(outcomes(
      archived(NODE, [a, 5], [b, 5]),
      signed(OPERATOR, { streamsRecovered: { streams: [recovered] } }),
      archived(NODE, [a, 6])
    )).to.deep.equal([undefined, undefined, 'InvalidArgumentError'])
    expect(below()).to.deep.equal([0, 5])
    apply(state, archived(NODE, [a, 2, recovery.id]))
    expect(below()).to.deep.equal([2, 5])
  })

  it('is forgotten by a restored cluster, and for a purged stream that returns', () => {
    apply(
      state,
      archived(NODE, [a, 5], [b, 5]),
      signed(OPERATOR, { streamRemoved: { streamId: idToHash(a), graceMs: 0 } }),
      signed(NODE, { streamPurged: { streamId: idToHash(a) } }),
      signed(OPERATOR, { streamReturned: { run: RUN, genesis: streamGenesis(OPERATOR, 'a') } })
    )
    expect(below()).to.deep.equal([undefined, 5])

    detachArchive(partOf(state, archive), partOf(state, streams))
    expect([below(), partOf(state, archive).enabled]).to.deep.equal([[undefined, 0], false])
  })

  it('takes the highest number that two nodes have verified, or that of an operator', () => {
    const { members: all } = partOf(state, members)
    all.set(BOB, { ...all.get(NODE)!, peerId: BOB, name: 'second', number: 2 })
    const after = (author: string, number: number): unknown => {
      apply(state, archived(author, [a, number]))
      state = decodeState(encodeState(state))
      return below()[0]
    }

    expect([after(NODE, 5), after(NODE, 1e9), after(BOB, 3), after(NODE, 2e9), after(BOB, 4), after(OPERATOR, 7)])
      .to.deep.equal([0, 0, 3, 3, 4, 7])
    expect([after(BOB, 3e9), after(BOB, 4e9)]).to.deep.equal([2e9, 2e9])
  })

  it('counts the cells of a node as one witness', () => {
    const { members: all } = partOf(state, members)
    all.set(ALICE, { ...all.get(NODE)!, peerId: ALICE, host: NODE, cell: 1 })
    apply(state, archived(ALICE, [a, 2]))
    all.set(BOB, { ...all.get(NODE)!, peerId: BOB })
    apply(state, archived(NODE, [a, 5]), archived(ALICE, [a, 5]))

    expect(below()[0]).to.equal(2)
  })

  it("lets a stream's admins change its options one at a time", () => {
    const set = (author: string, change: Partial<CatalogChange['streamArchiving']>): CatalogCommand =>
      signed(author, { streamArchiving: { streamId: a, resetsKeepLocal: false, ...change } })

    expect(outcomes(
      set(NODE, { isOff: false }),
      set(BOB, { isOff: true }),
      set(ALICE, { streamId: unknown }),
      set(OPERATOR, { streamId: state.cluster }),
      set(ALICE, { keepLocalMs: 0 }),
      set(ALICE, { isOff: true })
    )).to.deep.equal([
      'NotAllowedError',
      'NotAllowedError',
      'StreamNotFoundError',
      'InvalidArgumentError',
      undefined,
      undefined
    ])
    state = decodeState(encodeState(state))
    expect(archiving(a)).to.deep.equal({ archivedBelow: 0, isOff: true, keepLocalMs: 0 })
    apply(state, set(ALICE, { resetsKeepLocal: true }))
    expect(archiving(a)).to.deep.equal({ archivedBelow: 0, isOff: true, keepLocalMs: undefined })
  })
})
