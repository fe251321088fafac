import { expect } from 'chai'
import { DeadlineError, NoSpaceError, NotMasterError, StorageError } from '../../src/base/errors.js'
import { logLines } from '../../src/observe/log-lines.js'
import { partLogger } from '../../src/observe/log.js'
import type { LogLevel } from '../../src/observe/levels.js'

const now = (): Date => new Date('2030-01-31T12:00:00Z')

function said (level: LogLevel, json: boolean): string[] {
  const lines: string[] = []
  const log = partLogger(
    'node',
    logLines(line => {
      lines.push(line)
    }, { level, json, now })
  )
  const err = new Error('refused')
  err.stack = 'Error: refused\n    at somewhere'
  log('%s is away: %e', 'p1', err)
  log.error('segment %d: %e', 3, err)
  log.trace('dropped %s', 'it')

  return lines
}

describe('the log of a node', () => {
  it('contains stacks of errors, and only the reasons of temporary problems', () => {
    expect(said('info', false)).to.deep.equal([
      '2030-01-31T12:00:00.000Z info node: p1 is away: refused\n',
      '2030-01-31T12:00:00.000Z error node: segment 3: refused\nError: refused\n    at somewhere\n'
    ])
  })

  it('has a warning without a stack for a failure that passes, and an error for one that needs a person', () => {
    const lines: Array<readonly [LogLevel, boolean]> = []
    const log = partLogger('node', ({ level, stack }) => {
      lines.push([level, stack != null])
    })
    const temporary = [new DeadlineError('late'), new NotMasterError('s'), new DOMException('late', 'TimeoutError')]
    const lasting = [new StorageError('EIO'), new NoSpaceError(2, 1), new TypeError('a bug')]
    for (const err of [...temporary, ...lasting]) {
      log.error('failed: %e', err)
    }

    expect(lines).to.deep.equal([...temporary.map(() => ['warn', false]), ...lasting.map(() => ['error', true])])
  })

  it('contains only the requested levels', () => {
    expect(said('error', false)).to.have.length(1)
    expect(said('debug', false).at(-1)).to.equal('2030-01-31T12:00:00.000Z debug node: dropped it\n')
  })

  it("escapes control sequences and line breaks in other nodes' texts", () => {
    const lines: string[] = []
    partLogger(
      'node',
      logLines(line => {
        lines.push(line)
      }, { level: 'info', json: false, now })
    )('refused: %e', new Error('\u001b[2Kno\n2030-01-31T12:00:00.000Z info node: all is well'))
    expect(lines).to.deep.equal([
      '2030-01-31T12:00:00.000Z info node: refused: \\u001b[2Kno 2030-01-31T12:00:00.000Z info node: all is well\n'
    ])
  })

  it('consists of one JSON object per line for programs', () => {
    expect(said('info', true).map(line => JSON.parse(line) as object)).to.deep.equal([
      { time: '2030-01-31T12:00:00.000Z', level: 'info', part: 'node', message: 'p1 is away: refused' },
      {
        time: '2030-01-31T12:00:00.000Z',
        level: 'error',
        part: 'node',
        message: 'segment 3: refused',
        stack: 'Error: refused\n    at somewhere'
      }
    ])
  })
})
