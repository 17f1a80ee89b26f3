// Package rewindways finds the rewinds and decisions that an operator can choose from, for "why", the command and the console.
// They follow from the plan alone. Their texts name no flags, because the console shows them, too.
package rewindways
