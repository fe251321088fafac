import { Fragment } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { RECENT_EVENTS } from '../messages.js'
import { hashOf, streamHash } from './address.js'
import { Chart, minuteOf } from './chart.js'
import { Command } from './command.js'
import { Dashboard } from './dashboard.js'
import { address, ago, count, counted, day, DAY_MS, duration, shortPeer, size, titled } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { moveFocus } from './move-focus.js'
import { backupAgeMsOf, hasTooFewCopies, problemsIn } from './problems.js'
import { Runbook } from './runbook.js'
import { wholeNodes } from './whole-nodes.js'
import type { WholeNode } from './whole-nodes.js'
import type { JSX } from 'preact'
import type { GroupRow } from '../messages.js'
import type { CopyState, NodeRow, StreamRow } from '../worker/overview.js'
import type { RatesView } from '../worker/write-rates.js'
import type { Progress } from '../worker/health.js'
import type { Problem } from './problems.js'
import type { State } from './state.js'

export const STATES: Readonly<Record<NodeRow['state'], string>> = {
  up: '● up',
  draining: '▲ draining',
  unreachable: '✖ unreachable',
  lost: '✖ lost'
}
const COPIES: ReadonlyArray<readonly [CopyState, string]> = [
  ['master', 'master'],
  ['copy', 'copy'],
  ['copying', 'being copied'],
  ['quarantined', 'quarantined'],
  ['unreachable', 'unreachable']
]
/** matches screens that have no room for a column per node */
export const PHONE = matchMedia('(max-width: 40rem)')
/** with more nodes, columns only have room for a bar */
const WIDE_NODES_MAX = 6

/** number of streams in the diagram: those that lack something, and the busiest */
const STREAMS_SHOWN = 16
/** number of problems that are shown until the user asks for all */
const PROBLEMS_SHOWN = 4

export function ClusterPage (
  { state }: { readonly state: State }
): JSX.Element {
  const { cluster, rates, pipelines, recent } = state
  const groups = state.groups?.rows ?? []
  if (cluster == null) {
    return (
      <main>
        <h1>Cluster</h1>
        <Loading state={state} />
      </main>
    )
  }
  const { nodes: cells, streams } = cluster
  const nodes = wholeNodes(cells)
  const known = streams.flatMap(({ recordsPerSecond }) => recordsPerSecond ?? [])
  const zones = new Set(nodes.flatMap(({ zone }) => zone ?? []))

  return (
    <main>
      <h1>
        {counted(nodes.length, 'node')}
        {zones.size < 2 ? '' : ` in ${counted(zones.size, 'zone')}`},{' '}
        {counted(new Set(streams.map(({ id, whole = id }) => whole)).size, 'stream')}{' '}
        <span class='quiet'>
          {known.length === 0
            ? ''
            : `${counted(known.reduce((sum, rate) => sum + rate, 0), 'record')}/s · ${
              size(streams.reduce((sum, { bytesPerSecond = 0 }) => sum + bytesPerSecond, 0))
            }/s`}
        </span>
      </h1>
      <Problems problems={problemsIn(cells, streams, groups, pipelines?.rows, recent?.unusuallyErased)} />
      <div class='columns'>
        <div>
          {PHONE.matches
            ? <NodeCards nodes={nodes} />
            : <Placement nodes={nodes} streams={shownOf(streams, nodes.length, rates)} all={streams} />}
          {groups.length === 0 ? '' : <Groups groups={groups} />}
        </div>
        <div>
          <WriteRate state={state} />
          <Ongoing nodes={cells} />
          <LastBackup nodes={nodes} />
          <RecentEvents state={state} />
        </div>
      </div>
    </main>
  )
}

/** Selects the streams for the diagram. The order by name keeps them in their places. */
function shownOf (streams: readonly StreamRow[], nodes: number, rates: RatesView | undefined): readonly StreamRow[] {
  const importance = new Map(
    streams.map(stream => {
      // the history doesn't contain the last half minute
      const { id, recordsPerSecond = 0 } = stream
      const written = rates?.streams.get(id)?.reduce((sum, rate) => sum + rate, recordsPerSecond) ?? recordsPerSecond
      return [stream, stream.isForked || hasTooFewCopies(stream, nodes) ? Infinity : written]
    })
  )

  return [...streams].sort((a, b) => importance.get(b)! - importance.get(a)! || 0).slice(0, STREAMS_SHOWN).sort((
    a,
    b
  ) => a.name < b.name ? -1 : 1)
}

