package reprise

// Recommended is [Edition] 1. It switches on each safe behaviour that is an option only because older programs must keep
// working. Give a new program Edition(2), which includes it.
//
// With it:
//
//   - A panic parks its instance, and fails nothing; see [ParkOnPanic].
//   - A rewind is refused if a step might act twice because [Orchestration.Now] returns a later time. If the operator
//     allows repeats, [RewindIgnoresTimestamps] still applies.
//   - A rewind is refused if it would repeat a failed step after which the code has acted, as by another way to pay.
//   - A rewind is refused if it would repeat an activity with [AtMostOnce] whose outcome is unknown, or start a purged
//     child anew.
//   - A redo of undone steps is refused if a step that stays in force has followed them.
//   - A fork is refused until the operator allows repeats, because it may repeat or undo the steps of its original.
//   - Work waits if its code would drop a field of its input, or of an entity's state, as after a rollback. An operation
//     with such an input fails after ten minutes. To drop fields on purpose, give their struct the field:
//     _ struct{} `reprise:"ignore=Discount,Note"`
//   - A retry and the undo of a [Step] get the input with which the step ran, even if a later release computes another.
//     They wait if the code would drop a field of that, or of the output for [StepWithOutput].
//   - A network error of your codec counts as [Transient], even if the codec does not mark it.
//   - After [AttemptInfo.Token], each write to a [Stream] waits for its commit, so that no completion drops its item.
//   - In package outbox, a step name that one attempt uses twice is an error, and skips no change unnoticed.
//
// You can add it while instances are open. Run preflight first: it finds those that would be parked for an unknown field.
// Later releases will not change what it means.
func Recommended() RegistryOption {
	return func(r *Registry) {
		r.parks = true
		r.undated = true
		r.recommended = true
	}
}
