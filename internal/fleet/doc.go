// Package fleet groups Go workers by their release, so that the command and the console can show hundreds of them.
// It also says what still runs the previous release of Reprise.
package fleet
