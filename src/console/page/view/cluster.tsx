import { Fragment } from 'preact'
import { hashOf, streamHash } from './address.js'
import { RateChart } from './chart.js'
import { Command } from './command.js'
import { address, count, counted, duration, shortPeer, size } from './format.js'
import { MarkOf } from './marks.js'
import { hasTooFewCopies, problemsIn } from './problems.js'
import { Runbook } from './runbook.js'
import type { JSX } from 'preact'
import type { GroupRow } from '../messages.js'
import type { CopyState, NodeRow, StreamRow } from '../worker/overview.js'
import type { RatesView } from '../worker/write-rates.js'
import type { State } from './state.js'

const STATES: Readonly<Record<NodeRow['state'], string>> = {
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
/** with more nodes, columns only have room for a bar */
const WIDE_NODES_MAX = 8

/** number of streams in the diagram: those that lack something, and the busiest */
const STREAMS_SHOWN = 20

export function ClusterPage (
  { state: { cluster, rates, ratesCommand, groups = [] } }: { readonly state: State }
): JSX.Element {
  if (cluster == null) {
    return (
      <main>
        <h1>Cluster</h1>
        <p class='quiet'>Connecting …</p>
      </main>
    )
  }
  const { nodes, streams } = cluster
  const known = streams.flatMap(({ blocksPerSecond }) => blocksPerSecond ?? [])
  const zones = new Set(nodes.flatMap(({ zone }) => zone ?? []))

  return (
    <main>
      <h1>
        {counted(nodes.length, 'node')}
        {zones.size < 2 ? '' : ` in ${counted(zones.size, 'zone')}`}, {counted(streams.length, 'stream')}{' '}
        <span class='quiet'>
          {known.length === 0 ? '' : `${count(known.reduce((sum, rate) => sum + rate, 0))} blocks/s`}
        </span>
      </h1>
      <Problems nodes={nodes} streams={streams} groups={groups} />
      <div class='columns'>
        <Placement nodes={nodes} streams={shownOf(streams, nodes.length, rates)} total={streams.length} />
        <div>
          <WriteRate rates={rates} command={ratesCommand} />
          <Ongoing nodes={nodes} streams={streams} />
          <Groups groups={groups} />
        </div>
      </div>
    </main>
  )
}

/** Selects the streams for the diagram. The order by name keeps them in their places. */
function shownOf (streams: readonly StreamRow[], nodes: number, rates: RatesView | undefined): readonly StreamRow[] {
  const importance = new Map(
    streams.map(stream => {
      const written = rates?.streams.get(stream.id)?.reduce((sum, rate) => sum + rate, 0) ?? 0
      return [stream, stream.isForked || hasTooFewCopies(stream, nodes) ? Infinity : written]
    })
  )

  return [...streams].sort((a, b) => importance.get(b)! - importance.get(a)! || 0).slice(0, STREAMS_SHOWN).sort((
    a,
    b
  ) => a.name < b.name ? -1 : 1)
}

function Problems (
  { nodes, streams, groups }: {
    readonly nodes: readonly NodeRow[],
    readonly streams: readonly StreamRow[],
    readonly groups: readonly GroupRow[]
  }
): JSX.Element {
  return (
    <Fragment>
      {problemsIn(nodes, streams, groups).map(({ isSevere, title, text, command, runbook }) => (
        <div class={`banner ${isSevere ? 'bad' : 'warn'}`} key={title} role={isSevere ? 'alert' : undefined}>
          <span>
            <span aria-hidden='true'>{isSevere ? '✖' : '▲'}</span> <strong>{title}</strong> {text}
          </span>
          <Command text={command} />
          {runbook == null ? '' : <Runbook name={runbook} />}
        </div>
      ))}
    </Fragment>
  )
}

function Placement (
  { nodes, streams, total }: {
    readonly nodes: readonly NodeRow[],
    readonly streams: readonly StreamRow[],
    /** number of all streams */
    readonly total: number
  }
): JSX.Element {
  const isWide = nodes.length <= WIDE_NODES_MAX

  return (
    <section aria-labelledby='placement'>
      <h2 id='placement'>
        Placement <MarkOf mark='reported' />
        {total <= streams.length ? '' : (
          <span class='quiet'>
            the busiest {streams.length} of <a href='#/streams'>{counted(total, 'stream')}</a>
          </span>
        )}
      </h2>
      <div class='scroll' tabIndex={0} role='group' aria-labelledby='placement'>
        <table class={`placement ${isWide ? '' : 'narrow'}`}>
          <thead>
            <tr>
              <th scope='col'>Stream</th>
              <th scope='col' class='number'>Blocks/s</th>
              <th scope='col' class='number end'>End</th>
              {nodes.map(node => (
                <th scope='col' key={node.peerId} class='node'>
                  <NodeHead node={node} isWide={isWide} />
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {streams.map(({ name, id, blocksPerSecond, end, copies }) => (
              <tr key={id}>
                <th scope='row'>
                  <a href={streamHash(name)}>{name}</a>
                </th>
                <td class='number'>{blocksPerSecond == null ? '' : count(blocksPerSecond)}</td>
                <td class='number end'>{count(end)}</td>
                {nodes.map(({ peerId }) => (
                  <td key={peerId}>
                    {copies[peerId] == null ? '' : (
                      <span class={`cell ${copies[peerId]}`} title={copies[peerId]}>
                        <span class='hidden'>{copies[peerId]}</span>
                      </span>
                    )}
                  </td>
                ))}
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

function NodeHead (
  { node: { peerId, address: where, zone, state, error, freeBytes, masters, startedAtMs }, isWide }: {
    readonly node: NodeRow,
    readonly isWide: boolean
  }
): JSX.Element {
  const facts = [
    address(where),
    ...zone == null ? [] : [zone],
    ...freeBytes == null ? [] : [`${size(freeBytes)} free`],
    `${masters} as master`
  ]
  if (!isWide) {
    return (
      <span class={`state ${state}`} title={`${peerId}: ${state}, ${facts.join(', ')}`}>
        <span aria-hidden='true'>{STATES[state][0]}</span>
        <span class='hidden'>{peerId} {state}</span>
      </span>
    )
  }

  return (
    <Fragment>
      <span class='name' title={peerId}>
        <span class='word'>{shortPeer(peerId).slice(0, -4)}</span>
        {peerId.slice(-4)}
      </span>
      <span
        class={`state ${state}`}
        title={error ?? (startedAtMs == null ? '' : `up for ${duration(Date.now() - startedAtMs)}`)}
      >
        {STATES[state][0]}
        <span class='word'>{STATES[state].slice(1)}</span>
      </span>
      {facts.map(fact => <span class='fact' key={fact}>{fact}</span>)}
    </Fragment>
  )
}

function WriteRate (
  { rates, command }: { readonly rates: RatesView | undefined, readonly command: string | undefined }
): JSX.Element {
  return (
    <section aria-labelledby='rate'>
      <h2 id='rate'>
        Write rate <span class='quiet'>blocks/s, within the last hour</span>
      </h2>
      {rates != null
        ? <RateChart rates={rates} />
        : command == null
        ? <p class='quiet'>Reading …</p>
        : (
          <p class='quiet'>
            This needs the right to observe the cluster: <Command text={command} />
          </p>
        )}
    </section>
  )
}

/** Lists the operations that the cluster runs automatically. */
function Ongoing (
  { nodes, streams }: { readonly nodes: readonly NodeRow[], readonly streams: readonly StreamRow[] }
): JSX.Element {
  const operations = [
    ...nodes.filter(({ state }) => state === 'draining').map(({ peerId, masters, shards }) => ({
      title: `Node ${shortPeer(peerId)} is being drained`,
      text: `${counted(shards, 'open segment')} left, ${masters} of them as master`
    })),
    ...streams.filter(({ copies }) => Object.values(copies).includes('copying')).map(({ name }) => ({
      title: name,
      text: 'is being copied to another node'
    }))
  ]

  return operations.length === 0 ? <></> : (
    <section aria-labelledby='ongoing'>
      <h2 id='ongoing'>Ongoing operations</h2>
      <ul class='plain'>
        {operations.map(({ title, text }) => (
          <li key={title}>
            {title} <span class='fact'>{text}</span>
          </li>
        ))}
      </ul>
    </section>
  )
}

/** number of groups next to the diagram: those with the oldest blocks */
const GROUPS_SHOWN = 8

function Groups ({ groups }: { readonly groups: readonly GroupRow[] }): JSX.Element {
  const shown = [...groups].sort((a, b) => (b.oldestMs ?? 0) - (a.oldestMs ?? 0)).slice(0, GROUPS_SHOWN)

  return (
    <section aria-labelledby='groups'>
      <h2 id='groups'>
        Consumer groups <MarkOf mark='reported' />
      </h2>
      {shown.length === 0
        ? <p class='quiet'>No groups.</p>
        : (
          <table>
            <thead>
              <tr>
                <th scope='col'>Group</th>
                <th scope='col' class='number'>Lag</th>
                <th scope='col' class='number'>Oldest</th>
              </tr>
            </thead>
            <tbody>
              {shown.map(({ of, group, lagBlocks, oldestMs, paused }) => (
                <tr key={`${of} ${group}`}>
                  <th scope='row'>
                    <a href={hashOf({ page: 'group', stream: of, name: group })}>{group}</a>
                    <span class='fact'>{of}{paused === '' ? '' : ', paused'}</span>
                  </th>
                  <td class='number'>{count(lagBlocks)}</td>
                  <td class='number'>{oldestMs == null ? '–' : duration(oldestMs)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      {groups.length <= shown.length ? '' : (
        <p>
          <a href='#/groups'>All {counted(groups.length, 'group')}</a>
        </p>
      )}
    </section>
  )
}
