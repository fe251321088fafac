/**
 * Follows one user through Kafka's own tools on three nodes: with a password, then with a certificate, and then with a
 * token of a real OpenID provider. It prints each command and its output, and fails if an output isn't as expected.
 *
 *   npm run check -- kafka users
 *
 * It needs a JDK, Maven, OpenSSL, kcat, and Python with pip.
 */
import { spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { LocalCluster } from '../../../test/cluster/local-cluster.js'
import { runCommand } from '../../../test/cluster/run-command.js'
import { certify, loginFiles } from '../../../test/features/kafka/credentials.js'
import { JVM, kafkaClassPath, npmPackage, pythonPackage, SCRIPTS } from './programs.js'
import type { Server } from 'node:http'

const SECURITY = 'org.apache.kafka.common.security'
const TOOLS: Readonly<Record<string, string>> = {
  'kafka-acls': 'AclCommand',
  'kafka-configs': 'ConfigCommand',
  'kafka-console-consumer': 'consumer.ConsoleConsumer',
  'kafka-console-producer': 'ConsoleProducer',
  'kafka-topics': 'TopicCommand'
}
const STEP_MS_MAX = 300_000

const folder = await mkdtemp(join(tmpdir(), 'catenary-users-'))
const [providerPort, ...kafkaPorts] = await freePorts(4) as [number, ...number[]]
const issuer = `http://127.0.0.1:${providerPort}`
const classPath = kafkaClassPath()
const env = { ...process.env, PYTHONPATH: pythonPackage('kafka-python', '2.0.6') }
let steps = 0

/** Starts `oidc-provider` with one client, whose access tokens are JWTs for the audience `kafka`. */
async function startProvider (): Promise<Server> {
  const file = join(npmPackage('oidc-provider', '9.17.0'), 'lib/index.js')
  const { Provider } = await import(pathToFileURL(file).href) as {
    Provider: new(issuer: string, options: object) => { listen(port: number, host: string): Server }
  }
  const server = new Provider(issuer, {
    clients: [{
      client_id: 'billing',
      client_secret: 'client-secret',
      grant_types: ['client_credentials'],
      redirect_uris: [],
      response_types: []
    }],
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
    ttl: { ClientCredentials: 600 },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        enabled: true,
        defaultResource: () => 'urn:kafka',
        getResourceServerInfo: () => ({ scope: 'kafka', audience: 'kafka', accessTokenFormat: 'jwt' })
      }
    }
  }).listen(providerPort, '127.0.0.1')
  await once(server, 'listening')

  return server
}

/** Writes `NAME.properties` for Java's clients. */
async function configure (name: string, ...lines: string[]): Promise<void> {
  const tls = ['security.protocol=SASL_SSL', 'ssl.truststore.type=PEM', 'ssl.truststore.location=ca.pem']
  await writeFile(join(folder, `${name}.properties`), [...tls, ...lines].join('\n'))
}

function scram (user: string, password: string): string[] {
  return [
    'sasl.mechanism=SCRAM-SHA-512',
    `sasl.jaas.config=${SECURITY}.scram.ScramLoginModule required username="${user}" password="${password}";`
  ]
}

/** Runs a command, each at another node, and returns all that it prints. */
async function outputOf ([name, ...args]: readonly string[], input: string): Promise<string> {
  if (name === 'catenary') {
    const { stdout, stderr } = await runCommand(cluster, args, { input })
    return stdout + stderr
  }
  const server = `127.0.0.1:${kafkaPorts[steps++ % kafkaPorts.length]}`
  const tool = TOOLS[name!]
  const java = [
    ...JVM,
    '-cp',
    classPath,
    '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
    `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${issuer}/token`
  ]
  const [program, ...first] = tool != null
    ? ['java', ...java, `org.apache.kafka.tools.${tool}`, '--bootstrap-server', server]
    : name === 'kcat'
    ? ['kcat', '-b', server, '-F', 'kcat.conf']
    : ['python3', join(SCRIPTS, 'kafka-logins', name!), server, 'ca.pem']
  const child = spawn(program, [...first, ...args], { cwd: folder, env, timeout: STEP_MS_MAX })
  child.stdin.on('error', () => {}).end(input)

  return (await Promise.all([text(child.stdout), text(child.stderr)])).join('')
}

async function step (command: string, expected: RegExp, input = ''): Promise<void> {
  process.stdout.write(`$ ${input === '' ? '' : `echo ${input} | `}${command}\n`)
  const output = await outputOf(
    command.split(' ').map(word => word.replaceAll("'", '')),
    input === '' ? '' : `${input}\n`
  )
  const lines = output.split('\n').filter(line => line.trim() !== '' && !/^\s+(at |\.\.\. )/.test(line))
  process.stdout.write(lines.map(line => `  ${line.trimEnd()}\n`).join(''))
  if (!expected.test(output)) {
    throw new Error(`The output doesn't match ${expected}`)
  }
}

