package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// FuzzRequestHeader: any frame is parsed or refused. A header that was parsed is the
// same after encoding and parsing it again.
func FuzzRequestHeader(f *testing.F) {
	for _, a := range apis.All() {
		for _, v := range []int16{a.Min, a.Max} {
			f.Add(AppendRequestHeader(nil, RequestHeader{Key: a.Key, Version: v, CorrelationID: 1, ClientID: "c"}))
		}
	}
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add([]byte{0x16, 0x03, 0x01, 0x00, 0xa5, 0x01, 0x00, 0x00, 0xa1, 0x03, 0x03})
	f.Fuzz(func(t *testing.T, frame []byte) {
		h, body, err := ParseRequestHeader(frame)
		if err != nil {
			return
		}
		if len(body) > len(frame) {
			t.Fatal("the body is longer than the frame")
		}
		again, rest, err := ParseRequestHeader(append(AppendRequestHeader(nil, h), body...))
		if err != nil || again != h || !bytes.Equal(rest, body) {
			t.Fatalf("%+v came back as %+v: %v", h, again, err)
		}
	})
}

// FuzzDecodeRequest uses any body for any API and version. The estimate is 0 for a
// refused body. kmsg can decode and encode every body that skim accepts.
func FuzzDecodeRequest(f *testing.F) {
	for _, a := range apis.All() {
		for v := a.Min; v <= a.Max; v++ {
			f.Add(a.Key, v, filledRequest(a.Key, v, 1, 1).AppendTo(nil))
			f.Add(a.Key, v, append(filledRequest(a.Key, v, 2, 2).AppendTo(nil), trailing...))
		}
	}
	f.Fuzz(checkDecoding)
}

func checkDecoding(t *testing.T, key, version int16, body []byte) {
	h := RequestHeader{Key: key, Version: version}
	estimate := Estimate(h, body).HeapBytes
	req, err := DecodeRequest(h, body)
	if (err == nil) != (estimate > 0) {
		t.Fatalf("%v: estimate %d, error %v", h, estimate, err)
	}
	if err != nil {
		return
	}
	if _, err := DecodeRequest(h, req.AppendTo(nil)); err != nil {
		t.Fatalf("%v: encoded again it is refused: %v", h, err)
	}
}

// The limits hold only if kmsg reads a body the way it was stepped over. A fuzzer needs
// minutes to reach one byte of one version, so this test changes every byte of each.
func TestSkimAgreesWithDecodingWhateverByteIsChanged(t *testing.T) {
	for _, a := range apis.All() {
		for v := a.Min; v <= a.Max; v++ {
			empty := kmsg.RequestForKey(a.Key)
			empty.SetVersion(v)
			for _, body := range [][]byte{empty.AppendTo(nil), filledRequest(a.Key, v, 1, 1).AppendTo(nil)} {
				for i, was := range body {
					for _, b := range []byte{0, 1, 2, 0x7f, 0x80, 0xfe, 0xff} {
						body[i] = b
						checkDecoding(t, a.Key, v, body)
					}
					body[i] = was
				}
			}
		}
	}
}

// kmsg takes every marker but -1 for a struct that is there. Here that struct is a cursor
// with more tags than a request may have.
func TestOddNullMarkerHidesNothing(t *testing.T) {
	body := []byte{1, 0, 0, 0, 1, 0xfe, 1, 0, 0, 0, 0}
	body = binary.AppendUvarint(body, MaxTags+1)
	for tag := range uint64(MaxTags + 1) {
		body = append(binary.AppendUvarint(body, tag), 0)
	}
	h := RequestHeader{Key: kmsg.DescribeTopicPartitions.Int16()}
	if _, err := DecodeRequest(h, append(body, 0)); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v, want %v", err, ErrMalformed)
	}
}

// FuzzSchemas is like FuzzDecodeRequest, for APIs that are not served yet.
func FuzzSchemas(f *testing.F) {
	for _, a := range apis.All() {
		f.Add(a.Key, a.Max, filledRequest(a.Key, a.Max, 1, 1).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		a, ok := apis.ByKey(key)
		if !ok || !a.Supports(version) {
			return
		}
		if _, err := skim(bodies()[key], version, body); err != nil {
			return
		}
		req := kmsg.RequestForKey(key)
		req.SetVersion(version)
		if err := req.ReadFrom(body); err != nil {
			t.Fatalf("%s v%d: stepped over, but kmsg says %v", a.Name, version, err)
		}
	})
}

// FuzzDecodeProduce: DecodeProduce accepts the same bodies as DecodeRequest and reads
// the same values.
func FuzzDecodeProduce(f *testing.F) {
	for v := int16(3); v <= 13; v++ {
		f.Add(v, produceBody(v, 2, 2, 10))
		f.Add(v, append(filledRequest(0, v, 1, 1).AppendTo(nil), trailing...))
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		var ours ProduceRequest
		ourErr := DecodeProduce(version, body, &ours)
		req, err := DecodeRequest(RequestHeader{Key: 0, Version: version}, body)
		if (ourErr == nil) != (err == nil) {
			t.Fatalf("v%d: ours %v, kmsg %v", version, ourErr, err)
		}
		if err != nil {
			return
		}
		if diff := cmp.Diff(normalize(kmsgProduce(req.(*kmsg.ProduceRequest))), normalize(ours)); diff != "" {
			t.Fatal(diff)
		}
	})
}
