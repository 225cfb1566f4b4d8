package suite

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// A brief run has every row in about 45 minutes. The rows with goals keep their rounds, but only
// for the loads that have a goal. Every other row gets one round, and some a smaller form. Apache
// Kafka is warmed as in a whole run.

// goalRows are the rows whose loads have goals in bench/README.md.
var goalRows = []string{"produce", "fetch", "latency", "replicas", "queues"}

// briefSeconds is about how long each row of a brief run takes on two idle cores.
var briefSeconds = map[string]int{
	"replicas": 630, "produce": 355, "fetch": 55, "latency": 105,
	"rabbitmq": 35, "other-clients": 25, "cleaner": 30, "transactions": 50, "consumers": 25, "push": 45,
	"many-partitions": 115, "large-group": 40, "start": 55, "memory": 35, "clients": 35, "fetch-tls": 10,
	"idle-partitions": 90, "huge-node": 80,
	"sasl-ssl": 85, "logins": 35, "failover": 65, "moves": 25, "acls": 40, "balance": 20, "queues": 470,
	"silence": 115, "controller": 45,
}

// briefTime returns how long a row of a brief run should take.
func briefTime(row string) time.Duration {
	seconds, listed := briefSeconds[row]
	if !listed {
		seconds = 60
	}
	return time.Duration(seconds) * time.Second
}

// forRow returns the options with the rounds of one row.
func (o Options) forRow(row string) Options {
	if o.Brief && !slices.Contains(goalRows, row) {
		o.Pairs, o.Slow = 1, 1
	}
	return o
}

// short reports whether rows take their smaller form.
func (r *Run) short() bool { return r.o.Quick || r.o.Brief }

// spares reports whether p is the system that a brief run leaves out of a row.
func (r *Run) spares(p peer.Peer, system string) bool { return r.o.Brief && p.Name() == system }
