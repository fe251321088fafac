import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { userId } from '../../../src/access/users.js'
import { systemClock } from '../../../src/base/clock.js'
import { BusyError, InvalidArgumentError, ProtocolError } from '../../../src/base/errors.js'
import { Events } from '../../../src/base/events.js'
import { NO_METER } from '../../../src/base/meter.js'
import { signerOfSeed } from '../../../src/client/seed-signer.js'
import { passwordKey } from '../../../src/cluster/state/users.js'
import { readCertificate } from '../../../src/features/logins/server/certificate-files.js'
import { Logins } from '../../../src/features/kafka/users/logins.js'
import { GUESSES_BURST, GUESSES_PER_SECOND, WRONG_PASSWORD_MS } from '../../../src/features/logins/guess-limit.js'
import { makePassword } from '../../../src/features/logins/signed-password.js'
import { keysUrlOf } from '../../../src/features/logins/tokens.js'
import { PasswordVault, readSecret } from '../../../src/features/logins/password-vault.js'
import { verifySignature as verify } from '../../../src/transport/signatures.js'
import { Authenticator } from '../../../src/features/logins/authenticator.js'
import { memoryLog } from '../../actors/fixtures.js'
import { failureOf } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import { askHandler } from './ask.js'
import { salted, scramFinal } from './credentials.js'
import type { UserPassword } from '../../../src/chain/pb/catalog.pb.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Session } from '../../../src/features/kafka/session.js'

const OAUTH = { issuer: 'issuer', audience: 'kafka', jwks: 'http://127.0.0.1:1/keys' }

