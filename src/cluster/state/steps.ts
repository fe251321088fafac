/** A history of bounded size: a value for each event in the catalog, which gets coarser as the events get older. */
import { StepsPart as PbStepsPart } from '../../chain/pb/catalog.pb.js'
import { sorted } from './catalog-module.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { Step } from '../../chain/pb/catalog.pb.js'
import type { CatalogModule } from './catalog-module.js'

export type { Step }
export type StepsByStream = Map<StreamId, readonly Step[]>

/** With this many steps, a step of a million events' history covers about half of its own age. */
export const STEPS_MAX = 32

/**
 * Returns the steps with a further event. Beyond `STEPS_MAX`, it joins the two neighbors that are closest together for
 * their age.
 *
 * @param join - returns the value that is safe for both events
 */
export function withStep (
  steps: readonly Step[],
  height: Height,
  value: number,
  join: (one: number, other: number) => number
): Step[] {
  const all = [...steps, { first: height, last: height, value }]
  if (all.length <= STEPS_MAX) {
    return all
  }
  const widths = all.slice(1).map(({ last }, index) => (last - all[index]!.first) / (height + 1 - last))
  const index = widths.indexOf(Math.min(...widths))
  const older = all[index]!
  const newer = all[index + 1]!

  return all.toSpliced(index, 2, { first: older.first, last: newer.last, value: join(older.value, newer.value) })
}

/** Returns the steps that have events at this height or later. */
export function stepsSince (steps: readonly Step[], since: Height): Step[] {
  return steps.filter(({ last }) => last >= since)
}

/** Returns a module with a history for each stream. It has no commands, because those of other modules add to it. */
export function stepsModule (name: string): CatalogModule<StepsByStream> {
  return {
    name,
    isOmittedIfEmpty: true,
    start: () => new Map(),
    commands: {},
    encode: part =>
      PbStepsPart.encode({ streams: sorted([...part].map(([stream, steps]) => [stream, { stream, steps }])) }),
    decode: bytes => new Map(PbStepsPart.decode(bytes).streams.map(({ stream, steps }) => [stream, steps]))
  }
}
