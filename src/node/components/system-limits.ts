/** Warns before a node reaches a limit of its process, so that an operator can raise the limit in time. */
import { readdir, readFile } from 'node:fs/promises'
import { getHeapStatistics } from 'node:v8'
import { Job } from '../../actors/runtime/job.js'
import { descriptorLimit } from '../../base/files/descriptor-limit.js'
import { IS_BUN } from '../../base/platform.js'
import type { JobOptions } from '../../actors/runtime/job.js'
import type { Logger } from '../../base/log.js'
import type { Meter } from '../../base/meter.js'

/** The kernel lists every descriptor and every map for a check, so checks are rare. It is in ms. */
const CHECK_EVERY_MS = 60_000
/** The node warns once it uses more than this share of a limit. The alert rule has the same threshold. */
const NEAR_SHARE = 0.8
/** The warning ends below this share, so that a node near the threshold doesn't fill its log. */
const FAR_SHARE = 0.7
const MIB = 1024 * 1024

/** How much of a limit the process uses, in the limit's unit. */
export interface LimitUsage {
  readonly used: number
  readonly max: number
}

export interface SystemLimit {
  /** the value of the metric's label `limit` */
  readonly name: string
  /** what the limit counts, in the plural */
  readonly unit: string
  /** tells an operator how to raise the limit */
  readonly remedy: string
  /** rejects if the system doesn't report the usage */
  read(): Promise<LimitUsage>
}

const OPEN_FILES: SystemLimit = {
  name: 'files',
  unit: 'file descriptors',
  remedy: "Raise the hard limit with `ulimit -n` or systemd's LimitNOFILE, and restart the node",
  async read () {
    const max = await descriptorLimit()
    const descriptors = await readdir('/proc/self/fd')

    return { used: descriptors.length, max }
  }
}

const MEMORY_MAPS: SystemLimit = {
  name: 'maps',
  unit: 'memory maps',
  remedy: 'Raise vm.max_map_count with sysctl',
  async read () {
    const max = await readFile('/proc/sys/vm/max_map_count', 'latin1')
    const maps = await readFile('/proc/self/maps', 'latin1')

    return { used: maps.split('\n').length - 1, max: Number(max) }
  }
}

const HEAP: SystemLimit = {
  name: 'heap',
  unit: 'MiB of JavaScript heap',
  remedy: 'Restart the node with a higher --max-old-space-size in NODE_OPTIONS',
  async read () {
    const { used_heap_size: usedBytes, heap_size_limit: maxBytes } = getHeapStatistics()

    return { used: Math.round(usedBytes / MIB), max: Math.round(maxBytes / MIB) }
  }
}

/** Returns the limits that this platform reports. */
export function limitsOfPlatform (): SystemLimit[] {
  const limits = process.platform === 'linux' ? [OPEN_FILES, MEMORY_MAPS] : []

  return IS_BUN ? limits : [...limits, HEAP]
}

/** Checks the limits every minute. It reports their usage as a metric, and logs when one of them is nearly reached. */
export class SystemLimitWatch extends Job {
  readonly #limits: readonly SystemLimit[]
  readonly #log: Logger
  /** the used share of each limit, by name */
  readonly #shares = new Map<string, number>()
  readonly #near = new Set<SystemLimit>()

  constructor (options: JobOptions & { readonly meter: Pick<Meter, 'gauge'> }, limits = limitsOfPlatform()) {
    super("checking the system's limits", CHECK_EVERY_MS, options)
    this.#limits = limits
    this.#log = options.log
    options.meter.gauge(
      'catenary_system_limit_usage_ratio',
      "The share of a limit of the node's process that is in use.",
      () => this.#shares,
      'limit'
    )
  }

  protected async run (): Promise<void> {
    for (const limit of this.#limits) {
      try {
        this.#report(limit, await limit.read())
      } catch (err) {
        if ((err as NodeJS.ErrnoException).code === 'EMFILE') {
          // Reading the usage needs a descriptor too.
          this.#setShare(OPEN_FILES, 1, `all of its ${OPEN_FILES.unit}`)
        } else {
          this.#log.trace('could not count the %s: %e', limit.unit, err)
        }
      }
    }
  }

  #report (limit: SystemLimit, { used, max }: LimitUsage): void {
    this.#setShare(limit, used / max, `${used} of at most ${max} ${limit.unit}`)
  }

  #setShare (limit: SystemLimit, share: number, usage: string): void {
    this.#shares.set(limit.name, share)
    if (share > NEAR_SHARE && !this.#near.has(limit)) {
      this.#near.add(limit)
      this.#log.warn('this node uses %s, and requests will fail at that limit. %s', usage, limit.remedy)
    } else if (share < FAR_SHARE && this.#near.delete(limit)) {
      this.#log.warn('this node is no longer near a limit: it uses %s', usage)
    }
  }
}
