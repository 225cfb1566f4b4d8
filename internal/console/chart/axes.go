package chart

import (
	"math"
	"strconv"
	"time"
)

// Tick is a labelled place on an axis.
type Tick struct {
	At    float64
	Label string
}

// The most steps that an axis has.
const (
	maxTimeSteps  = 8
	maxValueSteps = 4
)

const day = 24 * time.Hour

var timeSteps = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute,
	time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day,
}

func (p period) stepMs() int64 {
	length := p.toMs - p.fromMs
	for _, step := range timeSteps {
		if step.Milliseconds()*maxTimeSteps >= length {
			return step.Milliseconds()
		}
	}
	days := length/day.Milliseconds()/maxTimeSteps + 1
	return days * day.Milliseconds()
}

// ticks are at times that are round in the zone.
func (p period) ticks(zone *time.Location) []Tick {
	stepMs := p.stepMs()
	_, eastSeconds := time.UnixMilli(p.fromMs).In(zone).Zone()
	localMs := p.fromMs + int64(eastSeconds)*1000
	firstMs := p.fromMs + (stepMs-localMs%stepMs)%stepMs
	var ticks []Tick
	for ms := firstMs; ms <= p.toMs; ms += stepMs {
		ticks = append(ticks, Tick{p.place(ms), timeLabel(time.UnixMilli(ms).In(zone), stepMs)})
	}
	return ticks
}

func timeLabel(t time.Time, stepMs int64) string {
	switch {
	case stepMs < time.Minute.Milliseconds():
		return t.Format(time.TimeOnly)
	case t.Hour() == 0 && t.Minute() == 0:
		return t.Format("Jan 2")
	}
	return t.Format("15:04")
}

// valueTicks returns round values from 0 to top, which is at least highest.
func valueTicks(highest float64) (ticks []Tick, top float64) {
	highest = max(highest, 1)
	step := roundUp(highest / maxValueSteps)
	steps := int(math.Ceil(highest / step))
	top = float64(steps) * step
	for i := range steps + 1 {
		value := float64(i) * step
		ticks = append(ticks, Tick{percent(top-value, top), valueLabel(value)})
	}
	return ticks, top
}

// roundUp returns 1, 2 or 5 times a power of ten, and at least 1.
func roundUp(value float64) float64 {
	for power := 1.0; ; power *= 10 {
		for _, factor := range []float64{1, 2, 5} {
			if factor*power >= value {
				return factor * power
			}
		}
	}
}

func valueLabel(value float64) string {
	unit := ""
	for _, larger := range []string{"k", "M", "G", "T"} {
		if value < 1000 {
			break
		}
		value /= 1000
		unit = larger
	}
	return strconv.FormatFloat(value, 'f', -1, 64) + unit
}
