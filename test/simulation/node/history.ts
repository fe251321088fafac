/**
 * Is a history of appends, conditional appends and reads of one stream linearizable? Each took effect at one moment
 * between its call and its answer, and the log as it was found in the end is the order in which the appends did.
 *
 * With the order of appends known, that is a question of intervals: of whatever comes before something else in the log,
 * the call must not come after the answer of the other.
 *
 * A read that isn't fresh may be behind. But what was acknowledged is never reported as missing, and where nodes only
 * die and come back, none may be behind for longer than it takes for news to arrive.
 */

/** A call, from when it was made to when it was answered. */
interface Interval {
  readonly calledMs: number
  readonly answeredMs: number
}

export interface Appended extends Interval {
  readonly type: 'append'
  readonly value: string
  /** `answeredMs` is Infinity if the outcome is unknown */
  readonly outcome: 'acknowledged' | 'mismatch' | 'unknown'
  /** the place that was acknowledged */
  readonly height?: number
  /** the value that had to be the last one, '' for none */
  readonly expects?: string
  /** its writer, and its number among that writer's blocks, which must be in order */
  readonly writer: string
  readonly sequence: number
}

export interface Observed extends Interval {
  readonly type: 'read'
  /** the call that it was */
  readonly what: string
  /** what was read, up to the tail */
  readonly values: readonly string[]
  /** from the stream's start; else from a block that was known */
  readonly whole: boolean
  /** everything acknowledged before the call must be seen */
  readonly fresh: boolean
  /** it implies nothing about what comes after */
  readonly partial?: boolean
}

/** A call reported a block as missing, although it had the block's token. */
export interface Missed extends Interval {
  readonly type: 'missed'
  readonly what: string
  readonly value: string
}

/** A call reported the end. */
export interface Ended extends Interval {
  readonly type: 'end'
  readonly what: string
  readonly end: number
  /** the last block before it, if that was reported */
  readonly last?: string
  readonly fresh: boolean
}

/** A call reported the first block that isn't older than a time. */
export interface Timed extends Interval {
  readonly type: 'time'
  readonly timestamp: number
  readonly height: number
}

export type Operation = Appended | Observed | Missed | Ended | Timed

export interface LogEntry {
  readonly value: string
  readonly height: number
  readonly timestamp?: number
}

/**
 * What isn't right with the history, undefined if there is an order of its calls that explains all answers. `lagMs` is
 * how far behind a read may be that isn't fresh.
 */
export function whatIsWrong (
  log: readonly LogEntry[],
  history: readonly Operation[],
  lagMs = Infinity
): string | undefined {
  const places = new Map<string, number>()
  for (const [index, { value }] of log.entries()) {
    if (places.has(value)) {
      return `${value} exists twice, at ${places.get(value)} and ${index}`
    }
    places.set(value, index)
  }

  const appends = history.filter(operation => operation.type === 'append')
  const reads = history.filter(operation => operation.type === 'read')
  const whole = reads.filter(({ partial }) => partial !== true)

  return strangers(log, appends) ?? answers(log, places, appends) ?? order(places, appends) ??
    prefixes(log, places, reads) ?? intervals(log, places, appends, whole) ?? mismatches(log, places, appends) ??
    missing(appends, history.filter(operation => operation.type === 'missed')) ??
    behind(log, places, appends, whole, lagMs) ??
    ends(log, appends, history.filter(operation => operation.type === 'end'), lagMs) ??
    times(log, history.filter(operation => operation.type === 'time'), lagMs)
}

function strangers (log: readonly LogEntry[], appends: readonly Appended[]): string | undefined {
  const asked = new Set(appends.map(({ value }) => value))
  const stranger = log.find(({ value }) => !asked.has(value))

  return stranger == null ? undefined : `${stranger.value} exists, but no client appended it`
}

function answers (
  log: readonly LogEntry[],
  places: ReadonlyMap<string, number>,
  appends: readonly Appended[]
): string | undefined {
  for (const { value, outcome, height, expects } of appends) {
    const place = places.get(value)
    if (outcome === 'acknowledged' && place == null) {
      return `${value} was acknowledged, but is missing`
    }
    if (outcome === 'acknowledged' && height != null && log[place as number]?.height !== height) {
      return `${value} was acknowledged at ${height}, and is at ${log[place as number]?.height}`
    }
    if (outcome === 'mismatch' && place != null) {
      return `${value} was refused, but exists`
    }
    if (place != null && expects != null && (log[place - 1]?.value ?? '') !== expects) {
      return `${value} should follow ${expects || 'nothing'}, but follows ${log[place - 1]?.value ?? 'nothing'}`
    }
  }

  return undefined
}

