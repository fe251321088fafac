import { generateKeyPairSync } from 'node:crypto'
import { expect } from 'chai'
import { REFETCH_MS, RENEW_MS } from '../../src/features/logins/issuer-keys.js'
import { bearerExchange } from '../../src/features/kafka/users/mechanism.js'
import { Tokens } from '../../src/features/logins/tokens.js'
import { eventually } from '../cluster/eventually.js'
import { Issuer } from '../features/kafka/credentials.js'
import { ManualClock } from '../manual-clock.js'
import type { Session } from '../../src/features/kafka/session.js'
import type { OauthOptions } from '../../src/node/start/options.js'

describe('the tokens of Kafka clients', () => {
  let issuer: Issuer
  let clock: ManualClock
  let options: OauthOptions
  let tokens: Tokens
  let warnings: number

  /** Returns a token that ends this many seconds from now, by the node's clock. */
  async function tokenFor (seconds = 7_200): Promise<string> {
    return await issuer.token({ exp: clock.nowMicros() / 1e6 + seconds })
  }
  /** Returns the lifetime of a login in seconds, or undefined if the token is refused. */
  async function logIn (token: string): Promise<number | undefined> {
    const step = await bearerExchange(tokens)(Buffer.from(`n,,\u0001auth=Bearer ${token}\u0001\u0001`), {} as Session)

    return 'identity' in step ? Math.round(step.identity.lifetimeMs / 1000) : undefined
  }

  beforeEach(async () => {
    issuer = new Issuer()
    clock = new ManualClock()
    warnings = 0
    options = await issuer.start()
    tokens = new Tokens(options, clock, { warn: () => warnings++ })
    tokens.keys.start()
    expect(await logIn(await tokenFor())).to.equal(7_200)
    await clock.advance(REFETCH_MS)
  })
  afterEach(() => {
    tokens.keys.stop()
    issuer.stop()
  })

  it('are accepted during an outage of their issuer, which is measured and logged once', async () => {
    issuer.isDown = true
    await clock.advance(RENEW_MS)
    await eventually('the download has failed', async () => warnings === 1)
    await clock.advance(3 * RENEW_MS)

    expect([await logIn(await tokenFor()), tokens.keys.failingMs, warnings]).to.deep.equal([7_200, 3 * RENEW_MS, 1])
    issuer.isDown = false
    await eventually('a download has succeeded', async () => {
      await clock.advance(RENEW_MS)
      return tokens.keys.failingMs === 0
    })
  })

  it('are accepted with a new key under the old id, and then no longer with the old key', async () => {
    const old = await tokenFor()
    issuer.keys = generateKeyPairSync('rsa', { modulusLength: 2048 })
    issuer.requests = 0

    expect([await logIn(await tokenFor()), await logIn(old), await logIn(old)]).to.deep.equal([
      7_200,
      undefined,
      undefined
    ])
    expect(issuer.requests).to.equal(1)
  })

  it('are accepted without the id of their key while the issuer has several keys', async () => {
    const newKeys = (modulusLength = 2048): typeof issuer.keys => generateKeyPairSync('rsa', { modulusLength })
    issuer.hasKeyIds = false
    const old = await tokenFor()
    issuer.others = [newKeys(1024).publicKey, issuer.keys.publicKey]
    issuer.keys = newKeys()
    const foreign = await issuer.token({ exp: clock.nowMicros() / 1e6 + 60 }, newKeys().privateKey)

    expect([await logIn(await tokenFor()), await logIn(old), await logIn(foreign)])
      .to.deep.equal([7_200, 7_200, undefined])
    expect(await tokens.check(await tokenFor(-31))).to.include('exp')
  })

  it('need the audience in aud, or in the claim that the operator names', async () => {
    const byClient = new Tokens({ ...options, audienceClaim: 'client_id' }, clock, { warn: () => {} })
    const verdictsOn = async (claims: object): Promise<boolean[]> => {
      const token = await issuer.token({ exp: clock.nowMicros() / 1e6 + 60, ...claims })
      return [await tokens.check(token), await byClient.check(token)].map(result => typeof result !== 'string')
    }

    expect(await verdictsOn({ aud: ['other', 'kafka'] })).to.deep.equal([true, false])
    expect(await verdictsOn({ aud: undefined, client_id: 'kafka' })).to.deep.equal([false, true])
    expect(await verdictsOn({ aud: 'kafka2', client_id: 'other' })).to.deep.equal([false, false])
  })

  it('are accepted for 30 s after their end', async () => {
    expect([await logIn(await tokenFor(-10)), await logIn(await tokenFor(-31))]).to.deep.equal([20, undefined])
  })
})
