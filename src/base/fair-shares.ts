export interface ShareLimits {
  /** the amount of the resource that all users compete for */
  readonly shared: number
  /** a further amount of the resource, which is reserved for users that hold little of it */
  readonly reserve: number
  /** the maximum amount that a user can hold and still draw on the reserve */
  readonly reservePerUser: number
}

/**
 * Divides a resource among users, so that no user can take all of it. A user gets more of the shared part only if its
 * own total stays below the amount that is still free. Several users together can still take nearly all of the shared
 * part. The reserve then serves users that have little, so that they aren't shut out.
 */
export class FairShares {
  readonly #limits: ShareLimits
  readonly #held = new Map<string, number>()
  #total = 0

  constructor (limits: ShareLimits) {
    this.#limits = limits
  }

  /** the amount of the resource that all users hold together */
  get total (): number {
    return this.#total
  }

  /**
   * Returns true if a user may have this much more. A change that doesn't increase the total of all users is always
   * admitted.
   *
   * @param growth - by how much the total of all users changes. It is less than `amount` if the user takes something
   * over from other users
   */
  admits (user: string, amount: number, growth = amount): boolean {
    const { shared, reserve, reservePerUser } = this.#limits
    const held = (this.#held.get(user) ?? 0) + amount

    return growth <= 0 ||
      (held <= reservePerUser ? this.#total + growth <= shared + reserve : held <= shared - this.#total)
  }

  /** Adds an amount to what a user has, without checking the limits. A negative amount is released. */
  add (user: string, amount: number): void {
    const held = (this.#held.get(user) ?? 0) + amount
    this.#total += amount
    if (held === 0) {
      this.#held.delete(user)
    } else {
      this.#held.set(user, held)
    }
  }
}
