import { useState } from 'preact/hooks'
import { moveFocus } from './move-focus.js'
import type { ComponentChildren, JSX } from 'preact'

export interface Column<Row> {
  readonly title: string
  readonly isNumber?: boolean
  /** the value to sort by @default the column can't be sorted by */
  readonly value?: (row: Row) => string | number
  readonly cell: (row: Row) => ComponentChildren
}

interface TableProps<Row> {
  /** id of the heading that names the table */
  readonly labelledBy: string
  readonly columns: ReadonlyArray<Column<Row>>
  readonly rows: readonly Row[]
  readonly keyOf: (row: Row) => string
  /** returns the rows that follow a row, however the table is sorted @default none */
  readonly childrenOf?: (row: Row) => readonly Row[]
  /** the number of rows that are drawn at first, and added by a click @default 100 */
  readonly step?: number
  /** shown instead of an empty table */
  readonly empty: ComponentChildren
}

/** A table that is sorted by a click on a column's title. The first column names the row. */
export function Table<Row> (
  { labelledBy, columns, rows, keyOf, childrenOf, step = 100, empty }: TableProps<Row>
): JSX.Element {
  const [sorting, setSorting] = useState({ column: -1, isDown: false })
  const [shown, setShown] = useState(step)
  const value = columns[sorting.column]?.value
  const sorted = value == null ? rows : [...rows].sort((a, b) => {
    const first = value(a)
    const second = value(b)
    const order = Number(first > second) - Number(first < second)
    return sorting.isDown ? -order : order
  })
  const direction = sorting.isDown ? 'descending' : 'ascending'
  const arrow = sorting.isDown ? ' ↓' : ' ↑'
  if (rows.length === 0) {
    return <p class='quiet'>{empty}</p>
  }

  return (
    <>
      <div class='scroll' tabIndex={0} role='group' aria-labelledby={labelledBy}>
        <table class='list'>
          <thead>
            <tr>
              {columns.map(({ title, isNumber, value }, at) => {
                const isSorted = sorting.column === at
                return (
                  <th
                    key={title}
                    scope='col'
                    class={isNumber === true ? 'number' : ''}
                    aria-sort={isSorted ? direction : undefined}
                  >
                    {value == null ? title : (
                      <button
                        type='button'
                        class='plain'
                        onClick={() => {
                          // numbers are most interesting when they are large
                          setSorting({ column: at, isDown: isSorted ? !sorting.isDown : isNumber === true })
                        }}
                      >
                        {title}
                        <span aria-hidden='true'>{isSorted ? arrow : ''}</span>
                      </button>
                    )}
                  </th>
                )
              })}
            </tr>
          </thead>
          <tbody onKeyDown={moveFocus('ArrowUp', 'ArrowDown', 'th a')}>
            {sorted.slice(0, shown).flatMap(row => [row, ...childrenOf?.(row) ?? []]).map(row => (
              <tr key={keyOf(row)}>
                {columns.map(({ title, isNumber, cell }, at) => {
                  const kind = isNumber === true ? 'number' : ''
                  return at === 0
                    ? <th key={title} scope='row' class={kind}>{cell(row)}</th>
                    : <td key={title} class={kind} data-title={title}>{cell(row)}</td>
                })}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length <= shown ? '' : (
        <p>
          <button
            type='button'
            onClick={() => {
              setShown(shown + step)
            }}
          >
            Show more of {rows.length}
          </button>
        </p>
      )}
    </>
  )
}
