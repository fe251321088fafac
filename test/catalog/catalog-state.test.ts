import { expect } from 'chai'
import * as fc from 'fast-check'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  BusyError,
  CatalogFullError,
  InvalidArgumentError,
  InvalidDescriptorError,
  NotAllowedError,
  QuotaError,
  StreamExistsError,
  StreamNotFoundError
} from '../../src/base/errors.js'
import { groupStreamName, pipelineStreamName } from '../../src/chain/index.js'
import { boundsOf } from '../../src/access/quotas.js'
import { findGrant } from '../../src/access/rules.js'
import { access, GROUPS_MAX, RULES_MAX } from '../../src/cluster/state/access.js'
import {
  applyBlock,
  decodeState,
  encodeState,
  AUTHORS_JUDGED_MAX,
  foundCatalog,
  ISSUED_WITHIN_MICROS,
  JUDGED_MAX,
  OTHERS_JUDGED_MAX,
  partOf,
  rejectionReason
} from '../../src/cluster/state/catalog-state.js'
import { GROUPS_OF_STREAM_MAX } from '../../src/cluster/state/stream-checks.js'
import { hasRoomToReturn, mustAskForRoom } from '../../src/cluster/state/stream-quotas.js'
import { streams } from '../../src/cluster/state/streams.js'
import {
  ALICE,
  apply,
  applyAt,
  BOB,
  catalogGenesis,
  closedCatalog,
  grant,
  hashOf,
  NODE,
  OPEN_TO_ALL,
  OPERATOR,
  revoke,
  SECOND,
  signed,
  START,
  STRANGER,
  streamGenesis,
  streamNamed
} from './commands.js'
import type { GrantedRight } from '../../src/access/rules.js'
import type { CatalogCommand, Quota } from '../../src/chain/index.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'

const MEBI = 1024 * 1024
const OTHER_NONCE = '22'.repeat(16)
const fixtures = join(import.meta.dirname, '../../../test/fixtures')

function may (
  state: CatalogState,
  peer: string,
  right: GrantedRight,
  name: string,
  options: { byName?: boolean, at?: number } = {}
): boolean {
  const stream = partOf(state, streams).byName.get(name)?.stream

  return findGrant(partOf(state, access), peer, right, { pattern: name, stream }, { at: START, ...options }) != null
}

const names = (state: CatalogState): string[] => [...partOf(state, streams).byName.keys()].sort()

