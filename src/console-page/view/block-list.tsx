/** The list of a stream's blocks: the live tail, or the results of a search. */
import { useState } from 'preact/hooks'
import { hashOf } from './address.js'
import { Command } from './command.js'
import { textsOf } from './texts.js'
import { count, counted, size, time } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { moveFocus } from './move-focus.js'
import { shell } from '../../base/shell.js'
import type { JSX, TargetedSubmitEvent } from 'preact'
import type { BlockRow, StreamView } from '../messages.js'
import type { Search } from './address.js'
import type { State } from './state.js'
import type { StreamPageProps } from './stream-page-props.js'

/** The column of keys grows in steps of this many characters. */
const KEY_STEP = 8
/** A UUID fits into this many characters. */
const KEY_CHARACTERS_MAX = 40
const WHERE_EXAMPLE = '{"key":["ada","alan"],"time":{"from":"2030-01-31"}}'

export function Blocks (
  { stream, place, state, go, setUtc, stopSearch, exportSearch }: StreamPageProps & { readonly stream: StreamView }
): JSX.Element {
  const { isUtc } = state
  const { search, skipped, whole, settings: { content } } = stream
  const isRecord = content === 'records'
  /**
   * the rows that were shown when the pointer reached the list. They stay in place, because moving rows can't be
   * clicked
   */
  const [held, setHeld] = useState<readonly BlockRow[]>()
  const isHeld = place.search == null && held != null
  const newest = new Map(stream.rows.map(row => [row.token, row]))
  const rows = isHeld ? held.map(row => newest.get(row.token) ?? row) : stream.rows
  const hasHeaders = rows.some(({ headerPreview }) => headerPreview !== '')

  return (
    <section aria-labelledby='blocks'>
      <h2 id='blocks'>Records</h2>
      <SearchForm key={JSON.stringify(place.search)} place={place} settings={stream.settings} go={go} />
      <p class='quiet' role='status'>
        {isHeld ? 'The list waits while the pointer is over it.' : statusOf(stream, place.search)}{' '}
        {search?.done === false ? <button type='button' onClick={stopSearch}>Stop</button> : ''}{' '}
        {place.search == null || rows.length === 0
          ? ''
          : (
            <button type='button' disabled={state.isExporting} onClick={exportSearch}>
              {state.isExporting ? 'Exporting …' : 'Export all matches'}
            </button>
          )}
      </p>
      {state.failed.export == null
        ? ''
        : <p class='lacking' role='alert'>Could not export the records: {state.failed.export.message}</p>}
      {whole == null || whole.read === whole.partitions
        ? ''
        : (
          <p class='lacking'>
            These are only the records of the first {whole.read} partitions. To see another one, select it below.
          </p>
        )}
      {skipped === 0
        ? ''
        : (
          <p class='quiet'>
            This page has left out {counted(skipped, 'record')}, because records arrive faster than it can verify them.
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
              {isRecord ? <th scope='col' class='key' style={{ width: keyWidthOf(rows) }}>Key</th> : ''}
              {hasHeaders ? <th scope='col' class='headers'>Headers</th> : ''}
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
                hasHeaders={hasHeaders}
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

/** Returns a width for the keys that rarely changes while rows come and go. */
function keyWidthOf (rows: readonly BlockRow[]): string {
  const longest = Math.max(1, ...rows.map(({ key = '' }) => key.length))
  const characters = Math.min(Math.ceil(longest / KEY_STEP) * KEY_STEP, KEY_CHARACTERS_MAX)

  return `calc(${characters}ch + 1.5rem)`
}

function NoRows (
  { stream: { name, end, isEmpty, locked }, state }: { readonly stream: StreamView, readonly state: State }
): JSX.Element {
  if (!isEmpty) {
    return (
      <p class='quiet'>
        <Loading state={state} />
      </p>
    )
  }

  return (
    <p class='quiet'>
      {locked
        ? 'The stream has no records.'
        : (
          <>
            {end === 0 ? 'The stream has no records yet.' : 'The stream has no records with data now.'}{' '}
            <Command text={`echo hello | ${shell`catenary append ${name}`}`} />
          </>
        )}
    </p>
  )
}

function statusOf ({ rows, search, isSample }: StreamView, wanted: Search | undefined): string {
  if (wanted == null) {
    return isSample
      ? 'Live: records arrive too fast to read them, so this is a sample. Search from a height to see all of them.'
      : 'Live: the newest records appear first.'
  }
  if (search == null) {
    return 'Searching …'
  }
  const found = `${counted(rows.length, 'record')} found in ${count(search.blocks)}, ${size(search.bytes)} read.`
  if (search.done) {
    return search.isFull ? `${found} The list is full, so there may be more.` : found
  }
  const place = search.at == null ? '' : ` at height ${count(search.at)}`

  return `Searching${place}: ${found}`
}

function SearchForm (
  { place, settings, go }: Pick<StreamPageProps, 'place' | 'go'> & Pick<StreamView, 'settings'>
): JSX.Element {
  const { search } = place
  const isRecord = settings.content === 'records'
  const submit = (event: TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    const wanted = { from: '', key: '', header: '', where: '', text: '', ...textsOf(event.currentTarget) }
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
          <>
            <label>
              Key <input name='key' defaultValue={search?.key} autocomplete='off' />
            </label>
            <label>
              Header <input name='header' defaultValue={search?.header} placeholder='name=value' autocomplete='off' />
            </label>
          </>
        )
        : ''}
      {settings.keyIndex === true
        ? (
          <label>
            Where <input name='where' defaultValue={search?.where} placeholder={WHERE_EXAMPLE} autocomplete='off' />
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
  { row, isRecord, hasHeaders, isWhole, isUtc, href, isChosen }: {
    readonly row: BlockRow,
    readonly isRecord: boolean,
    readonly hasHeaders: boolean,
    readonly isWhole: boolean,
    readonly isUtc: boolean,
    readonly href: string,
    readonly isChosen: boolean
  }
): JSX.Element {
  const { height, timestamp, key, headerPreview, preview, bytes, absent, mark } = row

  return (
    <tr class={isChosen ? 'chosen' : ''}>
      <th scope='row' class='number'>
        <a href={href} aria-current={isChosen ? 'true' : undefined}>{count(height)}</a> <MarkOf mark={mark} bare />
      </th>
      {isWhole ? <td class='number'>{row.partition}</td> : ''}
      <td class='mono'>{time(timestamp, isUtc)}</td>
      {isRecord
        ? <td class='key' title={key}>{key ?? <span class='quiet'>{absent === 'erased' ? '' : 'none'}</span>}</td>
        : ''}
      {hasHeaders ? <td class='headers' title={headerPreview}>{headerPreview}</td> : ''}
      {absent == null ? <td class='mono value'>{preview}</td> : (
        <td>
          <span class='pill'>{absent}</span>
        </td>
      )}
      <td class='number'>{absent == null ? count(bytes) : ''}</td>
    </tr>
  )
}
