package lossreport

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestABrokerWithoutTheTagDeletesNothing(t *testing.T) {
	want := Acceptance{Topic: "t", TopicID: "id", Partition: 3, Ranges: []Range{{From: 5, End: 9, Kind: Missing}}}
	req := want.Request()
	if got, ok := AcceptanceIn(req); !ok || !cmp.Equal(want, got) {
		t.Errorf("read %+v, %t", got, ok)
	}
	if offset := req.Topics[0].Partitions[0].Offset; offset >= -1 { // -1 is the high watermark
		t.Errorf("the request names the offset %d", offset)
	}
}

func TestAnswersThatDoNotFitTheirQuestionsAreRefused(t *testing.T) {
	questions := []Question{{Topic: "t", Ranges: []Range{{From: 1, End: 2}}}}
	for text, want := range map[string]bool{
		`[{"state":"has_log","holds":[false]}]`: true,
		`[{"state":"unavailable"}]`:             true,
		`[{"state":"has_log"}]`:                 false,
		`[]`:                                    false,
		`[{"state":"has_log","holds":[false],"lacks":[{"first_offset":2,"end_offset":1}]}]`: false,
	} {
		var resp kmsg.DescribeLogDirsResponse
		resp.UnknownTags.Set(ReportTag, []byte(text))
		if _, ok := ReplicasIn(&resp, questions); ok != want {
			t.Errorf("%s is taken: %t", text, ok)
		}
	}
}

func FuzzTags(f *testing.F) {
	for _, seed := range []string{`7`, `null`, `[{"topic":"t","ranges":[{"first_offset":1,"end_offset":2}]}]`, `{"topic":"t","whole_log":true}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		var tags kmsg.Tags
		for _, tag := range []uint32{ReportTag, AcceptTag, LeaderTag} {
			tags.Set(tag, value)
		}
		questions, _ := QuestionsIn(&kmsg.DescribeLogDirsRequest{UnknownTags: tags})
		if replicas, ok := ReplicasIn(&kmsg.DescribeLogDirsResponse{UnknownTags: tags}, questions); ok && len(replicas) != len(questions) {
			t.Errorf("%d answers to %d questions", len(replicas), len(questions))
		}
		if a, ok := AcceptanceIn(&kmsg.DeleteRecordsRequest{UnknownTags: tags}); ok {
			if again, ok := AcceptanceIn(a.Request()); !ok || again.What() != a.What() {
				t.Errorf("%+v becomes %+v", a, again)
			}
		}
		if broker, ok := LeaderIn(&kmsg.ElectLeadersRequest{ElectionType: NamedElection, UnknownTags: tags}); ok && broker < 0 {
			t.Errorf("broker %d is named", broker)
		}
	})
}
