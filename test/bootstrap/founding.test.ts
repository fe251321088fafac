import { expect } from 'chai'
import * as fc from 'fast-check'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { nextStep, numberedFounders, waitingHints } from '../../src/bootstrap/founding.js'
import { failureOf } from '../cluster/eventually.js'
import type { Plan, FounderState } from '../../src/bootstrap/founding.js'

const FOUNDERS = ['a-0', 'a-1', 'a-2']
const plan = (id: string, madeAt: number, ...folders: string[]): Plan => ({ id, madeAt, folders: new Set(folders) })
const standing = (number: number, more: Partial<FounderState> = {}): FounderState => ({
  name: `a-${number}`,
  folder: `folder ${number}`,
  hasBegun: false,
  ...more
})
const ALL = ['folder 0', 'folder 1', 'folder 2']

describe('nodes that create a cluster together', () => {
  it('wait for all founders, by name, before one of them creates a plan', () => {
    expect(nextStep(standing(0), [standing(2)], FOUNDERS)).to.deep.equal({ type: 'wait', for: ['a-1'] })
    expect(nextStep(standing(0), [standing(1), standing(2)], FOUNDERS)).to.deep.equal({ type: 'propose', madeAfter: 0 })
    expect(nextStep(standing(1), [standing(0), standing(2)], FOUNDERS)).to.deep.equal({ type: 'wait', for: ['a-0'] })
  })

  it('begin once all take part in one plan, and take part in the later of two', () => {
    const [older, later] = [plan('x', 1, ...ALL), plan('y', 2, ...ALL)]
    expect(nextStep(standing(0, { plan: older }), [standing(1), standing(2)], FOUNDERS)).to.deep.equal({
      type: 'wait',
      for: ['a-1', 'a-2']
    })
    expect(nextStep(standing(0, { plan: older }), [standing(1, { plan: later }), standing(2)], FOUNDERS)).to.deep.equal(
      { type: 'take part', plan: later }
    )
    expect(
      nextStep(standing(0, { plan: later }), [standing(1, { plan: later }), standing(2, { plan: older })], FOUNDERS)
    ).to.deep.equal({ type: 'wait', for: ['a-2'] })
    expect(
      nextStep(standing(0, { plan: later }), [standing(1, { plan: later }), standing(2, { plan: later })], FOUNDERS)
    ).to.deep.equal({ type: 'begin', plan: later })
  })

  it('create a new plan when a founder has lost its data directory, and join an existing cluster', () => {
    const old = plan('x', 5, 'folder 0', 'folder 1', 'lost')
    const others = [standing(1, { plan: old }), standing(2)]
    expect(nextStep(standing(0, { plan: old }), others, FOUNDERS)).to.deep.equal({ type: 'propose', madeAfter: 5 })
    expect(nextStep(standing(2), [standing(0, { plan: old }), standing(1, { plan: old, hasBegun: true })], FOUNDERS)).to
      .deep.equal({ type: 'join', plan: old })
  })

  it('leave the creation to the founders if they are none themselves', () => {
    expect(nextStep(standing(3), [standing(0), standing(1), standing(2)], FOUNDERS)).to.deep.equal({
      type: 'wait',
      for: FOUNDERS
    })
    expect(nextStep(standing(3), [], [])).to.deep.equal({ type: 'wait', for: [] })
  })

  it('are named by their number, if their names end in numbers', () => {
    expect(numberedFounders(3, 'pod-7')).to.deep.equal(['pod-0', 'pod-1', 'pod-2'])
    expect(numberedFounders(1, 'laptop')).to.deep.equal(['laptop'])
    expect(() => numberedFounders(3, 'laptop')).to.throw(InvalidArgumentError, 'laptop')
  })

  it('name the probable cause of a long wait, and its remedy', () => {
    const hints = (present: string[], withOwnKey: string[] = []): string[] =>
      waitingHints({ founders: FOUNDERS, present, withOwnKey })

    expect(hints(['a-0', 'a-1'])).to.deep.equal([])
    expect(hints(['a-1', 'a-2', 'a-3'])).to.deep.equal([
      'Founders are numbered from 0. If yours are numbered from 1, start all of them with --expect a-1,a-2,a-3'
    ])
    expect(hints(['a-0', 'a-1', 'a-1'])).to.deep.equal(['Several nodes are called a-1: give each its own --name'])
    expect(hints(['a-1'], ['/ip4/10.0.0.2/tcp/1']).join()).to.match(
      /^A node with the same key as this one answers at \/ip4\/10.0.0.2\/tcp\/1\. .* start them again$/
    )
  })

  it('never create two clusters, whichever nodes are away, restart or lose their data, and create one once all are connected', async () => {
    await fc.assert(
      fc.property(HAPPENINGS, CLOCKS, (events, clocks) => {
        const { nodes } = comeTogether(new World(clocks), events)

        expect(new Set(nodes.map(({ plan }) => plan?.id)).size).to.equal(1)
        expect(nodes.every(({ hasBegun }) => hasBegun)).to.equal(true)
      }),
      { numRuns: 600 }
    )
  })

  it('create two if the rule is deliberately broken that all founders have to take part', async () => {
    const checked = fc.assert(
      fc.property(HAPPENINGS, CLOCKS, (events, clocks) => {
        comeTogether(new World(clocks, true), events)
      }),
      { numRuns: 1000 }
    )

    expect(String((await failureOf(checked)).cause)).to.include('clusters: plan of')
  })
})

