/** Reports which parts of this process use native code. The results are the same, only the speed differs. */
import { nativeRanges } from '../../chain/platform/native.js'
import { chooseMaps } from '../../storage/disk/maps.js'
import type { MapKind } from '../../storage/disk/maps.js'

export interface NativeParts {
  /** how segment files are read: `reads` copies the data, the other kinds map the files */
  readonly maps: MapKind
  /** how records are hashed */
  readonly chain: 'native' | 'JavaScript'
}

/** @throws {StorageError} if the environment requests an unavailable kind of file mapping */
export function nativeParts (): NativeParts {
  return {
    maps: chooseMaps().kind,
    chain: nativeRanges == null ? 'JavaScript' : 'native'
  }
}
