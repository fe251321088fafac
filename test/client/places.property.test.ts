/**
 * Every place that a read may begin at, in streams that roll, end and fall behind meanwhile, against a model that
 * filters.
 */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { BlockKind, encodeProducers, hashToId } from '../../src/chain/index.js'
import { patientClock } from '../patient-clock.js'
import { setup } from './support.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { From, ReadOptions, StreamRecord } from '../../src/api/surface.js'
import type { FakeLog } from './fake-log.js'
import type { Setup } from './support.js'

/** how long a read that follows may take for existing blocks, in ms */
const PATIENCE_MS = 3000
const RUNS = 150
/** µs between frames, times 0 to 3: a place in time is in ms */
const TICK_MICROS = 500
const MICROS_PER_MS = 1000

type Step =
  | { readonly type: 'append', readonly blocks: number, readonly ticks: number }
  | { readonly type: 'seal' | 'catchUp', readonly ticks: number }

type Place =
  | { readonly type: 'start' | 'end' }
  /** heights from the start, and over the end */
  | { readonly type: 'height', readonly height: number }
  /** ms from before the start, and over the end */
  | { readonly type: 'time', readonly ms: number }
  /** of the data blocks that there are, by chance */
  | { readonly type: 'token', readonly chance: number }

interface Case {
  readonly before: readonly Step[]
  readonly after: readonly Step[]
  readonly place: Place
  readonly follow: boolean
  readonly locksBefore: boolean
  readonly locksAfter: boolean
  readonly limit: number
  readonly until?: number
  readonly fresh?: boolean
  /** heights that nodes 1 and 2 have at first */
  readonly behindFrom: readonly number[]
  /** nodes that let no read wait, or break off */
  readonly impatient: readonly boolean[]
  readonly breakAfter: readonly number[]
}

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constant('append' as const),
      blocks: fc.integer({ min: 1, max: 4 }),
      ticks: fc.integer({ min: 0, max: 3 })
    })
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('seal' as const), ticks: fc.integer({ min: 0, max: 1 }) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('catchUp' as const), ticks: fc.constant(0) }) }
)

const place: fc.Arbitrary<Place> = fc.oneof(
  fc.record({ type: fc.constantFrom('start' as const, 'end' as const) }),
  fc.record({ type: fc.constant('height' as const), height: fc.integer({ min: 0, max: 45 }) }),
  fc.record({ type: fc.constant('time' as const), ms: fc.integer({ min: -1, max: 24 }) }),
  fc.record({ type: fc.constant('token' as const), chance: fc.nat() })
)

const cases: fc.Arbitrary<Case> = fc.record(
  {
    before: fc.array(step, { maxLength: 12 }),
    after: fc.array(step, { maxLength: 12 }),
    place,
    follow: fc.boolean(),
    locksBefore: fc.integer({ min: 0, max: 5 }).map(chance => chance === 0),
    locksAfter: fc.boolean(),
    limit: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 12 })),
    until: fc.option(fc.integer({ min: 0, max: 45 }), { nil: undefined }),
    fresh: fc.constantFrom(undefined, undefined, true, false),
    behindFrom: fc.tuple(fc.integer({ min: 0, max: 40 }), fc.integer({ min: 0, max: 40 })),
    impatient: fc.tuple(fc.boolean(), fc.boolean(), fc.boolean()),
    breakAfter: fc.tuple(
      fc.integer({ min: 1, max: 6 }),
      fc.integer({ min: 1, max: 6 }),
      fc.constant(Number.POSITIVE_INFINITY)
    )
  },
  {
    requiredKeys: [
      'before',
      'after',
      'place',
      'follow',
      'locksBefore',
      'locksAfter',
      'limit',
      'behindFrom',
      'impatient',
      'breakAfter'
    ]
  }
)
  .filter(({ place, until }) => place.type !== 'height' || until == null || until >= place.height)

interface ModelBlock {
  readonly height: number
  readonly timestamp: number
}

/** All data blocks of the log. */
function dataOf (log: FakeLog): ModelBlock[] {
  return log.segments.flatMap(({ frames }) => frames).filter(({ kind }) => kind === BlockKind.data)
    .flatMap(({ height, count, timestamp }) =>
      Array.from({ length: count }, (_, index) => ({ height: height + index, timestamp }))
    )
}

/** One case, carried out. */
class Reading {
  readonly #case: Case
  readonly #all: Setup

  constructor (of: Case, all: Setup) {
    this.#case = of
    this.#all = all
  }

