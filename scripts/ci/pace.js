// Compares the durations of a run with those of the table. It does no I/O.

/**
 * A job that has passed in this run.
 *
 * @typedef {object} Timing
 * @property {string} name
 * @property {number | undefined} tableSeconds - undefined if the table has no duration
 * @property {number} seconds
 */

/** what a job is planned with until it has been measured */
const UNMEASURED_SECONDS = 300
/** A machine's speed changes during a run, so only the latest jobs with this many of the table's seconds count. */
const RECENT_SECONDS = 400
/** A duration is outdated if it is wrong by both this factor and this many seconds. Less than that is noise. */
const OUTDATED_FACTOR = 1.5
const OUTDATED_SECONDS = 30
/** With fewer jobs, a slow machine can't be told from a wrong duration. */
const JOBS_FOR_MEDIAN = 3
/** A stopped job counts as hanging if it has had both this multiple of its expected time and this many seconds. */
const HANGING_FACTOR = 4
const HANGING_SECONDS = 900

/**
 * Returns how long a job will take at the speed of the latest jobs, or without any at the speed of the table.
 *
 * @param {{ readonly seconds?: number }} job
 * @param {readonly Timing[]} [timings] - the oldest first
 */
export function expectedSeconds ({ seconds = UNMEASURED_SECONDS }, timings = []) {
  let planned = 0
  let taken = 0
  for (const timing of comparable(timings).toReversed()) {
    planned += timing.tableSeconds
    taken += timing.seconds
    if (planned >= RECENT_SECONDS) {
      break
    }
  }

  return planned === 0 ? seconds : seconds * taken / planned
}

/**
 * Returns true if a slow machine doesn't explain why a job hasn't ended. Otherwise a job that hangs would use up the
 * time of every run, and never fail.
 *
 * @param {number} seconds - how long the job has run
 * @param {number} expected - what `expectedSeconds` has returned for it
 */
export function isHanging (seconds, expected) {
  return seconds > Math.max(HANGING_SECONDS, HANGING_FACTOR * expected)
}

/**
 * Returns how many times as long as in the table the typical job of this run has taken, or 1 if too few have run.
 *
 * @param {readonly Timing[]} timings
 */
export function slowdownOf (timings) {
  const ratios = comparable(timings).map(({ seconds, tableSeconds }) => seconds / tableSeconds)
  if (ratios.length < JOBS_FOR_MEDIAN) {
    return 1
  }
  ratios.sort((one, other) => one - other)

  return ratios[Math.floor(ratios.length / 2)] ?? 1
}

/**
 * Returns the jobs that have no duration in the table, or one that the machine's speed doesn't explain. Their `seconds`
 * are converted to the speed of the table.
 *
 * @param {readonly Timing[]} timings
 * @returns {Timing[]}
 */
export function outdated (timings) {
  const slowdown = slowdownOf(timings)

  return timings.map(timing => ({ ...timing, seconds: Math.round(timing.seconds / slowdown) })).filter(timing => {
    if (timing.tableSeconds == null) {
      return true
    }
    const longer = Math.max(timing.seconds, timing.tableSeconds)
    const shorter = Math.min(timing.seconds, timing.tableSeconds)

    return longer > shorter * OUTDATED_FACTOR && longer > shorter + OUTDATED_SECONDS
  })
}

/**
 * Returns the timings of the jobs that have a duration in the table.
 *
 * @param {readonly Timing[]} timings
 */
function comparable (timings) {
  return timings.flatMap(({ seconds, tableSeconds }) => tableSeconds == null ? [] : { seconds, tableSeconds })
}
