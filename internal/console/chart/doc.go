// Package chart lays out values over time: the ticks of both axes, a path for each line, and the marks of events.
// It is pure, and the template "chart" of the console draws the result as SVG.
//
// Places are in percent of the plot, from its upper left corner, so that a chart fits any width.
//
// Invariants: every place is within the plot. The vertical axis begins at 0. A line is broken where nothing was measured.
package chart
