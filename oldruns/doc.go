// Package oldruns lets code continue the runs that began before release 0.7, if those have called reprise.Select or
// reprise.AwaitEnd, or have asked which rules they have. Their histories depend on these calls, so a replay must make
// them, too.
//
// New code has no use for this package. Remove each call when the runs from before the upgrade have ended or have
// continued as new, and you will not rewind them. Preflight tells whether an open run still needs it.
package oldruns
