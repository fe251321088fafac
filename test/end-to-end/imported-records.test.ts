import { expect } from 'chai'
import { runCommand, Sink } from '../cluster/run-command.js'
import { SAVED_FORMS } from '../cluster/saved-forms.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

const EVENTS = [
  '{"key":"zoë","headers":{"action":"login"},"recordTime":"1995-07-01T00:00:01-04:00","json":{"n":9007199254740993,"x":1.10}}',
  '{"key":{"base64":"/w=="},"headers":[["a",null]],"recordTime":"2019-01-01 00:00:00.5+00","value":"two\\nlines"}',
  '{"key":"ada","tombstone":true}'
]
const IMPORTED = [
  '{"recordTime":804571201000,"key":"zoë","headers":[["action","login"]],"json":{"n":9007199254740993,"x":1.10}}',
  '{"recordTime":1546300800500,"key":{"base64":"/w=="},"headers":[["a",null]],"value":"two\\nlines"}',
  '{"key":"ada","headers":[],"tombstone":true}'
]
const withId = (id: number, json = id): string => `{"headers":{"catenary-id":"e${id}"},"json":${json}}\n`

describe('append --records', () => {
  let cluster: VirtualCluster
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
  })

  const run = async (line: string, input: string | Uint8Array = ''): ReturnType<typeof runCommand> =>
    await runCommand(cluster, line.split(' '), { input })
  async function succeeds (line: string, input?: string | Uint8Array): Promise<string> {
    const { code, stdout, stderr } = await run(line, input)
    expect(code, `${line}: ${stderr}`).to.equal(0)
    return stdout
  }
  async function create (options = ''): Promise<string> {
    const name = `audit-${++streams}`
    await succeeds(`stream create ${name} ${options}`.trim())
    return name
  }
  /** Returns the lines of an export, without their positions. */
  async function exported (name: string): Promise<string[]> {
    const lines = (await succeeds(`read ${name} --json`)).split('\n').slice(0, -1)
    return lines.map(line => line.replace(/^.*?"time":"[^"]+",/, '{'))
  }

  for (const [form, save] of Object.entries(SAVED_FORMS)) {
    it(`imports lines and an array in ${form}, with their times and digits`, async () => {
      const name = await create()
      await succeeds(`append ${name} --records`, save(`\n${EVENTS.join('\n')}\n\n`))
      await succeeds(`append ${name} --records`, save(`[\n  ${EVENTS.join(',\n  ')}\n]\n`))

      expect(await exported(name)).to.deep.equal([...IMPORTED, ...IMPORTED])
    })
  }

  it("copies a stream's export with its ids, but without its signatures and the counts of its lists", async () => {
    const [source, target] = [await create(), await create()]
    const stream = await (await cluster.operator()).openStream(source)
    await stream.append([{ value: '\0'.repeat(500_000) }, { value: 'b' }], { id: 'list', sign: true })
    await succeeds(`append ${target} --records`, await succeeds(`read ${source} --json`))

    expect(await exported(target)).to.deep.equal([
      `{"key":null,"headers":[["catenary-id","list"]],"value":"${'\\u0000'.repeat(500_000)}"}`,
      '{"key":null,"headers":[],"value":"b"}'
    ])
  })

  it('writes no record twice, by its own id or by --id, and counts the repeats', async () => {
    const name = await create()
    const lines = (count: number): string => Array.from({ length: count }, (_, at) => withId(at)).join('')
    const counts = async (input: string, option = ''): Promise<unknown> =>
      JSON.parse(await succeeds(`append ${name} --records --json${option}`, input))

    expect(await counts(lines(1_100))).to.deep.equal({ appended: 1_100, repeated: 0 })
    expect(await counts(lines(1_200))).to.deep.equal({ appended: 100, repeated: 1_100 })
    expect(await counts(EVENTS[2]!, ' --id run')).to.deep.equal({ appended: 1, repeated: 0 })
    expect(await counts(EVENTS[2]!, ' --id run')).to.deep.equal({ appended: 0, repeated: 1 })
    expect((await succeeds(`read ${name} --limit 1200`)).trimEnd().split('\n').map(Number))
      .to.deep.equal([...Array(1_200).keys()])
  })

  for (const options of ['', '--partitions 3']) {
    it(`keeps the order and the counts when new records and repeats alternate ${options}`, async () => {
      const name = await create(options)
      const isRepeat = (at: number): boolean => at === 1_500 || (at >= 4_000 && at < 4_100)
      const lines = Array.from({ length: 7_000 }, (_, at) => {
        const number = isRepeat(at) ? at - 1_500 : at
        const headers = number % 7 === 6 && number > 3_000 ? {} : { 'catenary-id': `e${number}` }
        return JSON.stringify({ key: `k${number % 3}`, headers, json: number })
      })
      const counts = JSON.parse(await succeeds(`append ${name} --records --json`, lines.join('\n')))
      const read = (await succeeds(`read ${name}`)).trimEnd().split('\n').map(Number)

      expect(counts).to.deep.equal({ appended: 6_899, repeated: 101 })
      for (const key of [0, 1, 2]) {
        expect(read.filter(number => number % 3 === key))
          .to.deep.equal([...lines.keys()].filter(at => !isRepeat(at) && at % 3 === key))
      }
    })
  }

  it('stops at an invalid record, names its place and its field, and continues as it advises', async () => {
    const invalid = {
      '{"json":1,"time":"2019-01-01T00:00:00Z"}': '"recordTime"',
      '{"json":1,"headers":{"catenary-id":null}}': 'catenary-id is null',
      '{"json":1,"recordTime":"2019-01-01T00:00"}': 'its recordTime',
      '{"json":1,"recordTime":"2019-02-30T00:00Z"}': 'its recordTime',
      '{"json":1,"key":7}': 'its key',
      '{"action":"login"}': 'unknown field',
      '{"json":x}': 'not valid JSON',
      '{"json":1,"headers":{"catenary-id":""}}': 'catenary-id',
      [`{"value":"${'x'.repeat(1_200_000)}"}`]: 'bytes'
    }
    for (const [record, reason] of Object.entries(invalid)) {
      const name = await create()
      const records = ['{"json":0}', record, '{"json":2}']
      for (const [unit, input] of Object.entries({ line: records.join('\n'), record: `[${records.join()}]` })) {
        const { code, stderr } = await run(`append ${name} --records`, input)
        expect([code, stderr.includes(`${unit} 2 of standard input is invalid`)], stderr).to.deep.equal([1, true])
        expect(stderr).to.contain(reason).and.contain('--skip-lines 2').and.contain('--skip-lines 1')
        await succeeds(`append ${name} --records --skip-lines 2`, input)
      }

      expect(await succeeds(`read ${name}`)).to.equal('0\n2\n0\n2\n')
    }
  })

  it('says which later records were written after a conflict, and continues after them', async () => {
    const name = await create()
    await succeeds(`append ${name} --records`, withId(1) + withId(2))
    const input = `${withId(1, 7)}{"json":3}\n${withId(2, 8)}${withId(4)}`
    const { code, stderr } = await run(`append ${name} --records`, input)
    await succeeds(`append ${name} --records ${/--skip-lines \d+/.exec(stderr)![0]}`, `${input}{"json":5}`)

    expect(code).to.equal(1)
    expect(stderr).to.contain('line 1 was refused').and.contain('also refused: line 3').and.contain('2 later records')
    expect(await succeeds(`read ${name}`)).to.equal('1\n2\n3\n4\n5\n')
  })

  it('writes only values to a stream of bytes, and no part of an array that is cut off', async () => {
    const name = await create('--content bytes')
    const keyed = await run(`append ${name} --records`, '{"value":"a"}\n{"key":"k","value":"b"}')
    const cut = await run(`append ${name} --records`, '[{"json":1},{"json":2}')

    expect([keyed.code, cut.code, await succeeds(`read ${name}`)]).to.deep.equal([1, 1, 'a\n1\n'])
    expect(keyed.stderr).to.contain('holds plain bytes')
    expect(cut.stderr).to.contain('cut off').and.contain('--skip-lines 1')
  })

  it('shows its progress on a terminal', async () => {
    const stderr = Object.assign(new Sink(), { isTTY: true })
    await runCommand(cluster, ['append', await create(), '--records'], { input: withId(1), stderr })

    expect(stderr.text).to.contain('records appended: ')
  })
})
