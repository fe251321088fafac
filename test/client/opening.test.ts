import { expect } from 'chai'
import { OPENING_MAX } from '../../src/client/stream-handles.js'
import { ManualClock } from '../manual-clock.js'
import { setup } from './support.js'

describe('opening many streams concurrently', () => {
  it('sends only some lookups at a time, so that the others cannot time out while they wait', async () => {
    const { client, connector } = await setup({ clock: new ManualClock() })
    const lookup = connector.lookup.bind(connector)
    let [running, most] = [0, 0]
    connector.lookup = async (...given) => {
      most = Math.max(most, ++running)
      return await lookup(...given).finally(() => running--)
    }

    await Promise.all(Array.from({ length: 3 * OPENING_MAX }, async () => await client.openStream('orders')))
    await client.close()

    expect(most).to.equal(OPENING_MAX)
  })
})
