import { majority } from './descriptor.js'
import type { ShardSignature } from './certificate.js'
import type { Shard } from './descriptor.js'

/**
 * Asks all shards concurrently, and returns their signatures as soon as a majority has signed. Returns undefined as
 * soon as too many shards have failed for a majority.
 *
 * @param sign - returns a shard's verified signature
 * @param failures - receives the error of each shard that fails, by peer id
 */
export async function signatureMajority (
  shards: readonly Shard[],
  sign: (shard: Shard) => Promise<Uint8Array>,
  failures: Map<string, Error>
): Promise<ShardSignature[] | undefined> {
  const needed = majority(shards.length)
  const signatures: ShardSignature[] = []

  return await new Promise(resolve => {
    for (const shard of shards) {
      const { peerId, incarnation } = shard
      sign(shard).then(signature => {
        if (signatures.push({ peerId, incarnation, signature }) === needed) {
          resolve([...signatures])
        }
      }, (err: Error) => {
        if (failures.set(peerId, err).size > shards.length - needed) {
          resolve(undefined)
        }
      })
    }
  })
}
