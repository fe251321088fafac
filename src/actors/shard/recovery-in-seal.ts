import { BlockKind, decodeSeal, parseFrame } from '../../chain/index.js'
import type { SealRecovery } from '../../chain/index.js'
import type { ReadableStore } from '../../storage/segment-store.js'

/** Returns what the seal at the end of a log says about its recovery; undefined if it ends with another block. */
export async function recoveryInSeal (store: ReadableStore): Promise<SealRecovery | undefined> {
  const { end, header: { descriptor: { baseHeight } } } = store
  if (end === baseHeight) {
    return undefined
  }
  await store.load(end - 1, end, 1)
  const frame = parseFrame(store.read(end - 1, end, 1)[0]!)

  return frame.kind === BlockKind.seal ? decodeSeal(Uint8Array.from([...frame.data()][0]!)).recovery : undefined
}
