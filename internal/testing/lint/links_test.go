package lint

import "testing"

func TestAWorkerLinksNoStore(t *testing.T) {
	const (
		worker    = "worker/a.go\npackage worker\nimport \"M/internal/goworker\""
		partition = "partition/a.go\npackage partition\nimport \"github.com/cockroachdb/pebble/v2\""
		inner     = "\npackage goworker\nimport \"M/partition\""
	)
	expect(t, tree(t, worker, partition, "internal/goworker/a_test.go"+inner).checkLinks())
	expect(t, tree(t, worker, partition, "internal/goworker/a.go"+inner).checkLinks(),
		"worker: worker must not link github.com/cockroachdb/pebble/v2: it imports internal/goworker, which imports partition, which imports github.com/cockroachdb/pebble/v2")
}
