/** Parses the arguments of a script, with the declarations of the command line. */
import { basename } from 'node:path'
import { Syntax } from '../src/cli/syntax/syntax.js'
import { HelpRequested, SyntaxCommand } from '../src/cli/syntax/syntax-command.js'
import { UsageError } from '../src/cli/syntax/usage-error.js'

/** Returns the values. After `--help` it exits with 0, and after invalid arguments with 2. */
export function scriptArguments<T> (describe: string, declare: (cli: Syntax) => Syntax<T>): T {
  const [, script, ...args] = process.argv
  const command = new SyntaxCommand(basename(script!, '.js'), describe, declare(new Syntax()))
  try {
    return command.parse(args, { from: 'user' }).valuesOf(command.syntax, args, {})
  } catch (err) {
    if (err instanceof HelpRequested) {
      console.log(err.message)
      process.exit(0)
    }
    if (err instanceof UsageError) {
      console.error(`${command.name()}: ${err.message}`)
      process.exit(2)
    }
    throw err
  }
}
