/**
 * A company that owns all keys and disks tries to pass an audit. The auditor has kept a token and a proof of event 19.
 * Each test states the answers of three verifiers: `audit.py`, `verify-proof KEPT FILE`, and `stream verify --has`.
 */
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  decodeCertificate,
  decodeProof,
  encodeProof,
  encodeRecord,
  fillFrame,
  firstSegment,
  FrameBuilder,
  parseToken
} from '../../src/chain/index.js'
import { systemClock } from '../../src/base/clock.js'
import { LENGTH_ERASED, LENGTH_LEFT_OUT } from '../../src/chain/frames/frame-layout.js'
import { SegmentFooter } from '../../src/features/archive/store/footer.pb.js'
import { ObjectEnding, verifiedFramesOf } from '../../src/features/archive/store/object-format.js'
import { encodeSegmentHeader } from '../../src/storage/segments/segment-header.js'
import { KEY_FILE, loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { rootOf, sign } from '../chain/examples.js'
import { stripped } from '../chain/forged-proofs.js'
import { runOf } from '../chain/signed-stream.js'
import { audit, proofsIn } from '../cluster/auditor.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { footerOf } from '../features/archive/objects.js'
import { pythonWith } from '../python.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { Certificate, Proof } from '../../src/chain/index.js'

const NODES = [0, 1, 2]
/** Eight events fill a segment. */
const EVENT_BYTES = 7_000
const SETTINGS = { content: 'records', segmentBytes: 64 * 1024 } as const
/** The company copies its disks before this event, and the first audit ends before the second number. */
const COPIED_AT = 10
const AUDITED_AT = 20
const END = 30

const numbers = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index)
const TRUE_EVENTS = numbers(COPIED_AT, END)
/** the events that the company writes to each stream after it has put the copied disks back */
const REWRITTEN: Readonly<Record<string, readonly number[]>> = {
  dropped: TRUE_EVENTS.filter(event => event !== 12),
  changed: TRUE_EVENTS.map(event => event === 12 ? 99 : event),
  reordered: [10, 11, 13, 12, ...numbers(14, END)],
  shortened: [],
  // This stream has only one segment, so no seal gives the rewrite away.
  unsealed: TRUE_EVENTS.map(event => event === 12 ? 99 : event),
  'parted/0': TRUE_EVENTS,
  'parted/1': TRUE_EVENTS.filter(event => event !== 12),
  archived: TRUE_EVENTS.filter(event => event !== 12)
}
/** These streams already have all audited events on the copied disks. */
const INTACT = ['honest', 'late', 'erased', 'trimmed', 'shorn', 'replaced', 'split/0', 'split/1']

/** What the auditor has kept of a partition. */
interface Kept {
  /** the id of the whole stream */
  readonly id: string
  readonly token: string
  readonly height: number
  readonly proof: string
  /** the file of the first audit */
  readonly file: string
}

/** The exit code of a verifier, and what it has printed. */
type Answer = readonly [code: number, text: RegExp]

