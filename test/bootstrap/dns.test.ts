import dgram from 'node:dgram'
import { once } from 'node:events'
import { expect } from 'chai'
import DNS from 'dns2'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { dnsSource } from '../../src/bootstrap/dns.js'
import { giveUpSignal } from '../patience.js'

const { Packet } = DNS
const SERVFAIL = 2
const SERVICE = 'catenary.default.svc.cluster.local'

type Records = Record<string, Array<Partial<DNS.Packet.Resource> & Record<string, unknown>>>

/** What a headless service of Kubernetes has, for pods with these addresses. */
const podsAt = (...addresses: string[]): Records => ({
  [`SRV _catenary._tcp.${SERVICE}`]: addresses.map((_, index) => ({
    type: Packet.TYPE.SRV,
    priority: 0,
    weight: 33,
    port: 4100 + index,
    target: `pod-${index}.${SERVICE}`
  })),
  ...Object.fromEntries(
    addresses.map((address, index) => [`A pod-${index}.${SERVICE}`, [{ type: Packet.TYPE.A, address }]])
  )
})

interface Service {
  readonly priority: number
  readonly weight: number
  readonly port: number
  readonly target: string
}

/** What `dns2` writes resources with; its types leave it out. */
const { Resource } = Packet as unknown as {
  readonly Resource: {
    readonly SRV: { encode: (record: Service, writer: { write: (value: number, bits: number) => void }) => void }
  }
}

// names in SRV records are whole (RFC 2782), and the resolver of Node.js 26 insists on that
Resource.SRV.encode = ({ priority, weight, port, target }, writer) => {
  ;[priority, weight, port].forEach(value => {
    writer.write(value, 16)
  })
  for (const label of [...target.split('.'), '']) {
    ;[label.length, ...Buffer.from(label)].forEach(byte => {
      writer.write(byte, 8)
    })
  }
}

describe('nodes found by DNS', () => {
  let records: Records
  let asked: string[]
  /** matches the questions that get SERVFAIL */
  let failing: RegExp | undefined
  let server: DNS.UDPServer
  let at: string
  const look = async (text: string): Promise<readonly string[]> => await dnsSource(text).look(giveUpSignal())

  before(async () => {
    server = DNS.createUDPServer((request, send) => {
      const response = Packet.createResponseFromRequest(request)
      const [question] = request.questions
      const type = Object.entries(Packet.TYPE).find(([, number]) => number === question!.type)![0]
      asked.push(`${type} ${question!.name}`)
      response.answers = (records[`${type} ${question!.name}`] ?? []).map(record =>
        ({ name: question!.name, class: Packet.CLASS.IN, ttl: 30, ...record }) as DNS.Packet.Resource
      )
      if (failing?.test(asked.at(-1)!) === true) {
        Object.assign(response.header, { rcode: SERVFAIL })
        response.answers = []
      }
      void send(response)
    })
    await server.listen(0, '127.0.0.1')
    at = `127.0.0.1:${server.address().port}`
  })

  beforeEach(() => {
    asked = []
    failing = undefined
  })

  after(async () => {
    server.close()
    await once(server, 'close')
  })

  it('have the addresses in the SRV records of a headless service, read again each time', async () => {
    records = podsAt('10.0.0.1', '10.0.0.2')
    expect(await look(`dns://${at}/${SERVICE}`)).to.deep.equal(['/ip4/10.0.0.1/tcp/4100', '/ip4/10.0.0.2/tcp/4101'])
    records = podsAt('10.0.0.9', '10.0.0.2', '10.0.0.3')
    expect(await look(`dns://${at}/${SERVICE}.`)).to.deep.equal([
      '/ip4/10.0.0.9/tcp/4100',
      '/ip4/10.0.0.2/tcp/4101',
      '/ip4/10.0.0.3/tcp/4102'
    ])
    expect(asked.every(question => question.endsWith(SERVICE)), asked.join()).to.equal(true)
  })

  it('have the addresses of the name itself if there are no SRV records', async () => {
    records = {
      'A nodes.example': [{ type: Packet.TYPE.A, address: '10.0.0.1' }, { type: Packet.TYPE.A, address: '10.0.0.2' }]
    }
    expect(await look(`dns://${at}/nodes.example`)).to.deep.equal(['/ip4/10.0.0.1/tcp/4001', '/ip4/10.0.0.2/tcp/4001'])
    expect(await look(`dns://${at}/nodes.example:5000`)).to.deep.equal([
      '/ip4/10.0.0.1/tcp/5000',
      '/ip4/10.0.0.2/tcp/5000'
    ])
    expect(await look(`dns://${at}/none.example`)).to.deep.equal([])
  })

  it('have the addresses that resolve if other queries fail, and otherwise report the failure', async () => {
    const outcome = async (questions: RegExp): Promise<unknown> => {
      failing = questions
      return await look(`dns://${at}/${SERVICE}`).catch((err: unknown) => (err as NodeJS.ErrnoException).code)
    }
    records = podsAt('10.0.0.1', '10.0.0.2')
    expect([await outcome(/pod-0/), await outcome(/pod-/), await outcome(/^SRV/)])
      .to.deep.equal([['/ip4/10.0.0.2/tcp/4101'], 'ESERVFAIL', 'ESERVFAIL'])

    records[`A ${SERVICE}`] = [{ type: Packet.TYPE.A, address: '10.0.0.3' }]
    expect(await outcome(/^SRV/)).to.deep.equal(['/ip4/10.0.0.3/tcp/4001'])
  })

  it('are awaited no longer than requested when DNS is silent', async () => {
    const silent = dgram.createSocket('udp4')
    silent.bind(0, '127.0.0.1')
    await once(silent, 'listening')
    const stop = new AbortController()
    silent.once('message', () => {
      stop.abort()
    })

    const failure = await dnsSource(`dns://127.0.0.1:${silent.address().port}/nodes.example`).look(stop.signal).catch((
      err: unknown
    ) => err)
    expect(failure).to.be.instanceOf(Error).with.property('code', 'ECANCELLED')
    silent.close()
  })

  it('need a name', () => {
    expect(() => dnsSource('dns:')).to.throw(InvalidArgumentError, 'dns:')
    expect(() => dnsSource('dns:a b')).to.throw(InvalidArgumentError)
    expect(() => dnsSource('dns:a.example:70000')).to.throw(InvalidArgumentError, 'dns:a.example:70000')
  })
})
