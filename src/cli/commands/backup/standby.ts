import { systemClock } from '../../../base/clock.js'
import { followBackup } from '../../../features/backup/index.js'
import { HttpEndpoint } from '../../../observe/http.js'
import { PrometheusMeter } from '../../../observe/prometheus.js'
import { describeRepair } from './describe-repair.js'
import type { FollowBackupOptions, StandbyStatus } from '../../../features/backup/index.js'
import type { HttpAddress } from '../../../observe/http-address.js'
import type { ClusterContext } from '../../command.js'

/** the most streams that a line names */
const NAMED_MAX = 5

/** Runs `backup --follow` until it is interrupted. */
export async function runStandby (
  location: string,
  { metrics, ...options }: FollowBackupOptions & { readonly metrics: HttpAddress | undefined },
  { client, terminal, output }: ClusterContext
): Promise<void> {
  let moment: Date | undefined
  const meter = new PrometheusMeter({ process: metrics != null })
  meter.gauge(
    'catenary_standby_age_seconds',
    'Time since the moment up to which the standby has everything',
    () => moment == null ? [] : ageSecondsOf(moment)
  )
  const failures = meter.counter('catenary_standby_failures_total', 'Attempts to add a run that have failed')
  const endpoint = metrics && new HttpEndpoint({
    ...metrics,
    metrics: meter,
    unready: () => moment == null ? [`the backup ${describeContents(moment)}`] : [],
    unstoppable: () => []
  })
  const onStatus = (status: StandbyStatus): void => {
    const { written, error } = status
    moment = status.moment
    failures.add(Number(error != null))
    const ageSeconds = moment && ageSecondsOf(moment)
    output.summary({ ...written, moment, ageSeconds, error: error?.message }, describeStatus(status))
      .catch(() => {/* a closed output must not stop the standby */})
  }

  await endpoint?.start()
  try {
    if (endpoint != null) {
      output.note(`metrics are at ${endpoint.url}/metrics`)
    }
    const { run } = await followBackup(client, location, { ...options, onStatus, finish: terminal.interrupt })
    output.note(`stopped. Run ${run} has everything that was acknowledged before the interruption`)
  } catch (err) {
    if (terminal.interrupt.aborted) {
      output.note(`stopped without a complete last run. The backup ${describeContents(moment)}`)
    }
    throw err
  } finally {
    await endpoint?.stop()
  }
}

function ageSecondsOf (moment: Date): number {
  return Math.max(0, Math.ceil(systemClock.nowMicros() / 1000) - moment.getTime()) / 1000
}

function describeContents (moment: Date | undefined): string {
  return moment == null
    ? "isn't known to have a complete run"
    : `has everything up to ${moment.toISOString()}, ${Math.ceil(ageSecondsOf(moment))} s ago`
}

function describeStatus ({ moment, written, error }: StandbyStatus): string[] {
  const contents = describeContents(moment)
  if (written == null) {
    return [`the backup ${contents}${error == null ? '' : `. Trying again, because a run failed: ${error.message}`}`]
  }
  const { run, missing, disputed, holes, repaired, problems } = written
  const lacked = [
    ...missing.map(name => `${name}, which doesn't answer`),
    ...disputed.map(({ name, peerId }) => `records of ${name} that ${peerId} reports`),
    ...holes.map(({ name, from, to }) => `the heights ${from} to ${to - 1} of ${name}, which no node has`)
  ]
  const more = lacked.length > NAMED_MAX ? `; and ${lacked.length - NAMED_MAX} more` : ''

  return [
    ...repaired.map(describeRepair),
    ...problems.slice(0, NAMED_MAX),
    lacked.length === 0
      ? `run ${run} ${contents}`
      : `run ${run} lacks ${lacked.slice(0, NAMED_MAX).join('; ')}${more}. The backup ${contents}`
  ]
}
