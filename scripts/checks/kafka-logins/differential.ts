/**
 * Compares logins, users and ACLs with Kafka's recorded answers.
 *
 *   npm run check -- kafka logins [PATTERN]
 *   npm run -s check -- kafka logins --record > scripts/checks/kafka-differential/kafka-4.4-logins.txt
 */
import { spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { LocalCluster } from '../../../test/cluster/local-cluster.js'
import { certify, Issuer, loginFiles } from '../../../test/features/kafka/credentials.js'
import { SCRIPTS, withKafka } from './programs.js'
import type { OauthOptions } from '../../../src/node/start/options.js'

/** the certificates that the scenarios use */
const SUBJECTS = {
  company: '/C=DE/O=Acme, Inc./OU=Pay/CN=billing',
  escapes: '/O=Acme/CN=a=b#c+UID=u',
  serial: '/serialNumber=7/CN= zoë',
  email: '/ST=State/L=Town/street=Main/DC=example/emailAddress=a@b.example',
  empty: '/'
}

async function runScenarios (args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<number> {
  const script = join(SCRIPTS, 'kafka-differential/run.sh')
  const running = spawn(script, args, { stdio: 'inherit', env: { ...process.env, LOGINS: folder, ...env } })

  return (await once(running, 'close') as [number | null])[0] ?? 1
}

async function compare (oauth: OauthOptions, args: readonly string[]): Promise<number> {
  const kafkaPorts = await freePorts(1)
  const cluster = await LocalCluster.start(1, { ...options, oauth, kafkaPorts, closed: true })
  try {
    const { users, access } = await cluster.operator()
    await users.set('admin', { password: 'secret' })
    await users.set('plain', { password: 'secret' })
    await access.grant({ subject: 'User:admin', rights: ['admin', 'create'], streams: '*' })
    await access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' })

    return await runScenarios([`127.0.0.1:${kafkaPorts[0]}`, ...args])
  } finally {
    await cluster.stop()
  }
}

/** Prints the answers of one broker of Kafka. Every setting that isn't named here has its default. */
async function record ({ issuer, audience, jwks }: OauthOptions): Promise<number> {
  const [sasl, tls, saslTls, controller] = (await freePorts(4)).map(port => `127.0.0.1:${port}`) as [
    string,
    string,
    string,
    string
  ]
  const keystore = join(folder, 'keystore.pem')
  const { cert, key } = options.tlsCertificate!
  const security = 'org.apache.kafka.common.security'
  const mechanisms = ['sasl_plaintext', 'sasl_ssl'].flatMap(listener =>
    [
      `plain.sasl.jaas.config=${security}.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret" user_plain="secret";`,
      `scram-sha-256.sasl.jaas.config=${security}.scram.ScramLoginModule required;`,
      `scram-sha-512.sasl.jaas.config=${security}.scram.ScramLoginModule required;`,
      `oauthbearer.sasl.jaas.config=${security}.oauthbearer.OAuthBearerLoginModule required;`,
      `oauthbearer.sasl.server.callback.handler.class=${security}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
      'ssl.client.auth=requested'
    ].map(line => `listener.name.${listener}.${line}`)
  )
  await writeFile(keystore, await readFile(key, 'utf8') + await readFile(cert, 'utf8'))
  const settings = `
    listeners=SASL_PLAINTEXT://${sasl},SSL://${tls},SASL_SSL://${saslTls},CONTROLLER://${controller}
    listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:SASL_PLAINTEXT
    controller.quorum.voters=1@${controller}
    sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
    listener.name.controller.sasl.enabled.mechanisms=PLAIN
    ${mechanisms[0]!.replace('sasl_plaintext', 'controller')}
    ${mechanisms.join('\n')}
    sasl.oauthbearer.expected.issuer=${issuer}
    sasl.oauthbearer.expected.audience=${audience}
    sasl.oauthbearer.jwks.endpoint.url=${jwks}
    ssl.client.auth=requested
    ssl.keystore.type=PEM
    ssl.keystore.location=${keystore}
    ssl.truststore.type=PEM
    ssl.truststore.location=${ca.cert}
  `
  const print = async (): Promise<number> =>
    await runScenarios(['--print', sasl], { TLS_BOOTSTRAP: tls, SASL_TLS_BOOTSTRAP: saslTls })

  return await withKafka(folder, settings, [`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${jwks}`], print)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-logins-'))
const { ca, options } = await loginFiles(folder)
const issuer = new Issuer()
try {
  await Promise.all(Object.entries(SUBJECTS).map(async ([name, subject]) => await certify(folder, name, subject, ca)))
  await certify(folder, 'untrusted', SUBJECTS.company)
  for (const [name, keys] of Object.entries({
    issuer: issuer.keys,
    forger: generateKeyPairSync('rsa', { modulusLength: 2048 })
  })) {
    await writeFile(join(folder, `${name}.key`), keys.privateKey.export({ type: 'pkcs8', format: 'pem' }))
  }
  const [oauth, args] = [await issuer.start(), process.argv.slice(2)]
  process.exitCode = args[0] === '--record' ? await record(oauth) : await compare(oauth, args)
} finally {
  issuer.stop()
  await rm(folder, { recursive: true })
}
