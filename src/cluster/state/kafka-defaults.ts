/** The cluster's defaults for the topics of Kafka clients, so that all nodes apply the same ones. */
import { isOperator } from '../../access/rules.js'
import { InvalidArgumentError, NotAllowedError } from '../../base/errors.js'
import { PARTITIONS_MAX } from '../../chain/index.js'
import { KafkaDefaultsSet } from '../../chain/pb/catalog.pb.js'
import { access } from './access.js'
import type { CatalogModule } from './catalog-module.js'

const INITIAL = { partitions: 1, autoCreateTopics: true }

export const kafkaDefaults: CatalogModule<typeof INITIAL> = {
  name: 'kafka-defaults',

  start: () => ({ ...INITIAL }),

  commands: {
    kafkaDefaultsSet: (state, change, { author, cluster, part, timestamp }) => {
      const { partitions = state.partitions, autoCreateTopics = state.autoCreateTopics } = change
      if (!isOperator(part(access), author, timestamp)) {
        return new NotAllowedError(author, 'change the Kafka defaults of', `cluster ${cluster}`, 'operate')
      }
      if (partitions < 1 || partitions > PARTITIONS_MAX) {
        return new InvalidArgumentError(`A topic has 1 to ${PARTITIONS_MAX} partitions, not ${partitions}`)
      }

      return () => {
        Object.assign(state, { partitions, autoCreateTopics })
      }
    }
  },

  encode: state => KafkaDefaultsSet.encode(state),

  decode: bytes => ({ ...INITIAL, ...KafkaDefaultsSet.decode(bytes) })
}
