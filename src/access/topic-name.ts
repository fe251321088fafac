import { CATALOG_NAME } from '../chain/index.js'

const TOPIC_NAME = /^[\w.-]{1,249}$/

/** Returns true if Kafka accepts a name for a topic, and it isn't the catalog's. */
export function isTopicName (name: string): boolean {
  return TOPIC_NAME.test(name) && name !== '.' && name !== '..' && name !== CATALOG_NAME
}
