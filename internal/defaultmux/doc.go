// Package defaultmux takes the pages away that our libraries add to [net/http.DefaultServeMux] when they are imported.
//
// Many programs serve that mux to the world. Prometheus' client imports expvar, whose page shows the command line with
// any secrets in it. gRPC imports golang.org/x/net/trace, whose pages take a proxy on the same machine for a trusted
// visitor. Neither library can be told not to, and our API has their types.
package defaultmux
