import { expect } from 'chai'
import * as fc from 'fast-check'
import { InvalidArgumentError } from '../../../src/base/errors.js'
import { recordOfJson } from '../../../src/client/write/record-of-json.js'
import { dataLinesOf } from '../../../src/features/http-api/format/event-data.js'
import { isArray, partsOf } from '../../../src/base/json/json-parts.js'
import { isJson, measureJson } from '../../../src/base/json/json-scanner.js'
import { formatOffset } from '../../../src/features/http-api/format/offset.js'
import { parseOffset } from '../../../src/features/http-api/format/parse-offset.js'
import { withOffset } from '../../../src/features/http-api/format/query-time.js'
import { HttpError, problemOf } from '../../../src/features/http-api/problem.js'
import { checkOrigin, isKnownHost } from '../../../src/features/http-api/server/browser-checks.js'
import { forwardedClientOf, isForwardedWithoutTls } from '../../../src/features/http-api/server/forwarding.js'
import { checkText } from '../../../src/features/http-api/write/body-encoding.js'
import { someId } from '../../protocols/world.js'

/** Returns the status of a check's error, or 200. */
function statusOf (check: () => unknown): number {
  try {
    check()
    return 200
  } catch (err) {
    return (err as HttpError).status
  }
}

describe('the scanner of JSON', () => {
  function expectSameVerdict (text: string): void {
    const bytes = Buffer.from(text)
    const isParsed = statusOf(() => JSON.parse(bytes.toString())) === 200
    expect(isJson(bytes), JSON.stringify(text)).to.equal(isParsed)
  }

  it('accepts exactly the short texts that JSON.parse accepts', async () => {
    const pieces = [
      ...'[]{},:"\\ \t\n\f019-+.eEué\0',
      '"a"',
      '"a":',
      'true',
      'fals',
      'null',
      '\\n',
      '\\u00aF',
      '\\u00g0'
    ]
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...pieces), { maxLength: 6 }), texts => {
        const text = texts.join('')
        for (const whole of [text, `"${text}"`, `[${text}]`, `{${text}}`, `{"a":1${text}}`]) {
          expectSameVerdict(whole)
        }
      }),
      { numRuns: 3_000 }
    )
  })

  it('accepts any value, and judges it like JSON.parse when a character is missing', async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ stringUnit: 'binary' }), fc.nat(2), fc.nat(), (value, indent, place) => {
        const text = JSON.stringify(value, null, indent)
        const at = place % text.length
        expectSameVerdict(text)
        expectSameVerdict(text.slice(0, at) + text.slice(at + 1))
      }),
      { numRuns: 1_000 }
    )
  })

  it('counts values and levels, and matches brackets at any depth', () => {
    const deep = `${'[{"a":'.repeat(1_000)}1${'}]'.repeat(1_000)}`

    expect(
      ['1', ' [ ] ', '{"a":[1,{}],"b":"[["}', deep, `${deep.slice(0, -2)}]}`].map(text =>
        measureJson(Buffer.from(text))
      )
    )
      .to.deep.equal([
        { values: 1, depth: 0 },
        { values: 1, depth: 1 },
        { values: 5, depth: 3 },
        { values: 2_001, depth: 2_000 },
        undefined
      ])
  })
})

describe('the data of an event', () => {
  it('has a field for each line, which keeps a leading space', async () => {
    await fc.assert(fc.property(fc.string({ unit: fc.constantFrom('\r', '\n', ' ', 'é') }), text => {
      const lines = text.split(/\r\n|\r|\n/).map(line => `data:${line.startsWith(' ') ? ' ' : ''}${line}\n`)
      expect(Buffer.from(dataLinesOf(Buffer.from(text))).toString()).to.equal(lines.join(''))
    }))
  })
})

