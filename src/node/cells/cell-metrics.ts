/** Joins the metrics of a node's cells into one answer. */

/** These metrics describe the whole node or its cluster. Only the first cell reports them, so each alert fires once. */
const OF_WHOLE_NODE = new Set([
  'catenary_backup_age_seconds',
  'catenary_build_info',
  'catenary_catalog_usage_ratio',
  'catenary_erasures_immediate',
  'catenary_erasures_unfinished_seconds',
  'catenary_kafka_certificate_left_seconds',
  'catenary_level',
  'catenary_level_max',
  'catenary_members'
])
/** the last line of the format OpenMetrics */
const END = '# EOF'

/**
 * Adds the label `cell` to the series, and keeps those of one metric together, as both text formats require.
 *
 * @param texts - the metrics by the number of their cell, all in the same format
 */
export function joinMetrics (texts: ReadonlyMap<number, string>): string {
  const linesByMetric = new Map<string, Set<string>>()
  for (const [cell, text] of texts) {
    for (const block of text.split(/\n(?=# HELP )/)) {
      const metric = block.split(' ', 3)[2]!
      const isOfNode = OF_WHOLE_NODE.has(metric)
      if (isOfNode && cell !== 0) {
        continue
      }
      // The set drops the comments that an earlier cell has added.
      const lines = linesByMetric.get(metric) ?? new Set()
      linesByMetric.set(metric, lines)
      for (const line of block.split('\n').filter(line => line !== '' && line !== END)) {
        lines.add(isOfNode || line.startsWith('#') ? line : withCellLabel(line, cell))
      }
    }
  }
  const joined = [...linesByMetric.values()].flatMap(lines => [...lines])
  if (texts.get(0)?.endsWith(`${END}\n`) === true) {
    joined.push(END)
  }

  return `${joined.join('\n')}\n`
}

function withCellLabel (series: string, cell: number): string {
  return series.replace(/[{ ]/, after => after === '{' ? `{cell="${cell}",` : `{cell="${cell}"} `)
}
