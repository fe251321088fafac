/** Describes and changes the configs of groups. The catalog keeps them, whether or not the group exists. */
import { isStreamName, pipelineStreamName } from '../../../chain/index.js'
import { NODES } from '../../../access/rules.js'
import { payerOf } from '../groups/key-charges.js'
import { knowsGrants, mayUseTopic, topicAsked } from '../topics/topic-access.js'
import { checkValues, cleanupOf, configsFrom, differencesOf, SOURCE, storedConfigs } from '../topics/topic-configs.js'
import { partitionOf } from '../topics/topics.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { checkShareGroup, copierName, topicsOfShareGroup } from './share-catalog.js'
import { COPIES_RECORDS, DEAD_LETTER_AUTHOR, DEAD_LETTER_TOPIC, SHARE_CONFIGS } from './share-settings.js'
import { shell } from '../../../base/shell.js'
import type { KafkaGroupConfigs } from '../../../chain/pb/catalog.pb.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { Configs, DescribedConfig } from '../topics/topic-configs.js'

/** the topic config by which a topic's admin agrees that the nodes write dead letters to the topic */
const ACCEPTS_DEAD_LETTERS = 'errors.deadletterqueue.group.enable'

type Runtime = Pick<GatewayRuntime, 'self' | 'access' | 'catalog' | 'catalogStream' | 'refusals' | 'heads' | 'shards'>

/** Returns the configs that apply to a share group: those that are set, and the defaults of the others. */
export function describeShareConfigs (catalog: Runtime['catalog'], group: string): DescribedConfig[] {
  const configs = configsFrom(catalog.kafkaGroupConfigs.get(group))

  return [...SHARE_CONFIGS].flatMap(([name, { type: configType, default: fallback }]) => {
    const value = configs.get(name) ?? fallback
    const configSource = configs.has(name) ? SOURCE.group : SOURCE.default
    return value == null ? [] : { name, value, configType, configSource }
  })
}

/** Returns a group's newest configs, for a client that is about to change them. @throws {KafkaError} unless it may */
export async function configsToChange (runtime: Runtime, group: string, session: Session): Promise<Configs> {
  const { access, catalog, catalogStream } = runtime
  const asked = { name: group }
  if (!await knowsGrants(runtime, session, 'configureGroup', asked)) {
    throw new KafkaError(KAFKA.requestTimedOut, "This node can't read the catalog")
  }
  if (!access.may(session, 'configureGroup', asked)) {
    throw new KafkaError(KAFKA.groupAuthorizationFailed, access.refusal(session, 'configureGroup', asked).message)
  }
  await catalogStream.catchUp()
  checkShareGroup(group)

  return configsFrom(catalog.kafkaGroupConfigs.get(group))
}

/**
 * Validates the configs that a client wants a group to have, and returns the catalog's command for them.
 *
 * @throws {KafkaError} naming the invalid config; {@link NotAllowedError}
 */
export function groupConfigsCommand (
  runtime: Runtime,
  group: string,
  { before, after, named }: { readonly before: Configs, readonly after: Configs, readonly named: readonly string[] },
  session: Session
): KafkaGroupConfigs {
  const given = storedConfigs(after).entries.filter(({ name }) => name !== DEAD_LETTER_AUTHOR || named.includes(name))
  const configs = new Map(checkValues(SHARE_CONFIGS, 'group', given))
  const topic = configs.get(DEAD_LETTER_TOPIC) ?? ''
  if (topic !== '' && (named.includes(DEAD_LETTER_TOPIC) || named.includes(COPIES_RECORDS))) {
    checkDeadLetterTopic(runtime, group, topic, session)
    configs.set(DEAD_LETTER_AUTHOR, `${session.peer} ${session.host} ${session.principal}`)
  } else if (topic !== '') {
    configs.set(DEAD_LETTER_AUTHOR, before.get(DEAD_LETTER_AUTHOR) ?? '')
  }

  return { group, entries: differencesOf(before, configs), payer: payerOf(session.peer) }
}

/** The nodes copy dead letters with their own keys, so the client must be allowed to make such copies itself. */
function checkDeadLetterTopic (runtime: Runtime, group: string, topic: string, session: Session): void {
  const sources = topicsOfShareGroup(runtime.catalog, group)
  runtime.access.demand(session, 'append', topicAsked(runtime, session, topic))
  if (!sources.every(source => mayUseTopic(runtime, session, 'read', source))) {
    throw new KafkaError(
      KAFKA.topicAuthorizationFailed,
      `To choose where the dead letters of ${group} go, ${session.principal} needs READ on all topics of that group`
    )
  }
  const reason = sources.includes(topic)
    ? 'the group reads it. Use another topic'
    : whyUnfitForDeadLetters(runtime, topic)
  if (reason != null) {
    throw new KafkaError(KAFKA.invalidConfig, `Topic ${topic} can't take dead letters, because ${reason}`)
  }
}

/** Returns why dead letters can't be written to a topic, and what to do; undefined if they can. */
export function whyUnfitForDeadLetters (
  { access, catalog, self, heads, shards }: Runtime,
  topic: string
): string | undefined {
  const whole = partitionOf(catalog, topic, 0)
  if (whole == null) {
    return `it doesn't exist. Create it with the config ${ACCEPTS_DEAD_LETTERS}=true`
  }
  const { stream, genesis, kafkaConfigs } = whole
  const configs = configsFrom(kafkaConfigs)
  const { content, placedKeys, compact, durability, erasable } = (shards.tail(stream) ?? genesis).descriptor.settings
  if (configs.get(ACCEPTS_DEAD_LETTERS)?.toLowerCase() !== 'true') {
    return `it lacks the config ${ACCEPTS_DEAD_LETTERS}=true. Set that config first`
  }
  if (content !== 'records' || placedKeys === true || compact != null || cleanupOf(configs).includes('compact')) {
    return 'it is compacted, a table or a stream of bytes. Use an ordinary topic'
  }
  if (genesis.descriptor.settings.requireSignatures === true) {
    return 'it requires signatures, which dead letters lack. Use an ordinary topic'
  }
  if (erasable !== true) {
    return "its records can't be erased. Use an erasable topic"
  }
  if (durability !== 'sync') {
    return `its durability is ${durability}, so it could lose them. Use a topic with the durability sync`
  }
  const origins = pipelineStreamName(topic, copierName('', stream))
  if (!isStreamName(origins)) {
    return 'its name is too long. Use a topic with a shorter name'
  }
  if (whole.isLockOrdered === true || heads.isLocked(stream)) {
    return 'it is locked. Use another topic'
  }
  if (!access.may(self, 'append', { stream }) || !access.may(self, 'erase', { stream })) {
    return `the nodes may not write and erase its records. Allow that with: ${shell`catenary grant ${NODES} admin ${topic}`}`
  }
  // Such a stream records where the copies come from, so that erasures find them.
  if (!access.may(self, 'create', { name: origins })) {
    const grant = shell`catenary grant ${NODES} create ${pipelineStreamName(topic, '*')}`
    return `the nodes may not create its internal streams. Allow that with: ${grant}`
  }

  return undefined
}
