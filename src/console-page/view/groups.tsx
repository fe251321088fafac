import { hashOf, streamHash } from './address.js'
import { Chart, Sparkline } from './chart.js'
import { Command } from './command.js'
import { ago, count, counted, duration, shortPeer } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { Table } from './table.js'
import { Unread } from './unread.js'
import { shell } from '../../base/shell.js'
import type { JSX } from 'preact'
import type { GroupDetail, GroupRow, KafkaGroupRow, Listing } from '../messages.js'
import type { StreamRow } from '../worker/overview.js'
import type { State } from './state.js'

/** a shorter lag doesn't fill a chart */
const LAG_SECONDS_MIN = 1

export function GroupsPage ({ state }: { readonly state: State }): JSX.Element {
  const { groups, kafkaGroups } = state
  const kafkaNames = new Set(kafkaGroups?.rows.map(({ group }) => group))

  return (
    <main>
      <h1 id='list'>
        {groups == null || kafkaGroups == null || groups.unread + kafkaGroups.unread > 0
          ? 'Consumer groups'
          : counted(groups.rows.length + kafkaNames.size, 'consumer group')} <MarkOf mark='reported' />
      </h1>
      <Unread of={groups} noun='group' />
      {groups?.rows.length === 0 && groups.unread + kafkaNames.size + (kafkaGroups?.unread ?? 0) > 0 ? '' : (
        <section>
          <GroupTable state={state} />
        </section>
      )}
      {kafkaGroups == null || kafkaGroups.rows.length + kafkaGroups.unread === 0
        ? ''
        : <KafkaGroups {...kafkaGroups} streams={state.cluster?.streams ?? []} />}
    </main>
  )
}

function KafkaGroups (
  { rows, unread, streams }: Listing<KafkaGroupRow> & { readonly streams: readonly StreamRow[] }
): JSX.Element {
  const byName = new Map(streams.map(stream => [stream.name, stream]))
  const lagOf = ({ of, offset }: KafkaGroupRow): number | undefined => {
    const { end = 0, facts, size } = byName.get(of) ?? {}
    const gaps = facts?.recoveries.reduce((sum, gap) => sum + Math.max(0, gap.resumeAt - Math.max(offset, gap.end)), 0)
    // trimmed and compacted blocks are never delivered either
    return size && Math.max(0, Math.min(end - offset - gaps!, size.entries))
  }

  return (
    <section>
      <h2 id='kafka'>
        Groups of Kafka clients <span class='quiet'>their committed positions</span>
      </h2>
      <Table
        labelledBy='kafka'
        rows={rows}
        keyOf={({ group, of }) => `${of} ${group}`}
        empty=''
        columns={[
          { title: 'Group', value: ({ group }) => group, cell: ({ group }) => group },
          { title: 'Stream', value: ({ of }) => of, cell: ({ of }) => <a href={streamHash(of)}>{of}</a> },
          { title: 'Offset', isNumber: true, value: ({ offset }) => offset, cell: ({ offset }) => count(offset) },
          // the heights include the few blocks that aren't records
          {
            title: 'Lag',
            isNumber: true,
            value: row => lagOf(row) ?? 0,
            cell: row => lagOf(row) == null ? '' : `~${counted(lagOf(row)!, 'record')}`
          },
          {
            title: 'Committed',
            isNumber: true,
            value: ({ committedMs }) => committedMs,
            cell: ({ committedMs }) => ago(committedMs * 1000, Date.now())
          }
        ]}
      />
      {unread === 0
        ? ''
        : <p class='lacking'>Some could not be read: nodes don’t answer, or you may not read all streams.</p>}
    </section>
  )
}

