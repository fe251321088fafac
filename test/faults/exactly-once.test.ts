import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { Postgres } from './postgres.js'
import { lacks } from '../needs.js'
import type { Delivery } from '../../src/api/surface.js'

const BLOCKS = 40

/** as `docs/reference/groups.md` has it, in one statement */
const TABLES =
  'CREATE TABLE handled (token text PRIMARY KEY, height bigint NOT NULL); CREATE TABLE account (total bigint); INSERT INTO account VALUES (0);'
const EFFECT = `BEGIN;
WITH fresh AS (INSERT INTO handled VALUES (:'token', :height) ON CONFLICT DO NOTHING RETURNING token)
UPDATE account SET total = total + :amount WHERE EXISTS (SELECT FROM fresh);
COMMIT;`

describe('the effects of a group in PostgreSQL', function () {
  let postgres: Postgres | undefined
  let cluster: LocalCluster

  before(async () => {
    postgres = await Postgres.start()
    cluster = await LocalCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
    await postgres?.stop()
  })

  it("occur once, if the token is a part of the transaction (where Debian's PostgreSQL is installed)", async function () {
    if (postgres == null) {
      lacks(this, 'PostgreSQL')
    }
    const database = postgres
    await database.query(TABLES)
    const client = await cluster.connect()
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await Promise.all(Array.from({ length: BLOCKS }, async (_, n) => await orders.append(`${n + 1}`)))

    let again = 0
    const handle = async ({ record: { token, height, data }, deliveries }: Delivery): Promise<void> => {
      await database.query(EFFECT, { token, height: String(height), amount: Buffer.from(data).toString() })
      again += deliveries > 1 ? 1 : 0
      if (deliveries === 1 && Number(Buffer.from(data).toString()) % 4 === 0) {
        // as if it had died before the group received the acknowledgement
        throw new Error('the effect is there, and the acknowledgement is not')
      }
    }
    const ending = new AbortController()
    const group = orders.group('accounts', { from: 'start' })
    await group.create()
    const members = [0, 1].map(async () => {
      await group.consume(handle, { concurrency: 2, signal: ending.signal, onError: () => {} })
    })
    await eventually('all is handled', async () => (await group.info()).lagRecords === 0, 120_000)
    ending.abort()
    await Promise.all(members)

    expect(again).to.equal(BLOCKS / 4)
    expect(await database.query('SELECT total FROM account')).to.equal(String(BLOCKS * (BLOCKS + 1) / 2))
  })
})
