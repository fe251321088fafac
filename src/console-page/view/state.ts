import { withFacts } from './with-facts.js'
import type { Series } from '../../protocols/observe/service.js'
import type {
  BlockDetail,
  FromWorker,
  FullCheck,
  Invalid,
  Lineage,
  ProvenFile,
  StreamView,
  TableValues
} from '../messages.js'
import type { StreamFacts } from '../worker/overview.js'
import type { RatesView } from '../worker/write-rates.js'
import type { Place } from './address.js'

type Message<T extends FromWorker['type']> = Extract<FromWorker, { type: T }>

export interface State {
  readonly place: Place
  readonly session: Message<'connected'> | undefined
  readonly otherCluster: Message<'other-cluster'> | undefined
  /** as the nodes report it, and with the facts of its streams */
  readonly reported: Message<'cluster'> | undefined
  readonly cluster: Message<'cluster'> | undefined
  /** of the last hour */
  readonly rates: RatesView | undefined
  readonly byteRates: RatesView | undefined
  readonly permissions: Message<'permissions'>['permissions']
  /** the command that grants the permission to see the rates */
  readonly ratesCommand: string | undefined
  readonly groups: Message<'groups'> | undefined
  readonly kafkaGroups: Message<'kafka-groups'> | undefined
  /** those of the stream that is shown */
  readonly streamGroups: Message<'groups'> | undefined
  readonly lags: Series | undefined
  /** of the node that is shown */
  readonly metrics: Series | undefined
  /** by the id of the stream */
  readonly facts: ReadonlyMap<string, StreamFacts>
  readonly values: TableValues | undefined
  readonly recent: Message<'recent'> | undefined
  /** by target and name of the pipeline */
  readonly lineages: Readonly<Partial<Record<string, Lineage>>>
  readonly group: Message<'group'>['detail'] | undefined
  readonly pipelines: Message<'pipelines'> | undefined
  readonly erasures: Message<'erasures'> | undefined
  readonly erasureReports: Message<'erasure-reports'> | undefined
  readonly events: Message<'events'> | undefined
  readonly access: Message<'access'> | undefined
  readonly stream: StreamView | undefined
  readonly block: BlockDetail | undefined
  readonly invalid: readonly Invalid[]
  readonly verifiedBlocks: number
  /** the last error of each part of the page */
  readonly failed: Readonly<Partial<Record<Message<'failed'>['where'], Message<'failed'>>>>
  readonly proven: ProvenFile | undefined
  readonly check: FullCheck | undefined
  readonly isExporting: boolean
  readonly isUtc: boolean
}

export function initialState (place: Place): State {
  return {
    place,
    session: undefined,
    otherCluster: undefined,
    reported: undefined,
    cluster: undefined,
    rates: undefined,
    byteRates: undefined,
    permissions: {},
    ratesCommand: undefined,
    groups: undefined,
    kafkaGroups: undefined,
    erasures: undefined,
    erasureReports: undefined,
    streamGroups: undefined,
    lags: undefined,
    metrics: undefined,
    facts: new Map(),
    values: undefined,
    recent: undefined,
    lineages: {},
    group: undefined,
    pipelines: undefined,
    events: undefined,
    access: undefined,
    stream: undefined,
    block: undefined,
    invalid: [],
    verifiedBlocks: 0,
    failed: {},
    proven: undefined,
    check: undefined,
    isExporting: false,
    isUtc: false
  }
}

/** Returns the state after a message from the worker. Ignores messages for a page that the user has left. */
export function received (state: State, message: FromWorker): State {
  const { place, failed } = state
  const read = { ...failed, page: undefined }
  switch (message.type) {
    case 'ready':
    case 'proof':
    case 'found':
      return state
    case 'connected':
      return { ...state, session: message, failed: {} }
    case 'cluster':
      return completed({
        ...state,
        ...message.rates == null ? {} : { rates: message.rates, ratesCommand: undefined },
        reported: message,
        failed: { ...failed, cluster: undefined }
      })
    case 'other-cluster':
      return { ...state, otherCluster: message }
    case 'metrics':
      return place.page === 'node' && place.peerId === message.peerId
        ? { ...state, metrics: message.metrics, failed: read }
        : state
    case 'lags':
      return { ...state, lags: message.lags }
    case 'byte-rates':
      return { ...state, byteRates: message.rates }
    case 'key-names':
      return { ...state } // The page is drawn again, with the new names.
    case 'permissions':
      return { ...state, permissions: message.permissions }
    case 'facts':
      return completed({
        ...state,
        facts: new Map([...state.facts, ...message.facts.map(one => [one.id, one] as const)])
      })
    case 'values':
      return { ...state, values: message.values }
    case 'recent':
      return { ...state, recent: message }
    case 'lineage':
      return { ...state, lineages: { ...state.lineages, [message.key]: message.lineage } }
    case 'missing':
      return { ...state, ratesCommand: message.command }
    case 'groups':
      return message.of == null
        ? { ...state, groups: message, failed: read }
        : { ...state, streamGroups: message }
    case 'kafka-groups':
      return { ...state, kafkaGroups: message }
    case 'erasures':
      return { ...state, erasures: message }
    case 'erasure-reports':
      return { ...state, erasureReports: message }
    case 'group': {
      const { of, group } = message.detail.info
      return place.page === 'group' && place.stream === of && place.name === group
        ? { ...state, group: message.detail, failed: read }
        : state
    }
    case 'pipelines':
      return { ...state, pipelines: message, failed: read }
    case 'events':
      return { ...state, events: message, failed: read }
    case 'access':
      return { ...state, access: message }
    case 'stream':
      return place.page === 'stream' && isNamed(message.view, place.name)
        ? { ...state, stream: message.view, failed: read }
        : state
    case 'block':
      return place.page === 'stream' && place.token === message.block.token
        ? { ...state, block: message.block, failed: { ...failed, block: undefined } }
        : state
    case 'invalid':
      return { ...state, invalid: message.found }
    case 'checked':
      return { ...state, verifiedBlocks: message.blocks }
    case 'check':
      return place.page === 'stream' && place.name === message.check.name ? { ...state, check: message.check } : state
    case 'proven':
      return { ...state, proven: message }
    case 'failed':
      return {
        ...state,
        isExporting: state.isExporting && message.where !== 'export',
        failed: { ...failed, [message.where]: message }
      }
    case 'exported':
      return { ...state, isExporting: false }
  }
}

function completed (state: State): State {
  const { reported, facts } = state

  return {
    ...state,
    cluster: reported &&
      { ...reported, streams: reported.streams.map(row => withFacts(row, facts.get(row.id), reported.nodes)) }
  }
}

export function moved (state: State, place: Place): State {
  const isSame = place.page === 'stream' && state.place.page === 'stream' && place.name === state.place.name
  const isSameView = isSame && JSON.stringify(place.search) === JSON.stringify(state.place.search)
  const { connection, cluster } = state.failed
  const withoutRows = isSame && state.stream != null ? { ...state.stream, rows: [], search: undefined } : undefined

  return {
    ...state,
    place,
    failed: { connection, cluster },
    proven: undefined,
    check: isSame ? state.check : undefined,
    isExporting: isSame && state.isExporting,
    group: undefined,
    metrics: undefined,
    values: isSame ? state.values : undefined,
    lineages: {},
    stream: isSameView ? state.stream : withoutRows,
    block: place.page === 'stream' && state.block?.token === place.token ? state.block : undefined
  }
}

function isNamed ({ name, id }: StreamView, given: string): boolean {
  return name === given || name === `${given}/0` || id === given
}
