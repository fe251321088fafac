/**
 * The report of the library's public types: what each entry point exports, and every declaration that these refer to,
 * without comments and without private or internal members. `npm run reference` writes it.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
export const REPORT_FILE = join(ROOT, 'test/fixtures/public-types.txt')

/** Returns the file of declarations of each entry point, by the name under which it is imported. */
function entryPoints (): Array<[name: string, file: string]> {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    exports: Record<string, string | { import: { types: string } }>
  }

  return Object.entries(exports).flatMap(([path, to]): Array<[string, string]> =>
    typeof to === 'string' ? [] : [[path.replace('.', 'catenary'), join(ROOT, to.import.types)]]
  )
}

function isHidden (node: ts.Node): boolean {
  if (!ts.isClassElement(node) && !ts.isTypeElement(node)) {
    return false
  }
  const comments = node.getSourceFile().text.slice(node.pos, node.getStart())
  const modifiers = ts.getCombinedModifierFlags(node)

  return comments.includes('@internal') || (modifiers & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
    (node.name != null && ts.isPrivateIdentifier(node.name))
}

/** Returns the text of the report, from the declarations that the compiler has written. */
export function publicTypes (): string {
  const entries = entryPoints()
  const program = ts.createProgram(entries.map(([, file]) => file), {
    module: ts.ModuleKind.NodeNext,
    noLib: true,
    types: []
  })
  const checker = program.getTypeChecker()
  const printer = ts.createPrinter({ removeComments: true, newLine: ts.NewLineKind.LineFeed })
  const resolved = (symbol: ts.Symbol): ts.Symbol =>
    (symbol.flags & ts.SymbolFlags.Alias) === 0 ? symbol : checker.getAliasedSymbol(symbol)
  /** grows while it is visited */
  const reached = new Set<ts.Symbol>()

  const lists = entries.map(([name, file]) => {
    const symbols = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)!)!)
    const lines = symbols.map(symbol => {
      const own = resolved(symbol)
      const isValue = (own.flags & ts.SymbolFlags.Value) !== 0 &&
        symbol.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration) !== true
      reached.add(own)
      return `    ${isValue ? '' : 'type '}${own.name === symbol.name ? '' : `${own.name} as `}${symbol.name}\n`
    })
    return `module '${name}' exports {\n${lines.sort().join('')}}`
  })

  const visit = (node: ts.Node): ts.Node | undefined => {
    if (isHidden(node) || node.kind === ts.SyntaxKind.ExportKeyword || node.kind === ts.SyntaxKind.DeclareKeyword) {
      return undefined
    }
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined
    if (symbol != null) {
      reached.add(resolved(symbol))
    }
    // the path of an inline import would change whenever a file moves
    const own = ts.isImportTypeNode(node) && node.qualifier != null && !node.isTypeOf
      ? ts.factory.createTypeReferenceNode(node.qualifier, node.typeArguments)
      : node
    return ts.visitEachChild(own, visit, undefined)
  }
  const declarations: string[] = []
  for (const { name, declarations: all = [] } of reached) {
    const statements = all.map(node => ts.isVariableDeclaration(node) ? node.parent.parent : node).filter(node =>
      !ts.isSourceFile(node) && ts.isSourceFile(node.parent) && !program.isSourceFileFromExternalLibrary(node.parent)
    )
    const texts = statements.map(node => printer.printNode(ts.EmitHint.Unspecified, visit(node)!, node.getSourceFile()))
    declarations.push(...texts.length === 0 ? [] : [`${name} ${texts.join('\n')}`])
  }

  return `${[...lists, ...declarations.sort().map(text => text.slice(text.indexOf(' ') + 1))].join('\n\n')}\n`
}

if (process.argv[1] === import.meta.filename) {
  writeFileSync(REPORT_FILE, publicTypes())
}
