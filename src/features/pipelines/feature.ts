import { served } from '../../node/served.js'
import { CopyFinder } from './node/copy-finder.js'
import { COPIES } from './protocol/calls.js'
import type { Feature } from '../../node/feature.js'

/** Pipelines run in clients. A node's only task is to list the pipelines that have copied a stream, for an erasure. */
export const pipelines: Feature = {
  name: 'pipelines',
  create (core) {
    const finder = new CopyFinder(core)
    const copies = served(COPIES, {
      async findCopies ({ stream }) {
        await core.catalogStream.catchUp()
        return await finder.copiesOf(stream)
      }
    })

    // The feature holds no data itself. A pipeline's copies are ordinary blocks of its target, and are erased there.
    return { services: [], protocols: [copies], copies: 'none' }
  }
}
