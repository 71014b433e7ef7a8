package delay

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// While a delayed message waits, its topic is $CONTROL/delayed/1/N/FLAGS/ADDRESS/TOPIC. No client
// can publish there, also on a node without delayed messages. 1 is the version of this stored
// format. FLAGS are letters, and ADDRESS may be empty.
const (
	// WaitingTopics is how the topics of all waiting messages begin.
	WaitingTopics  = "$CONTROL/delayed/"
	waitingVersion = "1"
	// MaxHeader is at least the number of bytes in front of TOPIC.
	MaxHeader = 100
)

// Header is what the topic of a waiting message says besides TOPIC.
type Header struct {
	Seconds int64 // N of $delayed/N/, at least 0
	// Address is that of the publisher of a retained message, if a limit needs it.
	Address netip.Addr

	Retain     bool
	FromClient bool // The rules apply to the publisher.
	OfTenant   bool // The publisher belongs to the tenant of the topic.
	Granted    bool // The rights of the publisher came with its login, as in a token.
}

// flagLetters has a letter for each result of flags. Stored topics may also have an o, which has no
// meaning, and must get none.
const flagLetters = "rctg"

// flags returns the fields that the letters of flagLetters stand for, in the same order.
func (h *Header) flags() [len(flagLetters)]*bool {
	return [...]*bool{&h.Retain, &h.FromClient, &h.OfTenant, &h.Granted}
}

// Topic returns the topic under which a message to target waits.
func (h *Header) Topic(target []byte) []byte {
	name := make([]byte, 0, MaxHeader+len(target))
	name = append(name, WaitingTopics+waitingVersion+"/"...)
	name = append(strconv.AppendInt(name, h.Seconds, 10), '/')
	for i, isSet := range h.flags() {
		if *isSet {
			name = append(name, flagLetters[i])
		}
	}
	name = append(h.Address.AppendTo(append(name, '/')), '/')
	return append(name, target...)
}

// ParseWaiting is the reverse of Header.Topic.
func ParseWaiting(name string) (h Header, target string, err error) {
	rest, ok := strings.CutPrefix(name, WaitingTopics+waitingVersion+"/")
	levels := strings.SplitN(rest, "/", 4)
	if !ok || len(levels) < 4 || levels[3] == "" {
		return h, "", fmt.Errorf("the topic %.100q is not of version %s", name, waitingVersion)
	}
	h.Seconds, err = strconv.ParseInt(levels[0], 10, 64)
	if err != nil {
		return h, "", err
	}
	for i, isSet := range h.flags() {
		*isSet = strings.IndexByte(levels[1], flagLetters[i]) >= 0
	}
	if levels[2] != "" {
		h.Address, err = netip.ParseAddr(levels[2])
	}
	return h, levels[3], err
}

// IsWaiting reports whether a topic is that of a delayed message in its log.
func IsWaiting[S string | []byte](name S) bool {
	return len(name) > len(WaitingTopics) && name[0] == '$' &&
		string(name[:len(WaitingTopics)]) == WaitingTopics
}
