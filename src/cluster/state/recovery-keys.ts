/** The keys that may sign recoveries. Each new segment's descriptor gets the current list. */
import { InvalidArgumentError, InvalidDescriptorError, NotAllowedError } from '../../base/errors.js'
import { areSameKeys, whyNotRecoveryKeys } from '../../chain/index.js'
import { RecoveryKeysPart as PbRecoveryKeysPart } from '../../chain/pb/catalog.pb.js'
import { ALL, isOperator } from '../../access/rules.js'
import { access, checkUntil } from './access.js'
import type { CatalogModule } from './catalog-module.js'

export interface RecoveryKeys {
  current: readonly string[]
}

export const recoveryKeys: CatalogModule<RecoveryKeys> = {
  name: 'recoveryKeys',

  start: ({ descriptor }, cluster) => {
    if (descriptor.recoveryKeys == null) {
      throw new InvalidDescriptorError(`the genesis of cluster ${cluster} has no recovery keys`)
    }

    return { current: descriptor.recoveryKeys }
  },

  commands: {
    recoveryKeysSet: (part, { keys }, context) => {
      const { author, cluster, timestamp } = context
      if (!isOperator(context.part(access), author, timestamp)) {
        return new NotAllowedError(author, 'set the recovery keys of', `cluster ${cluster}`, 'operate')
      }
      const reason = whyNotRecoveryKeys(keys)
      if (reason != null) {
        return new InvalidArgumentError(`The recovery keys can't be set: ${reason}`)
      }

      // a recovery key never expires, so a temporary operator can't name one
      return checkUntil(context.part(access), undefined, 'operate', { pattern: ALL }, context) ?? (() => {
        setRecoveryKeys(part, keys)
      })
    }
  },

  encode: ({ current }) => PbRecoveryKeysPart.encode({ keys: { peers: [...current] } }),

  decode: bytes => ({ current: PbRecoveryKeysPart.decode(bytes).keys.peers })
}

/** Replaces the current list. The order of the keys has no meaning, and changing it alone has no effect. */
export function setRecoveryKeys (part: RecoveryKeys, keys: readonly string[]): void {
  if (!areSameKeys(part.current.toSorted(), keys.toSorted())) {
    part.current = keys
  }
}
