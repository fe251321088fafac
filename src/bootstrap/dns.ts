/**
 * Finds nodes by DNS, as Kubernetes serves them for a headless service: `dns:NAME[:PORT]`, or
 * `dns://SERVER[:PORT]/NAME[:PORT]` for a certain server. The SRV records of `_catenary._tcp.NAME` contain hosts and
 * ports; without them the addresses of the name itself are used. Names are fully qualified: no search domain is added.
 * Each search queries DNS again, and only fails if it finds no address.
 */
import { Resolver } from 'node:dns/promises'
import { onAbort } from '../base/abort.js'
import { InvalidArgumentError } from '../base/errors.js'
import type { SrvRecord } from 'node:dns'
import type { PeerSource } from './peer-source.js'

const SERVICE = '_catenary._tcp'
const PORT_DEFAULT = 4001
const PORT_MAX = 65_535
const FORM = /^dns:(?:\/\/(?<server>[^/]+)\/)?(?<host>[\w.-]+)(?::(?<port>\d{1,5}))?$/
/** error codes that mean that there are no such records */
const NOTHING_THERE = ['ENOTFOUND', 'ENODATA']

interface HostPort {
  readonly host: string
  readonly port: number
}

/** @throws {InvalidArgumentError} if the text is invalid */
export function dnsSource (text: string): PeerSource {
  const { server, host, port = PORT_DEFAULT } = FORM.exec(text)?.groups ?? {}
  if (host == null || Number(port) > PORT_MAX) {
    throw new InvalidArgumentError(
      `invalid DNS name ${text}: expected one such as dns:catenary.default.svc.cluster.local`
    )
  }
  const name = `${host.replace(/\.$/, '')}.`

  return {
    name: text,
    look: async signal => {
      const resolver = new Resolver()
      if (server != null) {
        resolver.setServers([server])
      }
      const stop = onAbort(signal, () => {
        resolver.cancel()
      })
      try {
        const services = resolver.resolveSrv(`${SERVICE}.${name}`)
        const places = await services.then(records => records.map(placeOf), () => [])
        if (places.length > 0) {
          return await found(places.map(async place => await addressesOf(resolver, place)))
        }
        // Some servers fail for SRV records, but have the name's addresses. The failure counts if they have none.
        const own = signal.aborted ? [] : [addressesOf(resolver, { host: name, port: Number(port) })]

        return await found([services.then((): string[] => []), ...own])
      } finally {
        stop()
      }
    }
  }
}

function placeOf ({ name, port }: SrvRecord): HostPort {
  return { host: `${name.replace(/\.$/, '')}.`, port }
}

async function addressesOf (resolver: Resolver, { host, port }: HostPort): Promise<string[]> {
  const addresses = await found([resolver.resolve4(host), resolver.resolve6(host)])

  return addresses.map(address => `/${address.includes(':') ? 'ip6' : 'ip4'}/${address}/tcp/${port}`)
}

/**
 * Returns all results. @throws the error, if there are no results and not every query reports that there are no records
 */
async function found<T> (asked: ReadonlyArray<Promise<T[]>>): Promise<T[]> {
  const answers = await Promise.allSettled(asked)
  const records = answers.flatMap(answer => answer.status === 'fulfilled' ? answer.value : [])
  const failure = answers.find(answer =>
    answer.status === 'rejected' && !NOTHING_THERE.includes((answer.reason as NodeJS.ErrnoException).code ?? '')
  )
  if (records.length === 0 && failure?.status === 'rejected') {
    throw failure.reason
  }

  return records
}
