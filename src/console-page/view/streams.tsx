import { useState } from 'preact/hooks'
import { hashOf, streamHash } from './address.js'
import { Sparkline } from './chart.js'
import { Command } from './command.js'
import { count, counted, keptBy, shortPeer, size } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { entriesOf, sizeOf, totalOf } from './stream-entries.js'
import { Table } from './table.js'
import type { JSX } from 'preact'
import type { Settings } from '../../chain/index.js'
import type { GroupRow } from '../messages.js'
import type { StreamRow } from '../worker/overview.js'
import type { State } from './state.js'
import type { StreamEntry } from './stream-entries.js'
import type { Column } from './table.js'

export function StreamsPage ({ state }: { readonly state: State }): JSX.Element {
  const { cluster, byteRates, permissions } = state
  const { recordsPerSecond, blocks, bytes, copies, master, groups } = streamColumns(state, state.groups?.rows ?? [])
  const [wanted, setWanted] = useState('')
  const [expanded, setExpanded] = useState<readonly string[]>([])
  const streams = entriesOf(cluster?.streams ?? [])
  const found = streams.filter(({ name }) => name.toLowerCase().includes(wanted.toLowerCase()))
  const settingsOf = ({ parts }: StreamEntry): Settings | undefined => parts[0]!.facts?.settings
  const permissionOf = ({ name, parts }: StreamEntry): string => permissions[parts[0]!.whole ?? name] ?? ''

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
          empty={cluster == null ? <Loading state={state} /> : <NoStreams isFiltered={wanted !== ''} />}
          columns={[
            {
              title: 'Stream',
              value: ({ name }) => name,
              cell: ({ name, parts, isWhole }) => (
                <>
                  <a href={streamHash(name)}>{name}</a> {!isWhole ? '' : (
                    <button
                      type='button'
                      class='plain quiet'
                      aria-expanded={expanded.includes(name)}
                      onClick={() => {
                        setExpanded(
                          expanded.includes(name) ? expanded.filter(one => one !== name) : [...expanded, name]
                        )
                      }}
                    >
                      {counted(parts.length, 'partition')}
                    </button>
                  )}
                </>
              )
            },
            recordsPerSecond,
            rateColumn('Bytes/s', ({ bytesPerSecond }) => bytesPerSecond, size, byteRates),
            blocks,
            bytes,
            {
              title: 'Keeps',
              value: entry => settingsOf(entry)?.retention?.ageMs || Infinity,
              cell: entry => settingsOf(entry) == null ? '' : keptBy(settingsOf(entry)!)
            },
            copies,
            master,
            groups,
            { title: 'Your permissions', value: permissionOf, cell: permissionOf }
          ]}
        />
      </section>
    </main>
  )
}

/** Returns the columns that the list of streams shares with the list of a stream's partitions. */
export function streamColumns (
  { rates }: State,
  groups: readonly GroupRow[]
): Record<'recordsPerSecond' | 'blocks' | 'bytes' | 'copies' | 'master' | 'groups', Column<StreamEntry>> {
  const lagsOf = ({ parts }: StreamEntry): Map<string, number> => {
    const lags = new Map<string, number>()
    for (const { group, lagRecords } of groups.filter(({ of }) => parts.some(({ name }) => name === of))) {
      lags.set(group, (lags.get(group) ?? 0) + lagRecords)
    }
    return lags
  }

  return {
    recordsPerSecond: rateColumn('Records/s', ({ recordsPerSecond }) => recordsPerSecond, count, rates),
    blocks: {
      title: 'Entries',
      isNumber: true,
      value: entry => sizeOf(entry)?.entries ?? 0,
      cell: entry => sizeOf(entry) == null ? '' : count(sizeOf(entry)!.entries)
    },
    bytes: {
      title: 'Size',
      isNumber: true,
      value: entry => sizeOf(entry)?.bytes ?? 0,
      cell: entry => {
        const bytes = sizeOf(entry)?.bytes
        const largest = Math.max(...entry.parts.map(part => part.size?.bytes ?? 0))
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
    copies: {
      title: 'Copies',
      isNumber: true,
      value: copiesOf,
      cell: entry => {
        const kept = entry.parts.filter(({ facts }) => facts?.locked?.isArchived !== true)
        const { wanted } = kept[0] ?? {}
        if (kept.length === 0) {
          return 'archived'
        }
        return kept.some(isUnknown)
          ? ''
          : (
            <span class={copiesOf(entry) < (wanted ?? 0) ? 'lacking' : ''}>
              {copiesOf(entry)} of {wanted ?? '?'}
            </span>
          )
      }
    },
    master: {
      title: 'Master',
      value: entry => mastersOf(entry).join(),
      cell: entry => {
        const [peerId, ...others] = mastersOf(entry)
        if (peerId == null) {
          return entry.parts.every(({ facts }) => facts?.locked != null) ? 'locked' : '–'
        }
        return others.length > 0
          ? counted(others.length + 1, 'node')
          : <a href={hashOf({ page: 'node', peerId })}>{shortPeer(peerId)}</a>
      }
    },
    groups: {
      title: 'Groups',
      value: entry => -Math.max(-1, ...lagsOf(entry).values()),
      cell: entry =>
        [...lagsOf(entry)].map(([group, lagRecords]) => (
          <a
            key={group}
            class='tag'
            href={hashOf(
              entry.isWhole ? { page: 'groups' } : { page: 'group', stream: entry.name, name: group }
            )}
          >
            {group}
            {lagRecords === 0 ? '' : <span class='quiet'>{' '}lag {count(lagRecords)}</span>}
          </a>
        ))
    }
  }
}

/**
 * Returns true if no node reports a copy of a partition, and its facts weren't read yet. That needn't mean that copies
 * are missing, because nodes report no copies of a locked partition.
 */
function isUnknown ({ copies, facts }: StreamRow): boolean {
  return facts == null && Object.keys(copies).length === 0
}

/** Returns the fewest copies that any partition has. */
function copiesOf ({ parts }: StreamEntry): number {
  return Math.min(
    ...parts.filter(({ wanted }) => wanted !== 0).map(({ copies }) =>
      Object.values(copies).filter(copy => copy === 'master' || copy === 'copy').length
    )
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

function NoStreams ({ isFiltered }: { readonly isFiltered: boolean }): JSX.Element {
  return isFiltered ? <>No stream has this text in its name.</> : (
    <>
      No streams yet, or none that you may read. Create one: <Command text='catenary stream create orders' />
    </>
  )
}
