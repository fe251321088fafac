/** Shows the figures of all sizes, as a table and as charts. */
import { SIZE_FIGURES } from './size-figures.js'
import type { SizeFigures } from './size-figures.js'

const COLUMNS = 3
/** the size of one chart, and the place of its axes, in pixels */
const CHART = { width: 340, height: 220, left: 55, right: 305, top: 35, bottom: 185 }
const LEGEND_HEIGHT = 35
const BUILD_COLORS = { now: '#0969da', before: '#bc4c00' } as const
const FIGURE_NAMES = Object.keys(SIZE_FIGURES) as Array<keyof SizeFigures>

export interface SizeRow extends SizeFigures {
  readonly build: keyof typeof BUILD_COLORS
  readonly size: number
}

/** Returns a table of Markdown, with a column for each size and build. */
export function sizeTable (unit: string, rows: readonly SizeRow[]): string {
  const head = [unit, ...rows.map(({ size, build }) => `${size.toLocaleString('en-US')}, ${build}`)]
  const lines = FIGURE_NAMES.map(name => [SIZE_FIGURES[name], ...rows.map(row => threeDigits(row[name]))])

  return [head, head.map(() => '---'), ...lines].map(cells => `| ${cells.join(' | ')} |\n`).join('')
}

/** Returns an SVG image with a chart of each figure over the size. All axes are linear, and begin at zero. */
export function sizeCharts (unit: string, rows: readonly SizeRow[]): string {
  const width = COLUMNS * CHART.width
  const height = LEGEND_HEIGHT + Math.ceil(FIGURE_NAMES.length / COLUMNS) * CHART.height
  const builds = [...new Set(rows.map(({ build }) => build))]
  const legend = builds.map(build => `<tspan fill="${BUILD_COLORS[build]}">${build}</tspan>`).join(' and ')
  const charts = FIGURE_NAMES.flatMap((name, index) => {
    const left = index % COLUMNS * CHART.width
    const top = LEGEND_HEIGHT + Math.floor(index / COLUMNS) * CHART.height
    return [`<g transform="translate(${left} ${top})">`, ...chartOfFigure(name, rows), '</g>']
  })

  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" font-family="sans-serif" font-size="12">`,
    '<rect width="100%" height="100%" fill="white"/>',
    `<text x="${CHART.left}" y="24" font-size="16">By the number of ${unit} on each node, ${legend}</text>`,
    ...charts,
    '</svg>\n'
  ].join('\n')
}

function chartOfFigure (name: keyof SizeFigures, rows: readonly SizeRow[]): string[] {
  const { left, right, top, bottom } = CHART
  const measured = rows.filter(row => Number.isFinite(row[name]))
  const sizeMax = Math.max(1, ...measured.map(({ size }) => size))
  const valueMax = Math.max(0, ...measured.map(row => row[name])) || 1
  const xOf = (size: number): number => Math.round(left + (right - left) * size / sizeMax)
  const yOf = (value: number): number => Math.round(bottom - (bottom - top) * value / valueMax)
  const elements = [`<text x="${left}" y="${top - 14}">${SIZE_FIGURES[name]}</text>`]
  for (const share of [0, 0.5, 1]) {
    const y = yOf(share * valueMax)
    elements.push(
      `<path d="M${left} ${y}H${right}" stroke="#d0d7de"/>`,
      `<text x="${left - 8}" y="${y + 4}" text-anchor="end">${threeDigits(share * valueMax)}</text>`,
      `<text x="${xOf(share * sizeMax)}" y="${bottom + 18}" text-anchor="middle">${threeDigits(share * sizeMax)}</text>`
    )
  }
  for (const [build, color] of Object.entries(BUILD_COLORS)) {
    const points = measured.filter(row => row.build === build).map(row => [xOf(row.size), yOf(row[name])])
    elements.push(
      `<polyline points="${points.join(' ')}" fill="none" stroke="${color}" stroke-width="2"/>`,
      ...points.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3" fill="${color}"/>`)
    )
  }

  return elements
}

function threeDigits (value: number): string {
  return value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
}
