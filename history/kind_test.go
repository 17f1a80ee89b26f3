package history

import (
	"fmt"
	"strings"
	"testing"
)

// Programs read these names in the output of "reprise history -o json". A new kind adds a
// line; no line ever changes.
const stableNames = `
3 ExecutionStarted
4 ExecutionCompleted
5 ExecutionTerminated
6 TaskScheduled
7 TaskCompleted
8 TaskFailed
9 SubOrchestrationInstanceCreated
10 SubOrchestrationInstanceCompleted
11 SubOrchestrationInstanceFailed
12 TimerCreated
13 TimerFired
14 OrchestratorStarted
16 EventSent
17 EventRaised
20 ContinueAsNew
21 ExecutionSuspended
22 ExecutionResumed
23 EntityOperationSignaled
24 EntityOperationCalled
25 EntityOperationCompleted
26 EntityOperationFailed
27 EntityLockRequested
28 EntityLockGranted
29 EntityUnlockSent
30 ExecutionRewound
64 TimerCanceled
65 TaskCanceled
66 SubOrchestrationInstanceCanceled
67 ExecutionCancelRequested
68 PatchApplied
69 UpdateRequested
70 UpdateCompleted
72 LocalTaskRun
73 EntityOperationCanceled
74 PlaceReleased
75 PlaceRequested
76 PlaceGranted
77 QueueMessage
78 SagaAbove
79 TaskCancelRequested
80 SuspendedAbove
`

func TestKindNames(t *testing.T) {
	var got strings.Builder
	for k := range 256 {
		if name := Kind(k).String(); name != fmt.Sprintf("Kind(%d)", k) {
			fmt.Fprintf(&got, "%d %s\n", k, name)
		}
	}
	if got.String() != stableNames[1:] {
		t.Errorf("the names of kinds are\n%s\nand must stay\n%s", got.String(), stableNames[1:])
	}
	for _, e := range every() {
		if _, ok := kindNames[e.Body.Kind()]; !ok {
			t.Errorf("%T has no name", e.Body)
		}
	}
}
