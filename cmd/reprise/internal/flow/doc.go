// Package flow has the commands for queues, limiters and schedules.
package flow
