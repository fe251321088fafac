import { useRef, useState } from 'preact/hooks'
import { streamHash } from './address.js'
import { Chain } from './chain.js'
import { Sparkline } from './chart.js'
import { Command } from './command.js'
import { Table } from './table.js'
import { count, counted, day, heights, keptBy, shortPeer, size, time, titled } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { Partitions } from './partitions.js'
import { entriesOf, sizeOf, totalOf } from './stream-entries.js'
import { Values } from './values.js'
import { streamStateOf } from './stream-state.js'
import { Detail } from './block-detail.js'
import { Blocks } from './block-list.js'
import { grantRows } from '../../access/grant-rows.js'
import { reportLines, reportOf } from '../../chain/proofs/erasure-report.js'
import { erasureStateOf } from '../../client/admin/erasure-state.js'
import { isMerged } from '../../protocols/admin/merged-erasure.js'
import { shell } from '../../base/shell.js'
import type { ComponentChildren, JSX } from 'preact'
import type { BlockRow, StreamView } from '../messages.js'
import type { ErasureReport } from '../../client/admin/erasure-reports.js'
import type { StreamErasure } from '../../client/partitions/stream-erasures.js'
import type { AccessEntry } from '../../protocols/admin/service.js'
import type { State } from './state.js'
import type { StreamState } from './stream-state.js'
import type { StreamPageProps } from './stream-page-props.js'

const SUMMARY_MS = 10_000
const PILLS: Readonly<Record<StreamState, readonly [kind: string, text: string]>> = {
  locked: ['', 'locked'],
  open: ['good', '● open'],
  'no master': ['bad', '✖ no master'],
  'no majority': ['bad', '✖ no majority'],
  unknown: ['', 'state unknown']
}
const WORST_FIRST: readonly StreamState[] = ['no majority', 'no master', 'unknown', 'open', 'locked']

