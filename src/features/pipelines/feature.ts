import { wholeNameOf } from '../../chain/index.js'
import { served } from '../../node/served.js'
import { weakensDurability } from '../../node/stream-rules.js'
import { checkHasNoPipelines } from './node/check-source.js'
import { CopyFinder } from './node/copy-finder.js'
import { COPIES } from './protocol/calls.js'
import type { Feature } from '../../node/feature.js'

/** Pipelines run in clients. A node only finds a stream's pipelines, for an erasure or a change of settings. */
export const pipelines: Feature = {
  name: 'pipelines',
  create (core) {
    const finder = new CopyFinder(core)

    return {
      services: [],
      protocols: [served(COPIES, { findCopies: async ({ stream }) => await finder.copiesOf(stream) })],
      rules: {
        async change ({ stream, descriptor: { settings } }, asked, apply) {
          if (weakensDurability(settings, asked)) {
            checkHasNoPipelines(wholeNameOf(settings), await finder.copiesOf(stream))
          }
          return await apply()
        }
      },
      // The feature holds no data itself. A pipeline's copies are ordinary blocks of its target, and are erased there.
      copies: 'none'
    }
  }
}
