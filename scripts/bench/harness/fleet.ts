/**
 * The systems that run at a time. A case declares which it needs; the others are stopped, so that they cause no load.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Member } from './member.js'
import { warmUp } from './warm-up.js'
import type { LoadName } from '../load/loads.js'
import type { RunningSubject, Subject } from '../peers/subject.js'
import type { Report } from './report.js'

/** A subject's servers, with a member for each of its modes. */
class Crew {
  readonly members: readonly Member[]
  readonly running: RunningSubject
  readonly #folder: string

  private constructor (members: readonly Member[], running: RunningSubject, folder: string) {
    this.members = members
    this.running = running
    this.#folder = folder
  }

  static async start (subject: Subject, copies: number): Promise<Crew> {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    try {
      const running = await subject.start(copies, folder)
      const modes = subject.modes ?? [{ suffix: '', options: {} }]
      return new Crew(modes.map(mode => new Member(subject, mode, copies, running)), running, folder)
    } catch (err) {
      await rm(folder, { recursive: true, force: true })
      throw err
    }
  }

  async stop (): Promise<void> {
    try {
      await Promise.all(this.members.map(async member => member.leave()))
    } finally {
      await this.running.stop()
      await rm(this.#folder, { recursive: true, force: true, maxRetries: 3 })
    }
  }
}

export interface Needs {
  readonly copies: number
  /** what will be run: modes that it makes no difference to are left out */
  readonly load: LoadName
  /** false: Catenary alone; `alone`: without it */
  readonly peers: boolean | 'alone'
}

export class Fleet {
  readonly #subjects: readonly Subject[]
  readonly #report: Report
  readonly #warmsUp: boolean
  /** also those that are being started */
  readonly #crews = new Map<string, Promise<Crew>>()

  /** @param warmsUp - whether `need` loads what it has started until its CPU time is stable */
  constructor (subjects: readonly Subject[], report: Report, warmsUp = false) {
    this.#subjects = subjects
    this.#report = report
    this.#warmsUp = warmsUp
  }

  /**
   * Starts what is needed, if it doesn't run yet, and stops all else. Systems that aren't installed are skipped, with a
   * note.
   */
  async need (needs: Needs): Promise<readonly Member[]> {
    const { copies, load } = needs
    const wanted = this.#wanted(needs)
    const keys = wanted.map(subject => keyOf(subject, copies))
    const leaving = [...this.#crews].filter(([key]) => !keys.includes(key))
    leaving.forEach(([key]) => {
      this.#crews.delete(key)
    })
    await all(leaving.map(async ([, crew]) => {
      await (await crew).stop()
    }))
    const isNew = wanted.map(subject => !this.#crews.has(keyOf(subject, copies)))
    const crews = await all(wanted.map(async subject => await this.#crew(subject, copies)))
    for (const [index, crew] of crews.entries()) {
      if (this.#warmsUp && isNew[index] === true && crew != null) {
        this.#report.note(await warmUp(crew.members[0]!))
      }
    }

    return crews.flatMap(crew => crew?.members.filter(member => member.canRun(load)) ?? [])
  }

  /** Runs each selected subject freshly started and alone, with its usual load. */
  async eachAlone (needs: Needs, visit: (member: Member) => Promise<void>): Promise<void> {
    for (const subject of this.#wanted(needs)) {
      await this.stop()
      const crew = await this.#crew(subject, needs.copies)
      const member = crew?.members.find(member => member.canRun(needs.load))
      if (member != null) {
        await visit(member)
      }
    }
    await this.stop()
  }

  async stop (): Promise<void> {
    const crews = [...this.#crews.values()]
    this.#crews.clear()
    // a node that failed to start has already reported it, and left no files
    await all(crews.map(async crew => {
      await (await crew.catch(() => undefined))?.stop()
    }))
  }

  #wanted ({ copies, load, peers }: Needs): Subject[] {
    return this.#subjects.filter(({ copies: possible, isOurs = false, hasGroups = false }) =>
      possible.includes(copies) && (peers === 'alone' ? !isOurs : peers || isOurs) && (load !== 'consume' || hasGroups)
    )
  }

  async #crew (subject: Subject, copies: number): Promise<Crew | undefined> {
    const key = keyOf(subject, copies)
    const known = this.#crews.get(key)
    if (known != null) {
      return await known
    }
    const command = await subject.missing()
    if (command != null) {
      this.#report.note(`${subject.name} is left out, because it is not installed: ${command}`)
      return undefined
    }

    this.#report.progress(`starting ${subject.name} with ${copies === 1 ? '1 copy' : `${copies} copies`}`)
    const crew = Crew.start(subject, copies)
    this.#crews.set(key, crew)

    return await crew
  }
}

/**
 * The results, once all have ended: what was started must be known before anything is stopped.
 *
 * @throws the first failure
 */
async function all<T> (promises: ReadonlyArray<Promise<T>>): Promise<T[]> {
  await Promise.allSettled(promises)

  return await Promise.all(promises)
}

function keyOf (subject: Subject, copies: number): string {
  return `${subject.name}/${copies}`
}
