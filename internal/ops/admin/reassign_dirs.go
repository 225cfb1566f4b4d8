package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// anyDir in "log_dirs" leaves the choice of the directory to the broker.
const anyDir = "any"

func (r Replicas) namesDirs() bool {
	return slices.ContainsFunc(r.Dirs, func(dir string) bool { return dir != anyDir })
}

// dirMove puts one replica into a data directory of its broker.
type dirMove struct {
	place  cluster.TopicPartition
	broker int32
	path   string
	isNew  bool // the broker does not have the replica yet
}

// dirOf returns the directory in which a broker has a replica, or to which it is moving it, or "".
func dirOf(dirs []cluster.Dir, broker int32, place cluster.TopicPartition) (found string) {
	for _, d := range dirs {
		if d.Broker != broker {
			continue
		}
		if _, arrives := d.Futures[place]; arrives {
			return d.Path
		}
		if _, here := d.Sizes[place]; here {
			found = d.Path
		}
	}
	return found
}

// moveDirs returns what the "log_dirs" of an assignment need.
func (p *Plan) moveDirs(a Assignment, dirs []cluster.Dir) (moves []dirMove) {
	for _, to := range a.Partitions {
		for i, wanted := range to.Dirs {
			if wanted == anyDir {
				continue
			}
			broker := to.Replicas[i]
			at := cluster.IndexOfDir(dirs, broker, wanted)
			now := dirOf(dirs, broker, to.place())
			why := ""
			switch {
			case !slices.ContainsFunc(dirs, func(d cluster.Dir) bool { return d.Broker == broker }):
				why = "that broker does not tell its directories"
			case at < 0:
				why = "that broker has no such directory"
			case dirs[at].Path == now:
			case dirs[at].Err != nil || dirs[at].Cordoned:
				why = "that directory is offline or cordoned"
			default:
				moves = append(moves, dirMove{to.place(), broker, dirs[at].Path, now == ""})
				p.row(fmt.Sprintf("%s on broker %d", to.place(), broker), cmp.Or(now, "-"), dirs[at].Path)
			}
			if why != "" {
				p.Blocked = fmt.Sprintf("%s would go to %s of broker %d, and %s. Write \"any\" to let the broker choose.",
					to.place(), words.Name(wanted), broker, why)
			}
		}
	}
	return moves
}

// withDirs adds to the way back the present directories of each partition for which a names some.
func withDirs(before, a Assignment, dirs []cluster.Dir) Assignment {
	listed := map[cluster.TopicPartition]int{}
	for i, old := range before.Partitions {
		listed[old.place()] = i
	}
	for _, to := range a.Partitions {
		if !to.namesDirs() {
			continue
		}
		i, ok := listed[to.place()]
		if !ok { // its brokers stay
			i = len(before.Partitions)
			before.Partitions = append(before.Partitions, Replicas{Topic: to.Topic, Partition: to.Partition, Replicas: to.Replicas})
		}
		old := &before.Partitions[i]
		for _, broker := range old.Replicas {
			old.Dirs = append(old.Dirs, cmp.Or(dirOf(dirs, broker, to.place()), anyDir))
		}
	}
	return before
}

// askDirsEvery is how often a broker is asked for a replica that it does not have yet.
const askDirsEvery = 100 * time.Millisecond

// awaitDirs asks for the moves until each broker has its new replicas, and has accepted.
func awaitDirs(ctx context.Context, r *cluster.Reader, moves []dirMove) error {
	for {
		left, err := askDirs(ctx, r, moves)
		if err == nil {
			return nil
		}
		first := left[0]
		failure := &cluster.Error{
			What: fmt.Sprintf("move %s to %s of broker %d", first.place, first.path, first.broker), Err: err,
			Fix: "the other moves go on; run the command again for the rest",
		}
		notThereYet := errors.Is(err, kerr.ReplicaNotAvailable) || errors.Is(err, kerr.UnknownTopicOrPartition)
		if !notThereYet && !errors.Is(err, kerr.NotLeaderForPartition) {
			return failure
		}
		moves = left
		if wait.Sleep(ctx, askDirsEvery) != nil {
			return failure
		}
	}
}

// askDirs asks once. It returns the moves that were refused, and the reason for the first.
func askDirs(ctx context.Context, r *cluster.Reader, moves []dirMove) (refused []dirMove, reason error) {
	type target struct {
		broker int32
		path   string
	}
	places := map[target][]cluster.TopicPartition{}
	for _, m := range moves {
		to := target{m.broker, m.path}
		places[to] = append(places[to], m.place)
	}
	answers := map[target]map[cluster.TopicPartition]error{}
	for _, m := range moves {
		to := target{m.broker, m.path}
		if answers[to] == nil {
			answers[to] = r.MoveToDir(ctx, m.broker, m.path, places[to])
		}
		if err := answers[to][m.place]; err != nil {
			refused = append(refused, m)
			reason = cmp.Or(reason, err)
		}
	}
	return refused, reason
}
