/** Answers that only other versions of etcd, or members in trouble, give. `etcd.test.ts` has a real etcd. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect } from 'chai'
import { etcdSource } from '../../src/bootstrap/etcd.js'
import { partLogger } from '../../src/observe/log.js'
import { failureOf } from '../cluster/eventually.js'
import { giveUpSignal } from '../patience.js'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'

const ADDRESS = '/ip4/10.0.0.1/tcp/4001'
const NODES = JSON.stringify({ kvs: [{ value: btoa(JSON.stringify([ADDRESS])) }] })

type Answer = readonly [status: number, body: string]

describe('the errors of etcd', () => {
  const servers: Server[] = []

  afterEach(() => {
    for (const server of servers.splice(0)) {
      server.close().closeAllConnections()
    }
  })

  /** Returns the URL of a host that gives these answers in turn, and then repeats the last one. */
  async function hostWith (...answers: Answer[]): Promise<string> {
    const server = createServer((request, response) => {
      const [status, body] = answers.length > 1 ? answers.shift()! : answers[0]!
      request.resume()
      response.writeHead(status).end(body)
    })
    servers.push(server)
    await once(server.listen(0, '127.0.0.1'), 'listening')

    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }
  async function look (hosts: readonly string[], credentials?: string): Promise<readonly string[]> {
    const source = etcdSource(`etcd:${hosts.join(',')}/orders`, { log: partLogger('test'), credentials })

    return await source.look(giveUpSignal())
  }

  it("don't hide a healthy host after one without a leader, or after a learner", async () => {
    const hosts = [
      await hostWith([503, '{"code":14,"message":"etcdserver: no leader"}']),
      await hostWith([400, '{"code":9,"message":"etcdserver: rpc not supported for learner"}']),
      await hostWith([200, NODES])
    ]

    expect(await look(hosts)).to.deep.equal([ADDRESS])
  })

  it('have the reason of each host, in whichever form it came', async () => {
    const bodies = ['{"message":"a"}', '{"error":"b"}', '{"error":{"message":"c"}}', 'd\ne\n']
    const hosts = await Promise.all(bodies.map(async body => await hostWith([503, body])))
    const reasons = ['a', 'b', 'c', 'd e'].map((reason, at) =>
      `${hosts[at]} refuses kv/range with the status 503: ${reason}`
    )

    expect(await failureOf(look(hosts))).to.have.property('message', reasons.join('; '))
  })

  it('make a node continue without its user if authentication is disabled', async () => {
    const host = await hostWith(
      [401, '{"message":"etcdserver: invalid auth token"}'],
      [400, '{"message":"etcdserver: authentication is not enabled"}'],
      [200, NODES]
    )

    expect(await look([host], 'catenary:secret')).to.deep.equal([ADDRESS])
  })
})
