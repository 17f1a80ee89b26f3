package timeline

import (
	"slices"
	"sort"

	"github.com/reprise-run/reprise/history"
)

const (
	stepRows = MaxRows - maxAwaited
	// A query with bounds divides its positions into at most maxParts parts of at least minWidth. That is less
	// than stepRows: so steps that must be folded are never all in one part, and zooming always divides a row.
	maxParts = 50
	minWidth = 200
	// fewestSegments is what each row may have in any case.
	fewestSegments = MaxSegments / MaxRows
)

// folder puts steps into rows. It does not know how many will come, so it makes two answers at once: one with a
// row for each step, and one with a row for each name in each part of the history.
type folder struct {
	from, width, parts int

	steps          int
	single, folded []*Row
	byName         []map[foldKey]*Row // for each part
}

// foldKey is the same for the steps that share a row.
type foldKey struct {
	kind, name string
	undo       bool
}

func newFolder(q Query, events int) folder {
	f := folder{from: max(q.From, 1), width: minWidth, parts: 1}
	if q.To > 0 {
		events = min(events, q.To)
	}
	if span := events - f.from; q != (Query{}) && span > 0 {
		f.width = max(span/maxParts+1, minWidth)
		f.parts = span/f.width + 1
	}
	for range f.parts {
		f.byName = append(f.byName, make(map[foldKey]*Row))
	}
	return f
}

// place returns the rows of the next step in both answers. The first is nil if there are too many steps.
func (f *folder) place(s *step) [2]*Row {
	var single *Row
	if f.steps++; f.steps <= stepRows {
		single = newRow(s)
		f.single = append(f.single, single)
	}
	byName := f.byName[min((s.position-f.from)/f.width, f.parts-1)]
	key := foldKey{s.kind, s.name, s.undoes != ""}
	if s.kind == Lock {
		key.name = "locks" // each is named after its entities
	}
	if byName[key] == nil && len(byName) >= stepRows/f.parts-1 {
		key = foldKey{kind: Mixed, name: "other steps"}
	}
	r := byName[key]
	if r == nil {
		r = newRow(s)
		byName[key], f.folded = r, append(f.folded, r)
		return [2]*Row{single, r}
	}
	if r.Count++; r.Count == 2 {
		r.Kind, r.Name, r.OmittedAttempts, r.Attempts, r.Step, r.Kept = key.kind, shorten(key.name, shortBytes), 0, 0, nil, false
		r.Segments = r.Segments[len(r.Segments)-r.Failed:] // a failed step ends with its failure
	}
	if !key.undo {
		r.Undoes = ""
	} else if r.Undoes != shorten(s.undoes, shortBytes) {
		r.Undoes = "several steps"
	}
	r.From, r.To, r.Begin = min(r.From, s.position), max(r.To, s.position), earlier(r.Begin, s.begin)
	return [2]*Row{single, r}
}

// finish returns the rows, after all steps were added to them.
func (f *folder) finish() (rows []Row) {
	chosen := f.single
	if f.steps > stepRows {
		chosen = f.folded
	}
	for _, r := range chosen {
		if r.Count > 1 {
			whole := Segment{Phase: Waiting, Begin: r.Begin, End: r.End}
			if r.Kind == Activity || r.Kind == Child {
				whole.Phase = Running
			}
			r.Segments = slices.Insert(r.Segments, 0, whole)
		}
		rows = append(rows, *r)
	}
	slices.SortStableFunc(rows, func(a, b Row) int { return a.From - b.From }) // removed steps were placed last
	return rows
}

func newRow(s *step) *Row {
	return &Row{
		Kind: s.kind, Name: shorten(s.name, shortBytes), Undoes: shorten(s.undoes, shortBytes), Task: s.task,
		From: s.position, To: s.position, Count: 1, Begin: s.begin,
	}
}

// byWeight orders the states. A folded row has the last of them that any of its steps has.
var byWeight = []string{Canceled, Done, Unawaited, Skipped, Untaken, Failed, Open}

// weigh takes the state of one of the row's steps.
func (r *Row) weigh(state string) {
	if slices.Index(byWeight, state) > slices.Index(byWeight, r.State) {
		r.State = state
	}
}

// add takes what became of one of the row's steps.
func (r *Row) add(b *bar, state string) {
	if r.State == "" {
		r.Target = b.target
	} else if r.Target != b.target {
		r.Target = ""
	}
	r.weigh(state)
	if r.End = later(r.End, b.end); state == Failed {
		r.Failed++
	}
	if r.Begin = earlier(r.Begin, b.begin); r.Count == 1 {
		r.Begin, r.Kept, r.Attempts = b.begin, b.kept, b.attemptCount()
		if b.firstTry != history.NoID && (b.kind != Timer || state == Done) {
			r.Step = new(b.firstTry)
		}
		r.Segments, r.OmittedAttempts, r.Panic = slices.Clone(b.segments), b.omitted, b.panicked
	} else if state == Failed && r.Failed < fewestSegments {
		r.Segments = append(r.Segments, b.segments[len(b.segments)-1])
	}
}

// limitSegments joins the oldest segments of the longest rows until there are at most [MaxSegments].
func limitSegments(rows []Row) {
	most := sort.Search(MaxSegments, func(n int) bool {
		sum := 0
		for i := range rows {
			sum += min(len(rows[i].Segments), n+1)
		}
		return sum > MaxSegments
	})
	for i := range rows {
		r := &rows[i]
		over := len(r.Segments) - most
		if over <= 0 {
			continue
		}
		for _, s := range r.Segments[:over+1] {
			if s.Phase == Failed {
				r.OmittedAttempts++
			}
		}
		r.Segments = r.Segments[over:]
		r.Segments[0] = Segment{Phase: Waiting, Begin: r.Begin, End: r.Segments[0].End}
	}
}
