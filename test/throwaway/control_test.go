package throwaway

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const leaderOfOrders = "/topics/orders/partitions/0/leader"

// send returns the status and the text of an answer. A header is written as "Name: value".
func send(t *testing.T, method, url string, headers ...string) (status int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	must(t, err)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	answer, err := http.DefaultClient.Do(request)
	must(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	must(t, err)
	return answer.StatusCode, string(body)
}

func mustSend(t *testing.T, method, url string) string {
	t.Helper()
	status, text := send(t, method, url)
	if status != http.StatusOK {
		t.Fatalf("%s %s gives %d: %s", method, url, status, text)
	}
	return text
}

func TestEachStepOfAFailoverIsDoneWhenItIsAnswered(t *testing.T) {
	t.Parallel()
	cmd := with(t, "--nodes", "3", "--topic", "orders", "--", "sh", "-c", `echo $KAFKA_BOOTSTRAP_SERVERS $TIDEMARK_CONTROL_URL; cat`)
	in, readLine := start(t, cmd)
	servers, control, _ := strings.Cut(readLine(), " ")
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	producer := testkit.ClientOf(t, servers, kgo.MetadataMinAge(10*time.Millisecond))
	for offset, step := range []string{"crash", "stop"} {
		leader := mustSend(t, "GET", control+leaderOfOrders)
		id, err := strconv.Atoi(leader)
		must(t, err)
		addr := strings.Split(servers, ",")[id-1]

		mustSend(t, "POST", control+"/brokers/"+leader+"/"+step)
		if conn, err := net.Dial("tcp", addr); err == nil {
			t.Fatal(errors.Join(errors.New("the broker listens after its "+step), conn.Close()))
		}
		if next := mustSend(t, "GET", control+leaderOfOrders); next == leader {
			t.Fatalf("broker %s leads after its %s", leader, step)
		}
		written, err := producer.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).First()
		if err != nil || written.Offset != int64(offset) {
			t.Fatalf("after a %s, a record gets offset %d: %v", step, written.Offset, err)
		}

		mustSend(t, "POST", control+"/brokers/"+leader+"/restart")
		topics, err := kadm.NewClient(testkit.ClientOf(t, addr)).ListTopics(ctx, "orders")
		if isr := topics["orders"].Partitions[0].ISR; err != nil || !slices.Contains(isr, int32(id)) {
			t.Fatalf("after the restart of broker %d, the ISR is %v: %v", id, isr, err)
		}
	}
	must(t, in.Close())
	must(t, cmd.Wait())
}

func TestTheControlURLRefusesSlipsAndStrangersWithTheCause(t *testing.T) {
	t.Parallel()
	cmd := with(t, "--topic", "orders")
	var complaints strings.Builder
	cmd.Stderr = &complaints
	in, addrs := startWithoutCommand(t, cmd)
	control := addrs["control_url"]
	server := strings.TrimSuffix(control, "/"+path.Base(control))
	for _, c := range []struct {
		method, url string
		headers     []string
		status      int
		says        string
	}{
		{"POST", server + "/brokers/1/crash", nil, 403, "not the control URL"},
		{"POST", server + "/guess/brokers/1/crash", nil, 403, "not the control URL"},
		{"POST", control + "/brokers/1/crash", []string{"Origin: https://shop.example"}, 403, "cross-origin"},
		{"GET", control + "/brokers/1/crash", nil, 404, "takes POST /brokers/ID/crash"},
		{"POST", control + "/brokers/one/crash", nil, 404, `"one" is not the number of a broker`},
		{"POST", control + "/brokers/2/crash", nil, 409, "there is no node 2; the ids are 1 to 1"},
		{"GET", control + "/topics/refunds/partitions/0/leader", nil, 409, `there is no topic "refunds"`},
		{"GET", control + "/topics/orders/partitions/-1/leader", nil, 409, "has no partition -1"},
		{"POST", control + "/brokers/1/crash", nil, 200, ""}, // so none of the above has ended it
		{"POST", control + "/brokers/1/stop", nil, 409, "node 1: it is not running"},
		{"GET", control + leaderOfOrders, nil, 409, "all its replicas are down; restart the nodes [1]"},
		{"POST", control + "/brokers/1/restart", nil, 200, ""},
		{"GET", control + leaderOfOrders, nil, 200, "1"},
	} {
		if status, text := send(t, c.method, c.url, c.headers...); status != c.status || !strings.Contains(text, c.says) {
			t.Errorf("%s %s gives %d and %q, want %d and %q", c.method, c.url, status, text, c.status, c.says)
		}
	}
	must(t, in.Close())
	must(t, cmd.Wait())
	if !strings.Contains(complaints.String(), "tidemark: POST /brokers/1/stop: node 1: it is not running\n") {
		t.Errorf("its standard error lacks a cause:\n%s", &complaints)
	}
}
