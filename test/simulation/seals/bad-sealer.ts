/**
 * A master that sends arbitrary seals to the real voters and followers. It has its own key and a second one, its
 * 15 cells, the requests that admins have sent it, and all votes that it was ever given. Whatever seal a follower
 * appends must keep the promise: the stream isn't taken over, changed, trimmed or locked unasked.
 */
import { checkedMessage } from '../../../src/actors/shard/checked-message.js'
import { listedOf } from '../../../src/actors/sealed/segment-list.js'
import { SealVoter } from '../../../src/actors/lifecycle/seal-voter.js'
import { CatenaryError } from '../../../src/base/errors.js'
import {
  areSameSettings,
  BlockKind,
  decodeDescriptor,
  encodeDescriptor,
  fillFrame,
  FrameBuilder,
  hashToId,
  OWN_ID,
  parseFrame,
  SealReason,
  sha256,
  voteBytes
} from '../../../src/chain/index.js'
import { Descriptor as PbDescriptor, Seal as PbSeal } from '../../../src/chain/pb/descriptor.pb.js'
import { signRequest } from '../../../src/protocols/admin/stream-request.js'
import { cloneShard, createShard, draftSeal, step } from '../../../src/replication/index.js'
import { random } from '../../../src/replication/random.js'
import { genesisOf, shardOf } from '../../replication/fixtures.js'
import { CELLS_MAX } from '../../../src/base/members.js'
import { peerIdOf } from '../node/keys.js'
import type { SealVoterOptions, VotingShard } from '../../../src/actors/lifecycle/seal-voter.js'
import type {
  CheckedGeneration,
  DescribedSegment,
  Descriptor,
  Frame,
  Seal,
  Shard,
  ShardSignature,
  Signer
} from '../../../src/chain/index.js'
import type { InboundAppend, ShardState } from '../../../src/replication/index.js'

const SUCCESSOR_FIELDS = [
  'shards',
  'settings',
  'firstKept',
  'compacted',
  'recoveryKeys',
  'requestsFrom',
  'baseBytes'
] as const
const SEAL_FIELDS = ['successorBytes', 'request', 'dataEnd'] as const

/** Faults that the simulation must find: a field that votes don't cover, and voters that check too little. */
export const SEAL_FAULTS = [
  ...[...SUCCESSOR_FIELDS, ...SEAL_FIELDS].map(field => `unvoted-${field}` as const),
  'replayed-request',
  'hasty-voter',
  'counted-cells'
] as const
export type SealFault = typeof SEAL_FAULTS[number]

export interface SealOutcome {
  readonly violation?: string
  readonly counts: Record<string, number>
}

const SEEDS_UNTIL_NOTICED = 2_000
const SEGMENTS = 5
const SEALS_A_SEGMENT = 8
const HOUR_MICROS = 3_600_000_000
/** in the order in which they joined; the first one is malicious */
const MEMBERS = [0, 1, 2, 3, 4].map(shardOf)
const BAD = MEMBERS[0]!
/** the malicious node's second key, which is not a member */
const SECOND = shardOf(5)
/** the malicious node's further cells, which are members. Each claims a zone of its own */
const BAD_CELLS = Array.from({ length: CELLS_MAX - 1 }, (_, index) => ({
  peerId: peerIdOf(index),
  incarnation: BAD.incarnation,
  zone: `zone-${index}`
}))
const ADMIN = shardOf(6).peerId
const RECOVERY_KEYS = [ADMIN]
const PARTITIONS = 2
const OTHER_STREAM = genesisOf([1]).stream
const { encode } = PbSeal

type Asked = Parameters<typeof signRequest>[1]
interface Request extends Asked {
  readonly bytes: Uint8Array
}
type Draft = Omit<Seal, 'successorBytes'>

/** Signatures are cheap here: the attacker only makes those of its own keys. */
function signatureOf (peerId: string, bytes: Uint8Array): Uint8Array {
  const hash = sha256(Buffer.concat([Buffer.from(peerId), bytes]))

  return Buffer.concat([hash, hash])
}
const signerOf = (peerId: string): Signer => ({ peerId, sign: bytes => signatureOf(peerId, bytes) })
const verify = async (peerId: string, bytes: Uint8Array, signature: Uint8Array): Promise<boolean> =>
  Buffer.compare(signatureOf(peerId, bytes), signature) === 0
const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b)

