// Package archive writes ended instances to the archive of their task hub.
package archive
