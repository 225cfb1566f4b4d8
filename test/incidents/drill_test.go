package incidents

import (
	"fmt"
	"testing"
)

const killLeader = "drill kill-leader -p 3 -m 2 --settle 500ms --heartbeat-interval 500ms --protocol cooperative "

func TestDrillThatKillsNobodyIsUndecided(t *testing.T) {
	onOne(t, func(s *site) {
		s.tm(killLeader+"--kill true").wants(3, "UNDECIDED: .*the death of broker 1: it still leads").lacks("nothing stopped")
	})
}

func TestDrillThatKillsTheLeaderPasses(t *testing.T) {
	onlyInSoak(t)
	onThree(t, func(s *site) {
		for node := 1; node <= 3; node++ {
			s.write(fmt.Sprint(node, ".pid"), fmt.Sprint(s.pid(node)))
		}
		s.write("kill.sh", `kill -KILL "$(cat "$DRILL_BROKER.pid")"`)
		a := s.tm(killLeader + "-r 3 --kill 'sh kill.sh'")
		for node := 1; node <= 3; node++ {
			if !s.answers(node) {
				s.down = append(s.down, node)
			}
		}
		a.wants(0, "broker dies")
	})
}
