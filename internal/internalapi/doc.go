// Package internalapi gives other packages of this module the parts of package reprise that users must not call:
// reprisetest replaces functions in a registry, durablehttp joins several activities into one call, oldruns
// replays runs under earlier rules, and host runs code in other languages.
//
// Package reprise imports it, and sets its variables. So the types of that package appear here as any.
package internalapi
