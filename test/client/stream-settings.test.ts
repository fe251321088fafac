import { expect } from 'chai'
import { settingRows } from '../../src/client/setting-rows.js'
import { differencesOf } from '../../src/client/settings-differences.js'
import { DECLARED_SETTINGS, resolveChange, resolveSettings } from '../../src/client/stream-settings.js'
import { FakeShell } from '../cli/support.js'

describe("the declarations of a stream's settings", () => {
  it('give each command the flags of the settings that it can set', async () => {
    const shell = new FakeShell()
    const missingIn = async (command: string): Promise<string[]> => {
      const { stdout } = await shell.run(`stream ${command} --help --all`)
      return DECLARED_SETTINGS.filter(({ flag }) => !stdout.includes(`\n  --${flag} `)).map(({ name }) => name)
    }

    expect(await missingIn('create')).to.deep.equal(['placedKeys', 'writers', 'readers'])
    expect(await missingIn('alter'))
      .to.deep.equal(['content', 'mediaType', 'placedKeys', 'idWindowMs', 'requireSignatures', 'writers', 'readers'])
  })

  it('make alter refuse a setting that never changes', () => {
    expect(() => resolveChange({ content: 'bytes' } as never)).to.throw('there is no option content')
  })

  it('give the rows and the differences, also for a setting that a stream does not store', () => {
    const given = { compression: 'zstd', idWindowMs: 3_600_000, indexedHeaders: ['b', 'a'], erasable: false } as const
    const wanted = resolveSettings('orders', given, 'creator')

    expect(differencesOf(given, wanted, resolveSettings('orders', {}, 'creator'))).to.deep.equal([
      'compression is producer, not zstd',
      'indexedHeaders is [], not [a, b]',
      'idWindowMs is 86400000, not 3600000',
      'erasable is true, not false'
    ])
    expect(Object.fromEntries(settingRows(wanted))).to.deep.equal({
      replication: '3',
      'segment size': '64.0 MiB',
      'batch size': '1.0 MiB',
      durability: 'sync',
      compression: 'zstd',
      content: 'records',
      'key index': 'yes',
      'indexed headers': 'b, a',
      'id window': '1h',
      erasable: 'no',
      retention: 'all'
    })
  })
})
