// Package report holds the results of a benchmark run and writes them: JSON with every
// single value, a Markdown table of medians and ratios, SVG plots, and the figures
// that README.md and docs/performance.md quote.
//
// A ratio compares values of the same round of the same run. The table shows the median
// of the ratios, with the smallest and the largest. Values of different runs are never
// compared.
package report
