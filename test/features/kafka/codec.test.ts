import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import * as fc from 'fast-check'
import { ProtocolError } from '../../../src/base/errors.js'
import { fromHex } from '../../../src/chain/index.js'
import { APIS } from '../../../src/features/kafka/wire/apis.js'
import { decodeRequest, encodeResponse, ITEMS_MAX } from '../../../src/features/kafka/wire/codec.js'
import { FetchApi } from '../../../src/features/kafka/wire/messages/fetch.js'
import { HeartbeatApi } from '../../../src/features/kafka/wire/messages/heartbeat.js'
import { ListGroupsApi } from '../../../src/features/kafka/wire/messages/list-groups.js'
import { ProduceApi } from '../../../src/features/kafka/wire/messages/produce.js'
import { defineApi, hasVersion, int16, int32, string, struct } from '../../../src/features/kafka/wire/schema.js'
import { sampleOf } from './sample-messages.js'
import type { Api, Struct } from '../../../src/features/kafka/wire/schema.js'
import type { Filling } from './sample-messages.js'

/** Each line is `API VERSION SIDE FILLING HEX`. Requests have their header, and responses also have their length. */
const GOLDEN = new Map(
  readFileSync(join(import.meta.dirname, '../../../../test/fixtures/kafka-messages.txt'), 'utf8').trim().split('\n')
    .map(
      line => [line.slice(0, line.lastIndexOf(' ')), line.slice(line.lastIndexOf(' ') + 1)]
    )
)
const CORRELATION = 5
/** The codec ignores the key and the version in a header. This one has no client id. */
const HEADER = '0000000000000001ffff'

function versionsOf ({ versions: { min, max } }: Api): number[] {
  return Array.from({ length: max - min + 1 }, (_, index) => min + index)
}

function hexOf ({ parts }: ReturnType<typeof encodeResponse>): string {
  return Buffer.concat(parts).toString('hex')
}

/** Returns a decoded message without its tagged fields, and without the fields that its version lacks. */
function presentIn ({ untagged }: Struct, version: number, message: object): object {
  const values = new Map(Object.entries(message))

  return Object.fromEntries(
    untagged.filter(({ versions }) => hasVersion(versions, version)).map(({ name, wire }) => {
      const value = values.get(name) as object[] | null
      const item = wire.kind === 'array' ? wire.item : undefined
      return [name, item?.kind === 'struct' ? value?.map(one => presentIn(item, version, one)) ?? null : value]
    })
  )
}

describe('the golden bytes of Kafka messages', () => {
  for (const api of [...APIS.values()] as Api[]) {
    it(`are those of every version of ${api.name}`, () => {
      for (const version of versionsOf(api)) {
        for (const filling of ['full', 'nulls'] satisfies Filling[]) {
          const name = `${api.name} ${version} request ${filling}`
          expect(GOLDEN.get(name), name).to.be.a('string')
          const request = decodeRequest(api, version, fromHex(GOLDEN.get(name)!))
          expect(presentIn(api.request, version, request), name).to.deep.equal(
            sampleOf(api.request, { version, filling, side: 'request' })
          )
        }
        for (const filling of ['full', 'nulls', 'sparse', 'empty'] satisfies Filling[]) {
          const name = `${api.name} ${version} response ${filling}`
          const response = sampleOf(api.response, { version, filling, side: 'response' })
          expect(hexOf(encodeResponse(api, version, CORRELATION, response)), name).to.equal(GOLDEN.get(name))
        }
      }
    })
  }

  it('have no version that is no longer served', () => {
    const served = [...APIS.values()].flatMap(api => versionsOf(api).map(version => `${api.name} ${version}`))

    expect([...new Set([...GOLDEN.keys()].map(name => name.split(' ', 2).join(' ')))]).to.have.members(served)
  })
})

