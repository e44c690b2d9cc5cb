// Package observed turns the history of a running mesh into a scenario for `meridian plan`, and says when each region will be full. It is pure.
//
//	usage.Report ─┬─ the last seven days ──▶ Scenario ──▶ plan.Input
//	              └─ peaks of 13 weeks ────▶ growth ──▶ Foresee ──▶ Forecast
//
// How full a region is comes from what its nodes have measured, not from the plan's model.
//
// # Entry points
//
// [Scenario], [Foresee], [Forecast.WriteTable].
//
// # Units and limits
//
// The scenario has the mesh's participants and joins: its length of a call is the mean stay. It has three significant digits. A month has
// 730 hours. Growth needs three whole weeks, and no date is more than two years ahead.
package observed
