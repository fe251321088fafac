import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { FakeShell } from './support.js'

describe('catenary with a stream of records', () => {
  let shell: FakeShell

  beforeEach(async () => {
    shell = new FakeShell()
    await shell.run('stream create users')
  })

  it('names --key-separator for a line without the key that a compacted stream needs', async () => {
    await shell.run('stream create prices --compact')

    expect((await shell.run('append prices', 'apple:1\n')).stderr)
      .to.match(/the line "apple:1" has no key.* --key-separator ':'\nnothing was appended\n/)
    expect((await shell.run('append prices --key-separator :', 'apple:1\npear\nplum:2\n')).stderr)
      .to.match(/the line "pear" has no key.* --key-separator.*\nappended 1 record [^]* use --skip-lines 2\n$/)
  })

  it('appends lines with keys, headers and tombstones, and prints what is asked for', async () => {
    expect(
      await shell.run(
        'append users --key-separator : --header source=import --header a=b=c --tombstones',
        'ada:London: N1\nalan:\nnobody\n'
      )
    ).to.include({ code: 0 })
    expect((await shell.run('read users')).stdout).to.equal('London: N1\n\nnobody\n')
    expect((await shell.run('read users --format %h|%k|%v|%H|%%\\t.')).stdout).to.equal(
      '0|ada|London: N1|source=import,a=b=c|%\t.\n1|alan||source=import,a=b=c|%\t.\n2||nobody|source=import,a=b=c|%\t.\n'
    )
    const blocks = (await shell.run('read users --json')).stdout.trim().split('\n').map(line =>
      JSON.parse(line) as Record<string, unknown>
    )
    const headers = [['source', 'import'], ['a', 'b=c']]
    expect(blocks.map(({ height: _, token: __, time: ___, ...content }) => content)).to.deep.equal([
      { key: 'ada', value: 'London: N1', headers },
      { key: 'alan', tombstone: true, headers },
      { key: null, value: 'nobody', headers }
    ])
    expect((await shell.run('stream info users')).stdout).to.match(/content +records/)
  })

  it('fetches what read shows', async () => {
    await shell.run('append users --key-separator :', 'ada:London\n')
    const token = (await shell.run('read users --format %t')).stdout.trim()
    expect((await shell.run(`fetch ${token}`)).stdout).to.equal('London')
    expect(JSON.parse((await shell.run(`fetch ${token} --json`)).stdout)).to.include({ key: 'ada', value: 'London' })
  })

  it('shows the record of a proof without control characters, and saves its value', async () => {
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-records-'))
    try {
      await writeFile(join(shell.cwd, 'user'), 'ada:\u009b2JLondon\n')
      await shell.run('append users user --proof r.json --key-separator : --header source=import')
      const { code, stdout } = await shell.run('verify-proof r.json --any-stream --out value')

      expect([code, stdout.split('\n').find(line => line.startsWith(' '))!.trim()]).to.deep.equal([
        0,
        '{"key":"ada","headers":[["source","import"]],"value":"\\u{9b}2JLondon"}'
      ])
      expect(await readFile(join(shell.cwd, 'value'), 'utf8')).to.equal('\u009b2JLondon')
      expect(JSON.parse((await shell.run('verify-proof r.json --any-stream --json')).stdout)).to.have.nested.property(
        'listed[0].key',
        'ada'
      )
      expect((await shell.run('verify-proof r.json --any-stream --out r.json')).stderr).to.contain(
        'it is also the input'
      )
    } finally {
      await rm(shell.cwd, { recursive: true })
    }
  })

  it('proves lines that were appended as records, in the form in which they were stored', async () => {
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-records-'))
    try {
      await writeFile(join(shell.cwd, 'users'), 'ada:London\nalan:\n')
      const how = '--key-separator : --header source=import --tombstones'
      expect(await shell.run(`append users users --proof r.json ${how}`)).to.include({ code: 0 })
      expect(await shell.run(`verify-proof r.json --any-stream --input users ${how}`)).to.include({ code: 0 })
      expect((await shell.run('verify-proof r.json --any-stream --input users')).stderr).to.match(
        /height 0 .*line 1 of users.*--key-separator/
      )
    } finally {
      await rm(shell.cwd, { recursive: true })
    }
  })

  it('prints the bytes of a stream of bytes in a format, too, which has no keys', async () => {
    await shell.run('stream create lines --content bytes')
    await shell.run('append lines', 'one\n')
    expect((await shell.run('read lines --format [%h|%k|%H|%v]')).stdout).to.equal('[0|||one]\n')
    expect(await shell.run('append lines --key-separator :', 'a:b\n')).to.include({ code: 1 }).and.to.have.property(
      'stderr'
    ).that.matches(/^catenary: InvalidArgument: .*without --content bytes\n$/)
  })

  it('refuses --encoded without --binary', async () => {
    for (const command of ['append', 'read']) {
      expect(await shell.run(`${command} users --encoded`)).to.include({ code: 2 })
        .and.have.property('stderr').that.contains('--encoded requires --binary')
    }
  })

  it('refuses --encoded for a stream of bytes, where the encoding would count as data', async () => {
    const record = Buffer.from('0400000000000076', 'hex')
    await shell.run('stream create raw --content bytes')
    for (const command of ['append', 'read']) {
      expect(await shell.run(`${command} raw --binary --encoded`, record)).to.include({ code: 1 })
        .and.have.property('stderr').that.contains('raw is a stream of bytes, which has no encoded records')
    }

    expect((await shell.run('read raw')).stdout).to.equal('')
  })

  it('advises --encoded for the binary input of a compacted stream, whose records need keys', async () => {
    await shell.run('stream create latest --compact')

    expect(await shell.run('append latest --binary', Buffer.from('0100000076', 'hex'))).to.include({ code: 1 })
      .and.have.property('stderr').that.contains('--encoded').and.not.contains('--key-separator')
  })

  it('reports that an invalid record was not written, and how to skip it', async () => {
    const blocks = ['00000076', '0900', '00000077'].map(hex => Buffer.from(hex, 'hex'))
    const input = Buffer.concat(blocks.flatMap(block => [Buffer.from([block.length, 0, 0, 0]), block]))
    const { code, stderr } = await shell.run('append users --binary --encoded', input)
    expect(code).to.equal(1)
    expect(stderr).to.match(/appended 1 record at height 0, up to record 1 /).and.contain('--skip-lines 2\n').and.not
      .contain('may have been written')
    expect((await shell.run('append users --binary --encoded --skip-lines 2', input)).code).to.equal(0)
    expect((await shell.run('read users')).stdout).to.equal('v\nw\n')
  })

  it('reports invalid arguments', async () => {
    expect((await shell.run('append users --header nothing')).stderr).to.contain('--header: invalid value nothing')
    expect((await shell.run('read users --format %x')).stderr).to.contain('--format: invalid field %x')
    expect((await shell.run('read users --format %')).stderr).to.contain('--format: invalid field %')
    expect(await shell.run('read users --format %v --json')).to.include({ code: 2 }).and.have.property('stderr').that
      .contains('--json')
  })
})