function heading (title: string): void {
  process.stdout.write(`\n# ${title}\n`)
}

async function tell (): Promise<void> {
  const [admin, user] = ['--command-config admin.properties', '--entity-type users --entity-name billing']
  const write = (login: string, topic = 'orders'): string =>
    `kafka-console-producer --command-config ${login}.properties --topic ${topic}`
  const read = (login: string): string =>
    `kafka-console-consumer --command-config ${login}.properties --topic orders --group billing --from-beginning --max-messages 1`

  heading('The operator creates an admin, and lets the nodes act for it')
  await step('catenary user set admin', /set the password/, 'admin-secret')
  await step("catenary grant User:admin admin,create '*'", /granted/)
  await step("catenary grant @nodes admin '*'", /granted/)

  heading("Kafka's tools create a topic, a user with a quota, and its ACLs")
  await step(`kafka-topics ${admin} --create --topic orders`, /Created topic orders/)
  await step(
    `kafka-configs ${admin} --alter ${user} --add-config 'SCRAM-SHA-512=[password=billing-secret]'`,
    /Completed/
  )
  await step(`kafka-configs ${admin} --alter ${user} --add-config producer_byte_rate=1048576`, /Completed/)
  await step(`kafka-configs ${admin} --describe ${user}`, /producer_byte_rate=1048576[^]*SCRAM-SHA-512=iterations=4096/)
  await step(
    `kafka-acls ${admin} --add --allow-principal User:billing --producer --consumer --topic orders --group billing`,
    /Adding ACLs/
  )
  await step(`kafka-acls ${admin} --list --topic orders`, /principal=User:billing, host=\*, operation=WRITE/)

  heading('The user writes and reads with its password, also with other clients, and is refused elsewhere')
  await step(write('password'), /^$/, 'with-a-password')
  await step(read('password'), /^with-a-password$/m)
  await step('kcat -C -t orders -e -q', /^with-a-password$/m)
  await step('last-record.py SCRAM-SHA-512 billing billing-secret orders', /^with-a-password$/m)
  await step('last-record.py PLAIN billing billing-secret orders', /^with-a-password$/m)
  await step(write('password', 'salaries'), /TopicAuthorizationException/, 'raise')

  heading('After its password is deleted, it can no longer log in with it')
  await step(`kafka-configs ${admin} --alter ${user} --delete-config SCRAM-SHA-512`, /Completed/)
  await step(read('password'), /SaslAuthenticationException/)

  heading('The same user and ACLs, with a certificate for CN=billing')
  await step(write('certificate'), /^$/, 'with-a-certificate')
  await step(read('certificate'), /^with-a-certificate$/m)

  heading('The same user and ACLs, with a token of oidc-provider')
  await step(write('token'), /^$/, 'with-a-token')
  await step(read('token'), /^with-a-token$/m)

  heading('Without its ACLs, no login helps')
  await step(`kafka-acls ${admin} --remove --force --topic orders`, /^$/)
  await step(write('token'), /AuthorizationException/, 'too-late')
}

const { ca, options } = await loginFiles(folder)
const { cert, key } = await certify(folder, 'billing', '/O=Acme/CN=billing', ca)
await writeFile(join(folder, 'keystore.pem'), await readFile(key, 'utf8') + await readFile(cert, 'utf8'))
await configure('admin', ...scram('admin', 'admin-secret'))
await configure('password', ...scram('billing', 'billing-secret'))
await configure('certificate', 'security.protocol=SSL', 'ssl.keystore.type=PEM', 'ssl.keystore.location=keystore.pem')
await configure(
  'token',
  'sasl.mechanism=OAUTHBEARER',
  `sasl.jaas.config=${SECURITY}.oauthbearer.OAuthBearerLoginModule required;`,
  `sasl.login.callback.handler.class=${SECURITY}.oauthbearer.OAuthBearerLoginCallbackHandler`,
  `sasl.oauthbearer.token.endpoint.url=${issuer}/token`,
  'sasl.oauthbearer.client.credentials.client.id=billing',
  'sasl.oauthbearer.client.credentials.client.secret=client-secret'
)
await writeFile(
  join(folder, 'kcat.conf'),
  'security.protocol=SASL_SSL\nssl.ca.location=ca.pem\nssl.endpoint.identification.algorithm=none\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=billing\nsasl.password=billing-secret\n'
)
const provider = await startProvider()
const oauth = { issuer, audience: 'kafka', jwks: `${issuer}/jwks` }
const cluster = await LocalCluster.start(3, { ...options, tlsClientName: 'cn', oauth, kafkaPorts, closed: true })
try {
  await tell()
  process.stdout.write('\nRIGHT: every output was as expected\n')
} finally {
  await cluster.stop()
  provider.close().closeAllConnections()
  await rm(folder, { recursive: true })
}
