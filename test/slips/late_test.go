package slips

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lateDiskSlip is the name of the cells in which node 1 gets the only replica of loneTopic before a disk is mounted.
const (
	lateDiskSlip = "late-disk"
	loneTopic    = "lone"
)

func lateDiskCells(tpl *template) []cell {
	disks := map[string][][]string{"disk-a": {{diskA}}, "disk-b": {{diskB}}}
	return cellsOfKinds(tpl, disks, []fileSlip{{name: lateDiskSlip, apply: hideByMount, endsByItself: true}})
}

func (r *run) mountOverLoneTopic() error {
	if err := r.writeLoneTopic(); err != nil {
		return err
	}
	if err := r.serveWithFilesBack(nil); err != nil {
		return err
	}
	return r.checkLoneTopic()
}

func (r *run) writeLoneTopic() error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: loneTopic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}},
	}}
	err := await(func() error {
		_, refused := ask[*kmsg.CreateTopicsResponse](r.nodeOne(), 5, req) // an earlier attempt may have made it
		_, err := r.nodeOne().produce(loneTopic, record{value: "the only copy", timestampMs: time.Now().UnixMilli()})
		return errors.Join(refused, err)
	})
	if err != nil {
		return err
	}
	return r.takeTurns(true)
}

// checkLoneTopic requires that the topic has its record, or waits for a person. Then it deletes the topic.
func (r *run) checkLoneTopic() error {
	r.step = "in the topic that was made before the mount"
	err := await(func() error {
		got, err := r.nodeOne().readFrom(loneTopic, 0)
		if err == nil && len(got.records) == 0 {
			return violationf("it has begun again without its record")
		}
		if topics, _ := r.site.placement(); topics[loneTopic].Leader < 0 || errors.Is(err, kerr.KafkaStorageError) {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames = []string{loneTopic}
	return await(func() error {
		resp, err := ask[*kmsg.DeleteTopicsResponse](r.nodeOne(), 5, req)
		if err == nil && resp.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
			return fmt.Errorf("%s is not deleted yet: %+v", loneTopic, resp.Topics[0])
		}
		return err
	})
}
