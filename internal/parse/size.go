package parse

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// Size reads a number of bytes: "4096", "500MB", "10G", "1.5 GB", "10Gi", "10gib". A unit with an i counts
// in 1024s, any other in 1000s.
func Size(text string) (int64, error) {
	trimmed := strings.TrimSpace(text)
	unit := strings.TrimLeft(trimmed, "0123456789. ")
	number := strings.TrimSpace(strings.TrimSuffix(trimmed, unit))
	_, fraction, _ := strings.Cut(strings.TrimRight(number, "0"), ".")
	size, err := humanize.ParseBigBytes(trimmed) // ParseBytes would make 4349999999 of 4.35GB
	switch {
	case strings.Contains(text, ","):
		return 0, fmt.Errorf("%q has a comma, which may mark a fraction or thousands; want a size such as 1.5GB or 1500MB", text)
	case err != nil:
		return 0, fmt.Errorf("%q is not a size; want a size such as 500MB or 10GiB", text)
	case unit == "m":
		return 0, fmt.Errorf("%q means thousandths of a byte in Kubernetes, and MiB in Docker; write %sMB or %[2]sMiB", text, number)
	case !size.IsInt64():
		return 0, fmt.Errorf("%q is too large for a size", text)
	case fraction != "" && (strings.Trim(unit, "Bb") == "" || size.Sign() == 0): // 0 often means "no limit"
		return 0, fmt.Errorf("%q is not a whole number of bytes; want a size such as 500MB or 1.5GiB", text)
	}
	return size.Int64(), nil
}
