/** Loaded by mocha before all tests: property tests try the same inputs in every run, unless the seed is changed. */
import * as fc from 'fast-check'
import { TEST_SEED } from './seeds.js'

fc.configureGlobal({ seed: TEST_SEED })
