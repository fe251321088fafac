import { hashOf } from './address.js'
import { Command } from './command.js'
import { count, counted, day, time } from './format.js'
import { MarkOf } from './marks.js'
import { Table } from './table.js'
import { textsOf } from './texts.js'
import { shell } from '../../base/shell.js'
import type { ComponentChildren, JSX } from 'preact'
import type { TableValues } from '../messages.js'
import type { Place, StreamPlace } from './address.js'

interface ValuesProps {
  readonly name: string
  /** undefined until they were read */
  readonly values: TableValues | undefined
  readonly place: StreamPlace
  readonly isUtc: boolean
  readonly go: (place: Place) => void
}

/** The current values of a table, and a form that finds a key. */
export function Values ({ name, values, place, isUtc, go }: ValuesProps): JSX.Element {
  const { find = '' } = place
  const { rows = [], keys } = values ?? {}

  return (
    <section aria-labelledby='values'>
      <h2 id='values'>Current values {rows.length === 0 ? '' : <MarkOf mark='verified' />}</h2>
      <form
        key={find}
        class='search'
        onSubmit={event => {
          event.preventDefault()
          go({ ...place, ...textsOf(event.currentTarget), token: undefined })
        }}
      >
        <label>
          Find a key <input name='find' defaultValue={find} placeholder='key or prefix' autocomplete='off' />
        </label>
        <button type='submit'>Find</button>
        <span class='quiet' role='status'>
          {keys == null ? '' : `${counted(keys, 'key')}${find === '' ? '' : ' with this prefix'}`}
          {rows.length < (keys ?? 0) ? `, of which the first ${count(rows.length)} are listed` : ''}
        </span>
      </form>
      <Table
        labelledBy='values'
        rows={rows}
        step={10}
        keyOf={({ token }) => token}
        empty={whyEmpty(name, values, find)}
        columns={[
          { title: 'Key', cell: ({ key, token }) => <a href={hashOf({ ...place, token })}>{key || '(empty)'}</a> },
          { title: 'Value', cell: ({ preview }) => <span class='mono wrap'>{preview}</span> },
          {
            title: 'Written',
            cell: ({ timestamp }) => `${day(timestamp, isUtc)} ${time(timestamp, isUtc).slice(0, 8)}`
          },
          { title: 'Height', isNumber: true, cell: ({ height }) => count(height) }
        ]}
      />
    </section>
  )
}

/** Returns what is shown instead of an empty list of values. */
function whyEmpty (name: string, values: TableValues | undefined, find: string): ComponentChildren {
  if (values == null) {
    return 'Reading …'
  }
  if (values.failure != null) {
    return `Could not read the values: ${values.failure}`
  }
  if (values.keys != null) {
    return ''
  }

  return (
    <>
      {find === '' ? '' : 'This key has no value. '}The table is too large to list here, so type a whole key.{' '}
      <Command text={shell`catenary table list ${name}`} />
    </>
  )
}
