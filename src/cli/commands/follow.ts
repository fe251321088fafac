import { readingCommand } from './read.js'

export const command = readingCommand('follow <stream>', 'print new blocks until Ctrl-C', true)
