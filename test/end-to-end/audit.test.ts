/** Proofs of ranges, and their verifiers, together with other features. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { encodeProof, LARGE_BLOCK_BYTES_MAX } from '../../src/chain/index.js'
import { Partition } from '../../src/client/partition.js'
import { ConfirmedNames } from '../../src/client/routing/confirmed-names.js'
import { audit, proofsIn } from '../cluster/auditor.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { restoredCluster } from '../cluster/restored-cluster.js'
import { runCommand, Sink } from '../cluster/run-command.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { pythonWith } from '../python.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { AppendResult, Client, Stream, StreamSettings } from '../../src/api/surface.js'
import type { Recovery } from '../../src/chain/index.js'

const SEGMENT_BYTES = 64 * 1024
const ARCHIVE = '/virtual/audited-archive'
const OPTIONS = { closed: true, hasArchive: true }

describe('the audit of a range', () => {
  let cluster: VirtualCluster
  let client: Client
  let python: string

  const run = async (line: string): ReturnType<typeof runCommand> => await runCommand(cluster, line.split(' '))
  const catenary = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await run(line)
    expect(code, `${line}: ${stderr}`).to.equal(0)
    return stdout
  }
  const refusal = async (line: string, expectedCode = 1): Promise<string> => {
    const { code, stdout, stderr } = await run(line)
    expect({ code, stdout }, line).to.deep.equal({ code: expectedCode, stdout: '' })
    return stderr
  }
  const save = async (name: string, file: string | Uint8Array): Promise<string> => {
    await writeFile(join(cluster.dir, name), file)
    return name
  }
  const create = async (name: string, settings: StreamSettings = {}): Promise<Stream> =>
    await client.createStream(name, { content: 'records', segmentBytes: SEGMENT_BYTES, ...settings })
  /** Appends the events with the numbers `[from, to)`. By default, eight of them fill a segment. */
  const append = async (stream: Stream, from: number, to: number, bytes = 7_000): Promise<AppendResult[]> => {
    const results: AppendResult[] = []
    for (const number of numbers(from, to)) {
      results.push(await stream.append({ key: `c${number % 10}`, value: `${number} `.padEnd(bytes, 'x') }))
    }
    return results
  }
  /** Returns the numbers of the events in a file that passes the audit. */
  const audited = (file: string, id: string, has: readonly string[], ...more: string[]): Array<number | 'erased'> => {
    const { code, records, report } = audit(python, file, id, has, ...more)
    expect(code, report.join('\n')).to.equal(0)
    return records.map(({ json, value, erased }) => erased === true ? 'erased' : parseInt(value ?? String(json), 10))
  }

  before(async function () {
    python = pythonWith(this, 'cryptography')
    cluster = await VirtualCluster.start(3, OPTIONS)
    client = await cluster.operator()
  })
  after(async () => {
    await cluster?.stop()
  })

  it('takes heights, tokens and times, and includes the first record but not the last', async () => {
    const stream = await create('places')
    const early = await append(stream, 0, 12)
    await cluster.sleep(1_000)
    const between = new Date(cluster.now()).toISOString()
    await cluster.sleep(1_000)
    const all = [...early, ...await append(stream, 12, 30)]
    const eventsIn = async (range: string, first: number): Promise<unknown> =>
      audited(await catenary(`prove places ${range}`), stream.id, [all[first]!.token])

    expect(await eventsIn('--from start', 0)).to.deep.equal(numbers(0, 30))
    expect(await eventsIn(`--from ${all[5]!.height} --until ${all[20]!.height}`, 5)).to.deep.equal(numbers(5, 20))
    expect(await eventsIn(`--from ${all[5]!.token} --until ${all[20]!.token}`, 5)).to.deep.equal(numbers(5, 20))
    expect(await eventsIn(`--from ${between} --until end`, 12)).to.deep.equal(numbers(12, 30))
    expect(await eventsIn(`--from start --until ${between}`, 0)).to.deep.equal(numbers(0, 12))
    expect(await eventsIn(`--from ${all[29]!.height} --until 1000`, 29)).to.deep.equal([29])
    expect(await eventsIn(`--from ${between} --until 2099-01-01`, 12)).to.deep.equal(numbers(12, 30))
  })

  it('refuses an empty range, and other things to prove', async () => {
    await append(await create('few'), 0, 3)
    await create('empty')

    for (const range of ['empty --from start', 'few --from end', 'few --from 2 --until 2', 'few --from 2 --until 1']) {
      expect(await refusal(`prove ${range}`)).to.contain('nothing to prove')
    }
    for (const other of ['1', '--record-key c1 --out x', '--header a=b --out x', '--log x --out y', '--seals x']) {
      await refusal(`prove few --from start ${other}`, 2)
    }
    await refusal('prove few 1 --until 2', 2)
    await refusal('stream verify few --has yesterday', 2)
  })

  it('needs the permission to read', async () => {
    await append(await create('secret'), 0, 3)
    const auditor = await cluster.connect(undefined, { privateKey: cluster.newKey() })
    const connect = async (): Promise<Client> => auditor
    await client.access.grant({ subject: auditor.peerId, rights: ['append'], streams: 'secret' })

    expect(await runCommand(cluster, ['prove', 'secret', '--from', '0'], { connect })).to.include({
      code: 1,
      stdout: ''
    })
      .and.have.property('stderr').that.contains('NotAllowed')
  })

  it('accounts for erased records, whose tokens stay valid', async () => {
    const stream = await create('erased')
    const all = await append(stream, 0, 20)
    await stream.erase([all[3]!.token, all[19]!.token], { delayMs: 0 })
    await erasedInCluster(stream)
    const file = await catenary('prove erased --from start')
    const { token, height } = all[19]!

    expect(audited(file, stream.id, [all[3]!.token])).to.deep.equal([0, 1, 2, 'erased', ...numbers(4, 19), 'erased'])
    expect(audit(python, file, stream.id, [stream.id, all[3]!.token]).report).to.deep.equal([
      `valid: heights 0 to ${(await stream.tail()).end - 1}, 18 with data, 2 marked as erased`,
      'nothing up to a given token was rewritten since you got it. Their heights: 3',
      'not checked: the marks of erased records. Compare their heights with your list of erasures',
      'not checked: whether records from height 4 on were rewritten',
      'not checked: whether later records or other partitions exist, and whether every event was recorded',
      `token to keep: ${token}`
    ])
    expect(await catenary(`verify-proof ${await save('erased.proofs', file)} --stream ${stream.id}`))
      .to.contain('18 records with data, 2 erased, 0 left out').and.contain(
        'not checked: 2 records that the file marks'
      )
    expect((await catenary(`stream verify erased --has ${token} --has ${all[3]!.token}`)).split('\n').slice(-4))
      .to.deep.equal([
        'not checked: whether those erasures were justified. To list them: catenary stream erasures erased',
        `nothing up to a given token was rewritten since you got it. Their heights: 3, ${height}`,
        `token to keep: ${token}`,
        ''
      ])
    expect(audited(await catenary(`prove erased --from ${token}`), stream.id, [token])).to.deep.equal(['erased'])
  })

  it('begins after a trim, and fails for a trimmed position or token', async () => {
    const stream = await create('trimmed')
    const all = await append(stream, 0, 20)
    const kept = await stream.trim({ before: all[12]!.token }) as number
    const first = all.findIndex(({ height }) => height >= kept)
    const file = await catenary('prove trimmed --from start')

    expect(first).to.be.within(1, 12)
    expect(audited(file, stream.id, [all[12]!.token])).to.deep.equal(numbers(first, 20))
    expect(audit(python, file, stream.id, [all[12]!.token]).report)
      .to.include(`not checked: the records below height ${kept}`)
    expect(audit(python, file, stream.id, [all[1]!.token]).code).to.equal(1)
    expect(await refusal(`stream verify trimmed --has ${all[1]!.token}`)).to.contain('trimmed or compacted')
    // Only the seal was trimmed from this height on.
    expect(audited(await catenary(`prove trimmed --from ${all[first - 1]!.height + 1}`), stream.id, [all[12]!.token]))
      .to.deep.equal(numbers(first, 20))
    for (const position of [1, all[1]!.token, '2000-01-01']) {
      expect(await refusal(`prove trimmed --from ${position}`)).to.contain('Trimmed')
    }
  })

  it('begins after the compacted part, which has no chain', async () => {
    const stream = await create('compacted', { compact: true })
    const [survivor] = (await append(stream, 0, 20)).slice(-1) as [AppendResult]
    await stream.compact()
    const [later] = await append(stream, 20, 23) as [AppendResult]

    expect(audited(await catenary('prove compacted --from start'), stream.id, [later.token])).to.deep.equal([
      20,
      21,
      22
    ])
    expect(await catenary(`stream verify compacted --has ${later.token}`))
      .to.contain('not checked: whether the survivors were rewritten')
    expect(await refusal(`prove compacted --from ${survivor.height}`)).to.contain('Trimmed')
    expect(await refusal(`prove compacted --from ${survivor.height} --until ${survivor.height + 1}`))
      .to.contain('compacted part')
    expect(audit(python, await catenary(`prove compacted ${survivor.height}`), stream.id, [survivor.token]).report)
      .to.deep.equal(['The file is invalid: it has a compacted record, which is in no chain'])
  })

  it('covers one partition, while stream verify looks for each token in all of them', async () => {
    const stream = await create('parted', { partitions: 2 })
    const [zero, one] = stream.partitions as [Stream, Stream]
    const [ofZero] = await append(zero, 0, 1) as [AppendResult]
    const [ofOne] = await append(one, 1, 12) as [AppendResult]
    const file = await catenary('prove parted/1 --from start')

    expect(await refusal('prove parted --from start')).to.contain('from parted/0 to parted/1')
    expect(audited(file, stream.id, [one.id, ofOne.token])).to.deep.equal(numbers(1, 12))
    expect(audit(python, file, stream.id, [one.id]).report).to.include(
      `not checked: the other partitions. This is ${one.id}`
    )
    expect(audited(await catenary('prove parted/0 --from start'), stream.id, [stream.id])).to.deep.equal([0])
    const verified = await catenary(`stream verify parted --has ${ofOne.token}`)
    expect(verified.match(/^(verified \S+|not checked: whether the stream was rewritten|nothing up to)/gm)).to.deep
      .equal([
        'verified parted/0:',
        'not checked: whether the stream was rewritten',
        'verified parted/1:',
        'nothing up to'
      ])
    expect(await refusal(`stream verify parted/1 --has ${ofZero.token}`)).to.contain(`doesn't contain ${ofZero.token}`)
  })

  it("fails stream verify if the cluster lists the auditor's stream as a partition of its replacement", async () => {
    const original = await create('original')
    const [kept] = await append(original, 0, 1) as [AppendResult]
    const { id } = await create('replacement', { partitions: 2 })
    const methods = Object.getOwnPropertyDescriptors(ConfirmedNames.prototype)
    ConfirmedNames.prototype.confirmAll = async () => [id, original.id]

    try {
      expect(await refusal(`stream verify replacement --has ${kept.token}`))
        .to.contain(`${original.id} is listed as a partition of ${id}, but`)
    } finally {
      Object.defineProperties(ConfirmedNames.prototype, methods)
    }
  })

  it("fails stream verify if the cluster withholds a partition's genesis until the list is checked", async () => {
    await create('withheld', { partitions: 2 })
    const methods = Object.getOwnPropertyDescriptors(Partition.prototype)
    Object.defineProperty(Partition.prototype, 'genesis', { get: () => undefined })

    try {
      expect(await refusal('stream verify withheld')).to.contain('no node has returned the first description')
    } finally {
      Object.defineProperties(Partition.prototype, methods)
    }
  })

  it('prints the id that stream verify has checked, because a name proves nothing', async () => {
    const { id } = await create('named')

    expect(await catenary('stream verify named')).to.contain(`the chain begins with the id ${id}\n`)
  })

  it("doesn't pass for the whole stream if partitions were added after its last record", async () => {
    const stream = await create('grown')
    await append(stream, 0, 3)
    await stream.alter({ partitions: 2 })
    await append(stream.partitions[1]!, 3, 4)

    expect(audit(python, await catenary('prove grown/0 --from start'), stream.id, [stream.id]).report.join('\n'))
      .to.match(/^not checked: .*other partitions/m)
  })

  it('makes its proofs smaller where the records are large, and larger again after them', async () => {
    const stream = await create('large', {
      segmentBytes: 128 * 1024 * 1024,
      recordBytesMax: LARGE_BLOCK_BYTES_MAX,
      replication: 1
    })
    await append(stream, 0, 5, 8 * 1024 * 1024)
    await append(stream, 5, 100, 10)
    const file = await catenary('prove large --from start')

    expect(audited(file, stream.id, [stream.id])).to.deep.equal(numbers(0, 100))
    // The first proof has only a seal, because a stream's first segment is too small for such a record.
    expect(proofsIn(file).map(proof => (JSON.parse(proof) as { to: number }).to))
      .to.deep.equal([1, 3, 4, 5, 6, 7, 15, 79, 101])
  })

  it('has at most 8,192 records in a proof, and lists at most 10,000 of them as JSON', async () => {
    const stream = await create('many', { content: 'bytes', segmentBytes: 8 * 1024 * 1024 })
    const writer = stream.writer()
    numbers(0, 14_000).forEach(number => writer.write(`${number}`))
    await writer.close()
    const file = await catenary('prove many --from start')
    const verified = JSON.parse(
      await catenary(`verify-proof ${await save('many.proofs', file)} --any-stream --json`)
    ) as object

    expect(proofsIn(file).map(proof => (JSON.parse(proof) as { to: number }).to))
      .to.deep.equal([64, 576, 4_672, 12_864, 14_000])
    expect(verified).to.include({ from: 0, to: 14_000, records: 14_000 }).and.have.property('listed').with.length(
      10_000
    )
  })

  it('is compared with an earlier proof, but not with one outside of it', async () => {
    const stream = await create('compared')
    const all = await append(stream, 0, 30)
    const earlier = all[18]!.height
    await save('earlier.json', encodeProof(await stream.prove(earlier)))
    await save('first.json', encodeProof(await stream.prove(0)))
    await save('all.proofs', await catenary('prove compared --from start'))
    await save('since.proofs', await catenary(`prove compared --from ${earlier + 1}`))

    for (const files of ['earlier.json all.proofs', 'earlier.json since.proofs']) {
      expect(await catenary(`verify-proof ${files} --stream ${stream.id}`))
        .to.contain(`are both valid, and have the same history below height ${earlier + 1}\n`)
    }
    expect(await catenary('verify-proof all.proofs since.proofs --any-stream')).to.contain('are both consistent')
      .and.contain('not checked: the id of the stream')
    for (const files of ['first.json earlier.json', 'since.proofs first.json']) {
      expect(await refusal(`verify-proof ${files} --stream ${stream.id}`)).to.contain('may be of different histories')
    }
  })

  it("fails if the range ends before the earlier proof's record", async () => {
    const stream = await create('short')
    await append(stream, 0, 4)
    await save('kept.json', encodeProof(await stream.prove(3)))
    await save('short.proofs', await catenary('prove short --from start --until 3'))
    await save('long.proofs', await catenary('prove short --from start'))

    expect(await refusal('verify-proof kept.json short.proofs --any-stream'))
      .to.contain('short.proofs lacks the records of kept.json from height 3 on')
    expect(await catenary('verify-proof kept.json long.proofs --any-stream')).to.contain('the same history')
  })

  it("says that it hasn't checked signatures if it trusts one node", async () => {
    await append(await create('trusting'), 0, 10)

    expect(await catenary('stream verify trusting --trust node')).to.contain("not checked: the nodes' signatures")
      .and.not.contain('signed by a majority')
  })

  it('continues when the master is killed, and ends where the stream ended when it began', async () => {
    const stream = await create('failover')
    const all = await append(stream, 0, 30)
    const master = cluster.indexOf((await stream.info()).master!.peerId)
    const stdout = new class extends Sink {
      override _write (chunk: Uint8Array, encoding: string, done: () => void): void {
        if (this.text === '') {
          cluster.killNode(master)
          appending = append(stream, 30, 33)
        }
        super._write(chunk, encoding, done)
      }
    }()
    let appending: Promise<unknown> | undefined
    const { code, stderr } = await runCommand(cluster, ['prove', 'failover', '--from', 'start'], { stdout })
    await appending
    await cluster.startNode(master)

    expect(code, stderr).to.equal(0)
    expect(audited(stdout.text, stream.id, [stream.id, all[29]!.token])).to.deep.equal(numbers(0, 30))
  })

  it('reads archived segments through the nodes, or from the archive alone', async () => {
    const stream = await create('archived')
    const all = await append(stream, 0, 30)
    await stream.erase([all[2]!.token], { delayMs: 0 })
    await erasedInCluster(stream)
    await catenary('archive enable --keep-local 0s')
    await client.cluster.archive.flush()
    await eventually(
      'the nodes have deleted the first segment',
      () =>
        [0, 1, 2].every(node => cluster.pathsOf(node, stream.id, '.data').every(path => !path.includes('/0000000000-')))
    )
    const expected = [0, 1, 'erased', ...numbers(3, 30)]
    const has = [stream.id, all[29]!.token]
    const unmount = mountStore(ARCHIVE, cluster.world.bucket.memory)

    try {
      expect(audited(await catenary('prove archived --from start'), stream.id, has)).to.deep.equal(expected)
      expect(audited(await catenary(`prove archived --from start --archive ${ARCHIVE}`), stream.id, has))
        .to.deep.equal(expected)
      const part = await catenary(
        `prove archived --from ${all[5]!.token} --until ${all[20]!.token} --archive ${ARCHIVE}`
      )
      expect(audited(part, stream.id, [all[5]!.token])).to.deep.equal(numbers(5, 20))
      expect(await catenary(`stream verify archived --archive ${ARCHIVE} --has ${all[5]!.token}`))
        .to.contain('Their heights: 5\n').and.contain(`token to keep: ${all[29]!.token}`)
    } finally {
      unmount()
    }
  })

  it('continues after a restore, if the auditor accepts its recovery', async () => {
    await cluster.stop()
    cluster = await VirtualCluster.start(3, OPTIONS)
    client = await cluster.operator()
    const stream = await create('restored')
    const kept = (await append(stream, 0, 12)).at(-1)!
    cluster = await restoredCluster(cluster)
    client = await cluster.operator()
    const restored = await client.openStream('restored')
    const [next] = await append(restored, 12, 24) as [AppendResult]
    const [{ id: recovery, resumeAt }] = await restored.recoveries() as [Recovery]
    const file = await catenary('prove restored --from start')
    const has = [stream.id, kept.token, next.token]
    await save('restored.proofs', file)
    await save('kept.json', encodeProof(await restored.prove(kept.height)))

    expect(audited(file, stream.id, has, '--recovery', recovery)).to.deep.equal(numbers(0, 24))
    expect(audit(python, file, stream.id, has, '--recovery', recovery).report)
      .to.include(`not checked: records that a recovery may have lost before height ${resumeAt}`)
    expect(audit(python, file, stream.id, has).report)
      .to.deep.equal([`The file is invalid: it rests on the recovery ${recovery}, which isn't accepted`])
    expect(await catenary(`verify-proof kept.json restored.proofs --stream ${stream.id} --recovery ${recovery}`))
      .to.contain('same history').and.contain('24 records with data')
    expect(await refusal(`prove restored --from ${resumeAt - 1}`)).to.contain('LostRecords')
    expect(await catenary(`stream verify restored --has ${kept.token}`)).to.contain(`Their heights: ${kept.height}\n`)

    await catenary('backup after-restore')
    expect(
      audited(
        await catenary('prove restored --from start --archive after-restore'),
        stream.id,
        has,
        '--recovery',
        recovery
      )
    )
      .to.deep.equal(numbers(0, 24))
    expect((await run('backup verify after-restore')).stderr).to.contain('its hashes and signatures are valid')
      .and.contain('not checked: whether your recovery key can restore it').and.contain('--has TOKEN')
  })

  it('is refused by audit.py if the file is empty or cut off, or an argument is no token', async () => {
    const stream = await create('broken')
    await append(stream, 0, 12)
    const file = await catenary('prove broken --from start')
    const reportOf = (text: string): unknown => audit(python, text, stream.id, [stream.id]).report

    expect(reportOf('')).to.deep.equal(['The file is invalid: it is empty'])
    expect(reportOf(file.slice(0, -10))).to.deep.equal(['The file is invalid: its last proof is cut off'])
    expect(audited(file.replaceAll('\n', '\r\n'), stream.id, [stream.id])).to.deep.equal(numbers(0, 12))
    expect([audit(python, file, stream.id, ['']).code, audit(python, file, stream.id, []).code]).to.deep.equal([2, 2])
  })
})

function numbers (from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, index) => from + index)
}
