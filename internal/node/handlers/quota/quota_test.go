package quota

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// TestScripts runs the scripts in testdata; each is named after what it proves.
//
//	quota [user=NAME] [client-id=NAME] KEY=VALUE      * is the default; VALUE "none" removes it
//	use KIND user=NAME client=NAME amount=N [now=MS]  prints the pause
//	burst KIND user=NAME client=NAME
//	produce client=NAME amount=N [now=MS]             prints whether the request is admitted, and the pause
//	fetch client=NAME conn=N amount=N [now=MS]        the same for the records of a response
//	mutate user=NAME amount=N [refusable] [now=MS]
//	connect from=ADDRESS times=N [now=MS]
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		c, im, now := New(config.Defaults().Quotas), image.Empty(), int64(0)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			args := map[string]string{}
			for _, a := range d.CmdArgs {
				args[a.Key] = ""
				if len(a.Vals) > 0 {
					args[a.Key] = a.Vals[0]
				}
			}
			if d.Cmd == "quota" {
				im = set(t, im, args)
				return fmt.Sprintf("quotas: %t\n", c.SetLimits(im.ClientQuotas))
			}
			kind, who := kindOf(args), Client{args["user"], args["client"]}
			if d.Cmd == "burst" {
				return fmt.Sprintf("%d\n", c.Burst(kind, who))
			}
			if at, ok := args["now"]; ok {
				now = int64(number(t, at))
			}
			switch d.Cmd {
			case "mutate":
				_, refusable := args["refusable"]
				pauseMs, ok := c.Mutate(now, who, int(number(t, args["amount"])), refusable)
				return fmt.Sprintf("allowed: %t, %d ms\n", ok, pauseMs)
			case "produce":
				pauseMs, ok := c.Produce(now, who, int(number(t, args["amount"])))
				return fmt.Sprintf("allowed: %t, %d ms\n", ok, pauseMs)
			case "fetch":
				pauseMs, ok := c.Fetch(now, who, uint64(number(t, args["conn"])), int(number(t, args["amount"])))
				return fmt.Sprintf("allowed: %t, %d ms\n", ok, pauseMs)
			case "connect":
				holds := map[int64]int{}
				for range int(number(t, args["times"])) {
					holds[c.Connect(now, netip.MustParseAddr(args["from"]))]++
				}
				return fmt.Sprintf("connections by ms held: %v\n", holds)
			}
			return fmt.Sprintf("%d ms\n", c.Record(now, kind, who, number(t, args["amount"])))
		})
	})
}

func kindOf(args map[string]string) Kind {
	for k, name := range []string{"produce", "fetch", "request"} {
		if _, ok := args[name]; ok {
			return Kind(k)
		}
	}
	return -1
}

func number(t testing.TB, s string) float64 {
	t.Helper()
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// set replays a quota record for an entity that is given as arguments.
func set(t testing.TB, im *image.Image, args map[string]string) *image.Image {
	t.Helper()
	rec := &recordschema.ClientQuotaRecord{}
	for _, kind := range []string{image.QuotaUser, image.QuotaClientID, image.QuotaIP} {
		name, ok := args[kind]
		if !ok {
			continue
		}
		e := recordschema.QuotaEntity{EntityType: kind, EntityName: &name}
		if name == "*" {
			e.EntityName = nil
		}
		rec.Entity = append(rec.Entity, e)
	}
	for _, key := range Keys {
		if v, ok := args[key]; ok {
			rec.QuotaKey, rec.Remove = key, v == "none"
			if !rec.Remove {
				rec.Value = number(t, v)
			}
		}
	}
	d := image.NewDelta(im)
	if err := d.Replay(rec, im.Offset+1); err != nil {
		t.Fatal(err)
	}
	return d.Apply(im.Offset+1, 1)
}

// TestPropertyRateStaysAtTheQuota: a client that uses as much as it can, and obeys the
// pauses, stays within its quota in the long run and gets nearly all of it.
func TestPropertyRateStaysAtTheQuota(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.Float64Range(10, 1e8).Draw(t, "limit")
		c := New(config.Defaults().Quotas)
		c.limits[Produce] = limits{entity{client: part{set: true}}: limit}
		now, start := int64(1_700_000_000_000), int64(1_700_000_000_000)
		used, largest := 0.0, 0.0
		for range 300 {
			amount := limit * rapid.Float64Range(0.01, 5).Draw(t, "seconds' worth")
			largest = max(largest, amount)
			used += amount
			now += c.Record(now, Produce, Client{ClientID: "c"}, amount) + rapid.Int64Range(0, 5).Draw(t, "work")
		}
		seconds := float64(now-start) / 1000
		if most := limit*(seconds+10) + largest; used > most {
			t.Fatalf("used %.0f in %.0f s, with a quota of %.0f a second", used, seconds, limit)
		}
		if idle := 300 * 0.005; used < limit*(seconds-idle) {
			t.Fatalf("got only %.0f in %.0f s, with a quota of %.0f a second", used, seconds, limit)
		}
	})
}

// TestClientIDsCannotUseUpTheMemory: clients with ever new ids count as one in the end, and
// old ones are forgotten.
func TestClientIDsCannotUseUpTheMemory(t *testing.T) {
	c := New(config.Defaults().Quotas)
	c.limits[Fetch] = limits{entity{client: part{set: true}}: 100}
	pause := int64(0)
	for i := range 3 * maxMeasured {
		pause = c.Record(0, Fetch, Client{ClientID: strconv.Itoa(i)}, 1)
	}
	if len(c.uses) > maxMeasured+int(kinds) || pause == 0 {
		t.Errorf("%d clients are remembered, and the last client pauses for %d ms", len(c.uses), pause)
	}
	if pause = c.Record(600_000, Fetch, Client{ClientID: "later"}, 1); len(c.uses) > 2 || pause != 0 {
		t.Errorf("%d clients are remembered ten minutes later, and a new client pauses for %d ms", len(c.uses), pause)
	}
}

// TestOddQuotas: Kafka stores any number, and a pause must end whatever the quota is.
func TestOddQuotas(t *testing.T) {
	for _, limit := range []float64{0, -1, math.NaN(), math.Inf(1), math.SmallestNonzeroFloat64, math.MaxFloat64} {
		c := New(config.Defaults().Quotas)
		c.limits[Produce] = limits{entity{client: part{set: true}}: limit}
		for _, now := range []int64{0, 5, 1000, 500} { // the clock may be set back
			if ms := c.Record(now, Produce, Client{}, 1e9); ms < 0 || ms > math.MaxInt32 {
				t.Errorf("a quota of %v pauses for %d ms", limit, ms)
			}
		}
	}
}
