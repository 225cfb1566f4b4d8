package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// task processes one partition of each input of a subtopology.
type task struct {
	subtopology string
	partition   int32
}

func compareTasks(a, b task) int {
	return cmp.Or(cmp.Compare(a.subtopology, b.subtopology), cmp.Compare(a.partition, b.partition))
}

// role is what a member does with a task. The values are the places in a rs.StreamsAssignment.
type role int8

const (
	active  role = iota // processes it
	standby             // keeps a copy of its state
	warmup              // makes a copy in order to take over; never assigned here, as in Apache Kafka 4.4
)

// hold is how a member has a task. An active one has the epoch in which the member got it.
type hold struct {
	role  role
	epoch int32
}

// tasks is the tasks of one member. It is not changed once a member has it.
type tasks map[task]hold

// has reports whether t is there in this role.
func (ts tasks) has(t task, r role) bool {
	h, ok := ts[t]
	return ok && h.role == r
}

// sameRoles reports whether both have the same tasks in the same roles.
func (ts tasks) sameRoles(other tasks) bool {
	return maps.EqualFunc(ts, other, func(a, b hold) bool { return a.role == b.role })
}

// tasksOf reads a record. Active tasks without an epoch get the given one.
func tasksOf(a rs.StreamsAssignment, epoch int32) tasks {
	out := tasks{}
	for r := warmup; r >= active; r-- { // the most demanding role counts
		for _, some := range a[r] {
			for i, p := range some.Partitions {
				h := hold{role: r}
				if r == active {
					if h.epoch = epoch; len(some.Epochs) == len(some.Partitions) {
						h.epoch = some.Epochs[i]
					}
				}
				out[task{some.Subtopology, p}] = h
			}
		}
	}
	return out
}

// stored returns the tasks as a record has them.
func (ts tasks) stored(withEpochs bool) (out rs.StreamsAssignment) {
	for _, t := range slices.SortedFunc(maps.Keys(ts), compareTasks) {
		h := ts[t]
		list := &out[h.role]
		if n := len(*list); n == 0 || (*list)[n-1].Subtopology != t.subtopology {
			*list = append(*list, rs.StreamsTasks{Subtopology: t.subtopology})
		}
		last := &(*list)[len(*list)-1]
		if last.Partitions = append(last.Partitions, t.partition); withEpochs && h.role == active {
			last.Epochs = append(last.Epochs, h.epoch)
		}
	}
	return out
}

// sent returns the tasks as a response has them. No list is nil, which would mean "as before".
func (ts tasks) sent() kmsg.StreamsAssignment {
	var lists [3][]kmsg.TaskIDs
	for r, list := range ts.stored(false) {
		lists[r] = make([]kmsg.TaskIDs, len(list))
		for i, some := range list {
			lists[r][i] = kmsg.TaskIDs{SubtopologyID: some.Subtopology, Partitions: some.Partitions}
		}
	}
	return kmsg.StreamsAssignment{ActiveTasks: lists[active], StandbyTasks: lists[standby], WarmupTasks: lists[warmup]}
}

// reported returns the tasks that a member says it has, or nil if it does not say.
func reported(r *kmsg.StreamsGroupHeartbeatRequest) tasks {
	if r.ActiveTasks == nil {
		return nil
	}
	var a rs.StreamsAssignment
	for i, list := range [...][]kmsg.TaskIDs{r.ActiveTasks, r.StandbyTasks, r.WarmupTasks} {
		for _, some := range list {
			a[i] = append(a[i], rs.StreamsTasks{Subtopology: some.SubtopologyID, Partitions: some.Partitions})
		}
	}
	return tasksOf(a, 0)
}

// countIn returns how many of the tasks the other has too, in the same role.
func (ts tasks) countIn(other tasks) (n int) {
	for t, h := range ts {
		if other.has(t, h.role) {
			n++
		}
	}
	return n
}

func (ts tasks) eachActive(f func(task)) {
	for t, h := range ts {
		if h.role == active {
			f(t)
		}
	}
}
