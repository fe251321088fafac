import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { NotAllowedError } from '../../src/base/errors.js'
import { FakeShell } from './support.js'

const TOO_LONG = 'x'.repeat(200_000)

function record (data: string): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32LE(data.length)
  return Buffer.concat([length, Buffer.from(data)])
}

describe('catenary append', () => {
  let shell: FakeShell

  beforeEach(async () => {
    shell = new FakeShell()
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-test-'))
    await shell.run('stream create orders --segment-size 1MiB')
  })

  afterEach(async () => {
    await rm(shell.cwd, { recursive: true })
  })

  const write = async (name: string, data: string | Uint8Array): Promise<void> => {
    await writeFile(join(shell.cwd, name), data)
  }
  const lines = async (): Promise<string[]> => {
    const blocks = (await shell.run('read orders --json')).stdout.trim().split('\n').filter(line => line !== '')
    // A value that is JSON keeps its text, and comes last.
    return blocks.map(line => (JSON.parse(line) as { value?: string }).value ?? /"json":(.*)}$/.exec(line)![1]!)
  }
  const lastToken = async (): Promise<string> => {
    const blocks = (await shell.run('read orders --json')).stdout.trim().split('\n')
    return (JSON.parse(blocks.at(-1)!) as { token: string }).token
  }
  const written = async (count: number): Promise<void> => {
    while (shell.cluster.log([...shell.cluster.logs.keys()].at(-1)!).data.length < count) {
      await new Promise(resolve => setImmediate(resolve))
    }
  }

  it('leaves out the half-written last line of a log, but not that of another file', async () => {
    await write('app.log', 'one\ntw')
    await write('export.csv', 'three\nfour')
    const { code, stderr } = await shell.run('append orders app.log export.csv')

    expect(await lines()).to.deep.equal(['one', 'three', 'four'])
    expect(code).to.equal(0)
    expect(stderr).to.match(/^left out the last line of app\.log: .* pass the file on standard input\n/)
  })

  describe('takes bytes as they are', () => {
    it('except for the carriage return of CRLF, unless an option keeps it', async () => {
      await write('crlf.csv', 'one,1\r\n\r\ntwo,\r2\r\n')
      await shell.run('append orders crlf.csv --no-crlf')
      expect(await lines()).to.deep.equal(['one,1\r', '\r', 'two,\r2\r'])
      expect((await shell.run('read orders')).stdout).to.equal('one,1\r\n\r\ntwo,\r2\r\n')

      expect((await shell.run('append orders crlf.csv')).stderr).to.contain('the input has 1 empty line')
      expect((await lines()).slice(3)).to.deep.equal(['one,1', '', 'two,\r2'])
    })

    it('of a file whose name begins with a dash, after two dashes', async () => {
      await write('-dash.txt', 'one\n')
      await write('-1', 'two\n')
      await write('--json', 'three\n')
      expect(await shell.run('append orders -- -dash.txt -1 --json')).to.include({ code: 0 })
      expect(await lines()).to.deep.equal(['one', 'two', 'three'])
      expect(await shell.run('append orders -- -missing')).to.include({ code: 1 }).and.to.have.property('stderr').that
        .matches(/^catenary: InvalidArgument: .*-missing: ENOENT/)
    })

    it('of files whose names look like numbers, and of streams whose names look like options', async () => {
      for (const name of ['1e3', '0x10', '007', '1.0']) {
        await write(name, `${name}\n`)
      }
      expect(await shell.run('append orders 1e3 0x10 007 1.0')).to.include({ code: 0 })
      expect(await lines()).to.deep.equal(['1e3', '0x10', '007', '1.0'])

      expect((await shell.run('stream create -- --odd')).stderr).to.equal('created --odd\n')
      expect(await shell.run('append -- --odd 007')).to.include({ code: 0 })
      expect((await shell.run('read -- --odd')).stdout).to.equal('007\n')
      expect((await shell.run('stream create --json -- too many')).stderr).to.contain('argument many').and.not.contain(
        '\0'
      )
    })
  })

  describe('rejects invalid input before it appends anything', () => {
    for (
      const [what, line, message] of [
        ['a file that is not there', 'append orders one nothing', /^catenary: InvalidArgument: .*nothing: ENOENT/],
        ['a folder', 'append orders one folder', /^catenary: InvalidArgument: .*read folder: /],
        [
          'a proof in no folder',
          'append orders one --proof no/r.json',
          /^catenary: InvalidArgument: .*no\/r.json: ENOENT/
        ],
        ['a folder as the proof', 'append orders one --proof folder', /^catenary: InvalidArgument: .*write folder: /],
        ['the input as the proof', 'append orders one --proof ./one', /^catenary: InvalidArgument: .*write .\/one: /]
      ] as const
    ) {
      it(what, async () => {
        await write('one', 'one\n')
        await mkdir(join(shell.cwd, 'folder'))
        const ran = await shell.run(line)

        expect(ran).to.include({ code: 1, stdout: '' })
        expect(ran.stderr).to.match(message)
        expect(await lines()).to.deep.equal([])
        expect(await readFile(join(shell.cwd, 'one'), 'utf8')).to.equal('one\n')
      })
    }
  })

  describe('that ends in the middle', () => {
    it('reports which lines of a pipe were appended, and prints a command that appends the rest', async () => {
      const input = `one\ntwo\n${TOO_LONG}\nfour\n`
      const { code, stdout, stderr } = await shell.run('append orders', input)

      expect(code).to.equal(1)
      expect(stdout).to.equal('')
      const [error, done, next, skip, ...more] = stderr.split('\n')
      expect(error).to.match(/^catenary: TooLarge: Line 3 /)
      expect(done).to.match(/^appended 2 records at heights 0 to 1, up to line 2 /).and.contain(await lastToken())
      expect(next).to.match(/^a pipe can't be read again\. .* --skip-lines 2$/)
      expect(skip).to.match(/ --skip-lines 3$/)
      expect(more).to.deep.equal([''])

      expect(await shell.run('append orders --skip-lines 2', input)).to.include({ code: 1 })
      expect((await shell.run('append orders --skip-lines 2', input)).stderr).to.match(
        /Line 3 is .*\nnothing was appended\n.*--skip-lines 3\n/
      )
      expect(await shell.run('append orders --skip-lines 3', input)).to.include({ code: 0 })
      expect(await lines()).to.deep.equal(['one', 'two', 'four'])
    })

    it('reports the last appended line and its file, also as a JSON object', async () => {
      await write('a', 'one\ntwo')
      await write('b', `three\nfour\n${TOO_LONG}`)
      const { code, stderr } = await shell.run('append orders a b --json')

      expect(code).to.equal(1)
      expect(JSON.parse(stderr)).to.include({
        error: 'TooLarge',
        code: 'CATENARY_TOO_LARGE',
        retryable: false,
        appended: 4,
        firstHeight: 0,
        lastHeight: 3,
        lastToken: await lastToken(),
        source: 'b',
        line: 2,
        unknown: 0,
        skip: 4
      })
      await write('b', 'three\nfour\nfive')
      expect(await shell.run('append orders a b --skip-lines 4')).to.include({ code: 0 })
      expect(await lines()).to.deep.equal(['one', 'two', 'three', 'four', 'five'])
      expect((await shell.run('append orders a b --skip-lines 5')).stderr).to.match(/^appended 0 records in /)
      expect((await shell.run('append orders a b --skip-lines 6')).stderr).to.match(
        /^catenary: InvalidArgument: .*6 lines/
      )
    })

    it('appends no part of a record, and resumes at the start of one', async () => {
      const input = Buffer.concat(['one', 'two', 'three'].map(record))
      const { code, stderr } = await shell.run('append orders --binary', input.subarray(0, -1))

      expect(code).to.equal(1)
      expect(stderr).to.match(
        /^catenary: Protocol: the input ends within record 3\nappended 2 records .*, up to record 2 of standard input; .*\n.* --skip-lines 2\n$/
      )
      expect(await lines()).to.deep.equal(['one', 'two'])
      expect(await shell.run('append orders --binary --skip-lines 2', input)).to.include({ code: 0 })
      expect(await lines()).to.deep.equal(['one', 'two', 'three'])
    })

    it('reports that nothing was appended when it is interrupted before it begins', async () => {
      shell.interrupt.abort()
      const { code, stderr } = await shell.run('append orders', 'one\n')
      shell.interrupt = new AbortController()

      expect(code).to.equal(1)
      expect(stderr).to.match(/\nnothing was appended\n$/)
    })

    it('appends no part of a line when it is interrupted, and reports that', async () => {
      const appending = shell.run('append orders')
      shell.stdin.write('one\ntwo\nthr')
      await written(2)
      shell.interrupt.abort()
      const { code, stderr } = await appending

      // a user who types, or follows a source, has no other way to end the input
      expect(code).to.equal(0)
      expect(stderr).to.match(
        /^interrupted\nappended 2 records at heights 0 to 1, up to line 2 of standard input; .*\n.*incomplete.*\n.* --skip-lines 2\n$/
      )
      shell.interrupt = new AbortController()
      expect(await lines()).to.deep.equal(['one', 'two'])
    })

    it('still writes the proof of what was appended', async () => {
      const { code, stderr } = await shell.run('append orders --proof r.json', `one\n${TOO_LONG}\n`)

      expect(code).to.equal(1)
      expect(stderr).to.contain('--skip-lines 1 and another file for --proof').and.contain('to r.json')
      expect((await shell.run('verify-proof r.json --any-stream')).stdout).to.match(
        /^r\.json is consistent: 1 record .* orders/
      )
    })

    it('reports it if everything was appended but the proof is missing', async () => {
      shell.cluster.nodes.forEach(node => {
        node.certifiesWith = []
      })
      const { code, stderr } = await shell.run('append orders --proof r.json', 'one\ntwo\n')

      expect(code).to.equal(1)
      expect(stderr).to.match(
        /^catenary: InvalidCertificate: .*\nappended 2 records at heights 0 to 1, up to line 2 .*\n.*without a proof.*\n$/
      )
    })

    it('reports refused lines as not appended', async () => {
      shell.cluster.nodes.forEach(node => {
        node.appendErrors.push(new NotAllowedError('me', 'write', 'orders'))
      })
      const { code, stderr } = await shell.run('append orders', 'one\ntwo\n')

      expect(code).to.equal(1)
      expect(stderr).to.match(/^catenary: NotAllowed: [^\n]*\nnothing was appended\n$/)
    })

    it('does not count lines that were not acknowledged', async () => {
      shell.cluster.nodes.forEach(node => {
        node.ackAs = ack => ({ ...ack, lastHash: Buffer.alloc(32) })
      })
      const { code, stderr } = await shell.run('append orders', 'one\ntwo\n')

      expect(code).to.equal(1)
      expect(stderr).to.match(/^catenary: BrokenChain: [^\n]*\n.*up to 2 may have been written.*\n$/)
    })
  })

  describe('proves', () => {
    const holds = async (data: string): Promise<string> => {
      const { code, stdout, stderr } = await shell.run(`verify-proof r.json --any-stream ${data}`)
      return code === 0 ? /in \d+ proofs$/m.exec(stdout)?.[0] ?? 'holds' : stderr
    }

    for (
      const [what, options, data] of [
        ['lines that end in carriage returns', '', 'one,1\r\n\r\ntwo,2\r\n'],
        ['lines whose carriage returns were taken off', '--crlf', 'one,1\r\n\r\ntwo,2\r\n'],
        ['a last line without an end', '', 'one\ntwo'],
        ['records', '--binary', Buffer.concat(['one\n', '', 'two'].map(record))],
        ['the input after skipped lines', '--skip-lines 1', 'one\ntwo\nthree\n'],
        [
          'the input after skipped records',
          '--binary --skip-lines 2',
          Buffer.concat(['one', 'two', 'three'].map(record))
        ]
      ] as const
    ) {
      it(`${what}, by the file that was appended`, async () => {
        await write('data', data)
        expect(await shell.run(`append orders data --proof r.json ${options}`)).to.include({ code: 0 })
        const skip = /--skip-\S+ \d+/.exec(options)?.[0] ?? ''

        expect(await holds(`--input data ${skip}`)).to.equal('holds')
        await write('other', Buffer.concat([Buffer.from(data), Buffer.from([4, 0, 0, 0, 10, 10, 10, 10])]))
        expect(await holds(`--input other ${skip}`)).to.match(/^catenary: InvalidProof: .*(line|record) \d of other/)
      })
    }

    it('a whole file that a program has appended as one value', async () => {
      await write('whole', 'one\ntwo\n')
      await shell.run('append orders --binary --proof r.json', record('one\ntwo\n'))

      expect(await holds('--input whole')).to.equal('holds')
    })

    it('several files, and reports which line differs', async () => {
      await write('a', 'one\ntwo')
      await write('b', 'three\n')
      await shell.run('append orders a b --proof r.json')

      expect(await holds('--input a --input b')).to.equal('holds')
      expect(await holds('--input b --input a')).to.contain('line 1 of b')
      expect(await holds('--input a')).to.contain('height 2')
      expect(await holds('--input a --input nothing')).to.contain('read nothing: ')
    })

    it("an input that lacks other writers' records only on request, and counts these", async () => {
      await write('data', 'one\n')
      await shell.run('append orders data')
      await shell.run('append orders', 'of another\n')
      await write('r.json', (await shell.run('prove orders --from start')).stdout)

      expect(await holds('--input data')).to.contain('the input lacks 1 record of other writers')
      expect((await shell.run('verify-proof r.json --any-stream --input data --other-writers')).stdout)
        .to.contain("not checked: 1 record of other writers, which the input doesn't have")
      expect(
        JSON.parse((await shell.run('verify-proof r.json --any-stream --input data --other-writers --json')).stdout)
      )
        .to.include({ notInInput: 1 })
    })

    it('a large input in pieces, while other clients write', async () => {
      await shell.run('stream create much --segment-size 1GiB')
      await write('data', Array.from({ length: 100 }, (_, index) => `${index} ${'x'.repeat(100_000)}\n`).join(''))
      const appending = shell.run('append much data --proof r.json')
      await written(1)
      await shell.run('append much', 'of another\n')

      expect((await appending).stderr).to.match(/ to r\.json/)
      expect(await holds('--input data --other-writers')).to.equal('in 2 proofs')
    })
  })
})
