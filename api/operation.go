package api

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// Operation is a row of the table of operations: one thing that a caller can ask of a cluster.
//
// The Go client, the gRPC and HTTP servers and the OpenAPI description know no single operation. They take from its row
// who may call it, whether the audit log records it, whether a busy node may refuse it, and how to repeat it safely.
type Operation struct {
	// Name is the name of the operation in all interfaces, such as "ChangeQueue".
	Name string
	// Summary says in a sentence what the operation does, for the OpenAPI description.
	Summary string
	// Need is what the caller needs. A request with a method "Need() Need" decides that itself.
	Need   Need
	Effect Effect
	// Adds is set if the operation brings new work. A busy node refuses it before those that people need to steer.
	Adds bool
	// Slow is set if the answer may take more than a few seconds, so that a client must not give an attempt up.
	Slow bool
	// Waits is set if the answer may never come. Such a call also ends when its node stops, or its caller loses the right.
	Waits bool

	// Request and Answer are structs. They cross the network as JSON; see [Encode].
	Request, Answer reflect.Type
}

// Effect says what an operation does to the cluster.
type Effect uint8

const (
	// Reads is the effect of an operation that changes nothing.
	Reads Effect = iota
	// Changes gives each call a [RequestIdentity], so that it takes effect once although it is repeated.
	Changes
	// Deletes is a change that cannot be taken back.
	Deletes
)

// Op is an [Operation] with the types of its request and its answer.
type Op[Request, Answer any] struct{ *Operation }

// None is a request or an answer without fields.
type None struct{}

// table has all operations by name. It is fixed when the variables of this package are initialized.
var table = map[string]*Operation{}

// declare adds a row to the table.
func declare[Request, Answer any](row Operation) Op[Request, Answer] {
	row.Request, row.Answer = reflect.TypeFor[Request](), reflect.TypeFor[Answer]()
	if table[row.Name] != nil {
		panic("two operations are named " + row.Name)
	}
	table[row.Name] = &row
	return Op[Request, Answer]{&row}
}

// Operations returns all operations, sorted by name.
func Operations() []*Operation {
	return slices.SortedFunc(maps.Values(table), func(a, b *Operation) int { return strings.Compare(a.Name, b.Name) })
}

// Lookup returns the operation with a name, or nil.
func Lookup(name string) *Operation { return table[name] }

// NeedFor returns what the caller of a request needs.
func (o *Operation) NeedFor(request any) Need {
	if r, ok := request.(interface{ Need() Need }); ok {
		return r.Need()
	}
	return o.Need
}

// Words returns the words of the name in lower case: "change" and "queue".
func (o *Operation) Words() []string {
	var spaced []rune
	for _, r := range o.Name {
		if unicode.IsUpper(r) {
			spaced = append(spaced, ' ')
		}
		spaced = append(spaced, unicode.ToLower(r))
	}
	return strings.Fields(string(spaced))
}

// GRPCService is the gRPC service with one method for each operation. Its requests and answers are
// google.protobuf.BytesValue, and hold JSON.
const GRPCService = "reprise.v1.Operations"

// GRPCMethod returns the full name of the operation's method in [GRPCService].
func (o *Operation) GRPCMethod() string { return "/" + GRPCService + "/" + o.Name }
