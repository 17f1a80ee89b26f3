// Package oidctest has an OpenID Connect provider for tests. It signs anybody in at once, and signs any claims,
// which a real provider would not.
package oidctest
