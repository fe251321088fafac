/** One fault after another, with calm times between, sometimes two at a time, until the time is over. */
import { setTimeout as delay } from 'node:timers/promises'
import { FAULTS } from './faults.js'
import type { Alarms } from './alarms.js'
import type { Fault, FaultMaker, Scene } from './faults.js'

const HOLD_MS_MIN = 500
const HOLD_MS_MAX = 8_000
const CALM_MS_MIN = 500
const CALM_MS_MAX = 3_000
/** of all faults, those that another one joins */
const TWICE = 0.3
/** how long writes may take to go on after a fault is over */
const RECOVERY_MS = 90_000
const LOOK_EVERY_MS = 50
const TRIES_MAX = 10_000

export interface PastFault {
  readonly kind: string
  readonly detail: string
  /** ms since 1970: when it began, and when writes had gone on in all streams after it */
  readonly fromMs: number
  readonly toMs: number
}

export interface TormentOptions {
  readonly scene: Scene
  readonly alarms: Pick<Alarms, 'expect'>
  /** Returns true if no further fault is to begin. */
  readonly isOver: () => boolean
  readonly streams: readonly string[]
  /** lines acknowledged so far */
  readonly acked: (stream: string) => number
  /** prefixes of the kinds of faults that may happen; all may if the list is empty */
  readonly kinds: readonly string[]
  readonly signal: AbortSignal
  readonly say: (text: string) => void
}

/** Adds each fault to `past` once it is over. @throws if writes don't go on */
export async function torment (options: TormentOptions, past: PastFault[]): Promise<void> {
  const { scene, alarms, isOver, kinds, signal, say } = options
  // drawn like cards, so that every kind comes up within a few minutes
  const deck: FaultMaker[] = []

  await recovered(options)
  while (!isOver()) {
    await delay(scene.dice.between(CALM_MS_MIN, CALM_MS_MAX), undefined, { signal })
    const faults = choose(scene, kinds, deck)
    if (faults.some(({ isDestructive }) => isDestructive)) {
      await whole(scene)
    }
    say(faults.map(({ kind, detail }) => `${kind}: ${detail}`).join(' + '))
    const fromMs = Date.now()
    const expected = faults.flatMap(({ explains }) => explains == null ? [] : [alarms.expect(explains)])
    for (const fault of faults) {
      await fault.begin()
      await delay(scene.dice.between(HOLD_MS_MIN, HOLD_MS_MAX), undefined, { signal })
    }
    // Damage is undone last, because its repair must reach the node, which a wrong clock or a partition prevents.
    for (const fault of [...faults].sort((a, b) => Number(a.isDestructive) - Number(b.isDestructive))) {
      await fault.end()
    }
    const overMs = Date.now()
    await recovered(options)
    expected.forEach(end => {
      end()
    })
    say(`  over after ${overMs - fromMs} ms, writes go on ${Date.now() - overMs} ms later`)
    past.push(...faults.map(({ kind, detail }) => ({ kind, detail, fromMs, toMs: Date.now() })))
  }
}

function choose (scene: Scene, kinds: readonly string[], deck: FaultMaker[]): Fault[] {
  const first = draw(scene, kinds, deck)
  if (scene.dice.next() >= TWICE) {
    return [first]
  }

  const second = draw(scene, kinds, [])
  const isApart = second.kind !== first.kind && [...second.victims].every(victim => !first.victims.has(victim)) &&
    !(first.isNetwork && second.isNetwork) && !(first.isDestructive && second.isDestructive)

  return isApart ? [first, second] : [first]
}

function draw (scene: Scene, kinds: readonly string[], deck: FaultMaker[]): Fault {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    deck.push(...deck.length === 0 ? scene.dice.shuffled(FAULTS) : [])
    const fault = deck.pop()!(scene)
    if (fault != null && (kinds.length === 0 || kinds.some(kind => fault.kind.startsWith(kind)))) {
      return fault
    }
  }
  throw new Error(`no fault that can be here begins with ${kinds.join(' or ')}`)
}

/** @throws if the cluster doesn't get whole */
async function whole ({ untilWhole }: Scene): Promise<void> {
  const why = await untilWhole()
  if (why != null) {
    throw new Error(`not whole after a long time: ${why}`)
  }
}

/** Resolves once every stream has acknowledged something that it hadn't when this was called. */
export async function recovered (
  { streams, acked, signal }: Pick<TormentOptions, 'streams' | 'acked' | 'signal'>
): Promise<void> {
  const before = streams.map(acked)
  const giveUpAt = performance.now() + RECOVERY_MS

  while (true) {
    signal.throwIfAborted()
    const stuck = streams.filter((stream, index) => acked(stream) <= before[index]!)
    if (stuck.length === 0) {
      return
    }
    if (performance.now() > giveUpAt) {
      throw new Error(`writes to ${stuck.join(', ')} didn't go on within ${RECOVERY_MS} ms`)
    }
    await delay(LOOK_EVERY_MS)
  }
}
