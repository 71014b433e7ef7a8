package readlimit

import (
	"bytes"
	"fmt"
	"strconv"
)

// SCRAM returns an error if a server's challenge (RFC 5802, 5.1) asks for more than most
// iterations. No context interrupts their computation.
func SCRAM(challenge []byte, most int) error {
	for attribute := range bytes.SplitSeq(challenge, []byte(",")) {
		number, ok := bytes.CutPrefix(attribute, []byte("i="))
		if !ok {
			continue
		}
		if n, err := strconv.Atoi(string(number)); err != nil || n > most {
			return fmt.Errorf("expected at most %d iterations of SCRAM from the server, not %.20q",
				most, number)
		}
	}
	return nil
}

// MaxIterations is the limit of SCRAM for a server that the broker's operators have chosen.
const MaxIterations = 10_000_000
