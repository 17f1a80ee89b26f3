// Package rewindways finds the rewinds and decisions that an operator can choose from, for "why", the command and the console.
// It offers no rewind that its preview refuses. Its texts name no flags, because the console shows them, too.
package rewindways
