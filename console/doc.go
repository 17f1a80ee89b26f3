// Package console is the web console of a cluster.
package console
