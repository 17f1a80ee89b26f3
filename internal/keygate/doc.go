// Package keygate lets the runner of a local activity hear that the function asks for its idempotency key, and hold
// it until the key is safe to use.
package keygate
