import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { ClosedError } from '../../src/base/errors.js'
import { busiest, streamsOf } from '../../src/cli/commands/top.js'
import { needs } from '../needs.js'
import { FakeShell } from './support.js'
import type { NodeReport } from '../../src/api/surface.js'

type Shard = NonNullable<NodeReport['status']>['shards'][number]

function reportOf (peerId: string, shards: ReadonlyArray<Partial<Shard>>): NodeReport {
  return {
    peerId,
    addresses: [],
    status: { shards: shards.map(shard => ({ state: 'opened', name: shard.stream, number: 0, ...shard })) }
  } as unknown as NodeReport
}

describe('watching on the command line', () => {
  let shell: FakeShell

  beforeEach(() => {
    shell = new FakeShell()
  })

  it('shows the status until it is interrupted, also while no node answers', async () => {
    const watching = shell.run('status --watch --every 100ms --json')
    const polls = (): number => shell.cluster.nodes[0]!.asked
    while (polls() < 2) {
      await new Promise(resolve => setImmediate(resolve))
    }
    shell.cluster.nodes.forEach(node => {
      node.isDown = true
    })
    while (polls() < 4) {
      await new Promise(resolve => setImmediate(resolve))
    }
    shell.interrupt.abort()

    const { code, stdout } = await watching
    expect(code).to.equal(0)
    const looks = stdout.trim().split('\n').map(line =>
      (JSON.parse(line) as { nodes: Array<{ error?: string }> }).nodes[0]!.error == null
    )
    expect(looks[0]).to.equal(true)
    expect(looks.at(-1)).to.equal(false)
  })

  it('fails if a single check is interrupted before it has finished', async () => {
    shell.interrupt.abort(new ClosedError('interrupted'))
    expect(await shell.run('status --json')).to.include({ code: 1, stdout: '' })
    expect(await shell.run('status --watch --json')).to.include({ code: 0, stdout: '' })
  })

  it('finds the busiest streams, using the most advanced shard of each', () => {
    const before = streamsOf([
      reportOf('a', [{ stream: 's', commitEnd: 10, bytes: 100 }, { stream: 't', commitEnd: 5, bytes: 50 }])
    ])
    const now = streamsOf([
      reportOf('a', [
        { stream: 's', commitEnd: 20, bytes: 200 },
        { stream: 't', commitEnd: 105, bytes: 30, number: 1 }
      ]),
      reportOf('b', [
        { stream: 's', commitEnd: 30, bytes: 300, role: 'master' },
        { stream: 'u', commitEnd: 0, bytes: 0, state: 'quarantined' }
      ])
    ])

    expect(busiest(before, now, 2)).to.deep.equal([
      // its segment ended in between
      { name: 't', recordsPerSecond: 50, bytesPerSecond: undefined, end: 105, master: undefined },
      { name: 's', recordsPerSecond: 10, bytesPerSecond: 100, end: 30, master: 'b' }
    ])
  })

  it('measures a cluster, in a stream that is locked afterwards', async () => {
    const { code, stdout } = await shell.run('bench --records 1000 --singles 20 --size 10 --json')
    expect(code).to.equal(0)
    const { stream, latencyMs, ...rest } = JSON.parse(stdout) as { stream: string, latencyMs: Record<string, number> }
    expect(rest).to.include({ records: 1000, bytes: 10, singles: 20 })
    expect(latencyMs['50']).to.be.at.most(latencyMs['100']!)
    expect(shell.cluster.log(stream)).to.include({ locked: true })
    expect(shell.cluster.log(stream).data).to.have.length(1020)

    expect(Buffer.from((await shell.run('bench --records 10 --singles 5')).stdout, 'latin1').toString()).to.match(
      /append +\d+ .*\n.*read +\d+ /
    ).and.match(/≤ .*█/)
  })

  it('completes command lines in bash', async function () {
    needs(this, 'a Unix shell')
    const { stdout: script } = await shell.run('completion bash')
    const completed = async (...words: readonly string[]): Promise<string[]> => {
      const line = `${script}\nCOMP_WORDS=(catenary "$@"); COMP_CWORD=$#; _catenary; echo "\${COMPREPLY[@]}"`
      return (await promisify(execFile)('bash', ['-c', line, 'bash', ...words])).stdout.trim().split(' ')
    }

    expect(await completed('st')).to.deep.equal(['status', 'stream'])
    expect(await completed('stream', 'cre')).to.deep.equal(['create'])
    expect(await completed('--json', 'append', 'orders', '--skip')).to.deep.equal(['--skip-lines'])
    // a folder and a stream that are called like commands
    expect(await completed('node', '--data', 'node', '--repair-r')).to.deep.equal(['--repair-rate'])
    expect(await completed('stream', 'create', 'node', '--repl')).to.deep.equal(['--replication'])
    expect((await shell.run('completion zsh')).stdout).to.contain('bashcompinit')
    expect((await shell.run('completion fish')).stdout).to.contain("-a create -d 'create a stream'")
    expect(await shell.run('completion tcsh')).to.include({ code: 2 })
  })

  it('completes command lines in zsh', async function () {
    needs(this, 'zsh')
    const { stdout: script } = await shell.run('completion zsh')
    // without a terminal, compgen calls the function as the completion system does, and leaves the filtering to it
    const lines = [
      'compdef() { : }',
      script,
      'COMP_WORDS=(catenary --json key ""); COMP_CWORD=3',
      'compgen -F _catenary'
    ]
    const { stdout, stderr } = await promisify(execFile)('zsh', ['-f', '-c', lines.join('\n')])

    expect(stderr).to.equal('')
    expect(stdout.split('\n').filter(word => /^\w/.test(word))).to.deep.equal([
      'new',
      'show',
      'name',
      'unname',
      'list',
      'group'
    ])
  })

  it('completes command lines in fish', async function () {
    needs(this, 'fish')
    const { stdout: script } = await shell.run('completion fish')
    const completed = async (line: string): Promise<string[]> => {
      const input = `function catenary; end\n${script}\ncomplete -C 'catenary ${line}'`
      // fish 3.6 can't read its input from a socket, and the script is too long for an argument
      const running = promisify(execFile)('sh', ['-c', 'cat | fish --no-config'])
      running.child.stdin!.end(input)
      return (await running).stdout.trim().split('\n').map(each => each.split('\t')[0]!)
    }

    expect(await completed('stream cre')).to.deep.equal(['create'])
    expect(await completed('--context production stream erase orders --refe')).to.deep.equal(['--reference'])
    expect(await completed('node --data node --repair-r')).to.deep.equal(['--repair-rate'])
  })
})
