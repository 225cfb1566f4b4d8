package load

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// SetTopicConfig changes one setting of a topic.
func SetTopicConfig(addr, topic, name, value string) error {
	c, err := Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	if err := c.Do(req, resp); err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if r.ErrorCode != 0 {
			return fmt.Errorf("set %s of topic %s: error %d", name, topic, r.ErrorCode)
		}
	}
	return nil
}

// CheckRetention returns an error unless records have been deleted from partition 0.
func CheckRetention(addr, topic string) error {
	c, err := Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := listOffsets(c, topic, firstIDs(1), earliest)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.Offset > 0 {
				return nil
			}
		}
	}
	return fmt.Errorf("retention has deleted nothing of %s during the measure", topic)
}
