package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

const (
	// streamsGroup begins with an underscore, so that the observer watches the topics that the cluster makes for it.
	streamsGroup = "_counts"
	// A thread gives up its tasks after longestSilence, which is well before the group could have given them to another.
	streamsSession = 15 * time.Second
	longestSilence = 4 * time.Second
)

func streamsSettings(*node) []string {
	return []string{
		"group.streams.min.session.timeout.ms=6000", fmt.Sprint("group.streams.session.timeout.ms=", streamsSession.Milliseconds()),
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.num.standby.replicas=1",
	}
}

// application is the threads of a streams group that count the records of the first topic.
type application struct {
	*world
	client  *kgo.Client
	threads []*streamsapp.Member
	started int
}

// runStreams lets threads join and leave. No task may run twice, and in the end all tasks must run.
func runStreams(ps *probes) {
	w := ps.world
	a := &application{world: w, client: w.client()}
	w.checkInTheEnd(promise.AllTasksRun, func(context.Context) error {
		running := a.activeTasks()
		if want := 2 * len(w.topics[0].partitions); len(slices.Compact(running)) != want {
			return fmt.Errorf("of %d tasks, the threads have %v", want, running)
		}
		return nil
	})
	for range 3 {
		go func() {
			for ; ; time.Sleep(w.UpTo(2 * time.Second)) {
				a.runThread()
			}
		}()
	}
}

// runThread also ends after a heartbeat that may still arrive, because that would report tasks of the past.
func (a *application) runThread() {
	a.started++
	m := &streamsapp.Member{
		Group: streamsGroup, ID: fmt.Sprint("thread-", a.started), Process: pick(a.world, "one", "two"),
		Topology: streamsapp.Counting(streamsGroup, a.topics[0].name),
	}
	a.threads = append(a.threads, m)
	leavesAt := machine.Now() + a.UpTo(40*time.Second)
	for heardAt := machine.Now(); machine.Now() < heardAt+longestSilence; time.Sleep(a.UpTo(time.Second)) {
		if machine.Now() > leavesAt && !a.isOver {
			break
		}
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		err := m.Send(ctx, a.client, m.Heartbeat())
		cancel()
		a.tell("%s has sent a heartbeat, and has the tasks %v; its error is %v", m.ID, streamsapp.Names(m.Active), err)
		if _, isAnswer := errors.AsType[*kerr.Error](err); err != nil && !isAnswer {
			break
		}
		if err == nil {
			heardAt = machine.Now()
			a.checkTasks(m)
		}
	}
	a.threads = slices.DeleteFunc(a.threads, func(other *streamsapp.Member) bool { return other == m })
	a.tell("%s gives up its tasks, and leaves", m.ID)
	a.try(func(ctx context.Context) error { return m.Send(ctx, a.client, m.Leave()) })
}

func (a *application) activeTasks() (tasks []string) {
	for _, m := range a.threads {
		tasks = append(tasks, streamsapp.Names(m.Active)...)
	}
	slices.Sort(tasks)
	return tasks
}

func (a *application) checkTasks(m *streamsapp.Member) {
	if len(m.Active) > 0 {
		a.count("heartbeats with streams tasks")
	}
	if len(slices.Compact(a.activeTasks())) < len(a.activeTasks()) && !a.hasLostInternalTopic() {
		a.fail(promise.TaskRunsOnce, "%s has got %v, and now the threads have %v", m.ID, streamsapp.Names(m.Active), a.activeTasks())
	}
}