export function Problems ({ problems }: { readonly problems: readonly Problem[] }): JSX.Element {
  const [isAll, setAll] = useState(false)
  const shown = isAll ? problems : problems.slice(0, PROBLEMS_SHOWN)

  return (
    <Fragment>
      {shown.map(({ isSevere, title, text, command, runbook, mark, link }) => (
        <div class={`banner ${isSevere ? 'bad' : 'warn'}`} key={title} role={isSevere ? 'alert' : undefined}>
          <span>
            <span aria-hidden='true'>{isSevere ? '✖' : '▲'}</span>{' '}
            <strong>{link == null ? title : <a href={link}>{title}</a>}</strong> {text}{' '}
            {mark == null ? '' : <MarkOf mark={mark} />}
          </span>
          {command == null ? '' : <Command text={command} />}
          {runbook == null ? '' : <Runbook name={runbook} />}
        </div>
      ))}
      {shown.length === problems.length ? '' : (
        <p class='more'>
          <button
            type='button'
            onClick={() => {
              setAll(true)
            }}
          >
            Show all {counted(problems.length, 'problem')}
          </button>
        </p>
      )}
    </Fragment>
  )
}

function NodeCards ({ nodes }: { readonly nodes: readonly WholeNode[] }): JSX.Element {
  return (
    <section aria-labelledby='nodes'>
      <h2 id='nodes'>
        Nodes <MarkOf mark='reported' />
      </h2>
      <ul class='plain cards'>
        {nodes.map(node => (
          <li key={node.peerId}>
            <NodeHead node={node} isWide />
            {node.zone == null ? '' : <span class='fact'>zone {node.zone}</span>}
          </li>
        ))}
      </ul>
    </section>
  )
}

