import { SETTLED_KEPT } from '../../src/cluster/state/erasures.js'
import { ManyErasures } from '../cluster/many-erasures.js'

describe('erasures whose requests the catalog has merged', () => {
  it('are still listed, proven and forwarded, and no restart, repair or restore brings their data back', async () => {
    await ManyErasures.run(2 * SETTLED_KEPT + 100)
  })
})