describe("the catalog's state", () => {
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
  })

  it('is the same bytes for the same blocks, regardless of which snapshot a node started from', async () => {
    const peers = fc.constantFrom(OPERATOR, ALICE, BOB, STRANGER, NODE)
    const subjects = fc.oneof(peers, fc.constantFrom('*', '@team'))
    const patterns = fc.constantFrom('*', 'a', 'a*', 'b.*', 'b.c')
    const rights = fc.subarray(['create', 'append', 'read', 'admin', 'operate'])
    const streamNames = fc.constantFrom(
      'a',
      'aa',
      'b.c',
      'c',
      groupStreamName('a', 'group'),
      pipelineStreamName('a', 'copy')
    )
    const lists = fc.option(fc.record({ peers: fc.array(subjects, { maxLength: 2 }) }), { nil: undefined })
    const orders = fc.oneof(
      fc.record({
        subject: subjects,
        rights,
        pattern: patterns,
        until: fc.option(fc.integer({ min: START, max: START + 100 * SECOND }), { nil: undefined }),
        quota: fc.option(
          fc.record({ streams: fc.constantFrom(1, 2), diskSpaceBytes: fc.constantFrom(undefined, 512 * MEBI) }),
          { nil: undefined }
        )
      }).map(granted => ({ granted })),
      fc.record({ subject: subjects, rights, pattern: patterns }).map(revoked => ({ revoked })),
      fc.record({ name: fc.constantFrom('@team', '@other'), peers: fc.array(peers, { maxLength: 3 }) }).map(
        keyGroup => ({ keyGroup })
      ),
      fc.record({ creator: peers, name: streamNames, graceMs: fc.integer({ min: 0, max: 20_000 }) }).chain(
        ({ creator, name, graceMs }) => {
          const { streamId } = hashOf(streamGenesis(creator, name))
          return fc.constantFrom(
            { streamRemoved: { streamId, graceMs } },
            { streamRestored: { streamId } },
            { streamPurged: { streamId } },
            { streamGrown: { streamId, roomBytes: 256 * MEBI } }
          )
        }
      ),
      fc.record({ creator: peers, name: streamNames, writers: lists, readers: lists, admins: lists }).map((
        { creator, name, ...listed }
      ) => ({
        streamListed: { streamId: hashOf(streamGenesis(creator, name)).streamId, ...listed }
      }))
    )
    const commands = fc.oneof(
      {
        weight: 3,
        arbitrary: fc.tuple(fc.constantFrom(OPERATOR, OPERATOR, ALICE, BOB, NODE), orders, fc.nat(300)).map((
          [author, change, nonce]
        ) => signed(author, change, START, String(nonce).padStart(32, '0')))
      },
      {
        weight: 2,
        arbitrary: fc.tuple(fc.constantFrom(OPERATOR, OPERATOR, ALICE, BOB, NODE), streamNames).map(([creator, name]) =>
          streamNamed(creator, name)
        )
      }
    )
    let held = 0

    await fc.assert(
      fc.property(
        fc.array(
          fc.tuple(
            commands,
            fc.integer({ min: 0, max: 5 * SECOND }),
            fc.constantFrom(undefined, 0, 3 * SECOND, 3600 * SECOND)
          ),
          { maxLength: 40 }
        ),
        fc.nat(40),
        (list, cut) => {
          const [one, other] = [closedCatalog(), closedCatalog()]
          let restarted = other
          let timestamp = START
          for (const [index, [change, laterMicros, behindMicros]] of list.entries()) {
            timestamp += laterMicros
            const takenAt = behindMicros == null ? undefined : timestamp - behindMicros
            const command = { ...change, takenAt }
            const block = { height: 2 * index, timestamp, command }
            const before = parts(one)
            const wrong = applyBlock(one, block)
            held += wrong == null ? 1 : 0
            if (wrong != null) {
              expect(parts(one), 'a void command changes nothing').to.deep.equal(before)
            }
            if (index === cut) {
              restarted = decodeState(encodeState(restarted))
            }
            expect(rejectionReason(restarted, command, takenAt ?? timestamp)?.message).to.equal(wrong?.message)
            expect(applyBlock(restarted, block)?.message).to.equal(wrong?.message)
          }

          expect(hex(restarted)).to.equal(hex(one))
          expect(hex(decodeState(encodeState(one)))).to.equal(hex(one))
        }
      ),
      { numRuns: 300 }
    )
    expect(held).to.be.greaterThan(100)
  })

  it('keeps its encoding', () => {
    const state = closedCatalog()
    const done = apply(
      state,
      signed(
        OPERATOR,
        {
          granted: {
            subject: ALICE,
            rights: ['create', 'read'],
            pattern: 'team-a.*',
            until: START + SECOND,
            quota: { diskSpaceBytes: 1024 ** 3 }
          }
        },
        START,
        '0a'.repeat(16)
      ),
      signed(OPERATOR, { keyGroup: { name: '@team', peers: [BOB, ALICE] } }, START, '0b'.repeat(16)),
      streamNamed(ALICE, 'team-a.orders'),
      signed(
        ALICE,
        { streamRemoved: { streamId: hashOf(streamGenesis(ALICE, 'team-a.orders')).streamId, graceMs: 1000 } },
        START,
        '0c'.repeat(16)
      )
    )

    expect(done).to.deep.equal([undefined, undefined, undefined, undefined])
    if (process.env.REWRITE === '1') {
      writeFileSync(join(fixtures, 'catalog-state.bin'), encodeState(state))
    }
    const golden = readFileSync(join(fixtures, 'catalog-state.bin'))
    expect(hex(state)).to.equal(golden.toString('hex'))
    expect(hex(decodeState(golden))).to.equal(golden.toString('hex'))
    expect(() => decodeState(golden.subarray(0, 100))).to.throw(InvalidDescriptorError)
  })

  it('uses the time at which a node accepted the command, and so the right time again once a wrong clock is corrected', () => {
    const ahead = START + 30 * 86_400 * SECOND
    const give = (
      height: number,
      change: CatalogCommand['change'],
      takenAt: number,
      { timestamp = ahead, issuedAt = takenAt, nonce = height } = {}
    ): unknown =>
      applyBlock(state, {
        height,
        timestamp,
        command: { ...signed(OPERATOR, change, issuedAt, String(nonce).padStart(32, '0')), takenAt }
      })
    const granted = (until: number): CatalogCommand['change'] => ({
      granted: { subject: ALICE, rights: ['read'], pattern: 'a', until, quota: undefined }
    })

    expect(give(0, granted(START + 100 * SECOND), START, { timestamp: START })).to.equal(undefined)
    expect(give(1, granted(ahead + SECOND), ahead)).to.equal(undefined)
    expect(give(2, granted(START + 200 * SECOND), START + 60 * SECOND)).to.equal(undefined)
    expect(state.timestamp).to.equal(START + 60 * SECOND)
    expect(give(3, granted(START + 50 * SECOND), START + 61 * SECOND)).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.includes('has ended')

    // what was forgotten while the time was ahead can't be given again
    expect(give(4, granted(START + 300 * SECOND), START + 62 * SECOND, { issuedAt: START, nonce: 0 })).to.be.instanceOf(
      InvalidArgumentError
    ).with.property('message').that.includes('sign it again')
    state = decodeState(encodeState(state))
    expect(give(5, granted(START + 300 * SECOND), START + 63 * SECOND, { issuedAt: START, nonce: 0 })).to.be.instanceOf(
      InvalidArgumentError
    )
  })

  it("rejects a command that a node accepted at a time far ahead of the master's", () => {
    const command = {
      ...signed(OPERATOR, { keyGroup: { name: '@team', peers: [ALICE] } }, START + 3600 * SECOND),
      takenAt: START + 3600 * SECOND
    }

    expect(applyBlock(state, { height: 0, timestamp: START, command })).to.be.instanceOf(InvalidArgumentError).with
      .property('message').that.includes('clock of the node')
    expect(state.timestamp).to.equal(START)
  })

  it('applies no block twice', () => {
    apply(state, streamNamed(OPERATOR, 'a'))

    expect(() => applyBlock(state, { height: 0, timestamp: START })).to.throw(InvalidArgumentError, 'applied before')
  })

  it('accepts a command only once, only if it is signed, and only near the time of its signature', () => {
    const command = grant(OPERATOR, ALICE, 'read', 'a')

    expect(apply(state, command)).to.deep.equal([undefined])
    expect(apply(state, command)[0]).to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes(
      'stands in the catalog already'
    )
    expect(applyAt(state, START + 2 * ISSUED_WITHIN_MICROS, command)).to.have.property('message').that.includes(
      'check the clock of'
    )
    expect(apply(state, { change: command.change })[0]).to.be.instanceOf(InvalidDescriptorError)
    expect(apply(state, { change: {} })[0]).to.be.instanceOf(InvalidDescriptorError)
    expect(apply(state, signed(OPERATOR, { ...command.change, keyGroup: { name: '@team', peers: [] } }))[0]).to.be
      .instanceOf(InvalidDescriptorError)
  })

  it('rejects a rejected command again when it is replayed', () => {
    const command = grant(ALICE, STRANGER, 'read', 'a')

    expect(apply(state, command)[0]).to.be.instanceOf(NotAllowedError)
    apply(state, grant(OPERATOR, ALICE, 'admin', 'a'))
    expect(apply(state, command)[0]).to.be.instanceOf(InvalidArgumentError)
    expect(may(state, STRANGER, 'read', 'a')).to.equal(false)
  })

  it('remembers a limited number of commands, and accepts more when those are old', () => {
    for (let index = 0; index < JUDGED_MAX; index++) {
      state.judged.set(`filler ${index}`, START)
    }

    expect(apply(state, grant(OPERATOR, ALICE, 'read', 'a'))[0]).to.be.instanceOf(BusyError)
    const later = START + ISSUED_WITHIN_MICROS + SECOND
    const granted = signed(OPERATOR, { granted: { subject: ALICE, rights: ['read'], pattern: 'a' } }, later)
    // asked by a node before it is written
    expect(rejectionReason(state, granted, later)).to.equal(undefined)
    expect(applyAt(state, later, granted)).to.equal(undefined)
  })

  it('reserves space for the commands of nodes and operators, however many commands others send', () => {
    apply(state, grant(OPERATOR, ALICE, 'admin', 'a*'), grant(OPERATOR, BOB, 'admin', 'a*'))
    const fill = (author: string, count: number): void => {
      for (let index = 0; index < count; index++) {
        state.judged.set(`${author} ${index}`, START)
      }
    }
    fill(ALICE, AUTHORS_JUDGED_MAX)
    expect(apply(state, grant(ALICE, STRANGER, 'read', 'a'), grant(BOB, STRANGER, 'read', 'a')).map(err => err?.name))
      .to.deep.equal(['BusyError', undefined])

    // a node has the same limit, and what it sends beyond that takes no place
    const draining = (): CatalogCommand => signed(NODE, { nodeDraining: { peerId: STRANGER } })
    fill(NODE, AUTHORS_JUDGED_MAX)
    const { size } = state.judged
    expect([apply(state, draining())[0]?.name, state.judged.size]).to.deep.equal(['BusyError', size])
    ;[...state.judged.keys()].filter(key => key.startsWith(NODE)).forEach(key => state.judged.delete(key))

    fill('others', OTHERS_JUDGED_MAX)
    expect(
      apply(
        state,
        grant(BOB, STRANGER, 'append', 'a'),
        revoke(OPERATOR, ALICE, 'a*'),
        draining()
      ).map(err => err?.name)
    )
      .to.deep.equal(['BusyError', undefined, 'NotAllowedError'])

    const ticket = (uses: number): CatalogCommand =>
      signed(OPERATOR, { ticketIssued: { key: BOB, uses, until: START + SECOND } })
    expect(apply(state, ticket(1), grant(BOB, STRANGER, 'append', 'a')).map(err => err?.name)).to.deep.equal([
      undefined,
      undefined
    ])
  })
})