function Placement (
  { nodes, streams, all }: {
    readonly nodes: readonly WholeNode[],
    readonly streams: readonly StreamRow[],
    readonly all: readonly StreamRow[]
  }
): JSX.Element {
  const isWide = nodes.length <= WIDE_NODES_MAX
  // the nodes are sorted by zone
  const zones = [...new Set(nodes.map(({ zone }) => zone))]

  return (
    <section aria-labelledby='placement'>
      <h2 id='placement'>
        Placement <MarkOf mark='reported' />
        {all.length <= streams.length ? '' : (
          <span class='quiet'>
            the busiest {streams.length} of{' '}
            <a href='#/streams'>
              {counted(all.length, all.some(({ whole }) => whole != null) ? 'partition' : 'stream')}
            </a>
          </span>
        )}
      </h2>
      <div class='scroll' tabIndex={0} role='group' aria-labelledby='placement'>
        <table class={`placement ${isWide ? '' : 'narrow'}`}>
          <thead>
            {zones.length < 2 ? '' : (
              <tr>
                <td colSpan={2} />
                <td class='end' />
                {zones.map(zone => (
                  <th
                    scope='colgroup'
                    key={zone}
                    class='zone'
                    colSpan={nodes.filter(node => node.zone === zone).length}
                  >
                    {zone ?? 'none'}
                  </th>
                ))}
              </tr>
            )}
            <tr>
              <th scope='col'>Stream</th>
              <th scope='col' class='number'>Records/s</th>
              <th scope='col' class='number end'>Records</th>
              {nodes.map(node => (
                <th scope='col' key={node.peerId} class='node'>
                  <NodeHead node={node} isWide={isWide} />
                </th>
              ))}
            </tr>
          </thead>
          <tbody onKeyDown={moveFocus('ArrowUp', 'ArrowDown', 'a')}>
            {streams.map(({ name, id, recordsPerSecond, size, copies }) => (
              <tr key={id}>
                <th scope='row'>
                  <a href={streamHash(name)}>{name}</a>
                </th>
                <td class='number'>{recordsPerSecond == null ? '' : count(recordsPerSecond)}</td>
                <td class='number end'>{size == null ? '' : count(size.entries)}</td>
                <Copies nodes={nodes} copies={copies} />
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {streams.length === 0
        ? (
          <p class='quiet'>
            No streams yet, or none that you may read. Create one: <Command text='catenary stream create orders' />
          </p>
        )
        : ''}
      <p class='legend'>
        {COPIES.filter(([state]) =>
          state === 'master' || state === 'copy' || streams.some(({ copies }) => Object.values(copies).includes(state))
        ).map(([state, name]) => (
          <span key={state}>
            <span class={`cell ${state}`} aria-hidden='true' /> {name}
          </span>
        ))}
      </p>
    </section>
  )
}

/** The marks in a stream's row. There may be a hundred, and they rarely change. */
function Copies ({ nodes, copies }: Pick<StreamRow, 'copies'> & { readonly nodes: readonly WholeNode[] }): JSX.Element {
  const states = nodes.map(({ cells }) => cells.flatMap(({ peerId }) => copies[peerId] ?? [])[0])

  return useMemo(() => (
    <>
      {states.map((state, at) => (
        <td key={at} class='node'>
          {state == null ? '' : (
            <span class={`cell ${state}`} title={state}>
              <span class='hidden'>{state}</span>
            </span>
          )}
        </td>
      ))}
    </>
  ), [states.join()])
}

function NodeHead (
  { node: { peerId, address: where, state, error, freeBytes, masters, health, cells }, isWide }: {
    readonly node: WholeNode,
    readonly isWide: boolean
  }
): JSX.Element {
  const facts = [
    address(where),
    ...cells.length === 1 ? [] : [counted(cells.length, 'cell')],
    ...freeBytes == null ? [] : [`${size(freeBytes)} free`, counted(masters, 'mastership')]
  ]
  const { capacityBytes = 0 } = health ?? {}
  const used = freeBytes == null || capacityBytes === 0 ? 0 : Math.round(100 - 100 * freeBytes / capacityBytes)
  const href = hashOf({ page: 'node', peerId })
  const disk = (
    <span class='disk' title={`${used} % of the disk space is used`}>
      <span style={{ [isWide ? 'width' : 'height']: `${used}%` }} />
    </span>
  )
  if (!isWide) {
    return (
      <span class={`state ${state}`} title={`${shortPeer(peerId)}: ${state}, ${facts.join(', ')}`}>
        <a href={href} aria-label={`${shortPeer(peerId)} ${state}`}>{STATES[state][0]}</a>
        {disk}
      </span>
    )
  }

  return (
    <Fragment>
      <a class='name' href={href} title={peerId}>{shortPeer(peerId)}</a>
      <span class={`state ${state}`} title={error}>{STATES[state]}</span>
      {disk}
      {facts.map(fact => <span class='fact' key={fact}>{fact}</span>)}
    </Fragment>
  )
}

/** What a part of the page shows until its data has arrived. */
function Waiting ({ command }: { readonly command: string | undefined }): JSX.Element {
  return (
    <p class='quiet'>
      {command == null ? 'Reading …' : (
        <>
          This needs the right to observe the cluster: <Command text={command} />
        </>
      )}
    </p>
  )
}

function WriteRate ({ state: { rates, ratesCommand, recent, session } }: { readonly state: State }): JSX.Element {
  const markers = recent?.events.filter(({ isAboutNodes }) => isAboutNodes).map(({ timestamp, text }) => ({
    atMs: timestamp / 1000,
    text: shortened(text)
  }))

  return (
    <section aria-labelledby='rate'>
      <h2 id='rate'>
        Write rate <span class='quiet'>records/s</span> <MarkOf mark='reported' />
      </h2>
      {rates == null
        ? <Waiting command={ratesCommand} />
        : <Chart name='Write rate' values={rates.total} times={rates} format={count} markers={markers} />}
      <Dashboard session={session} />
    </section>
  )
}

/** Lists the drains, copies and scrubs that are running. */
function Ongoing ({ nodes }: { readonly nodes: readonly NodeRow[] }): JSX.Element {
  const toCopy = nodes.reduce((sum, { health }) => sum + (health?.copying?.left ?? 0), 0)
  const leftOf = ({ left, of, leftMs }: Progress, bytes?: number): string =>
    `${count(left)} of ${counted(of, 'segment')} left${bytes == null ? '' : `, about ${size(bytes)}`}${
      leftMs == null ? '' : `, ${duration(leftMs)}`
    }`
  const operations = nodes.flatMap(({ peerId, state, shards, health }) => {
    const { copying, scrubbing } = health ?? {}
    const node = titled('Node', peerId)
    return [
      ...state !== 'draining' ? [] : [{
        title: `${node} is being drained`,
        text: `${counted(shards, 'open segment')} left, ${counted(toCopy, 'sealed one')} to copy`,
        progress: undefined
      }],
      ...copying == null
        ? []
        : [{ title: `${node} copies segments`, text: leftOf(copying, copying.leftBytes), progress: copying }],
      ...scrubbing == null ? [] : [{ title: `${node} scrubs its disk`, text: leftOf(scrubbing), progress: scrubbing }]
    ]
  })

  return operations.length === 0 ? <></> : (
    <section aria-labelledby='ongoing'>
      <h2 id='ongoing'>
        Ongoing operations <MarkOf mark='reported' />
      </h2>
      <ul class='plain'>
        {operations.map(({ title, text, progress }) => (
          <li key={title}>
            {title}
            {progress == null
              ? ''
              : <progress max={progress.of} value={progress.of - progress.left} aria-label={title} />}
            <span class='fact'>{text}</span>
          </li>
        ))}
      </ul>
    </section>
  )
}

function LastBackup ({ nodes }: { readonly nodes: readonly NodeRow[] }): JSX.Element {
  const ages = nodes.flatMap(({ health }) => health?.backupAgeMs ?? [])
  const ageMs = backupAgeMsOf(nodes)

  return ages.length === 0 ? <></> : (
    <section aria-labelledby='backup'>
      <h2 id='backup'>
        Backup <MarkOf mark='reported' />
      </h2>
      <p>
        {ageMs === Infinity
          ? 'This cluster was never backed up.'
          : `The last complete backup began ${duration(ageMs)} ago.`}
      </p>
      {ageMs === Infinity ? <Runbook name='CatenaryBackupMissing' /> : ''}
    </section>
  )
}

function RecentEvents ({ state: { recent, ratesCommand } }: { readonly state: State }): JSX.Element {
  return (
    <section aria-labelledby='recent'>
      <h2 id='recent'>
        Recent events{' '}
        <span class='quiet'>
          from the catalog, <a href='#/events'>show all</a>
        </span>
      </h2>
      {recent == null ? <Waiting command={ratesCommand} /> : (
        <ul class='plain recent'>
          {recent.events.slice(0, RECENT_EVENTS).map(({ key, timestamp, by, text, mark }) => (
            <li key={key}>
              <span class='quiet' title={ago(timestamp, Date.now())}>
                <MarkOf mark={mark} bare />{' '}
                {Date.now() - timestamp / 1000 < DAY_MS ? minuteOf(timestamp / 1000) : day(timestamp, false)}
              </span>
              <span class='wrap'>
                <span title={by}>{shortPeer(by)}</span> {shortened(text)}
              </span>
            </li>
          ))}
          {recent.events.length === 0 ? <li class='quiet'>None yet.</li> : ''}
        </ul>
      )}
    </section>
  )
}

/** Shortens the peer ids in a text. */
function shortened (text: string): string {
  return text.replaceAll(/ \(12D3\w{48}\)/g, '').replaceAll(/\b12D3\w{48}\b/g, shortPeer)
}

/** number of groups below the diagram: those with the oldest blocks */
const GROUPS_SHOWN = 4

function Groups ({ groups }: { readonly groups: readonly GroupRow[] }): JSX.Element {
  const shown = [...groups].sort((a, b) => (b.oldestMs ?? 0) - (a.oldestMs ?? 0)).slice(0, GROUPS_SHOWN)

  return (
    <section aria-labelledby='groups'>
      <h2 id='groups'>
        Consumer groups <MarkOf mark='reported' />
      </h2>
      <table>
        <thead>
          <tr>
            <th scope='col'>Group</th>
            <th scope='col' class='number'>Lag</th>
            <th scope='col' class='number'>Oldest</th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ of, group, lagRecords, oldestMs, paused }) => (
            <tr key={`${of} ${group}`}>
              <th scope='row'>
                <a href={hashOf({ page: 'group', stream: of, name: group })}>{group}</a>{' '}
                <span class='quiet'>on {of}{paused === '' ? '' : ', paused'}</span>
              </th>
              <td class='number'>{count(lagRecords)}</td>
              <td class='number'>{oldestMs == null ? '–' : duration(oldestMs)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {groups.length <= shown.length ? '' : (
        <p>
          <a href='#/groups'>All {counted(groups.length, 'group')}</a>
        </p>
      )}
    </section>
  )
}
