/** Searches the memory that this process still holds, as opposed to what it has freed. */
import { Session } from 'node:inspector/promises'
import { fileMaps } from '../file-maps.js'

/**
 * Buffers that are reused have at least this size. Smaller ones aren't searched: many are uninitialised or shared, so
 * it is a matter of chance whether they have bytes that were freed.
 */
const REUSED_BYTES_MIN = 1024 * 1024
const RECEIVER = Symbol.for('held objects')

/** Collects the garbage, and returns all objects of a class that are left, including the prototypes of subclasses. */
export async function heldObjects<T> (kind: { readonly prototype: T }): Promise<T[]> {
  const session = new Session()
  session.connect()
  try {
    Reflect.set(globalThis, RECEIVER, kind.prototype)
    const expression = `globalThis[Symbol.for('${RECEIVER.description}')]`
    const { result: prototype } = await session.post('Runtime.evaluate', { expression })
    const { objects } = await session.post('Runtime.queryObjects', { prototypeObjectId: prototype.objectId! })
    await session.post('Runtime.callFunctionOn', {
      objectId: objects.objectId!,
      functionDeclaration: `function () { ${expression} = this }`
    })
    return Reflect.get(globalThis, RECEIVER) as T[]
  } finally {
    Reflect.deleteProperty(globalThis, RECEIVER)
    session.disconnect()
  }
}

/** Returns the sizes of the large buffers that contain a text. It skips maps: reading beyond a file is fatal. */
export async function largeBuffersWith (text: string): Promise<number[]> {
  return (await heldObjects(ArrayBuffer))
    .filter(buffer => buffer.byteLength >= REUSED_BYTES_MIN && !fileMaps.has(buffer))
    .filter(buffer => Buffer.from(buffer).includes(text))
    .map(({ byteLength }) => byteLength)
}
