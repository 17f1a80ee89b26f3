package history

// StackQuery is a query that Go orchestrators answer. It returns a [Stack] as JSON.
const StackQuery = "reprise.stack"

// Stack says where the code of an orchestration waits, and what it can be asked.
type Stack struct {
	// Coroutines are the orchestrator itself, and then those that it has begun, the oldest first. There are none
	// after its end.
	Coroutines []Coroutine `json:"coroutines,omitempty"`
	// More counts the coroutines that are left out, because there are too many.
	More int `json:"more,omitempty"`
	// Queries and Updates are the names that the code handles now.
	Queries []string `json:"queries,omitempty"`
	Updates []string `json:"updates,omitempty"`
}

// Coroutine is one coroutine, or several that wait at the same place.
type Coroutine struct {
	Count int `json:"count"`
	// WaitsIn is the function of Reprise that the code has called. It is empty if the coroutine has not begun.
	WaitsIn string `json:"waitsIn,omitempty"`
	// Frames are the calls of your code that lead there, the innermost first.
	Frames []Frame `json:"frames,omitempty"`
}

// Frame is a line of source code.
type Frame struct {
	Function string `json:"function"`
	File     string `json:"file"`
	Line     int    `json:"line"`
}
