/**
 * TypeScript finds misspelled assertions already: chai's own check of each word takes a tenth of the tests' CPU time.
 */
import { config } from 'chai'

config.useProxy = false
