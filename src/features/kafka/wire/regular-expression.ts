import { RE2JS } from 're2js'
import { KAFKA, KafkaError } from './errors.js'

export const PATTERN_BYTES_MAX = 1024
/**
 * The maximum number of instructions of a compiled expression, which limits the time for matching one name. A
 * repetition such as `{100}` multiplies the instructions.
 */
const PROGRAM_SIZE_MAX = 4096

/** Compiles a client's regular expression. @throws {KafkaError} if it is invalid or too large */
export function compile (pattern: string): RE2JS {
  // RE2JS can take long to compile an expression that ignores case and has characters beyond ASCII. An expression's
  // size can only be checked after it is compiled, so such an expression is refused here.
  if (/\(\?[a-zA-Z-]*i/.test(pattern) && /[^ -~]|\\[pP]|\\x\{/.test(pattern)) {
    throw new KafkaError(KAFKA.invalidRegularExpression, 'A regular expression that ignores case may only match ASCII')
  }
  let expression: RE2JS | undefined
  try {
    expression = Buffer.byteLength(pattern) > PATTERN_BYTES_MAX ? undefined : RE2JS.compile(pattern)
  } catch (err) {
    throw new KafkaError(KAFKA.invalidRegularExpression, `The regular expression is invalid: ${(err as Error).message}`)
  }
  if (expression == null || expression.programSize() > PROGRAM_SIZE_MAX) {
    throw new KafkaError(
      KAFKA.invalidRegularExpression,
      `The regular expression is too large: it may have ${PATTERN_BYTES_MAX} bytes, and ${PROGRAM_SIZE_MAX} instructions when its repetitions are written out`
    )
  }

  return expression
}
