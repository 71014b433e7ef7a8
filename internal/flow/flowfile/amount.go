package flowfile

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// Size is a number of bytes as people write it, such as "500M". As in the limits of a rules file,
// M is a million. Mi and the like are powers of 1024.
type Size string

// UnmarshalTOML accepts a bare number, too.
func (s *Size) UnmarshalTOML(v any) error {
	*s = Size(fmt.Sprint(v))
	return nil
}

var sizeText = lazyregexp.New(`^(\d+(?:\.\d+)?) ?(?:([KMGT])(I?))?B?$`)

// Bytes returns the number of bytes.
func (s Size) Bytes() (int64, error) {
	parts := sizeText.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(string(s))))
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
	return 0, fmt.Errorf("expected a size such as \"500M\" or \"2G\", not %.40q", s)
}

// Age is a duration as people write it, such as "7d". Empty means that there is no limit.
type Age string

// UnmarshalTOML keeps a bare number, so that Duration can say what is wrong with it.
func (a *Age) UnmarshalTOML(v any) error {
	*a = Age(fmt.Sprint(v))
	return nil
}

// Duration returns the age, or 0 for an empty one.
func (a Age) Duration() (time.Duration, error) {
	if a == "" {
		return 0, nil
	}
	d, err := ParseDuration(string(a))
	if err != nil || d < time.Second {
		return 0, fmt.Errorf("expected at least a second, such as \"30m\", \"12h\" or \"7d\", "+
			"not %.40q", a)
	}
	return d, nil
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
