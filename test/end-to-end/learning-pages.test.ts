/** Follows the README and the pages of `docs/learn/` word for word, as a user does in a project with the package. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { expectOutput } from '../docs/steps.js'
import { UserProject } from '../docs/user-project.js'
import { Postgres } from '../faults/postgres.js'
import { lacks, needs } from '../needs.js'
import { pythonWith } from '../python.js'

const learn = (...names: string[]): string[] => names.map(name => `docs/learn/${name}.md`)
/** This page also needs PostgreSQL and Python. */
const AUDIT_TRAIL = learn('audit-trail')
/** This page needs the package for Python, so `npm run check -- clients` follows it. */
const TENANTS = learn('tenants')
/** The pages that a reader follows in one project. The first of each starts the testnet. */
const PROJECTS = [
  ['README.md'],
  AUDIT_TRAIL,
  learn('chats'),
  learn('service'),
  learn('tutorial'),
  learn('tour', 'partitions', 'tables', 'event-sourcing', 'transactions')
]

describe('the learning pages', () => {
  it('are all run', async () => {
    const names = await readdir(join(import.meta.dirname, '../../../docs/learn'))

    expect([...PROJECTS, TENANTS].flat()).to.have.members(['README.md', ...names.map(name => `docs/learn/${name}`)])
  })

  for (const pages of PROJECTS) {
    describe(`from ${pages[0]} on`, () => {
      let project: UserProject | undefined
      let postgres: Postgres | undefined

      before(async function () {
        needs(this, 'a Unix shell')
        needs(this, 'curl')
        if (pages === AUDIT_TRAIL) {
          const python = pythonWith(this, 'psycopg', 'confluent_kafka', 'cryptography')
          postgres = await Postgres.start() ?? lacks(this, 'PostgreSQL')
          project = await UserProject.create({ python, env: postgres.env })
        } else {
          project = await UserProject.create()
        }
      })
      after(async () => {
        await project?.remove()
        await postgres?.stop()
      })

      for (const page of pages) {
        it(`print what ${page} shows, and its programs still do after its last step`, async () => {
          const programs = await project!.follow(page)
          for (const [line, shown] of programs) {
            expectOutput(`${line}, again`, await project!.enter(line), shown)
          }
        })
      }
    })
  }
})
