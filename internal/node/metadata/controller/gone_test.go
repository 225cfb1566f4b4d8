package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestSuccessorRegistersAtOnce(t *testing.T) {
	at := func(host, dir string) func(*kmsg.BrokerRegistrationRequest) {
		return func(r *kmsg.BrokerRegistrationRequest) {
			r.Listeners, r.LogDirs = []kmsg.BrokerRegistrationRequestListener{{Name: "L", Host: host, Port: 9092}}, [][16]byte{id(dir)}
		}
	}
	for _, tc := range []struct {
		name, host, dir string
		heard           bool
		want            kerrors.Code
	}{
		{"the same machine", "a", "dir", false, kerrors.None},
		{"a copy of the disk", "b", "dir", false, kerrors.DuplicateBrokerRegistration},
		{"a copy of the settings", "a", "other", false, kerrors.DuplicateBrokerRegistration},
		{"a copy of both while the broker lives", "a", "dir", true, kerrors.DuplicateBrokerRegistration},
	} {
		w := newWorld(testOptions(9), true)
		w.mustRegister(t, 1, "first", at("a", "dir"))
		w.beat(t, 1)
		w.restart(w.opts)
		if tc.heard {
			w.beat(t, 1)
		}
		if got := w.mustRegister(t, 1, "second", at(tc.host, tc.dir)); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestBrokerGone(t *testing.T) {
	w := newWorld(testOptions(9), true)
	fences := func(epoch int64) bool {
		r := w.core.BrokerGone(1, epoch)
		if err := w.append(r.Records); err != nil {
			t.Fatal(err)
		}
		return r.Response
	}
	w.mustRegister(t, 1, "first")
	w.beat(t, 1)
	first := w.epoch(1)
	if !fences(first) || fences(first) {
		t.Error("only the first report must fence the broker")
	}
	if w.beat(t, 1); !fences(first) {
		t.Error("after a false report, a heartbeat must unfence the broker")
	}
	if code := w.mustRegister(t, 1, "second"); code != kerrors.None {
		t.Errorf("the next incarnation has to wait: %v", code)
	}
	if w.beat(t, 1); fences(first) {
		t.Error("a late report fenced the next incarnation")
	}
}
