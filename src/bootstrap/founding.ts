/**
 * Decides how nodes with empty data directories create one cluster together, and never two. Pure: computes a node's
 * next step from its saved plan and the other nodes' states.
 *
 * The founders are named in advance. Each saves the plan that it takes part in before it reports it, and never returns
 * to an older one. A cluster begins when all founders were seen to take part in its plan. So at most one of two plans
 * that share a founder can begin: a founder whose cluster has begun doesn't take part in another plan, and one that
 * takes part in the newer plan no longer begins the older one.
 */

import { InvalidArgumentError } from '../base/errors.js'

/** A proposed cluster, identified by the founders' data directories when it was created. */
export interface Plan {
  readonly id: string
  /** the later of two plans wins; equal times are ordered by id */
  readonly madeAt: number
  /** peer id and incarnation of each founder */
  readonly folders: ReadonlySet<string>
}

/** The state that a node reports. */
export interface FounderState {
  readonly name: string
  /** peer id and incarnation */
  readonly folder: string
  /** the plan that it takes part in, or that became its cluster */
  readonly plan?: Plan
  readonly hasBegun: boolean
}

export type Step =
  /** a cluster exists: join it */
  | { readonly type: 'join', readonly plan: Plan }
  /** all founders take part in this node's plan: the cluster begins */
  | { readonly type: 'begin', readonly plan: Plan }
  /** save the plan before reporting it */
  | { readonly type: 'take part', readonly plan: Plan }
  /** create a plan with all founders in their current state, and take part in it */
  | { readonly type: 'propose', readonly madeAfter: number }
  | { readonly type: 'wait', readonly for: readonly string[] }

/**
 * Returns the next step of a node without a cluster.
 *
 * @param others - answers of the other nodes, requested after this node joined its plan: earlier ones may describe a
 * data directory that was lost since
 */
export function nextStep (self: FounderState, others: readonly FounderState[], founders: readonly string[]): Step {
  const cluster = others.find(({ hasBegun }) => hasBegun)
  if (cluster?.plan != null) {
    return { type: 'join', plan: cluster.plan }
  }

  if (!founders.includes(self.name)) {
    return { type: 'wait', for: founders }
  }

  const present = [self, ...others].filter(({ name }) => founders.includes(name))
  const plans = present.flatMap(({ plan }) => plan ?? []).sort((a, b) => isLater(a, b) ? -1 : 1)
  const better = plans.find(plan =>
    plan.folders.size === founders.length && plan.folders.has(self.folder) && isLater(plan, self.plan)
  )
  if (better != null) {
    return { type: 'take part', plan: better }
  }
  const missing = founders.filter(name => !present.some(other => other.name === name))
  if (missing.length > 0) {
    return { type: 'wait', for: missing }
  }

  const { plan } = self
  if (plan != null && present.every(other => other.plan?.id === plan.id)) {
    return { type: 'begin', plan }
  }
  // a plan can't begin any longer if one of its founders has lost its data directory
  if (plans[0]?.folders.size === founders.length && present.every(({ folder }) => plans[0]!.folders.has(folder))) {
    return { type: 'wait', for: present.filter(other => other.plan?.id !== plans[0]!.id).map(({ name }) => name) }
  }

  const [first] = [...present].sort((a, b) => a.folder < b.folder ? -1 : 1)

  return first === self ? { type: 'propose', madeAfter: plans[0]?.madeAt ?? 0 } : { type: 'wait', for: [first!.name] }
}

/**
 * Returns the names of numbered nodes from the name of one of them. They are counted from 0, as Kubernetes numbers
 * pods.
 *
 * @throws {InvalidArgumentError} if the name has no number
 */
export function numberedFounders (count: number, name: string): string[] {
  const [, stem] = /^(.*-)\d+$/.exec(name) ?? []
  if (stem == null && count > 1) {
    throw new InvalidArgumentError(
      `the node name ${name} does not end in a number: list the names of all ${count} nodes instead`
    )
  }

  return stem == null ? [name] : Array.from({ length: count }, (_, number) => `${stem}${number}`)
}

/** What a node knows while it waits for the founders. */
export interface Wait {
  readonly founders: readonly string[]
  /** names of the nodes that have answered, and of this one */
  readonly present: readonly string[]
  /** addresses at which a node with this node's own key has answered */
  readonly withOwnKey: readonly string[]
}

/** Returns the probable causes of a long wait for the founders, each with its remedy. */
export function waitingHints ({ founders, present, withOwnKey }: Wait): string[] {
  const [, stem] = /^(.*-)0$/.exec(founders[0] ?? '') ?? []
  const isFirstMissing = stem != null && !present.includes(`${stem}0`) &&
    founders.every((name, number) => name === `${stem}${number}`)
  const twice = new Set(present.filter((name, index) => present.indexOf(name) !== index))

  return [
    ...withOwnKey.length === 0 ? [] : [
      `A node with the same key as this one answers at ${
        withOwnKey.join(', ')
      }. If that is another machine, the data ` +
      'directory was copied: delete it on all machines but one, and start them again'
    ],
    ...[...twice].map(name => `Several nodes are called ${name}: give each its own --name`),
    ...isFirstMissing && withOwnKey.length === 0
      ? [
        'Founders are numbered from 0. If yours are numbered from 1, start all of them with --expect ' +
        founders.map((_, number) => `${stem}${number + 1}`).join(',')
      ]
      : []
  ]
}

function isLater (a: Plan, b: Plan | undefined): boolean {
  return b == null || a.madeAt > b.madeAt || (a.madeAt === b.madeAt && a.id > b.id)
}