describe('the logins of Kafka clients', () => {
  let folder: string
  let clock: ManualClock
  let vault: PasswordVault
  let passwords: Map<string, UserPassword>
  let isCatalogUp: boolean
  let logins: Logins

  async function vaultOf (secret: string): Promise<PasswordVault> {
    const passwordSecret = join(folder, 'secret')
    await writeFile(passwordSecret, secret)

    return new PasswordVault(await readSecret(passwordSecret), systemClock)
  }
  function store (user: string, password: string, by = vault): UserPassword {
    const stored = by.encrypt({ ...salted(user, password), user })
    passwords.set(passwordKey(stored), stored)

    return stored
  }
  /** Opens a connection, and sends its handshake. */
  async function open (mechanism: string, given: Partial<Session> = {}) {
    const ending = new AbortController()
    const peers: string[] = []
    const logIn = (peer: string): void => {
      peers.push(peer)
    }
    const connection = {
      openedMs: 0,
      logIn,
      closeAfterResponse: () => {},
      afterResponse: () => {},
      close: async () => {}
    }
    const session = {
      version: 1,
      host: '192.0.2.1',
      isPrivate: true,
      connection,
      logIn,
      signal: ending.signal,
      leaving: ending.signal,
      ...given
    } as Session
    logins.opened(connection, new Socket())
    const handshake = await askHandler(logins.handlers, 'SaslHandshake', { mechanism }, session)
    const send = async (text: string) =>
      await askHandler(logins.handlers, 'SaslAuthenticate', { authBytes: Buffer.from(text) }, session)

    return { handshake, send, peers, ending, session }
  }
  /** Sends the first message of SCRAM, and returns a function that sends the last. */
  async function begin (user: string, password: string, given?: Partial<Session>) {
    const client = await open('SCRAM-SHA-256', given)
    const first = `n,,n=${user},r=abc`
    const challenge = Buffer.from((await client.send(first)).authBytes!).toString()

    return {
      ...client,
      finish: async () => (await client.send(scramFinal({ first, challenge, password }).message)).errorCode ?? 0
    }
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-logins-'))
    ;[clock, vault, passwords, isCatalogUp] = [new ManualClock(), await vaultOf('a'.repeat(32)), new Map(), true]
    const recheck = async (): Promise<void> => {
      if (!isCatalogUp) {
        throw new Error('no majority')
      }
    }
    const runtime = {
      cluster: someId(1),
      verify,
      clock,
      vault,
      events: new Events(),
      logger: memoryLog,
      meter: NO_METER,
      catalog: { users: { passwords } },
      catalogStream: { recheck, catchUp: recheck }
    }
    const authenticator = new Authenticator(runtime as unknown as GatewayRuntime, { oauth: OAUTH })
    logins = new Logins({ ...runtime, authenticator })
    store('billing', 'right')
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('offer no mechanism where a third party could read the password, and allow nothing after a failure', async () => {
    const { handshake, send, session } = await open('PLAIN', { isPrivate: false })

    expect(handshake).to.deep.equal({ errorCode: 33, mechanisms: [] })
    expect(await failureOf(send('\0billing\0right'))).to.be.instanceOf(ProtocolError)
    expect(await failureOf(askHandler(logins.handlers, 'SaslHandshake', { mechanism: 'PLAIN' }, session))).to.be
      .instanceOf(ProtocolError)
  })

  it('accept the password of a key immediately after wrong ones from the same address', async () => {
    const signer = signerOfSeed(new Uint8Array(32).fill(7))
    const untilMs = clock.nowMicros() / 1000 + 3_600_000
    const [wrong, right] = [await open('PLAIN'), await open('PLAIN')]
    const refused = wrong.send(`\0${signer.peerId}\0${await makePassword(signer, someId(2), untilMs)}`)
    await right.send(`\0${signer.peerId}\0${await makePassword(signer, someId(1), untilMs)}`)

    expect([(await clock.until(refused)).errorCode, wrong.peers, right.peers]).to.deep.equal([58, [], [signer.peerId]])
  })

  it('answer one wrong password per second for a name and an address, and the right one immediately', async () => {
    const answered: number[] = []
    for (const password of ['1', '2', '3', 'right']) {
      void (await begin('billing', password)).finish().then(code => answered.push(code))
    }
    await clock.advance(0)
    expect(answered).to.deep.equal([0])
    await clock.advance(3 * WRONG_PASSWORD_MS - 1)
    expect(answered).to.deep.equal([0, 58, 58])
    await clock.advance(1)

    expect(answered).to.deep.equal([0, 58, 58, 58])
  })

  it('limit the checks for a name and an address after many wrong passwords, whose clients have hung up', async () => {
    const guess = async (): Promise<AbortController> => {
      const { send, ending } = await open('SCRAM-SHA-256')
      const [, nonce] = /^r=([^,]+)/.exec(Buffer.from((await send('n,,n=billing,r=abc')).authBytes!).toString())!
      send(`c=biws,r=${nonce},p=AA`).catch(() => {})
      await clock.advance(0)
      return ending
    }
    for (let count = 0; count < GUESSES_BURST; count++) {
      ;(await guess()).abort()
    }
    const impatient = await guess()
    await guess()
    const right = await begin('billing', 'right')
    void right.finish()
    impatient.abort()

    expect(await (await begin('billing', 'right', { host: '192.0.2.2' })).finish()).to.equal(0)
    await clock.advance(2 * 1000 / GUESSES_PER_SECOND - 1)
    expect(right.peers).to.deep.equal([])
    await clock.advance(1)
    expect(right.peers).to.deep.equal([userId('billing')])
  })

  it('count a wrong password whose connection ends between its two hashes', async () => {
    for (let count = 1; count < GUESSES_BURST; count++) {
      const { send, ending } = await open('PLAIN')
      send('\0billing\0wrong').catch(() => {})
      await setImmediate()
      ending.abort()
      await (await begin('billing', 'right')).finish() // This login waits until the guess is checked.
      await clock.advance(0)
    }
    void (await begin('billing', 'wrong')).finish()
    const right = await begin('billing', 'right')
    void right.finish()
    await clock.advance(0)

    expect(right.peers).to.deep.equal([])
  })

  it('refuse a password that is replaced between the two messages of SCRAM', async () => {
    const { finish } = await begin('billing', 'right')
    store('billing', 'new')

    expect(await finish()).to.equal(58)
  })

  it('accept a known password without the catalog, but make other clients retry', async () => {
    isCatalogUp = false

    expect(await (await begin('billing', 'right')).finish()).to.equal(0)
    expect(await clock.until(failureOf((await begin('new', 'right')).finish()))).to.be.instanceOf(BusyError)
  })

  it("make a client retry if the issuer's keys are unavailable, or this node has another secret", async () => {
    const token = `${Buffer.from('{"alg":"RS256"}').toString('base64url')}.e30.AA`
    store('other', 'right', await vaultOf('b'.repeat(32)))

    expect(await failureOf((await open('OAUTHBEARER')).send(`n,,\u0001auth=Bearer ${token}\u0001\u0001`))).to.be
      .instanceOf(BusyError)
    expect(await failureOf(begin('other', 'right'))).to.be.instanceOf(BusyError)
  })

  it("can't use a stored password for another user, or with fewer iterations", () => {
    const stored = store('billing', 'right')

    expect(Buffer.from(vault.decrypt(stored)!.salt).toString()).to.equal('salt')
    expect([vault.decrypt({ ...stored, user: 'admin' }), vault.decrypt({ ...stored, iterations: 1 })]).to.deep.equal([
      undefined,
      undefined
    ])
  })

  it('refuse a short secret, an empty file of CAs, and keys over plain HTTP', async () => {
    expect(await failureOf(vaultOf(' \n'))).to.be.instanceOf(InvalidArgumentError)
    expect((await failureOf(readCertificate({ cert: 'a', key: 'b' }, join(folder, 'secret')))).message).to.contain(
      'as the CA of clients'
    )
    expect(() => keysUrlOf({ ...OAUTH, jwks: 'http://issuer.example/keys' })).to.throw(InvalidArgumentError)
  })
})
