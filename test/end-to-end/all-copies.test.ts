/**
 * Holds the list "Copies of a block's data" in `docs/architecture.md`. A capability that copies data adds itself here.
 */
import { open, readdir, readFile, writeFile } from 'node:fs/promises'
import { extname, join, relative } from 'node:path'
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { compressZstd } from '../../src/chain/packs/codecs.js'
import { Codec, framesOf, hashOfKey, parsePack, seedOf, unpackFrames } from '../../src/chain/index.js'
import { decompressRecords } from '../../src/features/kafka/wire/compression.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { contains, filesWith } from '../cluster/data-files.js'
import { eventually } from '../cluster/eventually.js'
import { largeBuffersWith } from '../cluster/held-memory.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand } from '../cluster/run-command.js'
import { MemoryStore } from '../features/archive/memory-store.js'
import { brokersAt, TransactionalClient } from '../features/kafka/transactional-client.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { KnownKey } from '../../src/features/http-api/keys/known-key.js'
import { heldObjects } from '../cluster/held-memory.js'
import type { Client, Group, Stream } from '../../src/api/surface.js'

const MARKER = 'ada@example.org'
const ARCHITECTURE = new URL('../../../docs/architecture.md', import.meta.url)
const SEGMENT_BYTES = 64 * 1024
const SMALL = { segmentBytes: SEGMENT_BYTES }
const LAST = 'the last record'
/** a read that is in progress may still use a buffer whose uninitialised part has freed bytes */
const BUFFERS_TIMEOUT_MS = 20_000

interface Copier {
  /** makes a copy of the marked records */
  readonly copy?: () => Promise<unknown>
  /** returns all text that can be read through it */
  readonly read: () => Promise<string>
}