function GroupTable ({ state }: { readonly state: State }): JSX.Element {
  const { groups, kafkaGroups, lags } = state

  return (
    <Table
      labelledBy='list'
      rows={groups?.rows ?? []}
      keyOf={({ stream }) => stream}
      empty={groups == null || kafkaGroups == null
        ? <Loading state={state} />
        : (
          <>
            No groups. Consume a stream with others: <Command text='catenary consume orders --group billing' />
          </>
        )}
      columns={[
        {
          title: 'Group',
          value: ({ group }) => group,
          cell: ({ of, group }) => <a href={hashOf({ page: 'group', stream: of, name: group })}>{group}</a>
        },
        { title: 'Stream', value: ({ of }) => of, cell: ({ of }) => <a href={streamHash(of)}>{of}</a> },
        {
          title: 'State',
          value: group => stateOf(group),
          cell: group => <span class={group.paused === '' ? '' : 'lacking'}>{stateOf(group)}</span>
        },
        {
          title: 'Lag',
          isNumber: true,
          value: ({ lagRecords }) => lagRecords,
          cell: ({ lagRecords, isEstimate }) => `${isEstimate ? '~' : ''}${counted(lagRecords, 'record')}`
        },
        {
          title: 'Oldest',
          isNumber: true,
          value: ({ oldestMs = 0 }) => oldestMs,
          cell: ({ oldestMs }) => oldestMs == null ? '–' : duration(oldestMs)
        },
        {
          title: 'Last hour',
          cell: ({ stream }) => <Sparkline values={lags?.values.get(stream)} topMin={LAG_SECONDS_MIN} />
        },
        { title: 'Waiting', isNumber: true, value: ({ waiting }) => waiting, cell: ({ waiting }) => count(waiting) },
        { title: 'Leased', isNumber: true, value: ({ leased }) => leased, cell: ({ leased }) => count(leased) },
        {
          title: 'Dead letters',
          isNumber: true,
          value: ({ deadLetters }) => deadLetters,
          cell: ({ deadLetters }) => <span class={deadLetters > 0 ? 'lacking' : ''}>{count(deadLetters)}</span>
        },
        { title: 'Members', isNumber: true, value: ({ members }) => members, cell: ({ members }) => members }
      ]}
    />
  )
}

function stateOf ({ paused, full, members }: GroupRow): string {
  if (paused !== '') {
    return 'paused'
  }
  if (full !== '') {
    return 'full'
  }

  return members === 0 ? 'no members' : 'running'
}

export function GroupPage (
  { state, stream, name }: {
    readonly state: State,
    readonly stream: string,
    readonly name: string
  }
): JSX.Element {
  return (
    <main>
      <h1>
        {name}{' '}
        <span class='quiet'>
          reads <a href={streamHash(stream)}>{stream}</a>
        </span>
      </h1>
      {state.group == null ? <Loading state={state} /> : <Group {...state.group} lags={state.lags} />}
    </main>
  )
}

function Group (
  { info, members, deadLetters, deadLetterStreams, lags }: GroupDetail & Pick<State, 'lags'>
): JSX.Element {
  const { of, group, paused, resumesItself, full } = info

  return (
    <>
      {paused === '' ? '' : (
        <div class='banner warn'>
          <span>
            <span aria-hidden='true'>▲</span> <strong>The group is paused:</strong> {paused}.
            {resumesItself ? ' It tries a record from time to time, and resumes once one succeeds.' : ''}
          </span>
          <Command text={shell`catenary group resume ${of} ${group}`} />
        </div>
      )}
      {full === '' ? '' : (
        <div class='banner warn'>
          <span>
            <span aria-hidden='true'>▲</span> <strong>The group accepts no new records:</strong> {full}.
          </span>
        </div>
      )}
      <Position info={info} />
      {lags == null ? '' : (
        <section aria-labelledby='lag'>
          <h2 id='lag'>
            Lag <span class='quiet'>age of the oldest record that isn’t completed</span>
          </h2>
          <Chart
            name='Lag'
            values={lags.values.get(info.stream)}
            times={lags}
            topMin={LAG_SECONDS_MIN}
            format={seconds => duration(seconds * 1000)}
          />
        </section>
      )}
      <Members info={info} members={members} />
      <DeadLetters info={info} deadLetters={deadLetters} deadLetterStreams={deadLetterStreams} />
    </>
  )
}

