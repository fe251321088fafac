import { expect } from 'chai'
import { describeStatus } from '../../src/cli/commands/status.js'
import { signer } from '../chain/examples.js'
import { someId } from '../protocols/world.js'
import { findProblems } from '../../src/cli/output/verdict.js'
import type { NodeReport } from '../../src/api/surface.js'

const NOW = 1_700_000_000_000

type Status = NonNullable<NodeReport['status']>

const peers = [0, 1, 2].map(index => signer(index).peerId)
const addresses = [`/dns/a-host-with-a-long-name.of-a-site.somewhere.example/tcp/4001/p2p/${peers[0]}`]

function report (index: number, connected: readonly number[], shards: Status['shards'] = []): NodeReport {
  const peerId = peers[index]!
  const nodes = peers.map((peerId, other) => ({ peerId, addresses, connected: connected.includes(other) }))
  return {
    peerId,
    addresses,
    status: {
      peerId,
      addresses,
      nodes,
      cluster: someId(1),
      startedAtMs: NOW - 3 * 86_400_000,
      version: '1.2.3',
      levelMax: 1,
      level: 1,
      freeBytes: 2 ** 44,
      sealed: 100_000,
      shards,
      forks: []
    }
  }
}

describe('the status of a cluster', () => {
  it('has one row for a node with cells, and suggests more cells for a busy one with idle cores', () => {
    const nodes = peers.map((peerId, cell) => ({
      peerId,
      addresses,
      connected: true,
      ...cell === 1 && { host: peers[0], cell }
    }))
    const reports = [10, 90, 80].map((busyPercent, index) => ({
      peerId: peers[index]!,
      addresses: ['/ip4/10.0.0.1/tcp/1'],
      status: { ...report(index, []).status!, nodes, sealed: 7, load: { busyPercent, idleCores: 3 } }
    }))
    const output = { isTerminal: true, nameOf: (peerId: string) => ['a', 'a.1', 'b'][peers.indexOf(peerId)] }
    const rowsOf = (text: string): string[][] =>
      text.split('\n\n')[0]!.split('\n').slice(1).map(row => row.trim().split(/ {2,}/).toSpliced(1, 5))
    const text = describeStatus(reports, NOW, output)

    expect(rowsOf(text)).to.deep.equal([['a', '14', '2', '90 %'], ['b', '7', '1', '80 %']])
    expect(text.match(/^\S+(?= has a main thread)/gm)).to.deep.equal(['b'])
    expect(rowsOf(describeStatus(reports, NOW, output, { listsCells: true })))
      .to.deep.equal([['a', '7', '10 %'], ['a.1', '7', '90 %'], ['b', '7', '80 %']])
  })

  it('fits 100 columns with names of any length, and lists problems outside the table', () => {
    const shard: Status['shards'][number] = {
      stream: someId(2),
      name: 'n'.repeat(255),
      segment: someId(3),
      number: 1_000_000,
      state: 'quarantined',
      role: 'follower',
      epoch: 100_000,
      end: 10 ** 9,
      durableEnd: 10 ** 9,
      commitEnd: 10 ** 9,
      endKnown: false,
      bytes: 1,
      lastTimestamp: 1,
      reason: 'a sector that can not be read '.repeat(10)
    }
    const text = describeStatus([report(0, [0, 1, 2], [shard]), report(1, [0, 1])], NOW, {
      isTerminal: true,
      nameOf: () => undefined
    })

    expect(text.split('\n').filter(line => line.length > 100 && /\s/.test(line.trim()))).to.deep.equal([])
    expect(text).to.match(/…\S{8} +\S+… +3 d +2 of 2 /).and.contain('quarantined *').and.contain(
      'a sector that can not'
    )
  })

  it('cuts nothing that is printed to a pipe', () => {
    const name = 'n'.repeat(255)
    const shard: Status['shards'][number] = {
      stream: someId(2),
      name,
      segment: someId(3),
      number: 0,
      state: 'opened',
      role: 'master',
      epoch: 1,
      end: 1,
      durableEnd: 1,
      commitEnd: 1,
      endKnown: true,
      bytes: 1,
      lastTimestamp: 1
    }
    const text = describeStatus(
      [report(0, [0, 1, 2], [shard])],
      NOW,
      { isTerminal: false, nameOf: () => undefined },
      { listsAllShards: true }
    )

    expect(text).to.contain(name).and.contain(peers[0]).and.contain(
      'a-host-with-a-long-name.of-a-site.somewhere.example:4001'
    ).and.not.contain('…')
  })

  it('names the nodes without a listener for Kafka clients, if others have one', () => {
    const plain = report(0, [0, 1])
    const serving = { peerId: peers[1]!, addresses, status: { ...report(1, [0, 1]).status!, servesKafka: true } }
    const named = (reports: readonly NodeReport[]): readonly string[] =>
      describeStatus(reports, NOW, { isTerminal: false, nameOf: () => undefined }).match(
        /\S+(?= runs without --kafka)/g
      ) ?? []

    expect(named([plain, serving])).to.deep.equal([peers[0]])
    expect(named([plain])).to.deep.equal([])
  })

  it('needs attention for each kind of problem alone', () => {
    const shard = { stream: someId(2), state: 'opened', role: 'master' } as Status['shards'][number]
    const first = report(0, [0, 1])
    const problemsWith = (change: Partial<Status>, counts: Error | [] = []): string[] =>
      findProblems(
        [[{ peerId: first.peerId, addresses, status: { ...first.status!, ...change } }], [report(1, [0])]],
        counts
      )

    expect([
      problemsWith({ shards: [shard] }),
      problemsWith({ shards: [{ ...shard, role: 'follower' }] }),
      problemsWith({ shards: [{ ...shard, state: 'quarantined' }] }),
      problemsWith({ nodes: report(0, []).status!.nodes }),
      problemsWith({ freeBytes: 0 }),
      problemsWith({ overloadedMs: 9_000 }),
      problemsWith({ servesKafka: true }),
      problemsWith({}, new Error('too late'))
    ]).to.deep.equal([
      [],
      ['1 stream has no master'],
      ['1 copy has reported a problem'],
      ['1 node has no connection to a running node'],
      ['1 node has almost no free disk space'],
      ['1 node has too much load'],
      ['1 node has no listener for Kafka clients'],
      ['the copies could not be counted']
    ])
  })

  it('names the nodes that are overloaded', () => {
    const slow = { peerId: peers[1]!, addresses, status: { ...report(1, [0, 1]).status!, overloadedMs: 9_000 } }
    const text = describeStatus([report(0, [0, 1]), slow], NOW, { isTerminal: false, nameOf: () => undefined })

    expect(text.match(/\S+(?= has been overloaded)/g)).to.deep.equal([peers[1]])
  })

  it('shows whether other nodes can reach a node that does not answer the client', () => {
    const away = { peerId: peers[2]!, addresses, error: new Error('connection refused') }

    expect(
      describeStatus([report(0, [0, 1, 2]), report(1, [0, 1, 2]), away], NOW, {
        isTerminal: true,
        nameOf: () => undefined
      })
    ).to.match(
      / 2 of 2 other nodes /
    )
      .and.contain(`…${peers[2]!.slice(-8)}: connection refused`)
    expect(
      describeStatus([report(0, [0, 1]), report(1, [0, 1]), away], NOW, { isTerminal: true, nameOf: () => undefined })
    ).to.contain(
      'no other node '
    )
  })
})
