/** How a record begins (`docs/reference/formats.md`). */

/** bits of the attributes, which are a record's first byte */
export const NO_VALUE = 1
export const HAS_TIME = 2
/** bytes of the record's own time, which follows the attributes */
export const TIME_BYTES = 6
