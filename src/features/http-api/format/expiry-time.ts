/** a time as in RFC 3339 */
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)$/i

export function isExpiryTime (text: string): boolean {
  return TIME.test(text) && !Number.isNaN(Date.parse(text))
}
