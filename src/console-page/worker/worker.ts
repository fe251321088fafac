/** The console's client: runs in a web worker, so that verifying blocks never delays the page. */
import { Cancellation } from '../../base/abort.js'
import { CatenaryError, HistoryMismatchError, NotAllowedError } from '../../base/errors.js'
import { systemClock } from '../../base/clock.js'
import { decodeRecord, encodeProof, verifyProofFiles, ownNameOf, wholeNameOf } from '../../chain/index.js'
import { isInvalidData } from '../../client/read/invalid-data.js'
import { verifySignature } from '../../transport/signatures.js'
import { preview } from '../value.js'
import { counted } from '../view/format.js'
import { ClusterWatch } from './cluster-watch.js'
import { confirmedOrLinked, markOf, openStream, openWhole } from './confirmed-or-linked.js'
import { connect, OtherClusterError } from './connect.js'
import { exportSearch } from './export-search.js'
import { Pages } from './pages.js'
import { blocksOf, detailOf } from './rows.js'
import { watchValues } from './table-values.js'
import { watchWhole } from './whole-watch.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import { PartHandle } from '../../features/pipelines/client/pipeline-handle.js'
import { shell } from '../../base/shell.js'
import type { FromWorker, FullCheck, Invalid, Lineage, TableValues, ToWorker } from '../messages.js'
import type { Place, Search, StreamPlace } from '../view/address.js'
import type { Connected } from './connect.js'

const RETRY_MS = 2_000
const PROGRESS_MS = 250
/** number of different reports of invalid data that the page shows */
const INVALID_MAX = 50

interface Session extends Connected {
  readonly clusterWatch: ClusterWatch
  readonly pages: Pages
}

const invalid = new Map<string, Invalid>()
/** the page may ask for something before it has asked to connect */
const { promise: connected, resolve: onConnected } = Promise.withResolvers<Session>()
/** ends what is read for the current page */
let page = new AbortController()
/** ends what is read for all pages; undefined while the page is hidden */
let visible: AbortController | undefined
let openedStream = ''
/** ends the verification of all blocks of a stream */
let checking = new AbortController()
let exporting = new AbortController()
let verifiedBlocks = 0

const postToPage = (message: FromWorker): void => {
  postMessage(message)
}

const onInvalidData = (peerId: string, { message }: Error): void => {
  // the client names the node at the end
  const reason = message.replace(` (from ${peerId})`, '')
  const key = `${peerId} ${reason}`
  if (invalid.size < INVALID_MAX && !invalid.has(key)) {
    invalid.set(key, { peerId, reason, atMs: Date.now() })
    postToPage({ type: 'invalid', found: [...invalid.values()] })
  }
}

const onVerified = (blocks: number): void => {
  verifiedBlocks += blocks
  postToPage({ type: 'checked', blocks: verifiedBlocks })
}

/**
 * Returns the command that grants a missing permission to the user; undefined if none is missing.
 *
 * @param stream - the one that the page is about
 */
async function grantFor (err: unknown, stream?: string): Promise<string | undefined> {
  if (!(err instanceof NotAllowedError)) {
    return undefined
  }
  const { user } = await connected

  return stream == null
    ? shell`catenary grant ${user} observe,read '*'`
    : shell`catenary grant ${user} ${err.right ?? 'read'} ${stream}`
}

async function fail (
  where: Extract<FromWorker, { type: 'failed' }>['where'],
  name: string,
  err: unknown,
  stream?: string
): Promise<void> {
  const remedy = err instanceof HistoryMismatchError
    ? '. This browser has verified that segment on an earlier visit. If you expect the change, clear its data for this address'
    : ''
  postToPage({
    type: 'failed',
    where,
    name,
    message: `${(err as Error).message}${remedy}`,
    command: await grantFor(err, stream)
  })
}

/** Errors are shown. Those that may pass are followed by another attempt. */
async function repeat (
  where: 'cluster' | 'page',
  { name, stream }: { readonly name: string, readonly stream?: string },
  signal: AbortSignal,
  work: (session: Session, signal: AbortSignal) => Promise<void>
): Promise<void> {
  while (!signal.aborted) {
    const attempt = new Cancellation(signal)
    try {
      await work(await connected, attempt.signal)
      return
    } catch (err) {
      attempt.abort(err as Error) // ends the other reads of this attempt
      if (signal.aborted) {
        return
      }
      await fail(where, name, err, stream)
      // a permission may be granted at any time
      if (!(err instanceof NotAllowedError || (err instanceof CatenaryError && err.retryable))) {
        return
      }
      await systemClock.delay(RETRY_MS, signal).catch(() => {})
    }
  }
}

