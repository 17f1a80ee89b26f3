// Package schedules runs each schedule as an entity. Package schedule makes the decisions.
//
// The schedule nightly is the entity @reprise.schedule@nightly of its task hub. A signal to itself wakes it
// when its next time has come, and another signal tells it how an orchestration has ended that it has started.
// So schedules survive whatever entities survive. All nodes bind this code.
package schedules
