import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { ClosedError } from '../../src/base/errors.js'
import { PartitionErasures } from '../../src/client/admin/erasures.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand, Sink } from '../cluster/run-command.js'
import { patch } from '../simulation/patch.js'
import type { CommandOptions } from '../cluster/run-command.js'

/** With three partitions, `a` is in partition 1, `b` and `d` in 2, and `g` in 0. */
const INPUT = 'a:1\nb:2\ng:3\na:4\nd:5\n'

describe('the commands, for a stream with partitions', () => {
  let cluster: LocalCluster

  before(async () => {
    cluster = await LocalCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
  })

  const run = async (line: string, options?: CommandOptions): ReturnType<typeof runCommand> =>
    await runCommand(cluster, line.match(/'[^']*'|\S+/g)!.map(word => word.replaceAll("'", '')), options)
  const catenary = async (line: string, input = ''): Promise<string> => {
    const { code, stdout, stderr } = await run(line, { input })
    expect(code, `${line}: ${stderr}`).to.equal(0)
    return stdout
  }
  const linesOf = async (line: string): Promise<string[]> => (await catenary(line)).split('\n').slice(0, -1).sort()
  /** Returns the tokens of the input's records. */
  const fill = async (name: string): Promise<string[]> => {
    await catenary(`stream create ${name} --partitions 3 --content records --segment-size 1MiB`)
    return (await catenary(`append ${name} --key-separator : --tokens`, INPUT)).trim().split('\n')
  }

  it('append each line once with --id', async () => {
    await catenary('stream create imports --partitions 2 --content records --segment-size 1MiB')
    const first = await catenary('append imports --id run-1 --tokens', 'a\nb\n')

    expect(await catenary('append imports --id run-1 --tokens', 'a\nb\n')).to.equal(first)
    expect(JSON.parse(await catenary('append imports --id run-1 --json --skip-lines 1', 'a\nb\nc\n')))
      .to.deep.equal({ appended: 1, repeated: 1 })
    expect(await linesOf('read imports --format %v,%H'))
      .to.deep.equal(['a,catenary-id=run-1', 'b,catenary-id=run-1/2', 'c,catenary-id=run-1/3'])
  })

  it('say how to append records whose ids are in use', async () => {
    await catenary('stream create twice --content records --segment-size 1MiB')
    const line = 'append twice --header catenary-id=same'
    const { code, stderr } = await run(line, { input: 'a\nb\n' })

    expect(code).to.equal(1)
    expect(stderr).to.include('to append these records under new ids, add --id')
    await catenary(`${line} --id new`, 'a\nb\n')
    expect(await linesOf('read twice --last 2 --format %v,%H')).to.deep.equal([
      'a,catenary-id=new',
      'b,catenary-id=new/2'
    ])
  })

  it('sign records, show their authors, and skip the records of others', async () => {
    const { peerId } = await cluster.operator()
    await writeFile(join(cluster.dir, 'signed.txt'), 'mine\n')
    await catenary('stream create audit --partitions 2 --content records --segment-size 1MiB')
    const unsigned = (await catenary('append audit/1 --tokens', 'anyone\n')).trim()
    await catenary('append audit/1 signed.txt --sign --proof signed.json')
    const { stdout, stderr } = await run(`read audit --author ${peerId}`)

    expect(stdout).to.equal('mine\n')
    expect(stderr).to.match(/^skipped: The record at height 0 of audit\/1 .* no signature\n$/)
    expect(await linesOf('read audit --format %v,%a')).to.deep.equal(['anyone,', `mine,${peerId}`])
    expect(await linesOf('verify-proof signed.json --any-stream --input signed.txt')).to.include(`author    ${peerId}`)
    expect(await catenary(`consume audit --group g --from start --limit 1 --author ${peerId}`)).to.equal('mine\n')
    expect(await run(`fetch ${unsigned} --author ${peerId}`)).to.include({ code: 1, stdout: '' })

    await catenary('stream create roles --require-signatures --key-index --segment-size 1MiB')
    await catenary('table put roles ada admin')
    await catenary(`key name ${peerId} auditor`)
    expect(await catenary('table get roles ada --author auditor')).to.equal('admin\n')
    expect(await catenary('stream info roles')).to.match(/signatures +required/)
  })

  it('append by key, print tokens in the order of the input, and read all partitions or one', async () => {
    const tokens = await fill('clicks')
    const { stream: id } = JSON.parse(await catenary('stream info clicks --json')) as { stream: string }

    expect(await linesOf("read clicks --format '%p:%h %k %v'"))
      .to.deep.equal(['0:0 g 3', '1:0 a 1', '1:1 a 4', '2:0 b 2', '2:1 d 5'])
    expect(await linesOf("read clicks --format '%v %t'")).to.deep.equal(tokens.map((token, at) => `${at + 1} ${token}`))
    expect(await linesOf(`read ${id}`)).to.have.length(5)
    expect(await linesOf('read clicks --partition 2')).to.deep.equal(['2', '5'])
    expect(await linesOf('read clicks/0')).to.deep.equal(['3'])
    expect(await linesOf('read clicks --from 1:1,2:2 --until 1:2,2:2')).to.deep.equal(['4'])
    expect(JSON.parse(await catenary(`fetch ${tokens[1]} --json`))).to.include({ partition: 2, height: 0 })

    const { stdout, stderr } = await run('read clicks --limit 2')
    const rest = await catenary(`read clicks --from ${/use --from (\S+)/.exec(stderr)![1]}`)
    expect((stdout + rest).trim().split('\n')).to.have.members([...'12345'])
  })

  it('list it as one row, show its partitions, and verify, prove, trim and lock all of them', async () => {
    const tokens = await fill('visits')

    expect((await catenary('stream list')).match(/^visits.*? \d+ +\w+ +\d+/gm)!.map(row => row.split(/ +/)))
      .to.deep.equal([['visits', '3', 'open', '5']])
    expect(await catenary('stream info visits')).to.match(
      /partitions +3\s[^]*\n0 +\S+.* open +1 [^]*\n2 +\S+.* open +2 /
    )
    expect((await catenary('stream verify visits')).match(/^verified \S+ \d+/gm))
      .to.deep.equal(['verified visits/0: 1', 'verified visits/1: 2', 'verified visits/2: 2'])
    await writeFile(join(cluster.dir, 'proof.json'), await catenary(`prove visits ${tokens[4]}`))
    const { stream: id } = JSON.parse(await catenary('stream info visits --json')) as { stream: string }
    expect(await catenary(`verify-proof proof.json --stream ${id}`)).to.contain('is valid: 1 record of visits/2')
    expect((await run(`stream erase visits ${tokens[0]} ${tokens[1]}`)).stderr.match(/1 record of \S+/g))
      .to.deep.equal(['1 record of visits/1', '1 record of visits/2'])

    await catenary('stream alter visits --retention 3d')
    expect(await catenary('stream alter visits/2')).to.match(/retention +3d/)
    await catenary('stream trim visits --before end')
    expect(await catenary('read visits')).to.equal('')
    await catenary('stream lock visits')
    expect(JSON.parse(await catenary('stream info visits --json'))).to.include({ locked: true })
    await catenary('stream remove visits')
    await catenary('stream undelete visits')
    expect((await run('stream undelete visits')).stderr.split('\n').slice(1))
      .to.deep.equal(['to list the streams that can be undeleted: catenary stream list --removed', ''])
  })

  it('fail an erasure by key that reaches only some partitions, and report each of the others', async () => {
    await fill('people')
    await catenary('stream alter people/2 --no-erasable')
    await catenary('append people --partition 2 --key-separator :', 'a:misplaced\n')
    const refused = await run('stream erase people --record-key a')
    expect(refused.code).to.equal(1)
    expect(refused.stderr).to.match(/^catenary: NotErasable/m)
    expect(await (await (await cluster.connect()).openStream('people')).erasures.list()).to.deep.equal([])

    // A partition may also refuse its request after the check has passed.
    const undo = patch(PartitionErasures.prototype, 'checkPart', () => async () => 0)
    const { code, stderr } = await run('stream erase people --record-key a').finally(undo)

    expect(code).to.equal(1)
    expect(stderr).to.match(/stream erase people\/1 --cancel \d+\n[^]*incomplete\. people\/2 can't be erased/)
  })

  it('read the newest blocks of all partitions with --last, also below the horizon of a compaction', async () => {
    await catenary('stream create rates --partitions 3 --compact')
    for (const line of INPUT.trim().split('\n')) {
      await catenary('append rates --key-separator :', `${line}\n`)
    }

    expect(await linesOf('read rates --last 0')).to.deep.equal([])
    expect(await linesOf('read rates --last 3')).to.deep.equal(['3', '4', '5'])
    expect(await linesOf('read rates --last 2 --until 0:1,1:1,2:1')).to.deep.equal(['2', '3'])
    expect(await linesOf('follow rates --last 1 --limit 1')).to.deep.equal(['5'])
    await catenary('table delete rates b')
    await catenary('stream alter rates --keep-tombstones 0')
    await catenary('stream compact rates')
    await catenary('table put rates e 6')
    await catenary('stream compact rates')
    expect(await linesOf('read rates --last 2')).to.deep.equal(['5', '6'])
    expect(await linesOf('read rates --last 9')).to.deep.equal(['3', '4', '5', '6'])
  })

  it('name the first of several partitions as they do the others', async () => {
    await fill('legs')
    // On a busy machine, the node reports too much load, and the command then exits with 1.
    const { stdout } = await run('status --copies')

    expect([...new Set(stdout.match(/^legs\S*/gm))]).to.deep.equal([
      'legs/0',
      'legs/1',
      'legs/2'
    ])
    expect(JSON.parse(await catenary('stream info legs/0 --json'))).to.include({ name: 'legs/0' })
    expect(JSON.parse(await catenary('stream info legs --json'))).to.include({ name: 'legs' })
  })

  it('ask for a partition, or for the whole stream', async () => {
    const [token] = await fill('carts')
    await catenary('group create carts billing --from end')
    const forOne = [
      'read carts --from 1',
      `read carts --from ${token}`,
      `read carts --after ${token}`,
      'append carts --proof proof.json',
      'prove carts 0',
      'publish carts log --origin example.com/carts --once',
      'stream trim carts --before 1',
      'stream erase carts 0',
      'stream recover carts --accept-loss',
      'group skip carts billing 0',
      'group reset carts billing --to 0'
    ]
    const forWhole = [
      'stream remove carts/0',
      'stream remove carts/1',
      'stream alter carts/0 --admins *',
      'stream alter carts/1 --partitions 4',
      'group delete carts/0 billing'
    ]
    for (const [lines, words] of [[forOne, /to one partition/], [forWhole, /Name the whole stream, carts/]] as const) {
      for (const line of lines) {
        const { code, stderr } = await run(line)
        expect([code, stderr.match(words)?.length], `${line}: ${stderr}`).to.deep.equal([1, 1])
      }
    }
    expect((await run('read carts --partition 3')).stderr).to.contain('its partitions are 0 to 2')
    expect((await run('stream alter carts --partitions 2')).code).to.equal(1)
    expect((await run('stream create wide --partitions 1025')).code).to.equal(2)
  })

  it('consume it as a group, and manage dead letters by partition', async () => {
    await fill('jobs')
    const script = 'read value; [ "$value" != 4 ] || { echo bad in $CATENARY_PARTITION >&2; exit 1; }'
    const stop = new AbortController()
    const consuming = run(`consume jobs --group workers --from start --max-deliveries 1 --exec '${script}'`, {
      interrupt: stop.signal
    })
    await eventually('all is handled', async () => /lag +0 records/.test((await run('group info jobs workers')).stdout))
    stop.abort(new ClosedError('interrupted'))
    await consuming

    expect(await catenary('group dead-letters jobs workers')).to.match(/^1:1 \d \S+ bad in 1\n$/)
    await catenary('group retry jobs workers 1:1')
    expect(await catenary('consume jobs --group workers --limit 1')).to.equal('4\n')
    await catenary('group reset jobs workers --to 0:1,1:2,2:1')
    expect(JSON.parse(await catenary('group info jobs workers --json'))).to.include({ floor: '0:1,1:2,2:1' })
    expect(await catenary('group list jobs')).to.equal('workers\n')
    await catenary('group delete jobs workers')
  })

  it('pipe it into a stream without partitions', async () => {
    await fill('sales')
    await catenary('stream lock sales')
    await catenary('stream create ledger --content records')

    expect((await run('pipe sales ledger --name all')).stderr).to.match(/below position 0:\d+,1:\d+,2:\d+ processed/)
    expect(await linesOf('read ledger')).to.deep.equal([...'12345'])
    expect((await catenary('pipeline list ledger')).match(/^all +\d +stopped/gm)).to.have.length(3)
    expect(await catenary('pipeline verify ledger all')).to.contain('verified 5 records')
    await catenary('pipeline delete ledger all')
    expect(await catenary('pipeline list ledger')).to.contain('no pipelines')
  })

  it('erase the copies of a record in whichever partition a pipeline has put them', async () => {
    await catenary('stream create forms --content records')
    await catenary('append forms --key-separator :', 'a:1\nb:2\nc:3\nd:4\ne:5\n')
    await catenary('stream lock forms')
    await catenary('stream create answers --content records --partitions 3')
    await catenary('pipe forms answers --name all')
    await catenary('stream erase forms 0 1 2 --now --yes')
    await catenary('stream erasures forms --wait')

    expect(await linesOf('read answers')).to.deep.equal([...'45'])
  })

  it('follow a stream while it gets more partitions', async () => {
    await fill('logs')
    const stop = new AbortController()
    const [stdout, stderr] = [new Sink(), new Sink()]
    const following = run('follow logs --from 0:1,1:2,2:2', { interrupt: stop.signal, stdout, stderr })
    await catenary('append logs --key-separator :', 'a:6\n')
    await eventually('the first line is read', () => stdout.text === '6\n')
    await catenary('stream alter logs --partitions 7')
    await catenary('append logs --key-separator :', 'a:7\n')
    await eventually('the second line is read', () => stdout.text === '6\n7\n')
    stop.abort(new ClosedError('interrupted'))

    expect((await following).code).to.equal(0)
    expect(stderr.text).to.contain('to continue, use --from 0:')
  })
})
