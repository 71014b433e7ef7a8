// Package amount reads sizes and durations as people write them, such as "500M" and "7d". The
// configuration, the files of flows and the command line all use it.
package amount

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

var sizeText = lazyregexp.New(`^(\d+(?:\.\d+)?) ?(?:([KMGT])(I?))?B?$`)

// ParseSize returns a number of bytes. M is a million, and Mi and the like are powers of 1024.
func ParseSize(text string) (int64, error) {
	parts := sizeText.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if parts != nil {
		n, _ := strconv.ParseFloat(parts[1], 64) // The pattern allows only a number.
		base := 1000.0
		if parts[3] != "" {
			base = 1024
		}
		if parts[2] != "" {
			n *= math.Pow(base, float64(strings.Index("KMGT", parts[2])+1))
		}
		if n <= 1<<60 {
			return int64(n), nil
		}
	}
	return 0, fmt.Errorf("expected a size such as \"500M\" or \"2G\", not %.40q", text)
}

var daysOrWeeks = lazyregexp.New(`^(\d{1,4})([dw])$`)

// ParseDuration is like time.ParseDuration, and also accepts whole days and weeks, such as "7d".
func ParseDuration(text string) (time.Duration, error) {
	parts := daysOrWeeks.FindStringSubmatch(text)
	if parts == nil {
		return time.ParseDuration(text)
	}
	days, _ := strconv.Atoi(parts[1]) // The pattern allows only digits.
	if parts[2] == "w" {
		days *= 7
	}
	return time.Duration(days) * 24 * time.Hour, nil
}

// Bytes is a size in a TOML file: a number, or a text for ParseSize.
type Bytes int64

// UnmarshalTOML implements toml.Unmarshaler.
func (b *Bytes) UnmarshalTOML(v any) error {
	n, isNumber := v.(int64)
	var err error
	if !isNumber {
		n, err = ParseSize(fmt.Sprint(v))
	}
	*b = Bytes(n)
	return err
}

// Duration is a duration in a TOML file: a text for ParseDuration, or a number of nanoseconds.
type Duration time.Duration

// UnmarshalTOML implements toml.Unmarshaler.
func (d *Duration) UnmarshalTOML(v any) error {
	if n, isNumber := v.(int64); isNumber {
		*d = Duration(n)
		return nil
	}
	parsed, err := ParseDuration(fmt.Sprint(v))
	if err != nil {
		return fmt.Errorf("expected a duration such as \"30s\", \"12h\" or \"7d\", not %.40q",
			fmt.Sprint(v))
	}
	*d = Duration(parsed)
	return nil
}