function order (places: ReadonlyMap<string, number>, appends: readonly Appended[]): string | undefined {
  const last = new Map<string, Appended>()
  const inOrder = appends
    .filter(({ value }) => places.has(value))
    .sort((a, b) => (places.get(a.value) as number) - (places.get(b.value) as number))
  for (const append of inOrder) {
    const before = last.get(append.writer)
    if (before != null && before.sequence >= append.sequence) {
      return `${append.value} comes after ${before.value} of the same writer`
    }
    last.set(append.writer, append)
  }

  return undefined
}

/** How many blocks of the log were there for a read: those before its first, and its own. */
function endOf ({ values, whole }: Observed, places: ReadonlyMap<string, number>): number {
  return values.length + (whole ? 0 : places.get(values[0] ?? '') ?? 0)
}

function prefixes (
  log: readonly LogEntry[],
  places: ReadonlyMap<string, number>,
  reads: readonly Observed[]
): string | undefined {
  for (const read of reads) {
    const { values, calledMs } = read
    const from = endOf(read, places) - values.length
    const wrong = values.findIndex((value, index) => log[from + index]?.value !== value)
    if (wrong !== -1) {
      return `a read at ${calledMs.toFixed(1)} ms saw ${values[wrong]} at place ${from + wrong}, where ${
        log[from + wrong]?.value ?? 'nothing'
      } is`
    }
  }

  return undefined
}

/** Of what comes earlier in the order nothing may have been called after something later was answered. */
function intervals (
  log: readonly LogEntry[],
  places: ReadonlyMap<string, number>,
  appends: readonly Appended[],
  reads: readonly Observed[]
): string | undefined {
  const byPlace: Appended[] = []
  appends.forEach(append => {
    const place = places.get(append.value)
    if (place != null) {
      byPlace[place] = append
    }
  })
  const readsAt = new Map<number, Observed[]>()
  reads.forEach(read => {
    readsAt.set(endOf(read, places), [...readsAt.get(endOf(read, places)) ?? [], read])
  })

  /** the latest call of all that comes before, and what it was */
  let latestMs = -Infinity
  let latest = ''
  for (let place = 0; place <= log.length; place++) {
    const here = readsAt.get(place) ?? []
    for (const read of here) {
      // an old read may be served from a copy that is behind: it only may not see what didn't exist yet
      if (read.answeredMs < (place === 0 ? -Infinity : (byPlace[place - 1] as Appended).calledMs)) {
        return `a read that was answered at ${read.answeredMs.toFixed(1)} ms saw ${
          log[place - 1]?.value
        }, which was appended later`
      }
      if (read.fresh && read.answeredMs < latestMs) {
        return `a fresh read called at ${
          read.calledMs.toFixed(1)
        } ms saw ${place} blocks, and ${latest}, which comes before it, was called after it was answered`
      }
    }
    for (const read of here) {
      if (read.fresh && read.calledMs > latestMs) {
        latestMs = read.calledMs
        latest = `a fresh read of ${place} blocks`
      }
    }
    const append = byPlace[place]
    if (append != null) {
      if (append.outcome === 'acknowledged' && append.answeredMs < latestMs) {
        return `${append.value} was acknowledged at ${
          append.answeredMs.toFixed(1)
        } ms, and comes after ${latest}, called at ${latestMs.toFixed(1)} ms`
      }
      if (append.calledMs > latestMs) {
        latestMs = append.calledMs
        latest = append.value
      }
    }
  }

  return undefined
}

