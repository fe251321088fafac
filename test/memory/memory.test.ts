import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'

const MIB = 1024 * 1024

/** What a program of this folder still holds at its end: in a process of its own, where nothing else uses memory. */
async function heldBytes (program: string): Promise<number> {
  const path = fileURLToPath(new URL(`${program}.js`, import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', '--single-threaded-gc', path])

  return Number(stdout)
}

/** Each program would hold several times its limit if it leaked, and holds a fraction of it otherwise. */
describe('memory', () => {
  it('holds no batch that a follower has read before it joined the common read', async () => {
    expect(await heldBytes('followers')).to.be.below(8 * MIB)
  })

  it('holds nothing of the blocks that a group has done while the handler of another one takes long', async () => {
    expect(await heldBytes('group')).to.be.below(MIB)
  })
  it('holds no frame after its sender was notified that a shard is missing', async () => {
    expect(await heldBytes('missing-shard')).to.be.below(8 * MIB)
  })

  it('holds nothing of strangers that a full node has rejected', async () => {
    expect(await heldBytes('door')).to.be.below(MIB)
  })

  it('holds no connection that a client has closed', async () => {
    expect(await heldBytes('closed-connections')).to.be.below(3) // this program counts connections, not bytes
  })

  it('holds nothing of calls that have waited in vain for the catalog to name a stream', async () => {
    expect(await heldBytes('catalog-waits')).to.be.below(MIB)
  })

  it('holds nothing of writes that a command has waited for', async () => {
    expect(await heldBytes('output')).to.be.below(MIB)
  })

  it('holds a message that comes byte by byte in one piece', async () => {
    expect(await heldBytes('dribble')).to.be.below(4 * MIB)
  })

  it('holds 500 streams of 100 segments with 3 shards each in 8 of the 11 MiB that the cache of tails may take', async () => {
    expect(await heldBytes('tail-cache')).to.be.below(8 * MIB)
  })
})
