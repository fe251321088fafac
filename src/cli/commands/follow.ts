import { readingCommand } from './read.js'

export const command = readingCommand('follow <stream>', 'print new records until Ctrl-C', true)
