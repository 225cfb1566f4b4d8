package incidents

import (
	"encoding/binary"
	"io"
	"net"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// veil stands between the commands and a broker, and lets a test edit every answer.
type veil struct {
	listener net.Listener
	edit     atomic.Pointer[func(kmsg.Response)]
}

func newVeil(t *testing.T) *veil {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return &veil{listener: listener}
}

// draw makes the veil edit answers from now on. With none, they pass as they are.
func (v *veil) draw(edits ...func(kmsg.Response)) {
	all := func(resp kmsg.Response) {
		for _, edit := range edits {
			edit(resp)
		}
	}
	if v.edit.Store(&all); len(edits) == 0 {
		v.edit.Store(nil)
	}
}

func (v *veil) serve(broker string) {
	for {
		client, err := v.listener.Accept()
		if err != nil {
			return
		}
		go v.relay(client, broker)
	}
}

// relay passes one request after the other. Every request of a test gets an answer.
func (v *veil) relay(client net.Conn, address string) {
	defer client.Close()
	broker, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer broker.Close()
	for {
		request, err := readFrame(client)
		if err != nil || writeFrame(broker, request) != nil {
			return
		}
		answer, err := readFrame(broker)
		if err != nil || writeFrame(client, v.edited(request, answer)) != nil {
			return
		}
	}
}

func (v *veil) edited(request, answer []byte) []byte {
	key, edit := int16(binary.BigEndian.Uint16(request)), v.edit.Load()
	if edit == nil || key == kmsg.ApiVersions.Int16() {
		return answer
	}
	resp, header := kmsg.ResponseForKey(key), 4 // the correlation id
	if resp.SetVersion(int16(binary.BigEndian.Uint16(request[2:]))); resp.IsFlexible() {
		header++ // no tags
	}
	if resp.ReadFrom(answer[header:]) != nil {
		return answer
	}
	(*edit)(resp)
	return resp.AppendTo(answer[:header:header])
}

func readFrame(from io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(from, frame)
	return frame, err
}

func writeFrame(to io.Writer, frame []byte) error {
	_, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}

// refusing returns an edit that puts an error in the place of parts of one kind of answer. The
// parts are the innermost that have an error code. Bit i of which selects every part whose number
// is i modulo 2.
func refusing(key kmsg.Key, code int16, which int) func(kmsg.Response) {
	return func(resp kmsg.Response) {
		if resp.Key() != key.Int16() {
			return
		}
		for i, part := range refusable(reflect.ValueOf(resp).Elem()) {
			if which>>(i%2)&1 == 0 {
				continue
			}
			for _, field := range part.Fields() {
				switch field.Kind() {
				case reflect.Slice:
					field.SetZero()
				case reflect.Int64:
					field.SetInt(-1)
				default:
				}
			}
			part.FieldByName("ErrorCode").SetInt(int64(code))
		}
	}
}

func refusable(v reflect.Value) (parts []reflect.Value) {
	for _, field := range v.Fields() {
		if field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct {
			for i := range field.Len() {
				parts = append(parts, refusable(field.Index(i))...)
			}
		}
	}
	if len(parts) == 0 && v.FieldByName("ErrorCode").IsValid() {
		return []reflect.Value{v}
	}
	return parts
}

// unlisting leaves all groups and transactions out of the lists, without an error.
func unlisting(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ListGroupsResponse:
		resp.Groups = nil
	case *kmsg.ListTransactionsResponse:
		resp.TransactionStates = nil
	}
}

// withoutCoordinators answers as a cluster does whose internal topics have no leaders.
func withoutCoordinators(resp kmsg.Response) {
	unlisting(resp)
	if m, ok := resp.(*kmsg.MetadataResponse); ok {
		for _, topic := range m.Topics {
			for i := range topic.Partitions {
				if topic.IsInternal {
					topic.Partitions[i].Leader = -1
				}
			}
		}
	}
}

// withoutRights answers as a cluster does to a user who may describe neither it nor any group.
func withoutRights(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ListGroupsResponse:
		resp.Groups = nil
	case *kmsg.DescribeClusterResponse:
		resp.ClusterAuthorizedOperations = 0
	}
}

// withLeaderDown describes every partition as if its leader, the only replica in sync, were broker 2.
func withLeaderDown(resp kmsg.Response) {
	if described, ok := resp.(*kmsg.DescribeTopicPartitionsResponse); ok {
		for _, topic := range described.Topics {
			for i := range topic.Partitions {
				p := &topic.Partitions[i]
				p.LeaderID, p.Replicas, p.ISR = -1, []int32{2, 1}, []int32{2}
			}
		}
	}
}
