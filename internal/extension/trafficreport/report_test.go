package trafficreport

import (
	"bytes"
	"testing"
)

const golden = `{"generation":7,"clock_ms":1000,"rack":"a","follower_fetching":true,"pack_puts":4,"pack_gets":8,` +
	`"topics":[{"name":"orders","generation":9,"produced":100,"replicated":{"same_zone":1,"cross_zone":2,"unknown":3},` +
	`"via_bucket":50,"consumed":{"cross_zone":60}}],"truncated":true,` +
	`"consumers":[{"topic":"orders","client_id":"billing","host":"10.0.0.1","rack":"b","generation":1,"consumed":{"cross_zone":60}}],` +
	`"partitions":[{"partition":2,"produced":100,"batches":5}]}`

func TestTheBytesOfAReport(t *testing.T) {
	r, ok := Parse([]byte(golden))
	if !ok || string(r.Encode()) != golden {
		t.Errorf("got %s, %v", r.Encode(), ok)
	}
}

func TestAReportBeyondItsLimitsIsRejected(t *testing.T) {
	r := Report{Consumers: make([]Consumer, MaxConsumers+1)}
	if _, ok := Parse(r.Encode()); ok {
		t.Error("it was accepted")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(golden))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, _ := Parse(b)
		if again, ok := Parse(r.Encode()); !ok || !bytes.Equal(again.Encode(), r.Encode()) {
			t.Errorf("%q became %+v", b, again)
		}
	})
}
