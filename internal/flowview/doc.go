// Package flowview describes queues, limiters and schedules for operators, so that the command and the console say the same.
package flowview
