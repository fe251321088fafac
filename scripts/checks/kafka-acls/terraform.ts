/**
 * Lets Terraform's Kafka provider apply topics, users, quotas and ACLs to three nodes, change them, and destroy them.
 * It fails if Terraform plans any change after an apply, or if the ACLs don't have their effect.
 *
 *   npm run check -- kafka terraform
 *
 * It needs Terraform, and Go to build the provider.
 */
import { deepStrictEqual } from 'node:assert'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { ANY_ACL, errorsIn, logIn, PASSWORD, startWithUsers } from '../../../test/features/kafka/acl-client.js'
import { goProgram, SCRIPTS } from '../kafka-logins/programs.js'

const NODES = 3
const TOPICS = ['orders.new', 'orders.secret', 'prices']

const providerFolder = goProgram('github.com/Mongey/terraform-provider-kafka', 'v0.13.1')
const folder = await mkdtemp(join(tmpdir(), 'catenary-terraform-'))
const { cluster, ports, operator, admin } = await startWithUsers(folder, {}, NODES)

/** Runs Terraform, and prints the line with its result. @throws {Error} with its whole output, if it fails */
async function terraform (command: string, isChanged: boolean): Promise<void> {
  const env = {
    ...process.env,
    CHECKPOINT_DISABLE: '1', // Terraform would otherwise look for updates.
    TF_CLI_CONFIG_FILE: join(folder, 'terraformrc'),
    TF_VAR_servers: JSON.stringify(ports.map(port => `127.0.0.1:${port}`)),
    TF_VAR_password: PASSWORD,
    TF_VAR_is_changed: `${isChanged}`
  }
  const child = spawn('terraform', [...command.split(' '), '-no-color', '-input=false'], { cwd: folder, env })
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  if (child.exitCode !== 0) {
    throw new Error(`terraform ${command} has ended with ${child.exitCode}:\n${stdout}${stderr}`)
  }
  process.stdout.write(`$ terraform ${command}\n  ${/^(\w+ complete!|No changes\.).*/m.exec(stdout)?.[0]}\n`)
}

/** Checks at each node that a user sees exactly these topics. */
async function checkTopicsOf (user: string, expected: readonly string[]): Promise<void> {
  for (const port of ports) {
    const client = await logIn(port, user)
    const { topics = [] } = await client.ask('Metadata', 4, { topics: TOPICS.map(name => ({ name })) })
    client.close()
    deepStrictEqual(topics.filter(topic => errorsIn(topic).length === 0).map(({ name }) => name).sort(), expected)
  }
  process.stdout.write(`${user} sees ${expected.join(' and ')}, and no other topic\n`)
}

async function checkIsEmpty (): Promise<void> {
  const { resources } = await admin.ask('DescribeAcls', 1, ANY_ACL)
  const { topics } = await admin.ask('Metadata', 4, { topics: null })
  const users = await operator.users.list()

  deepStrictEqual([resources, topics, users.map(({ name }) => name)], [[], [], ['admin', 'terraform']])
}

try {
  await operator.users.set('terraform', { password: PASSWORD })
  await operator.access.grant({ subject: 'User:terraform', rights: ['admin', 'create'], streams: '*' })
  await copyFile(join(SCRIPTS, 'kafka-acls/cluster.tf'), join(folder, 'cluster.tf'))
  await writeFile(
    join(folder, 'terraformrc'),
    `provider_installation {\n  dev_overrides {\n    "Mongey/kafka" = ${JSON.stringify(providerFolder)}\n  }\n}\n`
  )
  for (const isChanged of [false, true]) {
    await terraform('apply -auto-approve', isChanged)
    await terraform('plan -detailed-exitcode', isChanged) // With this option, a plan with changes fails.
    await checkTopicsOf('billing', ['orders.new', 'prices'])
    await checkTopicsOf('shop', ['prices'])
  }
  await terraform('destroy -auto-approve', true)
  await checkIsEmpty()
  process.stdout.write('RIGHT: Terraform planned no change after each apply\n')
} finally {
  await cluster.stop()
  await rm(folder, { recursive: true })
}
