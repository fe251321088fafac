/**
 * Decides what a typed handle stores for a value. Every write through such a handle comes here.
 *
 * The schema's result is stored if it is plain JSON, and the schema accepts it unchanged. Any other result is refused,
 * unless the handle has `encode`, or stores the input (decision 0088).
 */
import { InvalidArgumentError, SchemaError } from '../../base/errors.js'
import { shown } from '../../base/options.js'
import { jsonOfValue } from '../../chain/records/block-text.js'
import { applySchema, resultOfSchema, unusableSchema } from '../schema.js'
import { isRecordData } from './record-input.js'
import type { Content, Height } from '../../chain/index.js'
import type { StreamRecord } from '../read/stream-record.js'
import type { Schema, ValueType } from '../schema.js'
import type { RecordInput, RecordData } from './record-input.js'

const REMEDY = "Open the stream with encode, which turns a result back into JSON, or with store: 'input'"

/**
 * Converts a typed record to the data that an untyped stream accepts. The schema checks the value as a reader will
 * parse it, so a Date has become text by then.
 *
 * @throws {SchemaError} {@link InvalidArgumentError}
 */
export function untypedDataOf (type: ValueType, data: unknown, content: Content | undefined): RecordInput {
  if ('tombstone' in Object(data)) {
    const { tombstone, ...record } = data as RecordData & { readonly tombstone: unknown }
    if (tombstone !== true || record.key == null || 'value' in record) {
      throw new InvalidArgumentError('A tombstone is { key, tombstone: true }, without a value')
    }
    return { ...record, value: null }
  }
  if (!isRecordData(data) || data.value === undefined) {
    throw new InvalidArgumentError(
      'A typed stream takes { value }, optionally with key, headers and time. To delete a key, pass { key, tombstone: true }'
    )
  }
  const given = exactJson(data.value, part => isPlain(part) || isValidDate(part), part => {
    return new SchemaError([`${part}, which JSON can't hold. Pass plain objects, arrays, text and finite numbers`])
  })
  const value = jsonToStore(type, given)

  return content !== 'records' && Object.keys(data).length === 1 ? value : { ...data, value }
}

/**
 * Returns the JSON that a typed handle stores for the value of a block that it copies. Returns undefined if the value
 * can be copied as it is.
 *
 * @throws {SchemaError} {@link InvalidArgumentError}
 */
export function changedCopyOf (type: ValueType, block: StreamRecord): string | undefined {
  const value = untypedJsonOf(block)
  const given = JSON.stringify(value)
  const stored = jsonToStore(type, given, block.height)
  if (stored === given) {
    return undefined
  }
  checkNotRounded(value, block)

  return stored
}

/**
 * Checks that an update loses nothing of the latest value that its function couldn't see. Such fields were usually
 * written by a newer version of the program.
 *
 * @param stored - the JSON that the update is about to store
 * @throws {InvalidArgumentError} if the update would drop or change such a field
 */
export function checkUpdate ({ schema }: ValueType, latest: StreamRecord, stored: string): void {
  let before: unknown
  try {
    before = untypedJsonOf(latest)
  } catch {
    // The function couldn't read a value that isn't JSON, so it replaces that value on purpose.
    return
  }
  const seen = resultOfSchema(schema, untypedJsonOf(latest))
  if (seen.issues != null) {
    return
  }
  const field = fieldOnlyIn(before, [seen.value, JSON.parse(stored)])
  if (field != null) {
    throw unusableSchema(
      `the update would drop the field ${field}, which the value at height ${latest.height} has, and the schema doesn't return. Declare that field, or use a schema that keeps unknown fields`
    )
  }
  if (convertsAgain(schema, seen.value)) {
    throw unusableSchema(
      'it would convert the fields again that an update passes on. Read the key with get, and write it with put and ifHeight'
    )
  }
  checkNotRounded(before, latest)
}

