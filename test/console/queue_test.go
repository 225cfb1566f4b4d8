package console

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// queue starts a worker of the share group "invoices". It rejects an order, keeps one, and releases one.
func (s *scene) queue() {
	s.t.Helper()
	adm := kadm.NewClient(s.cl)
	if _, err := adm.CreateTopic(s.t.Context(), 1, 1, nil, "jobs"); err != nil {
		s.t.Fatal(err)
	}
	settings := kmsg.NewPtrIncrementalAlterConfigsRequest()
	settings.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "invoices", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "share.record.lock.duration.ms", Value: new("60000")},
		},
	}}
	if resp, err := settings.RequestWith(s.t.Context(), s.cl); err != nil || resp.Resources[0].ErrorCode != 0 {
		s.t.Fatal(resp, err)
	}
	write := func(first int) {
		var jobs []*kgo.Record
		for i := range 30 {
			jobs = append(jobs, order(first+i))
			jobs[i].Topic = "jobs"
		}
		s.write(jobs...)
	}
	write(7000)
	worker := testkit.ClientOf(s.t, s.bootstrap, kgo.ShareGroup("invoices"), kgo.ConsumeTopics("jobs"), kgo.ClientID("invoicer"), kgo.ShareMaxRecordsStrict())
	for seen := 0; seen < 30; {
		for r := range worker.PollFetches(s.t.Context()).RecordsAll() {
			answer, special := map[int64]kgo.AckStatus{3: kgo.AckReject, 28: kgo.AckRenew, 29: kgo.AckRelease}[r.Offset]
			if seen++; !special {
				answer = kgo.AckAccept
			}
			if r.Ack(answer); answer == kgo.AckRenew {
				go func() {
					for worker.Context().Err() == nil {
						time.Sleep(5 * time.Second)
						r.Ack(kgo.AckRenew)
					}
				}()
			}
		}
	}
	if err := worker.FlushAcks(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	write(7030)
}

// queue shows who holds what, or says that the cluster does not tell.
func queue(t *testing.T, s *scene, tab *tab) {
	s = &scene{t, s.cl, s.bootstrap}
	s.queue()
	texts := []string{"invoicer", "Not reported: the cluster does not tell"}
	if tab.checked {
		texts = []string{"invoicer", "30 wait, 1 held by 1 worker, 1 retrying, 1 given up", "offset 28 is held by invoicer", `"order":8003`}
	}
	tab.awaits("/group?name=invoices", texts[1])
	tab.shows(texts...)
	tab.accessible()
	tab.keep("wide")
	tab.scheme("dark")
	tab.size(390, 844)
	tab.shows(texts[0])
	tab.accessible("color-contrast", "target-size")
	tab.keep("phone")
	tab.scheme("light")
	tab.size(1280, 900)
	tab.visit("/why?group=invoices&topic=jobs&partition=0", "is unfinished", "What would move it")
	tab.accessible()
	tab.keep("wide")
}