function Position (
  { info: { lagRecords, oldestMs, floor, end, leased, lost } }: Pick<GroupDetail, 'info'>
): JSX.Element {
  return (
    <section aria-labelledby='position'>
      <h2 id='position'>
        Position <MarkOf mark='reported' />
      </h2>
      <progress max={Math.max(1, end)} value={floor} aria-labelledby='position' />
      <dl class='facts'>
        <div>
          <dt>Completed below</dt>
          <dd>{count(floor)}</dd>
        </div>
        <div>
          <dt>End of the stream</dt>
          <dd>{count(end)}</dd>
        </div>
        <div>
          <dt>Lag</dt>
          <dd>{counted(lagRecords, 'record')}{oldestMs == null ? '' : `, ${duration(oldestMs)}`}</dd>
        </div>
        <div>
          <dt>Leased</dt>
          <dd>{counted(leased, 'record')}</dd>
        </div>
        {lost === 0 ? '' : (
          <div>
            <dt>Trimmed before they were handled</dt>
            <dd>{counted(lost, 'record')}</dd>
          </div>
        )}
      </dl>
    </section>
  )
}

function Members ({ info: { of, group }, members }: Pick<GroupDetail, 'info' | 'members'>): JSX.Element {
  return (
    <section>
      <h2 id='members'>{counted(members.length, 'member')}</h2>
      <Table
        labelledBy='members'
        rows={members}
        keyOf={({ session }) => session}
        empty={<Command text={shell`catenary consume ${of} --group ${group}`} />}
        columns={[
          {
            title: 'Member',
            value: ({ peer }) => peer,
            cell: ({ peer }) => <span title={peer}>{peer === '' ? 'not heard of yet' : shortPeer(peer)}</span>
          },
          { title: 'Records', isNumber: true, value: ({ holds }) => holds, cell: ({ holds }) => count(holds) },
          { title: 'Accepts', isNumber: true, cell: ({ credit }) => count(credit) },
          {
            title: 'Last heard from',
            isNumber: true,
            value: ({ silentMs }) => silentMs,
            cell: ({ silentMs }) => `${duration(silentMs)} ago`
          }
        ]}
      />
    </section>
  )
}

function DeadLetters (
  { info: { of, group }, deadLetters, deadLetterStreams }: Pick<
    GroupDetail,
    'info' | 'deadLetters' | 'deadLetterStreams'
  >
): JSX.Element {
  return (
    <section>
      <h2 id='letters'>
        {deadLetterStreams.length === 0 ? counted(deadLetters.length, 'dead letter') : 'Dead letters'}
      </h2>
      {deadLetterStreams.map(name => (
        <p key={name}>
          Members move each dead letter to <a href={streamHash(name)}>{name}</a>.
        </p>
      ))}
      <Table
        labelledBy='letters'
        rows={deadLetters}
        keyOf={({ height }) => `${height}`}
        empty='None is waiting in the group.'
        columns={[
          {
            title: 'Height',
            isNumber: true,
            value: ({ height }) => height,
            cell: ({ height, token }) =>
              token === '' ? count(height) : <a href={streamHash(of, token)}>{count(height)}</a>
          },
          {
            title: 'Since',
            value: ({ timestamp }) => timestamp,
            cell: ({ timestamp }) => ago(timestamp, Date.now())
          },
          { title: 'Attempts', isNumber: true, cell: ({ deliveries }) => count(deliveries) },
          { title: 'Reason', cell: ({ reason }) => <span class='wrap'>{reason}</span> }
        ]}
      />
      {deadLetters.length === 0 ? '' : (
        <p class='actions'>
          <Command text={shell`catenary group retry ${of} ${group} --all`} />{' '}
          <Command text={shell`catenary group skip ${of} ${group} ${deadLetters[0]!.height}`} />
        </p>
      )}
    </section>
  )
}
