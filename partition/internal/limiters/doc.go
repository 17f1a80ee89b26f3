// Package limiters has the state of rate limiters, and computes what they allow. It is pure: the leader of the partition
// of [history.LimiterOwner] reads the rows, grants permits, and writes the rows back.
//
// A [Limiter] has the rates that code has declared, and what an operator has set. Each [Key] counts the calls and units
// of its last window. Ask it for its [Allowance], take permits from that, and record them with [Key.UseSlots] and [Key.Count].
// A hold closes a key or the whole limiter, whatever the rates allow.
package limiters
