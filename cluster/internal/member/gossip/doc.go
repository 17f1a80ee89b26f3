// Package gossip tells a node which other nodes of its cluster are alive, and what they say
// of themselves. It wraps hashicorp/memberlist, which notices a death in about 1.4 s.
package gossip
