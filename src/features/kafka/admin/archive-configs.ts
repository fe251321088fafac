/** Maps Kafka's configs for tiered storage to a stream's archive options, which are stored in the catalog. */
import { KAFKA, KafkaError } from '../wire/errors.js'
import { cleanupOf, SOURCE } from '../topics/topic-configs.js'
import type { Settings, StreamId } from '../../../chain/index.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Configs, DescribedConfig } from '../topics/topic-configs.js'

const ENABLE = 'remote.storage.enable'
const LOCAL_MS = 'local.retention.ms'
/** the value of `local.retention.ms` for no limit */
const UNLIMITED = -1
/** the value of `local.retention.ms` for the default */
const DEFAULT = -2
/** the retention that is stored if local copies are to be kept forever, in ms: 100 years */
const UNLIMITED_MS = 100 * 365 * 86_400_000

export const ARCHIVE_CONFIGS: readonly string[] = [ENABLE, LOCAL_MS]

/** @throws {KafkaError} if the configs ask for an archive that the topic can't have */
export function checkArchiveConfigs ({ archive }: Pick<CatalogActor, 'archive'>, configs: Configs): void {
  const obstacle = obstacleToArchiving(archive.enabled, cleanupOf(configs).includes('compact'))
  if (obstacle != null && configs.get(ENABLE)?.toLowerCase() === 'true') {
    throw new KafkaError(KAFKA.invalidConfig, `${ENABLE} can't be true, because ${obstacle}`)
  }
}

function obstacleToArchiving (hasArchive: boolean, isCompacted: boolean): string | undefined {
  if (!hasArchive) {
    return 'the cluster has no archive. An operator enables one with: catenary archive enable'
  }
  if (isCompacted) {
    return 'compacted topics are not archived. Copy it into another topic'
  }

  return undefined
}

/**
 * Returns the names of a new topic's archive configs that differ from the defaults. Setting these configs takes a
 * command in the catalog.
 */
export function nonDefaultArchiveConfigs (configs: Configs): string[] {
  return ARCHIVE_CONFIGS.filter(name => !['true', `${DEFAULT}`].includes(configs.get(name)?.toLowerCase() ?? 'true'))
}

/**
 * Applies those archive configs that are listed in `names` to a topic's stream. A listed config without a value is
 * reset to its default.
 */
export async function setArchiveConfigs (
  { catalogStream }: Pick<GatewayRuntime, 'catalogStream'>,
  streamId: StreamId,
  configs: Configs,
  names: readonly string[]
): Promise<void> {
  if (!ARCHIVE_CONFIGS.some(name => names.includes(name))) {
    return
  }
  const localMs = names.includes(LOCAL_MS) ? Number(configs.get(LOCAL_MS) ?? DEFAULT) : undefined
  await catalogStream.submit({
    streamArchiving: {
      streamId,
      isOff: names.includes(ENABLE) ? configs.get(ENABLE)?.toLowerCase() === 'false' : undefined,
      keepLocalMs: keepLocalMsOf(localMs ?? DEFAULT),
      resetsKeepLocal: localMs === DEFAULT
    }
  })
}

/** Returns the stream's option for a value of `local.retention.ms`; undefined for the cluster's default. */
function keepLocalMsOf (localMs: number): number | undefined {
  if (localMs === DEFAULT) {
    return undefined
  }

  return localMs === UNLIMITED ? UNLIMITED_MS : Math.min(UNLIMITED_MS, localMs)
}

/**
 * Replaces the values of the archive configs with the values in effect, which operators and native clients can change
 * too. A value that is still in effect stays as the client has written it.
 */
export function withArchiveConfigs (
  described: readonly DescribedConfig[],
  { archive }: Pick<CatalogActor, 'archive'>,
  { archiving }: Partial<NamedStream>,
  { compact }: Settings
): DescribedConfig[] {
  const localMs = archiving?.keepLocalMs ?? archive.keepLocalMs
  const isEnabled = archiving?.isOff !== true && compact == null
  const isInEffect = ({ name, value }: DescribedConfig): boolean =>
    name === ENABLE ? value?.toLowerCase() === `${isEnabled}` : keepLocalMsOf(Number(value)) === archiving?.keepLocalMs
  const actual = new Map<string, readonly [value: unknown, isSet: boolean]>([
    [ENABLE, [isEnabled, archiving?.isOff === true]],
    [LOCAL_MS, [localMs >= UNLIMITED_MS ? UNLIMITED : localMs, archiving?.keepLocalMs != null]]
  ])

  return described.map(config => {
    const [value, isSet] = actual.get(config.name) ?? []
    if (!archive.enabled || isSet == null || (config.configSource === SOURCE.topic && isInEffect(config))) {
      return config
    }
    return config.value === String(value) && !isSet
      ? config
      : { ...config, value: String(value), configSource: isSet ? SOURCE.topic : SOURCE.cluster }
  })
}
