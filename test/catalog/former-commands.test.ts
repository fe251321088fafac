import { expect } from 'chai'
import { concat, encodeCertificate, firstSegment, readCommand, streamIdOf } from '../../src/chain/index.js'
import { sealByRecovery } from '../../src/chain/log/seal-by-recovery.js'
import { CatalogCommand as PbBlock, CatalogSnapshot, Command, ErasuresPart } from '../../src/chain/pb/catalog.pb.js'
import { encodeRuns } from '../../src/chain/run-codec.js'
import { commandOf } from '../../src/cluster/catalog-store.js'
import { access } from '../../src/cluster/state/access.js'
import { encodeState, foundCatalog, partOf } from '../../src/cluster/state/catalog-state.js'
import { copiers } from '../../src/cluster/state/copiers.js'
import { recoveries } from '../../src/cluster/state/recoveries.js'
import { restores } from '../../src/cluster/state/restores.js'
import { recordOf, streams } from '../../src/cluster/state/streams.js'
import { differencesOf } from '../../src/former/backup/check-former-replay.js'
import { FormerCommand } from '../../src/former/chain/former.pb.js'
import { keyOf } from '../chain/signed-stream.js'
import {
  ALICE,
  apply,
  BOB,
  catalogGenesis,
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
import type { CatalogCommand, DescribedSegment } from '../../src/chain/index.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'

const anySignature = async (): Promise<boolean> => true
const genesis = streamGenesis(OPERATOR, 'a')
const { id, streamId } = hashOf(genesis)
const catalogAt = (level: number): CatalogState =>
  foundCatalog(catalogGenesis({ operators: [OPERATOR], open: false, level }))
let nonces = 0

/** Returns the data of a block with an operator's command. @param more - further bytes of the command */
function blockOf (state: CatalogState, operation: Partial<FormerCommand>, more: readonly number[] = []): Uint8Array {
  const nonce = (nonces++).toString(16).padStart(32, 'f')
  const known = FormerCommand.encode({ cluster: state.cluster, nonce, issuedAt: START, ...operation })
  const command = concat([known, Uint8Array.from(more)])

  return PbBlock.encode({ signed: { command, author: OPERATOR, signature: new Uint8Array(64) } })
}

async function applyFormer (state: CatalogState, operation: Partial<FormerCommand>): Promise<unknown> {
  return apply(state, await commandOf(blockOf(state, operation), state, anySignature) as CatalogCommand)[0]
}

describe('a command of 0.4.0', () => {
  let state: CatalogState

  beforeEach(() => {
    state = catalogAt(3)
  })

  it('brings a purged stream back with its lists and grants, and without a wait for a run', async () => {
    apply(state, streamNamed(OPERATOR, 'a'))
    const record = recordOf(partOf(state, streams).byId.get(id)!)
    apply(
      state,
      signed(OPERATOR, { streamRemoved: { streamId, graceMs: 0 } }),
      signed(NODE, { streamPurged: { streamId } })
    )
    const grants = [{ subject: BOB, rights: ['read'], pattern: '' }]
    const former = { record, writers: [ALICE], readers: [], admins: [BOB], grants }

    expect(await applyFormer(state, { streamReturned: { genesis, former } })).to.equal(undefined)
    expect(partOf(state, access).lists.get(id)).to.deep.include({ name: 'a', writers: [ALICE], admins: [BOB] })
    expect([...partOf(state, access).rules.values()].at(-1))
      .to.deep.include({ subject: BOB, right: 'read', pattern: 'a', byList: id })
    expect(partOf(state, restores).size).to.equal(0)
  })

  it('adds a stream that the catalog has never named', async () => {
    expect(await applyFormer(state, { streamReturned: { genesis } })).to.equal(undefined)
    expect(partOf(state, streams).byName.get('a')?.stream).to.equal(id)
  })

  it("replaces the listed recoveries by those of the stream's chain", async () => {
    apply(state, streamNamed(OPERATOR, 'a'))
    const recover = async (segment: DescribedSegment, afterSeconds: number) => {
      const { shards, capacity } = segment.descriptor
      const successor = { shards, master: 0, capacity }
      const signing = { now: START + afterSeconds * SECOND, signer: keyOf(4), isNewKey: true }
      const made = await sealByRecovery({ segment, createdAt: START, producers: [], frames: [], successor, ...signing })
      return { ...made, sealFrame: made.seal.frameBytes, certificate: encodeCertificate(made.seal.certificate) }
    }
    const listed = await recover(firstSegment(genesis), 1)
    const unlisted = await recover(firstSegment(genesis), 2)
    const last = await recover(unlisted.successor, 3)
    await applyFormer(state, { streamsRecovered: { streams: [listed] } })
    const earlier = { recoveries: [{ ...unlisted.recovery, height: 0 }] }
    await applyFormer(state, { streamsRecovered: { streams: [{ ...last, previous: listed.recovery.id, earlier }] } })

    expect(partOf(state, recoveries).get(id)!.all.map(({ id }) => id))
      .to.deep.equal([unlisted.recovery.id, last.recovery.id])
  })

  it('may remove a node with its cells, but only in a catalog of 0.4.0', async () => {
    // the field 34, with the fields peerId = "a", draining = 0 and withCells = true
    const removal = [0x92, 0x02, 7, 0x0a, 1, 0x61, 0x10, 0, 0x18, 1]
    const needOf = async (state: CatalogState): Promise<unknown> =>
      (await commandOf(blockOf(state, {}, removal), state, anySignature) as CatalogCommand).need?.level

    expect([await needOf(state), await needOf(catalogAt(1)), await needOf(catalogAt(4))])
      .to.deep.equal([undefined, Infinity, Infinity])
  })

  it("is read like today's if its form hasn't changed", async () => {
    const granted = { subject: BOB, rights: ['read'], pattern: 'a' }
    const command = Command.encode({ cluster: state.cluster, nonce: 'ab'.repeat(16), issuedAt: START, granted })
    const data = PbBlock.encode({ signed: { command, author: OPERATOR, signature: new Uint8Array(64) } })

    expect(await commandOf(data, state, anySignature)).to.deep.equal(
      await readCommand(data, state.cluster, anySignature)
    )
  })
})

describe('the comparison with a state of 0.4.0', () => {
  const runs = encodeRuns([{ from: 2, to: 5 }])
  const erasure = (delayMs: number): CatalogCommand =>
    signed(OPERATOR, { erasureRequested: { streamId, runs, delayMs, reference: '', lastHash: new Uint8Array(0) } })
  const commands = (): CatalogCommand[] => [
    streamNamed(OPERATOR, 'a'),
    streamNamed(OPERATOR, 'b'),
    grant(OPERATOR, ALICE, 'read', 'a'),
    erasure(1_000),
    erasure(0)
  ]

  /** Returns the differences after a replay in which one command is void. */
  function withVoid (height: number): string[] {
    const whole = catalogAt(3)
    const replayed = catalogAt(3)
    apply(whole, ...commands())
    apply(replayed, ...commands().map((command, index) => index === height ? { change: {} } : command))
    const snapshot = CatalogSnapshot.decode(encodeState(whole))
    // 0.4.0 kept the runs of due requests.
    const withRuns = (bytes: Uint8Array): Uint8Array => {
      const part = ErasuresPart.decode(bytes)
      return ErasuresPart.encode({ ...part, erasures: part.erasures.map(one => ({ ...one, runs })) })
    }
    const parts = snapshot.parts.map(({ name, state }) => ({
      name,
      state: name === 'erasures' ? withRuns(state) : state
    }))

    return differencesOf({ ...snapshot, parts }, replayed)
  }

  it('names exactly the stream, the grant or the erasure whose command is void', () => {
    expect([-1, 1, 2, 3, 4].map(withVoid)).to.deep.equal([
      [],
      [`the stream b (${streamIdOf(streamGenesis(OPERATOR, 'b'))})`],
      [`the grant of read on a to ${ALICE}`],
      ['the erasure 3'],
      ['the erasure 4']
    ])
  })
})

describe('a former copier', () => {
  it('is only added by an operator at level 4, and concerns all earlier erasures', () => {
    const target = streamIdOf(streamGenesis(OPERATOR, 'b'))
    const added = (author: string): CatalogCommand => ({
      ...signed(author, { copierAdded: { source: id, target, name: 'copy', kind: 'pipeline', isFormer: true } }),
      need: { name: 'CopierAdded.isFormer', level: 4 }
    })
    const outcomes = (state: CatalogState, author: string): unknown =>
      apply(state, streamNamed(OPERATOR, 'a'), streamNamed(OPERATOR, 'b'), added(author))[2]?.name
    const state = catalogAt(4)

    expect([outcomes(catalogAt(1), OPERATOR), outcomes(catalogAt(4), NODE), outcomes(state, OPERATOR)])
      .to.deep.equal(['UpgradeNeededError', 'NotAllowedError', undefined])
    expect([...partOf(state, copiers).all.values()].map(({ height }) => height)).to.deep.equal([0])
  })
})
