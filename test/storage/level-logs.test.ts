import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { LevelKeyValues } from '../../src/storage/database/level-key-values.js'

const VALUE = new Uint8Array(100 * 1024)

describe("a database's log", () => {
  for (const [writeBufferBytes, fitting] of [[undefined, 41], [256 * 1024, 3]] as const) {
    it(`is replaced after ${fitting} values of 100 KiB`, async () => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-'))
      const values = await LevelKeyValues.open(folder, folder, { make: true, loose: 'key', writeBufferBytes })
      const newestLog = async (): Promise<string | undefined> =>
        (await readdir(folder)).filter(name => name.endsWith('.log')).sort().at(-1)
      const first = await newestLog()
      let written = 0
      for (; written < 100 && await newestLog() === first; written++) {
        await values.write([['key', VALUE]], false)
      }
      await values.close()
      await rm(folder, { recursive: true })

      expect(written).to.equal(fitting + 1)
    })
  }
})
