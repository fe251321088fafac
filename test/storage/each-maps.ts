/** Whatever makes memory of files here: a suite is run over each. */
import { expect } from 'chai'
import { loadMaps, MAP_KINDS } from '../../src/storage/disk/maps.js'
import type { Maps } from '../../src/storage/disk/maps.js'

/** Prints which are skipped, and why. */
export function eachMaps (suite: (maps: Maps) => void): void {
  for (const kind of MAP_KINDS) {
    let maps: Maps | undefined
    try {
      maps = loadMaps(kind)
    } catch (err) {
      it(`left out: ${kind}, which can't be had here (${(err as Error).message.split('\n', 1)[0]})`, () => {
        expect(() => loadMaps(kind)).to.throw()
      })
    }
    if (maps != null) {
      suite(maps)
    }
  }
}
