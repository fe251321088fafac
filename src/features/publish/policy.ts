import { InvalidArgumentError } from '../../base/errors.js'
import { LOG_KEY, parseNoteKey, WITNESS_KEY } from './checkpoint.js'
import type { NoteKey } from './checkpoint.js'

/** A server that signs a log's checkpoints after it has verified that the log only grew. */
export interface Witness {
  /** its name in the policy */
  readonly name: string
  readonly key: NoteKey
  readonly url: string | undefined
}

/** Which witnesses exist, and which of them must sign. */
export interface Policy {
  readonly witnesses: readonly Witness[]
  /** returns true if the signatures of these witnesses, by name, are enough */
  readonly isMet: (signed: ReadonlySet<string>) => boolean
}

type Rule = Policy['isMet']

/** Parses a policy (c2sp.org/tlog-policy). @throws {InvalidArgumentError} naming the invalid line */
export function parsePolicy (text: string): Policy {
  const witnesses: Witness[] = []
  const rules = new Map<string, Rule>()
  const members = new Set<string>()
  let isMet: Rule | undefined

  for (const line of text.split('\n').map(line => line.trim()).filter(line => line !== '' && !line.startsWith('#'))) {
    const fail = (reason: string): never => {
      throw new InvalidArgumentError(`the policy's line "${line}" is invalid: ${reason}`)
    }
    const define = (name: string | undefined, rule: Rule): void => {
      if (name == null || name === 'none' || rules.has(name)) {
        fail(name == null ? 'the name is missing' : `the name ${name} is already in use`)
      }
      rules.set(name!, rule)
    }
    const [keyword, ...words] = line.split(/[ \t]+/)
    const [name, second = ''] = words
    if (keyword === 'log') {
      parseNoteKey(name ?? '', LOG_KEY)
    } else if (keyword === 'witness') {
      const key = parseNoteKey(second, WITNESS_KEY)
      define(name, signed => signed.has(name!))
      witnesses.push({ name: name!, key, url: words[2] })
    } else if (keyword === 'group') {
      const group = words.slice(2)
      const needed = neededOf(second, group.length)
      if (needed < 1 || needed > group.length) {
        fail('expected all, any or a number of members, and then the members')
      }
      const each = group.map(member => {
        if (members.has(member)) {
          fail(`${member} is already in a group`)
        }
        members.add(member)
        return rules.get(member) ?? fail(`${member} is not defined above`)
      })
      define(name, signed => each.filter(rule => rule(signed)).length >= needed)
    } else if (keyword === 'quorum' && isMet == null) {
      isMet = name === 'none' ? () => true : rules.get(name ?? '') ?? fail(`${name} is not defined above`)
    } else {
      fail('expected log, witness, group, or one quorum')
    }
  }
  if (isMet == null) {
    throw new InvalidArgumentError('the policy has no line "quorum"')
  }

  return { witnesses, isMet }
}

/**
 * Returns how many members of a group of witnesses must sign. `word` is the group's threshold in the policy: `all`,
 * `any` or a number. Returns 0 for any other word.
 */
function neededOf (word: string, members: number): number {
  if (word === 'all') {
    return members
  }
  if (word === 'any') {
    return 1
  }
  return /^\d+$/.test(word) ? Number(word) : 0
}
