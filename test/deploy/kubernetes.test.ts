import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { parseAllDocuments } from 'yaml'
import { parse } from '../../src/cli/parse.js'
import { dnsSource } from '../../src/bootstrap/dns.js'
import { somePeer } from '../protocols/world.js'
import { render, valuesOf } from './chart.js'

const fileOf = (path: string): string => fileURLToPath(new URL(`../../../deploy/${path}`, import.meta.url))
const read = (path: string): string => readFileSync(fileOf(path), 'utf8')
const HEAD = `# A cluster of three nodes. First a secret, which no node can do without (docs/operations.md):
#
#   kubectl create secret generic catenary \\
#     --from-literal=join-secret=$(openssl rand -hex 32) --from-literal=operator=$(catenary key new catenary-operator.key)
#   STEPS
#
# Made from the chart in deploy/helm, which has values for what may differ.
`

// oxlint-disable-next-line typescript/no-explicit-any -- fields of Kubernetes' objects and of command lines: what isn't there fails the test
type Fields = Record<string, any>

/** As much of Kubernetes' objects as is looked at. */
interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: Fields
}

function rendered (change: object, name: string): string {
  return render(read('helm/catenary/templates/catenary.yaml'), {
    Release: { Name: name },
    Values: { ...valuesOf(read('helm/catenary/values.yaml')), ...change }
  })
}

function manifestsOf (change: object = {}, name = 'catenary'): Map<string, Manifest> {
  return new Map(
    parseAllDocuments(rendered(change, name)).map(document => {
      expect(document.errors).to.deep.equal([])
      const manifest = document.toJS() as Manifest
      return [manifest.kind, manifest]
    })
  )
}

