/**
 * Checks that Kafka's programs work with Catenary. Each part starts nodes of its own.
 *
 *   npm run check -- kafka                           all of the following
 *   npm run check -- kafka differential [PATTERN]    raw requests, compared with Kafka's recorded answers; needs Go
 *   npm run check -- kafka logins [PATTERN]          the same for logins, users and ACLs, on one node
 *   npm run check -- kafka acls [SEED]               random ACLs against every API, compared with a running Kafka
 *   npm run check -- kafka many-acls                 the cost of Metadata with 100,000 ACLs
 *   npm run check -- kafka terraform                 topics, users, quotas and ACLs as code; needs Terraform and Go
 *   npm run check -- kafka quotas                    the rates that Kafka's load tools reach under quotas
 *   npm run check -- kafka followers [apache]        five clients read in a zone whose node is killed and frozen
 *   npm run check -- kafka users                     one user's story with Kafka's tools, a certificate and a token
 *   npm run check -- kafka java [NAME...]            Java's clients, tools and frameworks; needs a JDK and Maven
 *   npm run check -- kafka clients [NAME...]         the documented configurations, with each installed client
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../src/cli/testnet/testnet.js'
import { connect } from '../../src/api/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Testnet } from '../../src/cli/testnet/testnet.js'

const SCRIPTS = join(import.meta.dirname, '../../../scripts/checks')
const COMPACT_EVERY_MS = 5_000
const PARTS: Readonly<Record<string, (args: readonly string[]) => Promise<number>>> = {
  differential: async args => await againstTestnet('kafka-differential/run.sh', ([first]) => first!, args),
  logins: async args =>
    await run(process.execPath, [join(import.meta.dirname, 'kafka-logins/differential.js'), ...args]),
  acls: async args => await run(process.execPath, [join(import.meta.dirname, 'kafka-acls/differential.js'), ...args]),
  'many-acls': async () => await run(process.execPath, [join(import.meta.dirname, 'kafka-acls/many-acls.js')]),
  terraform: async () => await run(process.execPath, [join(import.meta.dirname, 'kafka-acls/terraform.js')]),
  quotas: async () => await run(process.execPath, [join(import.meta.dirname, 'kafka-acls/quota-rates.js')]),
  followers: async args =>
    await run(process.execPath, [join(import.meta.dirname, 'kafka-followers/check.js'), ...args]),
  users: async () => await run(process.execPath, [join(import.meta.dirname, 'kafka-logins/story.js')]),
  java: async args => await againstTestnet('kafka-java/run.sh', all => all.join(), args),
  clients: async args => await run(process.execPath, [join(import.meta.dirname, 'kafka-clients/check.js'), ...args])
}

async function run (program: string, args: readonly string[], env = process.env): Promise<number> {
  const [code] = await once(spawn(program, args, { stdio: 'inherit', env }), 'close') as [number | null]

  return code ?? 1
}

/** Lets programs kill a node and start it again, with requests for `/kill/INDEX` and `/start/INDEX`. */
async function serveControl ({ nodes }: Testnet): Promise<Server> {
  const server = createServer(({ url = '' }, response) => {
    const [, action, index] = url.split('/')
    const node = nodes[Number(index)]
    const done = action === 'kill' ? node?.kill('SIGKILL') : node?.restart()
    void (done ?? Promise.reject(new Error(`There is no node ${index}`))).then(
      () => response.end(),
      (err: unknown) => response.writeHead(500).end(String(err))
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  return server
}

/** Stands in for Kafka's cleaner, which programs with `compacted` in their names wait for: it runs within seconds. */
async function keepCompacting ({ peers }: Testnet, data: string, signal: AbortSignal): Promise<void> {
  await using client = await connect({ peers, privateKey: await loadKey(join(data, OPERATOR_KEY_FILE)) })
  while (await delay(COMPACT_EVERY_MS, true, { signal }).catch(() => false)) {
    try {
      for (const { name } of await client.listStreams({ signal })) {
        const stream = /^[^/]*-compacted-[^/]*$/.test(name) ? await client.openStream(name, { signal }) : undefined
        if (stream?.settings.compact != null) {
          await stream.compact({ signal })
        }
      }
    } catch {
      // a program has deleted its topic, or killed a node. One that needs the compaction reports that itself
    }
  }
}

/** Runs a script with addresses of a new testnet as its first argument, and returns its exit code. */
async function againstTestnet (
  script: string,
  servers: (all: readonly string[]) => string,
  args: readonly string[]
): Promise<number> {
  const data = await mkdtemp(join(tmpdir(), 'catenary-kafka-'))
  const testnet = await startTestnet({ data, kafka: true })
  const control = await serveControl(testnet)
  const env = { ...process.env, NODE_CONTROL: `http://127.0.0.1:${(control.address() as AddressInfo).port}` }
  const ending = new AbortController()
  const compacting = keepCompacting(testnet, data, ending.signal)
  try {
    return await run(join(SCRIPTS, script), [servers(testnet.kafkaServers), ...args], env)
  } finally {
    ending.abort()
    await compacting
    control.close()
    await testnet.stop()
    await rm(data, { recursive: true })
  }
}

// the scripts get the terminal's signal too, and the nodes are stopped when they have ended
process.on('SIGINT', () => {})
const [name, ...args] = process.argv.slice(2)
if (name != null && PARTS[name] == null) {
  process.stderr.write(`Name a part: npm run check -- kafka [${Object.keys(PARTS).join('|')}]\n`)
  process.exit(2)
}
const codes = []
for (const part of name == null ? Object.values(PARTS) : [PARTS[name]!]) {
  codes.push(await part(args))
}
process.exitCode = codes.find(code => code !== 0) ?? 0
