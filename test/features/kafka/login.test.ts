import { expect } from 'chai'
import { signerOfSeed } from '../../../src/client/seed-signer.js'
import { checkPassword, makePassword, PASSWORD_MS_MAX } from '../../../src/features/logins/signed-password.js'
import { verifySignature as verify } from '../../../src/transport/signatures.js'
import { someId } from '../../protocols/world.js'

const signer = signerOfSeed(new Uint8Array(32).fill(7))
const cluster = someId(1)
const HOUR_MS = 3_600_000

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
})
