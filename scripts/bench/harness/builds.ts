/** Runs this build, and the one in `CATENARY_BEFORE`, each with three nodes and client processes of its own. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { catenaryServers } from '../latency/servers.js'
import { BUILD_BEFORE, SELF } from './figure.js'
import type { BuildTarget } from '../latency/servers.js'
import type { BenchContext } from './case.js'

const CHECKOUT = resolve(import.meta.dirname, '../../../..')

export interface RunningBuild {
  /** the build's name in the results */
  readonly subject: string
  /** what a client process needs. `folder` has the cluster's file, the operator's key and the nodes' data */
  readonly target: BuildTarget & { readonly folder: string }
  /** the processes of the nodes */
  readonly pids: readonly number[]
  /** the options of Node.js for all processes */
  readonly execArgv: string[]
}

/** Stops a process or a server when the case ends, in the reverse order of the calls. */
export type StopLater = <T extends { stop(): Promise<void> }>(started: T) => T

export async function withBuilds (
  { fleet, roundTripMs }: Pick<BenchContext, 'fleet' | 'roundTripMs'>,
  use: (builds: readonly RunningBuild[], stopLater: StopLater) => Promise<void>
): Promise<void> {
  const longLinks = new URL(`../latency/long-links.js?roundTripMs=${roundTripMs}`, import.meta.url)
  const execArgv = roundTripMs > 0 ? ['--import', longLinks.href] : []
  const checkouts = { [SELF]: CHECKOUT, [BUILD_BEFORE]: process.env['CATENARY_BEFORE'] }
  const running: Array<{ stop(): Promise<void> }> = []
  const stopLater: StopLater = started => {
    running.unshift(started)
    return started
  }

  await fleet.stop()
  try {
    const builds: RunningBuild[] = []
    for (const [subject, checkout] of Object.entries(checkouts)) {
      if (checkout != null) {
        const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
        stopLater({ stop: async () => await rm(folder, { recursive: true, maxRetries: 5 }) })
        const archive = ['--archive', join(folder, 'archive')]
        const { target, pids } = stopLater(await catenaryServers(folder, resolve(checkout), execArgv, archive))
        builds.push({ subject, target: { ...target, folder }, pids, execArgv })
      }
    }
    await use(builds, stopLater)
  } finally {
    for (const started of running) {
      await started.stop()
    }
  }
}
