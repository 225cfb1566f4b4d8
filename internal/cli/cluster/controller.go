package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// askControllers describes a cluster as far as its controllers tell. No broker has to run for that.
func askControllers(parent context.Context, a *app.App, addresses []string) (*description, error) {
	ctx, cancel := a.Request(parent)
	defer cancel()
	var nodes cluster.Nodes
	err := at(a, addresses, func(from *cluster.Reader) (err error) {
		nodes, err = from.Controllers(ctx)
		return err
	})
	if errors.Is(err, kerr.MismatchedEndpointType) {
		return nil, app.Usage("a broker listens at %s", strings.Join(addresses, ",")).Fix("name it with --bootstrap-server, or name the listener of a controller")
	} else if _, refused := errors.AsType[*kerr.Error](err); refused {
		return nil, app.Explain(err, "", "ask the controllers")
	} else if err != nil {
		return nil, app.Failed("cannot reach a controller at %s: %w", strings.Join(addresses, ","), err).
			Fix("start one, and give --command-config the protocol and the login of the controllers' listener")
	}
	d := &description{ClusterID: nodes.ID, Controller: nodes.Controller, Brokers: []cluster.Broker{}, Controllers: nodes.Brokers}
	d.Gaps = cover.Gaps{{Cause: cover.NotRead, What: "brokers, partitions and disks", Why: "a controller was asked, and only a broker tells them"}}
	if nodes.Controller < 0 {
		d.outage, d.fix = "the metadata quorum has no leader", startVoters
		return d, nil
	}
	// Only the active controller describes the quorum. It may be reached under another name than it advertises.
	if i := slices.IndexFunc(nodes.Brokers, func(b cluster.Broker) bool { return b.ID == nodes.Controller }); i >= 0 {
		addresses = append([]string{nodes.Brokers[i].Address()}, addresses...)
	}
	for _, address := range addresses {
		one, cancel := context.WithTimeout(parent, a.Timeout/3)
		err = at(a, []string{address}, func(from *cluster.Reader) error { return d.readQuorum(one, from.Seeds()) })
		if cancel(); err == nil {
			break
		}
	}
	d.noteQuorum(err)
	return d, nil
}

// at calls do with a client of some addresses that asks nothing by itself.
func at(a *app.App, addresses []string, do func(*cluster.Reader) error) error {
	cl, err := kgo.NewClient(append(a.Dial(), kgo.SeedBrokers(addresses...), kgo.DisableClientMetrics())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return do(cluster.New(cl, a.Timeout))
}
