import { useState } from 'preact/hooks'
import { hashOf, streamHash } from './address.js'
import { Sparkline } from './chart.js'
import { Command } from './command.js'
import { count, counted, kept, shortPeer, size } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { entriesOf, totalOf } from './stream-entries.js'
import { Table } from './table.js'
import type { JSX } from 'preact'
import type { Retention } from '../../../../chain/index.js'
import type { StreamRow } from '../worker/overview.js'
import type { State } from './state.js'
import type { StreamEntry } from './stream-entries.js'
import type { Column } from './table.js'

export function StreamsPage ({ state }: { readonly state: State }): JSX.Element {
  const { cluster, rates, byteRates, permissions, sizes } = state
  const groups = state.groups?.rows ?? []
  const [wanted, setWanted] = useState('')
  const [expanded, setExpanded] = useState<readonly string[]>([])
  const streams = entriesOf(cluster?.streams ?? [])
  const found = streams.filter(({ name }) => name.toLowerCase().includes(wanted.toLowerCase()))
  const endOf = (entry: StreamEntry): number => totalOf(entry, ({ end }) => end)!
  const bytesOf = ({ id }: StreamRow): number | undefined => sizes.get(id)?.bytes
  const retentionOf = ({ parts }: StreamEntry): Retention | undefined => sizes.get(parts[0]!.id)?.retention
  const permissionOf = ({ name, parts }: StreamEntry): string => permissions[parts[0]!.whole ?? name] ?? ''
  const lagsOf = ({ parts }: StreamEntry): Map<string, number> => {
    const lags = new Map<string, number>()
    for (const { group, lagBlocks } of groups.filter(({ of }) => parts.some(({ name }) => name === of))) {
      lags.set(group, (lags.get(group) ?? 0) + lagBlocks)
    }
    return lags
  }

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
          keyOf={({ name }) => name}
          childrenOf={({ name, parts }) =>
            expanded.includes(name) ? parts.map(part => ({ name: part.name, parts: [part], isWhole: false })) : []}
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
            {
              title: 'Stream',
              value: ({ name }) => name,
              cell: ({ name, parts, isWhole }) =>
                !isWhole ? <a href={streamHash(name)}>{name}</a> : (
                  <button
                    type='button'
                    class='plain'
                    aria-expanded={expanded.includes(name)}
                    onClick={() => {
                      setExpanded(expanded.includes(name) ? expanded.filter(one => one !== name) : [...expanded, name])
                    }}
                  >
                    {name} <span class='quiet'>{counted(parts.length, 'partition')}</span>
                  </button>
                )
            },
            rateColumn('Blocks/s', ({ blocksPerSecond }) => blocksPerSecond, count, rates),
            rateColumn('Bytes/s', ({ bytesPerSecond }) => bytesPerSecond, size, byteRates),
            { title: 'Blocks', isNumber: true, value: endOf, cell: entry => count(endOf(entry)) },
            {
              title: 'Size',
              isNumber: true,
              value: entry => totalOf(entry, bytesOf) ?? 0,
              cell: entry => {
                const bytes = totalOf(entry, bytesOf)
                const largest = Math.max(...entry.parts.map(part => bytesOf(part) ?? 0))
                return bytes == null ? '' : (
                  <>
                    {size(bytes)}
                    {entry.isWhole && bytes > 0
                      ? <span class='quiet'>{' '}largest {Math.round(100 * largest / bytes)} %</span>
                      : ''}
                  </>
                )
              }
            },
            {
              title: 'Keeps',
              value: entry => retentionOf(entry)?.ageMs || Infinity,
              cell: entry => retentionOf(entry) == null ? '' : kept(retentionOf(entry))
            },
            {
              title: 'Copies',
              isNumber: true,
              value: copiesOf,
              cell: entry => {
                const { wanted } = entry.parts[0]!
                return (
                  <span class={copiesOf(entry) < (wanted ?? 0) ? 'lacking' : ''}>
                    {copiesOf(entry)} of {wanted ?? '?'}
                  </span>
                )
              }
            },
            {
              title: 'Master',
              value: entry => mastersOf(entry).join(),
              cell: entry => {
                const [peerId, ...others] = mastersOf(entry)
                return peerId == null
                  ? '–'
                  : others.length > 0
                  ? counted(others.length + 1, 'node')
                  : <a href={hashOf({ page: 'node', peerId })}>{shortPeer(peerId)}</a>
              }
            },
            {
              title: 'Groups',
              value: entry => -Math.max(-1, ...lagsOf(entry).values()),
              cell: entry =>
                [...lagsOf(entry)].map(([group, lagBlocks]) => (
                  <a
                    key={group}
                    class='tag'
                    href={hashOf(
                      entry.isWhole ? { page: 'groups' } : { page: 'group', stream: entry.name, name: group }
                    )}
                  >
                    {group}
                    {lagBlocks === 0 ? '' : <span class='quiet'>{' '}lag {count(lagBlocks)}</span>}
                  </a>
                ))
            },
            { title: 'Your permissions', value: permissionOf, cell: permissionOf }
          ]}
        />
      </section>
    </main>
  )
}

/** Returns the fewest copies that any partition has. */
function copiesOf ({ parts }: StreamEntry): number {
  return Math.min(
    ...parts.map(({ copies }) => Object.values(copies).filter(copy => copy === 'master' || copy === 'copy').length)
  )
}

function mastersOf ({ parts }: StreamEntry): string[] {
  return [...new Set(parts.flatMap(({ copies }) => Object.keys(copies).find(node => copies[node] === 'master') ?? []))]
}

function rateColumn (
  title: string,
  rateOf: (part: StreamRow) => number | undefined,
  format: (rate: number) => string,
  history: State['rates']
): Column<StreamEntry> {
  return {
    title,
    isNumber: true,
    value: entry => totalOf(entry, rateOf) ?? 0,
    cell: entry => {
      const rate = totalOf(entry, rateOf)
      return (
        <>
          {rate == null ? '' : format(rate)}{' '}
          {entry.isWhole ? '' : <Sparkline values={history?.streams.get(entry.parts[0]!.id)} />}
        </>
      )
    }
  }
}
