import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'chai'
import { PipelineStoppedError, ProducerForgottenError, StreamLockedError } from '../../../src/base/errors.js'
import { PipelineLock } from '../../../src/features/pipelines/client/pipeline-lock.js'
import { decodePipelineCheckpoint, signPipelineCheckpoint } from '../../../src/features/pipelines/client/checkpoint.js'
import { pipelineStreamName } from '../../../src/chain/index.js'
import { verifySignature } from '../../chain/examples.js'
import { fakePeerId, fakeSigner } from '../../client/fake-keys.js'
import { eventually } from '../../cluster/eventually.js'
import { patientClock } from '../../patient-clock.js'
import { someId } from '../../protocols/world.js'
import { appendNumbers, collect, numbers, rejection, setup, text } from '../../client/support.js'
import type { FakeNode } from '../../client/fake-node.js'
import type { Client, Stream } from '../../../src/api/surface.js'

/** what a pipeline waits for when it is stopped is soon over */
const clock = {
  ...patientClock,
  delay: async (ms: number, signal?: AbortSignal) => {
    await patientClock.delay(ms / 100, signal)
  }
}
/** and it does soon what it does from time to time */
const hasty = { ...clock, after: (ms: number, call: () => void) => patientClock.after(ms === 1_000 ? 10 : ms, call) }

/** a map that fails is soon tried again */
const impatient = { ...clock, after: (ms: number, call: () => void) => patientClock.after(ms / 50, call) }

const me = { signer: fakeSigner(fakePeerId('me')), verify: verifySignature }

