package backupreport

import (
	"errors"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestABrokerThatPassesOverTheQuestionIsNotTakenForOneWithoutPoints(t *testing.T) {
	if _, err := In(kmsg.NewPtrDescribeClusterResponse()); !errors.Is(err, ErrNotTold) {
		t.Errorf("the error is %v", err)
	}
	if q, asked := Asked(Question{Now: true}.Request()); !asked || !q.Now {
		t.Errorf("the question arrives as %+v, %v", q, asked)
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add([]byte(`{"enabled":true,"takes":true,"whole":{"sequence":3,"time_ms":5},"failure":"none"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		resp := kmsg.NewPtrDescribeClusterResponse()
		resp.UnknownTags.Set(Tag, b)
		answer, err := In(resp)
		if err != nil || len(answer.Failure) > MaxFailureBytes {
			return
		}
		answer.AddTo(resp)
		if again, err := In(resp); err != nil || !reflect.DeepEqual(answer, again) {
			t.Errorf("%+v is read again as %+v: %v", answer, again, err)
		}
	})
}
