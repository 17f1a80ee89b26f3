// Package lastwords tells a process what the one before it was running when it died.
//
// A process keeps a file in its data directory, and removes it when it stops. While it runs, it may
// write notes there, and [Save] other files. Nothing is synced: all this must survive the end of the
// process, not that of the machine.
package lastwords
