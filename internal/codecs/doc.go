// Package codecs calls the user's codec so that its trouble decides nothing.
//
// Every call that fails is repeated at once. What follows if it still fails depends on the caller's [Scope]: an
// activity or a client waits, and an orchestrator or an entity gives up its turn. The errors that an orchestrator
// does see go into its [Log], which replay follows.
package codecs
