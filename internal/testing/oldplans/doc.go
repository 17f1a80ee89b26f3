// Package oldplans checks that rewinds without a guard do what release 0.5 does, apart from named repairs.
//
// Seeds write programs, which the engine runs on rows in memory. Both releases then rewind the same rows with each
// choice. "make old-plans" does that for 100,000 histories; -plans.seed repeats the programs from one seed on.
package oldplans
