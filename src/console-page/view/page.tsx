/** The console's page. It only draws: the worker reads and verifies. */
import { render } from 'preact'
import { useMemo } from 'preact/hooks'
import { hashOf, placeOf } from './address.js'
import { ClusterPage, PHONE } from './cluster.js'
import { Command } from './command.js'
import { EventsPage } from './events.js'
import { count, counted, nameKeys, nameNodes, shortPeer } from './format.js'
import { GroupPage, GroupsPage } from './groups.js'
import { NodePage } from './node.js'
import { pinCluster, pinnedCluster } from './pin.js'
import { PipelinesPage } from './pipelines.js'
import { initialState, moved, received } from './state.js'
import { StreamPage } from './stream.js'
import { StreamsPage } from './streams.js'
import { textsOf } from './texts.js'
import type { JSX, TargetedSubmitEvent } from 'preact'
import type { FromWorker, ToWorker } from '../messages.js'
import type { Place, StreamPlace } from './address.js'
import type { State } from './state.js'

interface TrustedTypes {
  createPolicy(
    name: string,
    rules: { readonly createScriptURL: (url: string) => string }
  ): { readonly createScriptURL: (url: string) => string }
}

const { trustedTypes } = globalThis as { readonly trustedTypes?: TrustedTypes }
/** the only script that the page may start, where browsers enforce that */
const scripts = trustedTypes?.createPolicy('console', { createScriptURL: () => 'worker.js' })
const worker = new Worker(scripts?.createScriptURL('') ?? 'worker.js', { type: 'module' })
const ask = (message: ToWorker): void => {
  worker.postMessage(message)
}

const TOKEN = /^b[a-z2-7]{52}\.b[a-z2-7]{52}$/

let state = initialState(placeOf(location.hash))
let isDrawing = false

function update (next: State): void {
  const hasChanged = next !== state
  state = next
  if (hasChanged && !isDrawing) {
    isDrawing = true
    // in a task of its own: the browser's layout follows in another one, so that neither pauses the page for long
    setTimeout(() => {
      isDrawing = false
      render(<Console state={state} />, document.querySelector('#app')!)
    })
  }
}

/** Has the worker read what the page shows now. */
function watch (): void {
  ask(document.hidden ? { type: 'rest' } : { type: 'watch', place: state.place })
}

function go (place: Place): void {
  location.hash = hashOf(place)
}

function showPlace (): void {
  const before = state.place
  const place = placeOf(location.hash)
  update(moved(state, place))
  if (JSON.stringify({ ...before, token: undefined }) !== JSON.stringify({ ...place, token: undefined })) {
    watch()
  }
  if (place.page === 'stream' && place.token != null) {
    ask({ type: 'block', stream: place.name, token: place.token, whole: false })
  }
}

const PAGES = [
  ['cluster', 'Cluster'],
  ['streams', 'Streams'],
  ['groups', 'Groups'],
  ['pipelines', 'Pipelines'],
  ['events', 'Events']
] as const

/** the list that each detail page belongs to */
const LIST_OF: Partial<Record<Place['page'], string>> = { node: 'cluster', stream: 'streams', group: 'groups' }

function Console ({ state }: { readonly state: State }): JSX.Element {
  const { place, failed, cluster, stream, proven, otherCluster } = state
  if (otherCluster != null) {
    return <OtherCluster {...otherCluster} />
  }

  return (
    <>
      <Header state={state} />
      {isSecureContext ? '' : (
        <div class='banner warn' role='alert'>
          <span>
            <span aria-hidden='true'>▲</span> <strong>This page was loaded without TLS.</strong>{' '}
            Anyone on the network path could have changed it, including its marks. It stores no key, so permissions that
            are granted to it are lost when it is reloaded. Forward the port, or use a proxy with TLS.
          </span>
        </div>
      )}
      {[failed.connection, failed.cluster, failed.page].map(failure =>
        failure == null ? '' : (
          <div class='banner bad' role='alert' key={failure.where}>
            <span>
              <span aria-hidden='true'>✖</span> {wordsOf(failure)}
            </span>
            {failure.command == null ? '' : <Command text={failure.command} />}
          </div>
        )
      )}
      {proven == null
        ? ''
        : (
          <Proof
            proven={proven}
            name={[...cluster?.streams ?? [], ...stream == null ? [] : [stream]].find(({ id }) => id === proven.stream)
              ?.name}
          />
        )}
      {place.page !== 'stream'
        ? <OtherPage state={state} />
        : <ConnectedStreamPage state={state} place={place} />}
      <footer>
        <label>
          Verify a proof file{' '}
          <input
            type='file'
            accept='.json'
            onChange={event => {
              verify(event.currentTarget.files)
            }}
          />
        </label>
        <span class='quiet'>or drop it anywhere on the page. This needs no cluster.</span>
      </footer>
    </>
  )
}

