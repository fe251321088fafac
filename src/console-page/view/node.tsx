import { Chart } from './chart.js'
import { Problems, STATES } from './cluster.js'
import { Command } from './command.js'
import { Dashboard } from './dashboard.js'
import { address, counted, duration, shortPeer, titled } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { METRICS } from './metrics.js'
import { problemsOfNode } from './problems.js'
import { wholeNodes } from './whole-nodes.js'
import { hashOf } from './address.js'
import { shell } from '../../base/shell.js'
import type { JSX } from 'preact'
import type { State } from './state.js'

export function NodePage (
  { state: page, peerId }: { readonly state: State, readonly peerId: string }
): JSX.Element {
  const { cluster, metrics, session } = page
  const node = cluster?.nodes.find(node => node.peerId === peerId)
  if (cluster == null || node == null) {
    return (
      <main>
        <h1>{titled('Node', peerId)}</h1>
        <p class='quiet'>{cluster == null ? <Loading state={page} /> : `The cluster has no node ${peerId}.`}</p>
      </main>
    )
  }
  const { state, zone, startedAtMs, build, connected, others } = node
  const nodes = wholeNodes(cluster.nodes)
  const cells = nodes.find(whole => whole.cells.includes(node))?.cells ?? [node]
  const first = cells[0]!

  return (
    <main>
      <h1>
        {titled('Node', peerId)} <span class={`pill state ${state}`}>{STATES[state]}</span>
        <span class='quiet'>
          {[
            address(node.address),
            zone,
            peerId,
            build && `Catenary ${build.version}, level ${build.level} of ${build.levelMax}`,
            startedAtMs == null ? undefined : `up for ${duration(Date.now() - startedAtMs)}`
          ]
            .filter(fact => fact != null).join(' · ')}
        </span>
        <span class='quiet'>
          connected to {connected} of {counted(others, 'other node')} <MarkOf mark='peer' />
        </span>
      </h1>
      {cells.length === 1 ? '' : (
        <p>
          This page shows one of the node’s cells:
          {cells.map(cell => (
            <span key={cell.peerId}>
              {' '}
              <a href={hashOf({ page: 'node', peerId: cell.peerId })}>{shortPeer(cell.peerId)}</a>
            </span>
          ))}
        </p>
      )}
      <Problems problems={problemsOfNode(node, nodes, cluster.streams)} />
      {metrics == null
        ? (
          <p class='quiet'>
            {node.error == null ? <Loading state={page} /> : 'It doesn’t answer, so it has no metrics.'}
          </p>
        )
        : Object.entries(METRICS).map(([part, shown]) =>
          !shown.some(([name]) => metrics.values.has(name)) ? '' : (
            <section key={part} aria-labelledby={part}>
              <h2 id={part}>
                {part} <MarkOf mark='reported' />
              </h2>
              <div class='charts'>
                {shown.map(([name, title, format]) => (
                  <div key={name}>
                    <h3 title={name}>{title}</h3>
                    <Chart name={title} values={metrics.values.get(name)} times={metrics} format={format} />
                  </div>
                ))}
              </div>
            </section>
          )
        )}
      <Dashboard session={session} />
      <p class='actions'>
        <Command
          text={shell`catenary node ${first.state === 'draining' ? 'resume' : 'drain'} ${first.name ?? first.peerId}`}
        />
      </p>
    </main>
  )
}
