import { expect } from 'chai'
import { signerOfSeed } from '../../../src/client/seed-signer.js'
import { checkPassword, Login, makePassword, PASSWORD_MS_MAX } from '../../../src/features/kafka/login.js'
import { verifySignature as verify } from '../../../src/transport/signatures.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import type { Session } from '../../../src/features/kafka/session.js'

const signer = signerOfSeed(new Uint8Array(32).fill(7))
const cluster = someId(1)
const HOUR_MS = 3_600_000
const log = Object.assign(() => {}, { error: () => {}, warn: () => {}, trace: () => {} })

describe('the password of a Kafka client', () => {
  it('is valid for one key, one cluster, and until it expires', async () => {
    const password = await makePassword(signer, cluster, 10 * HOUR_MS)
    const left = async (peer: string, nowMs: number, of = cluster, given = password): Promise<number | undefined> =>
      await checkPassword(peer, given, { cluster: of, verify, nowMs })
    expect(await left(signer.peerId, HOUR_MS)).to.equal(9 * HOUR_MS)
    expect(await left(signer.peerId, 10 * HOUR_MS)).to.equal(undefined)
    expect(await left(signer.peerId, HOUR_MS, someId(2))).to.equal(undefined)
    expect(await left(signerOfSeed(new Uint8Array(32)).peerId, HOUR_MS)).to.equal(undefined)
    expect(await left('nobody', HOUR_MS)).to.equal(undefined)
    expect(await left(signer.peerId, HOUR_MS, cluster, password.replace(/^\d+/, `${20 * HOUR_MS}`))).to.equal(undefined)
    expect(await left(signer.peerId, 0, cluster, await makePassword(signer, cluster, PASSWORD_MS_MAX + HOUR_MS))).to
      .equal(undefined)
  })

  it('is accepted after wrong ones from the same address, but only accepted where no third party can read it', async () => {
    const clock = new ManualClock()
    const { handlers } = new Login({ cluster, verify, clock, logger: () => log })
    let peer = 'nobody'
    const session: Session = {
      peer,
      clientId: '',
      version: 1,
      listener: 0,
      host: '192.0.2.1',
      isPrivate: true,
      connection: { openedMs: 0, closeAfterResponse: () => {}, afterResponse: () => {} },
      logIn: next => {
        peer = next
      },
      onInterruption: () => {},
      signal: new AbortController().signal
    }
    const logIn = async (password: string, options: Partial<Session> = {}): Promise<unknown> => {
      const answering = handlers.SaslAuthenticate(
        { authBytes: Buffer.from(`\0${signer.peerId}\0${password}`) },
        { ...session, ...options }
      )
      return (await clock.until(Promise.resolve(answering)))!.errorCode ?? 0
    }
    const right = await makePassword(signer, cluster, clock.nowMicros() / 1000 + HOUR_MS)
    expect(await logIn(right, { isPrivate: false })).to.equal(58)
    for (let times = 0; times < 20; times++) {
      expect(await logIn('wrong')).to.equal(58)
    }
    expect(peer).to.equal('nobody')
    expect(await logIn(right)).to.equal(0)
    expect(peer).to.equal(signer.peerId)

    expect(await handlers.SaslHandshake({ mechanism: 'PLAIN' }, session)).to.include({ errorCode: 0 })
    expect(await handlers.SaslHandshake({ mechanism: 'SCRAM-SHA-256' }, session)).to.deep.equal({
      errorCode: 33,
      mechanisms: ['PLAIN']
    })
    expect(await handlers.SaslHandshake({ mechanism: 'PLAIN' }, { ...session, isPrivate: false })).to.deep.equal({
      errorCode: 33,
      mechanisms: []
    })
  })
})
