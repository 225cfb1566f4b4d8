package sharefetch

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func TestFullTableEndsUpSharedEvenlyAndThenStaysAsItIs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const size = 12
		var clients []sessionClient
		for _, owner := range rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 4).Draw(t, "owners") {
			clients = append(clients, sessionClient{owner, make(chan struct{})})
		}
		sessions, serial := map[sessionKey]*session{}, int64(0)
		open := func(c sessionClient) bool {
			if len(sessions) == size {
				victim := displaced(sessions, c)
				if victim == nil {
					return false
				}
				delete(sessions, victim.key)
			}
			serial++
			key := sessionKey{member: fmt.Sprint(serial)}
			sessions[key] = &session{key: key, serial: serial, client: c}
			return true
		}
		for range size {
			open(rapid.SampledFrom(clients).Draw(t, "first"))
		}
		for opened := true; opened; {
			opened = false
			for _, c := range clients {
				opened = open(c) || opened
			}
			if serial > 10*size {
				t.Fatal("the clients throw each other out for ever")
			}
		}
		byOwner, byConn := map[string]int{}, map[sessionClient]int{}
		for _, s := range sessions {
			byOwner[s.client.owner]++
			byConn[s.client]++
		}
		for _, a := range clients {
			for _, b := range clients {
				if byOwner[a.owner] > byOwner[b.owner]+1 || a.owner == b.owner && byConn[a] > byConn[b]+1 {
					t.Fatalf("owners have %v, and connections %v", byOwner, byConn)
				}
			}
		}
	})
}
