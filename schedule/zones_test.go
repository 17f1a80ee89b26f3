package schedule

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

// TestDocumentedNights checks the table of runs in the documentation of schedules.
func TestDocumentedNights(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "docs", "reference/cron.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| (?:(\\S+/\\S+), (\\d{4}-\\d\\d-\\d\\d): .*)?\\| `(.+)` \\| (\\d\\d:\\d\\d.*) \\|$").FindAllStringSubmatch(string(page), -1)
	if len(rows) < 10 {
		t.Fatalf("found %d rows of the table", len(rows))
	}
	var zone, night string
	for _, row := range rows {
		if row[1] != "" { // otherwise, it is the night of the row above
			zone, night = row[1], row[2]
		}
		c, err := NewCalendar(&Spec{Cron: row[3], Zone: zone})
		if err != nil {
			t.Fatal(err)
		}
		at, err := time.ParseInLocation("2006-01-02 15:04", night+" 01:00", c.Zone())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for at = c.Next(at.Add(-1)).In(c.Zone()); at.Hour() < 4 && at.Format(time.DateOnly) == night; at = c.Next(at).In(c.Zone()) {
			got = append(got, at.Format("15:04"))
		}
		if want := regexp.MustCompile(`\d\d:\d\d`).FindAllString(row[4], -1); !slices.Equal(got, want) {
			t.Errorf("%s, %s, %s: runs at %v; the page says %v", zone, night, row[3], got, want)
		}
	}
}
