/** Draws a figure of a soak as SVG. */
import type { Point } from './verdict.js'

const [WIDTH, HEIGHT] = [720, 300]
const [LEFT, RIGHT, TOP, BOTTOM] = [80, 620, 35, 265]
const TICKS = [0, 1 / 3, 2 / 3, 1]
/** distinguishable with the common kinds of colour blindness */
const COLOURS = ['#0072b2', '#009e73', '#d55e00', '#cc79a7', '#e69f00']

/** Returns a chart with a line for each subject, and the warm-up shaded. */
export function chart (
  title: string,
  lines: ReadonlyMap<string, readonly Point[]>,
  format: (value: number) => string
): string {
  const all = [...lines.values()].flat()
  const [minutes, highest] = [Math.max(...all.map(({ minute }) => minute)), Math.max(...all.map(({ value }) => value))]
  const x = (share: number): number => Math.round(LEFT + share * (RIGHT - LEFT))
  const y = (share: number): number => Math.round(10 * (BOTTOM - share * (BOTTOM - TOP))) / 10

  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="12">`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="white"/>`,
    `<rect x="${LEFT}" y="${TOP}" width="${x(1 / 3) - LEFT}" height="${BOTTOM - TOP}" fill="#f2f2f2"/>`,
    `<text x="${LEFT}" y="20" font-weight="bold">${title}</text>`,
    ...TICKS.flatMap(share => [
      `<path d="M${LEFT} ${y(share)}H${RIGHT}" stroke="#ccc"/>`,
      `<text x="${LEFT - 6}" y="${y(share) + 4}" text-anchor="end">${format(share * highest)}</text>`,
      `<text x="${x(share)}" y="${BOTTOM + 20}" text-anchor="middle">${Math.round(share * minutes)} min</text>`
    ]),
    ...[...lines].flatMap(([subject, points], index) => {
      const colour = COLOURS[index % COLOURS.length]!
      const path = points.map(({ minute, value }) => `${x(minute / minutes)},${y(value / highest)}`).join(' ')
      return points.length === 0 ? [] : [
        `<polyline points="${path}" fill="none" stroke="${colour}"/>`,
        `<text x="${RIGHT + 10}" y="${TOP + 10 + 18 * index}" fill="${colour}">${subject}</text>`
      ]
    }),
    '</svg>\n'
  ].join('\n')
}
