// Package quietclock gives the libraries of this module the time of an orchestration for their own waits.
package quietclock
