package streams

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func tasksIn(subtopology string, n int) (out []task) {
	for p := range int32(n) {
		out = append(out, task{subtopology, p})
	}
	return out
}

func (ts tasks) count(r role) (n int) {
	for _, h := range ts {
		if h.role == r {
			n++
		}
	}
	return n
}

// carryOn makes what the members have got what they have.
func carryOn(members []*candidate) {
	for _, m := range members {
		m.now, m.before = m.gets, m.gets
	}
}

// checkAssignment checks what must hold for every assignment.
func checkAssignment(t *rapid.T, members []*candidate, all, stateful []task, standbys int) {
	actives, copies, seats, processes := map[task]int{}, map[task]int{}, map[seat]int{}, map[string]bool{}
	share, extra := len(all)/len(members), len(all)%len(members)
	stayed, couldStay := 0, 0
	for _, m := range members {
		processes[m.process] = true
		for k, h := range m.gets {
			if h.role == active {
				actives[k]++
			} else {
				copies[k]++
			}
			if seats[seat{task: k, process: m.process}]++; seats[seat{task: k, process: m.process}] > 1 {
				t.Fatalf("process %s has %v twice", m.process, k)
			}
		}
		if n := m.gets.count(active); n != share && n != share+1 {
			t.Fatalf("a member has %d of %d tasks, with %d members", n, len(all), len(members))
		}
		m.now.eachActive(func(k task) {
			if m.gets.has(k, active) {
				stayed++
			}
		})
		if couldStay += min(share, m.now.count(active)); m.now.count(active) > share && extra > 0 {
			couldStay, extra = couldStay+1, extra-1
		}
	}
	if stayed != couldStay {
		t.Fatalf("%d active tasks have stayed, and %d could have", stayed, couldStay)
	}
	for _, k := range all {
		want := 0
		if slices.Contains(stateful, k) {
			want = min(standbys, len(processes)-1)
		}
		if actives[k] != 1 || copies[k] != want {
			t.Fatalf("%v is active %d times and has %d standbys, want %d", k, actives[k], copies[k], want)
		}
	}
}

func TestAssignmentsAreCompleteEvenAndSticky(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stateful := tasksIn("1", rapid.IntRange(0, 20).Draw(t, "stateful"))
		all := append(tasksIn("0", rapid.IntRange(0, 20).Draw(t, "stateless")), stateful...)
		standbys := rapid.IntRange(0, 3).Draw(t, "standbys")
		var members []*candidate
		for range 6 {
			members = slices.DeleteFunc(members, func(*candidate) bool { return rapid.IntRange(0, 4).Draw(t, "leaves") == 4 })
			for range rapid.IntRange(max(0, 1-len(members)), 3).Draw(t, "joining") {
				p := rapid.IntRange(0, 5).Draw(t, "process")
				members = append(members, &candidate{process: fmt.Sprint(p), places: []string{fmt.Sprint(p % 3)}})
			}
			assign(members, all, stateful, standbys)
			checkAssignment(t, members, all, stateful, standbys)
			first := convert(members, func(m *candidate) tasks { return m.gets })
			if assign(members, all, stateful, standbys); !slices.EqualFunc(members, first, func(m *candidate, ts tasks) bool { return maps.Equal(m.gets, ts) }) {
				t.Fatal("the same input has given another assignment")
			}
			carryOn(members)
		}
	})
}

func candidates(processes ...string) []*candidate {
	return convert(processes, func(p string) *candidate { return &candidate{process: p} })
}

func TestTheTasksOfALostProcessGoToTheirStandbys(t *testing.T) {
	members, all := candidates("a", "b", "c"), tasksIn("0", 6)
	assign(members, all, all, 1)
	carryOn(members)
	members = members[:2]
	assign(members, all, all, 1)
	for _, m := range members {
		m.gets.eachActive(func(k task) {
			if _, had := m.now[k]; !had {
				t.Errorf("%s gets %v, of which it has no copy", m.process, k)
			}
		})
	}
}

func TestATaskGoesToTheFreshestStateOnDisk(t *testing.T) {
	members, all := candidates("a", "b", "c"), tasksIn("0", 1)
	members[1].offsets, members[2].offsets = map[task]int64{all[0]: 5}, map[task]int64{all[0]: 9}
	if assign(members, all, all, 1); !members[2].gets.has(all[0], active) || !members[1].gets.has(all[0], standby) {
		t.Errorf("b gets %v, and c %v", members[1].gets, members[2].gets)
	}
}

func TestFewTasksAreSpreadOverTheProcesses(t *testing.T) {
	members := candidates("a", "a", "a", "a", "b", "b", "b", "b")
	assign(members, tasksIn("0", 4), nil, 0)
	if n := len(members[0].in.holds); n != 2 {
		t.Errorf("one of two equal processes gets %d of 4 tasks", n)
	}
}

func TestStandbysGoToAnotherZone(t *testing.T) {
	members, all := candidates("a", "b", "c", "d"), tasksIn("0", 8)
	assign(members, all, all, 1) // copies from the time before the tags must move too
	carryOn(members)
	for i, m := range members {
		m.places = []string{fmt.Sprint("zone", i/2)}
	}
	assign(members, all, all, 1)
	for _, k := range all {
		_, first := members[0].gets[k]
		if _, second := members[1].gets[k]; first == second {
			t.Errorf("zone 0 has %v twice or not at all", k)
		}
	}
}
