import { appendFile, copyFile, mkdtemp, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { ClosedError } from '../../src/base/errors.js'
import { followFile } from '../../src/cli/input/followed-file.js'
import { eventually } from '../cluster/eventually.js'
import { text } from '../client/support.js'
import { FakeShell } from './support.js'
import type { FilePosition } from '../../src/cli/input/followed-file.js'

let onPause: (() => Promise<void>) | undefined

/** Changes files while the follower pauses, because the clock below never lets it wait for a file to settle. */
async function inPause (work: () => Promise<void>): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    onPause = async () => {
      onPause = undefined
      await work().then(resolve, reject)
    }
  })
}

/** It looks at files every 10 ms, and takes all that isn't written in that moment for settled. */
const clock = {
  ...systemClock,
  delay: async (ms: number, signal?: AbortSignal) => {
    await onPause?.()
    await systemClock.delay(ms / 100, signal)
  },
  nowMicros: () => systemClock.nowMicros() + 3_600_000_000
}

describe('a log file that is followed', () => {
  let folder: string
  let path: string
  let lines: string[]
  let notes: string[]
  let position: FilePosition | undefined
  let stop: () => Promise<void>

  const follow = (): void => {
    const ending = new AbortController()
    const reading = (async () => {
      for await (const read of followFile({
        path,
        lineBytesMax: 100,
        signal: ending.signal,
        clock,
        onNote: note => {
          notes.push(note)
        }
      }, position)) {
        lines.push(...read.lines.map(text))
        position = read.position
      }
    })()
    stop = async () => {
      ending.abort()
      await reading
    }
  }
  const comes = async (...wanted: string[]): Promise<void> => {
    await eventually('the lines are read', () => lines.length >= wanted.length)
    expect(lines).to.deep.equal(wanted)
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-follow-'))
    path = join(folder, 'app.log')
    ;[lines, notes, position] = [[], [], undefined]
    follow()
  })

  afterEach(async () => {
    await stop()
    await rm(folder, { recursive: true })
  })

  it('is read in whole lines, also if it does not exist yet', async () => {
    await writeFile(path, 'one\ntw')
    await comes('one')
    await appendFile(path, 'o\n')
    await comes('one', 'two')
  })

  it('continues after it was renamed, with what was written to it late', async () => {
    await writeFile(path, 'one\n')
    await comes('one')
    await inPause(async () => {
      await appendFile(path, 'two\n')
      await rename(path, `${path}.1`)
      await appendFile(`${path}.1`, 'three\nfour')
      await writeFile(path, 'five\n')
    })
    await comes('one', 'two', 'three', 'four', 'five')
  })

  it('continues after it was copied and truncated', async () => {
    await writeFile(path, 'one\n')
    await comes('one')
    await appendFile(path, 'two\n')
    await copyFile(path, `${path}.1`)
    await truncate(path)
    await appendFile(path, 'three\n')
    await comes('one', 'two', 'three')
  })

  it('continues after several rotations that happened while it was not read', async () => {
    await writeFile(path, 'one\n')
    await comes('one')
    await stop()
    await appendFile(path, 'two\n')
    await rename(path, `${path}.2`)
    await systemClock.delay(20)
    await writeFile(`${path}.1`, 'three\n')
    await writeFile(path, 'four\n')
    follow()
    await comes('one', 'two', 'three', 'four')
  })

  for (const rotated of ['renamed', 'deleted'] as const) {
    it(`isn't continued in the log of another instance after it was ${rotated}`, async () => {
      await writeFile(path, 'one\n')
      await comes('one')
      await inPause(async () => {
        await systemClock.delay(20)
        await writeFile(path.replace(/\.log$/, '-2.log'), "another program's\n")
        if (rotated === 'renamed') {
          await rename(path, `${path}.1`)
        } else {
          await rm(path)
        }
        await writeFile(path, 'two\n')
      })
      await comes('one', 'two')
    })
  }

  it('continues after several rotations that number its stem', async () => {
    await writeFile(path, 'one\n')
    await comes('one')
    await stop()
    await rename(path, path.replace(/\.log$/, '-1.log'))
    await systemClock.delay(20)
    await writeFile(path.replace(/\.log$/, '-2.log'), 'two\n')
    await writeFile(path, 'three\n')
    follow()
    await comes('one', 'two', 'three')
  })

  it('is read from its start after it was truncated without a copy, which is reported', async () => {
    await writeFile(path, 'one\ntwo\n')
    await comes('one', 'two')
    await writeFile(path, '1\n')
    await comes('one', 'two', '1')
    expect(notes).to.have.length(1)
    expect(notes[0]).to.match(/could not find .* byte 8 /)
  })

  it('is read to its end if it is deleted as soon as it is rotated', async () => {
    await writeFile(path, 'one\n')
    await comes('one')
    await inPause(async () => {
      await appendFile(path, 'two\n')
      await rename(path, `${path}.1`)
      await rm(`${path}.1`)
      await writeFile(path, 'three\n')
    })
    await comes('one', 'two', 'three')
    expect(notes).to.deep.equal([])
  })

  it('skips a line that no block can hold', async () => {
    await writeFile(path, `one\n${'x'.repeat(101)}\n${'y'.repeat(3 * 1024 * 1024)}\n${'z'.repeat(100)}\n`)
    await comes('one', 'z'.repeat(100))
    expect(notes.map(note => /byte \d+/.exec(note)?.[0])).to.deep.equal(['byte 4', 'byte 106'])
  })
})

describe('append --follow', () => {
  let shell: FakeShell
  let file: string
  let state: string
  const written = (): string[] => [...shell.cluster.logs.values()][0]!.data.map(text)
  const savedState = async (): Promise<{ producer: string, sequence: number } | undefined> =>
    await readFile(state, 'utf8').then(text => JSON.parse(text), () => undefined)
  const ship = async (lines: number): Promise<string> => {
    shell.interrupt = new AbortController()
    const shipping = shell.run('append orders --follow app.log --state state.json')
    await eventually('the lines are acknowledged', async () => (await savedState())?.sequence === lines)
    shell.interrupt.abort(new ClosedError('interrupted'))
    const { code, stderr } = await shipping
    expect(code, stderr).to.equal(0)
    return stderr
  }

  beforeEach(async () => {
    shell = new FakeShell()
    shell.cwd = await mkdtemp(join(tmpdir(), 'catenary-ship-'))
    file = join(shell.cwd, 'app.log')
    state = join(shell.cwd, 'state.json')
    await shell.run('stream create orders')
  })

  afterEach(async () => {
    await rm(shell.cwd, { recursive: true })
  })

  it('ships what follows in its next run', async () => {
    await writeFile(file, 'one\ntwo\n')
    expect(await ship(2)).to.contain('shipped 2 lines')
    await appendFile(file, 'three\n')
    expect(await ship(1)).to.contain('from byte 8').and.contain('shipped 1 line')
    expect(written()).to.deep.equal(['one', 'two', 'three'])
  })

  it('ships each line once if it was killed before it could save how far it was', async () => {
    const begun = JSON.stringify({ producer: 'app', sequence: 0 })
    await writeFile(state, begun)
    await writeFile(file, 'one\ntwo\n')
    await ship(2)
    await writeFile(state, begun)
    await ship(2)
    expect(written()).to.deep.equal(['one', 'two'])
  })

  it('has saved the name of its producer before it sends anything', async () => {
    const shipping = shell.run('append orders --follow app.log --state state.json')
    expect((await eventually('the state is saved', savedState)).producer).to.be.a('string')
    shell.interrupt.abort(new ClosedError('interrupted'))
    expect((await shipping).code).to.equal(0)
  })
})
