// Package admission applies the limits of task hubs to the starts of clients.
package admission
