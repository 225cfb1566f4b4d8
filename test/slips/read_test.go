package slips

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// earliest is the timestamp with which ListOffsets asks for the log start.
const earliest = -2

func (n *node) listOffset(topic string, timestampMs int64) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestampMs
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := ask[*kmsg.ListOffsetsResponse](n, 9, req)
	if err != nil {
		return 0, err
	}
	answer := resp.Topics[0].Partitions[0]
	return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
}

// reading is what a read_committed consumer gets from a replica.
type reading struct {
	records []*kgo.Record
	// next is the offset at which the consumer would go on.
	next                    int64
	logStart, highWatermark int64
}

var decompressor = kgo.DefaultDecompressor()

// fetch makes one request.
func (n *node) fetch(topic string, offset int64, maxBytes int32) (reading, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MinBytes, req.MaxWaitMillis, req.SessionEpoch = 1, 1, 100, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := ask[*kmsg.FetchResponse](n, 12, req)
	if err != nil {
		return reading{next: offset}, err
	}
	if len(resp.Topics) == 0 {
		return reading{next: offset}, fmt.Errorf("an answer without partitions, with the error code %d", resp.ErrorCode)
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: topic}
	got, next := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], decompressor, nil)
	return reading{records: got.Records, next: next, logStart: got.LogStartOffset, highWatermark: got.HighWatermark}, got.Err
}

// readFrom reads up to the high watermark. With an error, it also returns what came before.
func (n *node) readFrom(topic string, offset int64) (reading, error) {
	all := reading{next: offset}
	for {
		part, err := n.fetch(topic, all.next, 1<<20)
		stuck := part.next == all.next
		part.records = append(all.records, part.records...)
		all = part
		switch {
		case err != nil:
			return all, fmt.Errorf("a fetch from node %d at offset %d: %w", n.ID, all.next, err)
		case all.next >= all.highWatermark:
			return all, nil
		case stuck:
			return all, fmt.Errorf("node %d sends nothing at offset %d, below its high watermark %d", n.ID, all.next, all.highWatermark)
		}
	}
}

// committed returns the offset of a group in the plain topic, or -1.
func (n *node) committed(group string) (int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group = group
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: plain, Partitions: []int32{0}}}
	resp, err := ask[*kmsg.OffsetFetchResponse](n, 7, req)
	if err != nil {
		return 0, err
	}
	if resp.ErrorCode != 0 || len(resp.Topics) == 0 {
		return -1, kerr.ErrorForCode(resp.ErrorCode)
	}
	answer := resp.Topics[0].Partitions[0]
	return answer.Offset, kerr.ErrorForCode(answer.ErrorCode)
}

func readCommits(n *node) (string, error) {
	live, err := n.committed(liveGroup)
	if err != nil {
		return "", err
	}
	deleted, err := n.committed(deletedGroup)
	return describeCommits(live, deleted), err
}

func describeCommits(live, deleted int64) string {
	return fmt.Sprintf("%s at %d, %s at %d", liveGroup, live, deletedGroup, deleted)
}

func readShareState(n *node) (string, error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: shareGroup,
		Topics:  []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: queue, Partitions: []int32{0}}},
	}}
	resp, err := ask[*kmsg.DescribeShareGroupOffsetsResponse](n, 0, req)
	if err != nil {
		return "", err
	}
	group := resp.Groups[0]
	if group.ErrorCode != 0 || len(group.Topics) == 0 {
		return "no state", kerr.ErrorForCode(group.ErrorCode)
	}
	answer := group.Topics[0].Partitions[0]
	return describeShareState(answer.StartOffset), kerr.ErrorForCode(answer.ErrorCode)
}

func describeShareState(startOffset int64) string { return fmt.Sprint("finished below ", startOffset) }

func readTransaction(n *node) (string, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{transactionalID}
	resp, err := ask[*kmsg.DescribeTransactionsResponse](n, 0, req)
	if err != nil {
		return "", err
	}
	state := resp.TransactionStates[0]
	if state.ErrorCode == kerr.TransactionalIDNotFound.Code {
		return "unknown", nil
	}
	if strings.HasPrefix(state.State, "Prepare") {
		return "", errors.New("the transaction is still in the state " + state.State)
	}
	return fmt.Sprintf("%s of producer %d in epoch %d", state.State, state.ProducerID, state.ProducerEpoch), kerr.ErrorForCode(state.ErrorCode)
}

// readSettings describes the setting that has changed, and which of the topics exist that came or went late.
func readSettings(n *node) (string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, topic := range []string{longKept, createdLate, deletedTopic} {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"retention.ms"},
		})
	}
	resp, err := ask[*kmsg.DescribeConfigsResponse](n, 4, req)
	if err != nil {
		return "", err
	}
	var settings []string
	for _, topic := range resp.Resources {
		if topic.ErrorCode != 0 && topic.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			return "", kerr.ErrorForCode(topic.ErrorCode)
		}
		for _, setting := range topic.Configs {
			settings = append(settings, topic.ResourceName+" keeps "+*setting.Value)
		}
	}
	return strings.Join(settings, ", "), nil
}

var registryClient = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{DisableKeepAlives: true}}

func (n *node) callRegistry(method, path, body string) ([]byte, error) {
	req, err := http.NewRequest(method, n.RegistryURL()+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	resp, err := registryClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, answer)
	}
	return answer, err
}

type schemaVersion struct {
	Subject string `json:"subject"`
	ID      int    `json:"id"`
}

// registerSchema registers a schema that no other serial number has, under a subject of its own.
func (n *node) registerSchema(serial int) (schemaVersion, error) {
	version := schemaVersion{Subject: fmt.Sprintf("subject-%03d", serial)}
	body := fmt.Sprintf(`{"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":%d}"}`, serial)
	answer, err := n.callRegistry(http.MethodPost, "/subjects/"+version.Subject+"/versions", body)
	if err != nil {
		return version, err
	}
	err = json.Unmarshal(answer, &version)
	return version, err
}

func readSchemas(n *node) (string, error) {
	answer, err := n.callRegistry(http.MethodGet, "/schemas", "")
	if err != nil {
		return "", err
	}
	var versions []schemaVersion
	err = json.Unmarshal(answer, &versions)
	return fmt.Sprint(versions), err
}
