/** The relay of `examples/outbox`, with a real PostgreSQL and a real Kafka client. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import { loginFiles } from '../features/kafka/credentials.js'
import { lacks, needs } from '../needs.js'
import { pythonWith } from '../python.js'
import { Postgres } from './postgres.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { ChildProcess } from 'node:child_process'
import type { Client, Stream } from '../../src/api/surface.js'

const FOLDER = join(import.meta.dirname, '../../../examples/outbox')
const SETTINGS = { content: 'records', indexedHeaders: ['actor', 'action'], idWindowMs: 31 * 86_400_000 } as const
/** While the gate is closed, a relay stops between its write to the stream and its update of the table. */
const GATE = `
  CREATE TABLE gate (is_open boolean); INSERT INTO gate VALUES (true);
  CREATE FUNCTION wait_at_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF NOT (SELECT is_open FROM gate) THEN PERFORM pg_sleep(600); END IF;
    RETURN NULL;
  END $$;
  CREATE TRIGGER gate BEFORE UPDATE ON audit_outbox EXECUTE FUNCTION wait_at_gate();`
const AT_GATE = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"

describe('the relay of an outbox', () => {
  const relays = new Set<ChildProcess>()
  let python: string
  let postgres: Postgres

  function startRelay (servers: string, ...options: string[]): ChildProcess {
    const args = ['-B', join(FOLDER, 'relay.py'), servers, 'audit', ...options]
    const relay = spawn(python, args, { env: { ...process.env, ...postgres.env }, stdio: 'ignore' })
    relays.add(relay)
    relay.on('exit', () => relays.delete(relay))

    return relay
  }

  async function kill (relay: ChildProcess): Promise<void> {
    if (relays.has(relay)) {
      relay.kill('SIGKILL')
      await once(relay, 'exit')
    }
  }

  async function relayAll (servers: string, ...options: string[]): Promise<void> {
    const [code] = await once(startRelay(servers, '--once', ...options), 'exit') as [number]
    expect(code).to.equal(0)
  }

  /** Records events of ten customers, each in its own transaction. Every tenth transaction is rolled back. */
  async function record (count: number): Promise<void> {
    const transactions = Array.from(
      { length: count },
      (_, index) => `BEGIN; INSERT INTO audit_outbox (customer, actor, action, details)
       VALUES ('c${index % 10}', 'bob', 'moved', '{"number": ${index}}'); ${index % 10 === 9 ? 'ROLLBACK' : 'COMMIT'};`
    )
    await postgres.query(transactions.join('\n'))
  }

  const committed = async (): Promise<string[]> =>
    (await postgres.query('SELECT id FROM audit_outbox')).split('\n').sort()
  const written = async (stream: Stream): Promise<string[]> =>
    (await collect(stream.stream({ fresh: true }))).map(record => record.json<{ id: string }>()!.id).sort()

  beforeEach(async function () {
    python = pythonWith(this, 'psycopg', 'confluent_kafka')
    postgres = await Postgres.start() ?? lacks(this, 'PostgreSQL')
    await postgres.query(await readFile(join(FOLDER, 'schema.sql'), 'utf8'))
  })
  afterEach(async () => {
    await Promise.all([...relays].map(kill))
    await postgres?.stop()
  })

  it('writes each committed event once, while it and every node are killed', async () => {
    const cluster = await ProcessCluster.start(3, { hasKafka: true })
    const servers = cluster.kafkaServers.join()
    const recording = new AbortController()
    let load: Promise<void> | undefined

    /** Kills a relay that has written rows, before it can mark them. The next relay's batch begins with these rows. */
    const killAfterWrite = async (): Promise<void> => {
      await postgres.query('UPDATE gate SET is_open = false')
      const relay = startRelay(servers)
      await eventually('the relay has written', async () => await postgres.query(`SELECT count(*) ${AT_GATE}`) === '1')
      await kill(relay)
      await postgres.query(`SELECT pg_terminate_backend(pid) ${AT_GATE}; UPDATE gate SET is_open = true`)
    }
    const untilMoreIsSent = async (): Promise<void> => {
      const last = await postgres.query('SELECT max(position) FROM audit_outbox')
      const later = `SELECT count(*) > 0 FROM audit_outbox WHERE position > ${last} AND sent IS NOT NULL`
      await eventually('the relay has sent later events', async () => await postgres.query(later) === 't')
    }

    try {
      const client = await cluster.connect()
      const stream = await client.createStream('audit', SETTINGS)
      await postgres.query(GATE)
      // Two sessions commit their rows in another order than that of their positions.
      load = (async () => {
        while (!recording.signal.aborted) {
          await Promise.all([record(10), record(20)])
        }
      })()

      for (const node of cluster.nodes) {
        await killAfterWrite()
        const [active, waiting] = [startRelay(servers), startRelay(servers)]
        await untilMoreIsSent()
        await node.kill('SIGKILL')
        await untilMoreIsSent()
        await node.restart()
        await kill(active)
        await untilMoreIsSent()
        await kill(waiting)
      }
      recording.abort()
      await load
      await relayAll(servers)

      const expected = await committed()
      expect(expected.length).to.be.above(200)
      expect(await written(stream)).to.deep.equal(expected)
    } finally {
      recording.abort()
      await load
      await cluster.stop()
    }
  })

  it("brings back the events that a restore has lost, but no erased customer's, with a login that may only append", async function () {
    needs(this, 'OpenSSL')
    const folder = await mkdtemp(join(tmpdir(), 'catenary-outbox-'))
    const { ca, options: logins } = await loginFiles(folder)
    const [port] = await freePorts(1) as [number]
    const servers = `127.0.0.1:${port}`
    const options = { ...logins, kafkaPorts: [port], closed: true }
    const former = await LocalCluster.start(1, options)
    const config = join(folder, 'login.json')
    const directory = join(folder, 'backup')
    let restored: LocalCluster | undefined

    try {
      let client: Client = await former.operator()
      const stream = await client.createStream('audit', { ...SETTINGS, replication: 1 })
      await client.users.set('relay', { password: 'secret' })
      await client.access.grant({ subject: 'User:relay', rights: ['append'], streams: 'audit' })
      await writeFile(
        config,
        JSON.stringify({
          'security.protocol': 'SASL_SSL',
          'ssl.ca.location': ca.cert,
          'sasl.mechanism': 'SCRAM-SHA-512',
          'sasl.username': 'relay',
          'sasl.password': 'secret'
        })
      )
      await record(1_000)
      await relayAll(servers, '--config', config)
      await postgres.query("DELETE FROM audit_outbox WHERE customer = 'c7'")
      await stream.eraseKey('c7', { delayMs: 0, tombstone: false })
      await erasedInCluster(stream)
      await backup(client, directory)
      await record(1_000)
      await relayAll(servers, '--config', config)
      await former.stopNode(0)

      restored = await LocalCluster.restore(directory, 1, { ...options, keyFile: join(former.dir, OPERATOR_KEY_FILE) })
      client = await restored.operator()
      await restore(client, directory)
      const trail = await client.openStream('audit')
      expect(await written(trail)).to.have.length(800)
      await postgres.query('UPDATE audit_outbox SET sent = NULL')
      await relayAll(servers, '--config', config)

      expect(await written(trail)).to.deep.equal(await committed()).and.have.length(1_700)
    } finally {
      await restored?.stop()
      await former.stop()
      await rm(folder, { recursive: true })
    }
  })

  it('is never blocked by an event that is too large, because its transaction fails', async () => {
    const insert =
      "INSERT INTO audit_outbox (customer, actor, action, details) VALUES ('c1', 'bob', 'moved', to_jsonb(repeat('x', 100000)))"

    expect((await failureOf(postgres.query(insert))).message).to.contain('violates check constraint')
  })
})
