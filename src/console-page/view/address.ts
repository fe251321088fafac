/** The part of the address after `#`: what the page shows. A copied link opens the same. */

/** What the user searches a stream for. */
export interface Search {
  /** where to start: a height, a token, a time, or an age such as 10m @default the end, backward */
  readonly from: string
  readonly key: string
  /** `name=value` for the records with exactly this header, or a name for those with any value of it */
  readonly header: string
  /** a selector as JSON, as in `read --where` */
  readonly where: string
  readonly text: string
}

const LISTS = ['streams', 'groups', 'pipelines', 'events'] as const

export type Place =
  | { readonly page: 'cluster' | typeof LISTS[number] }
  | { readonly page: 'node', readonly peerId: string }
  | { readonly page: 'group', readonly stream: string, readonly name: string }
  | {
    readonly page: 'stream',
    readonly name: string,
    readonly search: Search | undefined,
    /** of the block that is shown next to the others */
    readonly token: string | undefined,
    /** who may use the stream is shown */
    readonly hasAccess?: boolean,
    /** the key, or the prefix of the keys, whose values a table shows */
    readonly find?: string
  }

export type StreamPlace = Extract<Place, { page: 'stream' }>

export function placeOf (hash: string): Place {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?')
  const [page, first, second] = path.split('/').map(decoded)
  const list = LISTS.find(name => name === page)
  if (list != null) {
    return { page: list }
  }
  if (page === 'node' && first != null) {
    return { page, peerId: first }
  }
  if (page === 'group' && first != null && second != null) {
    return { page, stream: first, name: second }
  }
  if (page !== 'stream' || first == null) {
    return { page: 'cluster' }
  }
  const given = new URLSearchParams(query)
  const search = {
    from: given.get('from') ?? '',
    key: given.get('key') ?? '',
    header: given.get('header') ?? '',
    where: given.get('where') ?? '',
    text: given.get('text') ?? ''
  }

  return {
    page: 'stream',
    name: second == null || second === '' ? first : `${first}/${second}`,
    search: Object.values(search).every(value => value === '') ? undefined : search,
    token: given.get('block') ?? undefined,
    ...given.has('access') ? { hasAccess: true } : {},
    ...given.has('find') ? { find: given.get('find')! } : {}
  }
}

export function hashOf (place: Place): string {
  switch (place.page) {
    case 'cluster':
      return '#/'
    case 'node':
      return `#/node/${encodeURIComponent(place.peerId)}`
    case 'group':
      return `#/group/${encodeURIComponent(place.stream)}/${encodeURIComponent(place.name)}`
    case 'stream': {
      const { name, search, token, find, hasAccess = false } = place
      const given = Object.entries({ ...search, find, block: token, access: hasAccess ? 'yes' : undefined }).filter((
        entry
      ): entry is [string, string] => (entry[1] ?? '') !== '')

      return `#/stream/${encodeURIComponent(name)}${
        given.length === 0 ? '' : `?${new URLSearchParams(given).toString()}`
      }`
    }
    default:
      return `#/${place.page}`
  }
}

/** Returns the address of a stream's newest blocks, or of one of its blocks. */
export function streamHash (name: string, token?: string): string {
  return hashOf({ page: 'stream', name, search: undefined, token })
}

/** A link that was cut or changed may not be valid. */
function decoded (text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