describe('the chart', () => {
  for (
    const [file, change, steps] of [
      ['catenary.yaml', {}, []],
      [
        'catenary-kafka.yaml',
        { kafka: { enabled: true, secretName: 'catenary-kafka' } },
        ['kubectl create secret tls catenary-kafka --cert=kafka.pem --key=kafka.key']
      ]
    ] as const
  ) {
    it(`makes the plain manifests of ${file}`, () => {
      const head = HEAD.replace('STEPS', [...steps, `kubectl apply -f ${file}`].join('\n#   '))
      const manifest = head + rendered(change, 'catenary')
      if (process.env['REWRITE'] != null) {
        writeFileSync(fileOf(`kubernetes/${file}`), manifest)
      }

      expect(read(`kubernetes/${file}`), 'REWRITE=1 regenerates the manifests').to.equal(manifest)
    })
  }

  it('starts nodes with a command line that they take', async () => {
    const { StatefulSet } = Object.fromEntries(manifestsOf({ replicas: 5 }, 'orders'))
    const { args, env } = StatefulSet!.spec['template'].spec.containers[0] as {
      args: string[],
      env: Array<{ name: string }>
    }
    const values: Record<string, string> = {
      NAMESPACE: 'team',
      POD_NAME: 'orders-0',
      ZONE: 'left',
      OPERATOR: somePeer(1)
    }
    expect(env.map(({ name }) => name)).to.have.members(Object.keys(values))
    const line = args.map(arg => arg.replaceAll(/\$\((\w+)\)/g, (_, name: string) => values[name]!))

    const { command } = await parse(line)
    let given: Fields = {}
    await command.run({
      backend: {
        runNode: async (options: Fields) => {
          given = options
        }
      }
    } as never)
    expect(given).to.deep.include({ data: '/data/node', expect: 3, operator: somePeer(1), zone: 'left' })
    expect(given['firstPeers']).to.deep.include({
      joinSecret: '/secret/join-secret',
      sources: ['dns:orders.team.svc.cluster.local']
    })
    expect(dnsSource(given['firstPeers'].sources[0]).name).to.equal('dns:orders.team.svc.cluster.local')
  })

  it('restarts no pod for more or fewer of them', () => {
    const podsOf = (replicas: number): unknown => manifestsOf({ replicas }).get('StatefulSet')!.spec['template']
    expect(podsOf(5)).to.deep.equal(podsOf(3))
    expect((podsOf(1) as Fields)['spec'].containers[0].args).to.include('--expect=1')
  })

  it('configures the address at which each node is reached, and the etcd through which nodes find one another', () => {
    const { spec } = manifestsOf({
      announce: '$(POD_NAME).example:4001',
      etcd: { url: 'https://etcd.example:2379/orders', secretName: 'etcd' }
    }).get('StatefulSet')!.spec['template'] as Fields

    expect(spec.containers[0].args).to.include.members([
      '--announce=$(POD_NAME).example:4001',
      '--bootstrap=etcd:https://etcd.example:2379/orders',
      '--etcd-cert=/etcd/tls.crt'
    ])
    expect(spec.containers[0].env.map(({ name }: Fields) => name)).to.include('POD_NAME')
  })

  it('serves Kafka clients at the names of the pods, with a certificate', () => {
    const manifests = manifestsOf({ kafka: { enabled: true, secretName: 'kafka-tls' } }, 'orders')
    const { containers: [container], volumes } = manifests.get('StatefulSet')!.spec['template'].spec
    expect(container.args).to.include.members([
      '--kafka=0.0.0.0:9092=$(POD_NAME).orders.$(NAMESPACE).svc.cluster.local:9092',
      '--kafka-cert=/kafka/tls.crt',
      '--kafka-key=/kafka/tls.key'
    ])
    expect(container.ports).to.deep.include({ name: 'kafka', containerPort: 9092 })
    expect(manifests.get('Service')!.spec['ports']).to.deep.include({ name: 'kafka', port: 9092, targetPort: 'kafka' })
    expect(volumes).to.deep.include({ name: 'kafka', secret: { secretName: 'kafka-tls', defaultMode: 288 } })
  })

  it('serves the web console, and opens it to browsers under its name', () => {
    const console = {
      enabled: true,
      host: 'console.example',
      tlsSecretName: 'tls',
      ingressClassName: '',
      dashboard: 'https://grafana.example/d/1'
    }
    const manifests = manifestsOf({ console }, 'orders')
    const { containers: [container] } = manifests.get('StatefulSet')!.spec['template'].spec
    expect(container.args).to.include.members([
      '--console=0.0.0.0:8080',
      '--console-host=console.example',
      '--console-dashboard=https://grafana.example/d/1'
    ])
    expect(container.ports).to.deep.include({ name: 'console', containerPort: 8080 })
    // the last one: the pods' own is headless
    const { metadata: { name }, spec: { ports, selector } } = manifests.get('Service')! as Fields & Manifest
    expect(ports).to.deep.equal([{ name: 'http', port: 8080, targetPort: 'console' }])
    expect(selector).to.deep.equal(manifests.get('StatefulSet')!.spec['selector'].matchLabels)
    const { tls, rules: [rule] } = manifests.get('Ingress')!.spec
    expect(tls).to.deep.equal([{ hosts: ['console.example'], secretName: 'tls' }])
    expect(rule).to.deep.include({ host: 'console.example' })
    expect(rule.http.paths[0].backend.service).to.deep.equal({ name, port: { name: 'http' } })
  })

  it('names the same pods, ports, service and secret everywhere', () => {
    const { Service, StatefulSet, PodDisruptionBudget, NetworkPolicy } = Object.fromEntries(
      manifestsOf({ secretName: 'keys' }, 'orders')
    )
    const { template, serviceName, selector } = StatefulSet!.spec
    const [container] = template.spec.containers
    const labels = template.metadata.labels

    expect(serviceName).to.equal(Service!.metadata.name).and.equal('orders')
    for (const selected of [
      selector.matchLabels,
      Service!.spec['selector'],
      PodDisruptionBudget!.spec['selector'].matchLabels,
      NetworkPolicy!.spec['podSelector'].matchLabels
    ]) {
      expect(selected).to.deep.equal(labels)
    }
    const ports = container.ports.map(({ name, containerPort }: Record<string, unknown>) => [name, containerPort])
    expect(Service!.spec['ports'].map(({ targetPort, port }: Record<string, unknown>) => [targetPort, port])).to.deep
      .equal(ports)
    expect(ports).to.deep.equal([['catenary', 4001], ['http', 9464]])
    expect(container.lifecycle.preStop.httpGet).to.deep.equal({ path: '/can-stop?wait=120', port: 'http' })
    expect(template.spec.terminationGracePeriodSeconds, 'the hook is cut off otherwise').to.be.at.least(150)
    expect([container.livenessProbe, container.readinessProbe].map(({ httpGet }) => httpGet)).to.deep.equal([
      { path: '/livez', port: 'http' },
      { path: '/readyz', port: 'http' }
    ])
    const volumes = [
      ...template.spec.volumes,
      ...StatefulSet!.spec['volumeClaimTemplates'].map(({ metadata }: Manifest) => metadata)
    ].map(({ name }: { name: string }) => name)
    expect(container.volumeMounts.map(({ name }: { name: string }) => name)).to.have.members(volumes)
    expect(JSON.stringify(StatefulSet).match(/"(secretName|name)":"keys"/g)).to.have.length(2)
  })

  it('leaves out what its values leave out', () => {
    expect([...manifestsOf({ networkPolicy: false }).keys()]).to.deep.equal([
      'Service',
      'StatefulSet',
      'PodDisruptionBudget'
    ])
    const claim = (change: object): unknown =>
      manifestsOf(change).get('StatefulSet')!.spec['volumeClaimTemplates'][0].spec.storageClassName
    expect([claim({}), claim({ storageClass: 'fast' })]).to.deep.equal([undefined, 'fast'])
  })
})
