package route

import (
	"reflect"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// A fork gets the stored episodes from the node that leads the other instance.
func TestStoredEpisodesTravel(t *testing.T) {
	page := api.HistoryPage{Stored: []history.StoredEpisode{
		{Row: []byte("first"), Payloads: []history.PayloadRow{{ID: 1<<63 | 1, Data: []byte("payload")}}}, {Row: []byte("second")},
	}}
	sent, err := encodeHistoryPage(page)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeHistoryPage(sent); err != nil || !reflect.DeepEqual(got.Stored, page.Stored) {
		t.Errorf("got %v, %v; want %v", got.Stored, err, page.Stored)
	}
}
