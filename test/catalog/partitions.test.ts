import { expect } from 'chai'
import { findGrant } from '../../src/access/rules.js'
import {
  decodeGenesis,
  encodeGenesis,
  idToHash,
  partitionName,
  streamIdOf,
  whyNotPartitions
} from '../../src/chain/index.js'
import { access } from '../../src/cluster/state/access.js'
import { decodeState, encodeState, partOf } from '../../src/cluster/state/catalog-state.js'
import { kafkaDefaults } from '../../src/cluster/state/kafka-defaults.js'
import { partitionCount } from '../../src/cluster/state/partitions.js'
import { streams } from '../../src/cluster/state/streams.js'
import {
  ALICE,
  apply,
  BOB,
  closedCatalog,
  grant,
  NODE,
  OPERATOR,
  revoke,
  signed,
  START,
  streamGenesis,
  streamNamed
} from './commands.js'
import { RUN } from './recorded-run.js'
import type { CatalogCommand, StreamId } from '../../src/chain/index.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'

describe('partitions in the catalog', () => {
  let state: CatalogState

  beforeEach(() => {
    state = closedCatalog()
    apply(state, grant(OPERATOR, ALICE, 'create', '*'))
  })

  const idOf = (name: string): StreamId => partOf(state, streams).byName.get(name)!.stream
  const streamId = (name: string): Uint8Array => idToHash(idOf(name))
  const names = (): string[] => [...partOf(state, streams).byName.keys()].filter(name => name !== 'catalog').sort()
  const count = (): number => partitionCount(partOf(state, streams), partOf(state, streams).byName.get('a')!)
  const results = (...commands: CatalogCommand[]): string[] =>
    apply(state, ...commands).map(err => err?.message ?? 'ok')
  const named = (...geneses: Uint8Array[]): CatalogCommand => ({ change: { streamsNamed: { geneses } } })
  const remove = (name: string): CatalogCommand =>
    signed(ALICE, { streamRemoved: { streamId: streamId(name), graceMs: 0 } })
  const group = (...sources: string[]): CatalogCommand =>
    named(...sources.map(source => streamGenesis(NODE, `${source}/groups/g`)))

  /** Returns an entry with these partitions of the stream `a`, which is to have `partitions`. */
  function entry (partitions: number, indexes: readonly number[], creator = ALICE): CatalogCommand {
    const first = streamGenesis(creator, 'a', partitions > 1 ? { partitions } : {})
    const { descriptor, ...genesis } = decodeGenesis(first)
    const partitionOf = indexes[0] === 0 ? streamIdOf(first) : idOf('a')

    return named(...indexes.map(partition => {
      const settings = { ...descriptor.settings, name: partitionName('a', partition), partition }
      return partition === 0
        ? first
        : encodeGenesis({ ...genesis, partitionOf, descriptor: { ...descriptor, settings } })
    }))
  }

  /** Returns the command that allows this count for `a`, with the settings of its genesis. */
  function allow (partitions: number, author = ALICE): CatalogCommand {
    const { settings } = decodeGenesis(streamGenesis(ALICE, 'a', { partitions })).descriptor

    return signed(author, { partitionsAllowed: { streamId: idOf('a'), settings } })
  }

  it('are only added up to the count and with the settings that an admin has signed', () => {
    apply(state, entry(1, [0]))
    const { descriptor, ...genesis } = decodeGenesis(entry(2, [1]).change.streamsNamed!.geneses[0]!)
    const forged = (change: object): CatalogCommand =>
      named(
        encodeGenesis({ ...genesis, descriptor: { ...descriptor, settings: { ...descriptor.settings, ...change } } })
      )
    const refusal = (count: number): string =>
      `No admin of a has signed for ${count} partitions with these settings. Add them with: catenary stream alter a --partitions ${count}`

    expect(apply(state, allow(2, NODE))[0]).to.have.property('name', 'NotAllowedError')
    expect(results(entry(2, [1]), allow(3), allow(2))).to.deep.equal([refusal(2), 'ok', 'ok'])
    state = decodeState(encodeState(state))
    expect(results(forged({ replication: 1 }), entry(4, [1]), entry(2, [1]), entry(3, [2]), entry(4, [3])))
      .to.deep.equal([refusal(2), refusal(4), 'ok', 'ok', refusal(4)])
  })

  it('have the settings of partition 0, if they are created with it', () => {
    const [first, second] = entry(2, [0, 1]).change.streamsNamed!.geneses
    const { descriptor, ...genesis } = decodeGenesis(second!)
    const settings = { ...descriptor.settings, replication: 1 }
    const alone = encodeGenesis({ ...genesis, descriptor: { ...descriptor, settings } })
    const refusal = 'a/1 must be created with the settings of a'

    expect(results(named(first!, alone), named(first!), named(alone), named(second!)))
      .to.deep.equal([refusal, 'ok', refusal, 'ok'])
  })

  it("don't return if they were never named", () => {
    apply(state, entry(2, [0, 1]))
    const genesis = entry(4, [2]).change.streamsNamed!.geneses[0]!
    const [refusal] = apply(state, signed(OPERATOR, { streamReturned: { run: RUN, genesis } }))

    expect(refusal?.message).to.include('is not among the purged streams')
    expect(count()).to.equal(2)
  })

  it('count once all of them exist, also after a snapshot', () => {
    const counts = [[3, [0, 1]], [3, [2]], [6, [3, 4]], [6, [5]]].map(([partitions, indexes]) => {
      expect(results(entry(partitions as number, indexes as number[]))).to.deep.equal(['ok'])
      apply(state, allow(6))
      state = decodeState(encodeState(state))
      return count()
    })

    expect(counts).to.deep.equal([0, 3, 3, 6])
  })

  it('are named completely or not at all', () => {
    expect(results(entry(4, [0, 1, 3]), entry(4, [0, 1, 1]), named())).to.deep.equal([
      'a/3 is not the next partition of a',
      'a/1 is not the next partition of a',
      'The command names no stream'
    ])
    expect(names()).to.deep.equal([])
  })

  it('are added by only one of two concurrent entries, and not while others are unfinished', () => {
    apply(state, entry(1, [0]))
    apply(state, allow(6))

    expect(results(entry(2, [1]), entry(3, [1, 2]), entry(5, [2, 3]), entry(6, [4, 5]), entry(5, [4]))).to.deep.equal([
      'ok',
      'a/1 is not the next partition of a',
      'ok',
      'a is still getting 5 partitions. Finish that first, by requesting 5 again',
      'ok'
    ])
  })

  it("are only added by an admin, and not to a pipeline's target", () => {
    apply(state, entry(2, [0, 1]), grant(OPERATOR, BOB, 'create', '*'))
    expect(apply(state, entry(3, [2], BOB))[0]).to.have.property('name', 'NotAllowedError')

    apply(state, streamNamed(ALICE, 'a/1/pipelines/copy'))
    expect(results(entry(3, [2]))[0]).to.include('it is the target of the pipeline a/1/pipelines/copy')
    expect(count()).to.equal(2)
  })

  it("are refused for a share group's dead letters, without the advice to delete their pipeline", () => {
    apply(state, entry(2, [0, 1]), streamNamed(ALICE, 'a/pipelines/share.0123'))

    expect(results(entry(3, [2]))).to.deep.equal([
      "a can't get more partitions, because it has dead letters of a share group, which all go to partition 0. Use another topic for other records"
    ])
  })

  it('may be added by the creator of a stream without admins, as long as it may create the stream', () => {
    apply(state, entry(1, [0]))
    const admins = (...peers: string[]): CatalogCommand =>
      signed(OPERATOR, { streamListed: { streamId: streamId('a'), admins: { peers } } })
    const errors = apply(
      state,
      admins(BOB),
      entry(2, [1]),
      admins(),
      allow(3),
      entry(2, [1]),
      revoke(OPERATOR, ALICE, '*'),
      entry(3, [2])
    )

    expect(errors.map(err => err?.name)).to.deep.equal([
      undefined,
      'NotAllowedError',
      undefined,
      undefined,
      undefined,
      undefined,
      'NotAllowedError'
    ])
  })

  it('share no name with an ordinary stream', () => {
    apply(state, streamNamed(ALICE, 'a/0'), streamNamed(ALICE, 'a/2'))
    expect(results(entry(1, [0]))[0]).to.include('The stream a/0 is in the way')
    apply(state, remove('a/0'))
    expect(results(entry(3, [0, 1]))[0]).to.include('The stream a/2 is in the way')
    apply(state, entry(2, [0, 1]))
    expect(results(entry(3, [2]))[0]).to.include('The stream a/2 is in the way')

    const byHand = ['a/0', 'a/1', 'a/1023', 'a/1024', 'a/01'].map(name => streamNamed(ALICE, name, {}, '22'.repeat(16)))
    expect(apply(state, ...byHand).map(err => err?.name)).to.deep.equal(
      ['InvalidArgumentError', 'StreamExistsError', 'InvalidArgumentError', undefined, undefined]
    )
  })

  it('need a name with space for all of them and their groups', () => {
    const isValid = ([name, count]: readonly [string, number]): boolean => whyNotPartitions(name, count) == null

    expect(([['a', 1024], ['a'.repeat(241), 2], ['a'.repeat(255), 1]] as const).map(isValid)).not.to.include(false)
    expect(([['a', 0], ['a', 1025], ['a'.repeat(242), 2], ['a/groups', 2], ['a/pipelines/b', 2]] as const).map(isValid))
      .not.to.include(true)
  })

  it('have the lists and grants of their stream, and none of their own', () => {
    apply(state, entry(2, [0, 1]), grant(OPERATOR, BOB, 'append', 'a/*'), grant(ALICE, BOB, 'read', 'a'))
    const may = (peer: string, right: 'read' | 'append' | 'admin'): boolean =>
      findGrant(partOf(state, access), peer, right, { pattern: 'a/1', stream: idOf('a/1') }, { at: START }) != null
    expect([may(BOB, 'read'), may(BOB, 'append'), may(ALICE, 'admin')]).to.deep.equal([true, false, true])

    const list = (name: string): CatalogCommand =>
      signed(ALICE, { streamListed: { streamId: streamId(name), writers: { peers: [BOB] } } })
    expect(results(list('a/1'), grant(ALICE, BOB, 'append', 'a/1'), list('a'))).to.deep.equal([
      "a/1 belongs to one of several partitions, and it isn't possible to change the lists of only one. Name a instead",
      'a/1 is a partition, and has the permissions of a: grant them for a',
      'ok'
    ])
    expect(may(BOB, 'append')).to.equal(true)
  })

  it("let the grant and the quota for a pipeline cover all its pairs, but no other stream's", () => {
    const pipeline = { subject: BOB, rights: ['create', 'append'], quota: { streams: 3 } }
    apply(state, entry(2, [0, 1]), named(streamGenesis(ALICE, 'b/1')), grant(OPERATOR, BOB, 'append', 'a'))
    apply(
      state,
      grant(OPERATOR, BOB, 'append', 'b/1'),
      ...['a/pipelines/p', 'b/pipelines/p'].map(pattern => signed(OPERATOR, { granted: { ...pipeline, pattern } }))
    )
    const created = (name: string): string => apply(state, named(streamGenesis(BOB, name)))[0]?.name ?? 'ok'

    expect(['a/1/pipelines/q', 'b/1/pipelines/p'].map(created)).to.deep.equal(['NotAllowedError', 'NotAllowedError'])
    expect(['a/1/pipelines/p', 'a/1/pipelines/p@1', 'a/pipelines/p@1', 'a/pipelines/p'].map(created)).to.deep.equal([
      'ok',
      'ok',
      'ok',
      'QuotaError'
    ])
  })

  it('are removed, restored and purged only together, with their groups and pipelines', () => {
    apply(state, streamNamed(ALICE, 'a/2'), streamNamed(NODE, 'a/2/groups/g'), entry(2, [0, 1]), group('a', 'a/1'))
    apply(state, streamNamed(ALICE, 'a/1/pipelines/copy'))
    const [all, first, second] = [names(), streamId('a'), streamId('a/1')]
    const others = ['a/2', 'a/2/groups/g']
    expect(all).to.have.length(7)

    expect(results(remove('a/1'), remove('a'))).to.deep.equal([
      "a/1 belongs to one of several partitions, and it isn't possible to remove only one. Name a instead",
      'ok'
    ])
    expect(names()).to.deep.equal(others)
    const restore = (streamId: Uint8Array): CatalogCommand => signed(ALICE, { streamRestored: { streamId } })
    expect(apply(state, restore(second), restore(first)).map(err => err?.name))
      .to.deep.equal(['InvalidArgumentError', undefined])
    expect(names()).to.deep.equal(all)

    apply(state, remove('a'), signed(NODE, { streamPurged: { streamId: first } }))
    expect([...partOf(state, streams).byId.values()].map(({ name }) => name)).to.deep.equal(['catalog', ...others])
  })

  it('are not restored while another stream has the name of one', () => {
    apply(state, entry(2, [0, 1]))
    const first = streamId('a')
    apply(state, remove('a'), streamNamed(ALICE, 'a/1'))

    expect(results(signed(ALICE, { streamRestored: { streamId: first } }))[0]).to.include(
      'The stream a/1 is in the way'
    )
  })

  it('lose a group together', () => {
    apply(state, entry(2, [0, 1]), streamNamed(ALICE, 'b'))
    expect(results(group('a', 'b'), group('a', 'a/1')).map(result => result === 'ok')).to.deep.equal([false, true])

    expect(results(remove('a/1/groups/g'))[0]).to.include('Name a/groups/g instead')
    apply(state, remove('a/groups/g'))
    expect(names()).to.deep.equal(['a', 'a/1', 'b'])
  })

  it("count against the quota for their stream's name, all of them with the first entry", () => {
    const quota = { streams: 4 }
    state = closedCatalog()
    apply(state, signed(OPERATOR, { granted: { subject: ALICE, rights: ['create'], pattern: 'a', quota } }))

    expect(results(entry(5, [0]))[0]).to.match(/at most 4 .*\. 5 partitions need 5, and 4 are left$/)
    apply(state, entry(3, [0, 1, 2]), grant(OPERATOR, BOB, 'admin', 'a'))
    expect(results(entry(5, [3, 4], BOB))[0]).to.match(/2 partitions need 2, and 1 are left$/)
    expect(results(allow(4, BOB), entry(4, [3], BOB))).to.deep.equal(['ok', 'ok'])
  })

  it("have a default number for Kafka's topics, which only an operator changes", () => {
    const set = (author: string, kafkaDefaultsSet: object): CatalogCommand => signed(author, { kafkaDefaultsSet })
    const errors = apply(
      state,
      set(OPERATOR, { partitions: 6 }),
      set(OPERATOR, { autoCreateTopics: false }),
      set(OPERATOR, { partitions: 0 }),
      set(ALICE, { partitions: 2 })
    )

    expect(errors.map(err => err?.name)).to.deep.equal([
      undefined,
      undefined,
      'InvalidArgumentError',
      'NotAllowedError'
    ])
    expect(partOf(decodeState(encodeState(state)), kafkaDefaults)).to.deep.equal({
      partitions: 6,
      autoCreateTopics: false
    })
  })
})
