package drill

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// usualReplicas is what the topic of KillLeader gets if the cluster's default is too low.
const usualReplicas = 3

// AwaitsRestart reports whether the user has asked for an outage that lasts until the killed broker is back. Revive
// could not end it, because it runs only after the group has settled.
func (o Options) AwaitsRestart() bool {
	return o.Scenario == KillLeader && o.Replicas == 1 && o.Revive == nil
}

// replicasToSurvive returns a number of replicas with which the drill's topic takes writes while one broker is dead.
func (c *connection) replicasToSurvive(ctx context.Context, o Options) (int16, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	nodes, err := c.reader.Nodes(ctx)
	if err != nil {
		return 0, err
	}
	// The cluster tells its defaults only to a user who may describe settings.
	tried, _, err := admin.Create(ctx, c.reader, o.topic(topicName(o.Protocols[0])), true)
	if err != nil {
		return 0, err
	}
	minISR, _ := strconv.Atoi(tried.Settings["min.insync.replicas"])
	needed := max(minISR, 1) + 1
	const otherwise = "while one is dead; for a broker that restarts by itself, pass -r 1 and no --revive"
	switch brokers := len(nodes.Brokers); {
	case brokers < needed:
		return 0, fmt.Errorf("it needs %d brokers, and the cluster has %d, too few to take writes %s", needed, brokers, otherwise)
	case o.Replicas > 0 && int(o.Replicas) < needed:
		return 0, fmt.Errorf("it needs %d replicas to take writes %s", needed, otherwise)
	case o.Replicas > 0 || int(tried.Replicas) >= needed:
		return o.Replicas, nil
	default:
		return int16(min(brokers, max(needed, usualReplicas))), nil
	}
}

// checkQuorum returns an error if the KRaft quorum has no majority without a broker. Nobody would then elect a leader
// or shrink an ISR. A quorum that cannot be read is no reason to refuse, because that needs a right of its own.
func (c *connection) checkQuorum(ctx context.Context, victim Broker) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	const leastVoters = 3
	q, err := c.reader.Quorum(ctx)
	if err == nil && len(q.Voters) < leastVoters && slices.Contains(q.Voters, victim.ID) {
		return fmt.Errorf("broker %d is not killed: the KRaft quorum has %s, and no majority without it; add voters until there are %d",
			victim.ID, words.Of(len(q.Voters), "voter"), leastVoters)
	}
	return nil
}
