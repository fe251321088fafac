/** The configs of share groups: their valid values, their defaults, and the settings that follow from them. */
import { DEAD_LETTER_TOPIC } from '../../../chain/share-prefix.js'
import { BOOLEAN, CONFIG_TYPE, int, oneOf, TEXT } from '../topics/config-definitions.js'
import { configsFrom } from '../topics/topic-configs.js'
import type { RatedClient } from '../../../access/user-quotas.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ConfigDefinition } from '../topics/config-definitions.js'
import type { Caller } from '../../../access/rights.js'

export { DEAD_LETTER_TOPIC }
export const COPIES_RECORDS = 'errors.deadletterqueue.copy.record.enable'
/** An entry that clients can neither see nor set: the peer id, address and principal of the client that set both. */
export const DEAD_LETTER_AUTHOR = 'catenary.deadletterqueue.author'
/** matches a duration of ISO 8601 in days, hours, minutes and seconds */
const BY_DURATION =
  /^by_duration:P(?!$)(?:(\d{1,9})D)?(?:T(?!$)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?$/i
const UNITS_MS = [86_400_000, 3_600_000, 60_000, 1_000]

/** The configs that can be set on a group, by name. A config without a default is only described if it is set. */
export const SHARE_CONFIGS: ReadonlyMap<string, ConfigDefinition> = new Map(Object.entries<ConfigDefinition>({
  [COPIES_RECORDS]: { ...BOOLEAN, default: 'false' },
  [DEAD_LETTER_TOPIC]: { ...TEXT, default: '' },
  'share.assignment.interval.ms': int(0, 15_000),
  'share.assignor.offload.enable': BOOLEAN,
  'share.auto.offset.reset': {
    type: CONFIG_TYPE.string,
    expected: 'latest, earliest, or a duration such as by_duration:PT12H',
    isValid: text => startAgeMsOf(text) != null,
    default: 'latest'
  },
  'share.delivery.count.limit': { ...int(2, 10), default: '5' },
  'share.heartbeat.interval.ms': { ...int(5_000, 15_000), default: '5000' },
  'share.isolation.level': { ...oneOf('read_committed', 'read_uncommitted'), default: 'read_uncommitted' },
  'share.partition.max.record.locks': { ...int(100, 10_000), default: '10000' },
  'share.record.lock.duration.ms': { ...int(15_000, 60_000), default: '30000' },
  'share.renew.acknowledge.enable': { ...BOOLEAN, default: 'true' },
  'share.session.timeout.ms': { ...int(45_000, 60_000), default: '45000' }
}))

export interface ShareSettings {
  /** the age of the oldest records that the group gets of a new topic, in ms: 0 for none, and Infinity for all */
  readonly startAgeMs: number
  readonly lockMs: number
  /** the number of locked records of a partition at which members get no further ones */
  readonly locksMax: number
  /** A record becomes a dead letter when this delivery fails. */
  readonly deliveriesMax: number
  readonly mayRenew: boolean
  readonly heartbeatMs: number
  readonly sessionMs: number
  /** the topic to which dead letters are moved; empty if there is none */
  readonly deadLetterTopic: string
  /** true if the records in that topic have the keys and values of the originals */
  readonly copiesRecords: boolean
  /** the client on whose behalf the nodes write to that topic */
  readonly deadLetterAuthor: Caller & RatedClient
}

const NO_CONFIGS = { entries: [] }
/** the settings for each group's entry in the catalog, which replaces an entry when it changes */
const parsed = new WeakMap<object, ShareSettings>()

/** Returns the current settings of a group, which needn't exist. */
export function shareSettingsOf (catalog: GatewayRuntime['catalog'], group: string): ShareSettings {
  const stored = catalog.kafkaGroupConfigs.get(group) ?? NO_CONFIGS
  const known = parsed.get(stored)
  if (known != null) {
    return known
  }
  const configs = configsFrom(stored)
  const text = (name: string): string => {
    const definition = SHARE_CONFIGS.get(name)!
    const value = configs.get(name)
    return value != null && definition.isValid(value) ? value : definition.default!
  }
  const [peer = '', host = '', ...principal] = configs.get(DEAD_LETTER_AUTHOR)?.split(' ') ?? []
  const settings = {
    startAgeMs: startAgeMsOf(text('share.auto.offset.reset'))!,
    lockMs: Number(text('share.record.lock.duration.ms')),
    locksMax: Number(text('share.partition.max.record.locks')),
    deliveriesMax: Number(text('share.delivery.count.limit')),
    mayRenew: text('share.renew.acknowledge.enable').toLowerCase() === 'true',
    heartbeatMs: Number(text('share.heartbeat.interval.ms')),
    sessionMs: Number(text('share.session.timeout.ms')),
    deadLetterTopic: text(DEAD_LETTER_TOPIC),
    deadLetterAuthor: { peer, host, principal: principal.join(' '), clientId: '' },
    copiesRecords: text(COPIES_RECORDS).toLowerCase() === 'true'
  }
  parsed.set(stored, settings)

  return settings
}

/** Parses `share.auto.offset.reset`. Returns undefined if the text is invalid. */
function startAgeMsOf (text: string): number | undefined {
  if (text === 'latest' || text === 'earliest') {
    return text === 'latest' ? 0 : Infinity
  }
  const match = BY_DURATION.exec(text)

  return match == null ? undefined : UNITS_MS.reduce((sum, ms, index) => sum + ms * Number(match[index + 1] ?? 0), 0)
}
