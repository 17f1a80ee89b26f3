// Package attemptmarks lets a library remember what it has done in one attempt of an activity.
package attemptmarks