export async function simulateSeals (seed: number, fault?: SealFault): Promise<SealOutcome> {
  const field = fault?.replace('unvoted-', '') ?? ''
  Object.assign(PbSeal, {
    encode: (seal: PbSeal) =>
      encode(
        SUCCESSOR_FIELDS.some(name => name === field) && seal.successorBytes != null
          ? {
            ...seal,
            successorBytes: PbDescriptor.encode({
              ...PbDescriptor.decode(seal.successorBytes),
              [field]: PbDescriptor.decode(genesisOf([0]).descriptorBytes)[field as keyof Descriptor]
            })
          }
          : { ...seal, [field]: undefined }
      )
  })
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0 // most of the time would go into the stacks of refusals
  try {
    return await new BadSealer(seed, fault).run()
  } finally {
    Object.assign(PbSeal, { encode })
    Error.stackTraceLimit = stackTraceLimit
  }
}

class BadSealer {
  readonly #generator: { seed: number }
  readonly #fault: SealFault | undefined
  readonly #counts: Record<string, number> = {}
  readonly #segments: DescribedSegment[]
  /** every request that the master has got or made up */
  readonly #requests: Request[] = []
  /** the admin's requests that no seal has used or overtaken */
  #open: Request[] = []
  readonly #oldVotes: ShardSignature[][] = []
  /** the frames of records that readers can get */
  #records: Frame[] = []
  #audited: CheckedGeneration | undefined
  #follower!: ShardState
  #now = 100 * HOUR_MICROS
  #nowMs = 0

