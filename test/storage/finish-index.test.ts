import { createHash } from 'node:crypto'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { finishIndex } from '../../src/storage/segments/finish-index.js'
import { ITEMS_PER_STEP } from '../../src/storage/segments/in-steps.js'

const CHECKSUM_AT = 96
const CHECKSUM_BYTES = 32
const COLUMNS_AT = 128
/** what stays as it was: before, between and after the columns */
const GAP_BYTES = 24

interface Unfinished {
  readonly bytes: Buffer
  readonly orderAt: number
  readonly sortedAt: number
}

function unfinished (blocks: number): Unfinished {
  const orderAt = COLUMNS_AT + GAP_BYTES
  const sortedAt = orderAt + blocks * 4 + GAP_BYTES
  const bytes = Buffer.alloc(sortedAt + blocks * 8 + GAP_BYTES, 0xa5)
  bytes.fill(0, CHECKSUM_AT, CHECKSUM_AT + CHECKSUM_BYTES)

  return { bytes, orderAt, sortedAt }
}

async function finished (prefixes: Uint32Array): Promise<Buffer> {
  const { bytes, orderAt, sortedAt } = unfinished(prefixes.length / 2)
  await finishIndex(prefixes, bytes, { order: orderAt, prefixes: sortedAt, checksum: CHECKSUM_AT }, systemClock)

  return bytes
}

/** The same by a plain sort. */
function expected (prefixes: Uint32Array): Buffer {
  const word = (ordinal: number, at: number): number => prefixes[ordinal * 2 + at] as number
  const order = Array.from({ length: prefixes.length / 2 }, (_, ordinal) => ordinal)
    .sort((a, b) => word(a, 0) - word(b, 0) || word(a, 1) - word(b, 1) || a - b)
  const { bytes, orderAt, sortedAt } = unfinished(order.length)
  order.forEach((ordinal, at) => {
    bytes.writeUInt32LE(ordinal, orderAt + at * 4)
    bytes.writeUInt32BE(word(ordinal, 0), sortedAt + at * 8)
    bytes.writeUInt32BE(word(ordinal, 1), sortedAt + at * 8 + 4)
  })
  createHash('sha256').update(bytes).digest().copy(bytes, CHECKSUM_AT)

  return bytes
}

/** The first words of hashes, the same in every run. */
function hashed (blocks: number): Uint32Array {
  const digests = Array.from(
    { length: Math.ceil(blocks / 4) },
    (_, at) => createHash('sha256').update(String(at)).digest()
  )

  return new Uint32Array(Uint8Array.from(Buffer.concat(digests)).buffer).slice(0, blocks * 2)
}

/** Prefixes of which each word is made of what it would be if they were of hashes. */
function prefixesOf (
  blocks: number,
  first: (word: number, at: number) => number,
  second: (word: number, at: number) => number = word => word
): Uint32Array {
  return hashed(blocks).map((word, at) => at % 2 === 0 ? first(word, at / 2) : second(word, (at - 1) / 2))
}

const inputs: Record<string, () => Uint32Array> = {
  'no block': () => hashed(0),
  'one block': () => hashed(1),
  'two blocks': () => Uint32Array.of(2, 0, 1, 0),
  '1,000 blocks': () => hashed(1000),
  '100,000 blocks': () => hashed(100_000),
  'equal first words': () => prefixesOf(1000, word => word % 7),
  'equal prefixes': () => prefixesOf(10_000, word => word % 7 * 0x20000000, word => word % 5),
  'one prefix': () => prefixesOf(10_000, () => 0xffffffff, () => 0xffffffff),
  '50,000 ground hashes that begin the same': () => prefixesOf(50_000, () => 0xcafe0000),
  'ground hashes among others': () => prefixesOf(50_000, (word, at) => at % 3 === 0 ? 0xcafe0000 : word),
  'sorted blocks': () => prefixesOf(50_000, (_, at) => at, (_, at) => at),
  'blocks in reverse': () => prefixesOf(50_000, (_, at) => 0xffffffff - at),
  'blocks of one bucket in reverse': () => prefixesOf(50_000, () => 1, (_, at) => 0xffffffff - at)
}

describe('a finished index', () => {
  for (const [input, make] of Object.entries(inputs)) {
    it(`equals that of a plain sort for ${input}`, async () => {
      const prefixes = make()
      const before = prefixes.slice()

      expect((await finished(prefixes)).equals(expected(prefixes))).to.equal(true)
      expect(Buffer.from(prefixes.buffer).equals(Buffer.from(before.buffer))).to.equal(true)
    })
  }

  it('is the same for parts of larger arrays', async () => {
    const prefixes = hashed(1000).subarray(2, 1200)
    const { bytes, orderAt, sortedAt } = unfinished(prefixes.length / 2)
    const memory = Buffer.concat([Buffer.alloc(5, 1), bytes, Buffer.alloc(5, 1)])
    const places = { order: orderAt, prefixes: sortedAt, checksum: CHECKSUM_AT }
    await finishIndex(prefixes, memory.subarray(5, memory.length - 5), places, systemClock)

    expect(memory.equals(Buffer.concat([Buffer.alloc(5, 1), expected(prefixes), Buffer.alloc(5, 1)]))).to.equal(true)
  })

  it('lets other work run in each of its nine passes over many blocks', async () => {
    let turns = 0
    let turn = setImmediate(function count () {
      turns++
      turn = setImmediate(count)
    })
    await finished(new Uint32Array(2 * (ITEMS_PER_STEP + 1)).map((_, at) => at))
    clearImmediate(turn)

    expect(turns).to.be.at.least(9)
  })
})
