import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { connect } from '../../src/api/connect.js'
import { createNode, initCluster, readClusterFile } from '../../src/api/node/index.js'
import type { ClusterFile } from '../../src/api/node/index.js'

const NUMBERS = [Number.NaN, 1.5, -1, '1', null]
const FLAGS = ['true', 1, null]
const cluster = { cluster: '', genesisBytes: new Uint8Array(0), genesis: {}, nodes: [] } as unknown as ClusterFile
const peers = ['/ip4/127.0.0.1/tcp/1/p2p/12D3KooWC4gGWuCcbCKxkpiZHqcXxrNqsoJmxXeQfJsQgjqtoRWa']

const calls: ReadonlyArray<
  {
    readonly name: string,
    readonly call: (options: never) => Promise<unknown>,
    readonly given: object,
    readonly wrong: Record<string, readonly unknown[]>
  }
> = [
  {
    name: 'createNode',
    call: async options => createNode(options),
    given: { cluster, data: '/nowhere' },
    wrong: {
      cluster: [undefined, 'cluster.json', null, {}],
      data: [undefined, '', 7, null, 'a\0b'],
      listen: ['/ip4/127.0.0.1/tcp/1', ['127.0.0.1:1'], [''], [7], null],
      diskSpaceBytes: NUMBERS,
      newDirectory: FLAGS,
      lowerEpochs: FLAGS,
      scrubPeriodMs: NUMBERS,
      repairDelayMs: [...NUMBERS, 2 ** 31],
      repairBytesPerSecond: [...NUMBERS, 1000],
      lostAfterMs: [...NUMBERS, 0],
      dht: FLAGS,
      gossip: FLAGS
    }
  },
  {
    name: 'connect',
    call: async options => connect(options),
    given: { peers },
    wrong: {
      peers: [['nonsense'], [], '', 7, null],
      cluster: ['orders', '', 7, null],
      privateKey: ['key', null, {}],
      encryption: ['none', null, true],
      requestTimeoutMs: [...NUMBERS, 0, 2 ** 31, Number.POSITIVE_INFINITY],
      deadlineMs: [...NUMBERS, 0],
      backoff: [5, { firstMs: -1 }, null],
      clock: [5, {}, null]
    }
  }
]

describe('every call of a node', () => {
  let root: string

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-options-'))
  })
  after(async () => {
    await rm(root, { recursive: true, force: true })
  })

  async function refusal (call: Promise<unknown>, what: string): Promise<string> {
    const error = await call.then(() => {
      throw new Error(`expected a refusal of ${what}`)
    }, (err: Error) => err)
    expect(error, what).to.have.property('name', 'InvalidArgumentError')
    return error.message
  }

  async function refuses (
    name: string,
    call: (options: never) => Promise<unknown>,
    given: object,
    wrong: Record<string, readonly unknown[]>
  ): Promise<void> {
    for (const [option, values] of Object.entries(wrong)) {
      for (const value of values) {
        expect(await refusal(call({ ...given, [option]: value } as never), `${option}: ${String(value)}`)).to.match(
          new RegExp(`^${name}: ${option}\\b`)
        )
      }
      const misspelt = `${option}s`
      expect(await refusal(call({ ...given, [misspelt]: undefined } as never), misspelt)).to.equal(
        `${name}: there is no option ${misspelt}; did you mean ${option}?`
      )
    }
    // without options `connect` looks for a cluster
    for (const options of [...(name === 'connect' ? [] : [undefined]), null, 'options', []]) {
      expect(await refusal(call(options as never), String(options))).to.match(new RegExp(`^${name}: `))
    }
  }

  for (const { name, call, given, wrong } of calls) {
    it(`${name} rejects invalid options by name (${Object.keys(wrong).join(', ')})`, async () => {
      await refuses(name, call, given, wrong)
    })
  }

  it('initCluster rejects invalid options, and creates nothing', async () => {
    await refuses(
      'initCluster',
      async options => initCluster(root, options),
      { nodes: 1 },
      {
        nodes: [undefined, 0, 257, ...NUMBERS],
        listen: [['/ip4/127.0.0.1/tcp/1'], null],
        zone: ['zone', null],
        operators: ['*', ['somebody'], ['*'], null],
        open: ['yes', 1, null],
        createdAt: NUMBERS
      }
    )
    expect(await readdir(root)).to.deep.equal([])
  })

  it('requires a path where one is expected', async () => {
    for (const wrong of [undefined, null, 7, '']) {
      expect(await refusal(initCluster(wrong as never, { nodes: 1 }), 'dir')).to.contain('initCluster: dir is')
      expect(await refusal(readClusterFile(wrong as never), 'file')).to.contain('readClusterFile: file is')
    }
  })
})
