package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxNodes bounds how many nodes are asked, whatever the answers name.
const maxNodes = 10_000

// read asks every node that any node knows: registered brokers, also fenced ones, and voters.
func read(ctx context.Context, from *cluster.Reader) (cover.Reading[[]exposure.Report], error) {
	nodes, err := from.Nodes(ctx)
	if err != nil {
		return cover.Reading[[]exposure.Report]{}, err
	}
	var reports []exposure.Report
	var gaps cover.Gaps
	asked := map[int32]bool{}
	brokers, all := nodes.IDs(), nodes.IDs()
	for len(asked) < maxNodes {
		slices.Sort(all)
		next := slices.DeleteFunc(slices.Compact(slices.Clone(all)), func(id int32) bool { return asked[id] })
		if len(next) == 0 {
			break
		}
		for i, a := range cluster.Each(next, func(id int32) answer { return ask(ctx, from, id, brokers, reports) }) {
			asked[next[i]] = true
			if a.err != nil {
				gaps = append(gaps, cluster.GapOf(fmt.Sprintf("could not ask node %d", next[i]), a.err))
				continue
			}
			reports = append(reports, a.report)
			all = slices.Concat(all, a.report.Brokers, a.report.Controllers)
		}
	}
	if len(asked) == 0 || len(asked) >= maxNodes {
		gaps = append(gaps, cover.Gap{Cause: cover.NotRead, What: "the nodes", Why: fmt.Sprintf("the cluster names %d", len(asked))})
	}
	slices.SortFunc(reports, func(a, b exposure.Report) int { return cmp.Compare(a.Node, b.Node) })
	return cover.Of(reports, gaps...), nil
}

type answer struct {
	report exposure.Report
	err    error
}

// ask asks a node that serves clients itself, and a controller through one that has answered.
func ask(ctx context.Context, from *cluster.Reader, id int32, serving []int32, known []exposure.Report) answer {
	via := id
	if !slices.Contains(serving, id) {
		if !slices.ContainsFunc(known, func(r exposure.Report) bool { return slices.Contains(r.Controllers, id) }) {
			return answer{err: errors.New("it is fenced, or does not have this listener; start it, or unregister it if it is gone for good")}
		}
		// One that still has its old settings has no login for the controllers.
		restarted := func(r exposure.Report) bool {
			return r.Transition != exposure.Fixed && slices.Contains(serving, r.Node)
		}
		via = known[max(0, slices.IndexFunc(known, restarted))].Node
	}
	resp, err := from.Ask(ctx, via, exposure.Question(id))
	if err != nil {
		return answer{err: err}
	}
	report, err := exposure.In(resp.(*kmsg.DescribeClusterResponse), id)
	return answer{report, err}
}

// lacks returns what a node's listeners do not demand, such as "PLAINTEXT has no TLS and no login".
func lacks(r exposure.Report) (all []string) {
	for _, l := range r.Listeners {
		if missing := without(!l.TLS, !l.Login); missing != "" {
			all = append(all, l.Name+" has "+missing)
		}
	}
	return all
}

func without(tls, login bool) string {
	switch {
	case tls && login:
		return "no TLS and no login"
	case tls:
		return "no TLS"
	case login:
		return "no login"
	}
	return ""
}

// holdover is a client that the end of the transition would lock out of a node.
type holdover struct {
	node int32
	exposure.Client
}

// holdovers returns the clients that are connected or have sent a request within quiet.
func holdovers(reports []exposure.Report, quiet time.Duration) (all []holdover) {
	for _, r := range reports {
		for _, c := range r.Clients {
			if c.Connections > 0 || c.IdleMs < quiet.Milliseconds() {
				all = append(all, holdover{r.Node, c})
			}
		}
	}
	return all
}

// unwatched returns a gap for each node in transition that has not run for as long as quiet.
func unwatched(reports []exposure.Report, quiet time.Duration) (gaps cover.Gaps) {
	for _, r := range reports {
		if watched := time.Duration(r.WatchedMs) * time.Millisecond; r.Transition == exposure.Open && watched < quiet {
			gaps = append(gaps, cover.Gap{
				Cause: cover.NotRead, What: fmt.Sprintf("the earlier clients of node %d", r.Node),
				Why: fmt.Sprintf("it has run for %s, and --quiet-for is %s", words.Time(watched), words.Time(quiet)),
			})
		}
	}
	return gaps
}

// behind returns why a node would be locked out by the others, or "": it does not have the TLS or the login
// that another node demands on a listener of the same name.
func behind(reports []exposure.Report) string {
	demanded := map[string]exposure.Listener{}
	for _, r := range reports {
		for _, l := range r.Listeners {
			most := demanded[l.Name]
			demanded[l.Name] = exposure.Listener{TLS: most.TLS || l.TLS, Login: most.Login || l.Login}
		}
	}
	for _, r := range reports {
		for _, l := range r.Listeners {
			if missing := without(demanded[l.Name].TLS && !l.TLS, demanded[l.Name].Login && !l.Login); missing != "" {
				return fmt.Sprintf("%s has %s on node %d, unlike on others", l.Name, missing, r.Node)
			}
		}
	}
	return ""
}

func anyIn(reports []exposure.Report, phases ...exposure.Phase) bool {
	return slices.ContainsFunc(reports, func(r exposure.Report) bool { return slices.Contains(phases, r.Transition) })
}
