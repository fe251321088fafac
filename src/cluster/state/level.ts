/**
 * The cluster's level, which decides which features its nodes may use. Only an operator raises it, and only once all
 * members support the new level. A restore, which replaces all members, may raise it too. It never decreases.
 */
import { InvalidArgumentError, InvalidDescriptorError } from '../../base/errors.js'
import { checkSupported, LEVEL_MAX, whyNotRaised } from '../../base/level.js'
import { LevelRaised as PbLevelRaised } from '../../chain/pb/catalog.pb.js'
import { members } from './members.js'
import { checkOperator } from './members-state.js'
import type { CatalogModule } from './catalog-module.js'

export const clusterLevel: CatalogModule<{ level: number }> = {
  name: 'level',

  start: ({ founding }, cluster) => {
    if (founding?.level == null) {
      throw new InvalidDescriptorError(`the genesis of cluster ${cluster} has no level`)
    }

    return { level: checkKnown(founding.level) }
  },

  commands: {
    levelRaised: (part, { level }, context) => {
      const wrong = level < part.level
        ? new InvalidArgumentError(`The cluster has level ${part.level}, which can't be lowered to ${level}`)
        : whyNotRaised(level, context.part(members).members.values())

      return checkOperator(context) ?? wrong ?? (() => {
        part.level = level
      })
    }
  },

  encode: PbLevelRaised.encode,

  decode: bytes => ({ level: checkKnown(PbLevelRaised.decode(bytes).level) })
}

/**
 * Checks that this build can apply the commands of a level, and returns the level. Levels below `LEVEL_MIN` are
 * accepted, because a node replays the catalog from its genesis, when the level was lower.
 *
 * @throws {UpgradeNeededError}
 */
export function checkKnown (level: number): number {
  if (level > LEVEL_MAX) {
    checkSupported(level)
  }

  return level
}