describe('streams in the catalog', () => {
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
    apply(state, grant(OPERATOR, ALICE, 'create', 'a*'), grant(OPERATOR, BOB, 'create', 'a*'))
  })

  it('the first stream with a name gets that name, if its creator has the permission', () => {
    expect(apply(state, streamNamed(STRANGER, 'a'))[0]).to.be.instanceOf(NotAllowedError).with.property('message').that
      .includes('create')
    expect(apply(state, streamNamed(ALICE, 'b'))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, streamNamed(ALICE, 'a'), streamNamed(BOB, 'a')).map(err => err?.name)).to.deep.equal([
      undefined,
      'StreamExistsError'
    ])
    expect(partOf(state, streams).byName.get('a')?.genesis.creator).to.equal(ALICE)
    expect(apply(state, streamNamed(ALICE, hashOf(streamGenesis(ALICE, 'a')).id))[0]).to.be.instanceOf(
      InvalidArgumentError
    )
    expect(apply(state, { change: { streamsNamed: { geneses: [Buffer.from('none')] } } })[0]).to.be.instanceOf(
      InvalidDescriptorError
    )
  })

  it('a removed stream frees its name immediately, and can be restored within its grace period but not later', () => {
    const { streamId, id } = hashOf(streamGenesis(ALICE, 'a'))
    const removed = (): CatalogCommand => signed(ALICE, { streamRemoved: { streamId, graceMs: 1000 } })
    apply(state, streamNamed(ALICE, 'a'))

    expect(apply(state, signed(BOB, { streamRemoved: { streamId, graceMs: 0 } }))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, signed(ALICE, { streamRestored: { streamId } }))[0]).to.be.instanceOf(StreamNotFoundError)
    expect(apply(state, removed(), removed()).map(err => err?.name)).to.deep.equal([undefined, 'StreamNotFoundError'])
    expect(names(state)).to.deep.equal(['catalog'])
    expect(apply(state, streamNamed(ALICE, 'a'))[0]).to.be.instanceOf(InvalidArgumentError)

    apply(state, streamNamed(BOB, 'a'))
    expect(apply(state, signed(ALICE, { streamRestored: { streamId } }))[0]).to.be.instanceOf(StreamExistsError)
    apply(state, signed(BOB, { streamRemoved: { streamId: hashOf(streamGenesis(BOB, 'a')).streamId, graceMs: 0 } }))
    expect(apply(state, signed(ALICE, { streamRestored: { streamId } }), removed())).to.deep.equal([
      undefined,
      undefined
    ])

    const purged = (author: string): CatalogCommand => signed(author, { streamPurged: { streamId } })
    expect(apply(state, purged(NODE))[0]).to.have.property('message').that.includes('can not be purged yet')
    expect(applyAt(state, START + SECOND, purged(ALICE))).to.be.instanceOf(NotAllowedError)
    expect(applyAt(state, START + SECOND, purged(NODE))).to.equal(undefined)
    expect(partOf(state, streams).byId.has(id)).to.equal(false)
    expect(apply(state, streamNamed(ALICE, 'a'))[0]).to.be.instanceOf(InvalidArgumentError)
    expect(apply(state, signed(ALICE, { streamRestored: { streamId } }))[0]).to.be.instanceOf(StreamNotFoundError)
  })

  it('removing a stream also removes its groups and the pipelines to it, and it can still be found by its former name', () => {
    const billing = groupStreamName('a', 'billing')
    const copy = pipelineStreamName('a', 'copy')
    const { streamId } = hashOf(streamGenesis(ALICE, 'a'))
    const restore = (name: string): CatalogCommand =>
      signed(ALICE, { streamRestored: { streamId: new Uint8Array(0), name } })
    apply(
      state,
      streamNamed(ALICE, 'a'),
      streamNamed(ALICE, 'ab'),
      streamNamed(NODE, billing),
      streamNamed(ALICE, copy),
      signed(ALICE, { streamRemoved: { streamId, graceMs: 1000 } })
    )
    expect(names(state)).to.deep.equal(['ab', 'catalog'])

    expect(apply(state, restore(billing), restore('b')).map(wrong => wrong?.name)).to.deep.equal([
      'StreamNotFoundError',
      'StreamNotFoundError'
    ])
    expect(apply(state, restore('a'))).to.deep.equal([undefined])
    expect(names(state)).to.deep.equal(['a', billing, copy, 'ab', 'catalog'])
  })

  it('the catalog itself can not be removed', () => {
    const { streamId } = hashOf(state.genesisBytes)

    expect(apply(state, signed(OPERATOR, { streamRemoved: { streamId, graceMs: 0 } }))[0]).to.be.instanceOf(
      InvalidArgumentError
    )
  })
})

