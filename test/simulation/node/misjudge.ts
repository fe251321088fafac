/**
 * Mistakes in how others are judged, which all nodes make: a ticket that no operator issued, a command that its author
 * may not give, a stream whose files go before its grace is over, a member whose word is taken for what came before a
 * segment, an erasure that can't be canceled, and data that is taken for erased: whatever is in a file that was just
 * sealed or copied, or all that there is; a catalog that is taken for up to date after a start; and an invalid end of a
 * file that is taken for a torn write.
 */
import { StreamUnavailableError } from '../../../src/base/errors.js'
import { hashToId } from '../../../src/chain/index.js'
import { SealHistory } from '../../../src/actors/sealed/seal-history.js'
import { SealedSegments } from '../../../src/actors/sealed/sealed-segments.js'
import { Eraser } from '../../../src/actors/maintenance/eraser.js'
import { erasures } from '../../../src/cluster/state/erasures.js'
import { members } from '../../../src/cluster/state/members.js'
import { streams } from '../../../src/cluster/state/streams.js'
import { CatalogStream } from '../../../src/node/components/catalog-stream.js'
import { NodeState } from '../../../src/storage/database/node-state.js'
import { LOST_BOOT } from '../../../src/storage/segment-store.js'
import { OPERATOR } from './keys.js'
import type { DescribedSegment, SegmentId } from '../../../src/chain/index.js'
import type { CatalogModule } from '../../../src/cluster/state/catalog-module.js'
import type { BrokenNode } from './world.js'

type Commands = { -readonly [K in keyof CatalogModule<unknown>['commands']]: CatalogModule<unknown>['commands'][K] }

const { nodeAdmitted, nodeRemoved } = members.commands
const { streamRemoved } = streams.commands
const { erasureRequested } = erasures.commands

const MISTAKES: Partial<Record<BrokenNode, readonly [commands: object, wrong: Partial<Commands>]>> = {
  'forged-ticket': [members.commands, {
    nodeAdmitted: (part, told, standing) => nodeAdmitted!(part as never, told, { ...standing, author: OPERATOR })
  }],
  'trusted-author': [members.commands, {
    nodeRemoved: (part, told, standing) => nodeRemoved!(part as never, told, { ...standing, author: OPERATOR })
  }],
  'undecided-erasure': [erasures.commands, {
    erasureRequested: (part, told, standing) => erasureRequested!(part as never, { ...told, delayMs: 0 }, standing)
  }],
  'purged-at-once': [streams.commands, {
    streamRemoved: (part, told, standing) => {
      const change = streamRemoved!(part as never, told, standing)
      const { byId, purged } = part as ReturnType<typeof streams.start>

      return change instanceof Error ? change : () => {
        change()
        byId.delete(hashToId(told.streamId))
        purged.add(hashToId(told.streamId))
      }
    }
  }]
}

/** What it returns has them judged rightly again. @param madeUp - what members lie about */
export function misjudge (
  broken: ReadonlySet<BrokenNode>,
  madeUp: ReadonlyMap<SegmentId, DescribedSegment>
): () => void {
  const { segment, addToList } = Object.getOwnPropertyDescriptors(SealHistory.prototype)
  if (broken.has('trusted-sender')) {
    SealHistory.prototype.segment = async (stream, number) => {
      const made = [...madeUp.values()].find(made => made.stream === stream && made.descriptor.number === number)
      if (made == null) {
        throw new StreamUnavailableError(stream) // it knows only what it is given
      }
      return made
    }
    SealHistory.prototype.addToList = async () => {}
  }
  const { hold } = Object.getOwnPropertyDescriptors(SealedSegments.prototype)
  if (broken.has('copied-back')) {
    SealedSegments.prototype.hold = function (record, store) {
      hold.value!.call(
        this,
        record.state === 'sealed' ? { ...record, erasedTo: Number.MAX_SAFE_INTEGER } : record,
        store
      )
    }
  }
  const { entries } = Object.getOwnPropertyDescriptors(Eraser.prototype)
  if (broken.has('stated-early')) {
    Eraser.prototype.entries = async () => []
  }
  const { isRead } = Object.getOwnPropertyDescriptors(CatalogStream.prototype)
  if (broken.has('served-after-return')) {
    Object.defineProperty(CatalogStream.prototype, 'isRead', { get: () => true })
  }
  const { putShard } = Object.getOwnPropertyDescriptors(NodeState.prototype)
  if (broken.has('trusted-tail')) {
    NodeState.prototype.putShard = async function (record, mark) {
      if (record.unsyncedBoot !== LOST_BOOT) {
        await putShard.value!.call(this, record, mark)
      }
    }
  }
  const made = [...broken].flatMap(mistake => {
    const [commands, wrong] = MISTAKES[mistake] ?? []
    return commands == null ? [] : [{ commands, right: { ...commands }, wrong }]
  })
  made.forEach(({ commands, wrong }) => {
    Object.assign(commands, wrong)
  })

  return () => {
    Object.defineProperties(SealHistory.prototype, { segment, addToList })
    Object.defineProperties(SealedSegments.prototype, { hold })
    Object.defineProperties(Eraser.prototype, { entries })
    Object.defineProperties(CatalogStream.prototype, { isRead })
    Object.defineProperties(NodeState.prototype, { putShard })
    made.forEach(({ commands, right }) => {
      Object.assign(commands, right)
    })
  }
}
