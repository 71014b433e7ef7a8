package amount

import (
	"fmt"
	"time"
)

// Size is a number of bytes as people write it, such as "500M". As in the limits of a rules file,
// M is a million. Mi and the like are powers of 1024.
type Size string

// UnmarshalTOML accepts a bare number, too.
func (s *Size) UnmarshalTOML(v any) error {
	*s = Size(fmt.Sprint(v))
	return nil
}

// Bytes returns the number of bytes.
func (s Size) Bytes() (int64, error) { return ParseSize(string(s)) }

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
