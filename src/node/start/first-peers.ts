/** Finds other nodes and announces this one, whatever their current addresses are. */
import { Job } from '../../actors/runtime/job.js'
import { systemClock } from '../../base/clock.js'
import { RejectionLog } from '../../base/rejection-log.js'
import { JoinSecret } from '../../bootstrap/join-secret.js'
import { PeerFinder } from '../../bootstrap/peer-finder.js'
import { openSource } from '../../bootstrap/sources.js'
import { formatCluster } from '../../cluster/members.js'
import { ADDRESSES_MAX } from '../../cluster/state/members-state.js'
import { BOOTSTRAP } from '../../protocols/bootstrap/calls.js'
import { Gate } from '../../protocols/wire/gate.js'
import { serveCalls } from '../../protocols/wire/calls.js'
import { LEVEL_MAX } from '../../base/level.js'
import type { Libp2p } from '@libp2p/interface'
import type { Logger } from '../../base/log.js'
import type { Members } from '../../base/members.js'
import type { BootstrapService } from '../../protocols/bootstrap/calls.js'
import type { ClusterFile } from './cluster-file.js'
import type { FirstPeersOptions } from './options.js'
import type { Service } from '../service-list.js'

/** interval between searches for unreachable members, in ms */
const LOOK_EVERY_MS = 5_000

export interface FirstPeersParts {
  readonly libp2p: Libp2p
  readonly cluster: ClusterFile
  readonly name: () => string
  readonly members: Members
  readonly addresses: () => readonly string[]
  readonly incarnation: string
  readonly log: Logger
}

/** Creates the service that searches for unreachable members, and admits nodes with the join secret. */
export function searchForPeers (
  { sources = [], joinSecret, etcd }: FirstPeersOptions,
  { libp2p, cluster, name, members, addresses, incarnation, log }: FirstPeersParts
): Service {
  const self = libp2p.peerId.toString()
  let finder: PeerFinder | undefined
  let search: Search | undefined
  let gate: Gate | undefined
  const rejections = new RejectionLog({
    report: line => {
      log.error('%s', line)
    }
  })

  return {
    name: 'first peers',
    start: async () => {
      if (joinSecret != null) {
        const secret = await JoinSecret.read(joinSecret)
        const mismatch = secret.mismatch(cluster)
        if (mismatch != null) {
          log.error('%s: %s', joinSecret, mismatch)
        }
        gate = await serveStanding(
          libp2p,
          log,
          secret.service(self, () => ({
            name: name(),
            peerId: self,
            incarnation,
            zone: members.zoneOf(self) ?? '',
            addresses: addresses().slice(0, ADDRESSES_MAX),
            hasBegun: true,
            levelMax: LEVEL_MAX,
            cluster: formatCluster({ ...cluster, isJoined: true })
          }), caller => {
            rejections.count('with a different join secret', caller)
          })
        )
      }
      if (sources.length === 0) {
        return
      }
      finder = await openFinder(libp2p, { sources, etcd }, log)
      search = new Search(async signal => {
        finder!.announce()
        const connected = new Set(libp2p.getPeers().map(String))
        if (members.cells().some(({ peerId }) => peerId !== self && !connected.has(peerId))) {
          await finder!.find(signal)
        }
      }, log)
      search.start()
    },
    stop: async () => {
      await search?.stop()
      await finder?.stop()
      await gate?.close()
      rejections.close()
    }
  }
}

/**
 * Creates a peer finder for these sources, which the caller has to stop. @throws {InvalidArgumentError} if one is
 * invalid
 */
export async function openFinder (
  libp2p: Libp2p,
  { sources = [], etcd }: Pick<FirstPeersOptions, 'sources' | 'etcd'>,
  log: Logger
): Promise<PeerFinder> {
  return new PeerFinder(
    libp2p,
    await Promise.all(sources.map(async source => await openSource(source, { log, etcd }))),
    log
  )
}

/** Serves `bootstrap/1` until the returned gate is closed. */
export async function serveStanding (libp2p: Libp2p, log: Logger, service: BootstrapService): Promise<Gate> {
  const gate = new Gate({
    libp2p,
    isNode: () => false,
    onError: (err, protocol, peer) => {
      log('%s of %s: %e', protocol, peer, err)
    }
  })
  // no further authorization: the request contains the proof
  await serveCalls(gate, BOOTSTRAP, service, async () => {})

  return gate
}

class Search extends Job {
  readonly #look: (signal: AbortSignal) => Promise<void>

  constructor (look: (signal: AbortSignal) => Promise<void>, log: Logger) {
    super('looking for members', LOOK_EVERY_MS, { clock: systemClock, log })
    this.#look = look
  }

  protected async run (signal: AbortSignal): Promise<void> {
    await this.#look(signal).catch((err: unknown) => {
      if (!signal.aborted) {
        throw err
      }
    })
  }
}
