package executor

import (
	"testing"

	"github.com/reprise-run/reprise/internal/contract"
)

// Nodes and Go workers of two releases exchange these texts.
func TestGoldenCodecWait(t *testing.T) {
	const method, request = "activity/codec-wait", "shop/order/1/7"
	if key := CodecWaitKey("shop", "order/1", 7); MethodCodecWait != method || key != request {
		t.Errorf("the call is %q with %q", MethodCodecWait, key)
	}
	var a Activities
	p := &pulse{attempt: &contract.AttemptID{Hub: "shop", Instance: "order/1", TaskID: 7}, codecWaits: &a.codecWaits}
	for _, reason := range []string{"the key service is busy", ""} {
		p.WaitsForCodec(reason)
		if answer, err := a.CodecWait(t.Context(), []byte(request)); string(answer) != reason || err != nil {
			t.Errorf("the answer is %q, %v; want %q", answer, err, reason)
		}
	}
}
