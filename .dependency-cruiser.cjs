const { peerDependencies } = require('./package.json')

/** The layers of the core. A folder may import only those in the lines after its own, so none imports a feature. */
const folders = [
  ['node'],
  ['cluster', 'bootstrap'],
  ['client', 'actors', 'directory', 'observe'],
  ['transport'],
  ['placement'],
  ['protocols', 'storage'],
  ['access'],
  ['replication'],
  ['chain'],
  ['base']
]

/** A folder of `src/former/` has the rules of the layer or the feature with its name. */
const layers = folders.flatMap((tier, index) => tier.map(folder => {
  const below = folders.slice(index + 1).flat()

  return {
    name: `layer-${folder}`,
    comment: `${folder} may import ${below.join(', ') || 'no other folder'}`,
    severity: 'error',
    from: { path: `^src/(?:former/)?${folder}/` },
    to: { path: '^src/', pathNot: `^src/(former/)?(${[folder, ...below].join('|')})/` }
  }
}))

/** The folders of `src/features/`, with the other features that each may import besides the core. */
const FEATURES = {
  archive: [],
  backup: ['archive', 'tables', 'transactions'],
  publish: ['archive'],
  tables: [],
  ids: [],
  pipelines: [],
  redundancy: [],
  logins: [],
  'http-api': ['logins'],
  mirror: [],
  groups: ['pipelines'],
  transactions: ['groups'],
  kafka: ['archive', 'groups', 'logins', 'pipelines', 'transactions'],
  console: []
}

const features = Object.entries(FEATURES).map(([name, others]) => ({
  name: `feature-${name}`,
  comment: `${name} may import the core${others.map(other => `, ${other}`).join('')}`,
  severity: 'error',
  from: { path: `^src/features/${name}/` },
  to: { path: '^src/(features|api|cli|console-page)/', pathNot: `^src/features/(${[name, ...others].join('|')})/` }
}))

/** The folders of `src/actors/`: each may import those after it. */
const actorLayers = ['maintenance', 'lifecycle', 'sealed', 'shard', 'runtime'].map((folder, index, all) => ({
  name: `actors-${folder}`,
  comment: `actors/${folder} may import ${all.slice(index + 1).join(', ') || 'no other folder of actors/'}`,
  severity: 'error',
  from: { path: `^src/actors/${folder}/` },
  to: { path: '^src/actors/.*/', pathNot: `^src/actors/(${all.slice(index).join('|')})/` }
}))

module.exports = {
  forbidden: [
    ...layers,
    ...features,
    {
      name: 'former-backup',
      comment: 'the migration may import the core, backup and pipelines',
      severity: 'error',
      from: { path: '^src/former/backup/' },
      to: { path: '^src/(features|api|cli|console-page)/', pathNot: '^src/features/(backup|pipelines)/' }
    },
    {
      name: 'feature-listed',
      comment: 'a new feature needs a line in FEATURES, which says what it may import',
      severity: 'error',
      from: { path: '^src/features/', pathNot: `^src/features/(${Object.keys(FEATURES).join('|')})/` },
      to: { path: '^src/' }
    },
    {
      name: 'rules-pure',
      comment: "a feature's rules use nothing but base, chain and other rules",
      severity: 'error',
      from: { path: '^src/features/[^/]+/rules/' },
      to: { path: '^src/', pathNot: '^src/(base|chain|former/chain|features/[^/]+/rules)/' }
    },
    {
      name: 'feature-client-alone',
      comment: "a feature's client does not import the code of a node",
      severity: 'error',
      from: { path: '^src/features/[^/]+/client/' },
      to: { path: '^src/(node|cluster|actors|features/[^/]+/node)/' }
    },
    {
      name: 'api-not-cli',
      comment: 'the library does not import the programs that are built on it',
      severity: 'error',
      from: { path: '^src/api/' },
      to: { path: '^src/(cli|console-page)/' }
    },
    {
      name: 'cli-not-page',
      comment: "the command line serves the console's page as files, and does not import it",
      severity: 'error',
      from: { path: '^src/cli/' },
      to: { path: '^src/console-page/' }
    },
    {
      name: 'page-not-cli',
      comment: "the console's page runs in a browser, and does not import the command line",
      severity: 'error',
      from: { path: '^src/console-page/' },
      to: { path: '^src/cli/' }
    },
    {
      name: 'client-alone',
      comment: 'a program that only calls a cluster does not load the code of a node',
      severity: 'error',
      from: { path: '^src/client/' },
      to: { path: '^src/(replication|storage|placement|transport)/' }
    },
    ...actorLayers,
    {
      name: 'disk-alone',
      comment: 'a disk handles paths and bytes, and does not depend on their contents',
      severity: 'error',
      from: { path: '^src/storage/disk/' },
      to: { path: '^src/storage/', pathNot: '^src/storage/disk/' }
    },
    {
      name: 'database-alone',
      comment: 'the database stores records, and does not depend on the files of segments',
      severity: 'error',
      from: { path: '^src/storage/database/' },
      to: { path: '^src/storage/(segments|room)/' }
    },
    {
      name: 'connect-alone',
      comment: 'a client over libp2p does not load the code of a node',
      severity: 'error',
      from: { path: '^src/(api/(connect|find-cluster)\\.ts$|transport/(client-host|host|keys)\\.ts$)' },
      to: {
        path: '^src/',
        pathNot: '^src/(client|transport|protocols|chain|base)/|^src/api/(find-cluster|surface)\\.ts$'
      }
    },
    {
      name: 'surface-not-imported',
      comment: 'src/api/index.ts is for users: modules import each other directly',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^src/api/index\\.ts$' }
    },
    {
      name: 'src-alone',
      comment: 'published code does not import tests or scripts',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(test|scripts)/' }
    },
    {
      name: 'ports-not-libp2p',
      comment: 'actors and the client use ports, not the network itself',
      severity: 'error',
      from: { path: '^src/(actors|client|placement|features/[^/]+/client)/' },
      to: { path: '(^|/)node_modules/(libp2p|@libp2p)/|^(libp2p$|libp2p/|@libp2p/)' }
    },
    {
      name: 'pure',
      comment:
        'replication, chain and the rules of features run everywhere: a browser build replaces the three exceptions',
      severity: 'error',
      from: {
        path: '^src/(replication|chain|former/chain|features/[^/]+/rules)/',
        pathNot: '^src/chain/platform/(sha256|ed25519|native)\\.ts$'
      },
      to: { dependencyTypes: ['core'] }
    },
    {
      name: 'no-cycle',
      comment: 'this includes cycles within a folder',
      severity: 'error',
      from: { path: '^(src|scripts|test)/' },
      to: { circular: true }
    },
    {
      name: 'resolvable',
      severity: 'error',
      comment: 'optional packages may be missing, and the check of published programs installs its own',
      from: { pathNot: '^scripts/checks/http/programs\\.js$' },
      to: { couldNotResolve: true, pathNot: Object.keys(peerDependencies).map(name => `^${name}$`) }
    },
    {
      name: 'declared',
      comment:
        'published code only imports packages that package.json lists. Most are bundled, so they are development dependencies',
      severity: 'error',
      from: { path: '^src/' },
      to: { dependencyTypes: ['npm-no-pkg', 'npm-unknown'] }
    }
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^(dist|coverage|test/fixtures)/|\\.proto$' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
      mainFields: ['main', 'types']
    }
  }
}
