import { useEffect, useRef, useState } from 'preact/hooks'
import { formatOf, formatted } from '../value.js'
import { hashOf, streamHash } from './address.js'
import { Chain } from './chain.js'
import { Sparkline } from './chart.js'
import { Command } from './command.js'
import { Table } from './table.js'
import { textsOf } from './texts.js'
import { ago, count, counted, day, duration, heights, keptBy, shortPeer, size, time } from './format.js'
import { JsonValue } from './json-value.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { moveFocus } from './move-focus.js'
import { Partitions } from './partitions.js'
import { entriesOf, sizeOf, totalOf } from './stream-entries.js'
import { Values } from './values.js'
import { streamStateOf } from './stream-state.js'
import type { ComponentChildren, JSX, TargetedSubmitEvent } from 'preact'
import type { BlockDetail, BlockRow, StreamView } from '../messages.js'
import type { StreamErasure } from '../../client/partitions/stream-erasures.js'
import type { AccessEntry } from '../../protocols/admin/service.js'
import type { Format } from '../value.js'
import type { Place, Search, StreamPlace } from './address.js'
import type { State } from './state.js'
import type { StreamState } from './stream-state.js'

export interface StreamPageProps {
  readonly state: State
  readonly place: StreamPlace
  readonly go: (place: Place) => void
  readonly setUtc: (isUtc: boolean) => void
  /** requests all of a block's value */
  readonly showAll: (token: string) => void
  readonly stopSearch: () => void
  /** verifies every block of the stream with this name */
  readonly checkAll: (name: string) => void
  /** creates a proof of a block, and saves it as a file */
  readonly saveProof: (token: string) => void
}

const SUMMARY_MS = 10_000
/** data that has one of these formats can also be shown in the later ones */
const FORMATS: readonly Format[] = ['json', 'text', 'hex']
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
  // the page reads a single partition itself, and so knows its end sooner than the nodes report it
  const { open } = whole == null && entry != null ? entry.parts[0]! : {}
  const newer = open != null && open.number === stream.segments.at(-1)!.number ? Math.max(0, stream.end - open.end) : 0
  const blocks = kept == null ? '' : counted(kept.blocks + newer, 'block')
  const blocksPerSecond = whole == null ? stream.blocksPerSecond : entry && totalOf(entry, row => row.blocksPerSecond)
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
            {blocksPerSecond == null ? '' : `${count(blocksPerSecond)} blocks/s`}{' '}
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
      <Summary text={`${blocks}, ${count(blocksPerSecond ?? 0)} per second`} />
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
          <Command text={`catenary stream info ${name}`} />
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
      {whole == null
        ? <Chain stream={stream} groups={groups} nodes={cluster?.nodes ?? []} />
        : <Partitions state={props.state} groups={groups} parts={entry?.parts ?? []} views={views} />}
      <div class={place.token == null ? '' : 'columns'}>
        {place.token == null
          ? ''
          : <Detail {...props} block={block && withoutErased(block, due)} token={place.token} />}
        <div>
          {settings.keyIndex !== true || wholeName !== name ? '' : (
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
          <Blocks {...props} stream={{ ...stream, rows: stream.rows.map(row => withoutErased(row, due)) }} />
        </div>
      </div>
      {erasures.length === 0 ? '' : <Erasures name={name} erasures={erasures} isWhole={whole != null} />}
    </main>
  )
}

/** Hides the data of a block that was erased after the page has read it. */
function withoutErased<Row extends BlockRow> (row: Row, due: readonly StreamErasure[]): Row {
  const isErased = due.some(({ partition, ranges }) =>
    partition === row.partition && ranges.some(({ from, to }) => from <= row.height && row.height < to)
  )

  return isErased ? { ...row, key: undefined, preview: '', bytes: 0, absent: 'erased' } : row
}

