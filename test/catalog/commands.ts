/** A cluster on paper, and commands to its catalog. */
import { encodeGenesis, idToHash, streamIdOf } from '../../src/chain/index.js'
import { applyBlock, foundCatalog } from '../../src/cluster/state/catalog-state.js'
import { firstDescriptor, signer } from '../chain/examples.js'
import type { CatalogCommand, Founding, CatalogChange, Settings, StreamId } from '../../src/chain/index.js'
import type { CatenaryError } from '../../src/base/errors.js'
import type { CatalogState } from '../../src/cluster/state/catalog-state.js'

export const START = 1_700_000_000_000_000
export const SECOND = 1_000_000
export const [NODE, OPERATOR, ALICE, BOB, STRANGER] = [0, 1, 2, 3, 4].map(index => signer(index).peerId) as [
  string,
  string,
  string,
  string,
  string
]

const OPEN_TO_ALL: Pick<Settings, 'writers' | 'readers' | 'admins'> = { writers: ['*'], readers: ['*'], admins: ['*'] }

export function catalogGenesis (founding: Founding = { operators: [OPERATOR], open: true }): Uint8Array {
  const descriptor = {
    ...firstDescriptor,
    recoveryKeys: [OPERATOR],
    settings: {
      ...firstDescriptor.settings,
      name: 'catalog',
      writers: [NODE],
      readers: [],
      admins: [NODE]
    }
  }

  return encodeGenesis({
    descriptor,
    creator: NODE,
    nonce: '00'.repeat(16),
    createdAt: START,
    founding: { level: 1, ...founding }
  })
}

export function closedCatalog (): CatalogState {
  return foundCatalog(catalogGenesis({ operators: [OPERATOR], open: false }))
}

export function streamGenesis (
  creator: string,
  name: string,
  lists: Partial<Settings> = {},
  nonce = '11'.repeat(16)
): Uint8Array {
  const descriptor = {
    ...firstDescriptor,
    shards: firstDescriptor.shards.slice(0, 1),
    recoveryKeys: [OPERATOR],
    settings: { ...firstDescriptor.settings, writers: [], readers: [], admins: [creator], name, ...lists }
  }

  return encodeGenesis({ descriptor, creator, nonce, createdAt: START })
}

export { OPEN_TO_ALL }

export function streamNamed (creator: string, name: string, lists?: Partial<Settings>, nonce?: string): CatalogCommand {
  return { change: { streamsNamed: { geneses: [streamGenesis(creator, name, lists, nonce)] } } }
}

let nonces = 0

export function signed (
  author: string,
  change: CatalogChange,
  issuedAt = START,
  nonce = (nonces++).toString(16).padStart(32, '0')
): CatalogCommand {
  return { change, signed: { author, nonce, issuedAt } }
}

export function grant (author: string, subject: string, rights: string, pattern: string): CatalogCommand {
  return signed(author, { granted: { subject, rights: rights.split(','), pattern } })
}

export function revoke (author: string, subject: string, pattern: string, rights = ''): CatalogCommand {
  return signed(author, { revoked: { subject, rights: rights.split(',').filter(right => right !== ''), pattern } })
}

export function hashOf (genesisBytes: Uint8Array): { id: StreamId, streamId: Uint8Array } {
  const id = streamIdOf(genesisBytes)

  return { id, streamId: idToHash(id) }
}

/** Applies them one after the other; what was void is given back with why. */
export function apply (state: CatalogState, ...commands: CatalogCommand[]): Array<CatenaryError | undefined> {
  return commands.map(command =>
    applyBlock(state, { height: state.end, timestamp: Math.max(START, state.timestamp), command })
  )
}

/** The same some time later. */
export function applyAt (state: CatalogState, timestamp: number, command: CatalogCommand): CatenaryError | undefined {
  return applyBlock(state, { height: state.end, timestamp, command })
}