describe('erasing a record', () => {
  const logged: string[] = []
  /** The archive and the backup are in buckets that keep the versions of overwritten objects. */
  const buckets = { archive: new MemoryStore(), backup: new MemoryStore() }
  const unmounts: Array<() => void> = []
  let cluster: LocalCluster
  let client: Client
  let orders: Stream
  let httpPorts: number[]
  let liveReader: Response | undefined
  let kafkaPorts: number[]
  let marked = 0
  let refunding: TransactionalClient | undefined

  const catenary = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await runCommand(cluster, line.split(' '))
    logged.push(stderr)
    expect(code, `${line}: ${stderr}`).to.equal(0)
    return stdout
  }
  const appendMarked = async (): Promise<void> => {
    marked++
    await orders.append({ key: 'ada', value: `an order of ${MARKER}.` }, { ack: 'all' })
  }
  const textOf = async (name: string): Promise<string> => await catenary(`read ${name} --json`)
  /** Returns the files, objects and earlier versions that contain a text, by their paths in the cluster's directory. */
  const holdersOf = async (text: string | Uint8Array): Promise<Map<string, Buffer>> => {
    const found = new Map<string, Buffer>()
    for (const path of await filesWith(cluster.dir, text)) {
      found.set(relative(cluster.dir, path), await readFile(path).catch(() => Buffer.alloc(0)))
    }
    for (const [name, { objects, versions }] of Object.entries(buckets)) {
      const earlier = versions.map(one => [`version ${one.version} of ${one.key}`, one] as const)
      for (const [key, { data }] of [...objects, ...earlier]) {
        const bytes = Buffer.from(data.buffer, data.byteOffset, data.length)
        if (contains(bytes, text)) {
          found.set(`${name}/${key}`, bytes)
        }
      }
    }
    return found
  }
  const pathsWith = async (text: string | Uint8Array): Promise<string[]> => [...(await holdersOf(text)).keys()]
  /** Returns the marker once for each file with it whose path matches. */
  const inFiles = async (path: RegExp): Promise<string> =>
    (await pathsWith(MARKER)).filter(file => path.test(file)).map(() => MARKER).join()
  /** Returns the marker if an index whose path matches has the hash of its key. Indexes have no data. */
  const inIndexes = async (path: RegExp): Promise<string> => {
    const hash = Buffer.from(Int32Array.of(hashOfKey(Buffer.from('ada'))).buffer)
    const names = (await readdir(cluster.dir, { recursive: true })).filter(name => path.test(name))
    const files = await Promise.all(names.map(async name => await readFile(join(cluster.dir, name))))
    return files.some(file => file.includes(hash)) ? MARKER : ''
  }
  const untilOnlyArchived = async (stream: string): Promise<void> => {
    await eventually('only the archive has it', async () => {
      const { streams } = await client.cluster.archive.status()
      return streams.some(({ name, archived, localCopies }) => name === stream && archived > 0 && localCopies === 0)
    })
  }
  /** Consumes with a handler whose error quotes the marked records, until a condition holds. */
  const failUntil = async (group: Group, isDone: () => Promise<boolean>, failsAlways = false): Promise<void> => {
    await group.create()
    const stop = new AbortController()
    const consuming = group.consume(({ record: block }) => {
      if (failsAlways || block.text().includes(MARKER)) {
        throw new Error(`no account for ${MARKER}`)
      }
    }, { signal: stop.signal, onError: () => {}, onPause: () => {} })
    await eventually(`group ${group.name} has failed`, isDone).finally(() => {
      stop.abort()
    })
    await consuming
  }

  const COPIERS: Record<string, Copier> = {
    'segment files': { read: async () => await inFiles(/streams.*\.data$/) },
    'packed files': {
      copy: async () => {
        await catenary('stream create parcels --content records --compression zstd --segment-size 1MiB')
        const parcels = await client.openStream('parcels')
        // the first segment is packed, and the open one has its second file
        for (let count = 0; count < 14; count++) {
          await parcels.append({ key: 'alan', value: 'x'.repeat(100_000) }, { ack: 'all' })
          if (count % 10 === 0) {
            await parcels.append({ key: 'ada', value: MARKER }, { ack: 'all' })
          }
        }
        await eventually(
          'both have it',
          async () => await inFiles(/\.packed$/) !== '' && await inFiles(/\.packing$/) !== ''
        )
      },
      read: async () => await inFiles(/\.pack(?:ed|ing)$/)
    },
    'the journal': {
      // a node uses it for small writes while others are in flight
      copy: async () => {
        const others = await Promise.all(
          Array.from(
            { length: 8 },
            async (_, index) => await client.createStream(`other-${index}`, { content: 'bytes', ...SMALL })
          )
        )
        await eventually('the journal has it', async () => {
          await Promise.all([...others.map(async other => await other.append('x', { ack: 'all' })), appendMarked()])
          await orders.append({ key: 'alan', value: 'x' }, { ack: 'all' })
          return await inFiles(/node-\d.*journal/) !== ''
        })
        await orders.append({ key: 'alan', value: LAST }, { ack: 'all' })
      },
      read: async () => await inFiles(/node-\d.*journal/)
    },
    'key indexes': {
      copy: async () => await catenary('read orders --record-key ada'),
      read: async () => await inIndexes(/\.keys/)
    },
    'id logs': {
      copy: async () => {
        const hooks = await client.createStream('hooks', { content: 'records', ...SMALL })
        await hooks.append({ key: 'ada', value: 'a webhook' }, { id: MARKER, ack: 'all' })
      },
      // Only the record itself should ever have its id.
      read: async () => {
        const streams = await Promise.all(
          ['hooks', 'hooks/groups/~ids'].map(async name => await client.openStream(name))
        )
        return await inFiles(new RegExp(streams.map(({ id }) => id).join('|')))
      }
    },
    'the tail cache': { read: async () => await textOf('orders') },
    'the newest frames': {
      // Shards keep them while they have readers, and until they have been idle for two seconds.
      copy: async () => {
        const chat = await client.createStream('chat', { content: 'records', ...SMALL })
        await textOf('chat')
        await chat.append({ key: 'ada', value: MARKER }, { ack: 'all' })
      },
      read: async () => await textOf('chat')
    },
    'maps of files': { read: async () => await catenary('read orders --limit 1 --json') },
    'recently found records': {
      copy: async () => {
        const carts = await client.createStream('carts', { keyIndex: true, ...SMALL })
        await carts.append({ key: 'ada', value: MARKER }, { ack: 'all' })
      },
      read: async () => await catenary('read carts --record-key ada')
    },
    "the Kafka gateway's cache": { read: readWithKafka },
    "the HTTP API's recent pages": {
      // A live reader stays until the end of the test, so that the node keeps following the stream.
      copy: async () => {
        liveReader = await fetch(`http://127.0.0.1:${httpPorts[0]}/v1/records/chat?offset=now&live=sse`)
      },
      read: async () => await (await fetch(`http://127.0.0.1:${httpPorts[0]}/v1/records/chat`)).text()
    },
    "the HTTP API's states of keys": {
      copy: async () => {
        await client.createStream('answers', { keyIndex: true, ...SMALL })
        const url = `http://127.0.0.1:${httpPorts[0]}/v1/stream/answers/eve`
        await fetch(url, { method: 'PUT' })
        await fetch(url, { method: 'POST', headers: { 'stream-closed': 'true', 'stream-seq': MARKER } })
      },
      read: async () => (await heldObjects(KnownKey)).map(({ state }) => state?.seq).join()
    },
    'repair and quarantine': {
      copy: async () => {
        const [sealed] = (await filesWith(join(cluster.data(0), 'streams', orders.id), MARKER)).sort()
        await using file = await open(sealed!, 'r+')
        await file.write('X', (await readFile(sealed!)).indexOf(MARKER) + MARKER.length)
        await client.scrub()
        // The scrub only marks the segment. Its file is moved when the repair begins.
        await eventually('the damaged file is set aside', async () => await inFiles(/quarantined/) !== '')
      },
      read: async () => await inFiles(/quarantined/)
    },
    'survivors of compactions': {
      copy: async () => {
        await catenary('stream create users --compact --segment-size 64KiB')
        const users = await client.openStream('users')
        for (const version of ['superseded', 'surviving']) {
          await users.append({ key: 'ada', value: `${version}: ${MARKER}` }, { ack: 'all' })
          await users.compact()
        }
      },
      read: async () => await textOf('users')
    },
    pipelines: {
      copy: async () => {
        await client.createStream('invoices', { content: 'records', ...SMALL })
        const stop = new AbortController()
        const piping = orders.pipe(await client.openStream('invoices'), { name: 'billing', signal: stop.signal })
        await eventually('all is copied', async () => (await textOf('invoices')).includes(LAST))
        stop.abort()
        await piping
      },
      read: async () => await textOf('invoices')
    },
    'dead-letter streams': {
      copy: async () => {
        const dead = await client.createStream('orders.dead', { content: 'records', ...SMALL })
        const group = orders.group('mailing', { from: 'start', maxDeliveries: 1, deadLetters: 'orders.dead' })
        await failUntil(group, async () => (await dead.tail()).end === marked)
      },
      read: async () => await textOf('orders.dead')
    },
    'trimmed files and objects': {
      copy: async () => {
        const notes = await client.createStream('notes', { content: 'records', ...SMALL })
        await notes.append({ key: 'ada', value: MARKER }, { ack: 'all' })
        await client.cluster.archive.flush({ stream: notes.id })
        await notes.trim({ before: 'end' })
      },
      read: async () => await inFiles(new RegExp((await client.openStream('notes')).id))
    },
    'reasons of dead letters': {
      copy: async () => {
        const group = orders.group('billing', { from: 'start', maxDeliveries: 1 })
        await failUntil(group, async () => (await group.deadLetters()).length === marked)
      },
      read: async () => await catenary('group dead-letters orders billing')
    },
    'the reason of a suspended group': {
      copy: async () => {
        const group = orders.group('shipping', { from: 'start' })
        await failUntil(group, async () => (await group.info()).resumesItself, true)
      },
      read: async () => await catenary('group info orders shipping')
    },
    'records that transactions have staged': {
      copy: async () => {
        marked++
        await client.transaction(tx => {
          tx.append(orders, { key: 'ada', value: `an order of ${MARKER}.` })
        })
        // an open transaction is kept, and an aborted one is not
        await client.createStream('refunds', { content: 'records', ...SMALL })
        refunding = new TransactionalClient(brokersAt(kafkaPorts), 'refunding')
        await refunding.init({ timeoutMs: 600_000 })
        await refunding.add('refunds')
        await refunding.produce('refunds', [MARKER])
        await refunding.end('abort')
        await refunding.add('refunds')
        await refunding.produce('refunds', [LAST])
      },
      read: async () => {
        const staging = (await client.listStreams()).filter(({ name }) => name.includes('/transactions-'))
        return await inFiles(new RegExp(staging.map(({ stream }) => stream).join('|')))
      }
    },
    'the archive': {
      copy: async () => {
        await catenary('stream create letters --content records --segment-size 64KiB --keep-local 0s')
        const letters = await client.openStream('letters')
        await letters.append({ key: 'ada', value: `a letter to ${MARKER}` })
        for (let count = 0; count < 20; count++) {
          await letters.append({ key: 'alan', value: 'x'.repeat(SEGMENT_BYTES / 10) })
        }
        await untilOnlyArchived('letters')
      },
      read: async () => await inFiles(/archive.*\.segment$/)
    },
    'kept key indexes': {
      copy: async () => {
        await catenary('stream create trail --key-index --segment-size 64KiB --keep-local 0s')
        const trail = await client.openStream('trail')
        await trail.append({ key: 'ada', value: 'a login' })
        for (let count = 0; count < 20; count++) {
          await trail.append({ key: 'alan', value: 'x'.repeat(SEGMENT_BYTES / 10) })
        }
        await untilOnlyArchived('trail')
      },
      read: async () => await inIndexes(new RegExp(`${(await client.openStream('trail')).id}.*\\.keys`))
    },
    backups: {
      copy: async () => await catenary('backup backup'),
      read: async () => await inFiles(/backup/)
    },
    'reused buffers': {
      // as for a large batch of a Kafka producer: the smaller ones that follow don't overwrite its end
      copy: async () => {
        const records = Buffer.alloc(4 * 1024 * 1024)
        records.write(MARKER, records.length - MARKER.length)
        decompressRecords(Codec.zstd, compressZstd(records)!)
      },
      read: async () => (await largeBuffersWith(MARKER)).map(bytes => `${MARKER} in ${bytes} bytes`).join()
    }
  }

  async function readWithKafka (): Promise<string> {
    const kafka = new kafkajs.Kafka({ brokers: [`127.0.0.1:${kafkaPorts[0]}`], logLevel: kafkajs.logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: `reader-${logged.length}`, maxWaitTimeInMs: 100 })
    let text = ''
    try {
      await consumer.subscribe({ topic: 'orders', fromBeginning: true })
      await consumer.run({
        autoCommit: false,
        eachMessage: async ({ message }) => {
          text += String(message.value)
        }
      })
      return await eventually('the last record is read', async () => text.includes(LAST) ? text : undefined)
    } finally {
      await consumer.disconnect()
    }
  }

  before(async () => {
    kafkaPorts = await freePorts(3)
    httpPorts = await freePorts(3)
    cluster = await LocalCluster.start(3, {
      kafkaPorts,
      httpPorts,
      hasArchive: true,
      onLog: ({ message }) => logged.push(message)
    })
    for (const [name, bucket] of Object.entries(buckets)) {
      bucket.versioning = {}
      unmounts.push(mountStore(join(cluster.dir, name), bucket))
    }
    client = await cluster.operator()
    await catenary('archive enable')
    orders = await client.createStream('orders', { keyIndex: true, ...SMALL })
    // this one is in a sealed segment, and later ones are in the open segment
    await appendMarked()
    for (let count = 0; count < 10; count++) {
      await orders.append({ key: 'alan', value: 'x'.repeat(SEGMENT_BYTES / 10) }, { ack: 'all' })
    }
  })
  after(async () => {
    refunding?.close()
    await liveReader?.body?.cancel()
    await cluster.stop()
    unmounts.forEach(unmount => unmount())
  })

  it('is tested with everything that the architecture lists as a copy', async () => {
    const [, table] = /## Copies of a block's data[^|]*([^]*?)\n\n/.exec(await readFile(ARCHITECTURE, 'utf8'))!
    const listed = table!.split('\n').slice(2).map(row => row.split('|')[1]!.trim())
    expect(listed).to.deep.equal(Object.keys(COPIERS))
  })

  it('removes it from everything that has copied it, from all files, logs and reused buffers', async () => {
    for (const [name, { copy, read }] of Object.entries(COPIERS)) {
      await copy?.()
      expect(await read(), `${name}, before`).to.contain(MARKER)
    }

    await textOf('chat')
    const chat = await client.openStream('chat')
    await chat.append({ key: 'ada', value: MARKER }, { ack: 'all' })
    await chat.eraseKey('ada', { delayMs: 0 })
    await catenary('stream erase orders --record-key ada --now --no-tombstone')
    await catenary('stream erase parcels --record-key ada --now --no-tombstone')
    await catenary('stream erase users --record-key ada --now')
    await catenary('stream erase carts --record-key ada --now --no-tombstone')
    await catenary('stream erase answers --record-key eve --now')
    await catenary('stream erase hooks --record-key ada --now')
    await catenary('stream erase notes --record-key ada --now')
    await catenary('stream erase letters --record-key ada --now')
    await catenary('stream erase trail --record-key ada --now --no-tombstone')
    // Concurrent reports would keep the nodes, which share this process, from erasing.
    const erased = ['orders', 'chat', 'carts', 'answers', 'parcels', 'users', 'hooks', 'notes', 'letters', 'trail']
    for (const name of [...erased, 'invoices', 'orders.dead']) {
      await erasedInCluster(await client.openStream(name))
    }
    // a backup and a search of files would fill the buffers again, because they run in the nodes' process here
    const { 'reused buffers': buffers, ...others } = COPIERS
    await eventually('no buffer has it', async () => await buffers!.read() === '', BUFFERS_TIMEOUT_MS)
    await catenary('backup backup')

    for (const [name, { read }] of Object.entries(others)) {
      expect(await read(), `${name}, afterwards`).not.to.contain(MARKER)
    }
    expect(await pathsWith(MARKER)).to.deep.equal([])
    expect(await refunding!.end('commit')).to.equal(0)
    // a commit is answered after five seconds, even if its records are still being written
    await eventually('the open transaction is written', async () => (await textOf('refunds')).includes(LAST))
    expect(logged.filter(line => line.includes(MARKER))).to.deep.equal([])
    // a manifest has the state of each group in base64
    for (const [, manifest] of [...await holdersOf('"groups"')].filter(([path]) => path.startsWith('backup'))) {
      const { groups } = JSON.parse(manifest.toString()) as { groups: Array<{ state: string }> }
      expect(groups.filter(({ state }) => Buffer.from(state, 'base64').includes(MARKER))).to.deep.equal([])
    }
  })

  it('removes the text and the seed from a packed, archived and backed-up segment, whose proofs still verify', async () => {
    const secret = 'grace@example.org'
    const stream = await client.createStream('visits', { content: 'bytes', compression: 'zstd', ...SMALL })
    const results = await Promise.all(
      ['before', secret, 'after'].map(async text => await stream.append(text.padEnd(200)))
    )
    for (let count = 0; count < 10; count++) {
      await stream.append('x'.repeat(SEGMENT_BYTES / 10))
    }
    const kinds = async (text: string | Uint8Array): Promise<string[]> =>
      (await pathsWith(text)).filter(path => !path.endsWith('journal'))
        .map(path => `${/node|archive|backup/.exec(path)![0]}${extname(path)}`).sort()
    await eventually(
      'it is packed and archived',
      async () => (await kinds(secret)).join() === 'archive.segment,node.packed,node.packed,node.packed'
    )
    await catenary('backup backup')
    const files = [...await holdersOf(secret)].flatMap(([path, file]) => path.endsWith('journal') ? [] : [file])
    const packs = files.map(file => parsePack(file.subarray(file.readUInt32LE(8))))
    const frame = [...framesOf(unpackFrames(packs[0]!))].find(({ end }) => end > results[1]!.height)!
    expect([packs.length, frame.count, await kinds(seedOf(frame))]).to.deep.equal([5, 3, await kinds(secret)])

    await stream.erase([results[1]!], { delayMs: 0 })
    await erasedInCluster(stream)
    await catenary('backup backup')

    expect([await pathsWith(secret), await pathsWith(seedOf(frame))]).to.deep.equal([[], []])
    for (const { token } of [results[0]!, results[2]!]) {
      for (const source of ['', ' --archive archive', ' --archive backup']) {
        await writeFile(join(cluster.dir, 'proof.json'), await catenary(`prove visits ${token}${source}`))
        await catenary(`verify-proof proof.json --stream ${stream.id}`)
      }
    }
    const { size, storedBytes } = JSON.parse(await catenary('stream info visits --json')) as {
      size: { bytes: number },
      storedBytes: number
    }
    expect(storedBytes).to.be.within(4_096, size.bytes / 2)
  })
})
