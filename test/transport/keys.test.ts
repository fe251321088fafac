import { chmod, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { generateKeyPair, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { loadKey, loadOrMakeKey, makeKey, peerIdOf, signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { needs } from '../needs.js'

async function failure (work: Promise<unknown>): Promise<Error> {
  return await work.then(() => {
    throw new Error('it went well')
  }, (err: unknown) => err as Error)
}

describe("a node's key", () => {
  let folder: string
  let file: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-key-'))
    file = join(folder, 'data', 'key')
  })

  afterEach(async () => {
    await rm(folder, { recursive: true, force: true })
  })

  it('is created once, readable only by its owner, and read again', async function () {
    needs(this, 'file modes')
    const made = await loadOrMakeKey(file)
    const read = await loadOrMakeKey(file)

    expect(peerIdOf(read)).to.equal(peerIdOf(made))
    expect((await stat(file)).mode & 0o777).to.equal(0o600)
    expect((await stat(join(folder, 'data'))).mode & 0o777).to.equal(0o700)
  })

  it('is never overwritten', async () => {
    await makeKey(file)
    const before = await readFile(file)

    expect(await failure(makeKey(file))).to.have.property('name', 'WrongDirectoryError')
    expect(await readFile(file)).to.deep.equal(before)
  })

  it('is made private again if other users could read it', async function () {
    needs(this, 'file modes')
    await makeKey(file)
    await chmod(file, 0o644)
    await loadKey(file)

    expect((await stat(file)).mode & 0o777).to.equal(0o600)
  })

  it("is rejected if it isn't an Ed25519 key", async () => {
    await makeKey(file)
    await writeFile(file, 'not a key')
    expect(await failure(loadKey(file))).to.have.property('name', 'WrongDirectoryError')

    await writeFile(file, privateKeyToProtobuf(await generateKeyPair('secp256k1')))
    expect(await failure(loadKey(file))).to.have.property('name', 'WrongDirectoryError')
    expect(await failure(loadKey(join(folder, 'none')))).to.have.property('name', 'StorageError')
  })

  it("isn't created or changed if the path is something else: a file keeps its mode, and a folder stays", async function () {
    needs(this, 'file modes')
    const other = join(folder, 'other')
    await writeFile(other, 'of somebody else')
    await chmod(other, 0o644)
    await chmod(folder, 0o755)

    for (const [path, mode] of [[other, 0o644], [folder, 0o755]] as const) {
      expect(await failure(loadKey(path))).to.have.property('name', 'WrongDirectoryError')
      expect((await stat(path)).mode & 0o777).to.equal(mode)
    }
  })

  it("creates signatures that its peer id verifies, like libp2p's", async () => {
    const key = await makeKey(file)
    const signer = signerOf(key)
    const bytes = Buffer.from('what is signed')
    const signature = await signer.sign(bytes)

    expect(signer.peerId).to.equal(peerIdOf(key))
    expect(signature.length).to.equal(64)
    expect(await key.publicKey.verify(bytes, signature)).to.equal(true)
    expect(verifySignature(signer.peerId, bytes, signature)).to.equal(true)
    expect(verifySignature(signer.peerId, bytes, await key.sign(bytes))).to.equal(true)
  })

  it('does not verify other bytes, another signer, or an invalid id', async () => {
    const signer = signerOf(await makeKey(file))
    const other = signerOf(await generateKeyPair('Ed25519'))
    const bytes = Buffer.from('what is signed')
    const signature = await signer.sign(bytes)

    expect(verifySignature(signer.peerId, Buffer.from('what is sign3d'), signature)).to.equal(false)
    expect(verifySignature(other.peerId, bytes, signature)).to.equal(false)
    expect(verifySignature('12D3KooW', bytes, signature)).to.equal(false)
    expect(verifySignature('', bytes, signature)).to.equal(false)
    expect(verifySignature(signer.peerId, bytes, new Uint8Array(3))).to.equal(false)
  })
})
