package oracle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/lossoracle"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// run ignores the exit code, which is not 0 after a loss.
func (s *site) run(ctx context.Context, args ...string) []byte {
	out, _ := exec.CommandContext(ctx, s.binary, append(args, "--timeout", "1m", "-b", s.Bootstrap())...).Output()
	return out
}

func (s *site) decode(ctx context.Context, into any, args ...string) error {
	out := s.run(ctx, append(args, "--format", "json")...)
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("tidemark %s: %w: %.200s", args[0], err, out)
	}
	return nil
}

func (s *site) lag(ctx context.Context, topics []string) (map[string]lossoracle.Group, error) {
	var lag lossoracle.Lag
	err := s.decode(ctx, &lag, "lag", "--once", "--topic", strings.Join(topics, ","))
	groups := map[string]lossoracle.Group{}
	for _, g := range lag.Groups {
		groups[g.Group] = g
	}
	return groups, err
}

func get(ctx context.Context, url string) (string, error) {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", url, resp.Status)
	}
	return string(body), err
}

// keepConsoleOpen reloads a page until the test ends. The console reads the cluster only while somebody looks, and its
// first pass over thousands of groups would use up the time that the views have to agree.
func (s *site) keepConsoleOpen(t *testing.T) {
	var looking sync.WaitGroup
	looking.Go(func() {
		for wait.Sleep(t.Context(), readEvery) == nil {
			_, _ = get(t.Context(), "http://"+s.Nodes[0].Admin+"/groups") // it fails while the node restarts
		}
	})
	t.Cleanup(looking.Wait)
}

// listings has the views that show many groups at once, each by group.
type listings struct {
	consoleStatus map[string]string
	exportedLost  map[string]lossoracle.Counts
	listedLag     map[string]string
}

var (
	consoleRow   = regexp.MustCompile(`(?s)<tr data-key="(case-[^"]+)">.*?<span class="badge[^"]*">([^<]+)<`)
	exportedLoss = regexp.MustCompile(`(?m)^tidemark_line_lost_records\{group="([^"]+)",kind="([^"]+)".*\} (\S+)$`)
)

func (s *site) readListings(ctx context.Context) (listings, error) {
	l := listings{map[string]string{}, map[string]lossoracle.Counts{}, map[string]string{}}
	// The last page repeats when there are no more.
	for page, known := 1, -1; len(l.consoleStatus) > known; page++ {
		known = len(l.consoleStatus)
		html, err := get(ctx, fmt.Sprintf("http://%s/groups?search=case-&sort=name&page=%d", s.Nodes[0].Admin, page))
		if err != nil {
			return l, err
		}
		for _, row := range consoleRow.FindAllStringSubmatch(html, -1) {
			l.consoleStatus[row[1]] = row[2]
		}
	}

	metrics, err := get(ctx, "http://"+s.exporter+"/metrics")
	for _, series := range exportedLoss.FindAllStringSubmatch(metrics, -1) {
		if !lossoracle.IsLoss(series[2]) {
			continue
		}
		if l.exportedLost[series[1]] == nil {
			l.exportedLost[series[1]] = lossoracle.Counts{}
		}
		count, _ := strconv.ParseFloat(series[3], 64)
		l.exportedLost[series[1]][series[2]] += int64(count)
	}

	rows := strings.Split(string(s.run(ctx, "group", "list")), "\n")
	column := slices.Index(strings.Fields(rows[0]), "LAG")
	for _, row := range rows[1:] {
		if cells := strings.Fields(row); column > 0 && len(cells) > column {
			l.listedLag[cells[0]] = strings.ReplaceAll(cells[column], ",", "")
		}
	}
	return l, err
}

// compare returns how the other views differ from "tidemark lag".
func (s *site) compare(ctx context.Context, g lossoracle.Group, l listings) error {
	if g.Group == "" {
		return errors.New("lag does not list the group")
	}
	err := errors.Join(
		lossoracle.Same("the exporter's losses", l.exportedLost[g.Group], lossoracle.CountsOf(g.First().Losses)),
		lossoracle.Same("the console's status", l.consoleStatus[g.Group], g.Status),
		lossoracle.Same("the lag in group list", l.listedLag[g.Group], g.Lag),
	)
	if err != nil {
		return err // which spares two commands while the console catches up
	}
	var why lossoracle.Why
	var history lossoracle.History
	if err := cmp.Or(s.decode(ctx, &why, "why", g.Group), s.decode(ctx, &history, "history", "--group", g.Group)); err != nil {
		return err
	}
	return lossoracle.Disagreement(g, why, history)
}
