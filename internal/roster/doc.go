// Package roster replaces gossip for nodes in the process of a test: all of them learn of a change at once.
package roster
