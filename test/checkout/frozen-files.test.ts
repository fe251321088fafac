import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { CHECKSUMS_FILE, checksumsOf } from '../releases/checksums.js'
import { RELEASES } from '../releases/release.js'

describe('the frozen files', () => {
  it('are unchanged, and none is missing', () => {
    const versions = readdirSync(RELEASES).filter(name => /^\d/.test(name))
    const frozen = readFileSync(CHECKSUMS_FILE, 'utf8')

    expect(versions).to.include('0.5.0')
    expect(versions.map(checksumsOf).join('').split('\n')).to.have.members(frozen.split('\n'))
  })

  it("aren't replaced by npm run freeze", () => {
    const script = join(import.meta.dirname, '../../scripts/build/freeze.js')
    const { status, stderr } = spawnSync(process.execPath, [script, '0.5.0'], { encoding: 'utf8' })

    expect(stderr).to.include('it is frozen already')
    expect(status).to.equal(2)
  })
})
