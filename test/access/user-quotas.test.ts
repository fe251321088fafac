import { expect } from 'chai'
import { CLIENT_ID_BYTES_MAX, findClientRate, quotaKey } from '../../src/access/user-quotas.js'
import { ANONYMOUS, userId } from '../../src/access/users.js'
import { ALICE } from '../catalog/commands.js'
import type { ClientRate, RatedClient } from '../../src/access/user-quotas.js'
import type { UserQuota } from '../../src/chain/pb/catalog.pb.js'

const BILLING: RatedClient = { peer: userId('billing'), principal: 'User:billing', clientId: 'app' }
/** the quotas that cover this client, in Kafka's order. Each rate is the quota's rank */
const ORDERED: readonly UserQuota[] = [
  { user: 'billing', clientId: 'app' },
  { user: 'billing', clientId: '' },
  { user: 'billing' },
  { clientId: 'app' },
  { clientId: '' },
  {},
  { clientId: 'app', isShared: true },
  { clientId: '', isShared: true }
].map((quota, index) => ({ ...quota, producerByteRate: index + 1 }))

function rateOf (quotas: readonly UserQuota[], client = BILLING): ClientRate | undefined {
  return findClientRate(new Map(quotas.map(quota => [quotaKey(quota), quota])), client, 'producerByteRate')
}

describe("Kafka's quotas", () => {
  it("apply in Kafka's order, and are shared by the clients that Kafka counts together", () => {
    const rates = ORDERED.map((_, from) => rateOf(ORDERED.slice(from)))

    expect(rates.map(rate => `${rate?.bytesPerSecond} ${rate?.subject}`)).to.deep.equal([
      '1 client id "app" of User:billing',
      '2 client id "app" of User:billing',
      '3 User:billing',
      '4 client id "app" of User:billing',
      '5 client id "app" of User:billing',
      '6 User:billing',
      '7 client id "app"',
      '8 client id "app"'
    ])
  })

  it('skip a quota for another user, another client id or the other direction', () => {
    const others = [
      { user: 'shop', clientId: 'app', producerByteRate: 1 },
      { user: 'billing', clientId: 'other', producerByteRate: 2 },
      { user: 'billing', clientId: 'app', consumerByteRate: 3 }
    ]

    expect([rateOf(others), rateOf([...others, ...ORDERED.slice(-1)])?.bytesPerSecond]).to.deep.equal([undefined, 8])
  })

  it("treat clients that don't log in as the user ANONYMOUS, and limit a key only by its client id", () => {
    const anonymous = { ...BILLING, peer: ANONYMOUS, principal: ANONYMOUS }

    expect([
      rateOf(ORDERED, anonymous),
      rateOf([...ORDERED, { user: 'ANONYMOUS', producerByteRate: 9 }], anonymous),
      rateOf(ORDERED, { ...BILLING, peer: ALICE, principal: ALICE })
    ]).to.deep.equal([
      { bytesPerSecond: 4, subject: 'client id "app" of User:ANONYMOUS' },
      { bytesPerSecond: 9, subject: 'User:ANONYMOUS' },
      { bytesPerSecond: 7, subject: 'client id "app"' }
    ])
  })

  it('give the default to a client whose id is empty, or longer than that of any quota', () => {
    const longest = 'x'.repeat(CLIENT_ID_BYTES_MAX)
    const quotas = [{ clientId: longest, isShared: true, producerByteRate: 1 }, ...ORDERED.slice(-1)]

    expect(['', longest, `${longest}x`].map(clientId => rateOf(quotas, { ...BILLING, clientId })?.bytesPerSecond))
      .to.deep.equal([8, 1, 8])
  })
})