describe('quotas in the catalog', () => {
  // a stream of the examples has segments of 64 MiB on three nodes
  const ofFirst = 3 * 64 * MEBI
  const other = '22'.repeat(16)
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
  })

  const bounded = (subject: string, pattern: string, quota: Quota): CatalogCommand =>
    signed(OPERATOR, { granted: { subject, rights: ['create'], pattern, quota } })
  const removed = (name: string, graceMs: number): CatalogCommand =>
    signed(OPERATOR, { streamRemoved: { streamId: hashOf(streamGenesis(ALICE, name)).streamId, graceMs } })

  it('streams are counted until they are purged, together for all peers that a grant names', () => {
    apply(
      state,
      signed(OPERATOR, { keyGroup: { name: '@team', peers: [ALICE, BOB] } }),
      bounded('@team', 'team.*', { streams: 2 }),
      grant(OPERATOR, BOB, 'create', 'bob')
    )

    expect(apply(state, streamNamed(ALICE, 'team.a'), streamNamed(BOB, 'team.b'))).to.deep.equal([undefined, undefined])
    expect(apply(state, streamNamed(ALICE, 'team.c'))[0]).to.be.instanceOf(QuotaError).that.includes({
      what: 'streams',
      limit: 2,
      subject: '@team',
      pattern: 'team.*',
      retryable: true
    })
    expect(apply(state, streamNamed(BOB, 'bob'), streamNamed(OPERATOR, 'team.operators'))).to.deep.equal([
      undefined,
      undefined
    ])

    apply(state, removed('team.a', 0))
    expect(apply(state, streamNamed(ALICE, 'team.c'))[0]).to.be.instanceOf(QuotaError)
    apply(state, signed(NODE, { streamPurged: { streamId: hashOf(streamGenesis(ALICE, 'team.a')).streamId } }))
    expect(apply(state, streamNamed(ALICE, 'team.c'))).to.deep.equal([undefined])
  })

  it("the coordinators of transactions count against no quota, not even everyone's", () => {
    apply(state, bounded('*', '*', { streams: 1 }))
    const coordinator = (number: number): CatalogCommand => streamNamed(NODE, `/groups/transactions-${number}`)

    expect(
      apply(state, coordinator(0), coordinator(1), streamNamed(BOB, 'a'), streamNamed(BOB, 'b')).map(err => err?.name)
    )
      .to.deep.equal([undefined, undefined, undefined, 'QuotaError'])
  })

  it("consumer groups, which nodes create, count against the quota of their stream's creator", () => {
    const group = (name: string): CatalogCommand => streamNamed(NODE, groupStreamName('team.a', name))
    apply(state, bounded(ALICE, 'team.a', { streams: 2, diskSpaceBytes: 3 * ofFirst }), streamNamed(ALICE, 'team.a'))
    expect(apply(state, group('first'))).to.deep.equal([undefined])
    expect(partOf(state, streams).byName.get(groupStreamName('team.a', 'first'))).to.include({ payer: ALICE })
    expect(apply(state, group('second'))[0]).to.be.instanceOf(QuotaError).that.includes({
      what: 'streams',
      limit: 2,
      subject: ALICE
    })

    apply(state, bounded(ALICE, 'team.a', { diskSpaceBytes: 3 * ofFirst }))
    expect(apply(state, group('second'), group('third')).map(err => err?.name)).to.deep.equal([undefined, 'QuotaError'])
    // the quota of room holds for groups that are created after the grant has ended, too
    apply(state, revoke(OPERATOR, ALICE, 'team.a'))
    expect(apply(state, group('third'))[0]).to.be.instanceOf(QuotaError).that.includes({ what: 'disk space' })
  })

  it('a stream has a limited number of consumer groups, regardless of whose quota they count against', () => {
    const groups = Array.from(
      { length: GROUPS_OF_STREAM_MAX + 1 },
      (_, n) => streamNamed(NODE, groupStreamName('a', `${n}`))
    )
    apply(state, grant(OPERATOR, ALICE, 'create', '*'), streamNamed(ALICE, 'a'), streamNamed(ALICE, 'b'))
    const wrong = apply(state, ...groups, streamNamed(NODE, groupStreamName('b', 'first')))
    expect(wrong.map(err => err?.name).filter(name => name != null)).to.deep.equal(['CatalogFullError'])
    expect(wrong[GROUPS_OF_STREAM_MAX]).to.be.instanceOf(CatalogFullError)
  })

  it('space is charged for first segments, then for the growth of streams, and never beyond the quota', () => {
    const { streamId, id } = hashOf(streamGenesis(ALICE, 'a'))
    const grown = (author: string, roomBytes: number): CatalogCommand =>
      signed(author, { streamGrown: { streamId, roomBytes } })
    const mustAsk = (bytes: number): boolean =>
      mustAskForRoom(partOf(state, access), partOf(state, streams).byId.get(id)!, Number(bytes), START)
    apply(state, bounded(ALICE, '*', { diskSpaceBytes: 4 * ofFirst }), streamNamed(ALICE, 'a'))

    expect([mustAsk(ofFirst), mustAsk(2 * ofFirst)]).to.deep.equal([false, true])
    expect(apply(state, grown(ALICE, 2 * ofFirst))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, grown(NODE, 2 * ofFirst))).to.deep.equal([undefined])
    // a quarter more than it asked for
    expect([mustAsk(2 * ofFirst + ofFirst / 2), mustAsk(3 * ofFirst)]).to.deep.equal([false, true])
    expect(apply(state, streamNamed(ALICE, 'b'), streamNamed(ALICE, 'c', {}, other)).map(wrong => wrong?.message)).to
      .deep.equal([
        undefined,
        `Quota of ${ALICE} on * exceeded: at most ${4 * ofFirst} bytes of storage`
      ])
    expect(apply(state, grown(NODE, 3 * ofFirst), grown(NODE, 3 * ofFirst + 1)).map(wrong => wrong?.name)).to.deep
      .equal([undefined, 'QuotaError'])
    expect(hex(decodeState(encodeState(state)))).to.equal(hex(state))
  })

  it('space that a stream no longer uses is available to other streams of its quota', () => {
    const { streamId } = hashOf(streamGenesis(ALICE, 'a'))
    const grown = (roomBytes: number): CatalogCommand => signed(NODE, { streamGrown: { streamId, roomBytes } })
    apply(state, bounded(ALICE, '*', { diskSpaceBytes: 4 * ofFirst }), streamNamed(ALICE, 'a'), grown(4 * ofFirst))
    const returns = (bytes: number): boolean =>
      hasRoomToReturn(partOf(state, access), partOf(state, streams).byName.get('a')!, Number(bytes), START)
    expect([returns(3 * ofFirst), returns(2 * ofFirst)]).to.deep.equal([false, true])
    expect(apply(state, streamNamed(ALICE, 'b'))[0]).to.be.instanceOf(QuotaError)

    expect(apply(state, grown(3 * ofFirst), streamNamed(ALICE, 'b'))).to.deep.equal([undefined, undefined])
  })

  it('the last quota still applies to existing streams after their creator has lost the permission to create', () => {
    const grown = (name: string, roomBytes: number): CatalogCommand =>
      signed(NODE, { streamGrown: { streamId: hashOf(streamGenesis(ALICE, name)).streamId, roomBytes } })
    apply(
      state,
      bounded(ALICE, '*', { diskSpaceBytes: 4 * ofFirst }),
      streamNamed(ALICE, 'a'),
      streamNamed(ALICE, 'b'),
      revoke(OPERATOR, ALICE, '*')
    )
    state = decodeState(encodeState(state))
    const mustAsk = (bytes: number): boolean =>
      mustAskForRoom(partOf(state, access), partOf(state, streams).byName.get('a')!, Number(bytes), START)

    expect(mustAsk(2 * ofFirst)).to.equal(true)
    expect(
      apply(state, grown('a', 3 * ofFirst), grown('a', 3 * ofFirst + 1), grown('b', 2 * ofFirst)).map(wrong =>
        wrong?.message
      )
    ).to.deep.equal([
      undefined,
      `Quota of ${ALICE} on a exceeded: at most ${4 * ofFirst} bytes of storage`,
      `Quota of ${ALICE} on b exceeded: at most ${4 * ofFirst} bytes of storage`
    ])
    // a creator with a grant that has no quota is not limited by any
    apply(state, grant(OPERATOR, ALICE, 'create', '*'))
    expect(mustAsk(9 * ofFirst)).to.equal(false)
  })

  it('the most generous of several grants counts, and a grant without a quota is unlimited', () => {
    apply(state, bounded(ALICE, 'a*', { streams: 0 }), bounded(ALICE, '*', { streams: 1 }))
    expect(apply(state, streamNamed(ALICE, 'a'), streamNamed(ALICE, 'aa')).map(wrong => wrong?.name)).to.deep.equal([
      undefined,
      'QuotaError'
    ])

    apply(state, grant(OPERATOR, '*', 'create', 'aa'))
    expect(apply(state, streamNamed(ALICE, 'aa'))).to.deep.equal([undefined])
  })

  it('a quota that limits nothing is rejected', () => {
    const wrong = (rights: string[], quota: Quota): string | undefined =>
      apply(state, signed(OPERATOR, { granted: { subject: ALICE, rights, pattern: '*', quota } }))[0]?.message

    expect(wrong(['read'], { streams: 1 })).to.include('goes with the right create')
    expect(wrong(['create'], { bytesPerSecond: 1 })).to.include('goes with the right append or read')
    expect(wrong(['append'], { recordsPerSecond: 0 })).to.include('invalid quota')
  })
})

