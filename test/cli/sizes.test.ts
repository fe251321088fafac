import { expect } from 'chai'
import { parsePlace } from '../../src/cli/syntax/place.js'
import { parseRetention } from '../../src/cli/options/retention.js'
import { formatRetention } from '../../src/client/format-settings.js'
import { formatSize, formatTime, parseSize } from '../../src/cli/syntax/sizes.js'
import { UsageError } from '../../src/cli/syntax/usage-error.js'

describe('values on the command line', () => {
  it('are rounded to whole bytes if they have a unit', () => {
    expect(['8.2MB', '1.1KiB', '0.29GB'].map(parseSize)).to.deep.equal([8_200_000, 1126, 290_000_000])
  })

  it('are sizes with units of both kinds', () => {
    expect(['64MiB', '1.5 GB', '4096', '1k', '64kib', '10 b', '1TiB'].map(parseSize)).to.deep.equal([
      64 * 1024 ** 2,
      1.5e9,
      4096,
      1000,
      65536,
      10,
      1024 ** 4
    ])
    for (const wrong of ['', 'big', '-1', '1.5', '1 XB', '99999999GiB']) {
      expect(() => parseSize(wrong), wrong).to.throw(UsageError)
    }
  })

  it('are printed for people', () => {
    expect([0, 160.27, 1023, 1024, 64 * 1024 ** 2, 1.5 * 1024 ** 3, 2 * 1024 ** 4].map(formatSize)).to.deep.equal([
      '0 B',
      '160 B',
      '1023 B',
      '1.0 KiB',
      '64.0 MiB',
      '1.5 GiB',
      '2.0 TiB'
    ])
    expect(formatTime(1_700_000_000_000_000)).to.equal('2023-11-14T22:13:20.000Z')
  })

  it('specify retention: a time, a size, a number of segments, or all', () => {
    const given = [['7d'], ['90min', '50GiB'], ['20segments', '1w'], ['all']]
    const kept = [
      { ageMs: 604_800_000 },
      { ageMs: 5_400_000, bytes: 50 * 1024 ** 3 },
      { segments: 20, ageMs: 604_800_000 },
      {}
    ]
    expect(given.map(parseRetention)).to.deep.equal(kept)
    expect(kept.map(each => formatRetention({ bytes: 0, ageMs: 0, segments: 0, ...each }))).to.deep.equal([
      '1w',
      '90min, 50.0 GiB',
      '1w, 20 segments',
      'all'
    ])
    for (const wrong of [['7'], ['0d'], ['10m'], ['7d', '12h'], ['all', '7d'], ['-1d'], ['']]) {
      expect(() => parseRetention(wrong), wrong.join()).to.throw(UsageError)
    }
  })

  it('are positions: start, end, heights, tokens and times', () => {
    const id = `b${'a'.repeat(52)}`
    expect(['start', 'end', '0', '12', `${id}.${id}`].map(parsePlace)).to.deep.equal([
      'start',
      'end',
      0,
      12,
      `${id}.${id}`
    ])
    expect(parsePlace('2030-01-31T12:00:00Z')).to.deep.equal(new Date('2030-01-31T12:00:00Z'))
    expect(parsePlace('2030-01-31')).to.deep.equal(new Date(2030, 0, 31))
    expect((parsePlace('24h') as Date).getTime()).to.be.closeTo(Date.now() - 86_400_000, 10_000)
    for (const wrong of [
      '',
      'x',
      '-1',
      '1.5',
      `${id}.${id.slice(1)}a0`,
      '2030-99-99',
      '2030-02-30',
      `${id}.${id.slice(0, 52)}0`
    ]) {
      expect(() => parsePlace(wrong), wrong).to.throw(UsageError)
    }
  })
})
