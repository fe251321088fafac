/**
 * A secret that a cluster's nodes share in a file. A node that has it may join, and gets the addresses of the others.
 */
import { toString as bytesToString } from 'uint8arrays/to-string'
import { InvalidArgumentError, NotAdmittedError } from '../base/errors.js'
import { fromText, sha256 } from '../chain/index.js'
import { signerOfSeed } from '../client/seed-signer.js'
import { BOOTSTRAP } from '../protocols/bootstrap/calls.js'
import { verifySignature } from '../transport/signatures.js'
import { readText } from '../base/files/read-text.js'
import type { Genesis, Signer } from '../chain/index.js'
import type { BootstrapDialer, BootstrapService, NodeStanding } from '../protocols/bootstrap/calls.js'
import type { PeerAddresses } from '../protocols/directory/service.js'

const DOMAIN = 'catenary/join-secret/1'
/** a shorter secret could be guessed, because the genesis contains the key derived from it */
const LENGTH_MIN = 32

export class JoinSecret {
  /** seed of its key, as hex digits */
  readonly seed: string
  readonly #signer: Signer

  /** @throws {InvalidArgumentError} if it is too short */
  constructor (text: string) {
    if (text.trim().length < LENGTH_MIN) {
      throw new InvalidArgumentError(
        `The join secret must have at least ${LENGTH_MIN} characters, got ${text.trim().length}. To create one: openssl rand -hex 32`
      )
    }
    const seed = sha256(fromText(`${DOMAIN} ${text.trim()}`))
    this.seed = bytesToString(seed, 'hex')
    this.#signer = signerOfSeed(seed)
  }

  /** @throws {InvalidArgumentError} if the file can't be read, or is too short */
  static async read (file: string): Promise<JoinSecret> {
    let text: string
    try {
      text = await readText(file)
    } catch (err) {
      throw new InvalidArgumentError(`could not read the join secret ${file}: ${(err as Error).message}`, {
        cause: err
      })
    }

    return new JoinSecret(text)
  }

  /** peer id of its key */
  get key (): string {
    return this.#signer.peerId
  }

  /** Describes the problem and its remedy if this secret can't admit nodes to a cluster; undefined if it can. */
  mismatch (
    { genesis, joinKey = genesis.founding?.joinKey }: { genesis: Genesis, joinKey?: string }
  ): string | undefined {
    return joinKey === this.key
      ? undefined
      : `this is not the cluster's join secret, so new nodes can't join with it. ${
        joinKey == null
          ? 'The cluster was created without one: add'
          : 'Restore the secret that the cluster was created with, or add'
      } nodes with catenary cluster ticket`
  }

  /**
   * Creates the service that answers only nodes with the same secret.
   *
   * @param onRejected - called with the peer id of each caller that has another one
   */
  service (self: string, standing: () => NodeStanding, onRejected?: (caller: string) => void): BootstrapService {
    return {
      meet: async (proof, caller) => {
        if (!await verifySignature(this.key, signed(caller, self), proof)) {
          onRejected?.(caller)
          throw new NotAdmittedError(caller, BOOTSTRAP.protocol)
        }
        const now = standing()

        return { standing: now, proof: await this.#signer.sign(signed(self, caller, now)) }
      }
    }
  }

  /** Requests a node's state. @throws {NotAdmittedError} if it has another secret */
  async ask (dialer: BootstrapDialer, self: string, peer: PeerAddresses, signal: AbortSignal): Promise<NodeStanding> {
    const { standing, proof } = await dialer.meet(peer, await this.#signer.sign(signed(self, peer.peerId)), signal)
    if (
      standing.peerId !== peer.peerId || !await verifySignature(this.key, signed(peer.peerId, self, standing), proof)
    ) {
      throw new NotAdmittedError(peer.peerId, 'this node: it has another join secret')
    }

    return standing
  }
}

function signed (from: string, to: string, standing?: NodeStanding): Uint8Array {
  const { name, incarnation, zone, addresses, cluster, hasBegun, levelMax } = standing ?? {}

  return fromText(
    JSON.stringify([
      DOMAIN,
      from,
      to,
      ...standing == null ? [] : [name, incarnation, zone, addresses, cluster, hasBegun, levelMax]
    ])
  )
}