function Header (
  { state: { place, session, invalid, verifiedBlocks, cluster } }: { readonly state: State }
): JSX.Element {
  const open = (event: TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    const { name = '' } = textsOf(event.currentTarget)
    // a stream takes precedence over a node of the same name
    const isStream = cluster?.streams.some(stream => stream.name === name || stream.whole === name) === true
    const node = cluster?.nodes.find(node =>
      (name === node.name && !isStream) || name === node.peerId || name.replace('…', '') === node.peerId.slice(-8)
    )
    if (TOKEN.test(name)) {
      ask({ type: 'find', token: name })
    } else if (node != null) {
      go({ page: 'node', peerId: node.peerId })
    } else if (place.page === 'stream' && /^\d[\d,]*$/.test(name)) {
      go({ ...place, search: { from: name, key: '', header: '', where: '', text: '' }, token: undefined })
    } else if (name !== '') {
      go({ page: 'stream', name, search: undefined, token: undefined })
    }
  }

  return (
    <header>
      <a class='logo' href='#/'>
        <img src='icon.svg' alt='' width='24' height='24' /> Catenary
        {session == null
          ? ''
          : <span class='fact' title={`Cluster ${session.cluster}`}>{session.cluster.slice(0, 8)}</span>}
      </a>
      <nav aria-label='Pages'>
        {PAGES.map(([page, title]) => (
          <a
            key={page}
            href={hashOf({ page })}
            aria-current={currentOf(place, page)}
          >
            {title}
          </a>
        ))}
      </nav>
      <form onSubmit={open} role='search'>
        <input
          id='open'
          name='name'
          list='streams'
          aria-label='Open a stream, a token, a height or a node'
          placeholder='Stream, token, height, peer id'
          title='Press / to search'
          autocomplete='off'
        />
        <Suggestions names={[...new Set(cluster?.streams.map(({ name, whole = name }) => whole))].join(' ')} />
      </form>
      {invalid.length === 0 && verifiedBlocks === 0
        ? ''
        : (
          <span class={`pill ${invalid.length > 0 ? 'bad' : 'verified'}`} title='Records that this page has checked'>
            {invalid.length > 0 ? `✖ ${invalid.length} invalid` : `◆ ${count(verifiedBlocks)} verified`}
          </span>
        )}
      {session == null
        ? ''
        : (
          <span class='pill identity' title={`This page’s key is ${session.peerId}. It can only read.`}>
            read-only · {shortPeer(session.peerId)}
          </span>
        )}
    </header>
  )
}

/** Returns the value of `aria-current` for the link to a page. A detail page marks the link to its list. */
function currentOf (place: Place, page: string): 'page' | 'true' | undefined {
  if (place.page === page) {
    return 'page'
  }

  return LIST_OF[place.page] === page ? 'true' : undefined
}

/** Shows a stream, and passes the user's actions on to the worker. */
function ConnectedStreamPage ({ state, place }: { readonly state: State, readonly place: StreamPlace }): JSX.Element {
  return (
    <StreamPage
      state={state}
      place={place}
      go={go}
      setUtc={isUtc => {
        update({ ...state, isUtc })
      }}
      showAll={token => {
        ask({ type: 'block', stream: place.name, token, whole: true })
      }}
      checkAll={name => {
        ask({ type: 'check', name })
      }}
      saveProof={token => {
        ask({ type: 'prove', stream: place.name, token })
      }}
      exportSearch={() => {
        ask({ type: 'export', stream: place.name, search: place.search! })
        update({ ...state, isExporting: true, failed: { ...state.failed, export: undefined } })
      }}
      stopSearch={() => {
        ask({ type: 'stop' })
        update({
          ...state,
          stream: state.stream?.search == null
            ? state.stream
            : { ...state.stream, search: { ...state.stream.search, done: true } }
        })
      }}
    />
  )
}

/** @param names - separated by spaces. There may be thousands, and they rarely change */
function Suggestions ({ names }: { readonly names: string }): JSX.Element {
  return useMemo(
    () => <datalist id='streams'>{names.split(' ').map(name => <option key={name} value={name} />)}</datalist>,
    [names]
  )
}

function OtherCluster ({ cluster, pinned }: { readonly cluster: string, readonly pinned: string }): JSX.Element {
  return (
    <main class='alarm'>
      <h1>
        <span aria-hidden='true'>✖</span> This address now leads to another cluster
      </h1>
      <p role='alert'>
        The page has not connected. Either the address was given to another cluster, or someone pretends to be yours.
        Compare the id with the one in the file <code>cluster.json</code> of a node.
      </p>
      <dl>
        <dt>Before</dt>
        <dd class='mono'>{pinned}</dd>
        <dt>Now</dt>
        <dd class='mono'>{cluster}</dd>
      </dl>
      <p>
        <button
          type='button'
          onClick={() => {
            pinCluster(cluster)
            location.reload()
          }}
        >
          Trust the new cluster
        </button>
      </p>
    </main>
  )
}

