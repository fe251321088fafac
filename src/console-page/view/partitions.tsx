import { streamHash } from './address.js'
import { count, counted } from './format.js'
import { MarkOf } from './marks.js'
import { streamColumns } from './streams.js'
import { Table } from './table.js'
import type { JSX } from 'preact'
import type { GroupRow, StreamView } from '../messages.js'
import type { StreamRow } from '../worker/overview.js'
import type { State } from './state.js'

interface PartitionsProps {
  readonly state: State
  readonly groups: readonly GroupRow[]
  readonly parts: readonly StreamRow[]
  /** the views of those partitions whose blocks the page reads */
  readonly views: readonly StreamView[]
}

/** The partitions of a stream, each with a link to its segments and its blocks. */
export function Partitions ({ state, groups: rows, parts, views }: PartitionsProps): JSX.Element {
  const { recordsPerSecond, blocks, bytes, copies, master, groups } = streamColumns(state, rows)

  return (
    <section aria-labelledby='partitions'>
      <h2 id='partitions'>
        Partitions <MarkOf mark='reported' />
      </h2>
      <Table
        labelledBy='partitions'
        rows={parts.map(part => ({ name: part.name, parts: [part], isWhole: false }))}
        step={16}
        keyOf={({ name }) => name}
        empty='Reading …'
        columns={[
          { title: 'Partition', cell: ({ name }) => <a href={streamHash(name)}>{name}</a> },
          recordsPerSecond,
          blocks,
          bytes,
          {
            title: 'Stored as',
            cell: ({ parts }) => segmentsOf(views.find(({ id }) => parts.some(part => part.id === id)))
          },
          copies,
          master,
          groups
        ]}
      />
    </section>
  )
}

function segmentsOf (view: StreamView | undefined): string {
  const { segments = [], compacted, recoveries = [] } = view ?? {}
  const archived = segments.filter(({ isArchived }) => isArchived).length

  return view == null ? '' : [
    counted(segments.length, 'segment'),
    archived > 0 && `${count(archived)} archived`,
    compacted != null && counted(compacted.records, 'survivor'),
    recoveries.length > 0 && 'recovered'
  ].filter(Boolean).join(', ')
}
