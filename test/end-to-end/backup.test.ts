import { mkdtemp, open, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { backedUpCatalog } from '../../src/features/backup/sources/backed-up-catalog.js'
import { backupSource } from '../../src/features/backup/sources/backup-source.js'
import { namedStreams } from '../../src/features/backup/sources/catalog-replay.js'
import { copyStream } from '../../src/features/backup/copy/copy-stream.js'
import { beginCut, endCut } from '../../src/features/backup/copy/stream-cut.js'
import { backup, restore, verifyBackup } from '../../src/features/backup/index.js'
import { Pace } from '../../src/features/backup/copy/pace.js'
import {
  ArchiveUnavailableError,
  BrokenChainError,
  InvalidArgumentError,
  InvalidBackupError,
  NotAllowedError,
  StreamNotFoundError,
  StreamUnavailableError
} from '../../src/base/errors.js'
import { systemClock } from '../../src/base/clock.js'
import { fromBase64 } from '../../src/chain/index.js'
import { chooseCut } from '../../src/client/admin/choose-cut.js'
import { encodeOpenProof } from '../../src/protocols/open/codec.js'
import { openStreamOfGroup } from '../../src/features/kafka/group-streams.js'
import { makeKey, OPERATOR_KEY_FILE, peerIdOf } from '../../src/transport/keys.js'
import { flipBit, segmentFilesOf } from '../features/backup/damage.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { addOffsets } from '../features/kafka/add-offsets.js'
import type { FileHandle } from 'node:fs/promises'
import type { StreamEnd } from '../../src/features/backup/copy/stream-cut.js'
import type { Client, Stream, StreamInfo } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
const BLOCK_BYTES = 1024
const SIGNAL = new AbortController().signal

describe('a backup of a cluster', () => {
  let folder: string
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream
  const written: string[] = []

  const write = async (count: number): Promise<void> => {
    const from = written.length
    const texts = Array.from({ length: count }, (_, index) => `${from + index} `.padEnd(BLOCK_BYTES, '.'))
    written.push(...texts)
    await Promise.all(texts.map(async text => orders.append(Buffer.from(text))))
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-backup-'))
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.connect(undefined, {
      keyFile: join(cluster.dir, OPERATOR_KEY_FILE),
      deadlineMs: 300_000
    })
    orders = await client.createStream('orders', {
      content: 'bytes',
      segmentBytes: SEGMENT_BYTES,
      readers: [client.peerId]
    })
    await write(200)
    const group = orders.group('billing', { from: 'start' })
    const deliveries = await group.fetch(100, { waitMs: 20_000 })
    while (deliveries.length < 8) {
      deliveries.push(...await group.fetch(100 - deliveries.length, { waitMs: 20_000 }))
    }
    await Promise.all(deliveries.map(async (delivery, index) => {
      if (index !== 7) {
        await delivery.ack()
      }
    }))
    await group.close()
    const offsets = new Map([[orders.id, { offset: 150, committedMs: 1 }]])
    await addOffsets(await openStreamOfGroup(client, 'team'), new Map([['team', offsets]]), SIGNAL)
    await client.access.group({ name: '@sales', peers: [client.peerId], signal: SIGNAL })
    await client.access.grant({ subject: '@sales', rights: ['append', 'read'], streams: 'ord*' })
  })

  after(async () => {
    await cluster.stop()
    await rm(folder, { recursive: true })
  })

  it('continues after an interruption, reads only what changed later, and is valid without a cluster', async () => {
    const stop = new AbortController()
    const interrupted = backup(client, folder, {
      signal: stop.signal,
      onProgress: ({ bytes }) => {
        if (bytes > SEGMENT_BYTES) {
          stop.abort(new Error('killed'))
        }
      }
    })
    expect((await failureOf(interrupted)).message).to.equal('killed')
    expect(await failureOf(verifyBackup(folder))).to.be.instanceOf(InvalidBackupError)

    const first = await backup(client, folder)
    expect(first).to.include({ run: 1, streams: 1, groups: 2 })
    const { bytes } = await verifyBackup(folder)
    expect(bytes).to.be.greaterThan(200 * BLOCK_BYTES)
    expect(first.bytes).to.be.lessThan(bytes - SEGMENT_BYTES / 2)

    await write(10)
    const second = await backup(client, folder)
    expect(second.bytes).to.be.within(10 * BLOCK_BYTES, 15 * BLOCK_BYTES)
    // the catalog has recorded the previous run
    const third = await backup(client, folder)
    expect(third.bytes).to.be.within(1, BLOCK_BYTES)
    const verified = await verifyBackup(folder)
    expect(verified).to.include({ run: 3, streams: 1, groups: 2, bytes: bytes + second.bytes + third.bytes })
    expect(verified.errors).to.have.length(0)
    expect((await verifyBackup(folder, { run: 1 })).bytes).to.equal(bytes)
  })

  it('names a damaged file, which the next run copies again after it was deleted', async () => {
    const file = (await segmentFilesOf(folder, orders.id))[1]!
    await flipBit(file)

    const { errors } = await verifyBackup(folder)
    expect(errors).to.have.length(1)
    expect(errors[0]).to.be.instanceOf(InvalidBackupError).with.property('message').that.includes(file)
    await rm(file)
    expect((await verifyBackup(folder)).errors).to.have.length(1)
    expect((await backup(client, folder)).bytes).to.be.within(SEGMENT_BYTES / 2, SEGMENT_BYTES)
    expect((await verifyBackup(folder)).errors).to.have.length(0)
  })

  it('copies an unchanged stream again after its folder was deleted', async () => {
    await rm(join(folder, 'streams', orders.id), { recursive: true })
    await backup(client, folder)

    expect((await verifyBackup(folder)).errors).to.have.length(0)
  })

  it('has no erased data in any file after the next run', async () => {
    const marker = 'a personal record'
    const filesWithMarker = async (): Promise<string[]> => await filesWith(folder, marker)
    const people = await client.createStream('people', { content: 'bytes' })
    const { token } = await people.append(marker)
    await backup(client, folder)
    expect(await filesWithMarker()).to.have.length(1)

    await people.erase([token], { delayMs: 0 })
    await backup(client, folder)
    expect(await filesWithMarker()).to.have.length(0)
    expect((await verifyBackup(folder)).errors).to.have.length(0)

    // no later run has a removed stream, but earlier ones keep its files
    const former = await client.createStream('former', { content: 'bytes' })
    const appended = await former.append(marker)
    await backup(client, folder)
    await former.erase([appended.token], { delayMs: 0 })
    await former.remove()
    await backup(client, folder)
    expect(await filesWithMarker()).to.have.length(0)
  })

  it('offers every segment with the open proof that the nodes have, also after a trim', async () => {
    const [partly, wholly] = await Promise.all(['partly', 'wholly'].map(async name => {
      const stream = await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES })
      for (const erasable of [false, true, false]) {
        await stream.append('a record')
        await stream.alter({ erasable })
      }
      return stream
    })) as [Stream, Stream]
    await partly.trim({ before: (await partly.info()).segments[1]!.baseHeight })
    await wholly.append('a record') // so that its first segment is open, and empty
    await wholly.trim({ before: 'end' })
    const reader = await cluster.connect()
    await client.access.grant({ subject: reader.peerId, rights: ['observe', 'read'], streams: '*' })
    await backup(reader, folder)

    const opened = await BackupFolder.open(folder)
    const { streams, catalog } = await opened.manifest()
    const named = namedStreams(await backedUpCatalog(opened, SIGNAL))
    expect(streams.map(({ id }) => id)).to.have.members(named.map(({ stream }) => stream))
    expect(streams.map(({ name }) => name)).to.include('orders/groups/billing')
    expect(streams.filter(({ openProof }) => openProof != null).map(({ name }) => name))
      .to.have.members(['partly', 'wholly'])
    for (const stream of streams) {
      const source = await backupSource(opened, stream)
      const request = { genesisBytes: fromBase64(stream.genesis), verify: opened.verify, clock: systemClock }
      const { segments } = await (await client.openStream(stream.id)).info()
      const cut = await chooseCut({ ...request, sources: [source] }, SIGNAL)
      expect([cut.segment.segment, cut.height], stream.name).to.deep.equal([segments.at(-1)!.segment, stream.end])

      const { members } = await client.recoverer.survey(stream.id, SIGNAL)
      for (const { segment } of segments) {
        const { openProof } = segment === cut.segment.segment ? cut : (await source.segment(segment, SIGNAL))!
        const own = (await members[0]!.segment(segment, SIGNAL))!.openProof
        expect(encodeOpenProof({ ...openProof, certificate: own.certificate })).to.deep.equal(encodeOpenProof(own))
      }
    }
    expect((await (await backupSource(opened, catalog)).segment(catalog.id, SIGNAL))!.end).to.equal(catalog.end)
    await Promise.all([partly.remove(), wholly.remove()])
  })

  it('moves only the start of a stream that is trimmed beyond its cut before it is copied', async () => {
    const stream = await client.createStream('brisk', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    await stream.append('an old snapshot')
    const { first } = stream.parts
    const cut = await endCut(beginCut(first, await first.provenDescriptor(SIGNAL)), undefined, SIGNAL)
    const from = await stream.trim({ before: 'end' })
    await stream.append('a new snapshot')
    const path = await mkdtemp(join(tmpdir(), 'catenary-backup-'))
    try {
      const copied = await copyStream(cut, undefined, {
        folder: await BackupFolder.claim(path, stream.id),
        pace: new Pace(undefined),
        onRead: () => {},
        archivedBelow: async () => 0,
        openProofOf: async wanted =>
          await client.recoverer.openProofOf(wanted, { members: new Map(), removed: new Map() }, SIGNAL),
        signal: SIGNAL
      })
      expect(copied).to.include({ from, end: from })
    } finally {
      await rm(path, { recursive: true })
      await stream.remove()
    }
  })

  it('names its recovery keys at the first run and streams with other ones, and tests a key', async () => {
    const directory = join(cluster.dir, 'keyed')
    const first = await runCommand(cluster, ['backup', directory])
    expect(first.stderr).to.include(`A restore needs one of these recovery keys: ${client.peerId}`)
    expect((await runCommand(cluster, ['backup', directory])).stderr).not.to.include('recovery key')

    const other = peerIdOf(await makeKey(join(cluster.dir, 'other.key')))
    const own = await runCommand(cluster, ['backup', 'verify', directory, '--key', OPERATOR_KEY_FILE])
    const wrong = await runCommand(cluster, ['backup', 'verify', directory, '--key', 'other.key'])
    expect([own.code, wrong.code]).to.deep.equal([0, 1])
    expect(wrong.stderr).to.include(`key ${other} can't restore orders`).and.include(client.peerId)

    // a master seals its segment within a second after a change of the keys, unless it is malicious
    const descriptor = await orders.parts.first.provenDescriptor(SIGNAL)
    orders.parts.first.provenDescriptor = async () => ({ ...descriptor, recoveryKeys: [other] })
    const { outdated } = await backup(client, directory).finally(() =>
      Reflect.deleteProperty(orders.parts.first, 'provenDescriptor')
    )
    expect(outdated).to.deep.equal([{ name: 'orders', recoveryKeys: [other] }])
  })

  it('believes no trim, lock, setting, end or block that only one node reports', async () => {
    const stream = await client.openPartition('orders')
    const { end } = await stream.tail()
    await eventually('the other nodes know the end', async () => await stream.witnessedEnd(SIGNAL) === end)
    const info = await stream.info()
    const lie = async (told: Partial<StreamInfo>): Promise<StreamEnd> => {
      Object.assign(stream, {
        info: async () => ({ ...info, ...told }),
        heightOf: async () => 1
      })
      return await endCut(beginCut(stream, await stream.provenDescriptor(SIGNAL)), undefined, SIGNAL).finally(() => {
        Reflect.deleteProperty(stream, 'info')
        Reflect.deleteProperty(stream, 'heightOf')
      })
    }
    const { settings } = await lie({ settings: { ...info.settings, retention: { bytes: 1, ageMs: 0, segments: 0 } } })
    expect(settings.retention).to.equal(undefined)
    const cut = await lie({ segments: info.segments.slice(1), locked: true })
    expect(cut).to.include({ firstSegment: 0, from: 0, end })

    const path = await mkdtemp(join(tmpdir(), 'catenary-backup-'))
    try {
      const other = await BackupFolder.claim(path, stream.id)
      const context = {
        folder: other,
        pace: new Pace(undefined),
        onRead: () => {},
        archivedBelow: async () => 0,
        openProofOf: async () => ({ producersFrames: [] }),
        signal: SIGNAL
      }
      const differing = { ...cut, receipt: { ...cut.receipt!, hash: new Uint8Array(32) } }
      expect(await failureOf(copyStream(differing, undefined, context))).to.be.instanceOf(BrokenChainError)
      expect((await copyStream(cut, undefined, context)).isLocked).to.equal(false)
    } finally {
      await rm(path, { recursive: true })
    }
  })

  it('takes permissions from the catalog, and settings and locks from seals', async () => {
    const closed = await client.createStream('closed', { content: 'bytes' })
    await closed.alter({ erasable: false, readers: [client.peerId] })
    await closed.lock()
    const info = closed.parts.first.info.bind(closed.parts.first)
    closed.parts.first.info = async () =>
      await info().then(told => ({ ...told, settings: { ...told.settings, readers: ['*'] } }))
    const openPartition: Client['openPartition'] = async (...parameters) =>
      parameters[0] === closed.id ? closed.parts.first : await client.openPartition(...parameters)
    const { peerId, access, cluster, recoverer } = client
    await backup({ peerId, access, cluster, recoverer, openPartition } as Client, folder)

    const { streams } = await (await BackupFolder.open(folder)).manifest()
    const { settings, isLocked } = streams.find(({ name }) => name === 'closed')!
    expect(isLocked).to.equal(true)
    expect(settings.erasable).not.to.equal(true)
    expect(settings.readers).to.deep.equal([client.peerId])
    await closed.remove()
  })

  it('fails rather than believe one node that a stream was removed, or that the catalog is empty', async () => {
    const { peerId, access, cluster, recoverer } = client
    const catalog = await client.openStream((await BackupFolder.open(folder)).cluster)
    const openPartition: Client['openPartition'] = async (id, options) =>
      id === orders.id ? Promise.reject(new StreamNotFoundError('orders')) : client.openPartition(id, options)
    expect(await failureOf(backup({ peerId, access, cluster, recoverer, openPartition } as Client, folder)))
      .to.be.instanceOf(StreamNotFoundError)

    const path = await mkdtemp(join(tmpdir(), 'catenary-backup-'))
    catalog.parts.first.frames = async function* () {}
    try {
      expect(await failureOf(backup(client, path))).to.be.instanceOf(StreamUnavailableError)
    } finally {
      Reflect.deleteProperty(catalog.parts.first, 'frames')
      await rm(path, { recursive: true })
    }
  })

  it('leaves out a stream that is removed meanwhile', async () => {
    const { peerId, access, cluster, recoverer } = client
    const brief = await client.createStream('brief', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    const openPartition: Client['openPartition'] = async (...parameters) =>
      parameters[0] === brief.id
        ? brief.remove().then(async () => Promise.reject(new StreamNotFoundError('brief')))
        : client.openPartition(...parameters)

    expect((await backup({ peerId, access, cluster, recoverer, openPartition } as Client, folder)).removed).to.deep
      .equal([
        'brief'
      ])
  })

  it('names the file for which the disk is full, keeps earlier runs valid, and continues', async () => {
    const large = await client.createStream('large', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    await large.append('first')
    const { run } = await backup(client, folder)
    await Promise.all(Array.from({ length: 80 }, async () => await large.append(Buffer.alloc(BLOCK_BYTES))))
    const handle = await open(join(folder, 'catenary.json'))
    await handle.close()
    const files = Object.getPrototypeOf(handle) as { writeFile: (this: FileHandle, bytes: Uint8Array) => Promise<void> }
    const { writeFile } = files
    // the frames of a sealed segment don't fit
    files.writeFile = async function (bytes) {
      if (bytes.length > SEGMENT_BYTES / 2) {
        throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
      }
      await writeFile.call(this, bytes)
    }
    const failure = await failureOf(backup(client, folder)).finally(() => Object.assign(files, { writeFile }))

    expect(failure).to.be.instanceOf(ArchiveUnavailableError).with.property('message').that
      .includes(`streams/${large.id}/0000000000-`).and.includes('Free some disk space')
    expect((await readdir(join(folder, 'streams', large.id))).filter(name => name.endsWith('.tmp'))).to.deep.equal([])
    expect(await verifyBackup(folder)).to.deep.include({ run, errors: [] })
    expect((await backup(client, folder)).bytes).to.be.within(80 * BLOCK_BYTES, 2 * SEGMENT_BYTES)
    expect(await verifyBackup(folder)).to.deep.include({ run: run + 1, errors: [] })
    await large.remove()
  })

  it('requires permissions, and a directory of its own', async () => {
    const refused = await failureOf(backup(await cluster.connect(), folder))
    expect(refused).to.be.instanceOf(NotAllowedError).with.property('right', 'observe')

    const reader = await cluster.connect()
    await client.access.grant({ subject: reader.peerId, rights: ['observe', 'read', 'consume'], streams: '*' })
    const stolen = await failureOf(restore(reader, folder))
    expect(stolen).to.be.instanceOf(NotAllowedError).with.property('right', 'operate')

    const other = await mkdtemp(join(tmpdir(), 'catenary-foreign-'))
    await writeFile(join(other, 'letter.txt'), '')
    expect(await failureOf(backup(client, other))).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .includes('letter.txt')
    await rm(other, { recursive: true })
  })
})