function OtherPage ({ state }: { readonly state: State }): JSX.Element {
  const { place } = state
  switch (place.page) {
    case 'streams':
      return <StreamsPage state={state} />
    case 'node':
      return <NodePage state={state} peerId={place.peerId} />
    case 'groups':
      return <GroupsPage state={state} />
    case 'group':
      return <GroupPage state={state} stream={place.stream} name={place.name} />
    case 'pipelines':
      return (
        <PipelinesPage
          state={state}
          verify={({ target, name }) => {
            ask({ type: 'lineage', target, name })
          }}
        />
      )
    case 'events':
      return <EventsPage state={state} />
    default:
      return <ClusterPage state={state} />
  }
}

function Proof (
  { proven, name: streamName }: { readonly proven: NonNullable<State['proven']>, readonly name: string | undefined }
): JSX.Element {
  const { name, reason, stream, records, preview } = proven
  if (reason != null) {
    return (
      <p class='banner bad' role='alert'>
        <span>
          <span aria-hidden='true'>✖</span> <strong>{name} is invalid:</strong> {reason}
        </span>
      </p>
    )
  }

  return (
    <p class='banner verified' role='status'>
      <span>
        <span aria-hidden='true'>◆</span> <strong>{name} is {streamName == null ? 'consistent' : 'valid'}.</strong>{' '}
        {provenWords(proven)} of stream {streamName ?? stream}
        {records === 0 ? '' : ': '}
        {records === 0 ? '' : <code>{preview}</code>}. Not checked:{' '}
        {uncheckedOf(proven, streamName != null).join('; ')}.
      </span>
    </p>
  )
}

function provenWords ({ from, to, records }: NonNullable<State['proven']>): string {
  if (records === 0) {
    return 'It has no record'
  }

  return to === from + 1
    ? `Record ${count(from)}`
    : `${counted(records, 'record')} at the heights ${count(from)} to ${count(to - 1)}`
}

/** Returns what a valid file of proofs doesn't show. */
function uncheckedOf ({ erased, leftOut }: NonNullable<State['proven']>, isStreamKnown: boolean): string[] {
  const unchecked: string[] = []
  if (!isStreamKnown) {
    unchecked.push('whether this is the id that you expect, because anyone can prove records of their own cluster')
  }
  if (erased > 0) {
    unchecked.push(`${counted(erased, 'record')} that the file marks as erased`)
  }
  if (leftOut > 0) {
    unchecked.push(`${counted(leftOut, 'record')} whose data the file leaves out`)
  }
  unchecked.push('whether the stream still has this history')

  return unchecked
}

function verify (files: FileList | null | undefined): void {
  for (const file of files ?? []) {
    file.arrayBuffer().then(bytes => {
      ask({ type: 'verify', name: file.name, file: new Uint8Array(bytes) })
    }, () => {/* a directory */})
  }
}

/** Saves a file, as if the user had clicked a link to it. */
function save (name: string, file: Blob): void {
  const href = URL.createObjectURL(file)
  Object.assign(document.createElement('a'), { href, download: name }).click()
  setTimeout(() => {
    URL.revokeObjectURL(href)
  }, 60_000)
}

function wordsOf ({ where, name, message, command }: NonNullable<State['failed']['page']>): string {
  const what = where === 'connection' ? 'Could not connect to the cluster' : `Could not read ${name}`

  return `${what}: ${message}${
    command == null ? '' : '. Ask an operator to grant it. This page then continues automatically:'
  }`
}

worker.addEventListener('message', ({ data }: MessageEvent<FromWorker>) => {
  if (data.type === 'ready') {
    ask({ type: 'connect', base: new URL('.', location.href).href, pinned: pinnedCluster() })
    watch()
    const { place } = state
    if (place.page === 'stream' && place.token != null) {
      ask({ type: 'block', stream: place.name, token: place.token, whole: false })
    }
  }
  if (data.type === 'connected') {
    pinCluster(data.cluster)
  } else if (data.type === 'cluster') {
    nameNodes(data.nodes)
  } else if (data.type === 'key-names') {
    nameKeys(data.names)
  } else if (data.type === 'found') {
    go({ page: 'stream', name: data.name, search: undefined, token: data.token })
  } else if (data.type === 'proof') {
    save(`record-${data.height}.proof.json`, new Blob([data.file as BlobPart], { type: 'application/json' }))
  } else if (data.type === 'exported') {
    save(`${data.stream}.jsonl`, data.file)
  }
  update(received(state, data))
})
addEventListener('hashchange', showPlace)
addEventListener('dragover', event => {
  event.preventDefault()
})
addEventListener('drop', event => {
  event.preventDefault()
  verify(event.dataTransfer?.files)
})
document.addEventListener('visibilitychange', watch)
PHONE.addEventListener('change', () => {
  update({ ...state })
})
addEventListener('keydown', event => {
  const isTyping = event.target instanceof HTMLInputElement
  const { place } = state
  if (event.key === '/' && !isTyping) {
    event.preventDefault()
    document.querySelector<HTMLInputElement>('#open')?.focus()
  } else if (event.key === 'Escape' && place.page === 'stream' && place.token != null) {
    go({ ...place, token: undefined })
  }
})
update({ ...state })
