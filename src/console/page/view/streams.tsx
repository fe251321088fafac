import { useState } from 'preact/hooks'
import { hashOf, streamHash } from './address.js'
import { Sparkline } from './chart.js'
import { Command } from './command.js'
import { count, counted, kept, shortPeer, size } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { Table } from './table.js'
import type { JSX } from 'preact'
import type { StreamRow } from '../worker/overview.js'
import type { State } from './state.js'

export function StreamsPage ({ state }: { readonly state: State }): JSX.Element {
  const { cluster, rates, byteRates, permissions, sizes } = state
  const groups = state.groups?.rows ?? []
  const [wanted, setWanted] = useState('')
  const streams = cluster?.streams ?? []
  const found = streams.filter(({ name }) => name.toLowerCase().includes(wanted.toLowerCase()))
  const copiesOf = ({ copies }: StreamRow): number =>
    Object.values(copies).filter(copy => copy === 'master' || copy === 'copy').length
  const masterOf = ({ copies }: StreamRow): string => Object.keys(copies).find(node => copies[node] === 'master') ?? ''

  return (
    <main>
      <h1 id='list'>
        {cluster == null ? 'Streams' : counted(streams.length, 'stream')} <MarkOf mark='reported' />
      </h1>
      <section>
        <p class='search'>
          <label>
            Name{' '}
            <input
              value={wanted}
              placeholder='part of a name'
              autocomplete='off'
              onInput={event => {
                setWanted(event.currentTarget.value)
              }}
            />
          </label>
          <span class='quiet' role='status'>{wanted === '' ? '' : counted(found.length, 'stream')}</span>
        </p>
        <Table
          labelledBy='list'
          rows={found}
          keyOf={({ id }) => id}
          empty={cluster == null
            ? <Loading state={state} />
            : wanted !== ''
            ? 'No stream has this text in its name.'
            : (
              <>
                No streams yet, or none that you may read. Create one: <Command text='catenary stream create orders' />
              </>
            )}
          columns={[
            { title: 'Stream', value: ({ name }) => name, cell: ({ name }) => <a href={streamHash(name)}>{name}</a> },
            {
              title: 'Blocks/s',
              isNumber: true,
              value: ({ blocksPerSecond = 0 }) => blocksPerSecond,
              cell: ({ id, blocksPerSecond }) => (
                <>
                  {blocksPerSecond == null ? '' : count(blocksPerSecond)} <Sparkline values={rates?.streams.get(id)} />
                </>
              )
            },
            {
              title: 'Bytes/s',
              isNumber: true,
              value: ({ bytesPerSecond = 0 }) => bytesPerSecond,
              cell: ({ id, bytesPerSecond }) => (
                <>
                  {bytesPerSecond == null ? '' : size(bytesPerSecond)} <Sparkline values={byteRates?.streams.get(id)} />
                </>
              )
            },
            { title: 'Blocks', isNumber: true, value: ({ end }) => end, cell: ({ end }) => count(end) },
            {
              title: 'Size',
              isNumber: true,
              value: ({ id }) => sizes.get(id)?.bytes ?? 0,
              cell: ({ id }) => sizes.has(id) ? size(sizes.get(id)!.bytes) : ''
            },
            {
              title: 'Keeps',
              value: ({ id }) => sizes.get(id)?.retention.ageMs || Infinity,
              cell: ({ id }) => sizes.has(id) ? kept(sizes.get(id)!.retention) : ''
            },
            {
              title: 'Copies',
              isNumber: true,
              value: copiesOf,
              cell: stream => (
                <span class={copiesOf(stream) < (stream.wanted ?? 0) ? 'lacking' : ''}>
                  {copiesOf(stream)} of {stream.wanted ?? '?'}
                </span>
              )
            },
            {
              title: 'Master',
              value: masterOf,
              cell: stream =>
                masterOf(stream) === ''
                  ? '–'
                  : <a href={hashOf({ page: 'node', peerId: masterOf(stream) })}>{shortPeer(masterOf(stream))}</a>
            },
            {
              title: 'Groups',
              value: ({ name }) =>
                -Math.max(-1, ...groups.flatMap(({ of, lagBlocks }) => of === name ? [lagBlocks] : [])),
              cell: ({ name }) =>
                groups.filter(({ of }) => of === name).map(({ of, group, lagBlocks }) => (
                  <a key={group} class='tag' href={hashOf({ page: 'group', stream: of, name: group })}>
                    {group}
                    {lagBlocks === 0 ? '' : <span class='quiet'>{' '}lag {count(lagBlocks)}</span>}
                  </a>
                ))
            },
            {
              title: 'Your permissions',
              value: ({ name }) => permissions[name] ?? '',
              cell: ({ name }) => permissions[name]
            }
          ]}
        />
      </section>
    </main>
  )
}