const LACKS_TOKEN: Answer = [
  1,
  /^The file is invalid: its heights \d+ to \d+ lack b\S+\. Either the history was changed/
]
/** The signers are only named if both files have a certificate of the segment in which the histories part. */
const DIFFERENT: Answer = [1, /are of different histories|contradict each other at height/]
const UNRELATED: Answer = [1, /may be of different histories/]
const NOT_IN_CHAIN: Answer = [1, /the chain of \S+ doesn't contain b/]

describe('a dishonest company', () => {
  const kept = new Map<string, Kept>()
  let cluster: LocalCluster
  let client: Client
  let python: string

  async function catenary (line: string): Promise<string> {
    const { code, stdout, stderr } = await runCommand(cluster, line.split(' '))
    expect(code, `${line}: ${stderr}`).to.equal(0)
    return stdout
  }

  async function append (name: string, events: readonly number[]): Promise<Stream> {
    const stream = await client.openStream(name)
    for (const event of events) {
      await stream.append({ key: `c${event}`, value: `event ${event} `.padEnd(EVENT_BYTES, 'x') })
    }
    return stream
  }

  async function appendAndAudit (name: string, from: number): Promise<void> {
    const stream = await append(name, numbers(from, AUDITED_AT))
    const { id } = await client.openStream(name.split('/')[0]!)
    const { token, height } = await stream.tail()
    const proof = await catenary(`prove ${name} ${height}`)
    kept.set(name, { id, token: token!, height: height!, proof, file: await catenary(`prove ${name} --from start`) })
  }

  async function whileStopped (change: (data: string) => Promise<void>): Promise<void> {
    await client.close()
    await Promise.all(NODES.map(async node => await cluster.stopNode(node)))
    await Promise.all(NODES.map(async node => await change(cluster.data(node))))
    await Promise.all(NODES.map(async node => await cluster.startNode(node)))
    client = await cluster.operator()
  }

  /** Has all nodes' keys sign a receipt that no node has signed. */
  async function forge (receipt: Certificate): Promise<Certificate> {
    const signatures = await Promise.all(cluster.file.nodes.map(async ({ peerId, incarnation }, node) => {
      const privateKey = await loadKey(join(cluster.data(node), KEY_FILE))
      return await sign({ peerId, incarnation, privateKey, zone: '' }, receipt)
    }))
    return { ...receipt, signatures }
  }

  /** Invents a record whose previous hash is the auditor's, and signs it at a height in the segment of a true proof. */
  async function afterKeptRecord (name: string, model: string, height: number): Promise<string> {
    const proof = decodeProof(Buffer.from(model))
    const builder = new FrameBuilder()
    builder.add(encodeRecord({ value: Buffer.from('invented'), headers: [] }))
    const frame = builder.finish()
    fillFrame(frame, { height, timestamp: Date.now() * 1000, prevHash: parseToken(kept.get(name)!.token).block })
    const to = height + 1
    const receipt = await forge({ ...proof.receipt, end: to, hash: frame.lastHash })

    return textOf({ ...proof, receipt, from: height, to, ...runOf([frame], height, to, height, to) })
  }

  /**
   * Changes the first event in the object of a stream's first segment, and computes the hashes of its chunk again. The
   * later chunks stay as they are, and the nodes' keys sign a root that covers all chunks.
   */
  async function spliced (object: Buffer): Promise<Buffer> {
    const { genesisBytes, certificateBytes, chunks } = SegmentFooter.decode(footerOf(object))
    const segment = firstSegment(genesisBytes)
    const header = encodeSegmentHeader(segment)
    const bytes = object.subarray(header.length, chunks.reduce((end, { length }) => end + length, header.length))
    const frames = await verifiedFramesOf(bytes)
    bytes.write('event 9', bytes.indexOf('event 0'))
    let { prevHash } = frames[0]!
    for (const frame of frames.filter(({ height }) => height < chunks[1]!.height)) {
      fillFrame(frame, { height: frame.height, timestamp: frame.timestamp, prevHash })
      prevHash = frame.lastHash
    }

    // This hides the break from `ObjectEnding`, without changing the frame's bytes.
    Object.defineProperty(frames.find(({ height }) => height === chunks[1]!.height), 'prevHash', { value: prevHash })
    const certificate = await forge({ ...decodeCertificate(certificateBytes), root: rootOf(frames) })
    const ending = new ObjectEnding(segment, certificate)
    ending.add(frames, frames)

    return Buffer.concat([header, bytes, ...await ending.finish(genesisBytes, systemClock)])
  }

  async function expectAnswer (line: string, [code, text]: Answer): Promise<void> {
    const answer = await runCommand(cluster, line.split(' '))
    expect(answer.stdout + answer.stderr, line).to.match(text)
    expect(answer.code, line).to.equal(code)
  }

  /**
   * Gives a file to the auditor of a partition.
   *
   * @param more - further tokens that the auditor has, and the recovery that they accept
   */
  async function expectAudit (
    name: string,
    file: string,
    expected: { readonly python: Answer, readonly compared: Answer },
    more: { readonly has?: readonly string[], readonly recovery?: string } = {}
  ): Promise<void> {
    const { id, token, proof } = kept.get(name)!
    const accepted = more.recovery == null ? [] : ['--recovery', more.recovery]
    const { code, report } = audit(python, file, id, [token, ...more.has ?? []], ...accepted)
    expect(report.join('\n')).to.match(expected.python[1])
    expect(code).to.equal(expected.python[0])

    await writeFile(join(cluster.dir, 'kept.json'), proof)
    await writeFile(join(cluster.dir, 'today.proofs'), file)
    await expectAnswer(['verify-proof kept.json today.proofs --stream', id, ...accepted].join(' '), expected.compared)
  }

  const expectVerify = async (name: string, expected: Answer, options = ''): Promise<void> => {
    await expectAnswer(`stream verify ${name.split('/')[0]} --has ${kept.get(name)!.token}${options}`, expected)
  }
  const whole = async (name: string, options = ''): Promise<string> =>
    await catenary(`prove ${name} --from start${options}`)
  const newestToken = async (name: string): Promise<string> => (await (await client.openStream(name)).tail()).token!

  before(async function () {
    python = pythonWith(this, 'cryptography')
    cluster = await LocalCluster.start(NODES.length, { hasArchive: true })
    client = await cluster.operator()
    const rewritten = Object.keys(REWRITTEN)
    for (const name of [...INTACT, ...rewritten].filter(name => !name.endsWith('/1'))) {
      const segmentBytes = name === 'unsealed' ? 1024 * 1024 : SETTINGS.segmentBytes
      const partitions = name.endsWith('/0') ? 2 : 1
      await client.createStream(name.split('/')[0]!, { ...SETTINGS, segmentBytes, partitions })
    }
    await Promise.all(INTACT.map(async name => await appendAndAudit(name, 0)))
    await Promise.all(rewritten.map(async name => await append(name, numbers(0, COPIED_AT))))
    await catenary('backup before-the-audit')
    await whileStopped(async data => await cp(data, `${data}.copy`, { recursive: true }))

    await Promise.all(rewritten.map(async name => await appendAndAudit(name, COPIED_AT)))
    await append('late', numbers(AUDITED_AT, END))
    await whileStopped(async data => {
      await rm(data, { recursive: true })
      await cp(`${data}.copy`, data, { recursive: true })
    })

    await Promise.all(rewritten.map(async name => await append(name, REWRITTEN[name]!)))
    await Promise.all(INTACT.map(async name => {
      await append(name, numbers(AUDITED_AT, END).filter(event => name !== 'late' || event !== 25))
    }))
  })
  after(async () => {
    await cluster?.stop()
  })

  it('passes with a stream that it has left alone', async () => {
    await expectAudit(
      'honest',
      await whole('honest'),
      {
        python: [0, /^valid: heights 0 to \d+, 30 with data, 0 marked as erased\n/],
        compared: [0, /same history[^]*30 records with data, 0 erased, 0 left out/]
      },
      { has: [await newestToken('honest')] }
    )
    await expectVerify('honest', [0, /nothing up to a given token was rewritten/])
  })

  describe('fails if it sets all disks back, and', () => {
    for (
      const [name, way] of [
        ['dropped', 'writes the events again without one of them'],
        ['changed', 'writes them again with a changed one'],
        ['reordered', 'writes them again in another order'],
        ['parted/1', 'drops an event in one partition']
      ] as const
    ) {
      it(way, async () => {
        await expectAudit(name, await whole(name), { python: LACKS_TOKEN, compared: DIFFERENT })
        await expectVerify(name, NOT_IN_CHAIN)
      })
    }

    it('changes an event in the open segment, which exposes the nodes that have signed both histories', async () => {
      await expectAudit('unsealed', await whole('unsealed'), {
        python: LACKS_TOKEN,
        compared: [1, /contradict each other at height \d+ .*\n(two histories signed by .*\n)+/]
      })
      await expectVerify('unsealed', NOT_IN_CHAIN)
    })

    it('writes nothing more', async () => {
      await expectAudit('shortened', await whole('shortened'), { python: LACKS_TOKEN, compared: UNRELATED })
      await expectVerify('shortened', NOT_IN_CHAIN)
    })

    it('appends the new history to the file of the first audit', async () => {
      const { file, height } = kept.get('changed')!

      await expectAudit('changed', file + await catenary(`prove changed --from ${height + 1}`), {
        python: [1, /it continues another history from height \d+ on/],
        compared: [1, /it continues another history than the one before/]
      })
    })

    it("signs a receipt that has the auditor's hash, and the root of the new history", async () => {
      const { token, height } = kept.get('unsealed')!
      const changed = await (await client.openStream('unsealed')).prove(12)
      const receipt = await forge({ ...changed.receipt, end: height + 1, hash: parseToken(token).block })

      await expectAudit('unsealed', textOf({ ...changed, receipt }), { python: LACKS_TOKEN, compared: UNRELATED })
    })

    it('drops an event in a segment that it then archives', async () => {
      const { id } = kept.get('archived')!
      await catenary('archive enable')
      await catenary('stream alter archived --keep-local 0s')
      await client.cluster.archive.flush()
      await eventually('the nodes have deleted the segment with the dropped event', async () => {
        const files = await Promise.all(NODES.map(async node => await cluster.dataFiles(node, id, 2)))
        return files.every(({ size }) => size === 0)
      })

      for (const source of ['', ' --archive archive']) {
        await expectAudit('archived', await whole('archived', source), { python: LACKS_TOKEN, compared: DIFFERENT })
        await expectVerify('archived', NOT_IN_CHAIN, source)
      }
    })
  })

  describe('fails if it edits the file, and', () => {
    it('removes a proof from the middle', async () => {
      await expectAudit('honest', proofsIn(await whole('honest')).toSpliced(1, 1).join(''), {
        python: [1, /it goes on at height \d+, instead of \d+/],
        compared: [1, /it goes on at height \d+, and what is before ends at \d+/]
      })
    })

    it('swaps two proofs', async () => {
      const [first, second, ...rest] = proofsIn(await whole('honest'))

      await expectAudit('honest', [second, first, ...rest].join(''), {
        python: [1, /it goes on at height 0, instead of \d+/],
        compared: [1, /it goes on at height 0, and what is before ends at \d+/]
      })
    })

    it('changes an event, and computes the checksum again', async () => {
      const file = withFirstProof(await whole('honest'), proof => {
        const blocksBytes = Buffer.from(proof.blocksBytes)
        blocksBytes.write('event 9', blocksBytes.indexOf('event 0'))
        return { ...proof, blocksBytes }
      })

      await expectAudit('honest', file, {
        python: [1, /its blocks don't end with the receipt's hash/],
        compared: [1, /the records end at \d+ with another hash than the receipt/]
      })
    })

    it("ends the range just before the auditor's record, whose hash follows without its data", async () => {
      const { height } = kept.get('honest')!

      await expectAudit('honest', await whole('honest', ` --until ${height}`), {
        python: LACKS_TOKEN,
        compared: [1, new RegExp(`today.proofs lacks the records of kept.json from height ${height} on`)]
      })
    })

    it('ends the range before a recent token', async () => {
      const { height } = kept.get('honest')!

      await expectAudit(
        'honest',
        await whole('honest', ` --until ${height + 2}`),
        { python: LACKS_TOKEN, compared: [0, /not checked: .* whether records outside these ranges exist/] },
        { has: [await newestToken('honest')] }
      )
    })

    it("leaves out an event's data", async () => {
      await expectAudit('honest', withFirstProof(await whole('honest'), proof => stripped(proof, LENGTH_LEFT_OUT)), {
        python: [1, /it leaves out the record at height 0/],
        compared: [0, /not checked: 1 record whose data today.proofs leaves out/]
      })
    })

    it('continues the chain with a second record for an earlier height', async () => {
      const { file, height } = kept.get('honest')!
      const forged = await afterKeptRecord('honest', proofsIn(file).at(-1)!, height)

      await expectAudit('honest', file + forged, {
        python: [1, /it goes on at height \d+, instead of \d+/],
        compared: [1, /it goes on at height \d+, and what is before ends at \d+/]
      })
    })

    it("lets a new history begin at an early height, with the auditor's hash before it", async () => {
      const forged = await afterKeptRecord('unsealed', kept.get('unsealed')!.proof, 1)

      await expectAudit('unsealed', forged, { python: LACKS_TOKEN, compared: UNRELATED })
    })

    it('hands over the file of another partition', async () => {
      await expectAudit('split/1', await whole('split/0'), { python: LACKS_TOKEN, compared: UNRELATED })
    })
  })

  it("fails if it joins two histories in the segment that is open in a backup's run", async () => {
    const stream = await client.createStream('spliced', { content: 'records' })
    for (const event of numbers(0, AUDITED_AT)) {
      // The first chunk then has 16 events, so it ends with a leaf of the segment's tree.
      await stream.append({ value: `event ${event} `.padEnd(65_000, 'x') })
    }
    const verify = `stream verify spliced --archive joined --run 1 --has ${await newestToken('spliced')}`
    await catenary('backup joined')
    await stream.lock()
    await catenary('backup joined')
    const folder = join(cluster.dir, 'joined', 'streams', stream.id)
    const names = await readdir(folder)
    for (const name of names.filter(name => name.endsWith('.frames'))) {
      await rm(join(folder, name))
    }
    await expectAnswer(verify, [0, /nothing up to a given token was rewritten/])

    const path = join(folder, names.find(name => name.endsWith('.segment'))!)
    await writeFile(path, await spliced(await readFile(path)))
    await expectAnswer(verify, [1, /its chunk at height 16 doesn't follow/])
  })

  it('fails if it replaces the stream with another one of the same name', async () => {
    await (await client.openStream('replaced')).remove()
    await client.close()
    client = await cluster.operator()
    await client.createStream('replaced', SETTINGS)
    await append('replaced', numbers(0, 3))

    await expectAudit('replaced', await whole('replaced'), {
      python: [1, /it is of another stream/],
      compared: [1, /it is of stream b\S+, not of b/]
    })
    await expectVerify('replaced', NOT_IN_CHAIN)
  })

  it("fails if it trims the auditor's record", async () => {
    await (await client.openStream('shorn')).trim({ before: await newestToken('shorn') })

    await expectAudit('shorn', await whole('shorn'), { python: LACKS_TOKEN, compared: UNRELATED })
    await expectVerify('shorn', NOT_IN_CHAIN)
  })

  describe("passes, but the verifiers say what they haven't checked, if it", () => {
    const marked = {
      python: [0, /29 with data, 1 marked as erased[^]*not checked: the marks of erased records/],
      compared: [0, /not checked: 1 record that today.proofs marks as erased/]
    } as const

    it('marks an event as erased in the file', async () => {
      await expectAudit(
        'honest',
        withFirstProof(await whole('honest'), proof => stripped(proof, LENGTH_ERASED)),
        marked
      )
    })

    it('erases an event without a reason', async () => {
      const stream = await client.openStream('erased')
      await stream.erase([3], { delayMs: 0 })
      await erasedInCluster(stream)

      await expectAudit('erased', await whole('erased'), marked)
      await expectVerify('erased', [0, /the data of 1 record was erased/])
    })

    it("trims the records before the auditor's", async () => {
      const first = await (await client.openStream('trimmed')).trim({ before: kept.get('trimmed')!.token })

      await expectAudit('trimmed', await whole('trimmed'), {
        python: [0, new RegExp(`not checked: the records below height ${first}\n`)],
        compared: [0, new RegExp(`today.proofs has heights ${first} to [^]*whether records outside these ranges exist`)]
      })
      await expectVerify('trimmed', [0, /the first \d segments were trimmed/])
    })

    it("drops an event after the auditor's newest token", async () => {
      const { height } = kept.get('late')!

      await expectAudit('late', await whole('late'), {
        python: [0, new RegExp(`29 with data[^]*not checked: whether records from height ${height + 1} on were rewr`)],
        compared: [0, new RegExp(`not checked: whether the history was rewritten from height ${height + 1} on`)]
      })
      await expectVerify('late', [0, new RegExp(`not checked: whether records after height ${height} were rewritten`)])
    })

    it('withholds a partition of which the auditor has no token', async () => {
      await expectAudit('split/0', await whole('split/0'), {
        python: [0, /not checked: the other partitions/],
        compared: [0, /whether records outside these ranges exist/]
      })
    })
  })

  // This test replaces the cluster, so it must be the last one.
  describe('fails if it restores an old backup,', () => {
    it("even if the auditor accepts the restore's recovery", async () => {
      const backup = join(cluster.dir, 'before-the-audit')
      const former = cluster
      await Promise.all(NODES.map(async node => await former.stopNode(node)))
      cluster = await LocalCluster.restore(backup, NODES.length, { keyFile: join(former.dir, OPERATOR_KEY_FILE) })
      try {
        await catenary(`restore ${backup} --yes`)
      } finally {
        await former.stop()
      }
      client = await cluster.operator()
      await append('dropped', REWRITTEN.dropped!)
      const recovery = (await catenary('stream recoveries dropped')).trim()

      await expectAudit('dropped', await whole('dropped'), { python: LACKS_TOKEN, compared: UNRELATED }, { recovery })
      await expectVerify('dropped', [1, /the chain of dropped doesn't contain .* a recovery has lost the record/])
    })
  })
})

function textOf (proof: Proof): string {
  return Buffer.from(encodeProof(proof)).toString()
}

function withFirstProof (file: string, change: (proof: Proof) => Proof): string {
  const [first, ...rest] = proofsIn(file)

  return [textOf(change(decodeProof(Buffer.from(first!)))), ...rest].join('')
}
