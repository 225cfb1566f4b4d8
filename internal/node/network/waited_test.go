package network

import (
	"testing"
	"time"
)

func TestHandleTimeLeavesOutWhatTheHandlerHasWaited(t *testing.T) {
	r := &Request{Conn: &Conn{}, startedAt: time.Unix(100, 0), handledAt: time.Unix(131, 0)}
	r.Waited(20 * time.Second)
	r.Waited(10 * time.Second)
	if got := r.HandleTime(); got != time.Second {
		t.Errorf("the quota counts %v", got)
	}
}
