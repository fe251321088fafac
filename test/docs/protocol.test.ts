import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import * as errors from '../../src/base/errors.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { BOOTSTRAP } from '../../src/protocols/bootstrap/calls.js'
import { COPY } from '../../src/protocols/copy/calls.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { SUBSCRIBE, GROUP } from '../../src/features/groups/protocol/calls.js'
import { OBSERVE } from '../../src/protocols/observe/calls.js'
import { RECOVER } from '../../src/protocols/recover/calls.js'
import { TRANSACTION } from '../../src/features/transactions/protocol/calls.js'
import { OPEN } from '../../src/protocols/open/calls.js'
import { HASHES, READ } from '../../src/protocols/read/calls.js'
import { RESERVE } from '../../src/protocols/reserve/calls.js'
import { FIND } from '../../src/protocols/find/calls.js'
import { ARCHIVE } from '../../src/features/archive/protocol/calls.js'
import { COMPACTION } from '../../src/features/tables/protocol/calls.js'
import { COPIES } from '../../src/features/pipelines/protocol/calls.js'
import { IDS } from '../../src/features/ids/protocol/calls.js'
import { REDUNDANCY } from '../../src/protocols/redundancy/calls.js'
import { PRODUCERS } from '../../src/protocols/producers/calls.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const PAGE = readFileSync(join(ROOT, 'docs/reference/protocol.md'), 'utf8')

describe('docs/reference/protocol.md and its reference', () => {
  let reference: string

  before(() => {
    execFileSync(process.execPath, [join(ROOT, 'scripts/build/protobuf/reference.js')])
    reference = readFileSync(join(ROOT, 'build/messages.md'), 'utf8')
  })

  it('has every field of every message', () => {
    const folder = join(ROOT, 'src')
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(file =>
      /^(protocols|features.\w+.protocol)\b.*\.proto$/.test(file)
    )
    expect(files).to.have.length(22)

    for (const file of files) {
      const proto = readFileSync(join(folder, file), 'utf8')
      for (const [, name, body] of proto.matchAll(/message (\w+) \{([^}]*)\}/g)) {
        // a name may stand in several protocols: then in one of its sections
        const sections = [...reference.matchAll(new RegExp(`### ${name}\\n`, 'g'))].map(({ index }) =>
          reference.slice(index).split('\n##', 1)[0]!
        )
        expect(sections, name).to.not.have.length(0)
        for (const [, field, number] of body!.matchAll(/(\w+) = (\d+)[; ]/g)) {
          expect(
            sections.some(text => text.includes(`| ${number} | \`${field}\` |`)),
            `${file}: ${name}.${field} = ${number}`
          ).to.equal(true)
        }
      }
    }
  })

  it('has a row for every protocol, with its users and its maximum number of streams', () => {
    for (const { protocol, between, maxConcurrent } of [
      ADMIN,
      DIRECTORY,
      OPEN,
      RESERVE,
      PRODUCERS,
      GROUP,
      BOOTSTRAP,
      OBSERVE,
      FIND,
      RECOVER,
      TRANSACTION,
      ARCHIVE,
      COMPACTION,
      COPIES,
      IDS,
      REDUNDANCY,
      READ,
      HASHES,
      COPY,
      SUBSCRIBE
    ]) {
      const who = between === 'nodes' ? 'node to node' : '(anyone |client (or node )?)to node'

      expect(PAGE).to.match(new RegExp(`\\| \`${protocol}\` \\| ${who} \\| ${maxConcurrent} \\|`))
    }
  })

  it('has a row of every call, with the right that it needs, and of no other', () => {
    const rows = [...reference.matchAll(/^\| `(\w+)` \| `(\S+)` \| ([^|]+) \|/gm)].map((
      [, call, protocol, right]
    ) => `${call} ${protocol} ${right}`)
    const calls = [
      ADMIN,
      DIRECTORY,
      OPEN,
      RESERVE,
      PRODUCERS,
      GROUP,
      BOOTSTRAP,
      OBSERVE,
      RECOVER,
      FIND,
      TRANSACTION,
      ARCHIVE,
      COMPACTION,
      COPIES,
      IDS,
      REDUNDANCY
    ].flatMap((
      { protocol, calls }
    ) => Object.entries(calls).map(([name, { right }]) => `${name} ${protocol} ${right}`))

    expect(rows).to.have.members([
      ...calls,
      `read ${READ.protocol} ${READ.right}`,
      `hashes ${HASHES.protocol} ${HASHES.right}`,
      `copy ${COPY.protocol} ${COPY.right}`,
      `subscribe ${SUBSCRIBE.protocol} ${SUBSCRIBE.right}`
    ])
  })

  it('lists every call under the right that it needs', () => {
    const needed = [...reference.matchAll(/^\| `(\w+)` \| `\S+` \| ([^|]+) \|/gm)]
    const [, table] = /\| right \| needed by \|\n.*\n([^]*?)\n\n/.exec(PAGE)!
    const listed = table!.split('\n').map(row => row.split('|')).flatMap(([, right, calls]) =>
      [...calls!.matchAll(/`(\w+)`/g)].map(([, call]) => `${call} ${right!.trim()}`)
    )

    expect(listed).to.have.members(needed.map(([, call, right]) => `${call} ${right}`))
  })

  it('has every error as it is declared, and no other', () => {
    const declared = (Object.values(errors) as unknown[])
      .filter((value): value is typeof errors.CatenaryError =>
        typeof value === 'function' && value.prototype instanceof errors.CatenaryError
      )
      .map(({ declares: { name, wireCode, retryable = false, fields = {} } }) => {
        const code = `CATENARY_${name.slice(0, -'Error'.length).replaceAll(/([a-z])([A-Z])/g, '$1_$2').toUpperCase()}`
        const values = Object.keys(fields).map(field => `\`${field}\``).join(', ')
        return `| ${wireCode} | \`${name}\` | \`${code}\` | ${retryable ? 'yes' : 'no'} | ${values} |`
      })
    const rows = [...PAGE.matchAll(/^\| \d+ \| `[A-Z]\w+Error` (?:\|[^|\n]*){3}\|/gm)].map(([row]) => row)

    expect(rows).to.have.members(declared)
  })
})
