/** Draws the benchmark's comparisons as bar charts. */
import { SELF } from './figure.js'
import type { Row } from './figure.js'

type Result = Pick<Row, 'case' | 'setting' | 'subject' | 'unit' | 'median'>

interface BarChart {
  readonly title: string
  readonly cases: readonly string[]
  readonly unit: RegExp
}

const RATE = /records\/s|per second/
const BAR_CHARTS: Readonly<Record<string, BarChart>> = {
  'kafka-rates.svg': { title: 'Records per second: longer is better', cases: ['kafka'], unit: RATE },
  'kafka-latencies.svg': { title: 'Milliseconds: shorter is better', cases: ['kafka'], unit: /^ms/ },
  'commands.svg': { title: 'Commands per second: longer is better', cases: ['commands'], unit: RATE },
  'peers-rates.svg': { title: 'Records per second: longer is better', cases: ['append', 'read'], unit: RATE }
}

/** in pixels */
const LAYOUT = { width: 720, margin: 12, barsLeft: 250, barMax: 380, line: 18, gap: 10 }
const COLORS = { own: '#0969da', other: '#8c959f' }

/**
 * Returns the charts by the names of their files. Each setting with several subjects is a group of bars, with a scale
 * of its own. A chart without such a group is left out.
 *
 * @param lines - what `npm run bench -- --json` has printed
 */
export function chartsOf (lines: string): Map<string, string> {
  const results = lines.trim().split('\n').map(line => JSON.parse(line) as Result)
  const charts = new Map<string, string>()
  for (const [name, chart] of Object.entries(BAR_CHARTS)) {
    const groups = groupsOf(chart, results)
    if (groups.length > 0) {
      charts.set(name, draw(chart.title, groups))
    }
  }

  return charts
}

function groupsOf ({ cases, unit }: BarChart, results: readonly Result[]): Result[][] {
  const groups = new Map<string, Result[]>()
  for (const result of results.filter(result => cases.includes(result.case) && unit.test(result.unit))) {
    const key = `${result.case} ${result.setting}`
    groups.set(key, [...groups.get(key) ?? [], result])
  }

  return [...groups.values()].filter(group => group.length > 1)
}

function draw (title: string, groups: readonly Result[][]): string {
  const { width, margin, barsLeft, barMax, line, gap } = LAYOUT
  let y = margin + line
  const elements = [`<text x="${margin}" y="${y}" font-size="16">${title}</text>`]
  for (const group of groups) {
    y += line + gap
    elements.push(`<text x="${margin}" y="${y}" font-weight="bold">${escaped(group[0]!.setting)}</text>`)
    const largest = Math.max(...group.map(({ median }) => median))
    for (const { subject, median } of group) {
      y += line
      const length = Math.max(1, Math.round(barMax * median / largest))
      const color = subject === SELF ? COLORS.own : COLORS.other
      const figure = median.toLocaleString('en-US', { maximumSignificantDigits: 3 })
      elements.push(
        `<text x="${barsLeft - 8}" y="${y}" text-anchor="end">${escaped(subject)}</text>`,
        `<rect x="${barsLeft}" y="${y - 11}" width="${length}" height="13" fill="${color}"/>`,
        `<text x="${barsLeft + length + 6}" y="${y}">${figure}</text>`
      )
    }
  }
  const size = `width="${width}" height="${y + margin}"`

  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="sans-serif" font-size="13">`,
    '<rect width="100%" height="100%" fill="white"/>',
    ...elements,
    '</svg>\n'
  ].join('\n')
}

function escaped (text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
}
