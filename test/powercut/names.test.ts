import { expect } from 'chai'
import { undoable } from '../../scripts/stress/powercut/names.js'
import { pathsOf } from '../../scripts/stress/powercut/notes.js'
import type { Note, NoteKind } from '../../scripts/stress/powercut/notes.js'

/** Notes in their order, one place apart. */
function notes (
  ...list: ReadonlyArray<readonly [kind: NoteKind, inode: number, text?: string, first?: number]>
): Note[] {
  return list.map(([kind, inode, text = '', first = 0], at) => ({
    kind,
    at,
    inode,
    first,
    second: 0,
    more: Buffer.from(text)
  }))
}

function undone (all: readonly Note[], hasJournal: boolean): string[] {
  return undoable(all.filter(({ kind }) => !kind.startsWith('sync')), all, hasJournal).map(note =>
    `${note.kind} ${pathsOf(note).join(' ')}`
  )
}

describe('the names that a power cut may take back', () => {
  it('are those that came after the last synced change, if there is a journal', () => {
    const all = notes(['make', 1, 'a/one'], ['make', 2, 'b/two'], ['sync', 2, '', 2], ['make', 3, 'a/three'])
    expect(undone(all, true)).to.deep.equal(['make a/three'])
    expect(undone(all, false)).to.deep.equal(['make a/three', 'make a/one'])
  })

  it('are kept by a sync of their folders, of both if there are two', () => {
    const all = notes(
      ['make', 1, 'a/one'],
      ['rename', 1, 'a/one\0b/one'],
      ['sync folder', 9, 'b/', 2],
      ['make', 2, 'b/two']
    )
    expect(undone(all, false)).to.deep.equal(['make b/two', 'rename a/one b/one', 'make a/one'])
    const both = notes(
      ['make', 1, 'a/one'],
      ['rename', 1, 'a/one\0b/one'],
      ['sync folder', 9, 'b/', 2],
      ['sync folder', 8, 'a/', 2]
    )
    expect(undone(both, false)).to.deep.equal([])
  })

  it('are not kept by a sync that began before them', () => {
    const all = notes(['make', 1, 'one'], ['make', 2, 'two'], ['sync folder', 9, '', 1])
    expect(undone(all, false)).to.deep.equal(['make two'])
    expect(undone(all, true)).to.deep.equal(['make two'])
  })

  it('include none that a kept name depends on', () => {
    const all = notes(['make folder', 0, 'a'], ['make', 1, 'a/one'], ['sync', 1, '', 2])
    expect(undone(all, false)).to.deep.equal([])
  })
})
