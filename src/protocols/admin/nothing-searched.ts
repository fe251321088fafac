/** the `searchedFrom` of an erasure in a removed stream, none of whose records can be searched */
export const NOTHING_SEARCHED = Number.MAX_SAFE_INTEGER