describe('the codec of Kafka messages', () => {
  const fields = {
    plain: int16(),
    late: string({ versions: '1+', nullable: '1+', tag: 7 }),
    leader: struct({ id: int32({ default: -1 }), errorCode: int16() }, { tag: 2 })
  }
  const Tagged = defineApi({ name: 'T', key: 99, versions: '0-1', flexible: '0+', request: fields, response: fields })
  /** Tag 2 with 7 bytes: the id 3, the error code 6 and no tags. */
  const LEADER = '0207' + '00000003000600'
  /** Tag 7 with 3 bytes: the string `ab`. */
  const LATE = '0703' + '036162'

  it('writes tagged fields only if they are set and in the version, in ascending order', () => {
    const body = (version: number, response: Parameters<typeof encodeResponse<typeof fields>>[3]): string =>
      hexOf(encodeResponse(Tagged, version, CORRELATION, response)).slice(18)
    const both = { plain: 1, late: 'ab', leader: { id: 3, errorCode: 6 } }

    expect(body(1, { plain: 1, late: null })).to.equal('000100')
    expect(body(1, both)).to.equal(`000102${LEADER}${LATE}`)
    expect(body(0, both)).to.equal(`000101${LEADER}`)
    expect(encodeResponse(Tagged, 1, CORRELATION, both).errors).to.deep.equal([6])
  })

  it('reads the tagged fields that it knows, and skips the others', () => {
    const read = (version: number, tags: string): unknown =>
      decodeRequest(Tagged, version, fromHex(`${HEADER}000001${tags}`))
    const absent = { plain: 1, late: null, leader: { id: -1, errorCode: 0 } }

    expect(read(1, '00')).to.deep.equal(absent)
    expect(read(1, `03${LEADER}0502ffff${LATE}`)).to.deep.equal({
      plain: 1,
      late: 'ab',
      leader: { id: 3, errorCode: 6 }
    })
    expect(read(0, `01${LATE}`)).to.deep.equal(absent)
    expect(() => read(1, '010702036162')).to.throw(ProtocolError, /tagged field late/)
  })

  it('gives the fields that a version lacks their defaults', () => {
    const request = decodeRequest(FetchApi, 4, fromHex(GOLDEN.get('Fetch 4 request full')!))

    expect(request).to.deep.include({
      clusterId: null,
      sessionId: 0,
      sessionEpoch: -1,
      forgottenTopicsData: [],
      rackId: ''
    })
  })

  it('rejects a misspelled field or a value of the wrong type, also where the compiler misses it', () => {
    const responses = ['orders'].map(name => ({ name, partitionResponses: [{ index: 0, erorCode: 27 }] }))

    // @ts-expect-error the field is misspelled
    expect(() => encodeResponse(HeartbeatApi, 0, CORRELATION, { erorCode: 27 })).to.throw(TypeError, /erorCode/)
    // @ts-expect-error the code must be a number
    expect(() => encodeResponse(HeartbeatApi, 0, CORRELATION, { errorCode: '27' })).to.throw(TypeError, /errorCode/)
    expect(() => encodeResponse(ProduceApi, 3, CORRELATION, { responses })).to.throw(TypeError, /Produce.*erorCode/)
  })

  it('reads each request, or rejects it, whatever its bytes are', async () => {
    const apis: Api[] = [...APIS.values()]
    await fc.assert(
      fc.property(
        fc.constantFrom(...apis),
        fc.nat({ max: 12 }),
        fc.uint8Array({ maxLength: 200 }),
        (api, version, body) => {
          const { min, max } = api.versions
          try {
            decodeRequest(api, Math.min(max, min + version), Buffer.concat([fromHex(HEADER), body]))
          } catch (err) {
            expect(err).to.be.instanceOf(ProtocolError)
          }
        }
      ),
      { numRuns: 5_000 }
    )
  })

  it('rejects lists that would need much more memory than the request', () => {
    const body = Buffer.alloc(6 + ITEMS_MAX * 2)
    // version 4 is flexible: tags, then a list of empty texts
    body.set([0, 0x82, 0x80, 0x04], 0)
    body.fill(1, 4)
    expect(() => decodeRequest(ListGroupsApi, 4, Buffer.concat([fromHex(HEADER), body]))).to.throw(
      ProtocolError,
      /list/
    )
  })

  it('encodes each response in each version', () => {
    for (const api of APIS.values()) {
      for (const version of versionsOf(api)) {
        const bytes = Buffer.concat(encodeResponse<Api['response']['fields']>(api, version, CORRELATION, {}).parts)
        expect(bytes.readInt32BE()).to.equal(bytes.length - 4)
        expect(bytes.readInt32BE(4)).to.equal(CORRELATION)
      }
    }
  })
})
