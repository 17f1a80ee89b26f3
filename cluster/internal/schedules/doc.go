// Package schedules runs each schedule as an entity. Package schedule makes the decisions.
//
// This package is not for users, though it stays compatible: make schedules with package
// client or reprise.Schedule.
//
// The schedule nightly is the entity @reprise.schedule@nightly of its task hub. A signal to itself wakes it
// when its next time has come, and another signal tells it how an orchestration has ended that it has started.
// So schedules survive whatever entities survive. All nodes bind this code.
package schedules