describe('a pipeline that is stopped, or can not write', () => {
  const clients: Client[] = []
  afterEach(async () => {
    await Promise.all(
      clients.splice(0).map(async client => {
        await client.close({ timeoutMs: 0 })
      })
    )
  })

  const start = async (
    paced = clock
  ): Promise<{ client: Client, source: Stream, target: Stream, written: () => string[], node: FakeNode }> => {
    const { client, stream, cluster } = await setup({ clock: paced })
    clients.push(client)
    const target = await client.createStream('made', { content: 'bytes' })

    return {
      client,
      source: stream,
      target,
      written: () => cluster.log(target.id).data.map(text),
      node: cluster.node(0)
    }
  }
  /** No append to the stream is answered, and none is written, until it returns is called. */
  const cut = (node: FakeNode, { id }: Stream): () => void => {
    const append = node.append.bind(node)
    node.append = async request => request.stream === id ? await new Promise<never>(() => {}) : await append(request)

    return () => {
      node.append = append
    }
  }

  it('copies the value between records and bytes, and stops at a tombstone, which bytes can not hold', async () => {
    const { client } = await start(impatient)
    const [records, bytes, back] = [
      await client.createStream('records', { content: 'records' }),
      await client.createStream('bytes', { content: 'bytes' }),
      await client.createStream('back', { content: 'records' })
    ]
    await records.append({ key: 'ada', headers: { by: 'test' }, value: 'London' })
    await records.append({ key: 'ada', value: null })
    const stopped = await rejection(records.pipe(bytes, { name: 'p' }))
    expect(stopped).to.be.instanceOf(PipelineStoppedError)
    expect(stopped.message).to.contain('tombstone').and.contain('give a map')
    await bytes.lock()
    await bytes.pipe(back, { name: 'p' })

    expect((await collect(bytes.stream())).map(({ data }) => text(data))).to.deep.equal(['London'])
    expect((await collect(back.stream())).map(block => block.parts())).to.deep.equal([{
      key: undefined,
      headers: [],
      value: Uint8Array.from(Buffer.from('London'))
    }])
  })

  it('does not take the encoded form of a record, which a map returned, for the bytes of a block', async () => {
    const { client } = await start(impatient)
    const [records, bytes] = [
      await client.createStream('records', { content: 'records' }),
      await client.createStream('bytes', { content: 'bytes' })
    ]
    await records.append({ value: 'London' })
    const failure = await rejection(records.pipe(bytes, { name: 'p', map: ({ data }) => data }))

    expect(failure.message).to.contain('return record.bytes()')
  })

  it('does not count blocks as done whose writing was never acknowledged', async () => {
    const { source, target, written, node } = await start()
    await appendNumbers(source, 0, 4)
    const ending = new AbortController()
    let mend = (): void => {}
    let mapped = 0
    const map = ({ data }: { readonly data: Uint8Array }): Uint8Array => {
      if (mapped++ === 0) {
        mend = cut(node, target)
      }
      return data
    }
    const piping = source.pipe(target, { name: 'p', map, signal: ending.signal })
    await eventually('all is mapped', () => mapped === 4)
    ending.abort()
    await piping
    expect(written()).to.deep.equal([])
    expect((await target.pipeline('p').info()).upTo).to.equal(0)

    mend()
    await source.lock()
    await source.pipe(target, { name: 'p' })
    expect(written()).to.deep.equal(numbers(0, 4))
  })

  it('learns that its last block can not be written, though no other one follows', async () => {
    const { source, target } = await start()
    const piping = rejection(source.pipe(target, { name: 'p' }))
    await eventually('it runs', async () => await target.pipeline('p').info().then(() => true, () => false))
    await target.lock()
    await appendNumbers(source, 0, 1)
    expect(await piping).to.be.instanceOf(StreamLockedError)
  })

  it('ends when it is stopped, even if a block can never be mapped', async () => {
    const { source, target } = await start()
    await appendNumbers(source, 0, 2)
    const ending = new AbortController()
    let isMapping = false
    const piping = source.pipe(target, {
      name: 'p',
      map: async () => {
        isMapping = true
        return await new Promise<never>(() => {})
      },
      signal: ending.signal
    })
    await eventually('a block is mapped', () => isMapping)
    ending.abort()
    await piping
    expect((await target.pipeline('p').info()).upTo).to.equal(0)
  })
  it('maps no more blocks than may be in flight', async () => {
    const { source, target, node } = await start()
    await appendNumbers(source, 0, 1_000)
    const ending = new AbortController()
    let mend = (): void => {}
    let mapped = 0
    const map = (): Uint8Array => {
      if (mapped++ === 0) {
        mend = cut(node, target)
      }
      return new Uint8Array(100_000)
    }
    const piping = source.pipe(target, { name: 'p', map, signal: ending.signal })
    await eventually('some are mapped', () => mapped > 50)
    await delay(50)
    expect(mapped).to.be.below(200)
    ending.abort()
    await piping
    mend()
  })

  it("writes checkpoints during a long scan of other producers' blocks in its target", async () => {
    const { client, stream: source, cluster } = await setup({ clock: hasty, deadlineMs: 20_000 })
    clients.push(client)
    const target = await client.createStream('made', { content: 'bytes' })
    const node = cluster.node(0)
    const ending = new AbortController()
    const { end: first } = await source.tail()
    const piping = source.pipe(target, {
      name: 'p',
      map: ({ data, height }) => height <= first ? data : undefined,
      signal: ending.signal
    })
    await appendNumbers(source, 0, 1)
    await eventually('one is written', () => cluster.log(target.id).data.length === 1)
    let isLooking = false
    const read = node.read.bind(node)
    node.read = async function* (request, signal) {
      if (request.stream === target.id) {
        isLooking = true
        await new Promise<never>(() => {})
      }
      yield* read(request, signal)
    }
    await eventually('it looks', () => isLooking)
    await appendNumbers(source, 1, 4)
    await eventually(
      'the pipeline reports its position',
      async () => (await target.pipeline('p').info()).upTo === first + 4
    )
    ending.abort()
    await piping
  })

  it("reaches the end of other producers' blocks in its target, though they write faster than it reads", async () => {
    const { client, stream: source, cluster } = await setup({ clock: hasty, deadlineMs: 20_000 })
    clients.push(client)
    const target = await client.createStream('made', { content: 'bytes' })
    const log = cluster.log(target.id)
    const node = cluster.node(0)
    const append = node.append.bind(node)
    node.append = async request => {
      if (request.stream === target.id && request.follows > 1_000) {
        throw new ProducerForgottenError('it') // so many others have written
      }
      return await append(request)
    }
    const read = node.read.bind(node)
    node.read = async function* (request, signal) {
      for await (const event of read(request, signal)) {
        if (request.stream === target.id && event.type === 'frames') {
          log.put([Buffer.from('another')])
          await delay(1)
        }
        yield event
      }
    }
    const ending = new AbortController()
    const { end: first } = await source.tail()
    const piping = source.pipe(target, {
      name: 'p',
      map: ({ data, height }) => height <= first ? data : undefined,
      signal: ending.signal
    })
    await appendNumbers(source, 0, 1)
    await eventually('one is written', () => log.data.length > 0)
    log.put([Buffer.from('another')])
    const { end } = log
    const own = await client.openStream('made/pipelines/p')
    await eventually('it has seen more', async () => {
      await appendNumbers(source, 1, 2)
      const { token } = await own.tail()
      return decodePipelineCheckpoint((await own.fetch(token!)).data).targets[0]!.end >= end
    })
    ending.abort()
    await piping
  })

  it('ends even if it can no longer write a checkpoint', async () => {
    const { client, source, target, written, node } = await start()
    const ending = new AbortController()
    const piping = source.pipe(target, { name: 'p', signal: ending.signal })
    await appendNumbers(source, 0, 4)
    await eventually('all is written', () => written().length === 4)
    cut(node, await client.openStream('made/pipelines/p'))
    await appendNumbers(source, 4, 8)
    await eventually('the rest is', () => written().length === 8)
    await delay(1_100) // a note is on its way
    const endedMs = patientClock.nowMs()
    ending.abort()
    await piping
    expect(patientClock.nowMs() - endedMs).to.be.below(10_000)
  })

  it('records that it has stopped, even if it is stopped while it writes a checkpoint', async () => {
    const { source: log, node } = await start()
    const never = new AbortController().signal
    const hold = await PipelineLock.take(
      log.parts.first,
      {
        ...me,
        run: '11'.repeat(16),
        source: someId(1),
        readsOnePartition: false,
        target: someId(2),
        isOvertaken: async () => false,
        start: async () => ({ begun: 0, targets: [] })
      },
      true,
      never
    )
    const ending = new AbortController()
    const append = node.append.bind(node)
    node.append = async request => {
      ending.abort(new Error('stopped'))
      return await append(request)
    }
    expect(await rejection(hold.write({ upTo: 1, targets: [{ last: 1, end: 1 }] }, { signal: ending.signal }))).to.have
      .property(
        'message',
        'stopped'
      )
    await hold.write({ upTo: 2, targets: [{ last: 2, end: 2 }] }, { released: true, signal: never })

    const { token } = await log.tail()
    expect(decodePipelineCheckpoint((await log.fetch(token!)).data)).to.include({ upTo: 2, released: true })
  })

  for (const [what, claim] of Object.entries({
    'that blocks were left out': { upTo: 10 },
    'that it began later': { upTo: 10, begun: 10 },
    'that blocks were written': { upTo: 10, targets: [{ last: 10, end: 1_000 }] }
  })) {
    for (const [of, isForged] of [['of another peer', false], ['in its own name, of another peer', true]] as const) {
      it(`does not trust a checkpoint ${of} ${what}`, async () => {
        const { client, source, target, written } = await start()
        await appendNumbers(source, 0, 20)
        await source.lock()
        const own = await client.createStream(pipelineStreamName(target.name, 'p'), { content: 'bytes' })
        const note = {
          run: '00'.repeat(16),
          peer: isForged ? client.peerId : me.signer.peerId,
          source: source.id,
          target: target.id,
          begun: 0,
          targets: [],
          runs: 1,
          released: true,
          doubted: false,
          erasedTo: 0,
          openErasures: 0,
          ...claim
        }
        await own.append(await signPipelineCheckpoint(note, own.id, me.signer))
        await source.pipe(target, { name: 'p' })

        expect(written()).to.deep.equal(numbers(0, 20))
      })
    }
  }
})