async function open (base: URL, pinned: string | undefined): Promise<Session> {
  const connected = await connect(base, { onInvalidData, pinned, failsFast: true })
  const clusterWatch = new ClusterWatch({
    ...connected,
    clock: systemClock,
    onOverview: ({ nodes, streams }, rates) => {
      postToPage({ type: 'cluster', nodes, streams, rates })
    },
    onNoHistory: () => {
      postToPage({ type: 'missing', what: 'rates', command: shell`catenary grant ${connected.user} observe '*'` })
    }
  })

  return { ...connected, clusterWatch, pages: new Pages(connected, clusterWatch) }
}

async function keepConnecting (base: URL, pinned: string | undefined): Promise<void> {
  for (;; await systemClock.delay(RETRY_MS)) {
    try {
      const session = await open(base, pinned)
      const { client, cluster, dashboard } = session
      postToPage({ type: 'connected', cluster, peerId: client.peerId, dashboard })
      onConnected(session)
      return
    } catch (err) {
      if (err instanceof OtherClusterError) {
        postToPage({ type: 'other-cluster', cluster: err.cluster, pinned: pinned! })
        return
      }
      await fail('connection', '', err)
    }
  }
}

async function readStream (
  { name, search, hasAccess }: StreamPlace,
  { client }: Connected,
  signal: AbortSignal
): Promise<void> {
  if (hasAccess === true) {
    // the partitions of a stream share its permissions
    const pattern = await openStream(client, name, signal).then(
      ({ stream }) => wholeNameOf(stream.settings),
      () => name
    )
    postToPage({ type: 'access', stream: name, entries: await client.access.list({ pattern, signal }) })
  }
  await watchWhole({
    client,
    name,
    search,
    onVerified,
    onView: view => {
      postToPage({ type: 'stream', view })
    }
  }, signal)
}

/** Reads the values if the stream is a table. The rest of the page doesn't depend on them, so errors aren't thrown. */
async function readValues (
  { name, find = '' }: StreamPlace,
  { client }: Connected,
  signal: AbortSignal
): Promise<void> {
  const stream = await openWhole(client, name, signal)
  for (; !signal.aborted; await systemClock.delay(RETRY_MS, signal)) {
    const send = (values: Omit<TableValues, 'name' | 'find'>): void => {
      postToPage({ type: 'values', values: { name, find, ...values } })
    }
    if (stream.settings.compact != null && !stream.parts.isFixed) {
      await watchValues(stream, find, signal, send).catch((err: unknown) => {
        signal.throwIfAborted()
        send({ keys: undefined, rows: [], failure: (err as Error).message })
      })
    }
  }
}

function watch (place: Place): void {
  page.abort()
  if (place.page !== 'stream' || place.name !== openedStream) {
    checking.abort()
    exporting.abort()
  }
  openedStream = place.page === 'stream' ? place.name : ''
  page = new AbortController()
  const { signal } = page
  if (visible == null) {
    visible = new AbortController()
    void repeat('cluster', { name: 'the state of the cluster' }, visible.signal, async ({ clusterWatch }, signal) => {
      await clusterWatch.run(signal)
    })
  }
  const stream = streamAt(place)
  void repeat('page', { name: stream ?? `the ${place.page}`, stream }, signal, async (session, signal) => {
    await Promise.all([
      session.pages.read(place, signal, postToPage),
      ...place.page === 'stream' ? [readStream(place, session, signal), readValues(place, session, signal)] : []
    ])
  })
}

/** Returns the name of the stream that a page is about; undefined for the other pages. */
function streamAt (place: Place): string | undefined {
  if (place.page === 'stream') {
    return place.name
  }

  return place.page === 'group' ? place.stream : undefined
}

async function showBlock (name: string, token: string, isWhole: boolean): Promise<void> {
  try {
    const { client } = await connected
    const whole = await openWhole(client, name)
    const stream = (whole.parts.count === 1 ? whole : await whole.partitionOf(token)).parts.first
    const isRecord = stream.settings.content === 'records'
    await confirmedOrLinked(async trust => {
      for await (const batch of stream.batches({ from: token, limit: 1, horizon: ANY_HORIZON, trust })) {
        for (const block of blocksOf(batch)) {
          postToPage({ type: 'block', block: detailOf(block, isRecord, markOf(batch), isWhole) })
          return // an erased block doesn't count for the limit
        }
      }
    })
  } catch (err) {
    await fail('block', token, err, name)
  }
}

/** Collects the signatures and hashes that prove a block to others. */
async function prove (name: string, token: string): Promise<void> {
  try {
    const { client } = await connected
    const stream = await client.openStreamOf(token)
    const { height } = await stream.fetch(token)
    postToPage({ type: 'proof', height, file: encodeProof(await stream.prove({ height })) })
  } catch (err) {
    await fail('proof', token, err, name)
  }
}

