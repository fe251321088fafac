/** The panel that shows one block. */
import { useEffect, useState } from 'preact/hooks'
import { formatOf, formatted } from '../value.js'
import { streamHash } from './address.js'
import { Command } from './command.js'
import { ago, count, day, size, time } from './format.js'
import { JsonValue } from './json-value.js'
import { MarkOf } from './marks.js'
import { shell } from '../../base/shell.js'
import type { JSX } from 'preact'
import type { BlockDetail } from '../messages.js'
import type { Format } from '../value.js'
import type { StreamPageProps } from './stream-page-props.js'

/** the formats from the most specific to the most general. Data in one of them can also be shown in the later ones */
const FORMATS: readonly Format[] = ['json', 'text', 'hex']
const FORMAT_TITLES: Readonly<Record<Format, string>> = { json: 'JSON', text: 'Text', hex: 'Hex' }

export function Detail (
  { block, token, place, state: { isUtc, failed }, go, showAll, saveProof }: StreamPageProps & {
    readonly block: BlockDetail | undefined,
    readonly token: string
  }
): JSX.Element {
  const [format, setFormat] = useState<Format>()
  useEffect(() => {
    setFormat(undefined)
  }, [token])
  const close = (): void => {
    go({ ...place, token: undefined })
  }
  if (block == null) {
    return (
      <section class='detail'>
        <h2>Record</h2>
        <p class='quiet'>{failed.block?.message ?? 'Reading …'}</p>
        <button type='button' onClick={close}>Close</button>
      </section>
    )
  }
  const { height, value, bytes, absent, mark } = block
  const isWhole = absent != null || value.length === bytes
  const problem = failed.proof?.name === token ? failed.proof.message : undefined
  const suited = formatOf(value, isWhole)
  const shown = format ?? suited

  return (
    <section class='detail' aria-labelledby='block'>
      <h2 id='block'>
        Record {count(height)} <MarkOf mark={mark} />
      </h2>
      <p class='formats'>
        {(absent == null ? FORMATS.slice(FORMATS.indexOf(suited)) : []).map(each => (
          <button
            type='button'
            key={each}
            aria-pressed={shown === each}
            onClick={() => {
              setFormat(each)
            }}
          >
            {FORMAT_TITLES[each]}
          </button>
        ))}
        <button type='button' class='close' onClick={close}>Close</button>
      </p>
      {absent != null
        ? (
          <p>
            {absent === 'erased'
              ? 'Its data was erased. Its hash remains in the chain.'
              : 'It is a tombstone: its key has no value.'}
          </p>
        )
        : <ShownValue key={token} value={value} format={shown} isJson={suited === 'json'} isWhole={isWhole} />}
      {isWhole ? '' : (
        <p class='quiet'>
          The first {size(value.length)} of {size(bytes)}.{' '}
          <button
            type='button'
            onClick={() => {
              showAll(token)
            }}
          >
            Show all
          </button>
        </p>
      )}
      <BlockFacts block={block} token={token} name={place.name} isUtc={isUtc} problem={problem} saveProof={saveProof} />
    </section>
  )
}

function ShownValue (
  { value, format, isJson, isWhole }: {
    readonly value: Uint8Array,
    readonly format: Format,
    readonly isJson: boolean,
    readonly isWhole: boolean
  }
): JSX.Element {
  return format === 'json' && isJson
    ? <JsonValue json={formatted(value, 'text')} />
    : <pre class={format} tabIndex={0} aria-label='Value'>{formatted(value, format, isWhole)}</pre>
}

interface BlockFactsProps extends Pick<StreamPageProps, 'saveProof'> {
  readonly block: BlockDetail
  readonly token: string
  /** the name of the block's stream */
  readonly name: string
  readonly isUtc: boolean
  /** why the block's proof could not be made */
  readonly problem: string | undefined
}

function BlockFacts ({ block, token, name, isUtc, problem, saveProof }: BlockFactsProps): JSX.Element {
  const { timestamp, key, headers, absent, author, producer, sequence, previous } = block

  return (
    <dl>
      <dt>Time</dt>
      <dd>
        {day(timestamp, isUtc)} {time(timestamp, isUtc)}
        {isUtc ? ' UTC' : ''} <span class='fact'>{ago(timestamp, Date.now())}</span>
      </dd>
      {key == null ? '' : [<dt key='k'>Key</dt>, <dd key='v' class='data'>{key}</dd>]}
      {(absent === 'erased' ? [] : headers).map((
        [name, value],
        at
      ) => [<dt key={`${at} k`}>{name}</dt>, <dd key={`${at} v`} class='data'>{value}</dd>])}
      <dt>Author</dt>
      {author == null ? <dd>no valid signature</dd> : <dd class='mono'>{author}</dd>}
      <dt>Producer</dt>
      <dd class='mono'>{producer.slice(0, 12)}…{sequence === 0 ? '' : `, record ${count(sequence)}`}</dd>
      <dt>Previous</dt>
      <dd class='mono'>{previous.slice(0, 16)}…</dd>
      <dt>Token</dt>
      <dd>
        <Command text={token} />
      </dd>
      <dt>Link</dt>
      <dd>
        <Command text={new URL(streamHash(name, token), location.href).href} />
      </dd>
      {absent === 'erased' ? '' : (
        <>
          <dt>Read it</dt>
          <dd>
            <Command text={shell`catenary fetch ${token}`} />
          </dd>
          <dt>Prove it</dt>
          <dd>
            <button
              type='button'
              onClick={() => {
                saveProof(token)
              }}
            >
              Save proof
            </button>
            {problem == null ? '' : <span class='quiet' role='status'> {problem}</span>}
          </dd>
        </>
      )}
    </dl>
  )
}
