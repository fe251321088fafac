// Formats the code: lines of up to 120 columns, and one way to break longer ones.
//
//   node scripts/build/format.js [--check] [FILE...]
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { createFromBuffer } from '@dprint/formatter'
import { getPath } from '@dprint/typescript'

const root = fileURLToPath(new URL('../..', import.meta.url))
const GENERATED = /^test\/fixtures\//
/** https://dprint.dev/plugins/typescript/config/ */
const STYLE = {
  semicolons: 'asi',
  quoteStyle: 'preferSingle',
  trailingCommas: 'never',
  operatorPosition: 'maintain',
  'conditionalExpression.operatorPosition': 'nextLine',
  'arrowFunction.useParentheses': 'preferNone',
  'functionDeclaration.spaceBeforeParentheses': true,
  'functionExpression.spaceBeforeParentheses': true,
  'functionExpression.spaceAfterFunctionKeyword': true,
  'method.spaceBeforeParentheses': true,
  'constructor.spaceBeforeParentheses': true,
  'getAccessor.spaceBeforeParentheses': true,
  'setAccessor.spaceBeforeParentheses': true,
  'typeLiteral.separatorKind': 'comma',
  'module.sortImportDeclarations': 'maintain',
  'module.sortExportDeclarations': 'maintain',
  'importDeclaration.sortNamedImports': 'maintain',
  'exportDeclaration.sortNamedExports': 'maintain'
}

const formatter = createFromBuffer(readFileSync(getPath()))
formatter.setConfig({ lineWidth: 120, indentWidth: 2 }, STYLE)
const wrong = formatter.getConfigDiagnostics()
if (wrong.length > 0) {
  throw new Error(wrong.map(({ propertyName, message }) => `${propertyName}: ${message}`).join('\n'))
}

const args = process.argv.slice(2)
const isCheck = args.includes('--check')
const given = args.filter(arg => !arg.startsWith('--'))
const files = given.length > 0
  ? given
  : execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard', '*.ts', '*.tsx', '*.js', '*.cjs'], {
    cwd: root,
    encoding: 'utf8'
  }).trim().split(
    '\n'
  )
for (const filePath of files.filter(file => !GENERATED.test(file))) {
  const fileText = readFileSync(new URL(`../../${filePath}`, import.meta.url), 'utf8')
  const formatted = formatter.formatText({ filePath, fileText })
  if (formatted !== fileText && isCheck) {
    console.error(`${filePath} is not formatted: run npm run format`)
    process.exitCode = 1
  } else if (formatted !== fileText) {
    writeFileSync(new URL(`../../${filePath}`, import.meta.url), formatted)
  }
}
