import { Writable } from 'node:stream'
import { expect } from 'chai'
import { ClosedError } from '../../src/base/errors.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { Terminal } from '../../src/cli/output/terminal.js'

describe('the commands of groups and pipelines', () => {
  let cluster: LocalCluster

  before(async () => {
    cluster = await LocalCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
  })

  const catenary = async (
    args: readonly string[],
    input = '',
    given: Partial<Terminal> = {}
  ): ReturnType<typeof runCommand> => await runCommand(cluster, args, { input, cwd: '/', ...given })

  it('show the current number of copies of a new stream', async () => {
    expect((await catenary(['stream', 'create', 'wide', '--replication', '5'])).stderr).to.contain(
      'created wide, with 1 copy, because the cluster has 1 node. It gets up to 5 if you add nodes'
    )
  })

  it('create a group, join it, and move it', async () => {
    await catenary(['stream', 'create', 'jobs', '--replication', '1', '--content', 'records'])
    await catenary(['append', 'jobs', '--key-separator', ':'], 'a:one\nb:two\nc:three\n')
    expect(await catenary(['group', 'create', 'jobs', 'workers', '--from', 'start', '--order', 'key'])).to.include({
      code: 0,
      stdout: ''
    })
    expect((await catenary(['group', 'list', 'jobs'])).stdout).to.equal('workers\n')

    const order = ['--group', 'workers']
    expect(await catenary(['consume', 'jobs', ...order, '--limit', '2', '--format', '%h %k %v'])).to.include({
      code: 0,
      stdout: '0 a one\n1 b two\n'
    })
    const shown = JSON.parse((await catenary(['group', 'info', 'jobs', 'workers', '--json'])).stdout) as object
    expect(shown).to.include({ floor: 2, end: 3, leased: 0, paused: '' })

    // the first time it fails, and the second time it sees that
    const script = 'read line; [ "$CATENARY_DELIVERIES" = 2 ] && [ "$line" = three ] || { echo not yet >&2; exit 1; }'
    const consumed = await catenary(['consume', 'jobs', ...order, '--limit', '1', '--exec', script])
    expect(consumed).to.include({ code: 0, stdout: '' })
    expect(consumed.stderr).to.match(/\nnot yet\n$/)

    const reset = async (...options: string[]): Promise<unknown> =>
      JSON.parse((await catenary(['group', 'reset', 'jobs', 'workers', '--json', ...options])).stdout)
    expect(await reset('--to', 'start', '--dry-run')).to.include({ from: 3, to: 0, moved: false })
    expect((await catenary(['group', 'reset', 'jobs', 'workers', '--to', '100', '--dry-run'])).stderr).to.match(
      /^catenary: InvalidArgument: .*height 100/
    )
    const { time } = JSON.parse((await catenary(['read', 'jobs', '--from', '2', '--json'])).stdout) as {
      readonly time: string
    }
    expect(await reset('--to', new Date(Date.parse(time) + 1).toISOString(), '--dry-run')).to.include({
      from: 3,
      to: 3
    })
    expect(await reset('--to', '24h')).to.include({ from: 3, to: 0, moved: true })
    expect(JSON.parse((await catenary(['group', 'create', 'jobs', 'since', '--from', '24h', '--json'])).stdout)).to
      .include({ next: 0, order: 'any' })
    expect((await catenary(['group', 'delete', 'jobs', 'since'])).code).to.equal(0)
    expect((await catenary(['group', 'reset', 'jobs', 'workers', '--to', '3'])).code).to.equal(0)
    expect((await catenary(['group', 'reset', 'jobs', 'workers', '--to', '1'])).stderr).to.contain(
      'from height 3 to 1\n'
    )
    expect((await catenary(['group', 'pause', 'jobs', 'workers'])).code).to.equal(0)
    expect((await catenary(['group', 'info', 'jobs', 'workers'])).stdout).to.match(/state +paused: /).and.match(
      /committed +1/
    )
    expect((await catenary(['group', 'resume', 'jobs', 'workers'])).code).to.equal(0)
    expect((await catenary(['consume', 'jobs', ...order, '--limit', '1', '--json'])).stdout).to.match(
      /"deliveries":1,"fence":\d+,"height":1,.*"key":"b"/
    )
  })

  it('show members and dead letters, and retry or skip those', async () => {
    await catenary(['stream', 'create', 'hard', '--replication', '1'])
    await catenary(['append', 'hard'], 'one\ntwo\nthree\n')
    const group = ['hard', 'workers']
    expect((await catenary(['group', 'members', ...group])).stderr).to.contain('StreamNotFound')
    await catenary(['group', 'create', ...group, '--from', 'start', '--max-deliveries', '1'])
    expect((await catenary(['group', 'members', ...group])).stdout).to.contain('no members')
    await catenary([
      'consume',
      'hard',
      '--group',
      'workers',
      '--limit',
      '1',
      '--exec',
      'read line; [ "$line" = three ] || { echo "not $line" >&2; exit 1; }'
    ])
    const deadLetters = (await catenary(['group', 'dead-letters', ...group])).stdout.split('\n')
    expect(deadLetters[0]).to.match(/^0 1 b[a-z2-7]{52}\.[a-z2-7]{53} not one$/)
    expect(deadLetters[1]).to.match(/^1 1 .* not two$/)
    expect((await catenary(['group', 'info', ...group])).stdout).to.match(/lag +0 records/).and.match(/dead letters +2/)
    expect(await catenary(['group', 'retry', ...group])).to.include({ code: 2 }).and.to.have.property('stderr').that
      .contains('--all')
    expect(await catenary(['group', 'retry', ...group, 'x'])).to.include({ code: 2 }).and.to.have.property('stderr')
      .that.contains('height: x')
    expect((await catenary(['group', 'retry', ...group, '1'])).code).to.equal(0)
    expect((await catenary(['group', 'skip', ...group, '--all'])).code).to.equal(0)
    expect((await catenary(['consume', 'hard', '--group', 'workers', '--limit', '1'])).stdout).to.equal('two\n')
    expect((await catenary(['group', 'delete', ...group])).code).to.equal(0)
    expect((await catenary(['group', 'list', 'hard'])).stdout).to.equal('')
  })

  for (const command of ['group delete NAME workers', 'group reset NAME workers --to start', 'stream remove NAME']) {
    it(`refuse ${command} while a dead letter isn't copied, unless it may be dropped`, async () => {
      const name = `uncopied-${command.split(' ')[1]}`
      const args = command.replace('NAME', name).split(' ')
      const consume = [
        'consume',
        name,
        '--group',
        'workers',
        '--from',
        'start',
        '--max-deliveries',
        '1',
        '--limit',
        '1'
      ]
      await catenary(['stream', 'create', name, '--replication', '1'])
      await catenary(['append', name], 'good\n')
      await catenary([...consume, '--dead-letters', `${name}.dead`])
      await catenary(['append', name], 'bad\ngood\n')
      await catenary([...consume, '--exec', 'read line; [ "$line" = good ]'])

      for (const refused of args[1] === 'reset' ? [args, [...args, '--dry-run']] : [args]) {
        const { code, stderr } = await catenary(refused)
        expect(code).to.equal(1)
        expect(stderr).to.match(/^catenary: DeadLetters: Group workers .*--drop-dead-letters/)
      }
      expect((await catenary([...args, '--drop-dead-letters'])).code).to.equal(0)
    })
  }

  it('accept as many blocks as allowed, in any number of commands', async () => {
    await catenary(['stream', 'create', 'many', '--replication', '1'])
    await catenary(['append', 'many'], Array.from({ length: 12 }, (_, n) => `${n}\n`).join(''))
    const { stdout } = await catenary([
      'consume',
      'many',
      '--group',
      'few',
      '--from',
      'start',
      '--limit',
      '5',
      '--concurrency',
      '4'
    ])
    expect(stdout).to.equal('0\n1\n2\n3\n4\n')
    expect(JSON.parse((await catenary(['group', 'info', 'many', 'few', '--json'])).stdout)).to.include({
      floor: 5,
      lagRecords: 7
    })
  })

  it('return blocks to the group when their output is no longer read', async () => {
    await catenary(['stream', 'create', 'lines', '--replication', '1'])
    await catenary(['append', 'lines'], 'one\ntwo\nthree\n')
    // as `head -n 1` does, and what the process makes of it
    const read: string[] = []
    const left = new AbortController()
    const stdout = new Writable({
      write: (chunk, _encoding, done) => {
        done(read.push(String(chunk)) > 1 ? Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }) : null)
      }
    })
    stdout.on('error', err => {
      left.abort(err)
    })

    expect(
      await catenary(['consume', 'lines', '--group', 'head', '--from', 'start'], '', { stdout, interrupt: left.signal })
    ).to.include({ code: 0 })
    expect(read).to.deep.equal(['one\n', 'two\n'])
    expect((await catenary(['consume', 'lines', '--group', 'head', '--limit', '2'])).stdout).to.equal('two\nthree\n')
  })

  it('return a block when Ctrl-C ends its command', async () => {
    await catenary(['stream', 'create', 'long', '--replication', '1'])
    await catenary(['append', 'long'], 'one\n')
    const interrupt = new AbortController()
    // a terminal sends it to both
    const stderr = new Writable({
      write: (chunk, _encoding, done) => {
        if (String(chunk) === 'begun\n') {
          interrupt.abort(new ClosedError('interrupted'))
        }
        done()
      }
    })

    const group = ['--group', 'careful', '--from', 'start', '--max-deliveries', '1']
    expect(
      await catenary(['consume', 'long', ...group, '--exec', 'echo begun >&2; kill -INT $$'], '', {
        stderr,
        interrupt: interrupt.signal
      })
    ).to.include({ code: 0 })
    expect((await catenary(['group', 'dead-letters', 'long', 'careful'])).stdout).to.equal('')
    expect((await catenary(['consume', 'long', ...group, '--limit', '1', '--format', '%v'])).stdout).to.equal('one\n')
  })

  it('run, show, verify and delete a pipeline', async () => {
    await catenary(['stream', 'create', 'from', '--replication', '1'])
    await catenary(['stream', 'create', 'to', '--replication', '1'])
    await catenary(['append', 'from'], 'one\ntwo\n')
    expect((await catenary(['pipeline', 'list', 'to'])).stdout).to.contain('no pipelines')
    await catenary(['stream', 'lock', 'from'])
    // answers each block with itself
    expect((await catenary(['pipe', 'from', 'to', '--name', 'echo', '--exec', 'cat'])).stderr).to.match(
      /pipeline echo stopped.* height \d+/
    )
    expect((await catenary(['read', 'to'])).stdout).to.equal('one\ntwo\n')
    expect((await catenary(['pipeline', 'list', 'to'])).stdout).to.match(/echo +stopped +\d+ +0 +0 +1 /)
    expect((await catenary(['pipeline', 'verify', 'to', 'echo'])).stdout).to.contain('verified 2 records of to')
    const { stdout, stderr } = await catenary(['stream', 'verify', 'to', '--lineage'])
    expect(stdout).to.match(/verified to: [^]*verified 2 records of to: /)
    expect(stderr).to.contain('pipeline echo:')
    expect((await catenary(['stream', 'verify', 'from', '--lineage'])).stderr).to.contain('no pipelines')
    expect((await catenary(['pipeline', 'verify', 'to', 'echo', '--map', 'nowhere.js'])).stderr).to.match(
      /^catenary: Usage: .*nowhere\.js/
    )
    expect((await catenary(['pipeline', 'delete', 'to', 'echo'])).code).to.equal(0)
    expect((await catenary(['pipe', 'from', 'to', '--name', 'broken', '--exec', 'exit 3'])).stderr).to.match(
      /PipelineStopped: Pipeline broken has stopped at record b[a-z2-7]+\.b[a-z2-7]+: the command .*3/
    )
  })

  it('verify all pipelines of a stream, even if the source of one is gone', async () => {
    for (const name of ['s1', 's2', 's3', 'all']) {
      await catenary(['stream', 'create', name, '--replication', '1'])
    }
    for (const name of ['s1', 's2', 's3']) {
      await catenary(['append', name], 'one\n')
      await catenary(['stream', 'lock', name])
      await catenary(['pipe', name, 'all', '--name', `of-${name}`])
    }
    const client = await cluster.operator()
    const pipelines = await (await client.openStream('all')).pipelines()
    await catenary(['stream', 'remove', pipelines[0]!.slice(3)]) // the first that is looked at
    const { code, stdout, stderr } = await catenary(['stream', 'verify', 'all', '--lineage'])
    expect(code).to.equal(1)
    expect(stdout.match(/verified 1 record of all/g)).to.have.length(2)
    expect(stderr).to.match(new RegExp(`not verified.*: ${pipelines[0]}`))
  })

  it("change a group's settings, and show them", async () => {
    const changed = await catenary(['group', 'alter', 'jobs', 'workers', '--max-deliveries', '10', '--json'])
    expect(JSON.parse(changed.stdout)).to.include({ order: 'key', maxDeliveries: 10 })
    expect((await catenary(['group', 'alter', 'jobs', 'workers'])).stdout).to.match(/max-deliveries +10/)
  })

  it('erase the records of a person in all partitions of a topic, with what pipelines made of them', async () => {
    for (const [name, partitions] of [['people', '2'], ['copies', '1']] as const) {
      await catenary(['stream', 'create', name, '--partitions', partitions, '--content', 'records'])
    }
    await catenary(['append', 'people/0', '--key-separator', ':'], 'ada:London\nalan:Maida Vale\nada:Paris\n')
    await catenary(['append', 'people/1', '--key-separator', ':'], 'ada:Turin\n')
    const client = await cluster.operator()
    const copies = await client.openStream('copies')
    const done = new AbortController()
    const piped = (await client.openStream('people/0')).pipe(copies, {
      name: 'copy',
      map: block => block.parts(),
      signal: done.signal
    })
    await eventually('the copies exist', async () => (await copies.poll()).length === 3)
    done.abort()
    await piped

    const asked = ['stream', 'erase', 'people', '--record-key', 'ada']
    const { code, stderr } = await catenary(asked)
    expect(code).to.equal(0)
    expect(stderr).to.contain('2 records of people/0').and.contain('1 record of people/1')
    const [, number] = /catenary stream erase people\/1 --cancel (\d+)/.exec(stderr)!
    expect((await catenary(['stream', 'erase', 'people', '--cancel', number!])).stderr).to.contain('canceled')
    expect((await catenary(['stream', 'erasures', 'people/1'])).stdout).to.match(/canceled +1 /)

    await catenary([...asked, '--now', '--reference', 'TICKET-9'])
    expect(await catenary(['stream', 'erasures', 'people', '--reference', 'TICKET-9', '--wait'])).to.include({
      code: 0
    })
    const left = await Promise.all(
      ['people/0', 'people/1', 'copies'].map(async name => (await catenary(['read', name, '--format', '%k %v'])).stdout)
    )
    expect(left).to.deep.equal(['alan Maida Vale\n', '', 'alan Maida Vale\n'])
    expect((await catenary(['stream', 'erase', 'people/0', '--cancel', '0'])).code).to.equal(1)
    expect((await catenary(['stream', 'erase', 'people/0'])).stderr).to.contain('--record-key')
  })

  it('describe errors', async () => {
    expect((await catenary(['consume', 'jobs'])).stderr).to.contain('--group')
    expect((await catenary(['group', 'reset', 'jobs', 'workers', '--to', 'nowhere'])).stderr).to.contain(
      'invalid position nowhere'
    )
    expect((await catenary(['consume', 'jobs', '--group', 'workers', '--order', 'strict'])).stderr).to.contain(
      'catenary: GroupDiffers: '
    )
    expect((await catenary(['group', 'info', 'jobs', 'nobody'])).stderr).to.contain('catenary: StreamNotFound')
  })
})
