package netio

import (
	"time"

	"golang.org/x/sys/unix"
)

func sinceArrival(fd uintptr) (last, first time.Duration, ok bool) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, 0, false // It is no TCP socket.
	}
	last = time.Duration(info.Last_data_recv) * time.Millisecond
	if info.Data_segs_in <= 1 {
		return last, last, true
	}
	// Linux has no time for earlier segments. They have come after this side last sent data, or
	// after the connection began if it has sent none.
	return last, max(last, time.Duration(info.Last_data_sent)*time.Millisecond), true
}