  async run (): Promise<void> {
    const { cluster, log, stream, connector } = this.#all
    const {
      before,
      after,
      follow,
      locksBefore,
      locksAfter,
      place,
      limit,
      until,
      fresh,
      behindFrom,
      impatient,
      breakAfter
    } = this.#case
    cluster.elect(cluster.node(0))
    before.forEach(step => {
      this.#take(step)
    })
    if (locksBefore) {
      log.seal()
    }
    cluster.nodes.forEach((node, index) => {
      node.behindFrom = index === 0 ? Number.POSITIVE_INFINITY : behindFrom[index - 1]!
      node.patienceMs = impatient[index] === true ? 0 : Number.POSITIVE_INFINITY
      node.breakAfter = breakAfter[index]!
    })

    const there = dataOf(log)
    const end = log.end
    const token = place.type === 'token' ? there[place.chance % Math.max(1, there.length)] : undefined
    if (place.type === 'token' && (token == null || (until != null && until < token.height))) {
      return
    }
    const from = this.#from(token?.height)
    const abort = new AbortController()
    const options: ReadOptions = onlyGiven({ from, follow, limit, until, fresh, signal: abort.signal })
    const seen: StreamRecord[] = []
    const reading = (async () => {
      for await (const block of stream.stream(options)) {
        seen.push(block)
      }
    })()
    // reported below
    reading.catch(() => {})

    for (const step of after) {
      await turns()
      this.#take(step)
    }
    cluster.nodes.forEach(node => {
      node.behindFrom = Number.POSITIVE_INFINITY
    })
    if (locksAfter && !log.locked) {
      log.seal()
    }
    log.wake()

    const wanted = this.#wanted(dataOf(log), end, token?.height)
    if (follow && !log.locked) {
      await Promise.race([reading, this.#until(() => (seen.at(-1)?.height ?? -1) >= (wanted.at(-1)?.height ?? -1))])
      await turns()
      abort.abort(new Error('seen enough'))
      await reading.catch((err: unknown) => {
        expect(err).to.equal(abort.signal.reason)
      })
    } else {
      await reading
    }

    expect(connector.scrubs, 'no node is accused').to.deep.equal([])
    const heights = seen.map(({ height }) => height)
    const expected = wanted.map(({ height }) => height)
    if (place.type === 'end') {
      // where it began is between the call and when it was at its place
      this.#expectSuffix(heights, dataOf(log).map(({ height }) => height), 0)
    } else if (follow) {
      expect(heights).to.deep.equal(expected)
    } else {
      expect(heights).to.deep.equal(expected.slice(0, heights.length))
      if (fresh !== false) {
        expect(heights.length).to.be.at.least(this.#wanted(there, end, token?.height).length)
      }
    }
  }

  #expectSuffix (heights: readonly number[], data: readonly number[], least: number): void {
    const { follow, limit, until = Infinity } = this.#case
    expect(heights.every(height => height >= least && height < until)).to.equal(true)
    const first = data.indexOf(heights[0] ?? -1)
    const rest = first < 0 ? [] : data.slice(first).filter(height => height < until)
    const whole = limit === 0 ? rest : rest.slice(0, limit)
    expect(heights).to.deep.equal(follow ? whole : whole.slice(0, heights.length))
  }

  #from (token: number | undefined): From {
    const { place } = this.#case
    switch (place.type) {
      case 'height':
        return place.height
      case 'time':
        return new Date(this.#startMs + place.ms)
      case 'token':
        return this.#tokenAt(token!)
      default:
        return place.type
    }
  }

  /** What the slow and obvious way gives. */
  #wanted (data: readonly ModelBlock[], end: number, token: number | undefined): ModelBlock[] {
    const { place, limit, until = Infinity } = this.#case
    const wanted = data.filter(({ height, timestamp }) => {
      switch (place.type) {
        case 'start':
          return true
        case 'end':
          return height >= end
        case 'height':
          return height >= place.height
        case 'time':
          return timestamp >= (this.#startMs + place.ms) * MICROS_PER_MS
        case 'token':
          return height >= token!
      }
    }).filter(({ height }) => height < until)

    return limit === 0 ? wanted : wanted.slice(0, limit)
  }

  get #startMs (): number {
    return this.#all.log.segments[0]!.descriptor.baseTimestamp / MICROS_PER_MS
  }

  #tokenAt (height: number): string {
    const { log } = this.#all
    const segment = log.segments.findLast(({ descriptor }) => descriptor.baseHeight <= height)!
    const frame = segment.frames.find(({ end }) => end > height)!

    return `${segment.id}.${hashToId(frame.hashOf(height - frame.height))}`
  }

  #take (step: Step): void {
    const { cluster, log } = this.#all
    log.clock += step.ticks * TICK_MICROS
    if (step.type === 'catchUp') {
      cluster.nodes.forEach(node => {
        node.behindFrom = Number.POSITIVE_INFINITY
      })
      log.wake()
    } else if (!log.locked && step.type === 'seal') {
      log.control(BlockKind.producers, encodeProducers(0, 1, []))
      log.seal(cluster.shards)
    } else if (!log.locked && step.type === 'append') {
      log.put(Array.from({ length: step.blocks }, (_, index) => Buffer.from(`${log.end + index}`)))
    }
  }

  /** For as long as may be needed by any means: what is lost never comes. */
  async #until (condition: () => boolean): Promise<void> {
    const giveUpAt = patientClock.nowMs() + PATIENCE_MS
    while (!condition() && patientClock.nowMs() < giveUpAt) {
      await turns()
    }
  }
}

/** Lets everything happen that is ready to. */
async function turns (): Promise<void> {
  for (let turn = 0; turn < 5; turn++) {
    await new Promise(resolve => {
      setImmediate(resolve)
    })
  }
}

describe('a read from any position', () => {
  it('yields the same blocks as a filter of all blocks, without complaints about nodes', async () => {
    await fc.assert(
      fc.property(cases, async of => {
        const all = await setup()
        try {
          await new Reading(of, all).run()
        } finally {
          await all.client.close()
        }
      }),
      { numRuns: RUNS }
    )
  })
})
