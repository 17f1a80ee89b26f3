// Package console is the web console: what needs attention, what an instance did and waits for, and what
// people can do about it. Every node with an HTTP address serves it. A service can also mount it under a path
// that ends with a slash:
//
//	mux.Handle("/admin/workflows/", console.New(c))
//
// The server renders all pages, with the public client alone. Reading and acting work without JavaScript. A
// script adds keys, local times and live updates: it asks for the same URL as an event stream, and gets the
// page again whenever that changes. docs/manage/console.md describes the screens, and who may see them.
package console
