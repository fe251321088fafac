/** What the nodes' indexes do for a search, and where it begins. The page filters their records by the other fields. */
import { whereOfJson } from '../../client/selection.js'
import { searchedHeaderOf } from './rows.js'
import type { Settings } from '../../chain/index.js'
import type { Where } from '../../client/selection.js'
import type { Search } from '../view/address.js'

/** Returns undefined if the page has to read all records. @throws {InvalidArgumentError} */
export function whereOf (search: Search, { indexedHeaders = [] }: Settings): Where | undefined {
  if (search.where !== '') {
    return whereOfJson(search.where, 'Where') as Where
  }
  const { name, value } = searchedHeaderOf(search)

  return value != null && indexedHeaders.includes(name) ? { headers: [[name, value]] } : undefined
}

/** Returns the position that the user has typed: digits are a height, anything else is a token, a time or an age. */
export function positionOf (text: string): string | number {
  return /^[\d,. ]+$/.test(text) ? Number(text.replaceAll(/\D/g, '')) : text.trim()
}