export function StreamPage (props: StreamPageProps): JSX.Element {
  const { state: { stream, block, invalid, rates, access, values, streamGroups, cluster }, place, go } = props
  const [hasSettings, setSettings] = useState(false)
  if (stream == null) {
    return (
      <main>
        <h1>{place.name}</h1>
        <Loading state={props.state} />
      </main>
    )
  }
  const { name, locked, settings, whole } = stream
  const { content = 'bytes', replication } = settings
  const views = whole?.views ?? [stream]
  const [entry] = entriesOf(
    cluster?.streams.filter(row => whole == null ? row.id === stream.id : row.whole === name) ?? []
  )
  const wholeName = entry?.parts[0]!.whole ?? name
  const kept = entry && sizeOf(entry)
  // If the page shows a single partition, it follows that partition itself, and so knows its end sooner than the nodes
  // report it. The blocks beyond the reported end are added to the number of blocks that is shown.
  const { open } = whole == null && entry != null ? entry.parts[0]! : {}
  const newer = open != null && open.number === stream.segments.at(-1)!.number ? Math.max(0, stream.end - open.end) : 0
  const blocks = kept == null ? '' : counted(kept.entries + newer, 'record')
  const recordsPerSecond = whole == null
    ? stream.recordsPerSecond
    : entry && totalOf(entry, row => row.recordsPerSecond)
  const copies = Math.min(
    replication,
    ...entry?.parts.flatMap(({ count }) => count?.copies ?? []) ?? [],
    ...views.map(({ segments }) =>
      segments.at(-1)!.nodes.filter(peerId => cluster?.nodes.some(node => node.peerId === peerId) !== false).length ||
      replication
    )
  )
  const conditions = views.map(view => streamStateOf(view, cluster))
  const condition = WORST_FIRST.find(state => conditions.includes(state))!
  const groups = streamGroups?.of === place.name ? streamGroups.rows : []
  const [kind, text] = PILLS[condition]
  const { erasures = [], due = [] } = props.state.erasures?.stream === stream.id ? props.state.erasures : {}
  const { reports } = props.state.erasureReports?.stream === stream.id ? props.state.erasureReports : {}

  return (
    <main>
      <h1>
        {name} <span class={`pill ${kind}`}>{text}</span>
        <span class='quiet'>
          {wholeName === name ? '' : (
            <>
              a partition of <a href={streamHash(wholeName)}>{wholeName}</a> ·{' '}
            </>
          )}
          {[
            content,
            whole && counted(whole.partitions, 'partition'),
            `${copies < replication ? `${copies} of ` : ''}${replication === 1 ? '1 copy' : `${replication} copies`}`,
            `keeps ${keptBy(settings)}`,
            blocks,
            kept && size(kept.bytes)
          ].filter(Boolean).join(' · ')}
        </span>
        {locked ? '' : (
          <span class='rate'>
            {recordsPerSecond == null ? '' : `${counted(recordsPerSecond, 'record')}/s`}{' '}
            {whole == null ? <Sparkline values={rates?.streams.get(stream.id)} /> : ''}
          </span>
        )}
        <span class='buttons'>
          {' '}
          <button
            type='button'
            aria-expanded={hasSettings}
            onClick={() => {
              setSettings(!hasSettings)
            }}
          >
            Settings
          </button>
          <button
            type='button'
            aria-expanded={place.hasAccess === true}
            onClick={() => {
              go({ ...place, hasAccess: place.hasAccess !== true })
            }}
          >
            Permissions
          </button>
        </span>
      </h1>
      {whole == null && stream.recoveries.length > 0 ? <Recoveries stream={stream} /> : ''}
      {hasSettings ? <SettingsOf stream={stream} /> : ''}
      <Summary text={`${blocks}, ${count(recordsPerSecond ?? 0)} per second`} />
      {place.hasAccess !== true
        ? ''
        : (
          <Permissions
            name={wholeName}
            entries={access?.stream === place.name ? access.entries : undefined}
          />
        )}
      {kind !== 'bad' ? '' : (
        <div class='banner bad' role='alert'>
          <span>
            <span aria-hidden='true'>✖</span>{' '}
            <strong>{whole == null ? 'The stream' : 'A partition'} can’t be written to.</strong>{' '}
            {condition === 'no master'
              ? 'Writers wait until a master is elected.'
              : 'It needs a majority of its nodes, and too few of them answer this page.'}
          </span>
          <Command text={shell`catenary stream info ${name}`} />
        </div>
      )}
      <Verdict stream={stream} invalid={invalid}>
        <CheckAll
          check={props.state.check}
          start={() => {
            props.checkAll(place.name)
          }}
        />
      </Verdict>
      <div class={place.token == null ? '' : 'columns'}>
        {place.token == null
          ? ''
          : <Detail {...props} block={block && withoutErased(block, due)} token={place.token} />}
        <div>
          <Blocks {...props} stream={{ ...stream, rows: stream.rows.map(row => withoutErased(row, due)) }} />
          {settings.compact == null || wholeName !== name ? '' : (
            <Values
              name={name}
              values={values?.name === place.name && values.find === (place.find ?? '')
                ? { ...values, rows: values.rows.filter(row => withoutErased(row, due) === row) }
                : undefined}
              place={place}
              isUtc={props.state.isUtc}
              go={go}
            />
          )}
        </div>
      </div>
      {whole == null
        ? <Chain stream={stream} groups={groups} nodes={cluster?.nodes ?? []} />
        : <Partitions state={props.state} groups={groups} parts={entry?.parts ?? []} views={views} />}
      {erasures.length === 0
        ? ''
        : <Erasures name={name} erasures={withRanges(erasures, due)} reports={reports} isWhole={whole != null} />}
    </main>
  )
}

/** Adds the heights of the due erasures, which the nodes' summary lacks. */
function withRanges (erasures: readonly StreamErasure[], due: readonly StreamErasure[]): StreamErasure[] {
  const byHeight = new Map(due.map(({ height, ranges }) => [height, ranges]))

  return erasures.map(erasure =>
    isMerged(erasure) ? erasure : { ...erasure, ranges: byHeight.get(erasure.height) ?? erasure.ranges }
  )
}

/** Hides the data of a block that was erased after the page has read it. */
function withoutErased<Row extends BlockRow> (row: Row, due: readonly StreamErasure[]): Row {
  const isErased = due.some(({ partition, ranges }) =>
    partition === row.partition && ranges.some(({ from, to }) => from <= row.height && row.height < to)
  )

  return isErased ? { ...row, key: undefined, headerPreview: '', preview: '', bytes: 0, absent: 'erased' } : row
}

