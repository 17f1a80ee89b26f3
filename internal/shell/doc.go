// Package shell writes commands that people copy into a terminal.
package shell
