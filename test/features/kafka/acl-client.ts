/** Clients that log in and manage ACLs, for tests and checks. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { OPERATIONS, RESOURCE_TYPES } from '../../../src/access/acls.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { LocalCluster } from '../../cluster/local-cluster.js'
import { salted } from './credentials.js'
import { RawClient } from './raw-client.js'
import type { OperationName } from '../../../src/access/acls.js'
import type { Client } from '../../../src/api/surface.js'
import type { LocalOptions } from '../../cluster/local-cluster.js'

export const PASSWORD = 'secret'
/** the filter that matches all ACLs */
export const ANY_ACL = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 }

export interface PlainAcl {
  readonly user: string
  readonly operation: OperationName
  /** @default topic */
  readonly type?: keyof typeof RESOURCE_TYPES
  /** a name, or a prefix that ends in `*` @default all names */
  readonly pattern?: string
  readonly isDenial?: boolean
  /** @default all addresses */
  readonly host?: string
}

/** The clients of a quota: a name for each type of entity, or null for its default. */
export type PlainEntity = Readonly<Record<string, string | null | undefined>>

export interface ClusterWithUsers {
  readonly cluster: LocalCluster
  /** the first node's port for Kafka clients */
  readonly port: number
  readonly ports: readonly number[]
  readonly operator: Client
  /** a connection of `User:admin`, who is an operator, like a super user of Kafka */
  readonly admin: RawClient
}

/** Starts a cluster without permissions for everyone. @param folder - gets the nodes' secret */
export async function startWithUsers (folder: string, options: LocalOptions = {}, size = 1): Promise<ClusterWithUsers> {
  const passwordSecret = join(folder, 'secret')
  await writeFile(passwordSecret, 'a secret of more than 32 characters')
  const kafkaPorts = await freePorts(size)
  const port = kafkaPorts[0]!
  const cluster = await LocalCluster.start(size, { ...options, passwordSecret, kafkaPorts, closed: true })
  const operator = await cluster.operator()
  await operator.users.set('admin', { password: PASSWORD })
  await operator.access.grant({ subject: 'User:admin', rights: ['operate'], streams: '*' })
  await operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' })

  return { cluster, port, ports: kafkaPorts, operator, admin: await logIn(port, 'admin') }
}

/** Connects from an address of the loopback network, and logs in with PLAIN. */
export async function logIn (port: number, user: string, localAddress = '127.0.0.1'): Promise<RawClient> {
  const socket = connect({ port, host: '127.0.0.1', localAddress, noDelay: true })
  await once(socket, 'connect')
  const client = new RawClient(socket)
  await client.ask('SaslHandshake', 1, { mechanism: 'PLAIN' })
  throwIfFailed(await client.ask('SaslAuthenticate', 1, { authBytes: Buffer.from(`\0${user}\0${PASSWORD}`) }))

  return client
}

export async function createUsers (admin: RawClient, users: readonly string[]): Promise<void> {
  const password = salted('', PASSWORD)

  throwIfFailed(
    await admin.ask('AlterUserScramCredentials', 0, { upsertions: users.map(name => ({ ...password, name })) })
  )
}

/** Creates topics with one replica and small segments. */
export async function createTopics (admin: RawClient, names: readonly string[], segmentBytes = 2 ** 20): Promise<void> {
  const configs = [{ name: 'segment.bytes', value: `${segmentBytes}` }]
  const topics = names.map(name => ({ name, numPartitions: 1, replicationFactor: 1, configs }))

  throwIfFailed(await admin.ask('CreateTopics', 4, { topics }))
}

/** Returns an ACL as CreateAcls has it. */
export function creationOf (
  { user, operation, type = 'topic', pattern = '*', isDenial, host = '*' }: PlainAcl
): object {
  const isPrefix = pattern !== '*' && pattern.endsWith('*')
  const name = isPrefix ? pattern.slice(0, -1) : pattern

  return {
    resourceType: RESOURCE_TYPES[type],
    resourceName: type === 'cluster' ? 'kafka-cluster' : name,
    resourcePatternType: isPrefix ? 4 : 3,
    principal: `User:${user}`,
    host,
    operation: OPERATIONS[operation],
    permissionType: isDenial === true ? 2 : 3
  }
}

export async function createAcls (admin: RawClient, acls: readonly PlainAcl[]): Promise<void> {
  throwIfFailed(await admin.ask('CreateAcls', 1, { creations: acls.map(creationOf) }))
}

/** Returns an entry of AlterClientQuotas. A rate of null removes the quota. */
export function quotaChange (entity: PlainEntity, rates: Readonly<Record<string, number | null>>): object {
  return {
    entity: Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName })),
    ops: Object.entries(rates).map(([key, value]) => ({ key, value: value ?? 0, remove: value == null }))
  }
}

/** Returns the error codes of a response at any depth, without zeros and repetitions. */
export function errorsIn (response: unknown): number[] {
  if (typeof response !== 'object' || response == null || response instanceof Uint8Array) {
    return []
  }
  const codes = Object.entries(response).flatMap(([key, value]) =>
    key === 'errorCode' ? [value as number] : errorsIn(value)
  )

  return [...new Set(codes)].filter(code => code !== 0)
}

export function throwIfFailed (response: object): void {
  const errors = errorsIn(response)
  if (errors.length > 0) {
    const [, message = 'no message'] = /"errorMessage":(".+?")[,}]/.exec(JSON.stringify(response)) ?? []
    throw new Error(`A request has failed with error ${errors.join(', ')}: ${message}`)
  }
}
