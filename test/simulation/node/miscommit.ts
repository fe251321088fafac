/** Mistakes in transactions. Each leaves out one rule, and has a race in which that must be noticed. */
import { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import { isCoordinatorProducer, kindOf } from '../../../src/chain/index.js'
import { Coordinators } from '../../../src/cluster/coordinators.js'
import { Coordinator } from '../../../src/features/kafka/groups/coordinator.js'
import { SEPARATOR } from '../../../src/features/kafka/groups/offset-codec.js'
import { PendingOffsets } from '../../../src/features/kafka/groups/pending-offsets.js'
import { ConnectionRule } from '../../../src/features/kafka/transactions/connection-rule.js'
import { Staging } from '../../../src/features/kafka/transactions/staging.js'
import { ReservedBlocks } from '../../../src/features/transactions/node/reserved-blocks.js'
import { TargetWriter } from '../../../src/features/transactions/node/target-writer.js'
import { TransactionCoordinator } from '../../../src/features/transactions/node/transaction-coordinator.js'
import { NodeTransactionService } from '../../../src/features/transactions/node/transaction-service.js'
import { ProducersTable } from '../../../src/chain/log/producers-table.js'
import { idOfKey, kafkaKey, TransactionState } from '../../../src/features/transactions/rules/transaction-state.js'
import { Partition } from '../../../src/client/partition.js'
import type { Inquiry } from '../../../src/features/transactions/protocol/transaction.pb.js'
import type { Unfinished } from '../../../src/features/transactions/rules/unfinished.js'
import type { World } from './world.js'

type Undo = () => void
type Method<T, Name extends keyof T> = Extract<T[Name], (...given: never[]) => unknown>

/** Replaces a method. @param instead - gets the object, the bound original, and the arguments */
function replace<T extends object, Name extends keyof T> (
  { prototype }: { readonly prototype: T },
  name: Name,
  instead: (self: T, original: Method<T, Name>, ...given: Parameters<Method<T, Name>>) => ReturnType<Method<T, Name>>
): Undo {
  const original = prototype[name] as Method<T, Name>
  prototype[name] = function (this: T, ...given: Parameters<Method<T, Name>>) {
    return instead(this, original.bind(this) as Method<T, Name>, ...given)
  } as T[Name]

  return () => {
    prototype[name] = original
  }
}

/** Leaves out the rule for connections, either at the coordinators of groups or at those of transactions. */
function acceptOldConnections (atGroups: boolean): Undo {
  return replace(ConnectionRule, 'check', (_, check, id, ...rest) => {
    if (id.includes(SEPARATOR) !== atGroups) {
      check(id, ...rest)
    }
  })
}

const MISTAKES = {
  'hasty-answer': [
    'a request to a coordinator that is cut off',
    () =>
      replace(TransactionCoordinator, 'answer', async (coordinator, _, work) => {
        const result = await work(coordinator.state)
        void coordinator.save()
        return result
      })
  ],
  'unconfirmed-answer': [
    'a commit at a replaced coordinator, which takes it for a repeat',
    () => replace(Coordinators, 'confirm', async () => {})
  ],
  'unfenced-coordinator': ['a write of a replaced coordinator', () =>
    replace(
      Partition,
      'append',
      async ({ name }, append, data, options) => await append(data, kindOf(name).name === 'coordinator' ? {} : options)
    )],
  'unfenced-producer': [
    'a commit of a producer that was replaced',
    () => replace(TransactionState, 'checkProducer', (state, _, { id }) => state.get(kafkaKey(id))!)
  ],
  'silent-timeout': [
    'a timeout that the producer has not noticed',
    () =>
      replace(TransactionState, 'abort', (state, _, key, now) => {
        const { phase, producer } = state.get(key)!
        return phase === 'open' && state.end({ id: idOfKey(key), producer: producer! }, 'abort', now) == null
      })
  ],
  'restaged-batch': [
    'a batch that is sent twice',
    () =>
      replace(TransactionState, 'stage', (_, stage, request, sequence, frame, now) => {
        const result = stage(request, sequence, frame, now)
        return result.isRepeat ? stage(request, sequence + frame.count, frame, now) : result
      })
  ],
  'trusted-repeat': [
    'a sequence that is used again for another record',
    () => replace(TransactionState, 'stage', (_, stage, ...given) => ({ ...stage(...given), isRepeat: false }))
  ],
  'unadded-partition': [
    'a batch that arrives after its abort',
    () =>
      replace(TransactionState, 'stage', (state, stage, request, sequence, frame, now) => {
        state.add(request, [frame.target], undefined, now)
        return stage(request, sequence, frame, now)
      })
  ],
  'any-outcome': ['an abort after a commit without an answer', () =>
    replace(
      TransactionState,
      'end',
      (state, end, request, ...rest) =>
        state.checkProducer(request).phase === 'open' ? end(request, ...rest) : undefined
    )],
  'old-connection': ['a commit that is delayed on an older connection', () => acceptOldConnections(false)],
  'old-connection-after-load': ['a commit that is delayed until its node has become the coordinator', () =>
    replace(
      NodeTransactionService,
      'coordinator',
      async (_, find, ...given) => Object.assign(await find(...given), { loadedMs: -Infinity })
    )],
  'old-connection-at-group': ['offsets that are delayed on an older connection', () => acceptOldConnections(true)],
  'hasty-writing': [
    'a decision that only its coordinator knows',
    () =>
      replace(TransactionCoordinator, 'complete', (coordinator, complete, transaction) => {
        void coordinator.save()
        coordinator.save = async () => {}
        complete(transaction)
        Reflect.deleteProperty(coordinator, 'save')
      })
  ],
  'new-sequences': ['a coordinator that dies between two targets', () => {
    const writers: TargetWriter[] = []
    return replace(TargetWriter, 'write', async (writer, write, part) => {
      const turn = writers.includes(writer) ? writers.indexOf(writer) : writers.push(writer) - 1
      return await write({ ...part, firstSequence: part.firstSequence + 1_000 * turn })
    })
  }],
  'reversed-decisions': ['a coordinator that dies with two decided transactions', () => {
    const decided: Unfinished[] = []
    return replace(TransactionCoordinator, 'complete', (_, complete, transaction) => {
      decided.push(transaction)
      queueMicrotask(() => {
        complete(decided.pop()!)
      })
    })
  }],
  'forgotten-coordinator': [
    'many other producers between two coordinators',
    () =>
      replace(
        ProducersTable,
        'get',
        (table, get, id) =>
          isCoordinatorProducer(id) && table.size > 100 && table.entries()[0]!.id === id ? undefined : get(id)
      )
  ],
  'hasty-init': [
    'a successor that starts while a commit is being written',
    () =>
      replace(TransactionState, 'init', (state, init, request, now) => {
        const stored = state.get(kafkaKey(request.id))
        return stored?.phase === 'decided' ? stored.producer! : init(request, now)
      })
  ],
  'hasty-offsets': [
    'a fetch of offsets while their records are being written',
    () =>
      replace(TargetWriter, 'write', async (_, write, part) => {
        write(part).catch(() => {})
        return { end: undefined }
      })
  ],
  'unchecked-member': [
    'offsets of a member that has lost its partition',
    () =>
      replace(Coordinator, 'commitInTransaction', async (_, commit, group, sender, offsets) => {
        await commit(group, { ...sender, generation: -1, member: '' }, offsets)
      })
  ],
  'hasty-rebalance': [
    'a rebalance while a commit is being written',
    () => replace(PendingOffsets, 'settled', async () => {})
  ],
  'hasty-assignment': ['the same with the consumer protocol', () => replace(PendingOffsets, 'delays', () => false)],
  // a group that never learns of an abort is one that doesn't ask
  'unasked-offsets': ['an abort with offsets', () => {
    let first: Inquiry | undefined
    return replace(
      NodeTransactionService,
      'inquireTransaction',
      async (_, inquire, ...given) => first ??= await inquire(...given)
    )
  }],
  'stale-end': ['a request for the end at a replaced master', () =>
    replace(
      SegmentOwner,
      'confirm',
      async ({ descriptor, commitEnd }, confirm, timeoutMs) =>
        descriptor.settings.content === 'records' ? commitEnd : await confirm(timeoutMs)
    )],
  'uncommitted-end': [
    'a batch at a master whose last blocks get lost',
    world =>
      replace(Staging, 'stage', async (_, stage, batch, session) => {
        const owners = world.lives.flatMap(({ core }) => [...core?.owners ?? []])
        const ends = owners.flatMap(({ stream, store }) => stream === batch.target ? store.end : [])
        return await stage({ ...batch, end: Math.max(...ends) }, session)
      })
  ],
  'hasty-lock': [
    'a lock of a target of an open transaction',
    () =>
      replace(NodeTransactionService, 'closingFor', async (_, __, ___, lock) => {
        await lock()
      })
  ],
  'unnumbered-call': ['a native commit that is repeated', () =>
    replace(TransactionState, 'get', (_, get, key) => {
      const stored = get(key)
      return stored && { ...stored, call: 0 }
    })],
  'unreserved-block': [
    'two commits for one block of a group',
    () => replace(ReservedBlocks, 'conflictOf', () => undefined)
  ],
  'unchecked-block': [
    'two commits for one block of a group',
    () => replace(TransactionCoordinator, 'checkUnhandled', async () => {})
  ]
} as const satisfies Record<string, readonly [string, (world: Pick<World, 'lives'>) => Undo]>

export type TransactionMistake = keyof typeof MISTAKES

export const TRANSACTION_MISTAKES = Object.keys(MISTAKES) as TransactionMistake[]

export function isTransactionMistake (mistake: string): mistake is TransactionMistake {
  return mistake in MISTAKES
}

export function raceAgainst (mistake: TransactionMistake): typeof MISTAKES[TransactionMistake][0] {
  return MISTAKES[mistake][0]
}

/** Makes a mistake, until the returned function is called. */
export function miscommit (mistake: TransactionMistake, world: Pick<World, 'lives'>): Undo {
  return MISTAKES[mistake][1](world)
}
