import { streamHash } from './address.js'
import { Command } from './command.js'
import { ago, count, counted, shortPeer } from './format.js'
import { Loading } from './loading.js'
import { MarkOf } from './marks.js'
import { Unread } from './unread.js'
import type { JSX } from 'preact'
import type { Lineage, PipelineRow } from '../messages.js'
import type { State } from './state.js'

export function PipelinesPage (
  { state, verify }: {
    readonly state: State,
    readonly verify: (pipeline: PipelineRow) => void
  }
): JSX.Element {
  const { lineages, cluster } = state
  // a group's page names its dead-letter stream
  const pipelines = state.pipelines?.rows.filter(({ isDeadLetters }) => isDeadLetters !== true)
  const isEmpty = pipelines?.length === 0 && state.pipelines?.unread === 0

  return (
    <main>
      <h1>
        {pipelines == null ? 'Pipelines' : counted(pipelines.length, 'pipeline')} <MarkOf mark='reported' />
      </h1>
      <Unread of={state.pipelines} noun='pipeline' />
      {pipelines == null ? <Loading state={state} /> : ''}
      {isEmpty
        ? (
          <section>
            <p class='quiet'>
              No pipelines. Copy a stream to another: <Command text='catenary pipe orders archive --name copy' />
            </p>
          </section>
        )
        : ''}
      {pipelines == null || isEmpty ? '' : (
        <ul class='pipelines'>
          {inOrder(pipelines).map(pipeline => (
            <Pipeline
              key={`${pipeline.target} ${pipeline.name}`}
              pipeline={pipeline}
              rate={cluster?.streams.find(({ name }) => name === pipeline.target)?.recordsPerSecond ?? 0}
              lineage={lineages[`${pipeline.target} ${pipeline.name}`]}
              verify={() => {
                verify(pipeline)
              }}
            />
          ))}
        </ul>
      )}
    </main>
  )
}

function Pipeline (
  { pipeline: { name, source, target, upTo, lag, isRunning, peer, notedAt }, rate, lineage, verify }: {
    readonly pipeline: PipelineRow,
    /** blocks per second that the target gets */
    readonly rate: number,
    readonly lineage: Lineage | undefined,
    readonly verify: () => void
  }
): JSX.Element {
  return (
    <li>
      <a class='box' href={streamHash(source)}>{source}</a>
      <div class={`arrow ${isRunning ? '' : 'stopped'}`}>
        <strong>{name}</strong>
        <span
          class='line'
          aria-hidden='true'
          style={{ height: `${Math.min(8, 2 + Math.round(Math.log10(1 + rate)))}px` }}
        />
        <span class='hidden'>writes to</span>
        <span>
          {isRunning ? `● running, ${counted(rate, 'record')}/s` : '▲ stopped'}, {lagWords(lag, upTo)}
        </span>
      </div>
      <a class='box' href={streamHash(target)}>{target}</a>
      <div class='more'>
        <span class='quiet' title={peer}>
          checkpoint {ago(notedAt, Date.now())} by {shortPeer(peer)}
        </span>
        {lineage == null ? <button type='button' onClick={verify}>Verify lineage</button> : (
          <span role='status'>
            <LineageMark state={lineage.state} /> {lineage.text}
          </span>
        )}
      </div>
    </li>
  )
}

/** Sorts pipelines so that each comes after those that write to its source, as far as there are no cycles. */
export function inOrder (pipelines: readonly PipelineRow[]): readonly PipelineRow[] {
  const sorted = new Set<PipelineRow>()
  const add = (pipeline: PipelineRow, before: readonly PipelineRow[]): void => {
    if (!sorted.has(pipeline) && !before.includes(pipeline)) {
      pipelines.filter(({ target }) => target === pipeline.source).forEach(other => {
        add(other, [...before, pipeline])
      })
      sorted.add(pipeline)
    }
  }
  pipelines.forEach(pipeline => {
    add(pipeline, [])
  })

  return [...sorted]
}

function lagWords (lag: number | undefined, upTo: number): string {
  if (lag == null) {
    return `done below height ${count(upTo)}`
  }

  return lag === 0 ? 'no lag' : `${counted(lag, 'record')} behind`
}

function LineageMark ({ state }: Pick<Lineage, 'state'>): JSX.Element {
  switch (state) {
    case 'running':
      return <progress aria-label='Verification' />
    case 'unfinished':
      return <>▲ Could not finish:</>
    default:
      return <MarkOf mark={state === 'valid' ? 'verified' : 'invalid'} bare />
  }
}
