import { expect } from 'chai'
import { fillFrame, FrameBuilder } from '../../src/chain/index.js'
import { chooseBranch } from '../../src/client/admin/choose-branch.js'
import { LogTable } from '../../src/chain/log/log-table.js'
import type { Frame } from '../../src/chain/index.js'
import type { ShardClaims } from '../../src/client/admin/choose-branch.js'

/** by the letters of the history that they end */
const frames = new Map<string, Frame>()

/** Returns a shard with one block for each letter, of which it has signed the first ones. */
function shardOf (history: string, signedEnd: number, commitEnd = signedEnd): ShardClaims {
  const log = new LogTable(0, new Uint8Array(32), 0)
  for (let height = 0; height < history.length; height++) {
    const prefix = history.slice(0, height + 1)
    if (!frames.has(prefix)) {
      const builder = new FrameBuilder()
      builder.add(Buffer.from(prefix))
      frames.set(prefix, builder.finish())
      fillFrame(frames.get(prefix)!, { height, timestamp: 1, prevHash: log.hashTo(height) })
    }
    log.push(frames.get(prefix)!)
  }
  const [signed, committed] = [signedEnd, commitEnd].map(end => ({ end, hash: log.copyHash(end) }))

  return { name: history, end: log.end, signed, committed, read: async () => log }
}

async function choice (count: number, shards: ShardClaims[], keep?: string): Promise<unknown> {
  const { shard, dissenters, undecided } = await chooseBranch(shards, count, keep)

  return { kept: undecided == null ? shard.name : undefined, dissenters }
}

describe('the branch that a recovery keeps', () => {
  it('is the log that an election prefers, if no other shard has committed anything else', async () => {
    expect(await choice(3, [shardOf('ab', 1), shardOf('axy', 1)])).to.deep.equal({ kept: 'ab', dissenters: [] })
  })

  it('has the blocks that a majority less one has signed, even if another log is of a later epoch', async () => {
    expect(await choice(4, [shardOf('axyz', 4), shardOf('ab', 2), shardOf('abc', 2)]))
      .to.deep.equal({ kept: 'ab', dissenters: ['ab', 'abc'] })
  })

  it('has committed blocks that a master has hidden from another shard', async () => {
    expect(await choice(3, [shardOf('a', 0), shardOf('abc', 0, 3)])).to.deep.equal({ kept: 'abc', dissenters: ['abc'] })
  })

  it('is left to the operator if two of them may have receipts', async () => {
    const shards = [shardOf('ab', 2), shardOf('ax', 2)]

    expect(await choice(3, shards)).to.deep.equal({ kept: undefined, dissenters: ['ax'] })
    expect(await choice(3, shards, 'ax')).to.deep.equal({ kept: 'ax', dissenters: ['ax'] })
  })
})
