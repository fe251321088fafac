/** The configs of Kafka's topics. The catalog keeps their text, and only the gateway knows what they mean. */
import { InvalidArgumentError } from '../../base/errors.js'
import { KafkaConfigs } from '../../chain/pb/catalog.pb.js'
import { sorted } from './catalog-module.js'
import type { KafkaConfig } from '../../chain/pb/catalog.pb.js'

/** most bytes of a topic's encoded configs; all of Kafka's together take less than half of that */
export const KAFKA_CONFIGS_BYTES_MAX = 4096

/** Returns configs with changes applied, ordered by name. A change without a value deletes its config. */
export function changedConfigs (configs: KafkaConfigs | undefined, changes: readonly KafkaConfig[]): KafkaConfigs {
  const byName = new Map([...configs?.entries ?? [], ...changes].map(entry => [entry.name, entry]))

  return { entries: sorted(byName).filter(({ value }) => value != null) }
}

/** Returns an error if a topic's configs are too large for the catalog. */
export function checkConfigsSize (configs: KafkaConfigs | undefined): InvalidArgumentError | undefined {
  const bytes = configs == null ? 0 : KafkaConfigs.encode(configs).length

  return bytes > KAFKA_CONFIGS_BYTES_MAX
    ? new InvalidArgumentError(`The configs of a topic may have ${KAFKA_CONFIGS_BYTES_MAX} bytes, not ${bytes}`)
    : undefined
}
