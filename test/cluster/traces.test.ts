import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { context, ROOT_CONTEXT, trace } from 'opentelemetry-api-oldest'
import { expect } from 'chai'
import { Client, overLibp2p } from '../../src/api/client-over-libp2p.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { eventually } from './eventually.js'
import { LocalCluster } from './local-cluster.js'
import type { Context, ContextManager, Link, Span, SpanContext, SpanOptions, Tracer } from 'opentelemetry-api-oldest'
import type { Stream } from '../../src/api/surface.js'

/** A span as it is shown. */
interface Shown {
  readonly name: string
  readonly id: string
  readonly parent?: SpanContext
  readonly attributes: SpanOptions['attributes']
  readonly links: string[]
  readonly failures: string[]
  isOver: boolean
}

/** The least that a program sets up: what it does now goes with its promises, and spans are kept. */
class Tracing {
  readonly shown: Shown[] = []
  readonly #storage = new AsyncLocalStorage<Context>()

  begin (): void {
    const storage = this.#storage
    const manager: ContextManager = {
      active: () => storage.getStore() ?? ROOT_CONTEXT,
      with: (inside, act, self, ...args) => storage.run(inside, () => act.apply(self, args)),
      bind: (_, target) => target,
      enable: () => manager,
      disable: () => manager
    }
    context.setGlobalContextManager(manager)
    trace.setGlobalTracerProvider({
      getTracer: () =>
        ({
          startSpan: (name: string, options: SpanOptions, above: Context) => this.#span(name, above, options)
        }) as unknown as Tracer
    })
  }

  end (): void {
    trace.disable()
    context.disable()
  }

