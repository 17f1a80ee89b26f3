//go:build long

package s3

// OpenWith is [Open] with another network.
var OpenWith = open

// RenewKey makes the next request renew the key, as the time before its expiry does.
func RenewKey(s *Store) { s.signing.Expire() }
