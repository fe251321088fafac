import { defineConfig } from 'oxlint'

const clockMessage = 'Get time and random values from the Clock (src/base/clock.ts).'
const anySignal = {
  selector: 'MemberExpression[object.name="AbortSignal"][property.name="any"]',
  message:
    'A long-lived signal keeps an entry for each of these permanently: use withTimeout or TimeLimit (src/base/deadline.ts).'
}
const abortListener = {
  selector: 'CallExpression[callee.property.name="addEventListener"][arguments.0.value="abort"]',
  message:
    'Node.js warns about more than ten listeners, and one that is never removed is a leak: use onAbort, AnySignal or unlessAborted (src/base/abort.ts).'
}
const race = {
  selector: 'MemberExpression[object.name="Promise"][property.name="race"]',
  message:
    'Each race adds an entry to a pending promise, which keeps the result in memory. End a wait with an AbortSignal: use unlessAborted (src/base/abort.ts) or clock.delay.'
}
const chosenAwait = {
  selector: [
    'AwaitExpression > ConditionalExpression',
    'AwaitExpression > CallExpression > ConditionalExpression.callee',
    'AwaitExpression > LogicalExpression[operator="&&"]'
  ].join(', '),
  message: 'Write `if (condition) { await call() }`, with an `else` if needed, instead of choosing inside the `await`.'
}
/** Statements that do several things. Lines are free, so write one thing in each statement. */
const denseForms = [
  {
    selector: 'ForOfStatement > ConditionalExpression.right',
    message: 'Put an `if` around the loop, or give the list a name, instead of choosing the list in the loop header.'
  },
  chosenAwait,
  {
    selector: [
      'VariableDeclarator[id.type="ArrayPattern"]:matches([init.type="ArrayExpression"], [init.expression.type="ArrayExpression"][init.type="TSAsExpression"])',
      'AssignmentExpression[left.type="ArrayPattern"]:matches([right.type="ArrayExpression"], [right.expression.type="ArrayExpression"][right.type="TSAsExpression"])'
    ].join(', '),
    message: 'Declare or assign each variable in a statement of its own, instead of `[a, b] = [x, y]`.'
  },
  {
    selector: 'ConditionalExpression > ConditionalExpression',
    message: 'Replace the nested `? :` by `if`, `switch` or a table, in a function of its own if it yields a value.'
  },
  {
    selector: `AssignmentExpression:not(${
      [
        'ExpressionStatement > *',
        'ForStatement > .init',
        'ForStatement > .update',
        'ReturnStatement > [operator="??="][left.object.type="ThisExpression"][left.property.type="PrivateIdentifier"]'
      ].join(', ')
    })`,
    message:
      'Move the assignment into a statement of its own. Only `return this.#x ??= …` may assign inside an expression.'
  }
]
/** matches a text that ends within a command */
const IN_COMMAND = /(?<!complete -c )catenary( [^\s`]*[^\s.,:;"`])* '?$/
const unquotedCommand = {
  selector: [
    `TemplateLiteral:not(TaggedTemplateExpression[tag.name="shell"] > *) > [tail=false][value.cooked=${IN_COMMAND}]`,
    `BinaryExpression[operator="+"] > Literal.left[value=${IN_COMMAND}]`,
    'CallExpression[callee.property.name="join"] > .callee > ArrayExpression > Literal[value=/^catenary [a-z]/]'
  ].join(', '),
  message: "A pasted command must not run a part of a user's name: build it with the tag `shell` (src/base/shell.ts)."
}
const sourceForms = [...denseForms, unquotedCommand]
const uncountedBuffer = {
  selector: 'MemberExpression[object.name="Buffer"][property.name=/^(allocUnsafe|allocUnsafeSlow|concat)$/]',
  message: 'Buffers that are not counted cause full garbage collections: use the functions of src/base/garbage.ts.'
}
const currentDate = { selector: 'NewExpression[callee.name="Date"][arguments.length=0]', message: clockMessage }
const simulatedSyntax = [anySignal, race, abortListener, ...sourceForms, currentDate]
const skippedTest = {
  selector:
    'MemberExpression:matches([object.name=/^(it|describe|context)$/], [object.type="ThisExpression"])[property.name="skip"]',
  message: 'Skip a test only if the machine lacks something that it needs: call `needs` or `lacks` of test/needs.ts.'
}