/** If an append was rejected because of a different tail, the tail must have differed at some moment of the call. */
function mismatches (
  log: readonly LogEntry[],
  places: ReadonlyMap<string, number>,
  appends: readonly Appended[]
): string | undefined {
  const byValue = new Map(appends.map(append => [append.value, append]))
  const at = (place: number): Appended | undefined => byValue.get(log[place]?.value ?? '')
  /** the latest moment at which it was in the log for certain, and the earliest at which it can have been */
  const latestMs: number[] = []
  for (let place = log.length - 1, ms = Infinity; place >= 0; place--) {
    ms = Math.min(ms, at(place)?.answeredMs ?? Infinity)
    latestMs[place] = ms
  }
  const earliestMs: number[] = []
  for (let place = 0, ms = -Infinity; place < log.length; place++) {
    ms = Math.max(ms, at(place)?.calledMs ?? -Infinity)
    earliestMs[place] = ms
  }

  for (const { value, outcome, expects, calledMs, answeredMs } of appends) {
    if (outcome !== 'mismatch' || expects == null) {
      continue
    }
    const place = expects === '' ? -1 : places.get(expects)
    if (place == null) {
      continue
    }
    const wasThere = place === -1 || (latestMs[place] as number) <= calledMs
    const wasLast = place + 1 >= log.length || (earliestMs[place + 1] as number) >= answeredMs
    if (wasThere && wasLast) {
      return `${value} was refused because ${expects || 'nothing'} was not the last, and it was all the time`
    }
  }

  return undefined
}

/** What was acknowledged is never reported as missing. */
function missing (appends: readonly Appended[], missed: readonly Missed[]): string | undefined {
  const acknowledged = new Map(
    appends.filter(({ outcome }) => outcome === 'acknowledged').map(append => [append.value, append])
  )
  const wrong = missed.find(({ value, calledMs }) => (acknowledged.get(value)?.answeredMs ?? Infinity) <= calledMs)

  return wrong == null
    ? undefined
    : `${wrong.what} of ${wrong.value} at ${
      wrong.calledMs.toFixed(1)
    } ms reported it as missing, and it was acknowledged before`
}

/** A read must include what was acknowledged longer ago than it may be behind. */
function behind (
  log: readonly LogEntry[],
  places: ReadonlyMap<string, number>,
  appends: readonly Appended[],
  reads: readonly Observed[],
  lagMs: number
): string | undefined {
  const byValue = new Map(appends.map(append => [append.value, append]))
  for (const read of reads) {
    const missed = log.slice(endOf(read, places)).find(({ value }) =>
      isOlder(byValue.get(value), read.calledMs - lagMs)
    )
    if (missed != null) {
      return `${read.what} at ${read.calledMs.toFixed(1)} ms ended after ${
        read.values.at(-1) ?? 'nothing'
      }, without ${missed.value}, which was acknowledged long before`
    }
  }

  return undefined
}

function ends (
  log: readonly LogEntry[],
  appends: readonly Appended[],
  all: readonly Ended[],
  lagMs: number
): string | undefined {
  const byValue = new Map(appends.map(append => [append.value, append]))
  for (const { what, end, last, fresh, calledMs } of all) {
    const missed = log.find(({ value, height }) =>
      height >= end && isOlder(byValue.get(value), calledMs - (fresh ? 0 : lagMs))
    )
    if (missed != null) {
      return `${what} at ${
        calledMs.toFixed(1)
      } ms reported that ${end} is the end, and ${missed.value} at ${missed.height} was acknowledged before`
    }
    const before = log.findLast(({ height }) => height < end)?.value
    if (last != null && last !== before) {
      return `${what} at ${calledMs.toFixed(1)} ms reported that ${last} is the last below ${end}, and ${
        before ?? 'none'
      } is`
    }
  }

  return undefined
}

/**
 * No block before a time stands where the first one that isn't older is reported to be, or after; where a node is
 * behind, that is its end.
 */
function times (log: readonly LogEntry[], all: readonly Timed[], lagMs: number): string | undefined {
  for (const { timestamp, height, calledMs } of all) {
    const first = log.find(entry => (entry.timestamp ?? 0) >= timestamp)
    const before = log.findLast(entry => (entry.timestamp ?? 0) < timestamp)
    if (first != null && height > first.height) {
      return `heightAt at ${
        calledMs.toFixed(1)
      } ms returned ${height}, and ${first.value} at ${first.height} isn't older`
    }
    if (Number.isFinite(lagMs) && before != null && height <= before.height) {
      return `heightAt at ${
        calledMs.toFixed(1)
      } ms returned ${height}, and ${before.value} at ${before.height} is older`
    }
  }

  return undefined
}

function isOlder (append: Appended | undefined, thanMs: number): boolean {
  return append?.outcome === 'acknowledged' && append.answeredMs <= thanMs
}
