// Package profiles serves Go's profiles over HTTP, in the form that "go tool pprof" reads.
//
// It stands in for net/http/pprof. Importing that package adds its routes to [net/http.DefaultServeMux], so
// each program that embeds a node would serve its heap and command line to everybody.
package profiles
