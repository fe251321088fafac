import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { hashToId, receiptToJson } from '../../src/chain/index.js'
import { commandTree } from '../../src/cli/parse.js'
import { withDefaults } from '../../src/node/start/options.js'
import { FakeShell } from './support.js'
import type { Listed } from '../../src/cli/output/stream-list.js'
import type { FakeLog } from '../client/fake-log.js'

const PEER = '12D3KooWLEAPL8WzEpCfnFPwNC74SZM6gL2xcYwkxhuKSTj972Vq'

describe('the command line', () => {
  let shell: FakeShell

  beforeEach(() => {
    shell = new FakeShell()
  })

  describe('with invalid arguments', () => {
    // what a message has to name: its wording is free
    for (
      const [line, message] of [
        ['', 'catenary --help'],
        ['nope', 'node'],
        ['something', 'command something'],
        ['stream', 'catenary stream --help'],
        ['stream something', 'command stream something'],
        ['stream create', '<name> is missing: catenary stream create <name>'],
        ['read', 'catenary read <stream>'],
        ['append', 'catenary append <stream> [files..]'],
        ['fetch', 'catenary fetch <token>'],
        ['verify-proof', 'catenary verify-proof <file> [other]'],
        ['cluster init', 'catenary cluster init <directory>'],
        ['cluster init d --host a b', 'argument b'],
        ['cluster init d --host /dns4/a/tcp/1', '--host: invalid host /dns4/a/tcp/1'],
        ['cluster init d --host 10.0.0.256', '--host: invalid host 10.0.0.256'],
        ['cluster init d --host a --host b --nodes 1', '--nodes 1'],
        ['cluster init d --port 70000', '--port: invalid value 70000'],
        ['cluster init d --port 65535', '--port 65535'],
        ['cluster init d --host a --host b --zone x', '--zone'],
        [`cluster init d --zone ${'x'.repeat(129)} --nodes 1`, '--zone'],
        ['node', '--data'],
        ['node --data d --init --join t', '--cluster, --init, --join and --expect'],
        ['node --data d --expect 3', '--join-secret'],
        ['node --data d --expect a,a', '--expect: invalid value a,a'],
        ['node --data d --expect 3 --operator me', '--operator: invalid value me: expected a peer id'],
        [`node --data d --operator ${PEER}`, '--expect'],
        ['node --data d --zone a', '--zone'],
        ['node --data d --trim-delay 20', '--trim-delay: 20 has no unit: write 20s,'],
        ['node --data d --metrics here', '--metrics: invalid value here: expected a port'],
        ['node --data d --tls-cert c --tls-key k', '--tls-cert requires --kafka'],
        ['node --data d --etcd-key k', '--etcd-key requires --etcd-cert'],
        ['node --data d --console-host h', '--console-host requires --console'],
        ['testnet --num-partitions 2', 'require --kafka'],
        ['kafka defaults --num-partitions 1025', '--num-partitions: invalid value 1025'],
        ['node drain x', 'catenary node list'],
        ['node remove', 'catenary node remove <node>'],
        ['node list --cluster c', 'option --cluster'],
        ['cluster ticket --uses 0', '--uses: invalid value 0'],
        ['node --cluster c --data d --repair-delay 0', '--repair-delay: invalid value 0'],
        ['node --cluster c --data d --scrub-period never', '--scrub-period: invalid value never'],
        ['stream create x --replication 10', '--replication: invalid value 10'],
        ['stream create x --replication two', '--replication: invalid value two'],
        ['stream create x --replication 1 --replication 2', '--replication'],
        ['stream create x --segment-size big', '--segment-size: invalid size big'],
        ['stream create x --segment-size 1KiB', '--segment-size: invalid size 1KiB'],
        ['stream create x --batch-size 2MiB', '--batch-size: invalid size 2MiB'],
        ['stream create x --admins m!', '--admins: invalid peer id m!'],
        ['stream create x --durability some', '--durability: invalid value some'],
        ['stream create größe', '"größe"'],
        [`stream create ${'x'.repeat(256)}`, 'invalid stream name'],
        [`stream create b${'a'.repeat(52)}`, 'invalid stream name'],
        ['append x --ack some', '--ack: invalid value some'],
        ['append x --linger -1', '--linger: invalid value -1'],
        ['read x --from yesterday', '--from: invalid position yesterday'],
        ['read x --tokens --binary', '--tokens'],
        ['grant * read x --until 45', '--until: invalid time 45'],
        ['grant * read x --until 2030-02-30', '--until: invalid date 2030-02-30'],
        ['cluster ticket --until 2030-02-30', '--until: invalid date 2030-02-30'],
        ['stream trim x --before 2030-02-30T10:00', '--before: invalid date 2030-02-30'],
        ['group reset x g --to 2030-02-30', '--to: invalid date 2030-02-30'],
        ['read x --timeout 0', '--timeout: invalid value 0'],
        ['read x --timeout 30', '--timeout: 30 has no unit: write 30s,'],
        ['read x --timeout 5m', '--timeout: invalid value 5m: expected a duration from 100ms to 1d, in ms, s, min,'],
        ['read x --timeout 2d', '--timeout: invalid value 2d'],
        ['append x --linger 5', '--linger: 5 has no unit: write 5ms,'],
        ['status --every 2', '--every: 2 has no unit: write 2s,'],
        ['publish x d --origin o --every 10', '--every: 10 has no unit: write 10s,'],
        ['consume x --group g --session-timeout 60', '--session-timeout: 60 has no unit: write 60s,'],
        ['stream remove x --grace 24', '--grace: 24 has no unit: write 24h,'],
        ['--key a read x --key b', '--key was given 2 times'],
        ['append x --proof --tokens file', '--proof requires a value'],
        [`append x --id ${'a'.repeat(240)}`, '--id can have at most 239 characters'],
        ['append x --proof=', '--proof is empty'],
        ['append x --tokens=true', '--tokens takes no value'],
        ['read x --limti 1', 'unknown option --limti; did you mean --limit?'],
        ['read x --where {} --header a=b', 'option --where cannot be used with option --header'],
        ['prove x 1 --log l', '--log requires --out'],
        ['credential issue x --for p', '--rights and --until are missing'],
        ['node --cluster c list', 'option --cluster'],
        ['topic list', 'unknown command topic: use catenary stream list\n'],
        ['topics --list', 'use catenary stream list\n'],
        ['kafka-topics.sh --describe', 'use catenary stream info\n'],
        ['kafka topic delete users', 'use catenary stream remove\n'],
        ['describe topic orders', 'use catenary stream info\n'],
        ['topic', 'use catenary stream\n'],
        ['topic produce orders', 'use catenary append\n'],
        ['topic consume orders', 'use catenary consume\n'],
        ['produce users', 'use catenary append\n'],
        ['consumer-groups --describe', 'use catenary group info\n'],
        ['group reset-offsets', 'use catenary group reset\n'],
        ['brokers list', 'use catenary node list\n'],
        ['offset', 'catenary group reset'],
        ['get offsets', 'catenary group info'],
        ['acl create', 'catenary grant'],
        ['user create', 'catenary kafka login'],
        ['partitions', 'catenary stream alter --partitions'],
        ['erase orders', 'use catenary stream erase\n'],
        ['stream restore x', 'use catenary stream undelete'],
        ['stream settings x', 'use catenary stream alter or catenary stream info\n'],
        ['group settings x g', 'use catenary group info or catenary group alter\n'],
        ['read x --offset 5', 'unknown option --offset: use --from\n'],
        ['group reset x g --offset 5', 'unknown option --offset: use --to\n'],
        ['read --topic x', 'use the argument <stream>: catenary read <stream>'],
        ['stream list --bootstrap-server h:9092', 'use --peer\n'],
        ['append x --record-key k', 'use --key-separator\n'],
        ['stream alter x --archive off', 'use --archiving or --no-archiving\n'],
        ['stream alter x --tombstones 1d', 'use --keep-tombstones\n'],
        ['node --data d --log json', 'use --log-format\n'],
        ['pipe a b --name p --to h:1', 'use --target-peer\n'],
        ['node lsit', 'unknown command node lsit'],
        ['read x --from 1 --from 2', '--from'],
        ['read x --from 99999999999999999999', '--from: invalid height: 99999999999999999999'],
        ['read x --limit some', '--limit: invalid value some'],
        ['read x --limit', '--limit requires a value'],
        ['read x --key', '--key requires a value'],
        ['read x --nonsense', 'option --nonsense'],
        ['node --cluster c --data d --new-directories', 'option --new-directories'],
        ['read x -q', 'option -q'],
        ['read x y', 'argument y: catenary read <stream>'],
        ['fetch abc', '<token>: invalid token abc'],
        ['testnet --nodes 0', '--nodes: invalid value 0'],
        ['testnet --input f', '--demo'],
        ['status --peer nonsense', '--peer: invalid address nonsense'],
        ['status --peer /ip4/127.0.0.1/tcp/1/p2p/12D3', '--peer: invalid address /ip4/127.0.0.1/tcp/1/p2p/12D3']
      ] as const
    ) {
      it(`ends with 2 and one clear line: catenary ${line}`, async () => {
        const { code, stdout, stderr } = await shell.run(line)

        expect(code).to.equal(2)
        expect(stdout).to.equal('')
        expect(stderr).to.match(/^catenary: Usage: [^\n]+\n$/)
        expect(Buffer.from(stderr, 'latin1').toString()).to.contain(message)
        expect(shell.calls).to.deep.equal([])
      })
    }

    it('reports the error as an object with --json', async () => {
      const { code, stderr } = await shell.run('nope --json')

      expect(code).to.equal(2)
      expect(JSON.parse(stderr)).to.include({ error: 'Usage', retryable: false })
    })

    it('asks for peers if none are configured', async () => {
      delete shell.env.CATENARY_PEERS
      const { code, stderr } = await shell.run('status')

      expect(code).to.equal(2)
      expect(stderr).to.contain('no cluster found: CATENARY_PEERS is not set').and.to.contain('/nowhere/testnet')
      expect((await shell.run('status --testnet some')).stderr).to.contain('no testnet is running in /nowhere/some')
    })
  })

  it('lists all commands on one screen, and describes each with its defaults', async () => {
    const { code, stdout } = await shell.run('--help')
    expect(code).to.equal(0)
    expect(stdout.trimEnd().split('\n')).to.have.length.at.most(23)
    expect(stdout).to.not.match(/.{81}/)
    const listed = [...stdout.matchAll(/^  [a-z ]+: +(.*)/gm)].flatMap(([, names]) => names!.split(', '))
    expect(listed).to.have.members((await commandTree()).subcommands.map(command => command.name()))

    expect((await shell.run('-h')).stdout).to.equal(stdout)
    expect((await shell.run('help')).stdout).to.equal(stdout)
    expect((await shell.run('stream create -h')).stdout).to.equal((await shell.run('stream create --help')).stdout)

    const create = (await shell.run('stream create --help')).stdout
    expect(create).to.contain('64MiB').and.contain('replication')
  })

  it('shows the default of an option', async () => {
    const help = async (line: string): Promise<string> => (await shell.run(line)).stdout.replaceAll(/\s+/g, ' ')

    expect(await help('read --help')).to.contain('[default: CATENARY_PEERS,').and.contain('[default: CATENARY_KEY,')
    expect(await help('node --help')).to.contain('catenary node --help --all').and.not.contain('--index-memory')
    expect(await help('node --help --all')).to.contain('Advanced options').and.contain('--index-memory')
    expect(await help('node --help')).to.contain('with --init, --join or --expect a free port of 127.0.0.1')
  })

  it('prints its own version, and those of its runtime and of every protocol', async () => {
    const { code, stdout } = await shell.run('--version')

    expect(code).to.equal(0)
    expect(stdout).to.match(/^catenary  1\.2\.3\n/).and.contain(process.version)
    for (const protocol of [
      'admin',
      'append',
      'subscribe',
      'copy',
      'directory',
      'group',
      'observe',
      'open',
      'read',
      'recover',
      'replicate',
      'reserve'
    ]) {
      expect(stdout).to.contain(` /catenary/${protocol}/1\n`)
    }
    for (const line of ['-v', 'stream list --version', 'read orders -v']) {
      expect((await shell.run(line)).stdout).to.equal(stdout)
    }
    for (const line of ['--version --json', '--json -v']) {
      expect(JSON.parse((await shell.run(line)).stdout)).to.include({ version: '1.2.3', node: process.version }).and
        .have.property('protocols').with.length(21)
    }
  })

  describe('finds its peers', () => {
    const here = (name: string): string => shell.cluster.node(Number(name)).addresses[0] as string

    it('in its options before anything else', async () => {
      await shell.run(`stream list --peer ${here('1')} --peer ${here('2')}`)
      expect(shell.peers).to.deep.equal([here('1'), here('2')])
    })

    it("in a testnet's file, named or where it is looked for", async () => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-test-'))
      try {
        const nodes = [{ peerId: shell.cluster.node(0).peerId, addresses: [here('0')], data: '', pid: 1 }]
        await writeFile(join(folder, 'testnet.json'), JSON.stringify({ cluster: '', pid: 1, nodes }))
        await shell.run(`stream list --testnet ${folder}`)
        expect(shell.peers).to.deep.equal([here('0')])

        await writeFile(join(folder, 'testnet.json'), 'nonsense')
        expect(await shell.run(`stream list --testnet ${folder}`)).to.include({ code: 2 })
      } finally {
        await rm(folder, { recursive: true })
      }
    })
  })

  describe('over a cluster', () => {
    beforeEach(async () => {
      await shell.run('stream create orders --content bytes --segment-size 1MiB')
    })

    it('creates, lists and shows streams', async () => {
      const created = await shell.run('stream create other --replication 2 --json')
      expect(created.code).to.equal(0)
      const { stream, settings } = JSON.parse(created.stdout)
      expect(settings).to.deep.include({ name: 'other', replication: 2, segmentBytes: 64 * 1024 * 1024, writers: [] })

      expect((await shell.run('stream list')).stdout).to.match(/^orders +open +0 +/m)
      expect(JSON.parse((await shell.run('stream list --json')).stdout)).to.deep.include({
        name: 'other',
        stream,
        replication: 2,
        segmentBytes: 64 * 1024 * 1024,
        state: 'open',
        end: 0,
        copies: 2,
        segment: 0,
        entries: 0,
        bytes: 0
      })
      expect(JSON.parse((await shell.run('stream list --json')).stdout)).to.have.length(2)
      expect((await shell.run('stream info other')).stdout).to.contain('open').and.contain(stream)
      expect(JSON.parse((await shell.run('stream info other --json')).stdout)).to.include({ stream, locked: false })
    })

    it('lists whole names, and internal streams only with --all', async () => {
      const name = `${'a-long-name.'.repeat(10)}end`
      for (const each of [name, 'orders/groups/billing', 'orders/pipelines/copy']) {
        await shell.run(`stream create ${each}`)
      }
      expect((await shell.run('stream list')).stdout).to.match(new RegExp(`^${name} `, 'm')).and.not.match(
        /groups|pipelines/
      )
      expect((await shell.run('stream list --all')).stdout).to.contain('orders/groups/billing').and.contain(
        'orders/pipelines/copy'
      )
    })

    it('lists streams by name, with the blocks and bytes of all their segments', async () => {
      for (const name of ['part-10', 'locked', 'part-9']) {
        await shell.run(`stream create ${name}`)
      }
      const [orders, , locked] = [...shell.cluster.logs.values()]
      for (const [name, log] of [['orders', orders!], ['locked', locked!]] as const) {
        await shell.run(`append ${name}`, 'one\ntwo\n')
        log.seal(shell.cluster.shards)
        await shell.run(`append ${name}`, 'three\n')
      }
      await shell.run('stream lock locked')
      // a descriptor's total leaves out the seal that contains it
      const bytesOf = ({ segments: [first, last] }: FakeLog): number =>
        [...first!.frames.slice(0, -1), ...last!.frames].reduce((sum, { length }) => sum + length, 0)

      const listed = JSON.parse((await shell.run('stream list --json')).stdout) as Listed[]
      expect(listed.map(({ name, state, entries: blocks, bytes }) => [name, state, blocks, bytes])).to.deep.equal([
        ['locked', 'locked', 5, bytesOf(locked!)],
        ['orders', 'open', 4, bytesOf(orders!)],
        ['part-9', 'open', 0, 0],
        ['part-10', 'open', 0, 0]
      ])
      expect((await shell.run('stream list')).stdout).to.match(
        new RegExp(`^orders +open +4 +${bytesOf(orders!)} B `, 'm')
      )
    })

    it("doesn't count the gap of a recovery as blocks", async () => {
      await shell.run('append orders', 'one\ntwo\n')
      const { end, resumeAt } = await [...shell.cluster.logs.values()][0]!.recover(2)

      expect(JSON.parse((await shell.run('stream list --json')).stdout)[0]).to.include({ entries: end, end: resumeAt })
    })

    it('creates a key once, and prints the peer id of an existing one', async () => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-key-'))
      try {
        const made = await shell.run(`key new ${folder}/mine`)
        expect(made.stdout).to.match(/^12D3\w+\n$/)
        expect(await shell.run(`key show ${folder}/mine`)).to.include({ code: 0, stdout: made.stdout })
        expect(await shell.run(`key show --key ${folder}/mine`)).to.include({ code: 0, stdout: made.stdout })
        const again = await shell.run(`key new ${folder}/mine`)
        expect(again).to.include({ code: 1, stdout: '' })
        expect(again.stderr).to.match(/^catenary: InvalidArgument: /).and.contain(`${folder}/mine`).and.contain(
          made.stdout
        )
      } finally {
        await rm(folder, { recursive: true })
      }
    })

    it('explains who owns a stream that is created without a key', async () => {
      expect(await shell.run('stream create mine')).to.include({ stderr: 'created mine\n' })
      delete shell.env.CATENARY_KEY
      shell.env.XDG_CONFIG_HOME = '/nowhere'
      expect((await shell.run('stream create nobodys')).stderr).to.match(/^created nobodys\n.*: catenary key new\n$/)
      expect(await shell.run('stream list')).to.include({ stderr: '' })
    })

    it('refuses a name that is taken, with 1 and one clear line', async () => {
      const { code, stderr, stdout } = await shell.run('stream create orders')

      expect(code).to.equal(1)
      expect(stdout).to.equal('')
      expect(stderr).to.match(/^catenary: StreamExists: Stream orders .*b\w+\n$/)
    })

    it('names the option that creates a stream of records', async () => {
      for (const option of ['--id x', '--sign']) {
        expect((await shell.run(`append orders ${option}`, 'one')).stderr).to.contain(
          'stream create NAME, without --content bytes'
        )
      }
    })

    it('prints an error as an object with --json', async () => {
      const { code, stderr } = await shell.run('read nothing --json')

      expect(code).to.equal(1)
      expect(JSON.parse(stderr)).to.deep.equal({
        error: 'StreamNotFound',
        code: 'CATENARY_STREAM_NOT_FOUND',
        retryable: false,
        message: 'Stream nothing not found'
      })
    })

    it('appends lines of standard input, and prints tokens that fetch them', async () => {
      const { code, stdout, stderr } = await shell.run('append orders --tokens', 'one\ntwo\nthree')
      const [first, second, third, ...rest] = stdout.split('\n')

      expect(code).to.equal(0)
      expect(rest).to.deep.equal([''])
      expect(stderr).to.match(/^appended 3 records at heights 0 to 2 in .*\n$/)
      expect((await shell.run(`fetch ${second}`)).stdout).to.equal('two')
      expect(JSON.parse((await shell.run(`fetch ${third} --json`)).stdout)).to.include({
        height: 2,
        value: 'three',
        token: third
      })
      expect((await shell.run(`read orders --from ${second} --tokens`)).stdout).to.equal(
        `${second}\ttwo\n${third}\tthree\n`
      )
      expect(first).to.have.length(107)
    })

    it('prints one object per line with --json', async () => {
      const { stdout, stderr } = await shell.run('append orders --tokens --json', 'one\ntwo\n')
      const tokens = stdout.trim().split('\n').map(line => JSON.parse(line))
      expect(tokens.map(({ height }) => height)).to.deep.equal([0, 1])
      expect(tokens[0]).to.have.all.keys('token', 'height', 'timestamp', 'provisional')
      expect(JSON.parse(stderr)).to.include({ appended: 2, firstHeight: 0, lastHeight: 1, lastToken: tokens[1].token })

      const blocks = (await shell.run('read orders --json')).stdout.trim().split('\n').map(line => JSON.parse(line))
      expect(blocks.map(block => block.value)).to.deep.equal(['one', 'two'])
      expect(blocks[0]).to.have.all.keys('height', 'token', 'time', 'key', 'headers', 'value')
    })

    it('appends files, all or none of them', async () => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-test-'))
      try {
        await writeFile(join(folder, 'a'), 'one\ntwo\n')
        await writeFile(join(folder, 'b'), 'three')
        shell.cwd = folder
        const missing = await shell.run('append orders a nothing')
        expect(missing.code).to.equal(1)
        expect(missing.stderr).to.match(/^catenary: InvalidArgument: .* nothing: ENOENT/)
        expect(missing.stderr).to.not.contain('appended')
        await mkdir(join(folder, 'folder'))
        expect(await shell.run('append orders a folder')).to.include({ code: 1, stdout: '' }).and.to.have.property(
          'stderr'
        ).that.matches(/^catenary: InvalidArgument: .*directory/)
        expect((await shell.run('read orders')).stdout).to.equal('')
        expect((await shell.run('append orders a b')).stderr).to.match(/^appended 3 records/)
        expect((await shell.run('read orders')).stdout).to.equal('one\ntwo\nthree\n')
        expect((await shell.run('read orders --from 1 --limit 1')).stdout).to.equal('two\n')
      } finally {
        await rm(folder, { recursive: true })
      }
    })

    it('appends length-prefixed records, and prints them in the same format', async () => {
      const records = Buffer.from([2, 0, 0, 0, 0xff, 0x0a, 0, 0, 0, 0])
      expect((await shell.run('append orders --binary', records)).code).to.equal(0)
      expect(Buffer.from((await shell.run('read orders --binary')).stdout, 'latin1')).to.deep.equal(records)
      expect(JSON.parse((await shell.run('read orders --limit 1 --json')).stdout)).to.deep.include({
        value: { base64: '/wo=' }
      })
    })

    it("accepts a part of a node's id if only one node matches", async () => {
      const { peerId } = shell.cluster.node(1)
      expect((await shell.run(`node info …${peerId.slice(-8)}`)).stdout).to.contain(peerId)
      expect(await shell.run('node info 12D3Koo')).to.include({ code: 2 }).and.have.property('stderr').that.contains(
        '3 nodes'
      )
      expect(await shell.run('node info zzzzzz')).to.include({ code: 2 }).and.have.property('stderr').that.contains(
        'no node'
      )
    })

    it('takes and prints the values of records with --binary', async () => {
      const input = Buffer.from([3, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 10, 65])
      await shell.run('stream create values')
      await shell.run('append values --binary', input)

      expect((await shell.run('read values')).stdout).to.equal('\0\0\0\n\nA\n')
      expect(Buffer.from((await shell.run('read values --binary')).stdout, 'latin1')).to.deep.equal(input)
    })

    it('prints records unchanged, with their keys, and accepts that output as input', async () => {
      for (const name of ['users', 'restored']) {
        await shell.run(`stream create ${name}`)
      }
      await shell.run('append users --key-separator : --tombstones --header source=import', 'ada:London\nalan:\n')
      const copied = await shell.run('read users --binary --encoded')
      expect(await shell.run('append restored --binary --encoded', Buffer.from(copied.stdout, 'latin1'))).to.include({
        code: 0
      })

      const read = async (name: string): Promise<unknown[]> =>
        (await shell.run(`--json read ${name}`)).stdout.trim().split('\n').map(line => {
          const { height: _, token: __, time: ___, ...content } = JSON.parse(line) as Record<string, unknown>
          return content
        })
      expect(await read('restored')).to.deep.equal(await read('users'))
      expect(await read('restored')).to.deep.equal([
        { key: 'ada', headers: [['source', 'import']], value: 'London' },
        { key: 'alan', headers: [['source', 'import']], tombstone: true }
      ])
      expect((await shell.run('append restored --binary --key-separator :')).stderr).to.match(
        /^catenary: Usage: .*--binary/
      )
      expect((await shell.run('read restored --binary --json')).stderr).to.match(/--binary.*--json/)
      expect((await shell.run('consume restored --group g --exec cat --format %v')).stderr).to.match(
        /^catenary: Usage: .*--format.*--exec/
      )
      expect((await shell.run('read restored --format %v --tokens')).stderr).to.match(
        /^catenary: Usage: .*--format.*--tokens/
      )
    })

    it('flushes what it has read when it is interrupted', async () => {
      const appending = shell.run('append orders')
      shell.stdin.write('one\ntwo\n')
      while (shell.cluster.log([...shell.cluster.logs.keys()][0] as string).data.length < 2) {
        await new Promise(resolve => setImmediate(resolve))
      }
      shell.interrupt.abort()

      expect(await appending).to.include({ code: 0 })
      shell.interrupt = new AbortController()
      expect((await shell.run('read orders')).stdout).to.equal('one\ntwo\n')
    })

    it('follows until it is interrupted', async () => {
      await shell.run('append orders', 'before\n')
      const node = shell.cluster.nodes
      node.forEach(({ reads }) => {
        reads.length = 0
      })
      const following = shell.run('follow orders')
      while (!node.some(({ reads }) => reads.some(({ waitMs }) => waitMs > 0))) {
        await new Promise(resolve => setImmediate(resolve))
      }
      const { interrupt } = shell
      await shell.run('append orders', 'one\n')
      setImmediate(() => {
        interrupt.abort()
      })

      expect(await following).to.include({ code: 0, stdout: 'one\n' }).and.to.have.property('stderr').that.contains(
        'height 1'
      )
    })

    it('changes settings, and shows them', async () => {
      expect(await shell.run('append orders --compression zstd', 'one\n')).to.include({ code: 0 })
      const changed = await shell.run(
        'stream alter orders --retention 7d --durability interval --compression none --json'
      )
      expect(JSON.parse(changed.stdout)).to.have.property('settings').that.deep.includes({
        durability: 'interval',
        compression: 'none',
        retention: { bytes: 0, ageMs: 604_800_000, segments: 0 }
      })
      expect((await shell.run('stream info orders')).stdout).to.match(/retention\s+1w/)
      expect(await shell.run('stream alter orders --retention 7')).to.include({ code: 2 })
    })

    it('trims before a position, which must be given', async () => {
      await shell.run('append orders', 'one\ntwo\n')
      const { code, stdout, stderr } = await shell.run('stream trim orders --before 1')
      expect({ code, stdout }).to.deep.equal({ code: 0, stdout: '' })
      expect(stderr).to.match(/^nothing to delete.* height 1\n.* height 0\n$/)
      await shell.run('append orders', 'three\n')
      const all = await shell.run('stream trim orders --before end --json')
      expect(JSON.parse(all.stdout)).to.deep.include({ deleted: { segments: 2, entries: 4 } })
      expect(await shell.run('stream trim orders')).to.include({ code: 2 }).and.to.have.property('stderr').that
        .contains('--before is missing')
    })

    it('locks and verifies', async () => {
      await shell.run('append orders', 'one\ntwo\n')
      expect(await shell.run('stream lock orders')).to.deep.equal({ code: 0, stdout: '', stderr: 'locked orders\n' })
      const { code, stdout } = await shell.run('stream verify orders')
      expect(code).to.equal(0)
      expect(stdout).to.contain('verified orders: 2 records in 1 segment').and.contain('1 certificate').and.contain(
        'the stream is locked'
      )
      expect(JSON.parse((await shell.run('stream verify orders --json')).stdout)).to.deep.include({
        genesis: true,
        entries: { data: 2, seal: 1, producers: 0 }
      })
      expect(await shell.run('append orders', 'late\n')).to.include({ code: 1 })
    })

    it('proves one block, with the seals in another file or not', async () => {
      shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-proof-'))
      try {
        const [stream] = shell.cluster.logs.keys()
        await shell.run('append orders', 'one\n')
        shell.cluster.log(stream!).seal(shell.cluster.shards)
        const [, token] = (await shell.run('append orders --tokens', 'two\nthree\n')).stdout.trim().split('\n')

        for (const [block, options] of [[token, ''], ['3', ''], ['3', '--seals seals.json']] as const) {
          const { code, stdout } = await shell.run(`prove orders ${block} ${options}`)
          expect(code).to.equal(0)
          await writeFile(join(shell.cwd, 'one.json'), stdout)
          const checked = await shell.run(`verify-proof one.json --json --stream ${stream} ${options}`)
          expect(JSON.parse(checked.stdout)).to.include({ isStreamConfirmed: true }).and.to.have.nested.property(
            'listed[0].token',
            token
          )
          expect(JSON.parse(checked.stdout)).to.have.property('listed').with.length(1)
        }
        expect((await shell.run('verify-proof one.json --any-stream')).stderr).to.match(/--seals|the seals lead to/)
        expect(await shell.run('prove orders 17')).to.include({ code: 1 }).and.to.have.property('stderr').that.matches(
          /RecordNotFound/
        )
        expect(await shell.run('prove orders nonsense')).to.include({ code: 2 })
      } finally {
        await rm(shell.cwd, { recursive: true })
      }
    })

    it('writes a proof, and verifies it after the cluster has stopped', async () => {
      shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-proof-'))
      try {
        const appended = await shell.run('append orders --proof r.json --tokens', 'one\ntwo\n')
        expect(appended).to.include({ code: 0 })
        expect(appended.stderr).to.match(/r\.json, signed by 2 copies\n/)
        shell.cluster.nodes.forEach(node => {
          node.kill()
        })

        await writeFile(join(shell.cwd, 'same'), 'one\ntwo\n')
        await writeFile(join(shell.cwd, 'other'), 'one\nthree\n')
        const [stream] = shell.cluster.logs.keys()
        const checked = await shell.run(`verify-proof r.json --input same --stream ${stream}`)
        expect(checked).to.include({ code: 0 })
        expect(checked.stdout).to.match(/^r\.json is valid: 2 records of orders, .* 2 of 3 copies/).and.contain(
          appended.stdout.split('\n')[1]
        )
        expect(checked.stdout).to.contain('2 of 3 signatures: one malicious node could get a contradicting receipt')
        expect(await shell.run(`verify-proof r.json r.json --stream ${stream}`)).to.include({ code: 0 })
          .and.have.property('stdout').that.contains('are both valid, and have the same history below height 2\n')
        expect(JSON.parse((await shell.run(`verify-proof r.json --json --stream ${stream}`)).stdout)).to.include({
          stream,
          isStreamConfirmed: true,
          name: 'orders',
          end: 2,
          copies: 3
        })
        expect(JSON.parse((await shell.run('verify-proof r.json --any-stream --json')).stdout)).to.include({
          stream,
          isStreamConfirmed: false
        })
        const unnamed = (await shell.run('verify-proof r.json --any-stream')).stdout
        expect(unnamed).to.contain('r.json is consistent: 2 records of a stream that its creator named orders').and
          .contain('--stream <id>').and.not.contain('holds')

        expect(await shell.run('verify-proof r.json --any-stream --input other')).to.include({ code: 1 }).and.to.have
          .property(
            'stderr'
          ).that.matches(/^catenary: InvalidProof: .*height 1 .*line 2 of other\n$/)
        expect((await shell.run('verify-proof r.json --stream nope')).stderr).to.match(
          /it is of stream b.* not of nope/
        )
        const file = await readFile(join(shell.cwd, 'r.json'), 'utf8')
        await writeFile(join(shell.cwd, 'r.json'), file.replace(/"signature": ".../, '"signature": "AAA'))
        expect((await shell.run('verify-proof r.json --any-stream')).stderr).to.match(
          /^catenary: InvalidCertificate: .* signature of 12D3.* is wrong\n$/
        )
        expect(await shell.run('verify-proof nothing.json --any-stream')).to.include({ code: 1 })
        expect(await shell.run('append orders --proof r.json --ack master', 'x\n')).to.include({ code: 2 })
      } finally {
        await rm(shell.cwd, { recursive: true })
      }
    })

    it('fails to verify what is broken', async () => {
      await shell.run('append orders', 'one\ntwo\n')
      for (const node of shell.cluster.nodes) {
        node.readAs = event =>
          event.type === 'frames'
            ? { ...event, bytes: Buffer.from(event.bytes).fill(~event.bytes[132]!, 132, 133) }
            : event
      }
      const { code, stderr } = await shell.run('stream verify orders')

      expect(code).to.equal(1)
      expect(stderr).to.match(/^catenary: BrokenChain: at height 0: .* \(from 12D3/)
    })

    it('shows a fork, with what proves it', async () => {
      await shell.run('append orders', 'one\n')
      const [log] = shell.cluster.logs.values()
      const [first, second] = [log!.receipt(), log!.receipt(log!.tail, { hash: Buffer.alloc(32, 7) })]
      expect((await shell.run('status')).stdout).to.not.contain('FORKED')
      shell.cluster.node(2).forks.push({ name: 'orders', height: 0, first, second, foundAt: 1_700_000_000_000_000 })

      const { stdout } = await shell.run('status')
      expect(stdout).to.match(/^Needs attention: 1 stream has forked/)
      expect(stdout).to.contain('FORKED STREAM').and.contain(hashToId(first.hash)).and.contain(hashToId(second.hash))
      const { nodes } = JSON.parse((await shell.run('status --json')).stdout) as {
        nodes: Array<{ forks: Array<{ stream: string, first: { signatures: unknown[] } }> }>
      }
      const [fork] = nodes.flatMap(node => node.forks)
      expect(fork).to.deep.include({ stream: log!.stream, height: 0, second: receiptToJson(second) })
    })

    it('reports nodes that do not answer while it retries, and retries until --timeout is over', async () => {
      for (const node of shell.cluster.nodes) {
        node.isDown = true
      }
      const { code, stdout, stderr } = await shell.run('stream create orders --timeout 2.5s')

      expect({ code, stdout }).to.deep.equal({ code: 1, stdout: '' })
      expect(stderr).to.match(/^.*3 of 3 node processes.*connection refused\ncatenary: ClusterUnavailable: /)
      expect((await shell.run('stream create orders --timeout 100ms')).stderr).to.match(
        /^catenary: ClusterUnavailable: /m
      )
    })

    it('shows the cluster, with nodes that are unreachable', async () => {
      shell.cluster.node(1).isDown = true
      const { code, stdout } = await shell.run('status')
      expect(code).to.equal(1)
      expect(stdout).to.match(/127\.0\.0\.1:1 +no response; /).and.match(/could not .*refused/)

      for (const node of shell.cluster.nodes) {
        node.isDown = true
      }
      expect(await shell.run('status')).to.include({ code: 1 })
    })
  })

  it('scrubs the segments of all nodes or of the named ones, and waits until they are done', async () => {
    const { code, stdout } = await shell.run('scrub --json')
    const { nodes } = JSON.parse(stdout) as { nodes: object[] }

    expect(code).to.equal(0)
    expect(nodes).to.have.length(shell.cluster.nodes.length)
    expect(nodes[0]).to.deep.include({ running: false, segments: 2, bytes: 300, damaged: 0, indexesMade: 1 })
    const { peerId } = shell.cluster.nodes[0]!
    expect((await shell.run(`scrub --node ${peerId}`)).stdout).to.contain(peerId)
    expect(JSON.parse((await shell.run(`scrub --json --node ${peerId.slice(-6)}`)).stdout)).to.deep.equal({
      nodes: nodes.filter(node => 'peerId' in node && node.peerId === peerId)
    })
    expect((await shell.run('scrub --node nobody')).code).to.equal(1)
  })

  it('passes cluster and node commands to the code that runs them', async () => {
    await shell.run('testnet --nodes 5 --data d --demo --input f')
    await shell.run('testnet --kafka --num-partitions 6 --no-auto-create-topics')
    const defaults = Object.fromEntries(Object.entries(withDefaults()).filter(([, value]) => value !== undefined))
    await shell.run('cluster init --nodes 4 dir')
    await shell.run('node --cluster c --data d --listen /tcp/1 --listen /tcp/2')
    await shell.run(
      'node --cluster c --data d --new-directory --scrub-period 0.5d --repair-delay 5s --repair-rate 1MiB ' +
        '--lost-after 10min --trim-delay 20s'
    )

    expect(shell.calls).to.deep.equal([
      {
        nodes: 5,
        data: 'd',
        demo: true,
        input: 'f',
        console: false,
        archive: false,
        kafka: false,
        kafkaDefaults: undefined,
        httpApiOrigins: undefined
      },
      {
        nodes: undefined,
        data: undefined,
        demo: false,
        input: undefined,
        console: false,
        archive: false,
        kafka: true,
        kafkaDefaults: { partitions: 6, autoCreateTopics: false },
        httpApiOrigins: undefined
      },
      { folder: 'dir', nodes: 4, hosts: undefined, port: undefined, zones: undefined },
      {
        ...defaults,
        cluster: 'c',
        data: 'd',
        init: false,
        listen: ['/tcp/1', '/tcp/2'],
        newDirectory: false,
        lowerEpochs: false,
        scrubPeriodMs: 604_800_000,
        repairDelayMs: 30_000,
        repairBytesPerSecond: 2 ** 26,
        lostAfterMs: 3_600_000,
        trimDelayMs: 3_600_000,
        dht: true,
        gossip: true,
        cells: 1,
        log: 'text',
        logLevel: 'warn'
      },
      {
        ...defaults,
        cluster: 'c',
        data: 'd',
        init: false,
        newDirectory: true,
        lowerEpochs: false,
        scrubPeriodMs: 43_200_000,
        repairDelayMs: 5_000,
        repairBytesPerSecond: 2 ** 20,
        lostAfterMs: 600_000,
        trimDelayMs: 20_000,
        dht: true,
        gossip: true,
        cells: 1,
        log: 'text',
        logLevel: 'warn'
      }
    ])
  })
})
