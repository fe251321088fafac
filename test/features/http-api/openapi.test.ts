/** Compares the OpenAPI description with the names and statuses in the feature's source. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import openApi from '../../../docs/reference/openapi.json' with { type: 'json' }
import { REQUEST_HEADERS, ROUTES } from '../../../src/features/http-api/routes.js'

const FEATURE = join(import.meta.dirname, '../../../../src/features/http-api')
const SOURCE = readdirSync(FEATURE, { recursive: true, encoding: 'utf8' }).filter(file => file.endsWith('.ts'))
  .map(file => readFileSync(join(FEATURE, file), 'utf8')).join('\n')
const PARAMETERS = Object.values(openApi.components.parameters)
const PATHS = Object.entries<Record<string, unknown>>(openApi.paths)

function inSource (pattern: RegExp): string[] {
  return [...new Set(Array.from(SOURCE.matchAll(pattern), ([, found]) => found!))]
}

function parametersIn (place: string): string[] {
  return PARAMETERS.filter(one => one.in === place).map(({ name }) => name.toLowerCase())
}

describe('the OpenAPI description', () => {
  it('has every route with its methods, and no other', () => {
    const described = PATHS.map(([path, { parameters: _, ...methods }]) => [path.split('/')[2], Object.keys(methods)])
    const served = Object.entries(ROUTES).map(([route, methods]) => [route, methods.map(one => one.toLowerCase())])
    const ofKeys = served.filter(([route]) => route === 'stream' || route === 'records')

    expect(described).to.have.deep.members([...served, ...ofKeys])
  })

  it('has every parameter of a query', () => {
    expect(parametersIn('query')).to.have.members(inSource(/(?:(?:parameterOf|countOf)\(call, |getAll\()'(\w+)'/g))
  })

  it('has every header of a request, besides those that OpenAPI describes elsewhere', () => {
    const described = [...parametersIn('header'), 'authorization', 'content-type']

    expect(described).to.have.members(REQUEST_HEADERS)
    expect([...described, 'host']).to.include.members(inSource(/headerOf\(call, '([\w-]+)'/g))
  })

  it("has every header of the protocol, and every one of Catenary's, that a response can have", () => {
    const sent = inSource(/'((?:stream|producer|catenary)-[\w-]+)':/g)
    const described = Object.keys(openApi.components.headers).map(name => name.toLowerCase())

    expect(described).to.have.members([...sent, 'etag', 'location', 'retry-after', 'www-authenticate'])
  })

  it('has every status, besides those for an unknown method and for a failure of the node', () => {
    const operations = PATHS.flatMap(([, path]) => Object.values(path)) as Array<{ responses?: object }>
    const described = new Set(operations.flatMap(({ responses = {} }) => Object.keys(responses)))
    const sent = inSource(/(?:HttpError\(\s*|\.send\(|\.begin\(|\w: |\? )([2-5]\d\d)\b/g)

    expect([...described, '405', '500']).to.have.members(sent)
  })
})
