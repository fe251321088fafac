import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { NotAllowedError, ProtocolError } from '../../src/base/errors.js'
import { LEVEL_MAX, needsLevel } from '../../src/base/level.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { OBSERVE } from '../../src/protocols/observe/calls.js'
import { OPEN } from '../../src/protocols/open/calls.js'
import { RESERVE } from '../../src/protocols/reserve/calls.js'
import {
  callsBy,
  decodeQuestion,
  decodeReply,
  encodeQuestion,
  encodeReply,
  localCalls
} from '../../src/protocols/wire/calls.js'
import { giveUpSignal } from '../patience.js'
import { CALL_EXAMPLES } from './call-examples.js'
import { rejection, someId } from './world.js'
import type { ReserveService } from '../../src/protocols/reserve/calls.js'

const TABLES = {
  admin: ADMIN,
  directory: DIRECTORY,
  open: OPEN,
  reserve: RESERVE,
  observe: OBSERVE
} as unknown as Record<
  string,
  typeof RESERVE
>
const GOLDEN = JSON.parse(
  readFileSync(new URL('../../../test/fixtures/calls.json', import.meta.url), 'utf8')
) as Record<string, Record<string, { readonly request: string, readonly answer: string }>>
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const bytes = (text: string): Uint8Array => Buffer.from(text, 'hex')

/** `Uint8Array`s and Buffers alike, and what is undefined left out, so that they can be compared. */
function plain (value: unknown): unknown {
  return value === undefined
    ? undefined
    : JSON.parse(
      JSON.stringify(
        value,
        (_key, entry: unknown) =>
          entry instanceof Uint8Array || (entry as { type?: string } | null)?.type === 'Buffer'
            ? hex(Buffer.from(entry as Uint8Array))
            : entry
      )
    ) as unknown
}

describe('calls', () => {
  for (const [protocol, table] of Object.entries(TABLES)) {
    for (const name of Object.keys(CALL_EXAMPLES[protocol]!) as Array<keyof typeof RESERVE.calls>) {
      it(`${protocol}/1 has the same bytes as before for ${name}, and decodes them`, () => {
        const { request, answer } = CALL_EXAMPLES[protocol]![name]!
        const golden = GOLDEN[protocol]![name]!

        expect(hex(encodeQuestion(table, name, request as never))).to.equal(golden.request)
        expect(hex(encodeReply(table, name, answer as never))).to.equal(golden.answer)
        const asked = decodeQuestion(table, bytes(golden.request))
        expect(asked.name).to.equal(name)
        expect(plain(asked.request)).to.deep.equal(plain(request))
        expect(plain(decodeReply(table, name, bytes(golden.answer), 'p1'))).to.deep.equal(plain(answer))
      })
    }

    // `messages.test.ts` tests the calls that have no example.
    it(`${protocol}/1 has sample bytes for each of its examples, and for no other call`, () => {
      expect(Object.keys(GOLDEN[protocol]!)).to.have.members(Object.keys(CALL_EXAMPLES[protocol]!))
      expect(Object.keys(table.calls)).to.include.members(Object.keys(GOLDEN[protocol]!))
    })
  }

  it('reject an answer to another call, and say so', () => {
    expect(() => decodeReply(ADMIN, 'status', bytes(GOLDEN.admin!.lockStream!.answer), 'p1')).to.throw(
      ProtocolError,
      'p1'
    )
  })

  describe('calls of a node to itself', () => {
    const service: ReserveService = {
      vote: async () => new Uint8Array(64),
      reserve: async ({ capacity }, caller) => ({
        incarnation: caller,
        roomBytes: capacity,
        masterships: 0,
        clockMs: 0
      }),
      room: async caller => ({ incarnation: caller, roomBytes: 1, masterships: 0, clockMs: 0 }),
      release: async () => {}
    }
    const request = { stream: someId(1), number: 0, nonce: 'ab'.repeat(16), capacity: 65_536, leaseMs: 1_000 }
    const where = { peerId: 'self', addresses: [] }

    it('are authorised and validated like remote ones', async () => {
      const needs: unknown[] = []
      const here = localCalls(RESERVE, service, 'self', async (caller, need) => {
        needs.push([caller, need])
        if (needs.length > 1) {
          throw new NotAllowedError(caller, 'reserve at', 'us')
        }
      })

      expect(await here.reserve(where, request, giveUpSignal())).to.include({ incarnation: 'self', roomBytes: 65_536 })
      expect(await rejection(here.room(where, giveUpSignal()))).to.be.instanceOf(NotAllowedError)
      expect(await rejection(here.reserve(where, { ...request, capacity: 1 }, giveUpSignal()))).to.have.property(
        'name',
        'InvalidArgumentError'
      )
      expect(needs).to.deep.equal([['self', { right: 'replicate' }], ['self', { right: 'replicate' }]])
    })

    it("must fit the cluster's level like remote ones, unless they are between nodes", async () => {
      const decode: typeof RESERVE.request.decode = (...args) => {
        needsLevel('a new field', LEVEL_MAX + 1)
        return RESERVE.request.decode(...args)
      }
      const outcomeOf = async (between: 'anyone' | 'nodes', level: number): Promise<string> => {
        const table = { ...RESERVE, between, request: { ...RESERVE.request, decode } }
        const guard = Object.assign(async () => {}, { clusterLevel: { catalog: { level }, recheck: async () => {} } })

        return await localCalls(table, service, 'self', guard).room(where, giveUpSignal())
          .then(() => 'answered', (err: Error) => err.name)
      }

      expect(await outcomeOf('anyone', LEVEL_MAX - 1)).to.equal('UpgradeNeededError')
      expect(await outcomeOf('anyone', LEVEL_MAX)).to.equal('answered')
      expect(await outcomeOf('nodes', LEVEL_MAX - 1)).to.equal('answered')
    })

    it("stay in the process, and those to other nodes don't", async () => {
      const here = localCalls(RESERVE, service, 'self', async () => {})
      const elsewhere = localCalls(
        RESERVE,
        { ...service, room: async () => ({ incarnation: 'other', roomBytes: 2, masterships: 0, clockMs: 0 }) },
        'self',
        async () => {}
      )
      const both = callsBy(here, elsewhere, peer => peer === 'self')

      expect(await both.room(where, giveUpSignal())).to.have.property('roomBytes', 1)
      expect(await both.room({ peerId: 'other', addresses: [] }, giveUpSignal())).to.have.property('roomBytes', 2)
    })
  })
})
