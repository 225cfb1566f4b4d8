package clientmetrics

import (
	"errors"
	"math"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// maxMetrics limits the names in one push. A Java consumer has about a hundred.
	maxMetrics   = 1000
	maxNameBytes = 200
	// maxMagnitude keeps sums finite.
	maxMagnitude = 1e100
)

// The fields of opentelemetry/proto/metrics/v1/metrics.proto that are read. The generated package would
// build an object for every point and label of a push, which is many times its size.
const (
	dataResources    protowire.Number = 1 // MetricsData.resource_metrics
	resourceScopes   protowire.Number = 2 // ResourceMetrics.scope_metrics
	scopeMetrics     protowire.Number = 2 // ScopeMetrics.metrics
	metricName       protowire.Number = 1
	metricGauge      protowire.Number = 5
	metricSum        protowire.Number = 7
	dataPoints       protowire.Number = 1 // of Gauge and Sum
	sumTemporality   protowire.Number = 2
	sumMonotonic     protowire.Number = 3
	pointDouble      protowire.Number = 4 // NumberDataPoint.as_double
	pointInt         protowire.Number = 6 // NumberDataPoint.as_int
	temporalityDelta                  = 1
)

// kind says how the values of successive pushes belong together.
type kind int8

const (
	gauge      kind = iota // the newest counts
	delta                  // a counter's growth since the last push
	cumulative             // a counter's growth since the client's start
)

// summary stands for some numbers.
type summary struct {
	sum, max float64
	count    int32
}

func (s *summary) add(o summary) {
	if s.count == 0 || o.count > 0 && o.max > s.max {
		s.max = o.max
	}
	s.sum += o.sum
	s.count = int32(min(int64(s.count)+int64(o.count), math.MaxInt32))
}

// sample is one metric of a push. Its points, such as one for each broker or partition, are summed up.
type sample struct {
	name string
	kind kind
	summary
}

// Payload is the content of a push.
type Payload struct {
	samples []sample
	dropped int // metrics that are neither gauges nor sums, have a bad name, or are too many

	byName map[string]int
}

// Decode reads the metrics of a PushTelemetry request. Its error has the code for the response.
func Decode(codec int8, compressed []byte, maxBytes int) (Payload, error) {
	p := Payload{byName: map[string]int{}}
	if len(compressed) == 0 {
		return p, nil
	}
	b, err := record.Decompress(nil, record.Codec(codec), compressed, maxBytes)
	if errors.Is(err, record.ErrTooLarge) {
		return Payload{}, kerrors.New(kerrors.TelemetryTooLarge, "the metrics have more than %d bytes", maxBytes)
	}
	if err == nil {
		err = each(b, dataResources, func(resource []byte) error {
			return each(resource, resourceScopes, func(scope []byte) error { return each(scope, scopeMetrics, p.addMetric) })
		})
	}
	if err != nil {
		return Payload{}, kerrors.Wrap(kerrors.InvalidRecord, err, "the metrics are no MetricsData of OpenTelemetry")
	}
	return p, nil
}

func (p *Payload) addMetric(b []byte) error {
	var name, data []byte
	var of protowire.Number
	err := fields(b, func(f field) error {
		switch {
		case f.is(metricName, protowire.BytesType):
			name = f.bytes
		case f.is(metricGauge, protowire.BytesType), f.is(metricSum, protowire.BytesType):
			of, data = f.number, f.bytes
		}
		return nil
	})
	if err != nil {
		return err
	}
	s, err := readData(of, data)
	switch i, known := p.byName[string(name)]; {
	case err != nil:
		return err
	case of != 0 && s.count == 0: // Java sends NaN for an average of nothing
	case known && of != 0 && p.samples[i].kind == s.kind:
		p.samples[i].add(s.summary)
	case known, of == 0, len(p.samples) == maxMetrics, len(name) == 0, len(name) > maxNameBytes, !utf8.Valid(name):
		p.dropped++
	default:
		s.name = string(name)
		p.byName[s.name] = len(p.samples)
		p.samples = append(p.samples, s)
	}
	return nil
}

// readData reads a Gauge or a Sum. A sum that may fall counts as a gauge.
func readData(of protowire.Number, b []byte) (s sample, err error) {
	var monotonic, isDelta bool
	err = fields(b, func(f field) error {
		switch {
		case f.is(dataPoints, protowire.BytesType):
			v, err := readPoint(f.bytes)
			if math.Abs(v) <= maxMagnitude {
				s.add(summary{v, v, 1})
			}
			return err
		case f.is(sumTemporality, protowire.VarintType):
			isDelta = f.value == temporalityDelta
		case f.is(sumMonotonic, protowire.VarintType):
			monotonic = f.value != 0
		}
		return nil
	})
	if of == metricSum && monotonic {
		if s.kind = cumulative; isDelta {
			s.kind = delta
		}
	}
	return s, err
}

// readPoint returns NaN for a point without a value.
func readPoint(b []byte) (float64, error) {
	v := math.NaN()
	err := fields(b, func(f field) error {
		switch {
		case f.is(pointDouble, protowire.Fixed64Type):
			v = math.Float64frombits(f.value)
		case f.is(pointInt, protowire.Fixed64Type):
			v = float64(int64(f.value))
		}
		return nil
	})
	return v, err
}

// field is a field of a protobuf message.
type field struct {
	number protowire.Number
	typ    protowire.Type
	value  uint64
	bytes  []byte
}

func (f field) is(n protowire.Number, t protowire.Type) bool { return f.number == n && f.typ == t }

var errWireType = errors.New("a field has a wire type that proto3 does not use")

func fields(b []byte, visit func(field) error) error {
	for len(b) > 0 {
		var f field
		var n int
		if f.number, f.typ, n = protowire.ConsumeTag(b); n < 0 {
			return protowire.ParseError(n)
		}
		switch b = b[n:]; f.typ {
		case protowire.VarintType:
			f.value, n = protowire.ConsumeVarint(b)
		case protowire.Fixed64Type:
			f.value, n = protowire.ConsumeFixed64(b)
		case protowire.Fixed32Type:
			_, n = protowire.ConsumeFixed32(b)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(b)
		default:
			return errWireType
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		if err := visit(f); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// each visits the messages in a repeated field.
func each(b []byte, number protowire.Number, visit func([]byte) error) error {
	return fields(b, func(f field) error {
		if f.is(number, protowire.BytesType) {
			return visit(f.bytes)
		}
		return nil
	})
}