function Erasures (
  { name, erasures, isWhole }: {
    readonly name: string,
    readonly erasures: readonly StreamErasure[],
    readonly isWhole: boolean
  }
): JSX.Element {
  const at = (micros: number): string => `${day(micros, false)} ${time(micros, false).slice(0, 5)}`

  return (
    <section aria-labelledby='erasures'>
      <h2 id='erasures'>
        Erasures <MarkOf mark='reported' />
      </h2>
      <Table
        labelledBy='erasures'
        rows={erasures.toReversed()}
        keyOf={({ height }) => `${height}`}
        empty=''
        columns={[
          { title: 'Erasure', cell: ({ height }) => height },
          {
            title: 'Blocks',
            cell: ({ blocks, ranges, partition }) =>
              `${count(blocks)}${isWhole ? ` in partition ${partition}` : ''}${
                ranges.length === 0 ? '' : `, at ${heights(ranges)}`
              }`
          },
          {
            title: 'State',
            cell: ({ canceled, due, dueAt }) =>
              canceled != null ? 'canceled' : due != null ? 'in effect' : `can be canceled until ${at(dueAt)}`
          },
          { title: 'Requested', cell: ({ requestedAt }) => at(requestedAt) },
          { title: 'By', cell: ({ by }) => <span title={by}>{shortPeer(by)}</span> },
          { title: 'Reference', cell: ({ reference }) => reference }
        ]}
      />
      <p class='actions'>
        <Command text={`catenary stream erasures ${name} --wait`} />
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
        rows={entries ?? []}
        keyOf={({ subject, right, pattern, by = '' }) => `${subject} ${right} ${pattern} ${by}`}
        empty={entries == null ? 'Reading …' : 'None that you may see. Admins of the stream see all of them.'}
        columns={[
          {
            title: 'Who',
            value: ({ subject }) => subject,
            cell: ({ subject }) => (
              <span title={subject}>
                {subject === '*' ? 'everyone' : subject.startsWith('@') ? subject : shortPeer(subject)}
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
        <Command text={`catenary grant PEER read ${name}`} /> <Command text={`catenary access ${name}`} />
      </p>
    </section>
  )
}

function Recoveries ({ stream: { recoveries } }: { readonly stream: StreamView }): JSX.Element {
  return (
    <section aria-labelledby='recoveries'>
      <h2 id='recoveries'>
        Recoveries <span class='quiet'>signed by a recovery key instead of the shards</span>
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
  { stream: { id, name, settings, compacted, whole } }: { readonly stream: StreamView }
): JSX.Element {
  const { content = 'bytes', replication, durability, segmentBytes, frameBytesMax, erasable, compact } = settings

  return (
    <section aria-labelledby='settings'>
      <h2 id='settings'>
        Settings <MarkOf mark='reported' />
      </h2>
      <dl class='facts'>
        {Object.entries({
          Content: content,
          Copies: count(replication),
          Durability: durability,
          Compression: settings.compression ?? 'producer',
          Keeps: keptBy(settings),
          ...compact == null ? {} : { Compacted: `tombstones stay for ${duration(compact.tombstoneMs)}` },
          ...whole == null && compacted &&
            { Horizon: `${count(compacted.horizon)}, with ${counted(compacted.records, 'survivor')}` },
          'Segment size': size(segmentBytes),
          'Largest frame': size(frameBytesMax),
          ...settings.blockBytesMax != null && { 'Largest block': size(settings.blockBytesMax) },
          Erasable: erasable === true ? 'yes' : 'no'
        }).map(([title, value]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <p class='actions'>
        <Command text={id} /> <Command text={`catenary stream info ${name}`} />
      </p>
    </section>
  )
}

/** Tells screen readers how the live tail goes on, at a pace that they can follow. */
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
            <MarkOf mark='invalid' /> <strong>Node {shortPeer(peerId)} sent invalid data.</strong>{' '}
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
            <MarkOf mark='linked' bare /> <strong>No majority has confirmed {counted(linked, 'block')} below.</strong>
            {' '}
            The hash chain is valid, but a single node could have made it up.
          </span>
        </div>
      )}
      {whole != null
        ? rows.length === linked ? '' : (
          <div class='banner verified'>
            <span>
              <span aria-hidden='true'>◆</span>{' '}
              <strong>Blocks with this mark are verified</strong>, each from the id of its partition.
            </span>
            {children}
          </div>
        )
        : verified == null
        ? ''
        : (
          <div class='banner verified'>
            <span>
              <span aria-hidden='true'>◆</span>{' '}
              <strong>Verified up to height {count(verified.to - 1)}</strong>, from the stream’s id
              {verified.segment === 0 ? '' : ' through its signed seals'}. {verified.nodes} of{' '}
              {counted(verified.of, 'node')} confirmed the last block at{' '}
              {time(verified.atMs * 1000, false).slice(0, 8)}.
            </span>
            {children}
          </div>
        )}
    </div>
  )
}

/** The page verifies what it shows. This verifies everything else, too. */
function CheckAll (
  { check, start }: { readonly check: State['check'], readonly start: () => void }
): JSX.Element {
  if (check == null) {
    return <button type='button' onClick={start}>Verify all blocks</button>
  }
  const { height, end, isDone, reason, isInvalid, partition } = check
  const where = partition == null ? '' : ` of partition ${partition}`

  return (
    <span class='check' role='status'>
      {reason != null
        ? `${isInvalid === true ? '✖ Invalid' : '▲ Could not continue'} after height ${
          count(height)
        }${where}: ${reason}`
        : isDone
        ? `◆ All blocks ${partition == null ? `below height ${count(end)}` : 'of all partitions'} are valid.`
        : `Verifying height ${count(height)}${where}`}
      {isDone ? '' : <progress max={Math.max(1, end)} value={height} aria-label='Verified blocks' />}
    </span>
  )
}

function Blocks (
  { stream, place, state, go, setUtc, stopSearch }: StreamPageProps & { readonly stream: StreamView }
): JSX.Element {
  const { isUtc } = state
  const { search, skipped, whole, settings: { content } } = stream
  const isRecord = content === 'records'
  /** the rows that were shown when the pointer reached them: moving rows can't be clicked */
  const [held, setHeld] = useState<readonly BlockRow[]>()
  const isHeld = place.search == null && held != null
  const newest = new Map(stream.rows.map(row => [row.token, row]))
  const rows = isHeld ? held.map(row => newest.get(row.token) ?? row) : stream.rows

  return (
    <section aria-labelledby='blocks'>
      <h2 id='blocks'>Blocks</h2>
      <SearchForm key={JSON.stringify(place.search)} place={place} isRecord={isRecord} go={go} />
      <p class='quiet' role='status'>
        {isHeld ? 'The list waits while the pointer is over it.' : statusOf(stream, place.search)}{' '}
        {search?.done === false ? <button type='button' onClick={stopSearch}>Stop</button> : ''}
      </p>
      {whole == null || whole.read === whole.partitions
        ? ''
        : (
          <p class='lacking'>
            These are only the blocks of the first {whole.read} partitions. To see another one, select it above.
          </p>
        )}
      {skipped === 0
        ? ''
        : (
          <p class='quiet'>
            {count(skipped)} blocks were left out, because they arrive faster than this page can verify them.
          </p>
        )}
      <div class='scroll' tabIndex={0} role='group' aria-labelledby='blocks'>
        <table class='blocks'>
          <thead>
            <tr>
              <th scope='col' class={`number height ${rows.some(({ height }) => height >= 1e9) ? 'long' : ''}`}>
                Height
              </th>
              {whole == null ? '' : <th scope='col' class='number partition'>Partition</th>}
              <th scope='col' class='time'>
                <button
                  type='button'
                  class='plain'
                  title='Switch between local time and UTC'
                  onClick={() => {
                    setUtc(!isUtc)
                  }}
                >
                  Time{isUtc ? ' (UTC)' : ''}
                </button>
              </th>
              {isRecord ? <th scope='col' class='key'>Key</th> : ''}
              <th scope='col' class='wide'>{isRecord ? 'Value' : 'Data'}</th>
              <th scope='col' class='number bytes'>Bytes</th>
            </tr>
          </thead>
          <tbody
            onKeyDown={moveFocus('ArrowUp', 'ArrowDown', 'a')}
            onPointerEnter={({ pointerType }) => {
              setHeld(pointerType === 'mouse' ? stream.rows : undefined)
            }}
            onPointerLeave={() => {
              setHeld(undefined)
            }}
          >
            {rows.map(row => (
              <BlockLine
                key={row.token}
                row={row}
                isRecord={isRecord}
                isWhole={whole != null}
                isUtc={isUtc}
                href={hashOf({ ...place, token: row.token })}
                isChosen={row.token === place.token}
              />
            ))}
          </tbody>
        </table>
      </div>
      {rows.length === 0 && place.search == null ? <NoRows stream={stream} state={state} /> : ''}
    </section>
  )
}

function NoRows (
  { stream: { name, end, isEmpty, locked }, state }: { readonly stream: StreamView, readonly state: State }
): JSX.Element {
  return (
    <p class='quiet'>
      {!isEmpty
        ? <Loading state={state} />
        : locked
        ? 'The stream has no blocks.'
        : (
          <>
            {end === 0 ? 'The stream has no blocks yet.' : 'The stream has no blocks with data now.'}{' '}
            <Command text={`echo hello | catenary append ${name}`} />
          </>
        )}
    </p>
  )
}

function statusOf ({ rows, search, isSample }: StreamView, wanted: Search | undefined): string {
  if (wanted == null) {
    return isSample
      ? 'Live: blocks arrive too fast to read them, so this is a sample. Search from a height to see all of them.'
      : 'Live: the newest blocks appear first.'
  }
  const found = `${counted(rows.length, 'block')} found`

  return search == null
    ? 'Searching …'
    : `${search.done ? found : `Searching${search.at == null ? '' : ` at height ${count(search.at)}`}: ${found}`} in ${
      count(search.blocks)
    }, ${size(search.bytes)} read.`
}

function SearchForm (
  { place, isRecord, go }: Pick<StreamPageProps, 'place' | 'go'> & { readonly isRecord: boolean }
): JSX.Element {
  const { search } = place
  const submit = (event: TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    const wanted = { from: '', key: '', text: '', ...textsOf(event.currentTarget) }
    go({ ...place, search: Object.values(wanted).every(value => value === '') ? undefined : wanted, token: undefined })
  }

  return (
    <form class='search' onSubmit={submit}>
      <button
        type='button'
        class={search == null ? 'live' : ''}
        aria-pressed={search == null}
        onClick={() => {
          go({ ...place, search: undefined })
        }}
      >
        ● Live
      </button>
      <label>
        From <input name='from' defaultValue={search?.from} placeholder='height, time, 10m' autocomplete='off' />
      </label>
      {isRecord
        ? (
          <label>
            Key <input name='key' defaultValue={search?.key} autocomplete='off' />
          </label>
        )
        : ''}
      <label>
        Text <input name='text' defaultValue={search?.text} autocomplete='off' />
      </label>
      <button type='submit'>Search</button>
    </form>
  )
}

function BlockLine (
  { row, isRecord, isWhole, isUtc, href, isChosen }: {
    readonly row: BlockRow,
    readonly isRecord: boolean,
    readonly isWhole: boolean,
    readonly isUtc: boolean,
    readonly href: string,
    readonly isChosen: boolean
  }
): JSX.Element {
  const { height, timestamp, key, preview, bytes, absent, mark } = row

  return (
    <tr class={isChosen ? 'chosen' : ''}>
      <th scope='row' class='number'>
        <a href={href} aria-current={isChosen ? 'true' : undefined}>{count(height)}</a> <MarkOf mark={mark} bare />
      </th>
      {isWhole ? <td class='number'>{row.partition}</td> : ''}
      <td class='mono'>{time(timestamp, isUtc)}</td>
      {isRecord ? <td class='key'>{key ?? <span class='quiet'>{absent === 'erased' ? '' : 'none'}</span>}</td> : ''}
      {absent == null ? <td class='mono value'>{preview}</td> : (
        <td>
          <span class='pill'>{absent}</span>
        </td>
      )}
      <td class='number'>{absent == null ? count(bytes) : ''}</td>
    </tr>
  )
}

function Detail (
  { block, token, place, state: { isUtc, failed }, go, showAll, saveProof }: StreamPageProps & {
    readonly block: BlockDetail | undefined,
    readonly token: string
  }
): JSX.Element {
  const [format, setFormat] = useState<Format>()
  useEffect(() => {
    setFormat(undefined)
  }, [token])
  const close = (): void => {
    go({ ...place, token: undefined })
  }
  if (block == null) {
    return (
      <section class='detail'>
        <h2>Block</h2>
        <p class='quiet'>{failed.block?.message ?? 'Reading …'}</p>
        <button type='button' onClick={close}>Close</button>
      </section>
    )
  }
  const { height, timestamp, key, headers, value, bytes, absent, mark, producer, sequence, previous } = block
  const isWhole = absent != null || value.length === bytes
  const problem = failed.proof?.name === token ? failed.proof.message : undefined
  const suited = formatOf(value, isWhole)
  const shown = format ?? suited

  return (
    <section class='detail' aria-labelledby='block'>
      <h2 id='block'>
        Block {count(height)} <MarkOf mark={mark} />
      </h2>
      <p class='formats'>
        {(absent == null ? FORMATS.slice(FORMATS.indexOf(suited)) : []).map(each => (
          <button
            type='button'
            key={each}
            aria-pressed={shown === each}
            onClick={() => {
              setFormat(each)
            }}
          >
            {each === 'json' ? 'JSON' : each === 'text' ? 'Text' : 'Hex'}
          </button>
        ))}
        <button type='button' class='close' onClick={close}>Close</button>
      </p>
      {absent != null
        ? (
          <p>
            {absent === 'erased'
              ? 'Its data was erased. Its hash remains in the chain.'
              : 'It is a tombstone: its key has no value.'}
          </p>
        )
        : shown === 'json' && suited === 'json'
        ? <JsonValue key={token} json={formatted(value, 'text')} />
        : <pre class={shown} tabIndex={0} aria-label='Value'>{formatted(value, shown, isWhole)}</pre>}
      {isWhole ? '' : (
        <p class='quiet'>
          The first {size(value.length)} of {size(bytes)}.{' '}
          <button
            type='button'
            onClick={() => {
              showAll(token)
            }}
          >
            Show all
          </button>
        </p>
      )}
      <dl>
        <dt>Time</dt>
        <dd>
          {day(timestamp, isUtc)} {time(timestamp, isUtc)}
          {isUtc ? ' UTC' : ''} <span class='fact'>{ago(timestamp, Date.now())}</span>
        </dd>
        {key == null ? '' : [<dt key='k'>Key</dt>, <dd key='v' class='data'>{key}</dd>]}
        {(absent === 'erased' ? [] : headers).map((
          [name, value],
          at
        ) => [<dt key={`${at} k`}>{name}</dt>, <dd key={`${at} v`} class='data'>{value}</dd>])}
        <dt>Producer</dt>
        <dd class='mono'>{producer.slice(0, 12)}…{sequence === 0 ? '' : `, block ${count(sequence)}`}</dd>
        <dt>Previous</dt>
        <dd class='mono'>{previous.slice(0, 16)}…</dd>
        <dt>Token</dt>
        <dd>
          <Command text={token} />
        </dd>
        <dt>Link</dt>
        <dd>
          <Command text={new URL(streamHash(place.name, token), location.href).href} />
        </dd>
        {absent === 'erased' ? '' : (
          <>
            <dt>Read it</dt>
            <dd>
              <Command text={`catenary fetch ${token}`} />
            </dd>
            <dt>Prove it</dt>
            <dd>
              <button
                type='button'
                onClick={() => {
                  saveProof(token)
                }}
              >
                Save proof
              </button>
              {problem == null ? '' : <span class='quiet' role='status'> {problem}</span>}
            </dd>
          </>
        )}
      </dl>
    </section>
  )
}