export default defineConfig({
  ignorePatterns: ['dist/', 'coverage/', '/testnet/', '**/*.pb.ts', 'test/fixtures/'],
  options: { typeAware: true, reportUnusedDisableDirectives: 'error' },
  categories: { correctness: 'off' },
  plugins: ['typescript'],
  jsPlugins: [{ name: 'eslint-js', specifier: 'oxlint-plugin-eslint' }],
  rules: {
    'no-empty': ['error', { allowEmptyCatch: false }],
    'no-constant-binary-expression': 'error',
    'no-debugger': 'error',
    'no-fallthrough': 'error',
    'no-self-compare': 'error',
    'no-unreachable': 'error',
    'no-unsafe-finally': 'error',
    'no-unsafe-optional-chaining': 'error',
    'no-useless-catch': 'error',
    'no-var': 'error',
    'object-shorthand': 'error',
    'prefer-const': 'error',
    'typescript/await-thenable': 'error',
    'typescript/consistent-type-imports': ['error', { fixStyle: 'separate-type-imports' }],
    'typescript/no-array-delete': 'error',
    'typescript/no-base-to-string': 'error',
    'typescript/no-explicit-any': 'error',
    'typescript/no-floating-promises': 'error',
    'typescript/no-for-in-array': 'error',
    'typescript/no-implied-eval': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/no-unnecessary-type-assertion': 'error',
    'no-unused-vars': ['error', { args: 'after-used', argsIgnorePattern: '^_', ignoreRestSiblings: true }],
    'typescript/only-throw-error': 'error',
    'typescript/prefer-promise-reject-errors': 'error',
    'typescript/restrict-plus-operands': 'error',
    'typescript/return-await': ['error', 'error-handling-correctness-only'],
    'typescript/unbound-method': 'error'
  },
  overrides: [
    {
      files: ['src/**/*.ts'],
      rules: {
        'no-console': 'error',
        'eslint-js/no-restricted-syntax': ['error', anySignal, race, abortListener, ...sourceForms]
      }
    },
    { files: ['src/**/*.tsx'], rules: { 'eslint-js/no-restricted-syntax': ['error', ...sourceForms] } },
    // time and chance come from the clock, so that a run can be simulated
    {
      files: [
        'src/{actors,client,cluster,directory,placement,protocols,storage}/**/*.ts',
        'src/base/files/*.ts',
        'src/features/kafka/{,admin/,fetch/,groups/,produce/,server/,topics/,transactions/,wire/,wire/messages/}*.ts',
        'src/features/{groups,pipelines,tables,transactions}/{client,node,protocol}/**/*.ts',
        'src/node/services/**/*.ts',
        'src/node/node-core.ts'
      ],
      rules: {
        'no-restricted-globals': [
          'error',
          ...[
            'setTimeout',
            'setInterval',
            'setImmediate',
            'clearTimeout',
            'clearInterval',
            'clearImmediate',
            'performance',
            'crypto'
          ]
            .map(name => ({ name, message: clockMessage }))
        ],
        'no-restricted-properties': [
          'error',
          ...[
            ['AbortSignal', 'timeout'],
            ['Date', 'now'],
            ['Math', 'random'],
            ['process', 'hrtime'],
            ['process', 'nextTick'],
            ['globalThis', 'crypto']
          ]
            .map(([object, property]) => ({ object, property, message: clockMessage }))
        ],
        'no-restricted-imports': ['error', {
          paths: [
            ...['node:timers', 'node:timers/promises', 'node:perf_hooks'].map(name => ({
              name,
              message: clockMessage
            })),
            {
              name: 'node:crypto',
              importNames: ['randomBytes', 'randomInt', 'randomUUID', 'webcrypto'],
              message: clockMessage
            }
          ]
        }],
        'eslint-js/no-restricted-syntax': ['error', ...simulatedSyntax]
      }
    },
    // Records pass through these files.
    {
      files: [
        'src/{actors,protocols,storage/disk,storage/segments,node/services}/**/*.ts',
        'src/features/kafka/{fetch/*,produce/*,wire/*,server/received-bytes}.ts'
      ],
      rules: { 'eslint-js/no-restricted-syntax': ['error', ...simulatedSyntax, uncountedBuffer] }
    },
    // creates keys and cluster files for a user, outside of any simulation
    { files: ['src/base/files/fresh-file.ts'], rules: { 'no-restricted-imports': 'off' } },
    // where they are
    { files: ['src/base/abort.ts'], rules: { 'eslint-js/no-restricted-syntax': ['error', anySignal, ...sourceForms] } },
    // the command line prints its output
    { files: ['src/cli/**/*.ts'], rules: { 'no-console': 'off' } },
    { files: ['scripts/**/*.ts'], rules: { 'eslint-js/no-restricted-syntax': ['error', chosenAwait] } },
    { files: ['test/**/*.ts'], rules: { 'eslint-js/no-restricted-syntax': ['error', skippedTest, chosenAwait] } }
  ]
})