/** Returns true if a schema takes its own result for an input, and changes it, as `amount => amount * 100` does. */
function convertsAgain (schema: Schema, result: unknown): boolean {
  try {
    const text = JSON.stringify(result)
    const again = resultOfSchema(schema, JSON.parse(text))

    return again.issues == null && JSON.stringify(again.value) !== text
  } catch {
    // A result without any JSON, such as one with a bigint, can't be passed on as an input.
    return false
  }
}

/** @param height - the height of the value's block, if the value was read */
function jsonToStore (type: ValueType, given: string, height?: Height): string {
  const result = given === 'null' ? null : applySchema(type.schema, JSON.parse(given), height)
  if (result === undefined) {
    throw unusableSchema('the validator has returned no value. Make it return the value that it has checked')
  }
  const stored = result === null || type.store === 'input' ? given : jsonOfResult(type, result)
  if (result === null || stored === 'null') {
    // A reader couldn't tell null from a tombstone, and an update that returns it would delete the key.
    throw new SchemaError(['the value must not be null'], height)
  }
  if (stored !== given) {
    checkReadsBack(type, result, stored)
  }

  return stored
}

function jsonOfResult ({ encode }: ValueType, result: unknown): string {
  if (encode == null) {
    return exactJson(result, isPlain, part => unusableSchema(`in its result, ${part}, which isn't JSON. ${REMEDY}`))
  }
  let encoded: unknown
  try {
    encoded = encode(result)
  } catch (err) {
    throw unusableSchema("encode has thrown for the schema's result. The error's cause has the reason", err)
  }

  return exactJson(encoded, isPlain, part => unusableSchema(`in the result of encode, ${part}, which isn't JSON`))
}

/** @throws {InvalidArgumentError} unless a reader, who applies the schema to `stored`, gets `result` again */
function checkReadsBack (type: ValueType, result: unknown, stored: string): void {
  const read = resultOfSchema(type.schema, JSON.parse(stored))
  if (read.issues != null || read.value == null || jsonOfResult(type, read.value) !== stored) {
    throw unusableSchema(
      type.encode == null
        ? `it changes or refuses its own result, so the value wouldn't be read as it was written. ${REMEDY}`
        : "it changes or refuses the result of encode, so the value wouldn't be read as it was written"
    )
  }
  if (type.encode == null) {
    return
  }
  const dropped = fieldOnlyIn(result, [read.value])
  if (dropped != null) {
    throw unusableSchema(`encode drops the field ${dropped}`)
  }
  // A dropped field may have come back with its default.
  const changed = changedPartOf(result, read.value)
  if (changed != null) {
    throw unusableSchema(`encode changes or drops ${changed}, so the value wouldn't be read as it was written`)
  }
}

/** Describes a part of `value` that differs in `other`. Returns undefined if no part differs. */
function changedPartOf (value: unknown, other: unknown): string | undefined {
  const pending = [{ path: [] as string[], part: value, read: other }]
  // A schema's result may refer to itself.
  const visited = new Set<unknown>()
  for (const { path, part, read } of pending) {
    if (!isAlike(part, read)) {
      return path.length === 0 ? 'the value' : `the field ${path.join('.')}`
    }
    if (isContainer(part) && !visited.has(part)) {
      visited.add(part)
      for (const [name, field] of Object.entries(part).filter(([, field]) => field !== undefined)) {
        pending.push({ path: [...path, name], part: field, read: hasField(read, name) ? read[name] : undefined })
      }
    }
  }

  return undefined
}

/**
 * Compares two parts without their fields. Of maps and sets, it only compares the sizes, because JSON may change their
 * order. Other instances of classes count as alike, because their fields may be private, or be caches.
 */
function isAlike (part: unknown, other: unknown): boolean {
  if (isValidDate(part)) {
    return isValidDate(other) && Number(part) === Number(other)
  }
  if (part instanceof Map || part instanceof Set) {
    return part.size === (Object(other) as { size?: unknown }).size
  }

  return Object(part) === part || part === other || Object.is(part, other)
}

/**
 * Returns a value as JSON, if `isExact` accepts each of its parts. It sees a part before its `toJSON` is called.
 *
 * @param refusal - gets words such as "the field due is of class Map"
 */
