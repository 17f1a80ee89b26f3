// Package rewindways finds the rewinds and decisions that an operator can choose from, for "why" and for the command.
// It offers no rewind that its preview refuses. Its texts name no flags, because the console shows them, too.
package rewindways