describe('grants in the catalog', () => {
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
  })

  it('only the operator has permissions in a new cluster', () => {
    expect(
      [ALICE, STRANGER, NODE].some(peer =>
        (['create', 'append', 'read', 'admin', 'operate'] as const).some(right => may(state, peer, right, 'a'))
      )
    ).to.equal(false)
    expect(
      (['create', 'append', 'read', 'admin', 'operate'] as const).every(right =>
        may(state, OPERATOR, right, 'a', { byName: true })
      )
    ).to.equal(true)
  })

  it('a permission applies to the streams that match its pattern, until it expires', () => {
    apply(
      state,
      signed(OPERATOR, {
        granted: { subject: ALICE, rights: ['append'], pattern: 'orders.*', until: START + SECOND }
      })
    )

    expect(['orders.', 'orders.eu', 'orders', 'other'].map(name => may(state, ALICE, 'append', name))).to.deep.equal([
      true,
      true,
      false,
      false
    ])
    expect(may(state, ALICE, 'read', 'orders.eu')).to.equal(false)
    expect(may(state, ALICE, 'append', 'orders.eu', { at: START + SECOND })).to.equal(false)
  })

  it('a key has the permissions of a key group for as long as it is a member', () => {
    apply(
      state,
      signed(OPERATOR, { keyGroup: { name: '@team', peers: [ALICE] } }),
      grant(OPERATOR, '@team', 'admin', 'a')
    )
    expect([may(state, ALICE, 'admin', 'a', { byName: true }), may(state, BOB, 'admin', 'a')]).to.deep.equal([
      true,
      false
    ])

    apply(state, signed(OPERATOR, { keyGroup: { name: '@team', peers: [BOB] } }))
    expect([may(state, ALICE, 'read', 'a'), may(state, BOB, 'read', 'a')]).to.deep.equal([false, true])

    apply(
      state,
      signed(OPERATOR, { keyGroup: { name: '@team', peers: [] } }),
      signed(OPERATOR, { keyGroup: { name: '@team', peers: [BOB] } })
    )
    expect(may(state, BOB, 'read', 'a')).to.equal(false)
  })

  it('the creator of a stream is its admin and can grant access, unlike an admin by a grant to all peers', () => {
    apply(state, grant(OPERATOR, ALICE, 'create', 'a*'), streamNamed(ALICE, 'a'), grant(OPERATOR, '*', 'admin', 'open'))

    expect(may(state, ALICE, 'admin', 'a', { byName: true })).to.equal(true)
    expect(apply(state, grant(ALICE, BOB, 'append,read', 'a'))).to.deep.equal([undefined])
    expect(may(state, BOB, 'append', 'a')).to.equal(true)
    expect(
      [
        grant(ALICE, BOB, 'read', 'aa'),
        grant(ALICE, BOB, 'read', 'a*'),
        grant(BOB, STRANGER, 'read', 'a'),
        grant(BOB, BOB, 'admin', 'open')
      ]
        .map(command => apply(state, command)[0]?.name)
    ).to.deep.equal(Array(4).fill('NotAllowedError'))
    expect([may(state, BOB, 'admin', 'open'), may(state, BOB, 'admin', 'open', { byName: true })]).to.deep.equal([
      true,
      false
    ])
  })

  it("an admin by a grant to all peers can't remove a stream", () => {
    const { streamId } = hashOf(streamGenesis(ALICE, 'a'))
    const removal = (): CatalogCommand => signed(BOB, { streamRemoved: { streamId, graceMs: 0 } })
    apply(state, grant(OPERATOR, ALICE, 'create', 'a'), streamNamed(ALICE, 'a'), grant(OPERATOR, '*', 'admin', 'a'))

    expect(apply(state, removal(), grant(OPERATOR, BOB, 'admin', 'a'), removal()).map(err => err?.name))
      .to.deep.equal(['NotAllowedError', undefined, undefined])
  })

  it('the creator of a stream has no permission on a later stream with the same name', () => {
    const { streamId } = hashOf(streamGenesis(ALICE, 'shared'))
    apply(
      state,
      grant(OPERATOR, ALICE, 'create', 'shared'),
      streamNamed(ALICE, 'shared'),
      grant(ALICE, STRANGER, 'admin', 'shared'),
      grant(STRANGER, ALICE, 'read', 'shared'),
      grant(OPERATOR, NODE, 'read', 'shared')
    )
    apply(state, signed(ALICE, { streamRemoved: { streamId, graceMs: 1_000_000 } }), revoke(OPERATOR, ALICE, 'shared'))
    expect(apply(state, streamNamed(OPERATOR, 'shared', { writers: [BOB], readers: [BOB], admins: [BOB] }))[0]).to
      .equal(undefined)

    for (const right of ['read', 'append', 'admin'] as const) {
      expect([ALICE, STRANGER].some(peer => may(state, peer, right, 'shared')), right).to.equal(false)
    }
    expect(may(state, NODE, 'read', 'shared')).to.equal(true)
    expect(
      apply(
        state,
        revoke(ALICE, BOB, 'shared'),
        grant(ALICE, ALICE, 'admin', 'shared'),
        grant(STRANGER, ALICE, 'read', 'shared')
      ).map(err => err?.name)
    ).to.deep.equal(Array(3).fill('NotAllowedError'))
    expect(apply(state, grant(BOB, STRANGER, 'read', 'shared'), revoke(BOB, STRANGER, 'shared')).map(err => err?.name))
      .to.deep.equal([undefined, undefined])
  })

  it('a peer that used the name in between has no permission on a restored stream', () => {
    apply(state, grant(OPERATOR, ALICE, 'create', 'pay'), grant(OPERATOR, BOB, 'create', 'pay'))
    const removed = (creator: string): CatalogCommand =>
      signed(creator, {
        streamRemoved: { streamId: hashOf(streamGenesis(creator, 'pay')).streamId, graceMs: 1_000_000 }
      })
    apply(
      state,
      streamNamed(BOB, 'pay'),
      grant(BOB, NODE, 'read', 'pay'),
      removed(BOB),
      streamNamed(ALICE, 'pay'),
      grant(ALICE, ALICE, 'admin', 'pay'),
      removed(ALICE)
    )
    expect(apply(state, signed(BOB, { streamRestored: { streamId: hashOf(streamGenesis(BOB, 'pay')).streamId } }))[0])
      .to.equal(undefined)
    expect([may(state, ALICE, 'admin', 'pay'), may(state, NODE, 'read', 'pay')]).to.deep.equal([false, true])
    const again = decodeState(encodeState(state))
    expect([may(again, ALICE, 'admin', 'pay'), may(again, NODE, 'read', 'pay')]).to.deep.equal([false, true])
  })

  it("a grant by a stream's own admin adds to the grants of others, and revokes none of them", () => {
    apply(
      state,
      grant(OPERATOR, ALICE, 'create', 'pay'),
      grant(OPERATOR, BOB, 'create,append', 'pay'),
      streamNamed(ALICE, 'pay'),
      grant(ALICE, BOB, 'read', 'pay')
    )
    expect(apply(state, grant(ALICE, BOB, 'append', 'pay'), revoke(ALICE, BOB, 'pay'))).to.deep.equal([
      undefined,
      undefined
    ])
    expect((['create', 'append', 'read'] as const).map(right => may(state, BOB, right, 'pay'))).to.deep.equal([
      true,
      true,
      false
    ])

    // an operator has the last word
    const until = signed(OPERATOR, {
      granted: { subject: BOB, rights: ['append'], pattern: 'pay', until: START + SECOND }
    })
    expect(apply(state, grant(ALICE, BOB, 'append', 'pay'), until)).to.deep.equal([undefined, undefined])
    expect([START, START + 2 * SECOND].map(at => may(state, BOB, 'append', 'pay', { at }))).to.deep.equal([true, false])
  })

  it("a pipeline's own stream is accessible to peers that may append to its target", () => {
    apply(state, grant(OPERATOR, ALICE, 'create', '*'), grant(OPERATOR, BOB, 'create', '*'))
    expect(
      apply(
        state,
        streamNamed(ALICE, 'made/pipelines/copy'),
        streamNamed(BOB, 'made'),
        streamNamed(ALICE, 'made/pipelines/copy'),
        streamNamed(BOB, 'made/pipelines/copy')
      ).map(err => err?.name)
    )
      .to.deep.equal(['InvalidArgumentError', undefined, 'NotAllowedError', undefined])
  })

  it("the creator of a stream can't let others create streams or raise a quota", () => {
    const quota = (rights: string[], bounds: Quota): CatalogCommand =>
      signed(OPERATOR, { granted: { subject: ALICE, rights, pattern: 'a.*', quota: bounds } })
    apply(
      state,
      quota(['create'], { streams: 1 }),
      quota(['append'], { bytesPerSecond: 1024 }),
      streamNamed(ALICE, 'a.1')
    )
    expect(apply(state, grant(ALICE, ALICE, 'create', 'a.1'))[0]).to.be.instanceOf(NotAllowedError)
    expect(
      apply(
        state,
        grant(ALICE, ALICE, 'admin,append', 'a.1'),
        grant(ALICE, ALICE, 'append', 'a.1'),
        grant(ALICE, BOB, 'append', 'a.1')
      ).map(err => err?.name)
    ).to.deep.equal([undefined, undefined, undefined])

    const bounds = (peer: string): unknown[] =>
      boundsOf(partOf(state, access), peer, 'append', 'a.1', 'bytesPerSecond', START).map(({ quota }) =>
        quota!.bytesPerSecond
      )
    expect(bounds(ALICE)).to.deep.equal([1024])
    expect(bounds(BOB)).to.deep.equal([])
    apply(state, grant(OPERATOR, ALICE, 'append', 'a.1'))
    expect(bounds(ALICE)).to.deep.equal([])
  })

  it("a grant expires no later than the grantor's permission to grant it", () => {
    const until = (author: string, rights: string, seconds: number | undefined, pattern = '*'): CatalogCommand =>
      signed(author, {
        granted: {
          subject: author === OPERATOR ? ALICE : BOB,
          rights: [rights],
          pattern,
          until: seconds == null ? undefined : START + seconds * SECOND
        }
      })
    apply(state, until(OPERATOR, 'operate', 30))
    for (const seconds of [undefined, 31]) {
      expect(apply(state, until(ALICE, 'operate', seconds), until(ALICE, 'read', seconds, 'b')).map(err => err?.name))
        .to.deep.equal(['InvalidArgumentError', 'InvalidArgumentError'])
    }
    expect(apply(state, until(ALICE, 'operate', 30), until(ALICE, 'read', 10, 'b')).map(err => err?.name)).to.deep
      .equal([undefined, undefined])
    // lists and groups have no end
    apply(state, grant(OPERATOR, BOB, 'create', 'own'), streamNamed(BOB, 'own'))
    const listed = signed(ALICE, {
      streamListed: { streamId: hashOf(streamGenesis(BOB, 'own')).streamId, admins: { peers: [ALICE] } }
    })
    expect(apply(state, listed, signed(ALICE, { keyGroup: { name: '@team', peers: [ALICE] } })).map(err => err?.name))
      .to.deep.equal(['InvalidArgumentError', 'InvalidArgumentError'])
    // but removing a peer from them is allowed
    const nobody = signed(ALICE, {
      streamListed: { streamId: hashOf(streamGenesis(BOB, 'own')).streamId, admins: { peers: [] } }
    })
    expect(
      apply(
        state,
        signed(OPERATOR, { keyGroup: { name: '@team', peers: [BOB] } }),
        signed(ALICE, { keyGroup: { name: '@team', peers: [] } }),
        nobody
      )
    ).to.deep.equal([undefined, undefined, undefined])
  })

  it('a grant without an expiry that rests on an expiring permission ends with the stream', () => {
    const lasting = signed(OPERATOR, {
      granted: { subject: ALICE, rights: ['admin'], pattern: 'pay', until: START + SECOND }
    })
    apply(
      state,
      grant(OPERATOR, ALICE, 'create', 'pay'),
      grant(OPERATOR, OPERATOR, 'create', 'pay'),
      lasting,
      streamNamed(ALICE, 'pay')
    )
    expect(apply(state, grant(ALICE, BOB, 'create', 'pay'), grant(ALICE, BOB, 'admin', 'pay')).map(err => err?.name)).to
      .deep.equal(['NotAllowedError', undefined])
    expect(may(state, BOB, 'admin', 'pay')).to.equal(true)
    apply(
      state,
      signed(ALICE, { streamRemoved: { streamId: hashOf(streamGenesis(ALICE, 'pay')).streamId, graceMs: 0 } }),
      streamNamed(OPERATOR, 'pay', {}, OTHER_NONCE)
    )
    expect(may(state, OPERATOR, 'admin', 'pay')).to.equal(true)
    expect(may(state, BOB, 'admin', 'pay')).to.equal(false)
  })

  it('a group gets its name back when its stream is restored, unless another group has taken it', () => {
    const group = groupStreamName('a', 'billing')
    const { streamId } = hashOf(streamGenesis(ALICE, 'a'))
    apply(state, grant(OPERATOR, ALICE, 'create', 'a'), streamNamed(ALICE, 'a'), streamNamed(NODE, group))
    const other = hashOf(streamGenesis(NODE, group, {}, OTHER_NONCE)).id
    expect(
      apply(
        state,
        signed(ALICE, { streamRemoved: { streamId, graceMs: 5 } }),
        streamNamed(NODE, group, {}, OTHER_NONCE),
        signed(ALICE, { streamRestored: { streamId } })
      )
    ).to.deep.equal([undefined, undefined, undefined])
    for (const same of [state, decodeState(encodeState(state))]) {
      expect(partOf(same, streams).byName.get(group)?.stream).to.equal(other)
    }
  })

  it("a stream's admin assigns it to different members, and a snapshot keeps that", () => {
    const { id, streamId } = hashOf(streamGenesis(ALICE, 'a'))
    const assign = (author: string, ...peers: string[]): CatalogCommand =>
      signed(author, { shardsAssigned: { streamId, peers } })
    apply(state, grant(OPERATOR, ALICE, 'create', 'a'), streamNamed(ALICE, 'a'))

    expect(
      apply(state, assign(ALICE, NODE), assign(BOB), assign(ALICE, BOB), assign(ALICE, NODE, NODE)).map(err =>
        err?.name
      )
    ).to.deep.equal([undefined, 'NotAllowedError', 'InvalidArgumentError', 'InvalidArgumentError'])
    expect(partOf(decodeState(encodeState(state)), streams).byId.get(id)!.assigned).to.deep.equal({ peers: [NODE] })
  })

  it('only a node ends a reassignment, for the current nodes, and until the next one', () => {
    const { id, streamId } = hashOf(streamGenesis(ALICE, 'a'))
    const assign = (): CatalogCommand => signed(ALICE, { shardsAssigned: { streamId, peers: [NODE] } })
    const reach = (author: string, peer: string): CatalogCommand =>
      signed(author, { assignmentsReached: { streams: [{ streamId: id, peers: [peer] }] } })
    const isReachedAfter = (command: CatalogCommand): boolean => {
      apply(state, command)
      return partOf(decodeState(encodeState(state)), streams).byId.get(id)!.isAssignmentReached === true
    }
    apply(state, grant(OPERATOR, ALICE, 'create', 'a'), streamNamed(ALICE, 'a'), assign())

    expect([reach(ALICE, NODE), reach(NODE, BOB), reach(NODE, NODE), assign()].map(isReachedAfter))
      .to.deep.equal([false, false, true, false])
  })

  it('groups and removed streams have no access lists of their own', () => {
    const group = groupStreamName('a', 'billing')
    const { streamId } = hashOf(streamGenesis(ALICE, 'a'))
    const listed = (author: string, creator: string, name: string): CatalogCommand =>
      signed(author, {
        streamListed: { streamId: hashOf(streamGenesis(creator, name)).streamId, readers: { peers: [STRANGER] } }
      })
    apply(
      state,
      grant(OPERATOR, ALICE, 'create', 'a'),
      streamNamed(ALICE, 'a'),
      streamNamed(NODE, group)
    )
    const removed = signed(ALICE, { streamRemoved: { streamId, graceMs: 1000 } })
    expect(apply(state, listed(OPERATOR, NODE, group), removed, listed(ALICE, ALICE, 'a')).map(err => err?.name)).to
      .deep.equal([
        'InvalidArgumentError',
        undefined,
        'StreamNotFoundError'
      ])
  })

  it("the removal of a stream of Kafka's groups is refused", () => {
    const name = groupStreamName('', 'kafka-0')
    const { streamId } = hashOf(streamGenesis(NODE, name))
    const removed = signed(OPERATOR, { streamRemoved: { streamId, graceMs: 0 } })

    expect(apply(state, streamNamed(NODE, name), removed).map(err => err?.message)).to.deep.equal([
      undefined,
      "/groups/kafka-0 can't be removed, because it is an internal stream. It has the offsets of Kafka's groups. Use kafka-consumer-groups to reset or delete a group"
    ])
  })

  it('a revocation applies to all streams that match its pattern, including their own access lists', () => {
    apply(
      state,
      grant(OPERATOR, ALICE, 'create', '*'),
      streamNamed(ALICE, 'a', OPEN_TO_ALL),
      grant(OPERATOR, BOB, 'append,read', 'b.*'),
      grant(OPERATOR, BOB, 'append', 'b.c')
    )
    expect(may(state, STRANGER, 'append', 'a')).to.equal(true)

    expect(apply(state, revoke(OPERATOR, '*', '*'))).to.deep.equal([undefined])
    expect(may(state, STRANGER, 'append', 'a')).to.equal(false)
    expect(apply(state, revoke(OPERATOR, BOB, 'b.*', 'append'))).to.deep.equal([undefined])
    expect(['append', 'read'].map(right => may(state, BOB, right as GrantedRight, 'b.c'))).to.deep.equal([false, true])
    expect(apply(state, revoke(OPERATOR, BOB, 'b.c'))[0]).to.have.property('message').that.includes('Nothing to revoke')
    expect(may(state, BOB, 'read', 'b.c')).to.equal(true)
  })

  it('only operators grant operate, only to keys by name, and one operator always remains', () => {
    apply(state, grant(OPERATOR, ALICE, 'admin', '*'))

    expect(apply(state, grant(ALICE, BOB, 'operate', '*'))[0]).to.be.instanceOf(NotAllowedError)
    expect(apply(state, revoke(ALICE, OPERATOR, '*'))[0]).to.be.instanceOf(NotAllowedError)
    expect(
      apply(state, grant(OPERATOR, '*', 'operate', '*'), grant(OPERATOR, BOB, 'operate', 'a')).map(err => err?.name)
    ).to.deep.equal(Array(2).fill('InvalidArgumentError'))
    expect(apply(state, revoke(OPERATOR, OPERATOR, '*'))[0]).to.have.property('message').that.includes('last operator')

    apply(
      state,
      signed(OPERATOR, { keyGroup: { name: '@ops', peers: [BOB] } }),
      grant(OPERATOR, '@ops', 'operate', '*')
    )
    expect(apply(state, revoke(OPERATOR, OPERATOR, '*'))).to.deep.equal([undefined])
    expect(apply(state, signed(BOB, { keyGroup: { name: '@ops', peers: [] } }))[0]).to.have.property('message').that
      .includes('no operator')
    expect([may(state, OPERATOR, 'read', 'a'), may(state, BOB, 'read', 'a')]).to.deep.equal([false, true])
  })

  it('an invalid command is rejected with the reason', () => {
    const wrong: Array<[CatalogCommand, string]> = [
      [grant(OPERATOR, 'alice', 'read', 'a'), 'invalid subject alice'],
      [grant(OPERATOR, '@nobody', 'read', 'a'), 'invalid subject @nobody'],
      [grant(OPERATOR, ALICE, 'write', 'a'), 'Invalid permission write: expected one of create, append'],
      [grant(OPERATOR, ALICE, 'read', 'a*b'), '"a*b" is neither a stream\'s name'],
      [signed(OPERATOR, { granted: { subject: ALICE, rights: [], pattern: 'a' } }), 'No right'],
      [signed(OPERATOR, { granted: { subject: ALICE, rights: ['read'], pattern: 'a', until: 5 } }), 'has ended'],
      [signed(OPERATOR, { keyGroup: { name: 'team', peers: [] } }), 'Invalid key group'],
      [signed(OPERATOR, { keyGroup: { name: '@team', peers: ['alice'] } }), 'alice is not'],
      [signed(ALICE, { keyGroup: { name: '@team', peers: [] } }), 'Permission denied']
    ]

    for (const [command, message] of wrong) {
      expect(apply(state, command)[0]?.message).to.include(message)
    }
  })

  it('are limited in number, since every node stores them', () => {
    const { rules, groups } = partOf(state, access)
    for (let index = rules.size; index < RULES_MAX; index++) {
      rules.set(`filler ${index}`, { subject: STRANGER, right: 'read', pattern: `s${index}`, by: OPERATOR, height: 0 })
    }
    for (let index = 0; index < GROUPS_MAX; index++) {
      groups.set(`@g${index}`, [])
    }

    expect(apply(state, grant(OPERATOR, ALICE, 'read', 'a'))[0]).to.be.instanceOf(CatalogFullError)
    expect(apply(state, signed(OPERATOR, { keyGroup: { name: '@team', peers: [ALICE] } }))[0]).to.be.instanceOf(
      CatalogFullError
    )
  })

  it('a testnet grants all peers every permission except operate', () => {
    const open = foundCatalog(catalogGenesis({ operators: [OPERATOR], open: true }))

    expect((['create', 'append', 'read', 'admin', 'operate'] as const).map(right => may(open, STRANGER, right, 'a'))).to
      .deep.equal([true, true, true, true, false])
    expect(may(open, STRANGER, 'admin', 'a', { byName: true })).to.equal(false)
  })
})

function hex (state: CatalogState): string {
  return Buffer.from(encodeState(state)).toString('hex')
}

function parts (state: CatalogState): string[] {
  return [access.encode(partOf(state, access)), streams.encode(partOf(state, streams))].map(bytes =>
    Buffer.from(bytes).toString('hex')
  )
}
