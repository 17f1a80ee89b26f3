package fleet

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestUpgradeNoticeNamesTheNextStep(t *testing.T) {
	if got := UpgradeNotice(0, nil); got != "" {
		t.Errorf("without a higher level: %q", got)
	}
	if got := UpgradeNotice(8, []string{"n3 runs release 0.6"}); !strings.HasSuffix(got, "because n3 runs release 0.6.") {
		t.Errorf("with a node that is behind: %q", got)
	}
}

func TestSummaryCountsWorkersOfThePreviousRelease(t *testing.T) {
	workers := []history.Worker{{Go: &history.GoWorker{Release: "0.7"}}, {}}
	if got := Summary(workers); strings.Contains(got, "built with") {
		t.Errorf("without one: %q", got)
	}
	if got := Summary(append(workers, history.Worker{Go: &history.GoWorker{Release: "0.6"}})); !strings.Contains(got, "1 built with Reprise 0.6") {
		t.Errorf("with one: %q", got)
	}
}
