package history

import "testing"

func TestIsSDKMismatch(t *testing.T) {
	for name, want := range map[string]bool{
		"NonDeterminismError":                                                true,
		"durabletask.task.NonDeterminismError":                               true,
		"DurableTask.Core.Exceptions.NonDeterministicOrchestrationException": true,
		"com.microsoft.durabletask.NonDeterministicOrchestratorException":    true,
		"TaskFailedError":       false,
		"MyNonDeterminismError": false,
		"":                      false,
	} {
		f := &Failure{Type: name, Message: "NonDeterminismError", Inner: []*Failure{{Type: "NonDeterminismError"}}}
		if f.IsSDKMismatch() != want {
			t.Errorf("%q: want %t", name, want)
		}
	}
}
