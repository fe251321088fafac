/** Helpers that the decoders of descriptors share. Not part of the chain's public interface. */
import { InvalidDescriptorError, UpgradeNeededError } from '../../base/errors.js'

/** Returns what `decode` returns. @throws {InvalidDescriptorError} if it throws anything but `UpgradeNeededError` */
export function decoded<T> (decode: () => T): T {
  try {
    return decode()
  } catch (err) {
    throw err instanceof UpgradeNeededError ? err : new InvalidDescriptorError((err as Error).message)
  }
}