function Erasures (
  { name, erasures, reports, isWhole }: {
    readonly name: string,
    readonly erasures: readonly StreamErasure[],
    readonly reports: ReadonlyMap<number, ErasureReport> | undefined,
    readonly isWhole: boolean
  }
): JSX.Element {
  const at = (micros: number): string => `${day(micros, false)} ${time(micros, false).slice(0, 5)}`
  const statements = [...reports?.values() ?? []].flatMap(report => report.statements)

  return (
    <section aria-labelledby='erasures'>
      <h2 id='erasures'>
        Erasures <MarkOf mark='reported' />
      </h2>
      <Table
        labelledBy='erasures'
        rows={[...erasures.filter(isMerged), ...erasures.filter(erasure => !isMerged(erasure))].reverse()}
        keyOf={({ height, partition }) => `${partition} ${height}`}
        empty=''
        columns={[
          { title: 'Erasure', cell: erasure => isMerged(erasure) ? 'older ones' : erasure.height },
          {
            title: 'Records',
            cell: ({ records: blocks, ranges, partition }) =>
              `${count(blocks)}${isWhole ? ` in partition ${partition}` : ''}${
                ranges.length === 0 ? '' : `, at ${heights(ranges)}`
              }`
          },
          {
            title: 'State',
            cell: erasure => {
              const state = erasureStateOf(erasure, reports?.get(erasure.partition))
              return state === 'pending' ? `pending until ${at(erasure.dueAt)}` : state
            }
          },
          { title: 'Requested', cell: ({ requestedAt }) => at(requestedAt) },
          { title: 'By', cell: ({ by }) => <span title={by}>{shortPeer(by)}</span> },
          { title: 'Reference', cell: ({ reference }) => reference }
        ]}
      />
      {statements.length === 0 ? '' : <pre>{reportLines(reportOf(statements)).join('\n')}</pre>}
      <p class='actions'>
        <Command text={shell`catenary stream erasures ${name} --wait`} />
      </p>
    </section>
  )
}

function Permissions (
  { name, entries }: { readonly name: string, readonly entries: readonly AccessEntry[] | undefined }
): JSX.Element {
  return (
    <section aria-labelledby='access'>
      <h2 id='access'>
        Permissions <MarkOf mark='reported' />
      </h2>
      <Table
        labelledBy='access'
        rows={grantRows(entries ?? [])}
        keyOf={({ subject, right, pattern, by = '' }) => `${subject} ${right} ${pattern} ${by}`}
        empty={entries == null ? 'Reading …' : 'None that you may see. Admins of the stream see all of them.'}
        columns={[
          {
            title: 'Who',
            value: ({ subject }) => subject,
            cell: ({ subject }) => (
              <span title={subject}>
                {subjectWords(subject)}
              </span>
            )
          },
          { title: 'May', value: ({ right }) => right, cell: ({ right }) => right },
          { title: 'Streams', value: ({ pattern }) => pattern, cell: ({ pattern }) => pattern },
          {
            title: 'Until',
            cell: ({ until }) => until == null ? 'no end' : `${day(until, false)} ${time(until, false).slice(0, 5)}`
          },
          {
            title: 'Granted by',
            cell: ({ by }) => by == null ? 'the stream’s own list' : <span title={by}>{shortPeer(by)}</span>
          }
        ]}
      />
      <p class='actions'>
        <Command text={shell`catenary grant PEER read ${name}`} /> <Command text={shell`catenary access ${name}`} />
      </p>
    </section>
  )
}

function subjectWords (subject: string): string {
  if (subject === '*') {
    return 'everyone'
  }

  return subject.startsWith('@') ? subject : shortPeer(subject)
}

function Recoveries ({ stream: { recoveries } }: { readonly stream: StreamView }): JSX.Element {
  return (
    <section aria-labelledby='recoveries'>
      <h2 id='recoveries'>
        Recoveries <span class='quiet'>signed by a recovery key instead of the nodes</span>
      </h2>
      {recoveries.map(({ id, key, timestamp, cut, resumeAt }) => (
        <p key={id}>
          On {day(timestamp, true)} at {time(timestamp, true)} UTC, key {shortPeer(key)} cut the stream at height{' '}
          {count(cut)}. It continues at {count(resumeAt)}. <Command text={id} />
        </p>
      ))}
    </section>
  )
}