describe('the elements of a JSON array', () => {
  it('keep their bytes', () => {
    const parts = [...partsOf(Buffer.from(' [9007199254740993, 1.10 ,{"a" : "],\\"\\\\"},[[],{}]]\n'))]

    expect(parts.map(String)).to.deep.equal(['9007199254740993', '1.10', '{"a" : "],\\"\\\\"}', '[[],{}]'])
  })

  it('are all valid exactly if JSON.parse accepts the array, and then are its elements', async () => {
    const piece = fc.constantFrom('[', ']', '{', '}', ',', ':', '"', '\\', ' ', '1', '"a"', '[]', '{"a":1}', 'é', '1,')
    await fc.assert(
      fc.property(fc.array(piece, { maxLength: 7 }), fc.boolean(), (pieces, isClosed) => {
        const bytes = Buffer.from(`[${pieces.join('')}${isClosed ? ']' : ''}`)
        const parts = [...partsOf(bytes)]
        expect([isArray(bytes), parts.every(isJson)]).to.deep.equal([true, isJson(bytes)])
        if (isJson(bytes)) {
          expect(parts.map(part => JSON.parse(part.toString()) as unknown)).to.deep.equal(JSON.parse(bytes.toString()))
        }
      }),
      { numRuns: 5_000 }
    )
  })

  it('are invalid with a byte order mark, or with bytes that are not UTF-8', () => {
    expect([Buffer.from('\uFEFF1'), Buffer.of(34, 0xff, 34), Buffer.from('"é"')].map(isJson))
      .to.deep.equal([false, false, true])
  })
})

describe('the envelope of a record', () => {
  it('has its JSON unchanged, and headers as an object or as pairs', () => {
    const expected = {
      key: Buffer.of(0xff),
      headers: [{ name: 'a', value: Buffer.from('b') }, { name: 'c', value: undefined }],
      value: Buffer.from('{"n": 1.10}')
    }
    for (const headers of ['{"a":"b","c":null}', '[["a","b"],["c",null]]']) {
      const text = `{"height":7,"key":{"base64":"/w=="},"headers":${headers},"json": {"n": 1.10} }`
      expect(recordOfJson(Buffer.from(text))).to.deep.equal(expected)
    }
  })

  it('has up to 1,000 headers, as an object or as pairs', () => {
    const pairs = Array.from({ length: 1_001 }, (_, index) => [`h${index}`, { base64: '/w==' }] as const)
    for (const form of [Array.from, Object.fromEntries] as Array<(given: typeof pairs) => unknown>) {
      const decode = (given: typeof pairs): unknown =>
        recordOfJson(Buffer.from(JSON.stringify({ json: 1, headers: form(given) }))).headers

      expect(decode(pairs.slice(1))).to.have.length(1_000)
      expect(() => decode(pairs)).to.throw(InvalidArgumentError, 'more than 1000 headers')
    }
  })

  it('is refused if anything in it would have to be guessed', () => {
    const invalid = [
      '1',
      '{}',
      '{"key":"a"}',
      '{"item":"book"}',
      '{"json":1,"json":2}',
      '{"json":1,"value":"a"}',
      '{"value":1}',
      '{"tombstone":"yes"}',
      '{"key":7,"json":1}',
      '{"key":"\\ud800","json":1}',
      '{"value":{"base64":"a"}}',
      '{"value":{"base64":"YQ==","text":"a"}}',
      '{"headers":"a","json":1}',
      '{"headers":[["a"]],"json":1}',
      '{"headers":{"a":1},"json":1}'
    ]
    for (const text of invalid) {
      expect(() => recordOfJson(Buffer.from(text)), text).to.throw(InvalidArgumentError)
    }
  })
})

describe('a body of text', () => {
  it('must have whole characters of UTF-8, or the same bytes in its charset', () => {
    const text = Buffer.from('北京')
    const bodies: Array<[status: number, body: Buffer, charset?: string]> = [
      [200, text],
      [200, text, 'UTF8'],
      [200, Buffer.from('ascii'), 'ISO-8859-1'],
      [400, text.subarray(0, 4), 'utf-8'],
      [400, text.subarray(4)],
      [400, Buffer.from('é', 'latin1')],
      [415, Buffer.from('é', 'latin1'), 'ISO-8859-1'],
      [415, Buffer.from('Ã©', 'latin1'), 'ISO-8859-1'],
      [415, Buffer.from('a', 'utf16le'), 'utf-16le'],
      [415, Buffer.from('\uFEFFa', 'utf16le')],
      [415, text, 'unknown']
    ]
    const statuses = bodies.map(([, body, charset]) => {
      try {
        checkText(body, charset)
        return 200
      } catch (err) {
        return problemOf(err).status
      }
    })

    expect(statuses).to.deep.equal(bodies.map(([status]) => status))
  })
})