  /** as a part of `name`, which is a trace of its own */
  async within<T> (name: string, act: () => Promise<T>): Promise<T> {
    return await context.with(trace.setSpan(ROOT_CONTEXT, this.#span(name, ROOT_CONTEXT)), act)
  }

  named (name: string): Shown[] {
    return this.shown.filter(span => span.name === name)
  }

  #span (name: string, above: Context, { attributes, links: given = [] }: SpanOptions = {}): Span {
    const links = given.map(link => link.context.spanId)
    const parent = trace.getSpanContext(above)
    const number = this.shown.length + 1
    const own: SpanContext = {
      traceId: parent?.traceId ?? number.toString(16).padStart(32, '0'),
      spanId: number.toString(16).padStart(16, '0'),
      traceFlags: 1
    }
    const shown: Shown = { name, id: own.spanId, parent, attributes, links, failures: [], isOver: false }
    this.shown.push(shown)

    return {
      spanContext: () => own,
      addLink: ({ context }: Link) => {
        shown.links.push(context.spanId)
      },
      recordException: (err: Error) => {
        shown.failures.push(err.name)
      },
      setAttribute: () => {},
      setStatus: () => {},
      end: () => {
        shown.isOver = true
      }
    } as unknown as Span
  }
}

describe('traces in a program that uses OpenTelemetry', () => {
  const tracing = new Tracing()
  let cluster: LocalCluster
  let client: Client
  let stream: Stream

  before(async () => {
    tracing.begin()
    cluster = await LocalCluster.start(1)
    client = await cluster.connect()
    stream = await client.createStream('orders')
  })

  beforeEach(() => {
    tracing.shown.length = 0
  })

  after(async () => {
    tracing.end()
    await cluster?.stop()
  })

  it('continue from the program through the client to the commit at the master', async () => {
    await tracing.within('order', async () => {
      await stream.append('one')
    })

    const [order, append, commit] = await eventually(
      'all spans',
      () =>
        tracing.shown.length === 3 && tracing.shown.every(({ name, isOver }) => isOver || name === 'order') &&
        tracing.shown
    )
    expect([order, append, commit].map(({ name } = order!) => name)).to.deep.equal(['order', 'append orders', 'commit'])
    expect(append!.parent).to.include({ spanId: order!.id })
    expect(commit!.parent).to.deep.equal({
      traceId: append!.parent!.traceId,
      spanId: append!.id,
      traceFlags: 1,
      isRemote: true
    })
  })

  it('link the traces of all blocks in a frame', async () => {
    await Promise.all(['a', 'b', 'b'].map(async name => {
      await tracing.within(name, async () => {
        await stream.append(name)
      })
    }))

    const [append, ...others] = tracing.named('append orders')
    expect(others).to.deep.equal([])
    expect(append!.parent!.spanId).to.equal(tracing.named('a')[0]!.id)
    expect(append!.links).to.deep.equal(tracing.named('b').map(({ id }) => id))
  })

  it('include rejected requests, at both ends', async () => {
    const token = (await stream.append('two')).token
    await stream.append('three')
    await tracing.within('order', async () => {
      await stream.append('four', { expectTail: token }).catch(() => {})
    })

    expect(tracing.shown.flatMap(({ failures }) => failures)).to.deep.equal(['TailMismatchError', 'TailMismatchError'])
  })

  it('are the same for a client with an existing libp2p', async () => {
    const privateKey = await generateKeyPair('Ed25519')
    const host = await createClientHost({ privateKey })
    await host.start()
    try {
      const own = new Client(overLibp2p(host.libp2p, privateKey), {
        peers: cluster.file.nodes.flatMap(({ addresses }) => addresses)
      })
      const opened = await own.openStream('orders')
      await tracing.within('order', async () => {
        await opened.append('one more')
      })
      await own.close()
    } finally {
      await host.stop()
    }

    expect(await eventually('all spans', () => tracing.shown.length === 3 && tracing.shown.map(({ name }) => name))).to
      .deep.equal(['order', 'append orders', 'commit'])
  })

  it('use an API that is as old as the oldest one that a program may have', () => {
    const setup = Reflect.get(globalThis, Symbol.for('opentelemetry.js.api.1')) as { version: string }

    expect(setup.version).to.equal('1.1.0')
  })

  it('continue from each way of writing to the handler of the signed record', async () => {
    const events = await client.createStream('events', { keyIndex: true, requireSignatures: true })
    const record = { key: 'ada', value: '1' }
    const writes: Record<string, () => Promise<unknown>> = {
      plain: async () => await events.append(record),
      withId: async () => await events.append(record, { id: 'one' }),
      writer: async () => await events.writer().append(record),
      put: async () => await events.table().put('ada', '1'),
      update: async () => await events.table().update('ada', () => '2'),
      atomic: async () => await client.transaction(tx => tx.append(events, record))
    }
    for (const [name, write] of Object.entries(writes)) {
      await tracing.within(name, write)
    }
    const { token } = await events.append({ ...record, headers: { traceparent: 'malformed' } })
    await events.lock()
    await tracing.within('start', async () => {
      await events.group('one', { from: 'start', authors: [client.peerId] }).consume(async () =>
        await events.table().get('ada')
      )
    })

    const nameOf = (id: string | undefined): string | undefined => tracing.shown.find(span => span.id === id)?.name
    const writers = ['plain', 'withId', 'writer', 'put', 'update', 'transaction']
    const handlers = tracing.named('process events')
    expect(handlers.map(({ parent }) => nameOf(parent?.spanId))).to.deep.equal([...writers, undefined])
    expect(tracing.named('get events').map(({ parent }) => parent!.spanId)).to.deep.equal(handlers.map(({ id }) => id))
    expect(handlers.at(-1)!.attributes).to.deep.equal({
      'messaging.system': 'catenary',
      'messaging.operation.name': 'process',
      'messaging.operation.type': 'process',
      'messaging.destination.name': 'events',
      'messaging.destination.partition.id': '0',
      'messaging.consumer.group.name': 'one',
      'messaging.message.id': token
    })

    await events.group('many', { from: 'start' }).consumeBatch(() => {})
    const batches = tracing.named('process events').slice(handlers.length)
    expect(batches.flatMap(({ links }) => links.map(nameOf))).to.deep.equal(writers)
  })

  it('link concurrent appends with ids, and show no failure for a repeat from another trace', async () => {
    const hooks = await client.createStream('hooks', { content: 'records' })
    const deliver = async (id: string): Promise<boolean | undefined> =>
      await tracing.within(id, async () => (await hooks.append({ value: id }, { id })).repeated)

    expect(await Promise.all(['a', 'b'].map(deliver))).to.deep.equal([false, false])
    expect(tracing.named('append hooks')[0]!.links).to.deep.equal([tracing.named('b')[0]!.id])
    expect(await deliver('a')).to.equal(true)
    expect(tracing.shown.flatMap(({ failures }) => failures)).to.deep.equal([])
  })

  it("add no headers to a named writer's records, or with traceHeaders: false", async () => {
    const discreet = await cluster.connect(undefined, { traceHeaders: false })
    const imports = await client.createStream('imports', { content: 'records' })
    await tracing.within('import', async () => {
      await imports.writer({ name: 'import' }).append({ value: 'one' })
      await (await discreet.openStream('imports')).append({ value: 'two' })
    })

    expect((await imports.poll({ fresh: true })).map(block => block.parts().headers)).to.deep.equal([[], []])
  })

  it("do not include the program's other activities, and load nothing if it has no tracing", async () => {
    await stream.append('five')
    expect(tracing.shown).to.deep.equal([])

    const program = `
      const { openTelemetry } = await import(${
        JSON.stringify(fileURLToPath(new URL('../../src/base/open-telemetry.js', import.meta.url)))
      })
      const { createRequire } = await import('node:module')
      const tracer = await openTelemetry()
      console.log(tracer, Object.keys(createRequire(process.cwd() + '/').cache).length)`
    expect((await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])).stdout).to.equal(
      'undefined 0\n'
    )
  })
})
