/**
 * Judges the lifecycle rules of a bucket, for archives and backups. Rules that can't be read or understood count as
 * harmful, until an operator vouches for them.
 */
import { formatCount } from '../../../base/format-count.js'
import { elementsOf, namesIn, textOf, textsOf } from './s3-xml.js'

/** With the value `harmless` in this variable, an operator vouches for the rules that Catenary can't judge. */
export const RULES_VARIABLE = 'CATENARY_BUCKET_RULES'
/** the storage classes whose objects can't be read until S3 has been asked to retrieve them from cold storage */
export const COLD_CLASSES = ['GLACIER', 'DEEP_ARCHIVE']

const READABLE_CLASSES = ['STANDARD', 'STANDARD_IA', 'ONEZONE_IA', 'INTELLIGENT_TIERING', 'GLACIER_IR']
const S3_ELEMENTS = new Set(
  `ID Status Filter And Prefix Tag Key Value ObjectSizeGreaterThan ObjectSizeLessThan Expiration Days Date
  ExpiredObjectDeleteMarker Transition StorageClass NoncurrentVersionExpiration NoncurrentVersionTransition
  NoncurrentDays NewerNoncurrentVersions AbortIncompleteMultipartUpload DaysAfterInitiation`.split(/\s+/)
)
/** Objects can be read in all of Google's storage classes. */
const HARMLESS_GOOGLE_ACTIONS = ['SetStorageClass', 'AbortIncompleteMultipartUpload']
/** the conditions of Google Cloud Storage that no current object fulfills */
const ONLY_EARLIER_VERSIONS =
  /<IsLive>false<|<NumberOfNewerVersions>[1-9]|<DaysSinceNoncurrentTime>|<NoncurrentTimeBefore>/i

/** What a rule does to objects, such as `deletes objects after 7 days`; undefined if the rule isn't understood. */
type Harms = readonly string[] | undefined

/**
 * Describes the enabled rules of a lifecycle configuration that delete objects with this prefix, or move them to a
 * storage class in which they can't be read. Returns undefined if it finds none, but doesn't understand all rules.
 */
export function harmfulRulesIn (xml: string, prefix: string): string[] | undefined {
  const rules = elementsOf(xml, 'Rule')
  const harms = rules.map(rule => harmsOf(rule, prefix))
  const harmful = rules.flatMap((rule, index) => {
    const id = textOf(rule, 'ID')
    const name = id == null ? index + 1 : JSON.stringify(id)
    return (harms[index] ?? []).length === 0 ? [] : [`rule ${name} ${harms[index]!.join(' and ')}`]
  })
  const isUnderstood = !harms.includes(undefined) && rules.length === namesIn(xml).filter(n => /Rule$/.test(n)).length

  return harmful.length > 0 || isUnderstood ? harmful : undefined
}

/**
 * Says why objects may not last in a bucket, and what to do about it. The result is empty if they are safe.
 *
 * @param rules - the result of `ObjectStore.harmfulRules`
 */
export function threatsOf (rules: readonly string[] | undefined): string[] {
  return rules?.map(rule => `the bucket's lifecycle ${rule}. Remove that rule`) ?? [
    `the bucket's lifecycle rules can't be read or understood, so one may delete objects. Allow s3:GetLifecycleConfiguration. If that doesn't help, check yourself that no rule deletes or moves these objects, and set ${RULES_VARIABLE}=harmless`
  ]
}

function harmsOf (rule: string, prefix: string): Harms {
  const covered = textsOf(rule, 'Prefix')
  if (covered.length > 0 && !covered.some(one => one.startsWith(prefix) || prefix.startsWith(one))) {
    return []
  }

  return elementsOf(rule, 'Action').length > 0 ? harmsOnGoogle(rule) : harmsOnS3(rule)
}

function harmsOnS3 (rule: string): Harms {
  const status = textOf(rule, 'Status')
  // A rule that requires a tag is harmless, because Catenary's objects have no tags.
  if (status === 'Disabled' || elementsOf(rule, 'Tag').some(tag => (textOf(tag, 'Key') ?? '') !== '')) {
    return []
  }
  const moves = elementsOf(rule, 'Transition').map(move => ({ to: textOf(move, 'StorageClass') ?? '', move }))
    .filter(({ to }) => to !== '' && !READABLE_CLASSES.includes(to))
  const harms = [
    ...elementsOf(rule, 'Expiration').flatMap(expiry => whenOf(expiry) ?? []).map(when => `deletes objects ${when}`),
    ...moves.filter(({ to }) => COLD_CLASSES.includes(to))
      .map(({ to, move }) => `moves objects to ${to} ${whenOf(move) ?? 'immediately'}`)
  ]
  const isUnderstood = status === 'Enabled' && moves.length === 0 && namesIn(rule).every(name => S3_ELEMENTS.has(name))

  return harms.length > 0 || isUnderstood ? harms : undefined
}

function harmsOnGoogle (rule: string): Harms {
  const actions = elementsOf(rule, 'Action').flatMap(namesIn)
  if (ONLY_EARLIER_VERSIONS.test(rule) || actions.every(action => HARMLESS_GOOGLE_ACTIONS.includes(action))) {
    return []
  }
  const days = textOf(rule, 'Age')

  return actions.includes('Delete')
    ? [`deletes objects${days == null ? '' : ` after ${formatCount(Number(days), 'day')}`}`]
    : undefined
}

function whenOf (action: string): string | undefined {
  const days = Number(textOf(action, 'Days') ?? 0)
  if (days > 0) {
    return `after ${formatCount(days, 'day')}`
  }
  const date = textOf(action, 'Date')

  return date == null ? undefined : `from ${date.slice(0, 10)} on`
}