function SettingsOf (
  { stream: { id, name, settingRows, compacted, whole } }: { readonly stream: StreamView }
): JSX.Element {
  const rows = settingRows.map(([label, text]) => [label.replace(/^./, letter => letter.toUpperCase()), text])
  if (whole == null && compacted != null) {
    rows.push(['Horizon', `${count(compacted.horizon)}, with ${counted(compacted.records, 'survivor')}`])
  }

  return (
    <section aria-labelledby='settings'>
      <h2 id='settings'>
        Settings <MarkOf mark='reported' />
      </h2>
      <dl class='facts'>
        {rows.map(([title, value]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <p class='actions'>
        <Command text={id} /> <Command text={shell`catenary stream info ${name}`} />
      </p>
    </section>
  )
}

/** Announces the progress of the live tail to screen readers, at a pace that they can follow. */
function Summary ({ text }: { readonly text: string }): JSX.Element {
  const said = useRef({ text, atMs: Date.now() })
  if (Date.now() - said.current.atMs >= SUMMARY_MS) {
    said.current = { text, atMs: Date.now() }
  }

  return <p class='hidden' role='status'>{said.current.text}</p>
}

/** One sentence that says how far the stream is verified, and one for each node that has sent invalid data. */
function Verdict (
  { stream: { name, isNameConfirmed, verified, rows, whole }, invalid, children }: {
    readonly stream: StreamView,
    readonly invalid: State['invalid'],
    readonly children: ComponentChildren
  }
): JSX.Element {
  const linked = rows.filter(({ mark }) => mark === 'linked').length

  return (
    <div class='verdict'>
      {invalid.map(({ peerId, reason }) => (
        <div class='banner bad' key={`${peerId} ${reason}`} role='alert'>
          <span>
            <MarkOf mark='invalid' /> <strong>{titled('Node', peerId)} sent invalid data.</strong>{' '}
            {reason}. None of it is shown as verified.
          </span>
          <Command text='catenary scrub' />
        </div>
      ))}
      {isNameConfirmed ? '' : (
        <div class='banner warn' role='alert'>
          <span>
            <MarkOf mark='linked' bare /> <strong>The name is not confirmed.</strong>{' '}
            Most nodes of the catalog don’t answer, so only one node says that {name} means this stream.
          </span>
        </div>
      )}
      {linked === 0 ? '' : (
        <div class='banner warn' role='alert'>
          <span>
            <MarkOf mark='linked' bare /> <strong>No majority has confirmed {counted(linked, 'record')} below.</strong>
            {' '}
            The hash chain is valid, but a single node could have made it up.
          </span>
        </div>
      )}
      {whole == null || rows.length === linked ? '' : (
        <div class='banner verified'>
          <span>
            <span aria-hidden='true'>◆</span>{' '}
            <strong>Records with this mark are verified</strong>, each from the id of its partition.
          </span>
          {children}
        </div>
      )}
      {whole != null || verified == null ? '' : (
        <div class='banner verified'>
          <span>
            <span aria-hidden='true'>◆</span>{' '}
            <strong>Verified up to height {count(verified.to - 1)}</strong>, from the stream’s id
            {verified.segment === 0 ? '' : ' through its signed seals'}. {verified.nodes} of{' '}
            {counted(verified.of, 'node')} confirmed the last record at {time(verified.atMs * 1000, false).slice(0, 8)}.
          </span>
          {children}
        </div>
      )}
    </div>
  )
}

/**
 * The button and the progress for verifying all blocks of the stream. Until the button is pressed, the page only
 * verifies the blocks that it shows.
 */
function CheckAll (
  { check, start }: { readonly check: State['check'], readonly start: () => void }
): JSX.Element {
  if (check == null) {
    return <button type='button' onClick={start}>Verify all records</button>
  }
  const { height, end, isDone } = check

  return (
    <span class='check' role='status'>
      {checkWords(check)}
      {isDone ? '' : <progress max={Math.max(1, end)} value={height} aria-label='Verified records' />}
    </span>
  )
}

function checkWords (check: NonNullable<State['check']>): string {
  const { height, end, isDone, erased, isTrimmed, reason, isInvalid, partition } = check
  const where = `height ${count(height)}${partition == null ? '' : ` of partition ${partition}`}`
  if (reason != null) {
    return `${isInvalid === true ? '✖ Invalid' : '▲ Could not continue'} after ${where}: ${reason}`
  }
  if (isDone) {
    const range = partition == null ? `below height ${count(end)}` : 'of all partitions'
    const unchecked = [
      ...isTrimmed ? ['the records that were trimmed or compacted away'] : [],
      ...erased > 0 ? [`the data of ${counted(erased, 'erased record')}`] : [],
      'whether the owner of the nodes has rewritten the stream'
    ]
    return `◆ All ${isTrimmed ? 'remaining ' : ''}records ${range} are valid. Not checked: ${unchecked.join('; ')}.`
  }

  return `Verifying ${where}`
}
