package oneof

import (
	"bytes"
	"sync"
)

// Mark follows JSON in which a oneof has a case, and says that it is newer than release 0.4. Readers of JSON skip it.
const Mark = "\t"

// guards has the functions of [Guard], by the pointer that is decoded into. Only that pointer passes through a codec
// of the user.
var guards sync.Map

// Guard calls decode. If that lets [Unmarshal] decode a oneof without the [Mark] into the pointer v, allow says
// whether it may. If not, it fails as encoding/json does.
func Guard(v any, allow func() bool, decode func() error) error {
	guards.Store(v, allow)
	defer guards.Delete(v)
	return decode()
}

func allowed(data []byte, v any) bool {
	allow, guarded := guards.Load(v)
	return !guarded || bytes.HasSuffix(data, []byte(Mark)) || allow.(func() bool)()
}