type Happening =
  | { readonly type: 'ask', readonly node: number, readonly other: number }
  | { readonly type: 'act' | 'lose', readonly node: number }

const NODE = fc.integer({ min: 0, max: 3 })
/**
 * every answer is from a different moment, and may be out of date when the node acts on it; clocks differ
 */
const HAPPENINGS = fc.array(
  fc.oneof(
    { weight: 12, arbitrary: fc.record({ type: fc.constant('ask' as const), node: NODE, other: NODE }) },
    { weight: 6, arbitrary: fc.record({ type: fc.constant('act' as const), node: NODE }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('lose' as const), node: NODE }) }
  ),
  { maxLength: 200, size: 'max' }
)
const CLOCKS = fc.array(fc.integer({ min: 0, max: 50 }), { minLength: 4, maxLength: 4 })

/** Runs the events, after which all nodes are up and ask one another. */
function comeTogether (world: World, events: readonly Happening[]): World {
  events.forEach(event => {
    world.happen(event)
  })
  for (let round = 0; round < 10; round++) {
    for (const node of world.nodes.keys()) {
      world.nodes.forEach((_, other) => {
        world.happen({ type: 'ask', node, other })
      })
      world.happen({ type: 'act', node })
    }
  }

  return world
}

/** Three founders, and one that only joins. */
class World {
  readonly nodes: FounderState[] = [0, 1, 2, 3].map(number => standing(number))
  readonly #clocks: readonly number[]
  /** the founders are those that answer, not all that were named */
  readonly #isHasty: boolean
  /** what each was answered since it last acted */
  readonly #heard = this.nodes.map(() => new Map<string, FounderState>())
  #time = 0

  constructor (clocks: readonly number[], isHasty = false) {
    this.#clocks = clocks
    this.#isHasty = isHasty
  }

  happen (event: Happening): void {
    const at = ++this.#time
    const self = this.nodes[event.node]!
    const heard = this.#heard[event.node]!
    if (event.type === 'ask') {
      const other = this.nodes[event.other]!
      if (other !== self) {
        heard.set(other.name, other)
      }
      return
    }
    if (event.type === 'lose') {
      this.nodes[event.node] = { name: self.name, folder: `folder ${event.node} of ${at}`, hasBegun: false }
    } else if (!self.hasBegun) {
      this.nodes[event.node] = this.#act(self, [...heard.values()], at + this.#clocks[event.node]!)
    }
    heard.clear()

    const begun = new Set(this.nodes.filter(({ hasBegun }) => hasBegun).map(({ plan }) => plan!.id))
    expect(begun.size, `clusters: ${[...begun].join(', ')}`).to.be.at.most(1)
  }

  #act (self: FounderState, others: readonly FounderState[], now: number): FounderState {
    const founders = this.#isHasty
      ? FOUNDERS.filter(name => [self, ...others].some(other => other.name === name))
      : FOUNDERS
    const next = nextStep(self, others, founders)
    switch (next.type) {
      case 'join':
      case 'begin':
        return { ...self, plan: next.plan, hasBegun: true }
      case 'take part':
        return { ...self, plan: next.plan }
      case 'propose': {
        const folders = [self, ...others].filter(({ name }) => FOUNDERS.includes(name)).map(({ folder }) => folder)
        return { ...self, plan: plan(`plan of ${this.#time}`, Math.max(now, next.madeAfter + 1), ...folders) }
      }
      case 'wait':
        return self
    }
  }
}
