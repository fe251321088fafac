import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { BASELINE_FILE, strictFields, unsafeChanges } from '../../scripts/build/strict-fields.js'
import { LEVEL_MIN } from '../../src/base/level.js'
import type { StrictFields } from '../../scripts/build/strict-fields.js'

describe('the strict messages', () => {
  it('differ from those of the last release only by fields of a new level', () => {
    const released = JSON.parse(readFileSync(BASELINE_FILE, 'utf8')) as StrictFields

    expect(unsafeChanges(released, strictFields())).to.deep.equal([])
    expect(LEVEL_MIN, 'this build must be able to replace that release').to.be.at.most(released.level)
  })

  it('are requests, commands, descriptors and stored state, but not answers', () => {
    expect(strictFields().fields).to.include.keys(
      'AppendRequest.frame',
      'Command.granted',
      'CreditRequest.stream',
      'GroupBlock.commands',
      'Hello.cluster',
      'MemberRecord.name',
      'SealReason.full',
      'Settings.name'
    ).and.to.not.have.any.keys('AppendAnswer.id', 'NodeStatus.peerId', 'TailPayload.stream')
  })

  it('are unsafe with a changed or removed field, or a new one without a new level', () => {
    const before = { level: 1, fields: { 'A.changed': '1 bool, level 1', 'A.removed': '2 bool, level 1' } }
    const fields = {
      'A.changed': '1 uint32, level 1',
      'A.plain': '3 bool, level 1',
      'A.leveled': '4 B, level 4',
      'A.beyond': '5 bool, level 5',
      'A.between': '6 bool, level 2',
      'B.inner': '1 bool, level 1'
    }

    expect(unsafeChanges(before, { level: 4, fields }).map(text => text.split(' ')[0])).to.deep.equal([
      'A.changed',
      'A.removed',
      'A.plain',
      'A.beyond',
      'A.between'
    ])
  })
})
