import { Writable } from 'node:stream'
import { expect } from 'chai'
import { Output } from '../../src/cli/output/terminal.js'
import { rejection } from '../client/support.js'
import { outputTo, SlowPipe } from './slow-pipe.js'
import type { Terminal } from '../../src/cli/output/terminal.js'

/** a title for the window, an erased line, and the same in one character; and a line that hides what was before it */
const ESCAPES = '\u001b]0;title\u0007\u001b[2K\u009b2K\rall is well'

class Screen extends Writable {
  readonly isTTY: boolean
  text = ''

  constructor (isTTY: boolean) {
    super()
    this.isTTY = isTTY
  }

  override _write (chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.text += Buffer.from(chunk).toString()
    done()
  }
}

describe('the output of a command', () => {
  it('removes its listeners after a write that had to wait', async () => {
    const pipe = new SlowPipe()
    const output = outputTo(pipe)
    const idle = pipe.listening

    for (let count = 1; count <= 3; count++) {
      const written = output.write('.')
      expect(pipe.listening - idle).to.equal(3)
      pipe.take()
      await written
      expect(pipe.listening).to.equal(idle)
    }
    expect(pipe.taken).to.equal(3)
  })

  it('lets all concurrent writes wait for the same drain', async () => {
    const pipe = new SlowPipe()
    const output = outputTo(pipe)
    const idle = pipe.listening
    const written = Promise.all(Array.from({ length: 100 }, async () => output.write('.')))
    expect(pipe.listening - idle).to.equal(3)

    while (pipe.isBusy) {
      pipe.take()
      await new Promise(resolve => setImmediate(resolve))
    }
    await written
    expect(pipe.taken).to.equal(100)
    expect(pipe.listening).to.equal(idle)
  })

  it('stops waiting when its reader has gone or fails', async () => {
    const closed = new SlowPipe()
    const written = outputTo(closed).write('.')
    closed.destroy()
    await written

    const left = new SlowPipe()
    const unread = outputTo(left).write('.')
    left.destroy(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }))
    await unread

    const broken = new SlowPipe()
    const refused = rejection(outputTo(broken).write('.'))
    broken.destroy(new Error('no space left'))
    expect((await refused).message).to.equal('no space left')
  })

  it('replaces control characters in everything but the data of streams, and there too on a terminal', async () => {
    const shownOn = async (isTTY: boolean, isJson: boolean, print: (output: Output) => unknown): Promise<string> => {
      const screen = new Screen(isTTY)
      await print(
        new Output(
          {
            stdout: screen,
            stderr: screen,
            env: {},
            cwd: '/',
            interrupt: new AbortController().signal
          } as unknown as Terminal,
          isJson
        )
      )
      return screen.text
    }
    const controls = /[^\P{Cc}\n\t]/u

    for (const isTTY of [true, false]) {
      for (const isJson of [true, false]) {
        for (const print of [
          (output: Output) => {
            output.error(new Error(ESCAPES))
          },
          (output: Output) => {
            output.note(ESCAPES)
          },
          (output: Output) => {
            output.say({ reason: ESCAPES }, [ESCAPES])
          },
          async (output: Output) => {
            await output.result({ reason: ESCAPES }, ESCAPES)
          },
          async (output: Output) => {
            await output.summary({ reason: ESCAPES }, [ESCAPES])
          }
        ]) {
          expect(await shownOn(isTTY, isJson, print)).to.not.match(controls)
        }
      }
      expect(JSON.parse(
        await shownOn(isTTY, true, async output => {
          await output.result({ reason: ESCAPES })
        })
      )).to.deep.equal({ reason: ESCAPES })
    }

    const data = Buffer.from(`${ESCAPES}\r\n\tü\n`)
    expect(
      await shownOn(false, false, async output => {
        await output.write(data)
      })
    ).to.equal(data.toString())
    expect(
      await shownOn(true, false, async output => {
        await output.write(data)
      })
    ).to.match(/^\\u001b\]0;title.*\\u009b2K.*all is well\r\n\tü\n$/)
  })

  it('keeps text from other peers on one line', async () => {
    const screen = new Screen(false)
    outputTo(screen).say({}, ['paused: no disk\n  appended 5 records', 'next'])
    expect(screen.text).to.equal('paused: no disk appended 5 records\nnext\n')
  })
})
