import { useState } from 'preact/hooks'
import { hashOf } from './address.js'
import { columnsOf, placeIn } from './chain-layout.js'
import { count, counted, duration, shortPeer } from './format.js'
import { MarkOf } from './marks.js'
import { moveFocus } from './move-focus.js'
import type { JSX } from 'preact'
import type { GroupRow, StreamView } from '../messages.js'
import type { NodeRow } from '../worker/overview.js'
import type { ChainColumn } from './chain-layout.js'

/** number of segments that are drawn at first, and added by a click; the older ones share one box */
const SEGMENTS_SHOWN = 6
/** number of groups that get a flag: those that are furthest behind */
const FLAGS_MAX = 4
/** sizes in rem */
const WIDTH = { least: 6.5, more: 3.5 }
const FLAG_HEIGHT = 1.15

interface ChainProps {
  readonly stream: StreamView
  readonly groups: readonly GroupRow[]
  readonly nodes: readonly NodeRow[]
}

/** The segments of a stream, the nodes that have them, and how far its groups are. */
export function Chain ({ stream: { name, segments, end, master, compacted }, groups, nodes }: ChainProps): JSX.Element {
  const [shownMax, setShownMax] = useState(SEGMENTS_SHOWN)
  const columns = columnsOf(segments, end, shownMax)
  const flags = [...groups].sort((a, b) => a.floor - b.floor).slice(0, FLAGS_MAX).map(group => ({
    group,
    ...placeIn(columns, group.floor)
  }))
  // seals also name nodes that have left, such as those of the cluster before a restore
  const members = new Set(nodes.filter(({ state }) => state !== 'lost').map(({ peerId }) => peerId))
  const holders = [...new Set(columns.flatMap(({ nodes }) => nodes))].filter(peerId => members.has(peerId))
    .sort((a, b) => shortPeer(a) < shortPeer(b) ? -1 : 1)
  const hasArchive = columns.some(({ archived }) => archived > 0)
  const away = new Set(nodes.filter(({ error }) => error != null).map(({ peerId }) => peerId))

  return (
    <section aria-labelledby='chain'>
      <h2 id='chain'>
        Segments{' '}
        <span class='quiet'>
          each ◆ is a seal: signed by most nodes of a segment, it names the nodes of the next one
        </span>
      </h2>
      <div class='scroll from-end' tabIndex={0} role='group' aria-labelledby='chain'>
        <table class='chain' onKeyDown={moveFocus('ArrowLeft', 'ArrowRight', '.box')}>
          <thead>
            {flags.length === 0 ? '' : (
              <tr>
                <th scope='row'>Groups</th>
                {columns.map(({ first }, column) => (
                  <td key={first}>
                    <div class='flags' style={{ height: `${flags.length * FLAG_HEIGHT}rem` }}>
                      {flags.map(({ group, at, part }, line) =>
                        at === column ? <Flag key={group.group} group={group} part={part} line={line} /> : ''
                      )}
                    </div>
                  </td>
                ))}
              </tr>
            )}
            <tr>
              <th scope='row'>Segment</th>
              {columns.map(column => (
                <th scope='col' key={column.first}>
                  <Box
                    column={column}
                    name={name}
                    survivors={compacted?.records}
                    showMore={() => {
                      setShownMax(shownMax + SEGMENTS_SHOWN)
                    }}
                  />
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {holders.map(peerId => (
              <tr key={peerId}>
                <th scope='row'>
                  <a href={hashOf({ page: 'node', peerId })} title={peerId}>{shortPeer(peerId)}</a>
                </th>
                {columns.map(({ first, nodes, kind }) => {
                  const role = kind === 'open' && peerId === master ? 'master' : 'copy'
                  const state = away.has(peerId) ? 'unreachable' : role
                  return (
                    <td key={first}>
                      {nodes.includes(peerId)
                        ? (
                          <span class={`cell ${state}`} title={state}>
                            <span class='hidden'>{state}</span>
                          </span>
                        )
                        : ''}
                    </td>
                  )
                })}
              </tr>
            ))}
            {!hasArchive ? '' : (
              <tr>
                <th scope='row'>Archive</th>
                {columns.map(({ first, archived }) => (
                  <td key={first}>
                    {archived === 0 ? '' : (
                      <span class='cell archived' title='archived'>
                        <span class='hidden'>archived</span>
                      </span>
                    )}
                  </td>
                ))}
              </tr>
            )}
          </tbody>
        </table>
      </div>
      <Legend hasArchive={hasArchive} hasUnreachable={holders.some(peerId => away.has(peerId))} />
    </section>
  )
}

function Legend (
  { hasArchive, hasUnreachable }: { readonly hasArchive: boolean, readonly hasUnreachable: boolean }
): JSX.Element {
  return (
    <p class='legend'>
      <span>
        <span class='cell master' aria-hidden='true' /> master <MarkOf mark='peer' />
      </span>
      <span>
        <span class='cell copy' aria-hidden='true' /> assigned a copy
      </span>
      {!hasArchive ? '' : (
        <span>
          <span class='cell archived' aria-hidden='true' /> archived, so nodes need no copy
        </span>
      )}
      {hasUnreachable
        ? (
          <span>
            <span class='cell unreachable' aria-hidden='true' /> unreachable
          </span>
        )
        : ''}
    </p>
  )
}

function Box (
  { column: { first, last, from, to, kind, share, archived, seal }, name, survivors, showMore }: {
    readonly column: ChainColumn,
    readonly name: string,
    /** their number, if the first segments were compacted */
    readonly survivors: number | undefined,
    readonly showMore: () => void
  }
): JSX.Element {
  const shared = { class: `box ${kind}`, style: { minWidth: `${(WIDTH.least + share * WIDTH.more).toFixed(1)}rem` } }
  const title = <strong>{first === last ? count(first) : `${count(first)} – ${count(last)}`}</strong>
  const search = { from: `${from}`, key: '', header: '', where: '', text: '' }

  if (kind === 'trimmed') {
    return (
      <span {...shared} tabIndex={-1}>
        {title} {survivors == null ? 'trimmed' : `compacted: ${counted(survivors, 'survivor')}`}
      </span>
    )
  }
  const archivedNote = archived > 0 ? ', archived' : ''

  return (
    <>
      {kind === 'older'
        ? (
          <button type='button' {...shared} onClick={showMore}>
            {title} {archived === 0 ? '' : `${count(archived)} archived, `}show more
          </button>
        )
        : (
          <a
            {...shared}
            href={hashOf({ page: 'stream', name, search, token: undefined })}
            title={`Show the records from height ${count(from)}: ${count(to - from)} in this segment`}
          >
            {title} {kind === 'open' ? '' : 'from '}
            {count(from)}
            {kind === 'open' ? ' – now' : archivedNote}
          </a>
        )}
      {kind === 'open' ? '' : <Seal seal={seal} />}
    </>
  )
}

function Seal ({ seal }: Pick<ChainColumn, 'seal'>): JSX.Element {
  return (
    <span class='seal'>
      <MarkOf mark={seal == null ? 'linked' : 'verified'} bare />
      {seal == null || seal === 'full' ? '' : <span class='reason'>{seal}</span>}
    </span>
  )
}

function Flag (
  { group: { of, group, paused, lagRecords, oldestMs }, part, line }: {
    readonly group: GroupRow,
    /** position in the column, from 0 to 1 */
    readonly part: number,
    readonly line: number
  }
): JSX.Element {
  const lag = lagRecords === 0 || oldestMs == null ? 'no lag' : `${duration(oldestMs)} lag`

  return (
    <span
      class={`flag ${paused === '' ? '' : 'paused'}`}
      style={{ right: `${((1 - part) * 100).toFixed(0)}%`, top: `${line * FLAG_HEIGHT}rem` }}
    >
      <a href={hashOf({ page: 'group', stream: of, name: group })}>{group}</a> {paused === '' ? lag : 'paused'}
    </span>
  )
}
