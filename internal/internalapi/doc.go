// Package internalapi gives other packages of this module the parts of package reprise that users must not call:
// reprisetest replaces functions in a registry, durablehttp joins several activities into one call, and oldruns
// replays runs under earlier rules.
//
// Package reprise imports it, and sets its variables. So the types of that package appear here as any.
package internalapi
