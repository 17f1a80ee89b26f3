package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/cron"
	"github.com/reprise-run/reprise/internal/reason"
)

// Release 0.3 misreads some expressions, such as the weekday 05. This release stores only spellings that both
// read alike. So a stored expression that 0.3 misreads has had that wrong meaning so far. The first step here
// replaces it, as a user would: the old meaning holds up to now, and the right one from now on, on all nodes.

// warnOfCorrection is how long a [View] tells of the correction.
const warnOfCorrection = 90 * 24 * time.Hour

func isCorrection(s SkippedTime) bool { return reason.IsDaysChanged(s.Reason) }

// asRelease03 returns the spec with the meaning that it has for release 0.3.
func (s Spec) asRelease03() *Spec {
	s.Cron = cron.AsRelease03(s.Cron)
	return &s
}

// correct gives a misread expression its right meaning.
func (st *step) correct() {
	right, old := st.Spec, st.Spec.asRelease03()
	calendar, err := st.NewCalendar(old)
	if err != nil {
		st.err = fmt.Errorf("read the times of release 0.3: %w", err)
		return
	}
	st.Spec, st.calendar = *old, calendar
	st.adoptZoneData()
	st.replace(&right)
	text := fmt.Sprintf("%srelease 0.3 read %q as %q", reason.DaysChanged, right.Cron, old.Cron)
	st.Skipped = last(append(st.Skipped, SkippedTime{Time: st.Now, Reason: short(text)}), maxSkipped)
}

// misreadWarnings tells of a correction that is to come, or was recently made.
func (s *State) misreadWarnings(now time.Time) []string {
	if cron.Misread(s.Spec.Cron) {
		return []string{fmt.Sprintf(`its days will change: release 0.3 read %q as %q; that ends with its next run, or at once with "reprise schedule resume"`,
			s.Spec.Cron, cron.AsRelease03(s.Spec.Cron))}
	}
	if i := slices.IndexFunc(s.Skipped, isCorrection); i >= 0 && now.Sub(s.Skipped[i].Time) < warnOfCorrection {
		return []string{fmt.Sprintf("%s; since %s it runs as it is written", s.Skipped[i].Reason, s.Skipped[i].Time.Format(time.RFC3339))}
	}
	return nil
}
