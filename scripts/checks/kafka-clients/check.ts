// Runs the documented configurations for Kafka clients with the real clients, against three nodes with TLS. They log
// in, and may do only what they need. Each writes records and reads them in a group, and then continues in a second
// process.
//
//   npm run check -- kafka clients [NAME...]    [default: all that are installed. A named client must be installed]
//
// On Debian, the packages are kcat, python3-confluent-kafka, golang-github-shopify-sarama-dev with golang-go,
// rsyslog-kafka, syslog-ng-mod-rdkafka and tshark. For Java, set CLASSPATH to kafka-clients and its dependencies.
import { execFile } from 'node:child_process'
import { appendFile, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { PromiseWithChild } from 'node:child_process'
import { toText } from '../../../src/chain/index.js'
import { makePassword } from '../../../src/features/logins/signed-password.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { makeKey, signerOf } from '../../../src/transport/keys.js'
import { LocalCluster } from '../../../test/cluster/local-cluster.js'

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
const PROGRAMS = join(ROOT, 'scripts/checks/kafka-clients')
const NODES = 3
const PARTITIONS = 3
/** the numbers that a client writes and reads, in its first process and in its second */
const RUNS = [[0, 2_000], [2_000, 2_100]] as const
const LINES = 200
const PROCESS_MS_MAX = 120_000
/** a log shipper has to be ready by then, and to have shipped all lines */
const START_MS = 3_000
const SHIP_MS_MAX = 60_000
const LOOK_EVERY_MS = 500
const DAY_MS = 24 * 3_600_000
/** is replaced by the example; without it, the example comes first */
const EXAMPLE = '// EXAMPLE'
/** the first one that has confluent-kafka is used */
const PYTHON =
  '$(for p in python3 /usr/bin/python3; do $p -c "import confluent_kafka" 2> /dev/null && echo $p && break; done)'

const exec = promisify(execFile)

interface ClientProgram {
  /** prints the version; fails if the client isn't installed */
  readonly version: string
  /** text that only its example in docs/reference/kafka.md has */
  readonly example: string
  /** file for the example, and what follows the example there */
  readonly file: string
  readonly program?: string
  /**
   * runs the client, given that file and, unless it is a log shipper, a topic and the range of numbers to write and
   * read
   */
  readonly command: string
  /** it writes the lines of the file `lines` to the topic `logs` */
  readonly isShipper?: boolean
}

const CLIENTS: Readonly<Record<string, ClientProgram>> = {
  kcat: {
    version: 'kcat -V | grep Version',
    example: 'sasl.username=',
    file: 'kcat.properties',
    command: `sh ${PROGRAMS}/kcat.sh`
  },
  tshark: {
    version: 'tshark -v 2> /dev/null | grep -m 1 TShark',
    example: 'sasl.username=',
    file: 'kcat.properties',
    command: `sh ${PROGRAMS}/tshark.sh`
  },
  python: {
    version: `${PYTHON} -c 'import confluent_kafka as c; print("confluent-kafka", c.version()[0], c.libversion()[0])'`,
    example: 'confluent_kafka',
    file: 'client.py',
    program: 'librdkafka.py',
    command: PYTHON
  },
  kafkajs: {
    version: `node -p '"kafkajs " + require("kafkajs/package.json").version'`,
    example: "from 'kafkajs'",
    file: 'client.mjs',
    program: 'kafkajs.mjs',
    command: 'node'
  },
  java: {
    version: 'javap org.apache.kafka.clients.producer.KafkaProducer > /dev/null && java --version | head -1',
    example: 'sasl.jaas.config',
    file: 'java.properties',
    command:
      `java -Djavax.net.ssl.trustStore=trust.p12 -Djavax.net.ssl.trustStorePassword=changeit ${PROGRAMS}/Client.java`
  },
  sarama: {
    version: 'go list -f "{{.ImportPath}}" github.com/Shopify/sarama && go version',
    example: 'sarama.NewConfig',
    file: 'sarama.go',
    program: 'sarama.go',
    command: 'go run'
  },
  rsyslog: {
    version: 'ls /usr/lib/*/rsyslog/omkafka.so > /dev/null && rsyslogd -v | cut -d"(" -f1 | head -1',
    example: 'omkafka',
    file: 'rsyslog.conf',
    program: 'rsyslog.conf',
    command: 'rsyslogd -n -i NONE -f',
    isShipper: true
  },
  'syslog-ng': {
    version: 'syslog-ng --version | grep -m1 syslog-ng',
    example: 'kafka-c',
    file: 'syslog-ng.conf',
    program: 'syslog-ng.conf',
    command: 'syslog-ng -F --no-caps -R state -c control -p pid -f',
    isShipper: true
  }
}

const names = process.argv.slice(2)
const unknown = names.find(name => CLIENTS[name] == null)
if (unknown != null) {
  throw new Error(`unknown client ${unknown}: expected ${Object.keys(CLIENTS).join(', ')}`)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-kafka-'))
const ports = await freePorts(NODES)
const certificate = { cert: join(folder, 'cert.pem'), key: join(folder, 'key.pem') }
await shell(
  `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost \
     -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem
   ! which keytool || keytool -importcert -noprompt -file cert.pem -keystore trust.p12 -storepass changeit`
)
await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
const cluster = await LocalCluster.start(NODES, { kafkaPorts: ports, tlsCertificate: certificate, closed: true })
const results: Array<Readonly<Record<'client' | 'version' | 'result', string>>> = []
try {
  const operator = await cluster.operator()
  const signer = signerOf(await makeKey(join(folder, 'shipper.key')))
  await operator.access.grant({ subject: signer.peerId, rights: ['append', 'read', 'consume'], streams: '*' })
  const password = await makePassword(signer, cluster.file.cluster, Date.now() + DAY_MS)
  const guide = await readFile(join(ROOT, 'docs/reference/kafka.md'), 'utf8')
  const examples = Array.from(
    guide.matchAll(/^```\w*\n(.*?)^```$/gms),
    ([, example]) =>
      ports.reduce((text, port, at) => text.replaceAll(`${'abc'[at]}.example:9092`, `127.0.0.1:${port}`), example!)
        .replaceAll('12D3Koo…', signer.peerId)
        .replaceAll('…', password)
  )

  for (const [name, client] of Object.entries(CLIENTS)) {
    if (names.length > 0 && !names.includes(name)) {
      continue
    }
    const version = await shell(client.version).catch(() => undefined)
    const result = version == null
      ? 'not installed'
      : await check(name, client, examples.find(text => text.includes(client.example))!).then(
        () => 'ok',
        (err: unknown) => {
          process.stderr.write(`${name}: ${(err as Error).stack}\n`)
          return 'failed'
        }
      )
    process.stderr.write(`${name}: ${result}\n`)
    results.push({ client: name, version: version?.trim().replaceAll('\n', ', ') ?? '', result })
  }
} finally {
  await cluster.stop()
  await rm(folder, { recursive: true })
}
console.table(results)
const accepted = names.length > 0 ? ['ok'] : ['ok', 'not installed']
process.exitCode = results.every(({ result }) => accepted.includes(result)) ? 0 : 1

/** Runs a command of the shell in the folder, where clients trust the nodes' certificate, and returns its output. */
async function shell (command: string): Promise<string> {
  return (await start(command)).stdout
}

function start (command: string): PromiseWithChild<{ readonly stdout: string }> {
  return exec('sh', ['-c', command], {
    cwd: folder,
    timeout: PROCESS_MS_MAX,
    maxBuffer: 64 * 1024 * 1024,
    encoding: 'utf8',
    env: {
      ...process.env,
      SSL_CERT_FILE: certificate.cert,
      NODE_EXTRA_CA_CERTS: certificate.cert,
      GO111MODULE: 'off',
      GOPATH: `${folder}/go:/usr/share/gocode`
    }
  })
}

async function check (name: string, client: ClientProgram, example: string): Promise<void> {
  const program = client.program == null ? '' : await readFile(join(PROGRAMS, client.program), 'utf8')
  const isTemplate = program.includes(EXAMPLE)
  await writeFile(join(folder, client.file), isTemplate ? program.replace(EXAMPLE, example) : example + program)
  const operator = await cluster.operator()
  if (client.isShipper === true) {
    await ship(client)
    return
  }
  const { partitions } = await operator.createStream(name, { content: 'records', partitions: PARTITIONS })
  for (const [from, to] of RUNS) {
    const output = await shell(`${client.command} ${client.file} ${name} ${from} ${to}`)
    // kafkajs writes its log there, too
    expectAll(output.split('\n').filter(line => /^\d+$/.test(line)).map(Number), from, to, 'read')
  }
  const written = await Promise.all(partitions.map(async stream => {
    const values: number[] = []
    for await (const block of stream.stream({ from: 0, until: 'end' })) {
      values.push(Number(toText(block.parts().value!)))
    }
    if (values.some((value, at) => at > 0 && value < values[at - 1]!)) {
      throw new Error('records of a partition are not in the order in which they were written')
    }
    return values
  }))
  expectAll(written.flat(), 0, RUNS.at(-1)![1], 'wrote')
}

function expectAll (numbers: readonly number[], from: number, to: number, verb: string): void {
  const found = new Set(numbers)
  const isWhole = Array.from({ length: to - from }, (_, index) => from + index).every(number => found.has(number))
  if (!isWhole || numbers.length !== to - from) {
    throw new Error(`${verb} ${numbers.length} records, ${found.size} different ones: expected ${from} to ${to - 1}`)
  }
}

/** Starts a log shipper, and expects the lines that are written to its file in the topic of its example. */
async function ship ({ command, file }: ClientProgram): Promise<void> {
  const operator = await cluster.operator()
  const stream = await operator.openStream('logs')
    .catch(async () => await operator.createStream('logs', { content: 'records' }))
  const from = await stream.heightOf('end')
  const lines = Array.from({ length: LINES }, (_, index) => `line ${index} for ${file}`)
  await writeFile(join(folder, 'lines'), '')
  const shipping = start(`exec ${command} ${join(folder, file)}`)
  const untilMs = Date.now() + SHIP_MS_MAX
  try {
    await Promise.race([shipping, delay(START_MS)])
    await appendFile(join(folder, 'lines'), lines.map(line => `${line}\n`).join(''))
    let arrived: string[] = []
    while (arrived.length < LINES && Date.now() < untilMs) {
      await delay(LOOK_EVERY_MS)
      arrived = []
      for await (const block of stream.stream({ from })) {
        arrived.push(toText(block.parts().value!))
      }
    }
    if (!lines.every((line, index) => arrived[index]?.includes(line) === true)) {
      throw new Error(`${arrived.length} of ${LINES} lines arrived, or in another order`)
    }
  } finally {
    shipping.child.kill()
    await shipping.catch(() => {/* it was stopped */})
  }
}