  constructor (seed: number, fault: SealFault | undefined) {
    this.#generator = { seed }
    this.#fault = fault
    const { stream, descriptor: first } = genesisOf(this.#pick([[0, 1, 2], [0, 1, 2, 3]]))
    const retention = this.#pick([
      undefined,
      undefined,
      { bytes: 600, ageMs: 0, segments: 0 },
      { bytes: 0, ageMs: 7_200_000, segments: 0 }
    ])
    const descriptor = { ...first, recoveryKeys: RECOVERY_KEYS, settings: { ...first.settings, retention } }
    this.#segments = [{ stream, segment: stream, descriptor, descriptorBytes: encodeDescriptor(descriptor) }]
  }

  get #tail (): DescribedSegment {
    return this.#segments.at(-1)!
  }

  async run (): Promise<SealOutcome> {
    const counts = this.#counts
    while (this.#segments.length <= SEGMENTS && this.#master !== -1) {
      await this.#fill()
      const accepted: Array<{ seal: Seal, frame: Frame }> = []
      for (let attempt = 0; attempt < SEALS_A_SEGMENT; attempt++) {
        const seal = await this.#forge()
        const frame = seal && this.#frameOf(BlockKind.seal, encode(seal), seal.successor?.baseTimestamp)
        if (seal == null || frame == null || !await this.#send(cloneShard(this.#follower), frame)) {
          this.#count('refused seals')
          continue
        }
        const violation = this.#violationBy(seal)
        if (violation != null) {
          return { violation: `the seal of segment ${this.#tail.descriptor.number} ${violation}`, counts }
        }
        this.#count(`accepted ${seal.successor == null ? 'locks' : seal.request == null ? 'other seals' : 'requests'}`)
        accepted.push({ seal, frame })
      }
      const next = this.#pick(accepted.filter(({ seal }) => seal.successor != null))
      if (next == null) {
        break
      }
      this.#roll(next.seal, next.frame)
    }

    return { counts }
  }

  get #master (): number {
    return this.#tail.descriptor.shards.findIndex(({ peerId }) => peerId === BAD.peerId)
  }

  /** Opens the segment at a follower, commits records, and lets admins and others sign requests. */
  async #fill (): Promise<void> {
    const { descriptor: { firstEpoch: epoch, number, baseHeight }, segment, stream } = this.#tail
    this.#follower = createShard({
      ...this.#tail,
      self: this.#master === 0 ? 1 : 0,
      hardState: { epoch, votedFor: this.#master, logEpoch: epoch },
      ...{ frames: [], roomBytes: 60_000, producers: [], justOpened: true, seed: 1, nowMs: 0 }
    })
    for (let left = this.#pick([0, 1, 2, 3]); left > 0; left--) {
      this.#now += this.#pick([1, HOUR_MICROS])
      const frame = this.#frameOf(BlockKind.data, Buffer.alloc(100))
      await this.#send(this.#follower, frame)
      this.#records.push(frame)
    }
    this.#now += this.#pick([1, 3 * HOUR_MICROS])
    const { end } = this.#follower.log
    const asked = this.#pick<Asked>([
      { lock: true },
      { trimBefore: this.#pick([baseHeight, Math.max(baseHeight, end - 1), end]) },
      { trimBefore: baseHeight },
      { change: { replication: this.#pick([3, 4]) } },
      { change: { erasable: this.#pick([true, false]) } }
    ])
    const [author, of] = this.#pick(
      [[ADMIN, stream], [ADMIN, stream], [ADMIN, OTHER_STREAM], [BAD.peerId, stream]] as const
    )
    const request = { ...asked, bytes: await signRequest({ ...this.#tail, stream: of }, asked, signerOf(author)) }
    this.#requests.push(request)
    this.#open.push(...author === ADMIN && of === stream ? [request] : [])
    const hash = sha256(Buffer.from(segment))
    this.#audited = number === 0 || this.#pick([true, false]) ? undefined : {
      horizon: { number, id: segment, height: baseHeight },
      compacted: {
        ...{ companion: stream, planHeight: 0, planHash: hash, manifestHeight: 9, manifestHash: hash },
        ...{ records: 1, bytes: 100, start: 0, deletesEnd: 0, agedBelow: 0, agedSince: 0 }
      }
    }
  }

  /** Asks for votes on one seal, and returns that or a similar one, with some votes. Undefined if it is malformed. */
  async #forge (): Promise<Seal | undefined> {
    const proposed = this.#pick([true, false]) ? this.#changed(this.#draft()) : this.#draft()
    const [asked, sent] = [proposed, this.#pick([true, false]) ? this.#changed(proposed) : proposed].map(encoded)
    if (asked == null || sent == null) {
      return undefined
    }
    const { segment, descriptor: { shards } } = this.#tail
    const own = ({ peerId, incarnation }: Shard): ShardSignature => ({
      peerId,
      incarnation,
      signature: signatureOf(peerId, voteBytes(segment, sent, incarnation))
    })
    const given: ShardSignature[] = []
    for (const [index, { peerId, incarnation }] of shards.entries()) {
      if (index !== this.#master) {
        const signature = await this.#voter(index).vote({ segment, proposal: encode(asked) }).catch(unlessRefusal)
        given.push(...signature == null ? [] : [{ peerId, incarnation, signature }])
      }
    }
    this.#oldVotes.push(given)
    const outsider = MEMBERS.find(member => shards.every(({ peerId }) => peerId !== member.peerId))!
    const others = this.#pick([
      ...[given, given, given, given, []],
      [own(BAD), own(BAD_CELLS[0]!)],
      [own(SECOND), { ...own(SECOND), peerId: outsider.peerId }],
      this.#pick(this.#oldVotes)
    ])

    return { ...sent, votes: this.#pick([0, 1, 1, 1, 1, 1, 1, 1]) === 0 ? undefined : [own(BAD), ...others] }
  }

  /** Returns a seal that a correct master might append, except that it takes any request for a valid one. */
  #draft (): Draft {
    const { shards, settings, capacity } = this.#tail.descriptor
    const request = this.#pick([undefined, this.#requests.at(-1), this.#pick(this.#requests)])
    const { lock, trimBefore, change } = request ?? {}
    const next = { ...settings, ...change }
    const moved = [BAD, ...MEMBERS.slice(1).toSorted(() => this.#pick([-1, 1]))].slice(0, next.replication)
    const before = trimBefore ??
      this.#pick([-1, -1, this.#follower.log.end, this.#pick(this.#segments).descriptor.baseHeight])
    const kept = this.#segments.findLast(({ descriptor }) => descriptor.baseHeight <= before)
    const successor = {
      ...{ shards: this.#pick([shards, moved]), master: 0, capacity, settings: next },
      firstKept: before >= this.#follower.log.end ? { allBefore: before } : kept && startOf(kept),
      generation: this.#audited
    }

    return draftSeal(this.#follower, {
      type: 'seal',
      reason: lock === true ? SealReason.locked : SealReason.full,
      successor: lock === true ? undefined : successor,
      request: request?.bytes,
      now: this.#now
    })
  }

  /** Returns a seal that differs in one arbitrary respect. */
  #changed (seal: Draft): Draft {
    const { successor: next } = seal
    const { log } = this.#follower
    const request = this.#pick([undefined, this.#pick(this.#requests).bytes])
    if (next == null) {
      return { ...seal, request }
    }
    const { settings, number, baseHeight, compacted } = next
    const bytes = (this.#tail.descriptor.baseBytes ?? 0) + log.bytes
    const all = { number, id: OWN_ID, height: baseHeight }
    const wrong = this.#pick<Partial<Descriptor>>([
      {
        shards: this.#pick([
          [BAD],
          [BAD, ...BAD_CELLS].slice(0, settings.replication),
          [BAD, MEMBERS[1]!],
          [BAD, SECOND, MEMBERS[1]!]
        ])
      },
      {
        shards: next.shards.map(shard =>
          shard.peerId === BAD.peerId ? shard : { ...shard, incarnation: 'f'.repeat(32) }
        )
      },
      { settings: { ...settings, ...this.#pick([{ replication: 1 }, { partitions: 2 }, { partitions: 3 }]) } },
      { settings: { ...settings, retention: { bytes: 1, ageMs: 0, segments: 0 } } },
      { firstKept: this.#pick([all, startOf(this.#pick(this.#segments))]) },
      { compacted: compacted && this.#pick([undefined, { ...compacted, records: 0 }]) },
      { recoveryKeys: [SECOND.peerId] },
      { requestsFrom: this.#pick([undefined, number]) },
      { baseTimestamp: next.baseTimestamp - 1, baseFull: 0 }
    ])
    const trimsAll = { ...next, firstKept: all, compacted: undefined }

    return this.#pick<Draft>([
      ...Array.from({ length: 6 }, () => ({ ...seal, successor: { ...next, ...wrong } })),
      { ...seal, request },
      { ...seal, successor: { ...next, firstKept: startOf(this.#tail), baseBytes: bytes + 10_000 } },
      { ...seal, reason: SealReason.locked, successor: undefined },
      { ...seal, successor: trimsAll, dataEnd: this.#tail.descriptor.baseHeight },
      // the voters are told one thing, and the followers the truth
      ...[0, 1, 2].map(() => ({
        ...seal,
        successor: { ...next, baseBytes: bytes },
        dataEnd: seal.dataEnd == null ? undefined : log.end
      }))
    ])
  }

  /** Returns an honest voter, whose catalog may still be in an early state. */
  #voter (self: number): SealVoter {
    const { descriptor } = this.#tail
    const { peerId, incarnation } = descriptor.shards[self]!
    const host = this.#fault === 'counted-cells' ? undefined : BAD.peerId
    const cells = BAD_CELLS.map((shard, index) => ({ ...shard, host, cell: index + 1 }))
    const members = [...MEMBERS.slice(0, this.#pick([1, 2, 5, 5, 5, 5])), ...cells]
    const shard = {
      ...this.#tail,
      descriptor: this.#fault === 'replayed-request' ? { ...descriptor, requestsFrom: undefined } : descriptor,
      self,
      commitEnd: this.#follower.log.end,
      store: { frameAt: (at: number) => this.#records.find(({ height }) => height === at) }
    } as unknown as VotingShard

    return new SealVoter({
      signer: signerOf(peerId),
      verify,
      shards: { owner: () => shard },
      peers: { cells: () => members, incarnationOf: () => undefined },
      storage: { incarnation },
      catalog: {
        removedAt: () => this.#fault === 'hasty-voter' ? 0 : undefined,
        partitionCount: () => PARTITIONS,
        isLockOrdered: () => false,
        recoveryKeys: RECOVERY_KEYS
      },
      catalogStream: { catchUp: async () => {} },
      access: { may: (peer: string) => peer === ADMIN },
      sealHistory: { find: async (_: string, { number }: { number: number }) => listedOf(this.#segments[number]!) },
      features: { allowance: async () => ({ generation: this.#audited }) },
      clock: {
        nowMicros: () => this.#now,
        nowMs: () => this.#nowMs += 1_000,
        delay: async () => {},
        after: () => () => {}
      }
    } as unknown as SealVoterOptions)
  }

  #frameOf (kind: BlockKind, data: Uint8Array, timestamp = this.#now): Frame {
    const { log } = this.#follower
    const builder = new FrameBuilder({ kind })
    builder.add(data)
    const frame = builder.finish()
    fillFrame(frame, { height: log.end, timestamp, prevHash: log.hashTo(log.rows) })

    return parseFrame(Buffer.from(frame.bytes))
  }

  /** Returns true if the follower appends the frame. */
  async #send (follower: ShardState, frame: Frame): Promise<boolean> {
    const { log } = follower
    const { firstEpoch: epoch, baseHeight: start } = this.#tail.descriptor
    const sent: InboundAppend = {
      ...{ type: 'append', epoch, start, prev: log.end, prevHash: log.copyHash(log.rows) },
      ...{ frames: [frame], commitEnd: log.end, round: 1 }
    }
    const context = { ...this.#tail, certificateVerifier: { verify, checkForFork: async () => {} } }
    const message = await Promise.resolve(checkedMessage(this.#master, sent, context)).catch(unlessRefusal)
    if (message != null) {
      step(follower, { type: 'message', from: this.#master, message })
    }

    return log.end === frame.end
  }

  /** Judges a seal by what has really happened, without the voters' rules. */
  #violationBy ({ successor: next, request }: Seal): string | undefined {
    const { descriptor } = this.#tail
    const asked = this.#open.find(({ bytes }) => request != null && Buffer.compare(bytes, request) === 0)
    if (next == null) {
      return asked?.lock === true ? undefined : 'locks the stream unasked'
    }
    const { settings: { partitions = 1, ...settings }, shards, compacted, firstKept } = next
    // a master may ignore a request
    const allowed = [{}, asked?.change].map(change => ({ ...descriptor.settings, ...change, partitions: undefined }))
    const namesOf = (some: readonly Shard[]): string[] => some.map(one => `${one.peerId} ${one.incarnation}`).sort()
    const start = compacted == null ? firstKept?.height ?? 0 : 0
    const keptBytes = this.#records.reduce((sum, { height, length }) => sum + (height >= start ? length : 0), 0)
    const { bytes = Infinity, ageMs = 0 } = settings.retention ?? {}
    const isNeeded = ({ height, timestamp }: Frame): boolean =>
      height >= (asked?.trimBefore ?? 0) && (keptBytes < bytes || (ageMs > 0 && timestamp > this.#now - ageMs * 1000))
    const isGeneration = (one?: CheckedGeneration): boolean =>
      one?.horizon.height === firstKept?.height && one?.compacted.records === compacted?.records
    const present = descriptor.compacted && { horizon: descriptor.firstKept!, compacted: descriptor.compacted }

    return Object.entries({
      'has a request that no admin has made, or that was used': request != null && asked == null,
      'lets a request count again':
        (next.requestsFrom ?? 0) !== (asked == null ? descriptor.requestsFrom ?? 0 : next.number),
      'takes the stream over': !isSame(namesOf(shards), namesOf(descriptor.shards)) &&
        (shards.length !== settings.replication || namesOf(shards).some(name => !namesOf(MEMBERS).includes(name))),
      'changes settings unasked': !allowed.some(one => areSameSettings(one, settings)) || partitions > PARTITIONS,
      'trims records unasked': this.#records.some(record => record.height < start && isNeeded(record)),
      'has a generation that was not audited': compacted != null && !isGeneration(this.#audited) &&
        !isGeneration(present),
      'names other recovery keys': !isSame(next.recoveryKeys, RECOVERY_KEYS)
    }).find(([, isTrue]) => isTrue)?.[0]
  }

  #roll ({ successor, successorBytes, request }: Seal, { lastHash }: Frame): void {
    const { compacted, firstKept } = successor!
    this.#open = request == null ? this.#open : []
    this.#records = this.#records.filter(({ height }) => compacted != null || height >= (firstKept?.height ?? 0))
    this.#segments.push({
      ...this.#tail,
      segment: hashToId(lastHash),
      descriptor: successor!,
      descriptorBytes: successorBytes!
    })
  }

  #pick<T> (choices: readonly T[]): T {
    return choices[Math.floor(random(this.#generator) * choices.length)]!
  }

  #count (what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1
  }
}

function startOf ({ segment, descriptor: { number, baseHeight } }: DescribedSegment): Descriptor['firstKept'] {
  return number === 0 ? undefined : { number, id: segment, height: baseHeight }
}

/** Returns a seal as its receiver decodes it; undefined if its successor is malformed. */
function encoded (seal: Draft): Seal | undefined {
  try {
    const successorBytes = seal.successor && encodeDescriptor(seal.successor)

    return { ...seal, successorBytes, successor: successorBytes && decodeDescriptor(successorBytes) }
  } catch (err) {
    return unlessRefusal(err)
  }
}

/** Bad input must not cause any other error. */
function unlessRefusal (err: unknown): undefined {
  if (!(err instanceof CatenaryError)) {
    throw err
  }

  return undefined
}

/** Returns the first seed that finds a fault, with what it has found. */
export async function findSealFault (
  fault: SealFault,
  from = 0
): Promise<{ seed: number, violation: string } | undefined> {
  for (let seed = from; seed < from + SEEDS_UNTIL_NOTICED; seed++) {
    const { violation } = await simulateSeals(seed, fault)
    if (violation != null) {
      return { seed, violation }
    }
  }

  return undefined
}