async function exportRecords (name: string, search: Search): Promise<void> {
  exporting.abort()
  exporting = new AbortController()
  const { signal } = exporting
  try {
    const { client } = await connected
    const file = await exportSearch(await openWhole(client, name, signal), search, signal)
    postToPage({ type: 'exported', stream: name, file })
  } catch (err) {
    if (!signal.aborted) {
      await fail('export', name, err, name)
    }
  }
}

/** Verifies all blocks of a stream, and tells how far it is. */
async function checkAll (name: string): Promise<void> {
  checking.abort()
  checking = new AbortController()
  const { signal } = checking
  let check: FullCheck = { name, height: 0, end: 0, isDone: false, erased: 0, isTrimmed: false, reason: undefined }
  let toldMs = systemClock.nowMs()
  postToPage({ type: 'check', check })
  try {
    const { client } = await connected
    const { all } = (await openWhole(client, name, signal)).parts
    for (const [index, stream] of all.entries()) {
      check = { ...check, height: 0, end: 0, partition: all.length === 1 ? undefined : index }
      const { to, erased, trimmed, survivors } = await stream.verify({
        signal,
        onProgress: ({ height, end }) => {
          check = { ...check, height, end }
          if (systemClock.nowMs() - toldMs >= PROGRESS_MS) {
            toldMs = systemClock.nowMs()
            postToPage({ type: 'check', check })
          }
        }
      })
      check = {
        ...check,
        height: to,
        end: to,
        erased: check.erased + erased + (survivors?.erased ?? 0),
        isTrimmed: check.isTrimmed || trimmed != null
      }
    }
    postToPage({ type: 'check', check: { ...check, isDone: true } })
  } catch (err) {
    if (!signal.aborted) {
      postToPage({
        type: 'check',
        check: { ...check, isDone: true, reason: (err as Error).message, isInvalid: isInvalidData(err) }
      })
    }
  }
}

/** Verifies that a pipeline has created each of its blocks from one of its source, in order. */
async function checkLineage (target: string, name: string): Promise<void> {
  const { signal } = page
  const tell = (state: Lineage['state'], text: string): void => {
    postToPage({ type: 'lineage', key: `${target} ${name}`, lineage: { state, text } })
  }
  tell('running', 'Verifying both streams …')
  try {
    const { client } = await connected
    const { records: blocks, notCheckable, erased } = await new PartHandle(
      (await client.openStream(target, { signal })).parts,
      name
    )
      .verify({
        signal
      })
    const unchecked = notCheckable + erased === 0
      ? ''
      : ` The sources of ${counted(notCheckable + erased, 'record')} no longer exist.`
    tell('valid', `The lineage of ${counted(blocks, 'record')} is valid.${unchecked}`)
  } catch (err) {
    if (!signal.aborted) {
      tell(isInvalidData(err) ? 'invalid' : 'unfinished', (err as Error).message)
    }
  }
}

/** Verifies all proofs in a file, and only then reports the result. */
async function verifyFile (name: string, file: Uint8Array): Promise<void> {
  const result = { stream: '', from: 0, to: 0, records: 0, erased: 0, leftOut: 0, preview: '' }
  let reason: string | undefined
  try {
    for await (const proven of verifyProofFiles([file], verifySignature)) {
      const [first] = proven.records
      if (result.stream === '') {
        result.stream = proven.stream
        result.from = proven.from
      }
      if (result.records === 0 && first != null) {
        const value = proven.content === 'records' ? decodeRecord(first.data).value : first.data
        result.preview = preview(value ?? new Uint8Array(0))
      }
      result.to = proven.to
      result.records += proven.records.length
      result.erased += proven.erased.length
      result.leftOut += proven.leftOut.length
    }
  } catch (err) {
    reason = (err as Error).message
  }
  postToPage({ type: 'proven', name, reason, ...result })
}

async function find (token: string): Promise<void> {
  try {
    const { client } = await connected
    postToPage({ type: 'found', name: ownNameOf((await client.openStreamOf(token)).settings), token })
  } catch (err) {
    await fail('page', token, err)
  }
}

addEventListener('message', ({ data }: MessageEvent<ToWorker>) => {
  switch (data.type) {
    case 'connect':
      void keepConnecting(new URL(data.base), data.pinned)
      break
    case 'watch':
      watch(data.place)
      break
    case 'block':
      void showBlock(data.stream, data.token, data.whole)
      break
    case 'prove':
      void prove(data.stream, data.token)
      break
    case 'export':
      void exportRecords(data.stream, data.search)
      break
    case 'check':
      void checkAll(data.name)
      break
    case 'lineage':
      void checkLineage(data.target, data.name)
      break
    case 'verify':
      void verifyFile(data.name, data.file)
      break
    case 'find':
      void find(data.token)
      break
    case 'rest':
      visible?.abort()
      visible = undefined
      page.abort()
      break
    case 'stop':
      page.abort()
  }
})
postToPage({ type: 'ready' })