describe('a time in a query', () => {
  it('is in UTC unless it has an offset', () => {
    const unchanged = ['2030-01-31T12:00z', '2030-01-31T12:00:01.5-02:00', '24h', '2030', 'start']

    expect(['2030-01-31', '2030-01-31 12:00', '2030-01-31T12:00:01.5', ...unchanged].map(withOffset))
      .to.deep.equal(['2030-01-31T00:00Z', '2030-01-31 12:00Z', '2030-01-31T12:00:01.5Z', ...unchanged])
  })

  it('is refused if the plus of its offset has become a space', () => {
    expect(() => withOffset('2030-01-31T12:00 02:00')).to.throw(InvalidArgumentError, '%2B')
  })
})

describe('an offset', () => {
  const id = someId(1)

  it('sorts as text, and has the horizon only while it is below it', () => {
    const offsets = [{ height: 9, horizon: 12 }, { height: 10, horizon: 12 }, { height: 12, horizon: 0 }]
    const texts = offsets.map(offset => formatOffset(id, offset))

    expect(texts.toSorted()).to.deep.equal(texts)
    expect(texts.map(text => parseOffset(text, id))).to.deep.equal(offsets)
    expect(formatOffset(id, { height: 12, horizon: 12 })).to.equal(`0000000000000012_${id.slice(-10)}`)
  })

  it('is refused if it is malformed, or of another partition', () => {
    for (const text of ['', '12', `9999999999999999_${id.slice(-10)}`]) {
      expect(() => parseOffset(text, id), text).to.throw(InvalidArgumentError)
    }
    expect(() => parseOffset('0000000000000012_zzzzzzzzzz', id)).to.throw(HttpError).with.property('status', 410)
  })
})

describe('a request from a browser', () => {
  it('is refused for a foreign page, unless its origin is allowed', () => {
    const requests = [
      {},
      { 'sec-fetch-site': 'none' },
      { origin: 'http://localhost:4437', 'sec-fetch-site': 'same-origin' },
      { origin: 'https://app.example', 'sec-fetch-site': 'cross-site' },
      { origin: 'https://evil.example' },
      { origin: 'null' },
      { origin: 'http://localhost:3000', 'sec-fetch-site': 'same-site' },
      { 'sec-fetch-site': 'cross-site' },
      { 'sec-fetch-site': 'same-site' }
    ]

    expect(
      requests.map(one => statusOf(() => checkOrigin({ host: 'localhost:4437', ...one }, ['https://app.example'])))
    )
      .to.deep.equal([200, 200, 200, 200, 403, 403, 403, 403, 403])
  })

  it('is refused for an unknown host name', () => {
    const hosts = [
      'LOCALHOST:1',
      '127.0.0.1',
      '[::1]:4437',
      'Log.Example',
      'evil.example',
      'localhost.evil.example',
      'a@localhost',
      ''
    ]

    expect(hosts.map(host => isKnownHost({ host }, ['log.example'])))
      .to.deep.equal([true, true, true, true, false, false, false, false])
  })
})

describe('the client of a proxy', () => {
  const clientOf = (header?: string): string =>
    forwardedClientOf({ 'x-forwarded-for': header }, host => host.startsWith('10.'))

  it('has the last address that is not a known proxy, without its port', () => {
    const expected = {
      '192.0.2.1, 192.0.2.7': '192.0.2.7',
      '192.0.2.7:51234': '192.0.2.7',
      '2001:db8::7': '2001:db8::7',
      '[2001:db8::7]': '2001:db8::7',
      '[2001:db8::7]:443': '2001:db8::7',
      'anything, 10.0.0.3, 192.0.2.7,10.0.0.2:80, 10.0.0.1': '192.0.2.7',
      '10.0.0.2, 10.0.0.1': '10.0.0.2'
    }

    expect(Object.keys(expected).map(clientOf)).to.deep.equal(Object.values(expected))
  })

  it('is refused if its entry is no address, whatever precedes that entry', () => {
    for (const header of [undefined, '', '192.0.2.7,', '192.0.2.7, unknown, 10.0.0.1', '192.0.2:80']) {
      expect(() => clientOf(header), header).to.throw(InvalidArgumentError)
    }
  })

  it('has not used TLS if the first protocol is http', () => {
    const headers = [undefined, 'https', 'https, http', 'http', 'HTTP, https']

    expect(headers.map(header => isForwardedWithoutTls({ 'x-forwarded-proto': header })))
      .to.deep.equal([false, false, false, true, true])
  })
})
