import { execFileSync } from 'node:child_process'
import { constants } from 'node:os'
import { expect } from 'chai'

describe('lowerPriority', () => {
  it('lowers the priority of all threads, also of those that were running before', () => {
    const script = `
      import { readdirSync } from 'node:fs'
      import { getPriority } from 'node:os'
      import { lowerPriority } from '${new URL('../../src/cli/process/priority.js', import.meta.url).href}'
      lowerPriority()
      const ids = process.platform === 'linux' ? readdirSync('/proc/self/task').map(Number) : [process.pid]
      console.log([...new Set(ids.map(id => getPriority(id)))].join())`

    expect(execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' }))
      .to.equal(`${constants.priority.PRIORITY_BELOW_NORMAL}\n`)
  })
})
