import { expect } from 'chai'
import { harmfulRulesIn, threatsOf } from '../../../src/features/archive/store/lifecycle-rules.js'

describe('the lifecycle rules of a bucket', () => {
  it('are harmful if they are enabled, cover the location, and expire or hide current objects', () => {
    const expires = '<Expiration><Days>7</Days></Expiration>'
    const moves = (to: string): string => `<Transition><Days>9</Days><StorageClass>${to}</StorageClass></Transition>`
    const rules = Object.entries({
      all: `<Filter/>${expires}`,
      within: '<Prefix>prod/streams/</Prefix><Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>',
      cold: `<Filter><Prefix>pr</Prefix></Filter>${moves('STANDARD_IA')}${moves('DEEP_ARCHIVE')}`,
      readable: moves('GLACIER_IR'),
      elsewhere: `<Filter><Prefix>prod2/</Prefix></Filter>${expires}`,
      tagged: `<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>${expires}`,
      markers: '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>',
      versions: '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>',
      off: expires
    }).map(([id, rule]) =>
      `<Rule><ID>${id}</ID><Status>${id === 'off' ? 'Disabled' : 'Enabled'}</Status>${rule}</Rule>`
    )

    expect(harmfulRulesIn(rules.join(''), 'prod/')).to.deep.equal([
      'rule "all" deletes objects after 7 days',
      'rule "within" deletes objects from 2030-01-01 on',
      'rule "cold" moves objects to DEEP_ARCHIVE after 9 days'
    ])
  })

  it("are also understood in Google's form", () => {
    const judged = (action: string, condition: string): string[] | undefined =>
      harmfulRulesIn(`<Rule><Action>${action}</Action><Condition>${condition}</Condition></Rule>`, 'prod/')
    const prefixes = (...all: string[]): string =>
      `<MatchesPrefix>${all.map(one => `<Prefix>${one}</Prefix>`).join('')}</MatchesPrefix>`

    expect(judged('<Delete/>', '<Age>30</Age>')).to.deep.equal(['rule 1 deletes objects after 30 days'])
    expect(judged('<Delete/>', prefixes('test/', 'prod/'))).to.deep.equal(['rule 1 deletes objects'])
    expect(judged('<Delete/>', prefixes('test/'))).to.deep.equal([])
    expect(judged('<Delete/>', '<Age>7</Age><IsLive>False</IsLive>')).to.deep.equal([])
    expect(judged('<SetStorageClass>ARCHIVE</SetStorageClass>', '<Age>30</Age>')).to.deep.equal([])
    expect(judged('<Shred/>', '<Age>30</Age>')).to.equal(undefined)
  })

  it("are unknown if one of them isn't understood", () => {
    const enabled = (rule: string): string => `<Rule><Status>Enabled</Status>${rule}</Rule>`
    const unknown = [
      '<Rule><ID>no status</ID></Rule>',
      '<Rule kind="new"><Status>Enabled</Status></Rule>',
      '<ExpiryRule><Days>3</Days></ExpiryRule>',
      enabled('<Shred><Days>3</Days></Shred>'),
      enabled('<Transition><Days>3</Days><StorageClass>ColdArchive</StorageClass></Transition>')
    ]

    expect(unknown.map(rule => harmfulRulesIn(rule, ''))).to.deep.equal(unknown.map(() => undefined))
    expect(harmfulRulesIn('<LifecycleConfiguration/>', '')).to.deep.equal([])
    expect(harmfulRulesIn(unknown[0] + enabled('<Expiration><Days>1</Days></Expiration>'), ''))
      .to.deep.equal(['rule 2 deletes objects after 1 day'])
  })

  it('threaten objects unless they are known to be harmless', () => {
    expect(threatsOf([])).to.deep.equal([])
    expect(threatsOf(['rule 1 deletes objects'])).to.deep.equal([
      "the bucket's lifecycle rule 1 deletes objects. Remove that rule"
    ])
    expect(threatsOf(undefined).join()).to.contain('s3:GetLifecycleConfiguration')
      .and.contain('CATENARY_BUCKET_RULES=harmless')
  })
})
