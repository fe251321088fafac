import { expect } from 'chai'
import { TRANSACTION_GROUPS_MAX, TRANSACTION_TARGETS_MAX } from '../../../src/chain/pb/options.pb.js'
import { COORDINATOR_IDS } from '../../../src/features/transactions/rules/limits.js'
import { StoredId } from '../../../src/features/transactions/rules/pb/transaction-state.pb.js'
import { Refusal } from '../../../src/features/transactions/rules/refusal.js'
import { kafkaKey, nativeKey, TransactionState } from '../../../src/features/transactions/rules/transaction-state.js'
import { isBatchKey } from '../../../src/features/transactions/rules/unfinished.js'
import { hashToId, sha256 } from '../../../src/chain/index.js'
import type { KeyChange, Now, ProducerRequest } from '../../../src/features/transactions/rules/transaction-state.js'

const HOUR_MS = 3_600_000
const MIB = 1024 * 1024
const streamOf = (name: string): string => hashToId(sha256(Buffer.from(name)))
const [A, B] = [streamOf('a'), streamOf('b')]
const KEY = kafkaKey('id')

describe('the state of a coordinator of transactions', () => {
  let now: Now
  let state: TransactionState
  let written: KeyChange[]
  let producers: number

  /** Returns the state that a coordinator has after reading these changes. */
  function load (changes: readonly KeyChange[]): TransactionState {
    const stored = [...new Map(changes)].flatMap(([key, value]) => value == null ? [] : [[key, value] as const])

    return new TransactionState({
      entries: stored.filter(([key]) => !isBatchKey(key)),
      batches: stored.filter(([key]) => isBatchKey(key)).map(([key, { length }]) => [key, length]),
      producer: 'ab'.repeat(16),
      newProducerId: () => ++producers,
      now
    })
  }
  const failOver = (): void => {
    written = [...written, ...state.takeChanges()]
    state = load(written)
  }
  const pass = (ms: number): void => {
    now = { ms: now.ms + ms, wallMs: now.wallMs + ms }
  }
  const init = (id = 'id', before?: ProducerRequest, peer = 'peer'): ProducerRequest => ({
    id,
    producer: state.init({ id, peer, timeoutMs: 1_000, producer: before?.producer }, now)
  })
  const open = (id?: string, peer?: string): ProducerRequest => {
    const request = init(id, undefined, peer)
    state.add(request, [A, B], undefined, now)
    return request
  }
  /** @param length - only the size of a frame matters here */
  const frame = (target: string, count: number, length = 100) => ({ target, count, bytes: { length } as Uint8Array })
  const refusalOf = (call: () => unknown): string | undefined => {
    try {
      call()
      return undefined
    } catch (err) {
      return err instanceof Refusal ? err.reason : String(err)
    }
  }

  beforeEach(() => {
    ;[now, written, producers] = [{ ms: 0, wallMs: 1_000 }, [], 0]
    state = load([])
  })

  it('starts an id at epoch 0, answers a repeated InitProducerId alike, and fences older epochs', () => {
    const first = init()
    const second = init('id', first)
    failOver()

    expect([first.producer, second.producer, init('id', first).producer])
      .to.deep.equal([{ id: 1, epoch: 0 }, { id: 1, epoch: 1 }, { id: 1, epoch: 1 }])
    expect(refusalOf(() => state.add(first, [A], undefined, now))).to.equal('fenced')
    init()
    expect([refusalOf(() => init('id', first)), refusalOf(() => init('id', second))]).to.deep.equal([
      'fenced',
      'fenced'
    ])
    expect(refusalOf(() => state.add({ ...first, id: 'other' }, [A], undefined, now))).to.equal('unknownProducer')
  })

  it('gives an id a new producer when its epochs are used up', () => {
    init()
    written = [[KEY, StoredId.encode({ ...state.get(KEY)!, producer: { id: 1, epoch: 32_766 } })]]
    state = load(written)

    expect(init().producer).to.deep.equal({ id: 2, epoch: 0 })
  })

  it('continues sequences across transactions and failovers, and around their limit', () => {
    const request = open()
    state.stage(request, 0, frame(A, 2 ** 31 - 1), now)
    state.end(request, 'abort', now)
    state.add(request, [A], undefined, now)
    state.stage(request, 2 ** 31 - 1, frame(A, 3), now)
    failOver()

    expect([state.stage(request, 0, frame(A, 2), now), state.stage(request, 2, frame(A, 1), now)])
      .to.deep.equal([{ before: 1, isRepeat: true }, { before: 3, isRepeat: false }])
    // a gap, a sequence of the last transaction, a batch that is only partly new, and a stream that wasn't added
    expect(
      [[4, A, 1], [2 ** 31 - 2, A, 1], [2, A, 2], [0, B, 1]].map(([sequence, target, count]) =>
        refusalOf(() => state.stage(request, sequence as number, frame(target as string, count as number), now))
      )
    ).to.deep.equal(['outOfOrder', 'outOfOrder', 'outOfOrder', 'invalidState'])
  })

  it('accepts any first sequence for a partition whose batches were all refused, but only once', () => {
    const request = open()
    state.stage(request, 0, frame(A, 2), now)
    state.end(request, 'abort', now)
    failOver()
    state.add(request, [A, B], undefined, now)

    expect(refusalOf(() => state.stage(request, 3, frame(A, 1), now))).to.equal('outOfOrder')
    expect(state.stage(request, 3, frame(B, 2), now)).to.deep.equal({ before: 0, isRepeat: false })
    failOver()
    expect([2, 6, 3, 5].map(sequence => refusalOf(() => state.stage(request, sequence, frame(B, 2), now))))
      .to.deep.equal(['outOfOrder', 'outOfOrder', undefined, undefined])
  })

  it('continues the sequences of a removed stream in a new one', () => {
    const request = init()
    state.add(request, [A], undefined, now)
    state.stage(request, 0, frame(A, 4), now)
    state.end(request, 'abort', now)
    state.add(request, [B], undefined, now)
    const stage = (sequence: number, isRemoved: boolean): string | undefined =>
      refusalOf(() => state.stage(request, sequence, frame(B, 1), now, () => isRemoved))

    expect([stage(4, false), stage(5, true), stage(4, true), stage(5, false)])
      .to.deep.equal(['outOfOrder', 'outOfOrder', undefined, undefined])
  })

  it('lets a producer abort a transaction whose first partition was refused', () => {
    const request = init()
    state.close(A, now)

    expect(refusalOf(() => state.add(request, [A], undefined, now))).to.equal('closed')
    expect((['commit', 'abort'] as const).map(outcome => refusalOf(() => state.end(request, outcome, now))))
      .to.deep.equal(['invalidState', undefined])
  })

  it('reserves sequences in the order of the decisions, and keeps a decided id busy until it is finished', () => {
    const [one, other] = [open(), open('other')]
    state.stage(one, 0, frame(A, 5), now)
    state.stage(other, 0, frame(A, 7), now)
    state.end(other, 'commit', now)
    failOver()
    state.end(one, 'commit', now)

    expect(state.get(KEY)!.firstSequence - state.get(kafkaKey('other'))!.firstSequence).to.equal(7)
    expect([() => init(), () => state.add(one, [A], undefined, now), () => state.end(one, 'abort', now)].map(refusalOf))
      .to.deep.equal(['concurrent', 'concurrent', 'invalidState'])
    expect([state.abort(KEY, now), state.end(one, 'commit', now)]).to.deep.equal([false, undefined])
    state.finish(KEY, now)
    expect([state.end(one, 'commit', now), init().producer.epoch]).to.deep.equal([undefined, 1])
  })

  it('has all frames of a native transaction or none, wherever its changes are cut off', () => {
    const key = nativeKey('peer', 'name')
    state.commit({ key, peer: 'peer', call: 1, frames: [frame(A, 2), frame(B, 3), frame(A, 4)] }, now)
    state.finish(key, now)
    const changes = state.takeChanges()

    const counts = changes.map((_, index) => {
      const prefix = changes.slice(0, index + 1)
      const loaded = load(prefix)
      const batches = [...new Map([...prefix, ...loaded.takeChanges()])].filter(([key, value]) =>
        isBatchKey(key) && value
      )
      expect(loaded.self.counter).to.equal(11)
      return `${loaded.unfinished.get(key)?.count ?? 0} in ${batches.length}`
    })
    expect(counts).to.deep.equal([...Array<string>(4).fill('0 in 0'), '9 in 3', ...Array<string>(4).fill('0 in 0')])
  })

  it("aborts a transaction by the coordinator's own time, which starts again at a load", () => {
    const request = open()
    pass(900)
    failOver()
    pass(900)
    now = { ...now, wallMs: now.wallMs + 30 * 24 * HOUR_MS }
    expect(state.expire(now, () => false)).to.deep.equal([])

    pass(100)
    expect(state.expire(now, () => false)).to.deep.equal(['id'])
    expect(refusalOf(() => state.end(request, 'commit', now))).to.equal('fenced')
  })

  it('counts a quarter of a time of overload, unless the timeout is short', () => {
    open('short')
    state.add(
      { id: 'long', producer: state.init({ id: 'long', peer: 'peer', timeoutMs: 10_000 }, now) },
      [A],
      undefined,
      now
    )
    const expired = [1_000, 38_000, 1_000].map(ms => {
      pass(ms)
      state.excuse(ms)
      return state.expire(now, () => false)
    })

    expect(expired).to.deep.equal([['short'], [], ['long']])
  })

  it('closes a target permanently: open transactions are aborted, and decided ones returned', () => {
    const [aborted, decided, unrelated] = [open(), open('decided'), init('unrelated')]
    state.add(unrelated, [B], undefined, now)
    state.end(decided, 'commit', now)
    expect(state.close(A, now).map(({ key }) => key)).to.deep.equal([kafkaKey('decided')])
    failOver()

    expect([
      () => state.end(aborted, 'commit', now),
      () => state.add(unrelated, [A], undefined, now),
      () => state.commit({ key: nativeKey('peer', 'name'), peer: 'peer', call: 1, frames: [frame(A, 1)] }, now),
      () => state.end(unrelated, 'commit', now)
    ].map(refusalOf)).to.deep.equal(['fenced', 'closed', 'closed', undefined])
    state.expire(now, stream => stream === A)
    expect(state.isClosed(A)).to.equal(false)
  })

  it('keeps the highest fence of a stream, and returns the decided transactions without aborting the open ones', () => {
    const [unfinished, decided] = [open(), open('decided')]
    state.end(decided, 'commit', now)
    expect(state.fence(B, 3, target => target === A).map(({ key }) => key)).to.deep.equal([kafkaKey('decided')])
    expect(state.fence(B, 2, () => false)).to.deep.equal([])
    failOver()

    expect([state.fenceOf(A), state.fenceOf(B)]).to.deep.equal([0, 3])
    expect(refusalOf(() => state.end(unfinished, 'commit', now))).to.equal(undefined)
    state.expire(now, stream => stream === B)
    failOver()
    expect(state.fenceOf(B)).to.equal(0)
  })

  it('limits the bytes of a transaction and of a peer, and the streams of an epoch', () => {
    const fill = (request: ProducerRequest): readonly [number, string] => {
      for (let count = 0;; count++) {
        const refusal = refusalOf(() => state.stage(request, count, frame(A, 1, MIB), now))
        if (refusal != null) {
          return [count, refusal]
        }
      }
    }
    const [first, second, third, other] = [open(), open('second'), open('third'), open('other', 'other peer')]

    expect([first, second, third, other].map(fill))
      .to.deep.equal([[1024, 'overLimit'], [1024, 'overLimit'], [0, 'busy'], [1024, 'overLimit']])
    state.end(first, 'abort', now)
    expect(fill(third)).to.deep.equal([512, 'busy'])
    const many = Array.from({ length: TRANSACTION_TARGETS_MAX }, (_, index) => streamOf(`${index}`))
    expect(refusalOf(() => state.add(first, many, undefined, now))).to.equal('overLimit')
  })

  it('limits the groups of a transaction', () => {
    const request = open()
    const refusals = Array.from(
      { length: TRANSACTION_GROUPS_MAX + 1 },
      (_, index) => refusalOf(() => state.add(request, [], { name: `${index}`, streamName: 'groups' }, now))
    )

    expect(refusals).to.deep.equal([...Array<undefined>(TRANSACTION_GROUPS_MAX).fill(undefined), 'overLimit'])
  })

  it('deletes no id because the wall clock is set ahead, also not after a failover', () => {
    const key = nativeKey('peer', 'name')
    init()
    state.commit({ key, peer: 'peer', call: 1, frames: [frame(A, 1)] }, now)
    state.finish(key, now)
    now = { ...now, wallMs: now.wallMs + 30 * 24 * HOUR_MS }
    state.expire(now, () => false)
    failOver()
    pass(60_000)
    state.expire(now, () => false)

    expect([state.get(key)?.call, state.get(KEY)?.producer]).to.deep.equal([1, { id: 1, epoch: 0 }])
  })

  it('knows since when it has forgotten no native transaction', () => {
    const [key, other] = [nativeKey('peer', 'name'), nativeKey('peer', 'other')]
    const before = state.next()
    state.commit({ key, peer: 'peer', call: 1, frames: [frame(A, 1)] }, now)
    state.finish(key, now)
    const after = state.next()
    const marks = [undefined, before, after, { ...after, writer: 'cd'.repeat(16) }]
    expect(marks.map(since => state.mayHaveForgotten(other, since))).to.deep.equal([false, false, false, true])

    pass(HOUR_MS + 1)
    state.expire(now, () => false)
    failOver()
    expect(marks.map(since => state.mayHaveForgotten(key, since))).to.deep.equal([true, true, false, true])
  })

  it('stages a small transaction while twenty peers take all the bytes that they can', () => {
    for (let id = 0; id < 40; id++) {
      const request = open(`id ${id}`, `peer ${id >> 1}`)
      for (let count = 0; refusalOf(() => state.stage(request, count, frame(A, 1, MIB), now)) == null;) {
        count++
      }
    }

    expect(refusalOf(() => state.stage(open('small', 'other peer'), 0, frame(A, 1, MIB), now))).to.equal(undefined)
  })

  it("counts the ids of all keys that use one quota for its owner's share, also after a failover", () => {
    const initAs = (peer: string, payer: string): string | undefined =>
      refusalOf(() => state.init({ id: peer, peer, payer, timeoutMs: 1_000 }, now))
    for (let count = 0; count < COORDINATOR_IDS.shared / 2; count++) {
      initAs(`holder ${count}`, 'issuer')
    }
    failOver()

    expect([initAs('last holder', 'issuer'), initAs('other', 'other')]).to.deep.equal(['busy', undefined])
  })

  it('deletes idle ids after seven days, or after an hour if there are too many', () => {
    init('old')
    pass(7 * 24 * HOUR_MS)
    for (let count = 1; count < COORDINATOR_IDS.shared / 2; count++) {
      init(`${count}`)
    }
    expect(state.get(kafkaKey('old'))).not.to.equal(undefined)
    pass(1)
    state.expire(now, () => false)
    expect([state.get(kafkaKey('old')), refusalOf(() => init('last')), refusalOf(() => init('more'))])
      .to.deep.equal([undefined, undefined, 'busy'])

    pass(HOUR_MS)
    init('more')
    expect([state.get(kafkaKey('1')), state.kafkaIds.size]).to.deep.equal([undefined, COORDINATOR_IDS.shared / 2])
  })
})
