import { existsSync, readFileSync } from 'node:fs'
import { expect } from 'chai'
import { addon } from '../../src/base/addon.js'
import { alignedMemory } from '../../src/storage/disk/aligned-memory.js'
import { lacks } from '../needs.js'

const KIB = 1024
const MIB = 1024 * KIB

/** Returns the sizes of this process's mappings that are marked for huge pages, in bytes. */
function marked (): number[] {
  const mappings = readFileSync('/proc/self/smaps', 'latin1').matchAll(/^Size: +(\d+) kB[^]*?^VmFlags:(.*)$/gm)

  return [...mappings].filter(([, , flags]) => / hg\b/.test(flags!)).map(([, size]) => Number(size) * KIB)
}

describe('memory for direct writes', () => {
  it('has as many zeros as were requested', () => {
    for (const bytes of [4 * KIB, 2 * MIB, 2 * MIB + 4 * KIB]) {
      expect(alignedMemory(bytes)!.equals(Buffer.alloc(bytes))).to.equal(true)
    }
  })

  it('asks Linux for huge pages', function () {
    if (addon.maps == null || !existsSync('/sys/kernel/mm/transparent_hugepage/enabled')) {
      lacks(this, 'transparent huge pages')
    }
    const memory = alignedMemory(50 * MIB)!

    expect(Math.max(...marked())).to.be.at.least(memory.length)
  })
})
