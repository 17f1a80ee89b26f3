package history

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"
)

func fullNote() Note {
	return Note{
		Undo: &UndoNote{Step: "pay", Tries: []int32{1, 3}, Since: 5, DatedFrom: 4, AfterPanic: true, OwnKeys: true}, Undone: RedoUndone, MoreRemoved: 2,
		Local:  &LocalNote{SinceFirst: 1, Input: Payload(`1`), Digest: "d", Key: "e/1", Settled: true},
		Strays: []Stray{{Instance: "child", Age: 5}}, Times: []EpisodeTime{{time.Unix(0, 7).UTC()}}, InSaga: true,
		Removed: []RemovedStep{
			{Event: Event{ID: 5, Body: &TaskScheduled{Name: "t"}}, Outcome: &Event{ID: NoID, Body: &TaskCompleted{TaskID: 5}}, Undoes: "pay"},
			{Event: Event{ID: 6, Body: &LocalTaskRun{Name: "l"}}},
		},
	}
}

func TestGoldenNote(t *testing.T) {
	const stored = "a2bb186301009896a37061790504c3c39201039501c40131a164a3652f31c3a47265646f9292a3706179c41a0100919295060500c097a174a0c0c000a0909507ff00c09205c092a0c40f0100919195480600c094a16c00c0c0029192a56368696c6405919107c3"
	e := Event{Extra: fullNote().Extra()}
	if got := hex.EncodeToString(e.Extra); got != stored {
		t.Errorf("the stored form has changed: %s", got)
	}
	if got, err := e.Note(); err != nil || !reflect.DeepEqual(got, fullNote()) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestGoldenNotesOfEvents(t *testing.T) {
	for stored, note := range map[string]Note{
		"a2bb180e01009bc0c0a090009090c200c2c3":                                                                                                                                 {MoreEvents: true},
		"a2bb181701009ec0c0a090009090c200c2c2c0c092159291009104":                                                                                                               {Left: &LeftEvents{21, []EventNumber{0, 4}}},
		"a2bb18150100dc0010c0c0a090009090c200c2c2c0c0c0a007":                                                                                                                   {Caller: 7},
		"a2bb18160100dc0011c0c0a090009090c200c2c2c0c0c0a00009":                                                                                                                 {ClockRead: 9},
		"a2bb18170100dc0012c0c0a090009090c200c2c2c0c0c0a00000c3":                                                                                                               {Recalled: true},
		"a2bb181c0100dc0013c0c0a090009090c200c2c2c0c0c0a00000c29200c40135":                                                                                                     {Begins: &LocalNote{Input: Payload("5")}},
		"a2bb181d0100dc0014c0c0a090009090c200c2c2c0c0c0a00000c2c0a430306161":                                                                                                   {Unclear: "00aa"},
		"a2bb181a0100dc0015c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c3":                                                                                                         {Guarded: true},
		"a2bb181b0100dc0016c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c205":                                                                                                       {GaveUp: 5},
		"a2bb181d0100dc0018c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c007":                                                                                                   {Timeout: 7},
		"a2bb18210100dc0019c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00091a27632":                                                                                           {Releases: []string{"v2"}},
		"a2bb181f0100dc001ac0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c3":                                                                                               {Moved: true},
		"a2bb18220100dc001bc0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a27632":                                                                                         {Home: "v2"},
		"a2bb18210100dc001cc0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c3":                                                                                           {Refuses: true},
		"a2bb18260100dc001dc0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c29291009104":                                                                                 {RefusedUpdates: []UpdateNumber{0, 4}},
		"a2bb18290100dc0017c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c20092a1349192a669676e6f7265a16d":                                                                           {Guard: &Guard{From: "4", Decisions: []Decision{{Ignore, "m"}}}},
		"a2bb181e01009dc0c0a090009090c200c2c2c0c40d010091919511ff00c092a165c0":                                                                                                 {With: &EventRaised{Name: "e"}},
		"a2bb18290100dc001ec0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909194a173030102":                                                                           {Published: []ItemSpan{{"s", 3, 1, 2}}},
		"a2bb18240100dc001fc0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909002":                                                                                     {Returned: 2},
		"a2bb18250100dc0020c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c3":                                                                                   {Again: true},
		"a2bb18260100dc0021c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c3":                                                                                 {Unlisted: true},
		"a2bb18270100dc0022c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c205":                                                                               {Overdue: 5},
		"a2bb18280100dc0023c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c3":                                                                             {Overrun: true},
		"a2bb18290100dc0024c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c3":                                                                           {Changed: true},
		"a2bb18300100dc0028c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c3a16bc40101c3":                                                             {Generated: true, Key: "k", LostKeys: []byte{1}, MoreLostKeys: true},
		"a2bb182e0100dc0029c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c3":                                                                 {FromOutside: true},
		"a2bb18360100dc002dc0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c309c391a3746f70":                                                 {Once: true, Run: 9, ReadOnly: true, Ancestors: []InstanceID{"top"}},
		"a2bb18370100dc002ec0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c2909192a16103":                                               {Overtaken: []EventCount{{"a", 3}}},
		"a2bb18340100dc002fc0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c3":                                                     {KeyRead: true},
		"a2bb184e0100dc0030c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c294a163a16593a16790a56368696c649194a167a16692a1339090": {Point: &ChildPoint{Instance: "c", Execution: "e", Own: Guard{From: "g", Pick: PickChild}, Below: []ChildPoint{{Instance: "g", Execution: "f", Own: Guard{From: "3"}}}}},
		"a2bb183f0100dc0030c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c295a163a16592a1339090c3":                               {Point: &ChildPoint{Instance: "c", Execution: "e", Own: Guard{From: "3"}, Followed: true}},
		"a2bb18380100dc0031c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c2c0919103":                                             {Reset: []TimerID{3}},
		"a2bb18370100dc0032c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c2c090c3":                                               {Unseen: true},
		"a2bb18380100dc0033c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c2c090c202":                                             {SinceTry: 2},
		"a2bb18410100dc0034c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c2c090c20094c3a47265646f05c3":                           {Adoption: &Adoption{Rewinds: true, Undone: RedoUndone, Slots: 5, OnlyAside: true}},
		"a2bb183a0100dc0035c0c0a090009090c200c2c2c0c0c0a00000c2c0a0c200c00090c2a0c2909000c2c200c2c2c2a0c0c2c2c200c29090c2c090c200c0c3":                                         {LeftNothing: true},
		"a2bb181301009fc0c0a090009090c200c2c2c0c0c0a174":                                                                                                                       {Timer: "t"},
	} {
		e := Event{Extra: note.Extra()}
		if got, err := e.Note(); err != nil || !reflect.DeepEqual(got, note) || hex.EncodeToString(e.Extra) != stored {
			t.Errorf("want %s, got %x, which is %+v, %v", stored, e.Extra, got, err)
		}
	}
}

func FuzzNote(f *testing.F) {
	whole := fullNote().Extra()
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Add(Note{}.Extra())
	f.Fuzz(func(t *testing.T, extra []byte) {
		if note, err := (Event{Extra: extra}).Note(); err == nil {
			if again, err := (Event{Extra: note.Extra()}).Note(); err != nil || string(again.Extra()) != string(note.Extra()) {
				t.Errorf("%+v became %+v, %v", note, again, err)
			}
		}
	})
}

func TestGoldenWriterNote(t *testing.T) {
	note := Note{Writer: &WriterNote{Task: 3, Streams: []string{"s"}}}
	e := Event{Extra: note.Extra()}
	if got := hex.EncodeToString(e.Extra); got != "a2bb181301009cc0c0a090009090c200c2c2920391a173" {
		t.Errorf("the stored form has changed: %s", got)
	}
	if got, err := e.Note(); err != nil || !reflect.DeepEqual(got, note) {
		t.Errorf("got %+v, %v", got, err)
	}
}