function exactJson (value: unknown, isExact: (part: unknown) => boolean, refusal: (part: string) => Error): string {
  let refused: string | undefined
  let text: string
  try {
    text = JSON.stringify(value, function (this: Record<string, unknown>, name, converted: unknown) {
      const part = this[name]
      const isLeftOut = part === undefined && value !== undefined && !Array.isArray(this)
      if (isLeftOut || isExact(part)) {
        return converted
      }
      refused ??= `${name === '' ? 'the value' : `the field ${name}`} is ${typeOf(part)}`
      return undefined
    })
  } catch (err) {
    throw new InvalidArgumentError(`json: ${(err as Error).message}`, { cause: err })
  }
  if (refused != null) {
    throw refusal(refused)
  }

  return text
}

/** Describes a part that isn't plain JSON, without its content. */
function typeOf (part: unknown): string {
  if (isValidDate(part)) {
    return 'a Date'
  }

  return typeof part === 'bigint' || typeof part === 'symbol' ? `a ${typeof part}` : shown(part)
}

/** Returns true if JSON holds this part exactly, apart from the fields or items in it. */
function isPlain (part: unknown): boolean {
  return part === null || typeof part === 'string' || typeof part === 'boolean' || Number.isFinite(part) ||
    isContainer(part)
}

/** Returns true for an array, and for an object without a class, also from another realm. */
function isContainer (part: unknown): part is Readonly<Record<string, unknown>> {
  if (typeof part !== 'object' || part === null || typeof (part as { toJSON?: unknown }).toJSON === 'function') {
    return false
  }
  const prototype: unknown = Object.getPrototypeOf(part)

  return Array.isArray(part) || prototype === null || Object.getPrototypeOf(prototype) === null
}

function isValidDate (part: unknown): boolean {
  return Object.prototype.toString.call(part) === '[object Date]' && Number.isFinite(Number(part))
}

/**
 * Returns the path of a field that `value` has, and none of the `others` has in the same place. The first of the others
 * must have all items of a list, because an added item can take the index of a removed one.
 */
function fieldOnlyIn (value: unknown, others: readonly unknown[]): string | undefined {
  const pending = [{ path: '', part: value, others }]
  // A schema's result may refer to itself.
  const visited = new Set<unknown>()
  for (const { path, part, others } of pending) {
    if (!isContainer(part) || visited.has(part)) {
      continue
    }
    visited.add(part)
    const [first] = others
    if (Array.isArray(part) && Array.isArray(first) && first.length < part.length) {
      return `${path}${first.length}`
    }
    for (const [name, field] of Object.entries(part)) {
      const kept = others.filter(other => hasField(other, name)).map(other => other[name])
      // A schema that falls back to undefined drops a value too. Null has no content that could be lost that way.
      const isLost = field === null ? kept.length === 0 : kept.every(one => one === undefined)
      if (isLost && field !== undefined) {
        return path + name
      }
      pending.push({ path: `${path}${name}.`, part: field, others: kept })
    }
  }

  return undefined
}

/** An instance of a class may have the field as a getter. */
function hasField (part: unknown, name: string): part is Readonly<Record<string, unknown>> {
  return isContainer(part) ? Object.hasOwn(part, name) : Object(part) === part && name in (part as object)
}

/** Parses a block's value, whichever schema the block has. @throws {InvalidArgumentError} if it isn't JSON */
function untypedJsonOf (block: StreamRecord): unknown {
  return jsonOfValue(block.valueBytes, block.height)
}

/** @throws {InvalidArgumentError} if parsing has rounded an integer of the block, so that writing it would change it */
function checkNotRounded (value: unknown, block: StreamRecord): void {
  const pending = [value]
  for (const part of pending) {
    if (isContainer(part)) {
      Object.values(part).forEach(inner => pending.push(inner))
    } else if (Number.isInteger(part) && !Number.isSafeInteger(part) && !block.text().includes(String(part))) {
      throw new InvalidArgumentError(
        `The value at height ${block.height} has an integer beyond 2^53, which a typed handle would round. Write this record through a handle without a schema`,
        { category: 'failed' }
      )
    }
  }
}
